"""No failed statement makes relmq parked mark or delete a row whose message is nowhere else. There is no broker."""

import itertools
import json
import re

from tests.integration.interceptor import after, error, intercept

from .parking import CONFIG
from .rows import NoBroker, Rows

ABC = list("abc")
CLAIM = "^UPDATE .* SET p.replay_at = IF"


class Failing(Rows, NoBroker):
    def setUp(self):
        super().setUp()
        self.keep_session()
        self.proxy = intercept(self, "mysql")
        self.saved = self.folder / self.unique

    def arrived(self):
        return [body.decode() for body in self.take()]


class EachStatement(Failing):
    def runs(self, *words, parked=ABC):
        """Runs the command again and again: its first statement fails, then its second, and at last none."""
        for n in itertools.count(1):
            self.sql("DELETE FROM message_parked")
            if parked:
                self.put(*parked)
            self.proxy.at("", error(), nth=n)
            done = self.capture("relmq", "parked", *words, config=CONFIG, status=(0, 1), fail="dlx.turn_s=30")
            yield done, f"statement {n}: {done.stdout}{done.stderr}"
            if not self.proxy.used_up():
                self.assertEqual((done.returncode, n > 10), (0, True), done.stderr)
                return

    def test_replay(self):
        for done, said in self.runs("replay", "--yes"):
            ends = [([], ABC)] if done.returncode == 0 else [(ABC, []), (ABC, ABC)]
            self.assertIn((self.waiting(), self.arrived()), ends, said)

    def test_drop(self):
        for done, said in self.runs("drop", "--all", "--yes", "3", "--save", self.saved):
            lines = self.saved.read_text().splitlines() if self.saved.exists() else []
            self.saved.unlink(missing_ok=True)
            ends = [([], ABC)] if done.returncode == 0 else [(ABC, []), (ABC, ABC)]
            self.assertIn((self.waiting(), [json.loads(line)["id"] for line in lines]), ends, said)

    def test_import(self):
        self.saved.write_text("\n".join(json.dumps({"id": i, "queue": "orders", "body": i}) for i in ABC))
        for done, said in self.runs("import", "--yes", self.saved, parked=[]):
            self.assertEqual(self.waiting(), ABC if done.returncode == 0 else [], said)
            self.assertEqual("3 message(s) imported" in done.stdout, done.returncode == 0, said)


class Meanwhile(Failing):
    def take_away(self):
        """After the command has read the rows, `watch` leases one and has replayed another."""
        self.put(*"abcd")
        self.proxy.at(CLAIM, after(lambda: self.database.sql(
            "UPDATE message_parked SET digest = NULL, replay_at = NOW() + INTERVAL 50 SECOND WHERE msg_id = 'b';"
            "UPDATE message_parked SET replayed_at = NOW() WHERE msg_id = 'd'")))

    def test_rows_that_watch_has_taken_are_not_replayed(self):
        self.take_away()
        self.assertIn("2 message(s) were not seen", self.dlx("replay", "--yes", status=1))
        self.assertEqual((self.arrived(), self.waiting()), (["a", "c"], ["b"]))

    def test_rows_that_watch_has_taken_are_not_dropped(self):
        self.take_away()
        self.assertIn("2 message(s) were not there any more",
                      self.dlx("drop", "--all", "--yes", "4", "--save", self.saved, status=1))
        self.assertEqual(self.sql("SELECT msg_id FROM message_parked ORDER BY id").split(), ["b", "d"])

    def test_a_row_that_is_gone_after_the_count_is_told(self):
        self.put(*ABC)
        self.proxy.at("^SELECT id, IF", after(lambda: self.database.sql(
            "UPDATE message_parked SET payload = 'new' WHERE msg_id = 'b'")), nth=2)
        self.assertIn("1 message(s) were not there any more",
                      self.dlx("drop", "--all", "--yes", "3", "--save", self.saved, status=1))
        self.assertEqual(self.waiting(), ["b"])

    def test_slow_decisions_are_settled_on_the_way_and_a_failure_ends_them(self):
        self.put(*ABC)
        self.proxy.at(CLAIM, error(), nth=2)
        self.dlx("replay", "--yes", fail="dlx.decided=delay:1000", status=1)
        self.assertEqual((self.arrived(), self.waiting()), (["a"], ["b", "c"]))

    def test_the_outbox_goes_to_rabbitmq_just_before_the_append(self):
        self.put(*ABC)
        self.proxy.at("^START TRANSACTION", after(lambda: self.database.sql(
            "UPDATE relmq_broker SET broker = 'rabbitmq'")))
        self.assertIn("go through RabbitMQ", self.dlx("replay", "--yes", status=1))
        self.assertEqual((self.arrived(), self.waiting()), ([], ABC))


class IdsBeginAgain(Failing):
    """Other messages get the ids of the rows that a program has read, as after a restore."""

    def go_back_at(self, pattern):
        def go_back():
            self.database.sql("TRUNCATE message_parked; INSERT INTO message_parked (queue, msg_id, properties, headers,"
                              " payload) VALUES ('orders', 'new', '{}', '{}', 'new')")
        self.sql("TRUNCATE message_parked")
        self.put("old")
        self.proxy.at(pattern, after(go_back))

    def test_a_replay_and_a_drop_leave_the_new_row(self):
        for pattern, words in (("^SELECT p.id, .*p.payload", ["replay", "--yes"]),
                               ("SET p.replayed_at", ["replay", "--yes"]),
                               ("^DELETE p FROM", ["drop", "--all", "--yes", "1", "--save", self.saved])):
            with self.subTest(pattern):
                self.go_back_at(pattern)
                self.dlx(*words, status=(0, 1))
                self.assertEqual((self.proxy.used_up(), self.waiting()), (True, ["new"]))
                self.assertNotIn("new", self.arrived())

    def test_watch_does_not_mark_the_new_row(self):
        self.go_back_at("SET p.replayed_at")
        self.sql("UPDATE message_parked SET replay_at = NOW(6)")
        watch = self.start("relmq", "parked", "watch", config=CONFIG)
        self.until_logged(watch, "1 message(s) of message_parked replayed")
        self.stop(watch)
        self.assertEqual((self.waiting(), self.arrived()), (["new"], ["old"]))

    def test_an_action_does_not_end_another_one_with_its_id(self):
        self.put("a")
        self.proxy.at("^UPDATE message_action SET seen_at.* state = 2", after(lambda: self.database.sql(
            "UPDATE message_action SET run_lock = 'of another action'")))
        self.dlx("replay", "--yes")
        self.assertEqual(self.sql("SELECT state FROM message_action WHERE action_id IS NULL"), "1")


class Destinations(Failing):
    def test_a_queue_that_refuses_gets_no_second_portion(self):
        ids = [f"m{n}" for n in range(600)]
        self.put(*ids)
        said = self.dlx("replay", "--yes", "--to", "queue:nowhere", status=1)
        self.assertLess(int(re.search(r"(\d+) refused", said)[1]), 600)
        self.assertEqual(self.waiting(), ids)

    def test_a_message_of_unknown_origin_stays(self):
        self.put("a")
        self.sql("UPDATE message_parked SET headers = '{}'")
        self.assertIn("1 message(s) stay: where they were first published is not known",
                      self.dlx("replay", "--yes", "--to", "origin", status=1))
        self.assertEqual((self.arrived(), self.waiting()), ([], ["a"]))

    def test_messages_without_an_id_are_no_copies_of_each_other(self):
        self.put("a", "b", body="same")
        self.sql("UPDATE message_parked SET msg_id = IF(msg_id = 'a', NULL, '')")
        self.dlx("replay", "--yes")
        self.assertEqual((self.arrived(), self.waiting()), (["same", "same"], []))

    def test_two_bodies_under_the_longest_id_both_arrive(self):
        self.put("a", "b", key="k" * 300)
        self.sql("UPDATE message_parked SET msg_id = REPEAT('x', 255)")
        self.dlx("replay", "--yes")
        self.assertEqual((self.arrived(), self.waiting()), (["a", "b"], []))


class Watch(Failing):
    def watch(self, *patterns):
        self.sql("UPDATE message_parked SET replay_at = NOW(6)")
        for pattern in patterns:
            self.proxy.at(pattern, error())
        return self.start("relmq", "parked", "watch", config=CONFIG)

    def copies(self):
        return self.number("SELECT SUM(copies) FROM message_deferred")

    def test_a_failed_lease_or_mark_is_repeated_and_the_replay_is_not(self):
        self.put(*ABC)
        watch = self.watch("^START TRANSACTION", "^SELECT id, .*OCTET_LENGTH", "SET p.replay_at = NOW", "^COMMIT",
                           "SET p.replayed_at", "SET p.replayed_at")
        self.until(self.waiting, [])
        self.stop(watch)
        self.assertEqual((self.proxy.used_up(), self.copies(), self.arrived()), (True, 0, ABC))

    def test_a_row_that_did_not_arrive_is_not_marked_and_goes_after_its_lease(self):
        for pattern in "^SELECT p.id, .*p.queue", "SET p.replay_at = NULL", "INSERT INTO message_deferred":
            with self.subTest(pattern):
                self.sql("DELETE FROM message_parked")
                self.put(*ABC, "damaged")
                self.sql("UPDATE message_parked SET properties = '{' WHERE msg_id = 'damaged'")
                watch = self.watch(pattern)
                self.until_logged(watch, "error 1105")
                self.assertEqual((self.waiting(), self.arrived()), (ABC + ["damaged"], []))
                self.sql("UPDATE message_parked SET replay_at = NOW(6)")
                self.until(self.waiting, ["damaged"])
                self.stop(watch)
                self.assertEqual((self.copies(), self.arrived()), (0, ABC))
