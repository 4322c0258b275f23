"""shorten.py - leaves steps out of a failing sequence, as long as it fails in the same way."""
from collections.abc import Callable, Iterator

from sequences.steps import Sequence

# Plays these sequences. Returns one that still fails, up to its failing step, or None.
FirstFailing = Callable[[list[Sequence]], Sequence | None]


def _simpler(sequence: Sequence) -> Iterator[Sequence]:
    steps = tuple((*step[:-1], "1") if step[0] == "write" else step for step in sequence.steps)
    if steps != sequence.steps:
        yield sequence._replace(steps=steps)
    if "management" in sequence.traits:
        yield sequence._replace(traits=sequence.traits - {"management"})


def shorten(sequence: Sequence, first_failing: FirstFailing, at_once: int) -> Sequence:
    """Tries to leave out each half, then each quarter, and so on. A part that was needed is not tried again."""
    size = len(sequence.steps)
    while size > 1:
        size, start = (size + 1) // 2, 0
        while start < len(sequence.steps):
            starts = range(start, len(sequence.steps), size)[:at_once]
            shorter = first_failing([sequence._replace(steps=sequence.steps[:at] + sequence.steps[at + size:])
                                     for at in starts])
            if shorter:
                sequence = shorter
            else:
                start = starts[-1] + size
    while (candidates := list(_simpler(sequence))) and (simpler := first_failing(candidates)):
        sequence = simpler
    return sequence
