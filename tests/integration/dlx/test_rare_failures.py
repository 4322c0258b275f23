"""A time-out of the broker, an alarm, or a record that cannot be written costs no parked message."""

import ctypes
import itertools
import struct

from tests.integration.admin.trace.actions.actions import Actions
from tests.integration.interceptor import alarm, cut, error, intercept, method_frame
from tests.rig import manage, quick

from .parking import CONFIG
from .rows import NoBroker, Rows

AS_4 = "dlx.limited_since=0"
CHANNEL_CLOSE = struct.pack(">HH", 20, 40)


def time_out(link):
    """The broker answers the ack of an unknown tag as it does a consumer's time-out: it closes the channel."""
    link.server.sendall(method_frame(1, struct.pack(">HHQB", 60, 80, 9999, 0)))
    return True


def alarm_with_the_confirm(link):
    answer = link.answer
    link.answer = lambda frame: answer(frame + method_frame(0, struct.pack(">HHB", 10, 60, 4) + b"test"))
    return True


class Proxied(Rows, Actions):
    def setUp(self):
        """The parking queue is new, so no message of an earlier test returns to it. It has no x-delivery-limit."""
        super().setUp()
        self.renew_parking_queue({})
        self.broker, self.statements = intercept(self, "rabbitmq"), intercept(self, "mysql")

    def renew_parking_queue(self, arguments):
        path = f"queues/{self.name}/orders.parked"
        manage("DELETE", path)
        manage("PUT", path, {"durable": True, "arguments": {"x-queue-type": "quorum"} | arguments})

    def lift_delivery_limit(self):
        """RabbitMQ 4 has a delivery limit by default, and the page reads no queue that has one."""
        if manage("GET", "overview")["rabbitmq_version"] >= "4":
            self.renew_parking_queue({"x-delivery-limit": -1})

    def still_parked(self, *bodies):
        """Empties the queue. The messages of a connection that has ended take a moment to be ready again."""
        taken = []
        self.until(lambda: taken.extend(self.take("orders.parked")) or len(taken) >= len(bodies))
        self.assertCountEqual(taken, bodies)

    def time_out_before_the_ack(self):
        """The reader has the close before the first message is confirmed."""
        readers = []

        def close_reader(_):
            answer, methods = readers[0].answer, []
            readers[0].answer = lambda frame: answer(frame) or methods.append(frame[7:11])
            time_out(readers[0])
            return self.until(lambda: CHANNEL_CLOSE in methods)

        self.broker.at("basic.consume", lambda link: readers.append(link) or True)
        self.broker.at("basic.publish", close_reader)

    @quick
    def test_a_time_out_after_the_last_decision_replays_nothing_twice(self):
        for bodies, options in ([b"a"], []), ([b"a", b"b", b"c"], ["--limit", "1"]):
            for body in bodies:
                self.park(body.decode(), body)
            self.time_out_before_the_ack()
            self.assertIn("consumer timeout", self.dlx("replay", "--yes", *options))
            self.assertEqual(self.take(), [b"a"])
            self.still_parked(*bodies)

    def test_a_delivery_with_a_tag_out_of_turn_is_neither_replayed_nor_acked(self):
        def deliver(link):
            link.answer(method_frame(1, struct.pack(">HHBQBBB", 60, 60, 0, 7, 0, 0, 0))
                        + struct.pack(">BHIHHQHB", 2, 1, 14, 60, 0, 0, 0, 0xce))
            return True

        self.park("a", b"a")
        self.broker.at("basic.consume", deliver)
        self.dlx("replay", "--yes", status=1)
        self.assertEqual(self.take(), [])
        self.still_parked(b"a")

    def test_watch_moves_nothing_behind_a_failed_insert_that_a_time_out_hides(self):
        """The time-out comes at the second block. The INSERT of the first block fails after it."""
        ids = [f"m{n}" for n in range(65)]
        self.in_queue(*ids, body="@")
        self.broker.at("basic.consume", time_out, nth=2)
        self.statements.at("^INSERT INTO message_parked", error())
        watch = self.start("relmq", "parked", "watch", config=CONFIG)
        self.until_logged(watch, "moved to message_parked")
        self.stop(watch)
        self.assertRegex(watch.log(), "(?s)consumer timeout.*error 1105.*65 parked message")
        self.assertCountEqual(self.waiting(), ids)
        self.assertEqual(self.take("orders.parked"), [])

    def test_watch_puts_off_a_replay_that_an_alarm_blocks(self):
        self.put("a")
        self.sql("UPDATE message_parked SET replay_at = NOW(6)")
        self.broker.at("basic.publish", alarm)
        watch = self.start("relmq", "parked", "watch", config=CONFIG)
        self.until_logged(watch, "the broker takes no messages")
        self.stop(watch)
        self.assertEqual((self.take(), self.waiting()), ([], ["a"]))

    # A renewal

    def park_near_the_limit(self, *others):
        self.park("a", b"a")
        for _ in range(10):
            self.until(lambda: manage("POST", f"queues/{self.name}/orders.parked/get",
                                      {"count": 1, "ackmode": "reject_requeue_true", "encoding": "auto"}))
        for body in others:
            self.park(body.decode(), body)

    def test_a_renewal_ends_without_a_connection_and_after_ten_refusals(self):
        others, tags = [b"%d" % n for n in range(10)], itertools.count(1)
        self.park_near_the_limit(*others)
        self.broker.at("confirm.select", cut, nth=2)  # the first connection only tries whether it can publish
        self.assertIn("parking it again failed", self.dlx("list", fail=AS_4))
        self.broker.at("basic.publish", nth=2, times=11,
                       action=lambda link: link.answer(method_frame(1, struct.pack(">HHQB", 60, 120, next(tags), 0))))
        self.assertIn("did not take it", self.dlx("list", fail=AS_4))
        self.assertEqual(next(tags), 11)
        self.still_parked(b"a", *others)

    def test_an_alarm_ends_a_renewal_and_only_the_confirmed_message_is_acked(self):
        for others, said in ([], "1 message(s) were parked again"), ([b"b"], "failed: the broker has an alarm"):
            self.park_near_the_limit(*others)
            self.broker.at("basic.publish", alarm_with_the_confirm, nth=2)
            self.assertIn(said, self.dlx("list", fail=AS_4))
            self.still_parked(b"a", *others)

    def test_a_queue_that_may_have_a_limit_is_not_read_during_an_alarm(self):
        self.park_near_the_limit()
        self.broker.at("basic.publish", alarm)
        self.assertIn("cannot be reset (the broker has an alarm)", self.dlx("list", fail=AS_4, status=1))
        self.still_parked(b"a")

    # The page

    def test_the_page_drops_nothing_if_a_reading_times_out(self):
        """The first reading finds the messages of the preview again, and the second would drop them."""
        self.lift_delivery_limit()
        self.in_queue("queued", body="@")
        self.in_table("row", body="@")
        entries = self.ask("browse")["entries"]
        both, one = (self.preview("drop", queue="orders", items=items)
                     for items in (list(entries.values()), [entries["queued"]]))
        self.broker.at("basic.consume", time_out)
        self.assertIn("nothing was done", self.confirm(both, "failed", 0)["result"])
        self.broker.at("basic.consume", time_out, nth=2)
        self.assertIn("406", self.confirm(one, "failed", 0)["result"])
        self.assertEqual(self.waiting(), ["row"])
        self.still_parked(b"queued")

    @quick
    def test_the_page_drops_what_its_preview_showed_although_the_queue_cannot_be_read(self):
        self.lift_delivery_limit()
        self.in_queue("queued", body="@")
        self.in_table("chosen", body="@")
        request = self.preview("drop", queue="orders", search="chosen")
        self.broker.at("basic.consume", time_out)
        self.confirm(request, done=1)
        self.assertEqual((self.broker.used_up(), self.waiting()), (True, []))
        self.still_parked(b"queued")

    def drop_fails(self, request, pattern, waiting):
        self.statements.at(pattern, error())
        self.assertIn("refused by the test", self.confirm(request, "failed", 0)["result"])
        self.assertEqual(self.waiting(), waiting)

    def test_the_page_drops_nothing_if_it_cannot_read_the_actions_since_the_preview(self):
        self.in_table("row")
        request = self.preview("drop", queue="orders", items=[self.ask("browse")["entries"]["row"]])
        self.drop_fails(request, r"^SELECT COALESCE\(msg_id", ["row"])
        self.drop_fails(request, r"^SELECT id FROM message_action FORCE INDEX \(subject", ["row"])

    @quick
    def test_the_page_drops_no_large_message_that_its_record_lacks(self):
        """Two bodies of the first size need an INSERT each. The second size may exceed max_allowed_packet."""
        self.in_table("a", "b")
        for size, pattern in ((100000, r"^INSERT INTO message_action \(action_id"),
                              (600000, "^SELECT @@max_allowed_packet$")):
            self.sql(f"UPDATE message_parked SET payload = REPEAT(msg_id, {size})")
            items = list(self.ask("browse")["entries"].values())
            self.drop_fails(self.preview("drop", queue="orders", items=items), pattern, ["a", "b"])


class Saving(Rows, NoBroker):
    def test_nothing_is_dropped_if_the_name_of_the_file_may_not_survive_a_crash(self):
        """A folder that cannot be read cannot be synced. Root can read it only with two capabilities."""
        def obey_permissions():
            for capability in 1, 2:  # CAP_DAC_OVERRIDE and CAP_DAC_READ_SEARCH
                prctl(24, capability, 0, 0, 0)  # PR_CAPBSET_DROP

        prctl = ctypes.CDLL(None).prctl
        self.put("a")
        (folder := self.folder / "write-only").mkdir(0o300)
        self.addCleanup(folder.chmod, 0o700)
        said = self.dlx("drop", "--all", "--yes", "1", "--save", folder / "saved", status=1,
                        preexec_fn=obey_permissions)
        self.assertIn("Permission denied", said)
        self.assertEqual(self.waiting(), ["a"])
