"""steps.py - a sequence as text, and how a seed draws one.

A step that does not fit the state which it meets is left out. So any part of a sequence is a sequence too."""
import random
from typing import NamedTuple

OWNERS = {"orders": "shop", "mails": "shop", "ship": "stock"}  # each queue's service
SERVICES = ("shop", "stock")
PLAIN = "plain"  # the queue of the AMQP client without an inbox
EVENTS = ("order.placed", "order.paid", "order.cancelled")  # routing keys
KEYS = ("anna", "ben", "carla")  # business keys
TRAITS = ("broker", "audit", "hold-key", "prunes", "management", "once-per", "park-holds")

Step = tuple[str, ...]  # a verb and its operands


class Sequence(NamedTuple):
    traits: frozenset[str]  # of the world
    steps: tuple[Step, ...]

    def text(self) -> str:
        world = ("world", *(trait for trait in TRAITS if trait in self.traits))
        return "".join(" ".join(line) + "\n" for line in (world, *self.steps))


# Each verb's operands: a list of the allowed words, or None for any word.
QUEUE = tuple(OWNERS)
OPERANDS: dict[str, tuple[tuple[str, ...] | None, ...]] = {
    "write": (None, SERVICES, (*QUEUE, PLAIN, *EVENTS), KEYS, ("1", "2", "3")),
    "expire": (None, SERVICES, QUEUE, KEYS),
    "again": (None,),  # a batch, under the same ids
    "repeat": (None, None, KEYS),  # a new batch, with the requests of an earlier one under new ids
    "differ": (None, None, KEYS),  # the same, but with another amount
    "reuse": (None, None),  # a new batch, under the ids of an earlier one that has taken effect
    "break": (QUEUE, ("retry", "reject")),
    "erase": (KEYS,),
    **dict.fromkeys(("subscribe", "unsubscribe"), (QUEUE, EVENTS)),
    **dict.fromkeys(("stop", "start", "prune", "rollback", "silence"), (SERVICES,)),
    **dict.fromkeys(("mend", "purge", "purge-parked", "delete", "park", "park-first", "retry", "drop", "replay",
                     "replay-out-of-order", "replay-forced", "acknowledge", "rename", "retire", "remove",
                     "switch-once-per"), (QUEUE,)),
    **dict.fromkeys(("new-broker", "resend", "follow"), ()),
}


def parse(text: str) -> Sequence:
    world, *steps = [words for line in text.splitlines() if (words := tuple(line.partition("#")[0].split()))] or [("",)]
    if world[0] != "world" or not set(world[1:]) <= set(TRAITS):
        raise ValueError(f"the first line must be 'world', with any of: {' '.join(TRAITS)}")
    if "park-holds" in world and "hold-key" not in world:
        raise ValueError("a world with park-holds needs hold-key")
    for verb, *operands in steps:
        allowed = OPERANDS.get(verb)
        if allowed is None or len(operands) != len(allowed) or not all(
                word in words if words else word.isalnum() for word, words in zip(operands, allowed)):
            raise ValueError(f"this is no step: {verb} {' '.join(operands)}")
    return Sequence(frozenset(world[1:]), tuple(steps))


class Drawing:
    """Single steps drawn evenly would seldom meet: a purge would find an empty queue, and a replay nothing parked. So
    each seed prefers one queue and some themes, and a theme draws a few steps that belong together."""

    def __init__(self, chance: random.Random, traits: frozenset[str]) -> None:
        self.chance, self.traits = chance, traits
        self.favourite = chance.choice(QUEUE)
        self.writes: list[Step] = []
        self.repeats: list[Step] = []
        themes = [self.traffic, self.loss, self.loss, self.failure, self.failure, self.binding, self.name, self.any]
        themes += [self.late_copy, self.conflict]
        themes += [self.setting] if "once-per" in traits else []
        themes += [self.order] * 3 if "park-holds" in traits else []
        self.themes = themes + chance.sample(themes, 2) * 4

    def one_of(self, *choices: list[Step]) -> list[Step]:
        return self.chance.choice(choices)

    def maybe(self, share: float, steps: list[Step]) -> list[Step]:
        return steps if self.chance.random() < share else []

    def writer(self, queue: str) -> str:
        is_free = "broker" in self.traits and self.chance.random() < 0.35
        return self.chance.choice(SERVICES) if is_free else OWNERS[queue]

    def write(self, queue: str, *targets: str) -> list[Step]:
        target = self.chance.choice(targets or (queue, queue, queue, EVENTS[0], EVENTS[0], EVENTS[0], *EVENTS[1:]))
        return [("write", self.writer(queue), target, self.chance.choice(KEYS), self.chance.choice("123"))]

    def repeat(self, share: float) -> list[Step]:
        """In a world that begins without once_per, a repeat is mostly a message like any other."""
        return self.maybe(share if "once-per" in self.traits else share / 5, [("repeat",)])

    def completed(self, step: Step) -> Step:
        """Names a new batch of messages. A step about an earlier batch mostly means the last one."""
        if step[0] in ("write", "expire"):
            self.writes.append((step[0], f"m{len(self.writes) + 1}", *step[1:]))
            return self.writes[-1]
        if step[0] not in ("again", "repeat", "differ", "reuse", "erase"):
            return step

        writes = self.writes[-1:] * 2 * len(self.writes) + self.writes or [("write", "m1", "", "", KEYS[0])]
        _, batch, _, _, key, *_ = self.chance.choice(writes)
        if step[0] == "erase":
            return "erase", key
        if step[0] == "again":
            return "again", self.chance.choice([batch, *(each[1] for each in self.repeats if each[2] == batch)])

        name = f"r{len(self.repeats) + 1}"
        if step[0] == "reuse":
            self.repeats.append(("reuse", name, batch))
            return self.repeats[-1]

        differing = [each[1] for each in self.repeats if each[0] == "differ" and each[2] == batch]
        self.repeats.append((step[0], name, self.chance.choice([batch, *differing]), self.chance.choice((key, *KEYS))))
        return self.repeats[-1]

    def traffic(self, queue: str) -> list[Step]:
        return self.one_of(self.write(queue), self.write(queue, PLAIN, *EVENTS), [("again",)]) + self.repeat(0.5)

    def repair(self, queue: str) -> list[Step]:
        return self.one_of(*[[("follow",)]] * 3, *[[("acknowledge", queue)]] * 2, [("resend",)], [],
                           [("erase",), ("follow",)])

    def loss(self, queue: str) -> list[Step]:
        service = OWNERS[queue]
        expiring = self.maybe(0.15, [("expire", self.writer(queue), queue, self.chance.choice(KEYS))])
        blow = self.one_of(*[[("purge", queue)]] * 5, [("delete", queue)], [("new-broker",)])
        return [("stop", service), *expiring, *self.write(queue), *self.repeat(0.3),
                *self.maybe(0.25, self.any(queue)), *blow, ("start", service), *self.repeat(0.4),
                *self.maybe(0.25, self.any(queue)), *self.repair(queue), *self.repeat(0.3)]

    def failure(self, queue: str) -> list[Step]:
        how = self.chance.choice(("retry", "reject"))
        steps = [("break", queue, how), *self.write(queue), *self.repeat(0.3), *self.maybe(0.3, self.traffic(queue))]
        if how == "retry":
            steps += self.one_of([("park", queue)], [("park", queue)], [("retry", queue)], [])
        steps += self.maybe(0.9, [("mend", queue)]) + self.maybe(0.4, [("again",)]) + self.repeat(0.5)
        steps += self.one_of(*[[("drop", queue)], [("replay", queue)]] * 2, [], [("erase",)], self.any(queue),
                             *[[("purge-parked", queue), *self.repair(queue)]] * 2)
        return steps + self.one_of([], [], [("again",)], [("resend",)]) + self.repeat(0.4)

    def order(self, queue: str) -> list[Step]:
        """Messages of one key arrive behind a parked one, and something else may happen before it is released."""
        key, how = self.chance.choice(KEYS), self.chance.choice(("retry", "reject"))

        def write() -> list[Step]:
            return [(*step[:3], key, step[4]) for step in self.write(queue, queue, queue, EVENTS[0])]

        steps = [("break", queue, how), *write()]
        if how == "retry":
            steps += [(self.chance.choice(("retry", "park", "park-first")), queue)]
        steps += self.maybe(0.3, self.one_of([("drop", queue)], [("replay", queue)]))
        steps += [("mend", queue), *write(), *self.repeat(0.3)]
        steps += self.one_of([], [], [("again",)], self.any(queue), self.name(queue), self.loss(queue))
        return steps + self.one_of([("drop", queue)], [("replay", queue)]) + self.maybe(0.5, write())

    def late_copy(self, queue: str) -> list[Step]:
        """A parked message is written again, before or after its drop, while no consumer runs."""
        service, steps = OWNERS[queue], [("again",), ("drop", queue)]
        return [("break", queue, "reject"), *self.write(queue, queue, EVENTS[0]), ("mend", queue), ("stop", service),
                *self.one_of(steps, steps, steps[::-1], steps + steps[:1]), ("start", service)]

    def conflict(self, queue: str) -> list[Step]:
        """A second message has the request or the id of a finished one. It may be repeated, and may meet an accident
        before a person decides."""
        second = self.one_of([("reuse",)], *[[("differ",)]] * (2 if "once-per" in self.traits else 0))
        return [*self.write(queue, queue, queue, EVENTS[0]), *second, *self.maybe(0.4, [("again",)]), *self.repeat(0.5),
                *self.one_of([], [("replay", queue)], self.any(queue), self.name(queue)),
                *self.one_of([("replay-forced", queue)], [("replay-forced", queue)], [("drop", queue)], []),
                *self.one_of([], [("again",)], second)]

    def binding(self, queue: str) -> list[Step]:
        service, event = OWNERS[queue], self.chance.choice(EVENTS[1:])
        end = self.one_of(*[[("rollback", service)]] * 2, [("unsubscribe", queue, event)], [])
        waits = self.chance.random() < 0.6
        return [("subscribe", queue, event), *[("stop", service)] * waits, *self.write(queue, event), *end,
                *self.maybe(0.3, [("prune", service)]), *[("start", service)] * waits,
                *self.repeat(0.4), *self.maybe(0.3, self.write(queue, event)), *self.maybe(0.3, [("replay", queue)])]

    def name(self, queue: str) -> list[Step]:
        back, retire = [("rollback", OWNERS[queue])], [("retire", queue)]
        return [*self.one_of(*[[("rename", queue)]] * 3, [("remove", queue)]), *self.write(queue),
                *self.maybe(0.3, self.any(queue)),
                *self.one_of(back, back + retire, retire, retire + back, [("follow",)]), *self.repeat(0.7)]

    def setting(self, queue: str) -> list[Step]:
        """A request and its repeats meet releases with and without once_per, perhaps while they are parked."""
        switch = [("switch-once-per", queue)]
        fails = self.chance.random() < 0.5
        return [*[("break", queue, "reject")] * fails, *self.write(queue), *switch, ("repeat",),
                *[("mend", queue)] * fails, *self.one_of(switch, [("rollback", OWNERS[queue])]), ("repeat",),
                *[("replay", queue)] * fails]

    def any(self, queue: str) -> list[Step]:
        verb = self.chance.choice([verb for verb, operands in OPERANDS.items() if None not in operands])
        near = {QUEUE: queue, SERVICES: OWNERS[queue]}
        return [(verb, *(near.get(words) or self.chance.choice(words) for words in OPERANDS[verb] if words))]

    def theme(self) -> list[Step]:
        queue = self.favourite if self.chance.random() < 0.7 else self.chance.choice(QUEUE)
        return self.chance.choice(self.themes)(queue)


def draw(seed: int, length: int, may_have_broker: bool = True) -> Sequence:
    """A world without the audit keeps its sent rows."""
    chance = random.Random(seed)
    shares = 0.75, 0.75, 0.5, 0.5, 0.25, 0.5, 0.4
    traits = frozenset(trait for trait, share in zip(TRAITS, shares) if chance.random() < share)
    if not may_have_broker or "broker" not in traits:
        traits -= {"broker", "management"}
    if "park-holds" in traits:
        traits |= {"hold-key"}
    drawing, steps = Drawing(chance, traits), []
    while len(steps) < length:
        steps += map(drawing.completed, drawing.theme())
    return Sequence(traits, tuple(steps[:length]))
