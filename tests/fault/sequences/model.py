"""model.py - the fate of each message in each queue, as the manual promises it. This module does no I/O.

The model is told what people do, and where messages are seen. A queue stays the same one here when it is renamed."""
import collections
import enum
import itertools
from collections.abc import Iterable, Iterator
from typing import NamedTuple

from sequences.steps import EVENTS, OWNERS, PLAIN

Pair = tuple[str, str]  # a queue and a message's id

ONCE = "each message takes effect once, or was given up on purpose"
GIVEN_UP = "nothing takes effect that was given up, or never subscribed to"
NAMED = "no loss stays unnamed"
ONCE_PER = "with once_per a request takes effect once, and only its repeats are dropped"
CONFLICT = "a message with the id or the request of another one, and another payload, is parked until it is forced"
ORDER = "with on_park a key keeps its order, and waits while its message is parked"
OVERTAKEN = "a replay does not undo a later message of its key, unless a person says so"
RUNS = "each command runs as it stands"

PLAIN_EVENTS = frozenset(EVENTS[::2])


class Broken(Exception):
    """relmq has broken a promise. `how` is the same for all cases of one kind, and `detail` names this one."""

    def __init__(self, promise: str, how: str, detail: str | Iterable[Pair]) -> None:
        self.promise, self.how = promise, how
        self.detail = detail if isinstance(detail, str) else ", ".join(f"{id_} in {q}" for q, id_ in sorted(detail))
        super().__init__(f"{how}: {self.detail}")


class Fate(enum.Enum):
    OWED = "is on its way"
    PARKED = "was parked, and not replayed"
    LOST = "is lost"
    DONE = "has taken effect"
    DUPLICATE = "was a duplicate by once_per"
    DROPPED = "was dropped"
    ACKNOWLEDGED = "was acknowledged as lost"
    ERASED = "was erased"


OPEN = Fate.OWED, Fate.PARKED, Fate.LOST


class Message(NamedTuple):
    writer: str
    target: str  # a queue, or the routing key of an event
    key: str
    expires: bool = False
    amount: str = ""  # what `compare` names. The repeats of a message have its amount.
    reuses: str = ""  # the batch under whose ids it is sent. The model knows a message by the id in its payload.


class Entry(NamedTuple):
    """A queue in a service's file."""
    name: str  # on the broker
    bindings: frozenset[str]
    handles: frozenset[str]  # the events that the handler knows
    once_per: bool = False


class Sight(NamedTuple):
    effects: collections.Counter[Pair]  # those of one queue in the order in which they happened
    parked: set[Pair] = set()
    waiting: set[Pair] = set()  # for a retry, behind a key, or to be sent
    backlogs: set[str] = set()  # queues with messages that no consumer takes now; their ids are not read
    duplicates: dict[Pair, str] = {}  # DONE in the inbox as duplicates by once_per, with the id in duplicate_of


class Told(NamedTuple):
    """What the problems of all services say."""
    missing: set[Pair] = set()
    lost_queues: set[str] = set()
    stalled: set[tuple[str, str]] = set()  # a queue, and the writer whose audit of it cannot go on


def queue_of(name: str) -> str:
    """A rename appends a number."""
    return name.partition(".")[0].rstrip("0123456789")


class Model:
    def __init__(self, has_broker: bool, has_audit: bool, parking_holds: bool = False) -> None:
        """`parking_holds`: all queues have "on_park": "hold_key"."""
        self.has_broker, self.has_audit = has_broker, has_audit
        self.parking_holds = parking_holds
        self.entries: dict[str, Entry] = {}  # of the deployed files, by queue
        self.bound: dict[str, frozenset[str]] = {}  # the events of each name that exists
        self.messages: dict[str, Message] = {}
        self.requests: dict[str, str] = {}  # for each id; a request is named after its first message
        # For a queue and a request: the id that ran under once_per, for each amount.
        self.holders: dict[tuple[str, str], dict[str, str]] = {}
        self.forced: set[Pair] = set()
        self.conflicts = 0  # that have taken effect
        self.erased_keys: set[str] = set()  # relmq no longer knows the payloads of their finished messages
        self.fates: dict[Pair, Fate] = {}
        self.effects: collections.Counter[Pair] = collections.Counter()
        self.for_plain: collections.Counter[Pair] = collections.Counter()  # without an inbox, each writing counts
        self.blows: dict[Pair, str] = {}  # what may have destroyed the message since it was last seen
        self.optional: set[Pair] = set()  # the manual promises neither an effect nor that a loss is named
        self.twins: set[Pair] = set()  # events that went to both names of a renamed queue; each copy has its attempts
        self.turns: dict[Pair, int] = {}  # of the open messages that are promised a place in the order of their key
        self.next_turn = itertools.count()
        self.is_parked_by_hand = False  # since the last sight
        self.held: set[Pair] = set()  # were seen waiting behind a parked message
        self.ever_parked: set[Pair] = set()
        self.overtaken: set[Pair] = set()  # a later message of the key has taken effect while these were parked
        self.last = Sight(collections.Counter())

    def pairs(self, *fates: Fate, queue: str = "") -> list[Pair]:
        return [pair for pair, fate in self.fates.items() if fate in fates and queue in ("", pair[0])]

    def names(self, queue: str) -> list[str]:
        return [name for name in self.bound if queue_of(name) == queue]

    def former_names(self, queue: str) -> list[str]:
        return [name for name in self.names(queue) if queue not in self.entries or name != self.entries[queue].name]

    # --- deploys

    def deploy(self, service: str, entries: dict[str, Entry], prunes: bool) -> None:
        """Only a prune removes a binding, and only a retirement removes a queue. The two names of a queue have no
        order between them."""
        for queue, entry in entries.items():
            if self.names(queue) != [entry.name]:
                self._end_turns_on_broker(queue)
        self.entries = {q: entry for q, entry in self.entries.items() if OWNERS[q] != service} | entries
        for entry in entries.values():
            self.bound[entry.name] = entry.bindings.union(() if prunes else self.bound.get(entry.name, ()))

    def retired(self, name: str) -> None:
        del self.bound[name]

    # --- writers

    def _receivers(self, message: Message) -> Iterator[str]:
        if message.target not in EVENTS:
            yield message.target
            return
        for name, events in (self.bound | {PLAIN: PLAIN_EVENTS}).items():
            if message.target in events and (self.has_broker or OWNERS.get(queue_of(name)) == message.writer):
                yield queue_of(name)

    def write(self, id_: str, message: Message, request: str = "") -> None:
        """An id that is written again is a duplicate, unless its message was dropped or is lost. A new id that repeats
        a `request` is owed like any other: it must take effect, or become a duplicate by once_per."""
        self.messages[id_] = message
        self.requests.setdefault(id_, request or id_)
        for queue, names in collections.Counter(self._receivers(message)).items():
            pair = queue, id_
            if queue == PLAIN:
                self.for_plain[pair] += 1
                continue
            self.overtaken.discard(pair)  # the new copy is no replay
            if names > 1:
                self.twins.add(pair)
            if pair not in self.fates or self.fates[pair] == Fate.DROPPED:
                self._give_turn(pair)
            if self.fates.get(pair) in (None, Fate.LOST, Fate.DROPPED, Fate.ACKNOWLEDGED):
                self.fates[pair] = Fate.OWED
                self.blows.pop(pair, None)
            if message.expires:
                self.optional.add(pair)

    def _give_turn(self, pair: Pair) -> None:
        """Steps do not overlap, so a queue gets the messages of all writers in the order of their writing. During a
        rename, an event may go to either name."""
        queue, id_ = pair
        may_go_elsewhere = self.messages[id_].target in EVENTS and self.former_names(queue)
        if self.parking_holds and not may_go_elsewhere and not self.messages[id_].expires:
            self.turns[pair] = next(self.next_turn)

    def _end_turns_on_broker(self, queue: str) -> None:
        """A message that is parked or waits behind its key is in a table, and keeps its turn."""
        in_tables = self.last.parked | self.last.waiting
        self.turns = {pair: turn for pair, turn in self.turns.items() if pair[0] != queue or pair in in_tables}

    # --- accidents and operators

    def strike(self, queue: str, blow: str, writer: str = "") -> None:
        """The next sight shows which messages have survived. The first blow counts. What is sent again comes late."""
        self._end_turns_on_broker(queue)
        for pair in self.pairs(*OPEN, queue=queue):
            if writer in ("", self.messages[pair[1]].writer):
                self.blows.setdefault(pair, blow)
            if self.messages[pair[1]].reuses:  # the audit and `relmq resend` go by the id, which is done
                self.optional.add(pair)

    def replay(self, queue: str, out_of_order: bool = False, force: bool = False) -> None:
        replayed = self.pairs(Fate.PARKED, queue=queue)
        self.fates |= dict.fromkeys(replayed, Fate.OWED)
        if out_of_order:
            self.overtaken.difference_update(replayed)
        if force:
            self.forced.update(replayed)

    def park_by_hand(self) -> None:
        """The command may have taken messages from behind the first of their key."""
        self.is_parked_by_hand = True

    def drop(self, pairs: Iterable[Pair]) -> None:
        """A drop also counts for the copies that were written before it."""
        for pair in pairs:
            if self.fates[pair] in OPEN:
                self.fates[pair] = Fate.DROPPED
            self.turns.pop(pair, None)

    def acknowledge(self, named: Iterable[Pair], doubtful: Iterable[Pair] = ()) -> None:
        """`doubtful` are lost messages of which the manual does not say whether the problem stands for them."""
        self.fates |= {pair: Fate.ACKNOWLEDGED for pair in named if self.fates.get(pair) == Fate.LOST}
        self.optional.update(doubtful)

    def repaired(self, queue: str) -> None:
        """The problem `queue-lost` has ended. A message that is lost again from a backlog needs the audit."""
        self.blows |= {pair: "purge" for pair in self.blows if pair[0] == queue}

    def erase(self, key: str) -> None:
        """A message in a work queue is still handled, but cannot be sent again. Nor can one that is lost."""
        self.erased_keys.add(key)
        for pair in self.pairs(*OPEN):
            if self.messages[pair[1]].key != key:
                continue
            if pair in self.last.parked | self.last.waiting:
                self.fates[pair] = Fate.ERASED
                continue
            self.optional.add(pair)
            if pair[0] not in self.last.backlogs:
                self.fates[pair] = Fate.ACKNOWLEDGED

    # --- the checks

    def _expect_allowed(self, pair: Pair, times: int) -> None:
        queue, id_ = pair
        fate, target = self.fates.get(pair), self.messages[id_].target
        if fate is None and pair not in self.for_plain:
            raise Broken(GIVEN_UP, "a message took effect in a queue that it was not for", [pair])
        if times > self.for_plain.get(pair, 1):
            where = "at the client without an inbox" if queue == PLAIN else "in a queue with an inbox"
            raise Broken(ONCE, f"a message took effect twice {where}", [pair])
        if queue == PLAIN:
            return
        is_other_copy = fate == Fate.PARKED and pair in self.twins
        if fate not in (Fate.OWED, Fate.LOST) and not is_other_copy:
            raise Broken(GIVEN_UP, f"a message took effect that {fate.value}", [pair])
        if target in EVENTS and target not in self.entries[queue].handles:
            raise Broken(GIVEN_UP, "an event took effect in a release that does not know it", [pair])
        if self.messages[id_].reuses:
            self._expect_forced(pair, "the id of a finished one")

    def _expect_forced(self, pair: Pair, shared: str) -> None:
        if pair not in self.forced:
            raise Broken(CONFLICT, f"a message with {shared} took effect unforced", [pair])
        self.conflicts += 1

    def _has_once_per(self, queue: str) -> bool:
        return queue in self.entries and self.entries[queue].once_per

    def _hold_request(self, pair: Pair) -> None:
        """Only an effect under once_per counts. A message that failed, or ran without the key, stops no repeat."""
        queue, id_ = pair
        if not self._has_once_per(queue):
            return

        holders = self.holders.setdefault((queue, self.requests[id_]), {})
        holder = holders.setdefault(self.messages[id_].amount, id_)
        if holder != id_:
            raise Broken(ONCE_PER, "a request took effect under two ids", [pair, (queue, holder)])
        if len(holders) > 1:
            self._expect_forced(pair, "another amount for a finished request")

    def _expect_repeat(self, pair: Pair, duplicate_of: str) -> None:
        queue, id_ = pair
        holders = self.holders.get((queue, self.requests[id_]), {})
        if not self._has_once_per(queue):
            raise Broken(ONCE_PER, "a queue without once_per dropped a repeat", [pair])
        if not holders:
            raise Broken(ONCE_PER, "a message was dropped as a repeat, but its request has no effect", [pair])
        if duplicate_of == id_ or duplicate_of not in holders.values():
            raise Broken(ONCE_PER, "duplicate_of does not name the message that took effect in its place", [pair])

        holder = self.messages[duplicate_of]
        if holder.amount != self.messages[id_].amount and holder.key not in self.erased_keys:
            raise Broken(CONFLICT, "a message was dropped as the repeat of one with another amount", [pair])

    def _of_same_key(self, pair: Pair, others: Iterable[Pair]) -> list[Pair]:
        key = self.messages[pair[1]].key
        return [each for each in others if each != pair and each[0] == pair[0] and self.messages[each[1]].key == key]

    def _earlier(self, pair: Pair, others: Iterable[Pair]) -> list[Pair]:
        """Those of `others` whose turn is before that of `pair`."""
        return [each for each in self._of_same_key(pair, others)
                if pair in self.turns and each in self.turns and self.turns[each] < self.turns[pair]]

    def _expect_order(self, effects: list[Pair], holders: list[Pair]) -> None:
        """Call with the new effects, when the fates are up to date. `holders` were parked all the time. They also hold
        back a message that has no turn."""
        unfinished = self.pairs(Fate.OWED, Fate.PARKED)
        for at, pair in enumerate(effects):
            if found := self._of_same_key(pair, holders):
                raise Broken(ORDER, "a message took effect while a parked one held its key", [pair, *found])
            if found := self._earlier(pair, effects[at + 1:] + unfinished):
                raise Broken(ORDER, "a message took effect before an earlier one of its key", [pair, *found])

    def _expect_parked_in_turn(self, sight: Sight) -> None:
        """A message that is parked by hand keeps its turn only if it surely was the first in its key's list."""
        unfinished = self.pairs(Fate.OWED, Fate.PARKED)
        without_turn = [pair for pair in unfinished if pair not in self.turns]
        for pair in (sight.parked - self.last.parked) & self.turns.keys():
            earlier = self._earlier(pair, unfinished)
            if self.is_parked_by_hand and (earlier or self._of_same_key(pair, without_turn)):
                del self.turns[pair]
            elif earlier:
                raise Broken(ORDER, "a message was parked before an earlier one of its key had ended", [pair, *earlier])

    def _see_order(self, sight: Sight, holders: list[Pair]) -> None:
        self._expect_order([pair for pair in sight.effects - self.effects if pair[0] != PLAIN], holders)
        self.turns = {pair: turn for pair, turn in self.turns.items() if self.fates[pair] in (Fate.OWED, Fate.PARKED)}
        self._expect_parked_in_turn(sight)
        self.is_parked_by_hand = False
        self.held.update(pair for pair in sight.waiting & self.turns.keys()
                         if self._earlier(pair, self.pairs(Fate.PARKED)))

    def _see_overtaking(self, sight: Sight) -> None:
        """Call before the fates change. A message that has been parked keeps its earlier place, so it overtakes nothing
        for sure. During a rename, the other name's copy of an event may still take effect."""
        effects = [pair for pair in sight.effects - self.effects if pair[0] != PLAIN]
        if undoing := self.overtaken.intersection(effects):
            raise Broken(OVERTAKEN, "a message took effect after a later one had overtaken it", undoing)

        parked = [pair for pair in self.pairs(Fate.PARKED) if pair in sight.parked and pair not in self.twins]
        for later in set(effects) - self.ever_parked:
            self.overtaken.update(self._of_same_key(later, parked))
        self.overtaken &= sight.parked
        self.ever_parked |= sight.parked

    def unseen(self, sight: Sight) -> list[Pair]:
        """The messages that are nowhere, although nothing has destroyed them."""
        explained = sight.parked.union(sight.waiting, sight.effects, sight.duplicates, self.blows, self.optional)
        return [*(pair for pair in self.pairs(Fate.OWED, Fate.PARKED)
                  if pair not in explained and pair[0] not in sight.backlogs), *(self.for_plain - sight.effects)]

    def see(self, sight: Sight) -> None:
        """Takes in a world that has come to rest."""
        for pair in sight.effects - self.effects:
            self._expect_allowed(pair, sight.effects[pair])
            self._hold_request(pair)
        for pair in sight.duplicates.keys() - self.last.duplicates.keys():
            self._expect_repeat(pair, sight.duplicates[pair])
        if unseen := self.unseen(sight):
            raise Broken(ONCE, "a message has vanished", unseen)
        self._see_overtaking(sight)
        holders = [pair for pair in self.pairs(Fate.PARKED) if pair in self.turns and pair in sight.parked]
        for pair in self.pairs(*OPEN):
            if pair in sight.effects:
                self.fates[pair] = Fate.DONE
            elif pair in sight.duplicates:
                self.fates[pair] = Fate.DUPLICATE
            elif pair in sight.parked or pair in sight.waiting:
                self.fates[pair] = Fate.PARKED if pair in sight.parked else Fate.OWED
                self.blows.pop(pair, None)
            elif pair[0] not in sight.backlogs:
                self.fates[pair] = Fate.LOST
            elif self.fates[pair] == Fate.PARKED:
                self.fates[pair] = Fate.OWED
        if self.parking_holds:
            self._see_order(sight, holders)
        self.optional.update(pair for pair in self.pairs(Fate.LOST) if not self._is_wanted(pair))
        self.effects, self.last = sight.effects, sight

    def _is_wanted(self, pair: Pair) -> bool:
        """Whoever removes a binding or a queue wants no more of its messages."""
        target, names = self.messages[pair[1]].target, self.names(pair[0])
        return any(target not in EVENTS or target in self.bound[name] for name in names)

    def lost(self, queue: str = "") -> list[Pair]:
        """The losses that relmq must be able to repair. Behind a backlog, nobody can tell what is lost."""
        return [pair for pair in self.pairs(Fate.LOST, queue=queue)
                if pair not in self.optional and pair[0] not in self.last.backlogs]

    def is_unaudited(self, pair: Pair, told: Told) -> bool:
        return (pair[0], self.messages[pair[1]].writer) in told.stalled

    def unnamed(self, told: Told) -> list[Pair]:
        """Without the audit, the manual promises only that a deleted queue is noticed."""
        return [pair for pair in self.lost() if pair not in told.missing and not self.is_unaudited(pair, told)
                and (pair[0] not in told.lost_queues if self.blows.get(pair) == "deletion" else self.has_audit)]

    def expect_named(self, told: Told) -> None:
        if unnamed := self.unnamed(told):
            raise Broken(NAMED, f"status does not name what a {self.blows.get(unnamed[0], 'purge')} destroyed", unnamed)

    def expect_repaired(self, pairs: Iterable[Pair]) -> None:
        if left := set(pairs) & set(self.lost()):
            raise Broken(ONCE, "a resend left lost messages out, and exited with 0", left)

    def unfinished(self) -> list[Pair]:
        return [pair for pair in self.pairs(*OPEN) if pair not in self.optional]

    def expect_finished(self) -> None:
        if left := self.unfinished():
            raise Broken(ONCE, f"after all repairs, a message still {self.fates[left[0]].value}", left)
