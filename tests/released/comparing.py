"""Compares JSON of the release with today's, which may have more members."""

import json
import re
from collections.abc import Callable
from typing import Any

from tests.rig import until

# Members that differ from one call to the next. A trace's `now` has ages in its text.
TIMES = r"(\b|_)age|_(s|ms|us)$|(delivery|acquired)-count|\bnow\.\d+\.text$"
# Status names the version of the program that prints it, and how many additions that program has.
OWN_VERSION = r"^0\.(version|additions\.known)$"
# Members that have an upgrade step instead: a queue's retry tiers in status, and its key `retry`. The manual never
# showed the last one.
GONE = r"\bqueues\.\d+\.(tiers(\.\d+\.(queue|ready))?|retry)$|\bbacklog_until_ms$"
GONE += r"|\breport\.((total|recent)\.ids_reused|(reuse|other_payload|former_credentials)(\.\w+)?)$"
GONE += r"|^0\.notes(\.\d+)?$"  # of a trace, which now has a sentence for each place that it has not searched
SLOW_LEADER = "did not answer within 250 ms"  # status on a busy machine: the queue's counts are not known


def ageless(value: Any) -> Any:
    """A second may pass between the two programs."""
    return re.sub(r"\b\d+s ago\b", "some time ago", value) if isinstance(value, str) else value


def leaves(value: Any, path: tuple = ()) -> dict[tuple, Any]:
    """The scalars and empty lists of a JSON value, by their paths. A problem is found by its name, not its place."""
    if not value or not isinstance(value, dict | list):
        return {path: value}
    members = value.items() if isinstance(value, dict) else enumerate(value)
    if isinstance(value, list) and all(isinstance(each, dict) and "subject" in each for each in value):
        members = ((f"{each['name']}:{each['subject']}", each) for each in value)
    return {at: leaf for name, member in members for at, leaf in leaves(member, (*path, name)).items()}


def state(value: Any, varying: str) -> dict[tuple, Any]:
    """All paths of a JSON value, with those leaves that must not vary."""
    return {path: None if re.search(varying, ".".join(map(str, path))) else ageless(leaf)
            for path, leaf in leaves(value).items()}


def documents(text: str) -> list:
    """One JSON value, or one a line."""
    try:
        return [json.loads(text)]
    except ValueError:
        return [json.loads(line) for line in text.splitlines()]


class Comparing:
    """A part of a test case."""

    def expect_superset(self, old: Any, new: Any, varying: str = "$^") -> None:
        """Each member of `old` is in `new`, with the same value unless its path matches `varying`."""
        have = leaves(new)
        for path, value in leaves(old).items():
            if re.search(GONE, ".".join(map(str, path))):
                continue
            self.assertTrue(path in have, f"{path}, which was {value!r}, is gone")
            if path[-1:] == ("time_zone",) and (value, have[path]) == ("UTC", ""):
                continue  # a queue without the key, which is now UTC only on a server in UTC
            if not re.search(varying, ".".join(map(str, path))):
                self.assertEqual(ageless(have[path]), ageless(value), path)
            elif value is not None and have[path] is not None:
                self.assertEqual(isinstance(have[path], str), isinstance(value, str), path)

    def expect_alike(self, read: Callable[[Any], list], versions: tuple, varying: str = "$^") -> list:
        """Today's answer has all of the release's. Only answers about one state are compared: the release is asked
        before and after today's version, until it says the same twice. A slow server leaves gaps in an answer, so an
        answer of today's version that falls short must come twice, too. Returns today's answer."""
        answers = [read(versions[0])]

        def is_settled(old: list, new: list) -> bool:
            try:
                self.expect_superset(old, new, varying)
            except AssertionError:
                return state(new, varying) == state(read(versions[1]), varying)
            return True

        def changes() -> str:
            answers[:] = old, new, after = answers[-1], read(versions[1]), read(versions[0])
            still = state(old, varying) == state(after, varying) and SLOW_LEADER not in f"{old}{new}"
            still = still and is_settled(old, new)
            return "" if still else f"the state does not stand still:\n{old}\n{new}\n{after}"

        until(changes, "")
        old, new, _ = answers
        self.assertTrue(old[0])
        self.expect_superset(old, new, varying)
        return new
