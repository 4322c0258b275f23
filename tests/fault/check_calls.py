"""check_calls.py - judges the log of the slow service: nothing is lost, each key is in order, and a call is repeated
only if it was open at a fault. All times are seconds of the machine's monotonic clock."""
import collections
import itertools
import json
from collections.abc import Set
from typing import Any, NamedTuple

CONCURRENCY = 500
MARK_S = 5  # from an answer to the commit of its mark, on a busy machine
AFTERMATH_S = 15  # from the end of a fault until a consumer has noticed it, and has a session again
SLACK_S = 1  # the times of faults are rounded, and the service reads a call some time after it was sent
SECOND_SIGNAL = "second SIGTERM"  # two faults that each ask for an orderly stop can end a program at once
HALTS = ("kill -9", "SIGSTOP", SECOND_SIGNAL)

Message = tuple[int, int]  # stream and number
Cause = tuple[int, str]  # the number of a fault, and a consumer
Fault = dict[str, Any]  # as fault.Run records it


class Call(NamedTuple):
    """A call that had its effect."""
    stream: int
    seq: int
    id: str
    caller: str  # the name of a consumer
    begun: float
    ended: float


class Log:
    """Reads the service's log while it grows."""

    def __init__(self, path: str) -> None:
        self.path = path
        self.calls: list[Call] = []
        self.offset = 0

    def read(self) -> list[Call]:
        with open(self.path, "a+b") as file:
            file.seek(self.offset)
            for line in file.read().split(b"\n")[:-1]:
                self.offset += len(line) + 1
                self.calls.append(Call(*json.loads(line[line.rindex(b"["):])))  # a kill may have cut a line short
        return self.calls


def out_of_order(written: dict[Message, str], runs: dict[Message, list[Call]],
                 may_be_early: Set[Message]) -> list[Message]:
    """A message must not begin before the earlier ones of its stream have had their effect. A parked message leaves the
    order. One that was repeated under another key may begin early, but the later ones must still wait for it."""
    found = []
    free_at: dict[int, float] = collections.defaultdict(float)  # the time of the last effect of the earlier messages
    for message in sorted(message for message in runs if written.get(message) != "parks"):
        stream = message[0]
        if runs[message][0].begun < free_at[stream] and message not in may_be_early:
            found.append(message)
        free_at[stream] = max(free_at[stream], min(call.ended for call in runs[message]))
    return found


def explains(fault: Fault, call: Call) -> bool:
    """Was the call open, or not yet marked, at a fault that can lose its answer or its claim?"""
    if fault["track"] == "database" or fault["target"] in (f"{call.caller} to database", "service to database"):
        lasts_s = AFTERMATH_S
    elif fault["target"] == "service" or (fault["target"] == call.caller and fault["name"].startswith(HALTS)):
        lasts_s = SLACK_S
    else:
        return False
    return call.begun <= fault["to"] + lasts_s and fault["from"] <= call.ended + MARK_S


def assign(causes: tuple[Cause, ...], explained: dict[Cause, list[tuple[Cause, ...]]], tried: set[Cause]) -> bool:
    """Gives a call to one of its possible causes. To make room there, other calls move to other causes of theirs."""
    for cause in causes:
        if cause in tried:
            continue
        tried.add(cause)
        calls = explained[cause]
        if len(calls) == CONCURRENCY:
            moved = next((other for other in set(calls) if assign(other, explained, tried)), None)
            if moved is None:
                continue
            calls.remove(moved)
        calls.append(causes)
        return True
    return False


def without_a_fault(repeated: list[tuple[Call, Call]], faults: list[Fault]) -> list[Message]:
    """Each fault explains at most CONCURRENCY calls of a consumer. A consumer that was frozen may begin its call after
    the consumer that took over."""
    explained: dict[Cause, list[tuple[Cause, ...]]] = collections.defaultdict(list)
    found = []
    for call, again in repeated:
        causes = [(n, call.caller) for n, fault in enumerate(faults) if explains(fault, call)]
        causes += [(n, again.caller) for n, fault in enumerate(faults)
                   if fault["name"] == "SIGSTOP" and fault["target"] != "service" and explains(fault, again)]
        if not assign(tuple(causes), explained, set()):
            found.append((call.stream, call.seq))
    return found


def most_open(calls: list[Call]) -> int:
    changes = sorted([(call.begun, 1) for call in calls] + [(call.ended, -1) for call in calls])
    return max(itertools.accumulate(change for _, change in changes), default=0)


def judge(written: dict[Message, str], calls: list[Call], faults: list[Fault],
          may_be_early: Set[Message] = frozenset()) -> tuple[dict[str, list[Message]], dict[str, int]]:
    """Each promise with the messages that broke it, and numbers that are only told."""
    runs: dict[Message, list[Call]] = collections.defaultdict(list)
    for call in sorted(calls, key=lambda call: call.begun):
        runs[call.stream, call.seq].append(call)
    repeated = [pair for each in runs.values() for pair in itertools.pairwise(each)]
    wrong = {
        "lost": sorted(written.keys() - runs.keys()),
        "doubled": sorted(message for message, each in runs.items() if len({call.id for call in each}) > 1),
        "unfounded": sorted(runs.keys() - written.keys()),
        "out of order": out_of_order(written, runs, may_be_early),
        "called again without a fault": without_a_fault(repeated, faults),
    }
    return wrong, {"to queue calls": len(written), "calls open at once, at most": most_open(calls),
                   "calls repeated after a fault, under the same id": len(repeated)}
