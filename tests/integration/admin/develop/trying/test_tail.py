"""relmq tail: each outcome once, however late it commits."""

import json
import subprocess

from tests.rig import quick

from .desk import Desk, sql_queue

DONE = "INSERT INTO message_inbox (consumer, msg_id) VALUES ('orders', '%s')"
MANY = ("INSERT INTO message_inbox (consumer, msg_id) WITH RECURSIVE d (n) AS (SELECT 0 UNION ALL SELECT n + 1 FROM d"
        " WHERE n < 99) SELECT 'orders', CONCAT('many', a.n, '-', b.n) FROM d a, d b WHERE a.n < 70")


class Following(Desk):
    def setUp(self):
        super().setUp()
        self.sql("CREATE TABLE once (n INT PRIMARY KEY)")
        self.set_up(sql_queue("orders", "INSERT INTO once VALUES (:payload.n)", max_attempts=2),
                    sql_queue("mail", "DO 0", name="post"), tiers=["5s"])  # tail must look while the retry waits

    def follow(self, *arguments):
        self.tail, self.marks = self.start("relmq", "tail", "--json", *arguments), 0
        self.pass_a_look()

    def lines(self):
        return [json.loads(line) for line in self.tail.log().split("\n")[:-1] if line.startswith("{")]

    def ids(self):
        return [line["msg_id"] for line in self.lines() if not line.get("msg_id", "mark").startswith("mark")]

    def pass_a_look(self):
        self.marks += 1
        self.sql(DONE % f"mark{self.marks}")
        self.until_logged(self.tail, f'"mark{self.marks}"')


class Outcomes(Following):
    def test_a_message_that_once_per_has_dropped_is_no_success(self):
        self.sql(DONE % "came-first")
        self.sql("INSERT INTO message_inbox (consumer, msg_id, duplicate_of)"
                 " VALUES ('orders', 'came-second', 'came-first'), ('orders', 'came-third', '')")
        self.serve(cache="0s")

        for shown in self.relmq("tail", "--once", "--since", "1h"), self.get("/queue?name=orders").text:
            self.assertIn("came-first", shown)
            self.assertNotRegex(shown, "came-second|came-third")

        self.sql("ALTER TABLE message_inbox DROP COLUMN duplicate_of")  # as before a migration
        self.assertIn("came-first", self.relmq("tail", "--once", "--since", "1h"))
        self.until(lambda: "came-second" in self.get("/queue?name=orders").text)

    def test_it_shows_done_retry_and_parked_without_the_payload(self):
        self.follow()
        self.start("relmq", "run")
        self.relmq("send", "--wait", "--id", "a", "orders", '{"n": 1, "card": "secret"}')
        self.relmq("send", "--wait", "--id", "b\x1b", "--key", "k", "orders", '{"n": 1, "card": "secret"}', status=4)
        self.relmq("send", "--wait", "--id", "c", "mail", "{}")
        self.until_logged(self.tail, '"c"')
        self.stop(self.tail)
        self.assertEqual([(m["queue"], m["outcome"], m["msg_id"], m.get("key"), m.get("attempt"))
                          for m in self.lines()[1:]],
                         [("orders", "done", "a", None, None), ("orders", "retry", "b\x1b", "k", 1),
                          ("orders", "parked", "b\x1b", "k", 2), ("mail", "done", "c", None, None)])
        text = self.relmq("tail", "--once", "--since", "1h", "orders")
        self.assertRegex(text, r"UTC  done    orders  a\n.* UTC  parked  orders  b\\x1b  attempt 2: .*1062.*\n$")
        self.assertNotIn("secret", text + self.tail.log())
        self.assertEqual(self.relmq("tail", "--once", "--since", "0s"), "")


class OutcomesWithBroker(Outcomes):
    servers = ("mysql", "rabbitmq")


class Rows(Following):
    def test_a_row_shows_once_when_it_commits_however_late(self):
        self.env["RELMQ_FAIL"] = "tail.again_us=4000000"
        self.follow("--since", "1h")
        late, undone = self.session(), self.session()
        late.sql("BEGIN;" + DONE % "late")
        undone.sql("BEGIN;" + DONE % "undone")
        self.pass_a_look()
        began = self.sql("SELECT UNIX_TIMESTAMP()").splitlines()[0]
        # as if its statement had waited a second for a lock
        self.sql("INSERT INTO message_inbox (consumer, msg_id, processed_at)"
                 " VALUES ('orders', 'waited', NOW(6) - INTERVAL 1 SECOND);"
                 "INSERT INTO message_inbox (consumer, msg_id, state, processed_at, lease_owner) VALUES"
                 " ('orders', 'runs', 2, NOW(6), ''), ('orders', 'undo', 1, NOW(6), 'preempted'),"
                 " ('orders', 'repaired', 1, NOW(6), 'repair r')")
        self.until_sql(f"SELECT UNIX_TIMESTAMP() > {began} + 4", "1")  # beyond the second reading
        self.pass_a_look()
        self.assertEqual(self.ids(), ["waited"])
        late.sql("COMMIT")
        undone.sql("ROLLBACK")
        self.pass_a_look()
        self.pass_a_look()
        self.assertEqual(self.ids(), ["waited", "late"])
        self.assertEqual(len(self.lines()), 2 + self.marks)  # each once

    def test_a_flood_is_counted_and_hides_no_other_queue(self):
        self.follow()
        late = self.session()
        late.sql("BEGIN;" + DONE % "late")
        self.pass_a_look()
        flood = self.session()
        flood.sql("SET timestamp = UNIX_TIMESTAMP(NOW(6)); BEGIN;" + DONE % "first")  # as in a slow statement
        began = self.sql("SELECT UNIX_TIMESTAMP(NOW(6))").splitlines()[0]
        self.until_sql(f"SELECT UNIX_TIMESTAMP(NOW(6)) > {began} + 0.6", "1")
        self.pass_a_look()
        flood.sql(MANY)
        self.sql("INSERT INTO message_inbox (consumer, msg_id) VALUES ('post', 'quiet')")
        self.until_logged(self.tail, '"quiet"')
        flood.sql("COMMIT")
        self.pass_a_look()
        late.sql("COMMIT")
        self.until_logged(self.tail, '"late"')
        self.pass_a_look()
        skipped = sum(line["done"] for line in self.lines() if line["outcome"] == "skipped")
        self.assertGreater(skipped, 0)
        self.assertEqual(len(self.ids()), len(set(self.ids())))
        self.assertEqual(len(self.ids()) + skipped, 7003)
        self.assertIn("quiet", self.ids())

    def test_it_goes_on_after_a_lost_session(self):
        self.follow()
        ask = f"SELECT MAX(id) FROM information_schema.processlist WHERE db = '{self.name}' HAVING COUNT(*) = 1"
        [session] = self.until(lambda: self.database.using("mysql").sql(ask).splitlines())
        self.sql(f"KILL {session};" + DONE % "meanwhile")
        self.pass_a_look()
        self.assertEqual(self.ids(), ["meanwhile"])

    @quick
    def test_it_ends_with_its_reader_and_names_a_mistyped_queue(self):
        tail = self.start("relmq", "tail", stdout=subprocess.PIPE)
        tail.stdout.close()
        self.ends(tail)
        self.relmq("tail", "ordres", status=2)
        self.assertIn("did you mean orders?", self.said)
