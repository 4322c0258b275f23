"""test_sequences.py - the model notices each kind of fault and no other thing; drawing, saving and shortening."""
import collections
import unittest
from pathlib import Path

from sequences import steps
from sequences.model import (CONFLICT, GIVEN_UP, NAMED, ONCE, ONCE_PER, ORDER, OVERTAKEN, Broken, Entry, Message, Model,
                             Sight, Told)
from sequences.play import Play
from sequences.shorten import shorten

PLACED, PAID = frozenset({"order.placed"}), frozenset({"order.placed", "order.paid"})
M, R, IN_SHIP, AT_PLAIN = ("orders", "m"), ("orders", "r"), ("ship", "m"), ("plain", "m")
DIRECT, EVENT = Message("shop", "orders", "anna"), Message("shop", "order.placed", "anna")


class Fates(unittest.TestCase):
    def setUp(self):
        self.model = Model(has_broker=True, has_audit=True)
        self.deploy(PLACED)
        self.model.deploy("stock", {"ship": Entry("ship", PLACED, PLACED)}, prunes=False)

    def deploy(self, events, name="orders", prunes=False):
        self.model.deploy("shop", {"orders": Entry(name, events, events)}, prunes)

    def see(self, *effects, **places):
        self.model.see(Sight(collections.Counter(effects), **{place: set(each) for place, each in places.items()}))

    def breaks(self, promise, words, check, *args):
        with self.assertRaisesRegex(Broken, words) as caught:
            check(*args)
        self.assertEqual(caught.exception.promise, promise)

    def lose(self, blow="purge", message=DIRECT):
        self.model.write("m", message)
        self.see(backlogs=["orders"])
        self.model.strike("orders", blow)
        self.see()

    def park(self):
        self.model.write("m", DIRECT)
        self.see(parked=[M])

    def test_an_event_takes_effect_once_at_each_subscriber(self):
        self.model.write("m", EVENT)
        self.breaks(ONCE, "vanished: m in ship", self.see, M, AT_PLAIN)
        self.see(M, IN_SHIP, AT_PLAIN)
        self.model.expect_finished()
        self.breaks(ONCE, "twice in a queue", self.see, M, M, IN_SHIP, AT_PLAIN)

    def test_without_an_inbox_each_writing_takes_effect_and_nothing_else(self):
        self.model.write("m", EVENT)
        self.model.write("m", EVENT)
        self.breaks(ONCE, "vanished: m in plain", self.see, M, IN_SHIP, AT_PLAIN)
        self.see(M, IN_SHIP, AT_PLAIN, AT_PLAIN)
        self.breaks(ONCE, "without an inbox", self.see, M, IN_SHIP, *[AT_PLAIN] * 3)

    def test_without_a_broker_an_event_stays_in_its_database(self):
        self.model.has_broker = False
        self.model.write("m", EVENT)
        self.see(M)
        self.breaks(GIVEN_UP, "not for: m in ship", self.see, M, IN_SHIP)

    def test_a_later_subscriber_does_not_get_the_event(self):
        self.model.write("m", EVENT._replace(target="order.paid"))
        self.deploy(PAID)
        self.breaks(GIVEN_UP, "not for", self.see, M)

    def test_a_rollback_must_not_handle_the_new_events(self):
        self.deploy(PAID)
        self.model.write("m", EVENT._replace(target="order.paid"))
        self.deploy(PLACED, prunes=True)
        self.breaks(GIVEN_UP, "does not know it", self.see, M)
        self.deploy(PAID)
        self.see(M)

    def test_both_names_of_a_queue_share_one_effect(self):
        self.deploy(PLACED, "orders2")
        self.model.write("m", EVENT)
        self.see(M, IN_SHIP, AT_PLAIN, backlogs=["orders"])
        self.assertEqual(self.model.former_names("orders"), ["orders"])
        self.breaks(ONCE, "twice", self.see, M, M, IN_SHIP, AT_PLAIN)

    def test_an_overtaken_message_needs_its_flag(self):
        self.park()
        self.model.write("r", DIRECT)
        self.see(R, parked=[M])
        self.model.replay("orders")
        self.breaks(OVERTAKEN, "overtaken it: m in orders", self.see, R, M)

        self.see(R, parked=[M])
        self.model.replay("orders", out_of_order=True)
        self.see(R, M)

    def test_a_parked_message_needs_a_replay(self):
        self.park()
        self.model.write("m", DIRECT)
        self.breaks(GIVEN_UP, "parked, and not replayed", self.see, M)
        self.breaks(ONCE, "after all repairs", self.model.expect_finished)
        self.model.replay("orders")
        self.see(M)

    def test_a_dropped_message_needs_a_new_writing(self):
        self.park()
        self.model.drop([M])
        self.see()
        self.model.expect_finished()
        self.breaks(GIVEN_UP, "dropped", self.see, M)
        self.model.write("m", DIRECT)
        self.see(M)

    def test_a_drop_counts_for_a_copy_that_was_written_before_it(self):
        self.park()
        self.model.write("m", DIRECT)
        self.see(parked=[M], backlogs=["orders"])
        self.model.drop([M])
        self.breaks(GIVEN_UP, "dropped", self.see, M)
        self.model.write("m", DIRECT)
        self.breaks(ONCE, "vanished", self.see)
        self.see(M)

    def test_an_erased_message_never_takes_effect(self):
        self.park()
        self.model.erase("ben")
        self.breaks(ONCE, "vanished", self.see)
        self.model.erase("anna")
        self.model.write("m", DIRECT)
        self.breaks(GIVEN_UP, "erased", self.see, M)

    def test_an_acknowledged_loss_stays_lost(self):
        self.lose()
        self.model.acknowledge([M])
        self.model.expect_finished()
        self.breaks(GIVEN_UP, "acknowledged", self.see, M)

    def test_a_loss_must_be_repaired(self):
        self.lose()
        self.breaks(ONCE, "exited with 0", self.model.expect_repaired, [M])
        self.breaks(ONCE, "still is lost", self.model.expect_finished)
        self.see(M)
        self.model.expect_repaired([M])

    def test_the_audit_names_a_purge_or_says_that_it_cannot(self):
        self.lose()
        self.breaks(NAMED, "m in orders", self.model.expect_named, Told({IN_SHIP}, {"orders"}, {("orders", "stock")}))
        self.model.expect_named(Told(missing={M}))
        self.model.expect_named(Told(stalled={("orders", "shop")}))
        self.model.has_audit = False
        self.model.expect_named(Told())

    def test_a_deletion_is_named_also_without_the_audit(self):
        self.lose("deletion")
        self.model.has_audit = False
        self.breaks(NAMED, "deletion", self.model.expect_named, Told(lost_queues={"ship"}))
        self.model.expect_named(Told(lost_queues={"orders"}))

    def test_a_message_that_may_expire_is_not_missed(self):
        self.lose(message=DIRECT._replace(expires=True))
        self.model.expect_named(Told())
        self.model.expect_finished()


class Repeats(unittest.TestCase):
    """Each test starts with the message m and its repeat r on their way to a queue with once_per."""

    def setUp(self):
        self.model = Model(has_broker=True, has_audit=True)
        self.deploy(once_per=True)
        self.model.write("m", DIRECT)
        self.model.write("r", DIRECT._replace(key="ben"), "m")

    def deploy(self, once_per, name="orders"):
        self.model.deploy("shop", {"orders": Entry(name, PLACED, PLACED, once_per)}, prunes=False)

    def see(self, *effects, parked=(), **duplicates):
        self.model.see(Sight(collections.Counter(effects), set(parked),
                             duplicates={("orders", id_): first for id_, first in duplicates.items()}))

    def breaks(self, promise, words, *effects, **others):
        with self.assertRaisesRegex(Broken, words) as caught:
            self.see(*effects, **others)
        self.assertEqual(caught.exception.promise, promise)

    def test_either_message_may_take_effect_but_not_both(self):
        self.see(R, m="r")
        self.model.expect_finished()
        self.setUp()
        self.breaks(ONCE_PER, "under two ids: m in orders, r in orders", M, R)

    def test_another_amount_is_neither_dropped_nor_run_until_it_is_forced(self):
        def begin():
            self.setUp()
            self.see(M, r="m")
            self.model.write("c", DIRECT._replace(amount="less"), "m")

        conflict = "orders", "c"
        begin()
        self.breaks(CONFLICT, "dropped as the repeat of one with another amount", M, r="m", c="m")
        begin()
        self.see(M, parked=[conflict], r="m")
        self.model.replay("orders")
        self.breaks(CONFLICT, "took effect unforced", M, conflict, r="m")

        begin()
        self.see(M, parked=[conflict], r="m")
        self.model.replay("orders", force=True)
        self.model.write("d", DIRECT._replace(amount="less"), "m")
        self.see(M, conflict, r="m", d="c")
        self.model.expect_finished()

    def test_a_reused_id_neither_vanishes_nor_runs_until_it_is_forced(self):
        conflict = "orders", "c"
        self.see(M, r="m")
        self.model.write("c", DIRECT._replace(reuses="m"))
        self.breaks(ONCE, "vanished: c in orders", M, r="m")
        self.breaks(CONFLICT, "took effect unforced", M, conflict, r="m")

        self.see(M, parked=[conflict], r="m")
        self.model.replay("orders", force=True)
        self.see(M, conflict, r="m")
        self.model.expect_finished()

    def test_a_repeat_must_become_done(self):
        self.breaks(ONCE, "vanished: r in orders", M)

    def test_a_parked_or_dropped_message_stops_no_repeat(self):
        self.breaks(ONCE_PER, "has no effect", parked=[M], r="m")
        self.see(parked=[M, R])
        self.model.drop([M])
        self.model.replay("orders")
        self.breaks(ONCE_PER, "has no effect", r="m")
        self.see(R)
        self.model.expect_finished()

    def test_a_replay_after_the_repeat_has_no_effect(self):
        self.see(R, parked=[M])
        self.model.replay("orders")
        self.breaks(ONCE_PER, "under two ids", R, M)
        self.see(R, m="r")
        self.model.expect_finished()

    def test_another_request_is_no_repeat(self):
        self.model.write("n", DIRECT)
        self.breaks(ONCE_PER, "has no effect: n in orders", M, r="m", n="m")

    def test_duplicate_of_names_the_message_that_took_effect(self):
        self.breaks(ONCE_PER, "does not name", M, r="r")
        self.breaks(ONCE_PER, "does not name", M, r="m", m="m")

    def test_a_rename_keeps_the_requests(self):
        self.see(M, parked=[R])
        self.deploy(once_per=True, name="orders2")
        self.model.replay("orders")
        self.breaks(ONCE_PER, "under two ids", M, R)

    def test_without_the_key_a_repeat_takes_effect(self):
        self.see(M, parked=[R])
        self.deploy(once_per=False)
        self.model.replay("orders")
        self.breaks(ONCE_PER, "without once_per", M, r="m")
        self.see(M, R)

    def test_the_key_does_not_know_what_ran_without_it(self):
        self.deploy(once_per=False)
        self.see(M, parked=[R])
        self.deploy(once_per=True)
        self.model.replay("orders")
        self.breaks(ONCE_PER, "has no effect", M, r="m")
        self.see(M, R)

    def test_a_duplicate_stays_one_without_the_key(self):
        self.see(M, r="m")
        self.deploy(once_per=False)
        self.model.write("r", DIRECT)
        self.see(M, r="m")
        self.breaks(GIVEN_UP, "was a duplicate", M, R, r="m")


class HeldKeys(unittest.TestCase):
    """Each test starts with the parked message a, and with b and c of the same key behind it. Letters are ids."""

    def setUp(self):
        self.model = Model(has_broker=True, has_audit=True, parking_holds=True)
        self.deploy("orders")
        self.write("abc")
        self.see(parked="a", waiting="bc")

    def deploy(self, name):
        self.model.deploy("shop", {"orders": Entry(name, PLACED, PLACED)}, prunes=False)

    def write(self, ids, key="anna"):
        for id_ in ids:
            self.model.write(id_, DIRECT._replace(key=key))

    def see(self, effects="", parked="", waiting="", backlogs=()):
        effects, parked, waiting = ([("orders", id_) for id_ in ids] for ids in (effects, parked, waiting))
        self.model.see(Sight(collections.Counter(effects), set(parked), set(waiting), set(backlogs)))

    def breaks(self, words, *effects, **places):
        with self.assertRaisesRegex(Broken, words) as caught:
            self.see(*effects, **places)
        self.assertEqual(caught.exception.promise, ORDER)

    def test_only_the_key_of_the_parked_message_waits(self):
        self.write("x", key="ben")
        self.see("x", parked="a", waiting="bc")
        self.assertEqual(self.model.held, {("orders", "b"), ("orders", "c")})
        self.breaks("held its key: a in orders, b in orders", "xb", parked="a", waiting="c")

    def test_a_replay_runs_first_and_the_rest_in_order(self):
        for effects in "bac", "acb":
            self.model.replay("orders")
            self.breaks("before an earlier one", effects)
            self.setUp()
        self.model.replay("orders")
        self.see("abc")
        self.model.expect_finished()

    def test_a_replay_that_fails_again_holds_the_key_again(self):
        self.model.replay("orders")
        self.breaks("before an earlier one", "bc", parked="a")

    def test_a_drop_lets_the_rest_go_on_in_order(self):
        self.model.drop([("orders", "a")])
        self.breaks("before an earlier one", "cb")
        self.setUp()
        self.model.drop([("orders", "a")])
        self.see("b", parked="c")

    def test_a_dropped_message_that_is_written_again_is_the_last(self):
        self.model.drop([("orders", "a")])
        self.write("a")
        self.breaks("before an earlier one", "abc")

    def test_only_an_operator_parks_a_message_out_of_its_turn(self):
        self.breaks("was parked before", parked="ab", waiting="c")
        self.setUp()
        self.model.park_by_hand()
        self.see(parked="ab", waiting="c")
        self.model.replay("orders")
        self.see("acb")

    def test_a_message_that_was_lost_has_no_turn_but_is_held(self):
        self.write("d")
        self.see(parked="a", waiting="bc", backlogs=["orders"])
        self.model.strike("orders", "purge")
        self.write("e")
        self.breaks("held its key", "d", parked="a", waiting="bce")
        self.setUp()
        self.write("d")
        self.model.strike("orders", "purge")
        self.write("e")
        self.model.replay("orders")
        self.see("abced")

    def test_a_rename_ends_only_the_turns_of_the_backlog(self):
        self.write("d")
        self.see(parked="a", waiting="bc", backlogs=["orders"])
        self.deploy("orders2")
        self.write("e")
        self.model.replay("orders")
        self.see("a", waiting="bce", backlogs=["orders"])
        self.assertEqual([id_ for _, id_ in self.model.turns], list("bce"))

    def test_without_on_park_no_order_is_promised(self):
        self.model = Model(has_broker=True, has_audit=True)
        self.deploy("orders")
        self.write("abc")
        self.see("cb", parked="a")


class Sequences(unittest.TestCase):
    DRAWN = [steps.draw(seed, 30) for seed in range(100)]

    def test_a_seed_and_a_text_give_the_sequence_again(self):
        self.assertEqual(steps.draw(7, 30), self.DRAWN[7])
        self.assertEqual([steps.parse(each.text()) for each in self.DRAWN], self.DRAWN)

    def test_each_verb_is_drawn_and_can_be_taken(self):
        self.assertEqual({step[0] for each in self.DRAWN for step in each.steps}, steps.OPERANDS.keys())
        self.assertEqual([verb for verb in steps.OPERANDS if not hasattr(Play, Play.method_of(verb))], [])

    def test_a_wrong_text_is_refused(self):
        for text in ("", "world moon", "world park-holds", "world\nfinish", "world\npurge", "world\npurge shop",
                     "world\nagain m'1"):
            self.assertRaises(ValueError, steps.parse, text)

    def test_the_saved_sequences_can_be_read(self):
        self.assertTrue([steps.parse(file.read_text()) for file in Path(__file__).with_name("found").glob("*.txt")])

    def test_shortening_keeps_only_what_is_needed(self):
        needed = steps.parse("world\nstop shop\nwrite m0 shop orders anna 3\nnew-broker").steps
        others = tuple(step for step in self.DRAWN[1].steps if step not in needed)
        long = steps.Sequence(frozenset(), others[:4] + needed[:1] + others[4:9] + needed[1:] + others[9:])

        def first_failing(sequences):
            return next((each for each in sequences
                         if {step[:2] for step in needed} <= {step[:2] for step in each.steps}), None)

        for at_once in 1, 4:
            self.assertEqual(shorten(long, first_failing, at_once).text(),
                             "world\nstop shop\nwrite m0 shop orders anna 1\nnew-broker\n")
