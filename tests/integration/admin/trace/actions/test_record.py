"""The commands write the record of actions, and work without it."""

import re
import socket

from tests.integration.dlx.parking import CONFIG
from tests.rig import KILLED, quick

from .actions import Actions

HEAD = "SELECT kind, subject, why, state, done FROM message_action WHERE action_id IS NULL"
NOTHING = "warning: nothing was recorded"


class Record(Actions):
    def drop(self, *words, **options):
        return self.dlx("drop", "--save", self.folder / f"{self.unique}-{len(words)}", *words, **options)

    @quick
    def test_a_replay_is_in_the_record_and_in_the_trace_and_a_dry_run_is_not(self):
        self.in_queue("a", "b")
        self.dlx("replay", "a")
        self.assertNotIn("warning", self.dlx("replay", "--yes", "--reason", "no such reason"))
        self.assertEqual(self.sql(HEAD), "")
        self.assertNotIn("warning", self.dlx("replay", "--yes", "--why", "ticket 17", "a"))
        self.assertEqual(self.sql(HEAD), "replay orders ticket 17 2 1")
        self.assertEqual(self.sql("SELECT what FROM message_action WHERE what <> ''"), "relmq parked replay --yes a")
        self.assertRegex(self.trace("a"), rf"action +a +replay by \S+@{socket.gethostname()}, in action \d+: ticket 17")
        self.assertNotIn("action", self.call("relmq", "trace", "b", config=CONFIG))

    def test_a_drop_is_recorded_before_the_ack_and_can_be_imported_from_the_record(self):
        self.in_queue("a", body='{"name":"Zoë\\\\"}')
        self.drop("--yes", "1", "a", fail="action.recorded=kill", status=KILLED)
        self.until(self.parked, ["a"])
        self.assertEqual(self.ask("record")["touched"], [["a", '{"name":"Zoë\\\\"}', None]])
        self.assertIn("which was cut short", self.spawned_trace("a"))
        self.drop("--yes", "1", "--why", "spam", "a")
        self.assertEqual(self.parked(), [])
        query = re.search("'(SELECT .*?)'", self.trace("a"))[1]
        (self.folder / "back").write_text(self.sql(query), encoding="utf-8")
        self.dlx("import", "--yes", self.folder / "back")
        self.assertEqual(self.take("orders.parked"), ['{"name":"Zoë\\\\"}'.encode()])

    def spawned_trace(self, msg_id):
        """Also of a message whose place is not known."""
        return self.call("relmq", "trace", msg_id, config=CONFIG, status=(0, 1))

    def test_an_edit_is_recorded_before_it_is_sent(self):
        self.in_queue("a", body='{"n":1}')
        (self.folder / "new").write_text('{"n":2}\n')
        self.dlx("replay", "--yes", "--edit", self.folder / "new", "a", fail="dlx.sent=kill", status=KILLED)
        self.assertEqual(self.ask("record")["touched"], [["a", '{"n":1}', '{"n":2}']])

    def test_status_tells_of_a_killed_replay_until_a_later_one_is_done(self):
        self.in_queue(*"abc")
        self.dlx("replay", "--yes", fail="dlx.replayed=kill@2", status=KILLED)
        self.until(lambda: "(replay, orders) had done at least" in self.cut_short())
        self.until(lambda: len(self.parked()) >= 2)
        self.dlx("replay", "--yes")
        self.assertEqual(self.cut_short(), "")
        self.assertGreaterEqual(len(self.take()), 3)

    def test_a_running_replay_is_no_problem_shows_progress_and_can_be_stopped(self):
        self.in_queue(*map(str, range(200)))
        slow = self.start("relmq", "parked", "replay", "--yes", "--rate", "4", config=CONFIG)
        self.until(lambda: self.ask("record").get("done", 0) > 0)
        self.assertEqual(self.cut_short(), "")
        self.assertIn(" 0 action", self.call("relmq", "acknowledge", "--action", str(self.ask("record")["id"]),
                                             status=1))
        self.assertIn("an action or another reader", self.ask("browse")["note"])
        self.ask("stop", id=self.ask("record")["id"])
        self.assertEqual(slow.wait(), 1, slow.log())
        record = self.ask("record")
        self.assertEqual((record["state"], record["result"]), ("failed", "stopped by ben"))
        self.assertEqual(len(self.take()), record["done"])
        self.assertEqual(self.ask("browse")["count"], 200 - record["done"])

    def test_an_action_that_was_cut_short_can_be_acknowledged(self):
        self.in_queue("a", "b")
        self.call("relmq", "parked", "replay", "--yes", config=CONFIG, fail="action.recorded=kill", status=-9)
        self.until(self.cut_short)
        number = self.ask("record")["id"]
        self.assertIn(" 0 action", self.call("relmq", "acknowledge", "--action", str(number + 1), status=1))
        self.assertIn(f"action {number} ", self.cut_short())
        self.assertRegex(self.call("relmq", "acknowledge", "--action", str(number)), "^1 action")
        self.assertEqual(self.cut_short(), "")
        self.assertRegex(self.ask("record")["result"], "^cut short; acknowledged by .*@")

    def test_commands_work_without_the_right_the_table_or_a_database(self):
        with socket.socket() as closed:
            closed.bind(("127.0.0.1", 0))
            configs = [self.account(f"SELECT, INSERT ON {self.name}.*", f"UPDATE ON {self.name}.message_failure"),
                       CONFIG | {"mysql": {"port": closed.getsockname()[1]}}, CONFIG]
            for n, config in enumerate(configs):
                if config is CONFIG:
                    self.sql("RENAME TABLE message_action TO away")
                    self.addCleanup(self.sql, "RENAME TABLE away TO message_action")
                self.in_queue("a", "b")
                for words in (["replay", "--yes", "--force", "a"],  # without a database, the inbox cannot be asked
                              ["drop", "--yes", "1", "--save", self.folder / f"w{n}", "b"]):
                    said = self.call("relmq", "parked", *words, "--from", "queue", config=config)
                    self.assertEqual((said.count("warning"), said.count(NOTHING)), (1, 1), said)
                self.assertEqual((self.take(), self.take("orders.parked")), ([b"{}"], []))
        self.assertEqual(self.sql("SELECT COUNT(*) FROM away"), "0")
        self.sql("INSERT INTO message_outbox (msg_id, routing_key, payload, status) VALUES ('m', 'q', '', 3)")
        self.assertEqual(self.call("relmq", "outbox", "retry", "m").count(NOTHING), 1)
        self.assertEqual(self.sql("SELECT status FROM message_outbox"), "0")
        self.assertNotIn("action-cut-short", self.call("relmq", "status"))
        self.assertIn("written", self.trace("m"))

    def test_without_serve_a_consumer_purges_old_actions(self):
        for msg_id in "ab":
            self.in_queue(msg_id)
            self.dlx("replay", "--yes", "--why", msg_id)
        self.sql("UPDATE message_action SET seen_at = NOW() - INTERVAL 91 DAY WHERE why = 'a'")
        self.sql("DELETE FROM relmq_watch")  # another test of the class has run serve
        idle = {"queue": "idle", "handler": {"kind": "sql", "statements": ["DO 1"]}}
        config = {"consumer": {"queues": [idle]}, "dlx": {"queues": [{"queue": "idle"}]}}
        self.call("relmq", "setup", config=config)
        consumer = self.start("relmq-consumer", config=config, fail="purge.actions_ms=0")
        self.until_sql("SELECT GROUP_CONCAT(COALESCE(why, msg_id)) FROM message_action", "b,b")
        self.stop(consumer)

    def test_serve_purges_old_actions_with_their_messages(self):
        for msg_id in "ab":
            self.in_queue(msg_id)
            self.dlx("replay", "--yes", "--why", msg_id)
        self.sql("UPDATE message_action SET seen_at = NOW() - INTERVAL 2 DAY WHERE why = 'a'")
        serve = self.start("relmq", "serve", config={"serve": {"port": 0, "action_retention": "1d"}})
        self.until_sql("SELECT GROUP_CONCAT(COALESCE(why, msg_id)) FROM message_action", "b,b")
        self.stop(serve)
