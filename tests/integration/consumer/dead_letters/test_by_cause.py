"""Whose fault a failure is, in a quiet queue: no other message helps the consumer to guess."""

import json
import re
import shlex
import sys

from tests.rig import gate, quick

from .prices import CHANGE, RETRYING, Prices, change, plugin, sql_handler

FAULTS = """CREATE TABLE things (id INT PRIMARY KEY, name VARCHAR(3) NOT NULL DEFAULT '', n TINYINT CHECK (n >= 0));
    INSERT INTO things (id) VALUES (1), (2);
    CREATE PROCEDURE refuse() SIGNAL SQLSTATE '45000' SET MYSQL_ERRNO = 1146, MESSAGE_TEXT = 'no stock';
    CREATE PROCEDURE refuse_1205() SIGNAL SQLSTATE '45000' SET MYSQL_ERRNO = 1205, MESSAGE_TEXT = 'no credit';
    CREATE PROCEDURE fake_deadlock() SIGNAL SQLSTATE '40001' SET MYSQL_ERRNO = 1213, MESSAGE_TEXT = 'a deadlock';
    CREATE PROCEDURE fake_sort() SIGNAL SQLSTATE 'HY001' SET MYSQL_ERRNO = 1038, MESSAGE_TEXT = 'Out of sort memory';
    CREATE TABLE strict_things (id INT, needed INT NOT NULL)"""
OF_THE_MESSAGE = {
    "duplicate": "INSERT INTO things (id) VALUES (1)",
    "too-long": "INSERT INTO things (id, name) VALUES (3, 'long')",
    "null": "INSERT INTO things (id, name) VALUES (3, NULL)",
    "no-number": "INSERT INTO things (id, n) VALUES (3, 'x')",
    "range": "INSERT INTO things (id, n) VALUES (3, 1000)",
    "check": "INSERT INTO things (id, n) VALUES (3, -1)",
    "foreign-key": CHANGE + "VALUES ('a', 1, 'missing')",
    "several-rows": "UPDATE gates SET name = (SELECT id FROM things)",
    "signal": "CALL refuse()",
    "signal-like-a-lock-wait": "CALL refuse_1205()",
    "sort": "CALL fake_sort()",
}
OF_THE_DATABASE = {
    "table": "INSERT INTO nowhere VALUES (1)",
    "column": "INSERT INTO things (nothing) VALUES (1)",
    "routine": "CALL nobody()",
    "right": "DELETE FROM mysql.user WHERE FALSE",
    "default": "INSERT INTO strict_things (id) VALUES (1)",
    "count": "INSERT INTO things VALUES (3)",
}


class Sql(Prices):
    def handler(self):
        return sql_handler(RETRYING)

    @quick
    def test_bad_data_is_parked_after_max_attempts_and_its_key_goes_on(self):
        self.use()
        self.write(*(c for key in "abcd" for c in (change(key, 1, "missing"), change(key, 2))))
        self.consumer()

        self.until(self.effects, {key: [2] for key in "abcd"})
        self.until(lambda: {msg_id: m["attempts"] for msg_id, m in self.listed("parked").items()},
                   {f"{key}.1": 3 for key in "abcd"})

    def test_bad_data_does_not_stop_a_queue_with_one_order(self):
        self.use(key_from="queue")
        self.write(*(change("a", n, "missing") for n in (1, 2, 3)), change("a", 4))
        self.consumer()

        self.until(self.effects, {"a": [4]})
        self.until(self.parked, ["a.1", "a.2", "a.3"])

    def test_a_value_that_gives_a_syntax_error_is_not_blamed_on_the_database(self):
        self.sql("CREATE TABLE people (name TEXT, FULLTEXT (name)); INSERT INTO people VALUES ('anna')")
        self.use(handler=sql_handler("SELECT 1 FROM people WHERE MATCH (name) AGAINST (:payload.gate IN BOOLEAN MODE)"))
        self.write(change("a", 1, "anna@example.org"))
        self.consumer(fail="breaker.refusal_ms=1")

        self.until(self.parked, ["a.1"])
        self.assertIn("1064", self.listed("parked")["a.1"]["reason"])

    def lose_table(self, **keys):
        """Returns the consumer once it has failed twice for the lack of its table."""
        self.use(**keys)
        consumer = self.consumer(fail="breaker.refusal_ms=1")
        self.write(change("a", 1))
        self.until(self.effects, {"a": [1]})

        self.sql("RENAME TABLE changes TO away")
        self.write(*(change("a", n) for n in range(2, 11)))
        self.until_logged(consumer, "no attempts are counted")
        return consumer

    @gate
    def test_a_missing_table_parks_nothing_and_is_named(self):
        self.lose_table()
        problem = self.until(lambda: self.problem("statement-fails"))
        self.assertRegex(problem["sentence"], r"changes' doesn't exist.*no attempts are counted before 20.* UTC")
        self.assertIn("a.2", self.call(*shlex.split(problem["command"])))
        self.call("relmq", "status", "--problems", status=1)

        # Without by_cause, the third failure would park the message.
        times = set()
        self.until(lambda: times.add(self.listed("waiting")["a.2"]["due_at"]) or len(times - {None}) > 3)
        self.sql("RENAME TABLE away TO changes")
        self.until(self.effects, {"a": list(range(1, 11))})
        self.assertEqual(self.parked(), [])
        self.until(lambda: self.problem("statement-fails"), None)

    def test_a_missing_table_costs_attempts_after_outage_limit(self):
        self.lose_table(outage_limit="3s")
        self.until(lambda: "a.2" in self.parked())

    def test_a_row_that_is_too_large_to_sort_is_its_messages_fault(self):
        if "MariaDB" in self.sql("SELECT VERSION()"):
            statement = "CALL fake_sort()"  # MariaDB sorts by row ids when the rows do not fit
        else:
            statement = "SELECT body FROM documents ORDER BY name"
        self.sql(FAULTS + "; CREATE TABLE documents (name VARCHAR(9), body JSON);"
                 "INSERT INTO documents VALUES ('a', JSON_ARRAY(REPEAT('x', 1000000))), ('b', '[]')")

        for n, on_error in enumerate(("attempt", "by_cause")):
            self.use(handler=sql_handler(statement), on_error=on_error)
            consumer = self.consumer(fail="breaker.refusal_ms=1")
            self.write(change("a", n))
            self.until(lambda n=n: f"a.{n}" in self.parked())
            self.assertIn("Out of sort memory", self.call("relmq", "trace", f"a.{n}"))
            self.stop(consumer)

    def test_a_full_table_is_named_and_waits_until_outage_limit(self):
        self.allow_tables_without_transactions()
        self.sql("SET max_heap_table_size = 16384; CREATE TABLE small (pad CHAR(255)) ENGINE=MEMORY")
        many = "INSERT INTO small SELECT 'x' FROM information_schema.COLLATIONS a, information_schema.COLLATIONS b"
        self.sql(f"CREATE PROCEDURE fill () {many}")  # relmq may not read it, or it would refuse the table's engine
        self.use(handler=sql_handler("CALL fill()"), outage_limit="5s", on_error="attempt")  # also with that value
        self.write(change("a", 1))
        self.consumer()

        self.until(lambda: "is full" in self.sentence("statement-fails"))
        self.until(self.parked, ["a.1"])

    def test_endless_conflicts_cost_attempts_after_outage_limit(self):
        self.sql(FAULTS)
        self.use(handler=sql_handler("CALL fake_deadlock()"), outage_limit="1s")
        self.write(change("a", 1))
        self.consumer()

        self.until(self.parked, ["a.1"])
        self.assertRegex(self.listed("parked")["a.1"]["reason"], r"longer than 1s \(outage_limit\).*a deadlock")


class SqlWithoutBroker(Sql):
    servers = ("mysql",)


class InC(Prices):
    """The plugin runs each line of the body. With "prepared", it closes its statement before it returns."""

    servers = ("mysql",)

    def each_error_has_its_cause(self, argument):
        self.sql(FAULTS)
        self.use(handler=plugin(argument))
        self.send(*((name, name, sql) for name, sql in (OF_THE_MESSAGE | OF_THE_DATABASE).items()))
        self.consumer(fail="breaker.refusal_ms=1")
        self.until(self.parked, sorted(OF_THE_MESSAGE))

        # Each of these successes would be a strike against a message whose cause is not known.
        for n in range(40):
            self.send((f"good{n}", "good", CHANGE + f"VALUES ('good', {n}, 'open')"))
            self.until_count("SELECT COUNT(*) FROM changes", n + 1)
        self.assertEqual({msg_id: m["attempts"] for msg_id, m in self.listed("waiting").items()},
                         dict.fromkeys(OF_THE_DATABASE, 0))
        self.assertEqual(self.number("SELECT MAX(strikes) FROM message_deferred"), 0)
        self.until(lambda: self.problem("statement-fails"))

    @gate
    def test_each_error_of_a_query_has_its_cause(self):
        self.each_error_has_its_cause("")

    @gate
    def test_each_error_of_a_closed_statement_has_its_cause(self):
        self.each_error_has_its_cause("prepared")

    def test_each_error_of_a_step_has_its_cause(self):
        self.each_error_has_its_cause("prepared step")

    def until_waiting_for(self, text):
        self.until(lambda: self.number("SELECT COUNT(*) FROM information_schema.PROCESSLIST WHERE db = DATABASE()"
                                       " AND id <> CONNECTION_ID() AND LOCATE(%s, info)", text))

    def ends_without_harm(self, consumer):
        self.until(self.effects, {"a": [1]})
        self.assertEqual(self.number("SELECT COUNT(*) FROM message_failure"), 0)
        self.assertNotIn("twice", consumer.log())
        self.assertIsNone(self.problem("transaction-ended"))

    def deadlock_costs_nothing(self, argument):
        self.sql(FAULTS)
        self.use(handler=plugin(argument), max_attempts=1)
        consumer = self.consumer()

        with self.session() as other:  # has changed more rows, so the server ends the handler's transaction
            other.sql("BEGIN; UPDATE things SET n = 1 WHERE id = 2; INSERT INTO things (id) VALUES "
                      + ",".join(f"({n})" for n in range(10, 200)))
            self.send(("a.1", "a", "UPDATE things SET n = 2 WHERE id = 1\nUPDATE things SET n = 3 WHERE id = 2\n"
                       + CHANGE + "VALUES ('a', 1, 'open')"))
            self.until_waiting_for("SET n = 3")
            other.sql("UPDATE things SET n = 1 WHERE id = 1; COMMIT")
        self.ends_without_harm(consumer)

    @gate
    def test_a_deadlock_of_a_closed_statement_costs_nothing(self):
        self.deadlock_costs_nothing("prepared")

    def test_a_deadlock_of_a_steps_closed_statement_costs_nothing(self):
        self.deadlock_costs_nothing("prepared step")

    def test_a_lock_wait_of_a_closed_statement_costs_nothing(self):
        self.use(handler=plugin("prepared"), max_attempts=1, outage_limit="0s")
        consumer = self.consumer()

        with self.session() as other:
            other.sql("BEGIN; SELECT * FROM gates FOR UPDATE")
            self.send(("a.1", "a", CHANGE + "VALUES ('a', 1, 'open')"))
            self.until_logged(consumer, "waits for a lock and is charged no attempt")
        self.ends_without_harm(consumer)


class External(Prices):
    def test_three_answers_500_are_explained_everywhere(self):
        self.configure(alerts={"message_stuck": "1s"})
        self.use(handler=self.service(500))
        self.write(*(change(key, 1, "missing") for key in "abc"))
        consumer = self.consumer()

        said = (r"no attempts are counted, because the failures look like an outage; they count from"
                r" 20\d\d-\d\d-\d\d \d\d:\d\d UTC \(outage_limit\) at the latest; .* park them with `(relmq [^`]*)`")
        self.until(lambda: re.search(said, consumer.log()))
        self.until(lambda: re.search(said, self.sentence("queue-paused")))
        problem = self.problem("queue-paused")
        self.assertNotIn("paused", problem["sentence"])

        listed = self.capture(*shlex.split(problem["command"]))
        self.assertEqual(re.findall(r"\b[abc]\.1\b", listed.stdout).count("a.1"), 1)
        self.assertIn("3 message(s)", listed.stdout)
        self.assertRegex(listed.stderr, said)

        self.serve(port=0, cache="0s")
        for page in "/", "/waiting":
            self.assertRegex(re.sub("</?code[^>]*>", "`", self.get(page).text), said)

        park = shlex.split(re.search(said, problem["sentence"])[1])
        self.until(lambda: self.call(*park, "--yes", status=(0, 1)) and self.parked(), ["a.1", "b.1", "c.1"])

    def test_one_answer_500_is_not_explained_as_an_outage(self):
        self.configure(alerts={"message_stuck": "1s"})
        self.use(handler=self.service(500), tiers=["1h"])
        self.write(change("a", 1, "missing"))
        consumer = self.consumer()

        self.until(lambda: self.listed("waiting").get("a.1", {}).get("state"), "retrying")
        said = consumer.log() + self.call("relmq", "status", status=(0, 1)) + self.call("relmq", "waiting", "list")
        self.assertNotIn("no attempts are counted", said)
        for entry in *self.status()["failing"], self.listed("waiting")["a.1"]:
            self.assertIsNone(entry["attempts_count_from"])

    def test_the_line_of_a_failing_queue_explains_it_before_the_problem(self):
        self.use(handler=self.service(500))
        self.write(*(change(key, 1, "missing") for key in "abc"))
        self.consumer()

        self.until(lambda: re.search("queue prices is failing since .*500.*; no attempts are counted, .* they count"
                                     " from 20", self.call("relmq", "status", "--problems", status=(0, 1))))
        self.assertIsNotNone(self.status()["failing"][0]["attempts_count_from"])

    def test_a_restart_that_has_helped_does_not_delay_the_next(self):
        """A bad message spoils the program, which then answers "retry" to all. A restart a minute would need 3 min."""
        (self.folder / "worker.py").write_text("""
import json, sys
spoiled = False
for line in sys.stdin:
    m = json.loads(line)
    spoiled = spoiled or m["id"].startswith("bad")
    verdict = "reject" if m["id"].startswith("bad") else "retry" if spoiled else "done"
    print(json.dumps({"id": m["id"], "verdict": verdict}), flush=True)
""")
        self.configure(consumer={"workers": 1})
        self.use(handler={"kind": "exec", "command": [sys.executable, "worker.py"]})
        consumer = self.consumer()

        for n in range(4):
            self.send((f"bad{n}", "bad", "{}"))
            self.until(lambda n=n: f"bad{n}" in self.parked())
            self.send(*((f"good{n}.{key}", f"key{key}", json.dumps(key)) for key in range(6)))
            self.until_count("SELECT COUNT(*) FROM message_inbox WHERE state = 1", 6 * (n + 1))
        self.assertEqual(consumer.log().count("restarting pid"), 4)


class Dropped(Prices):
    def refund(self):
        self.write(change("refund", 1, "late"))

    @gate
    def test_a_copy_that_was_written_before_the_drop_is_dropped_too(self):
        self.use()
        consumer = self.consumer()
        self.refund()
        self.until(self.parked, ["refund.1"])

        self.stop(consumer)
        self.write(*(change("other", n) for n in range(20)))
        self.refund()
        self.sql("INSERT INTO gates VALUES ('late')")
        self.call("relmq", "parked", "drop", "refund.1", "--yes", "1")
        self.write(change("refund", 2))

        self.consumer()
        self.until(self.effects, {"other": list(range(20)), "refund": [2]})

        self.refund()  # is sent anew on purpose
        self.until(lambda: self.effects()["refund"], [2, 1])

    def repeat_around_a_drop(self, before, after, moves=False):
        """The copies wait together. Without a broker, one row of message_deferred stands for all of them."""
        self.use()
        consumer = self.consumer()
        self.refund()
        self.until(self.parked, ["refund.1"])

        self.stop(consumer)
        for _ in range(before):
            self.refund()
        self.sql("INSERT INTO gates VALUES ('late')")
        self.call("relmq", "parked", "drop", "refund.1", "--yes", "1")
        for _ in range(after):
            self.refund()

        self.write(change("refund", 2))
        if moves:
            self.use(queue="refunds")
            self.call("relmq", "queue", "retire", "prices", "--to", "refunds", "--yes")
        self.consumer()

    def test_a_second_sending_of_the_dropped_row_is_dropped(self):
        self.configure(publisher={"keep_sent": True})
        self.use()
        consumer = self.consumer()
        self.refund()
        self.until(self.parked, ["refund.1"])

        self.stop(consumer)
        self.sql("INSERT INTO gates VALUES ('late')")
        self.call("relmq", "parked", "drop", "refund.1", "--yes", "1")
        self.sql("UPDATE message_outbox SET status = 0")
        self.write(change("refund", 2))
        self.consumer()
        self.until(self.effects, {"refund": [2]})

    def test_several_copies_from_before_the_drop_are_dropped(self):
        self.repeat_around_a_drop(before=3, after=0)
        self.until(self.effects, {"refund": [2]})

    def test_a_message_that_is_sent_anew_runs_in_spite_of_an_older_copy(self):
        self.repeat_around_a_drop(before=2, after=1)
        self.until(self.effects, {"refund": [1, 2]})

    def test_retire_moves_no_copy_from_before_the_drop(self):
        self.repeat_around_a_drop(before=2, after=0, moves=True)
        self.until(self.effects, {"refund": [2]})

    def test_retire_moves_a_message_that_is_sent_anew(self):
        self.repeat_around_a_drop(before=2, after=1, moves=True)
        self.until(self.effects, {"refund": [1, 2]})


class DroppedWithoutBroker(Dropped):
    servers = ("mysql",)
