"""A parked message is acked, and its row is marked, only when the message has arrived in its next place."""

import itertools
import json
import signal

from tests.integration.admin.trace.actions.actions import Actions
from tests.integration.interceptor import alarm, cut, error, intercept, nack, twice
from tests.rig import manage, quick

from .parking import CONFIG
from .rows import Rows

AS_4 = "dlx.limited_since=0"


class Failures(Rows, Actions):
    def setUp(self):
        """The parking queue is new, so no message of an earlier test returns to it. It has no x-delivery-limit."""
        super().setUp()
        manage("DELETE", f"queues/{self.name}/orders.parked")
        manage("PUT", f"queues/{self.name}/orders.parked", {"durable": True, "arguments": {"x-queue-type": "quorum"}})
        self.broker, self.statements = intercept(self, "rabbitmq"), intercept(self, "mysql")

    def holds(self, queue, bodies):
        """Empties the queue. The messages of a connection that has ended take a moment to be ready again."""
        taken = []
        self.until(lambda: taken.extend(self.take(queue)) or len(taken) >= len(bodies))
        self.assertCountEqual(taken, bodies)

    def redeliver_often(self):
        for _ in range(10):
            self.until(lambda: manage("POST", f"queues/{self.name}/orders.parked/get",
                                      {"count": 1, "ackmode": "reject_requeue_true", "encoding": "auto"}))

    def test_a_replay_loses_its_connection_at_each_request(self):
        self.park("a", b"a")
        for n in itertools.count(1):
            self.broker.at("", cut, nth=n)
            self.dlx("replay", "--yes", status=(0, 1))
            if arrived := self.take():
                break
            self.assertLess(n, 60)
        self.assertEqual((arrived, n > 10), ([b"a"], True))

    def test_a_stop_under_an_alarm_leaves_the_message_parked(self):
        self.park("queued", b"queued")
        self.put("row")
        for source in "queue", "table":
            self.broker.at("basic.publish", alarm)
            replay = self.start("relmq", "parked", "replay", "--yes", "--from", source, config=CONFIG)
            self.until_logged(replay, "blocks publishers")
            replay.send_signal(signal.SIGINT)
            self.ends(replay, 1)
            self.assertIn("stopped while the broker takes no messages", replay.log())
        self.holds("orders.parked", [b"queued"])
        self.assertEqual((self.take(), self.waiting()), ([], ["row"]))

    def test_the_twin_of_a_message_whose_ack_is_in_doubt_is_replayed(self):
        for body in b"twin", b"other", b"other", b"twin":
            self.park("one", body)
        self.broker.at("basic.ack", twice)
        self.dlx("replay", "--yes", "--rate", "4")
        self.assertEqual(self.take().count(b"twin"), 2)

    def test_a_refused_import_is_told(self):
        (self.folder / "refused").write_text(json.dumps({"id": "a", "queue": "orders", "body": "a"}))
        for action, said in (nack, "did not take it"), (cut, "0 message(s) imported"):
            self.broker.at("basic.publish", action)
            self.assertIn(said, self.dlx("import", "--yes", self.folder / "refused", status=1))
        self.assertEqual(self.take("orders.parked"), [])

    def test_a_renewal_that_fails_acks_nothing(self):
        self.park("a", b"a")
        self.redeliver_often()
        for action, why in (nack, "did not take it"), (alarm, "alarm"), (cut, "rabbitmq"):
            self.broker.at("basic.publish", action, nth=2)  # the first asks whether a renewal is possible
            self.assertRegex(self.dlx("list", fail=AS_4), f"(?s)parking it again failed: [^\n]*{why}.*1 parked message")
        self.holds("orders.parked", [b"a"])

    @quick
    def test_an_often_redelivered_message_behind_the_first_block_is_renewed(self):
        """While one reader holds the first block, the last message is redelivered often. It returns last. Only
        readers without the database take no turns."""
        def reader(name):
            (hold := self.folder / name).touch()
            process = self.start("relmq", "parked", "list", config=CONFIG | {"mysql": {"port": self.dead_port}},
                                 fail=f"dlx.limited_since=999999,dlx.decided=hold:{hold}")
            self.until(hold.read_bytes)
            return process, hold

        ids = [f"m{n}" for n in range(65)]
        self.in_queue(*ids, body="@")
        first_block = reader("first")
        self.redeliver_often()
        for process, hold in first_block, reader("last"):
            process.send_signal(signal.SIGINT)
            hold.unlink()
            self.ends(process, 3)
        self.assertIn("65 message(s) were parked again", self.dlx("list", fail=AS_4))
        self.holds("orders.parked", [i.encode() for i in ids])

    def test_nothing_is_acked_after_more_deliveries_than_were_asked_for(self):
        def no_prefetch(link):
            link.server.sendall(link.request[:15] + bytes(2) + link.request[17:])

        ids = [f"m{n}" for n in range(70)]
        self.in_queue(*ids, body="@")
        self.broker.at("basic.qos", no_prefetch)
        self.dlx("replay", "--yes", status=1)
        self.assertEqual(self.take(), [])
        self.holds("orders.parked", [i.encode() for i in ids])

    @quick
    def test_watch_acks_nothing_after_a_failed_insert(self):
        """Each of the messages fills an INSERT, so the first INSERT fails while the others are still to be read."""
        for msg_id in "abc":
            self.park(msg_id, msg_id.encode() * 300000)
        self.statements.at("^INSERT INTO message_parked", error())
        self.statements.at("^INSERT INTO message_parked", error(), nth=2)
        watch = self.start("relmq", "parked", "watch", config=CONFIG)
        self.until_logged(watch, "moved to message_parked")
        self.until(lambda: sorted(self.waiting()), list("abc"))
        self.stop(watch)
        self.assertEqual((self.statements.used_up(), self.take("orders.parked")), (True, []))

    def test_watch_reports_a_broker_that_fails_during_a_move(self):
        """The first connection only counts the parked messages. The second is that of the move."""
        self.park("a", b"a")
        self.broker.at("connection.open", cut, nth=2)
        watch = self.start("relmq", "parked", "watch", config=CONFIG)
        self.until_logged(watch, "moved to message_parked")
        self.stop(watch)
        self.assertRegex(watch.log(), "(?s)trying again with backoff.*rabbitmq is back")
        self.assertEqual(self.waiting(), ["a"])

    def test_watch_marks_no_row_that_the_broker_has_not_confirmed(self):
        self.put("a", "b")
        self.sql("UPDATE message_parked SET replay_at = NOW(6)")
        self.broker.at("confirm.select", cut)
        self.broker.at("basic.publish", cut)
        self.broker.at("basic.publish", alarm)
        watch = self.start("relmq", "parked", "watch", config=CONFIG)

        def blocked():
            self.sql("UPDATE message_parked SET replay_at = NOW(6)")  # ends the lease
            return "blocks publishers" in watch.log()

        self.until(blocked)
        self.stop(watch)
        self.assertEqual((self.take(), self.waiting()), ([], ["a", "b"]))

    def test_the_page_neither_drops_nor_edits_what_its_record_lacks(self):
        self.in_queue("queued", body="@")
        self.in_table("row", body="@")
        for item in self.ask("browse")["entries"].values():
            for kind, more in ("drop", {}), ("edit", {"body": "new"}):
                request = self.preview(kind, queue="orders", items=[item], **more)
                self.assertIn("no preview", self.confirm(request | {"seal": "0"}, "failed", 0)["result"])
                self.statements.at(r"^INSERT INTO message_action \(action_id", error())
                self.assertIn("refused by the test", self.confirm(request, "failed", 0)["result"])
        self.holds("orders.parked", [b"queued"])
        self.assertEqual((self.take(), self.waiting()), ([], ["row"]))
