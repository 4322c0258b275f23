"""check_status.py - judges `relmq status` and /health by what the checker has seen itself.

Status must report a standstill, must name the queue of a harmed message, and must be quiet when all is well."""
import itertools
from collections.abc import Iterable, Iterator
from typing import NamedTuple

SILENT, UNNAMED, FALSE_ALARM = "silent standstills", "harms not named", "false alarms"

# The problems that tell an operator of a harm. Any other, such as `latency`, says only that messages are late.
TELLS_OF = {
    "lost": {"transaction-ended", "database-went-back", "queue-lost", "messages-missing"},
    "doubled": {"transaction-ended"},
    "out of order": {"out-of-order", "rows-overtaken"},
    "wrong effects": {"saga-stuck", "effect-uncertain"},
    "parked": {"parked"},
}
OF_RELAYS = {"rows-overtaken"}  # their subject is no queue


class Problem(NamedTuple):
    name: str
    subject: str
    stands_still: bool

    @property
    def queue(self) -> str:
        """Parking queues, partitions and the like have the name of their work queue before a dot."""
        return self.subject.partition(".")[0]


class Progress(NamedTuple):
    """Of one queue, by the checker's own counts."""
    waiting: int
    finished: int


class Observation(NamedTuple):
    at: float  # in seconds
    progress: dict[str, Progress]
    problems: list[Problem]
    health: int  # the HTTP status; 0: no answer

    def alarms(self) -> list[str]:
        named = [f"{problem.name} {problem.subject}".strip() for problem in self.problems]
        return named + [f"/health {self.health}"] * (self.health != 200)

    def reports_standstill(self, queue: str) -> bool:
        others = self.progress.keys() - {queue}
        return self.health == 503 and any(p.stands_still and p.queue not in others for p in self.problems)


def standstills(seen: list[Observation], seconds: float) -> Iterator[tuple[str, list[Observation]]]:
    """Each span of at least so many seconds in which work of a queue waited, and none was finished."""
    for queue in sorted({queue for each in seen for queue in each.progress}):
        states = [(each.progress.get(queue, Progress(0, 0)), each) for each in seen]
        for (waits, _), group in itertools.groupby(states, lambda state: (state[0].waiting > 0, state[0].finished)):
            span = [each for _, each in group]
            if waits and span[-1].at - span[0].at >= seconds:
                yield queue, span


def silent_standstills(seen: list[Observation], seconds: float) -> list[str]:
    """The standstills that status or /health passed over for so many seconds on end."""
    found = []
    for queue, span in standstills(seen, seconds):
        for reported, group in itertools.groupby(span, lambda each: each.reports_standstill(queue)):
            part = list(group)
            if not reported and part[-1].at - part[0].at >= seconds:
                said = ", ".join(part[-1].alarms()) or "no problems found"
                found.append(f"{queue} from {part[0].at:.0f} to {part[-1].at:.0f} s: {said}")
    return found


def has_named(seen: list[Observation], queue: str, harm: str) -> bool:
    """A stranded message is still there, so any problem of its queue will do, but that problem must still be shown."""
    if harm == "stranded":
        return any(problem.queue == queue for problem in seen[-1].problems)
    return any(problem.name in TELLS_OF[harm] and (problem.queue in (queue, "") or problem.name in OF_RELAYS)
               for each in seen for problem in each.problems)


def unnamed(seen: list[Observation], harms: Iterable[tuple[str, str]]) -> list[str]:
    """`harms` are pairs of a queue and what happened to its messages."""
    return [f"{harm} in {queue}" for queue, harm in sorted(set(harms)) if not has_named(seen, queue, harm)]


def false_alarms(seen: list[Observation]) -> list[str]:
    """For observations of a time in which all was well."""
    return sorted({alarm for each in seen for alarm in each.alarms()})
