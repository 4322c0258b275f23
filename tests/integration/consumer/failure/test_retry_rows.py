"""The rows of retries in message_deferred: their bound, and whose they are while two queues have one name."""

import json

from tests.rig import Case, gate

ROOM = 10
SMALL = f"defer.rows_max={ROOM}"
RETRIES = "SELECT COUNT(*) FROM message_deferred WHERE attempts > 0"


def handler(who):
    """Fails while the message's gate is missing."""
    return {"kind": "sql", "statements": [
        f"INSERT INTO effects (who, n) VALUES ('{who}', (SELECT :payload.n FROM gates WHERE open = :payload.gate))"]}


class Rows(Case):
    def prepare(self):
        self.written = 0
        self.sql("CREATE TABLE effects (id SERIAL PRIMARY KEY, who VARCHAR(9), n INT NOT NULL);"
                 "CREATE TABLE gates (open INT); INSERT INTO gates VALUES (0)")

    def write(self, queue, count, key="", behind_gate=1):
        for n in range(self.written, self.written + count):
            self.sql("INSERT INTO message_outbox (msg_id, routing_key, business_key, payload) VALUES (%s, %s, %s, %s)",
                     f"m{n}", queue, key.format(n), json.dumps({"n": n, "gate": behind_gate}))
        self.written += count

    def open_gate(self):
        self.sql("INSERT INTO gates VALUES (1)")

    def problems(self, **options):
        status = json.loads(self.capture("relmq", "status", "--json", status=(0, 1), **options).stdout)
        return {problem["name"]: problem["sentence"] for problem in status["problems"]}


class Room(Rows):
    def use(self, **keys):
        queue = {"queue": "work", "tiers": ["1h"], "handler": handler("work")} | keys
        self.configure(consumer={"workers": 1, "report_interval": "100ms", "queues": [queue]})
        self.call("relmq", "setup")
        self.start("relmq-publisher")
        self.consumer = self.start("relmq-consumer", fail=SMALL)
        self.until_logged(self.consumer, "consuming")

    def add_rows(self, count, column, value):
        for n in range(count):
            self.sql(f"INSERT INTO message_deferred SET consumer = 'work', business_key = {n}, msg_id = {n},"
                     " properties = '', headers = '', payload = '', next_attempt_at = NOW() + INTERVAL 1 HOUR,"
                     f" {column} = {value}")

    def until_full(self):
        self.until_logged(self.consumer, f"{ROOM} retries wait in message_deferred")
        self.assertEqual(self.number(RETRIES), ROOM)

    def finish(self):
        """Makes all retries due, again and again, because some get their rows only when others have gone."""
        def effects():
            self.sql("UPDATE message_deferred SET next_attempt_at = NOW() WHERE attempts > 0 AND starts = 0")
            return self.sql("SELECT COUNT(*), COUNT(DISTINCT n) FROM effects")

        self.open_gate()
        self.until(effects, f"{self.written} {self.written}")
        self.assertEqual(self.sql("SELECT 1 FROM message_failure WHERE state = 2"), "")

    @gate
    def test_failed_messages_wait_for_room_and_others_go_on(self):
        self.use()
        self.write("work", 2 * ROOM + 5)
        self.until_full()
        self.write("work", 3, behind_gate=0)
        self.until_count("SELECT COUNT(*) FROM effects", 3)
        self.until(lambda: "retries wait in message_deferred" in self.problems().get("fallback", ""))
        self.assertEqual(self.number(RETRIES), ROOM)

        self.finish()
        self.until(lambda: "fallback" in self.problems(), False)

    def test_the_rows_of_a_key_pass_its_message_that_waits_for_room(self):
        self.use(on_retry="pass")
        self.write("work", 2 * ROOM, key="one")
        self.until_full()
        self.finish()

    def test_a_key_keeps_its_order_while_its_retry_waits_for_room(self):
        self.use()
        self.write("work", ROOM, key="other-{}")
        self.until_sql(RETRIES, ROOM)
        self.write("work", 1, key="one")
        self.write("work", 3, key="one", behind_gate=0)
        self.until_full()

        self.finish()
        self.assertEqual(self.sql(f"SELECT n - {ROOM} FROM effects WHERE n >= {ROOM} ORDER BY id"), "0\n1\n2\n3")

    def test_retries_leave_the_room_for_an_outage(self):
        self.use()
        self.write("work", ROOM)
        self.until_sql(RETRIES, ROOM)

        self.sql("RENAME TABLE effects TO away")
        self.write("work", ROOM, behind_gate=0)
        self.until_count("SELECT COUNT(*) FROM message_deferred", 2 * ROOM)
        self.sql("RENAME TABLE away TO effects")
        self.finish()

    def test_the_messages_behind_a_retry_leave_it_too(self):
        self.use()
        self.write("work", ROOM + 2, key="one")
        self.until_count("SELECT COUNT(*) FROM message_deferred", ROOM + 2)

        self.sql("RENAME TABLE effects TO away")
        self.write("work", ROOM - 2, behind_gate=0)
        self.until_count("SELECT COUNT(*) FROM message_deferred", 2 * ROOM)

    def test_rows_of_an_outage_that_have_become_retries_are_bounded_too(self):
        self.use()
        self.add_rows(2 * ROOM, "attempts", 1)
        self.sql("RENAME TABLE effects TO away")
        self.write("work", 3, behind_gate=0)
        self.until(lambda: "statement-fails" in self.problems())
        self.assertEqual(self.number("SELECT COUNT(*) FROM message_deferred"), 2 * ROOM)

    def test_an_outage_leaves_the_room_for_retries(self):
        self.use()
        self.add_rows(2 * ROOM, "judged_at", "NOW()")
        self.write("work", ROOM + 1)
        self.until_full()

    def test_a_retry_in_a_list_of_its_own_is_no_held_key(self):
        self.configure(alerts={"keys_held": "0s"})
        self.use()
        self.write("work", 1)
        self.until_sql(RETRIES, 1)
        self.assertNotIn("keys-held", self.problems())

        self.write("work", 1, key="one")
        self.until(lambda: self.problems().get("keys-held", "").count("key one waits"))


class SharedName(Rows):
    """The queue `orders` is renamed to `sales`, whose handler is another one. Both have a consumer."""

    def use(self, **keys):
        self.files, self.consumers = {}, {}
        for queue in "orders", "sales":
            entry = {"queue": queue, "name": "orders", "tiers": ["50ms"], "max_attempts": 1000,
                     "handler": handler(queue)} | keys
            self.files[queue] = {"consumer": {"queues": [entry]}}
            self.call("relmq", "setup", config=self.files[queue])
        for queue, file in self.files.items():
            self.consumers[queue] = self.start("relmq-consumer", config=file, fail="agreement.round_ms=100")
            self.until_logged(self.consumers[queue], "consuming")
        self.start("relmq-publisher", config=self.files["sales"])

    def effects(self):
        return self.sql("SELECT CONCAT(who, n) FROM effects ORDER BY id").split()

    def each_runs_its_own(self, key):
        self.write("orders", 10, key)
        self.write("sales", 10, key)
        self.until_count("SELECT COUNT(*) FROM message_deferred WHERE attempts > 3", 20)
        for queue, first in ("orders", 0), ("sales", 10):
            listed = self.capture("relmq", "waiting", "list", "--json", config=self.files[queue]).stdout
            self.assertEqual({json.loads(line)["id"] for line in listed.splitlines()},
                             {f"m{n}" for n in range(first, first + 10)})
        self.open_gate()
        self.until_count("SELECT COUNT(*) FROM effects", 20)
        self.assertEqual(self.sql("SELECT who, MIN(n), MAX(n) FROM effects GROUP BY who ORDER BY who"),
                         "orders 0 9\nsales 10 19")

    @gate
    def test_each_runs_its_own_retries(self):
        self.use()
        self.each_runs_its_own("key-{}")

    def test_each_runs_its_own_retries_that_hold_no_key(self):
        self.use(on_retry="pass")
        self.each_runs_its_own("")

    def test_a_list_with_messages_of_both_keeps_its_order(self):
        self.use()
        self.write("orders", 1, "one")
        self.until_count("SELECT COUNT(*) FROM message_deferred", 1)
        for queue in "sales", "orders", "orders", "sales":
            self.write(queue, 1, "one", behind_gate=0)
            self.until_count("SELECT COUNT(*) FROM message_deferred", self.written)
        self.open_gate()
        self.until(self.effects, ["orders0", "sales1", "orders2", "orders3", "sales4"])

    def test_a_message_that_has_come_to_both_runs_in_either(self):
        self.use()
        self.write("orders", 2, "one")
        self.until_count("SELECT COUNT(*) FROM message_deferred", 2)
        self.call("relmq", "queue", "pause", "orders", config=self.files["orders"])
        self.written = 0
        self.write("sales", 2, "one")
        self.until_sql("SELECT SUM(copies) FROM message_deferred", 2)
        self.open_gate()
        self.until(self.effects, ["sales0", "sales1"])

    def leave_a_retry_to_the_old_queue(self):
        """Returns when the new queue has run a later retry of its own."""
        self.use()
        self.write("orders", 1, "one")
        self.until_count("SELECT COUNT(*) FROM message_deferred WHERE attempts > 0", 1)
        self.stop(self.consumers["orders"])
        self.write("sales", 1, "two")
        self.until_count("SELECT COUNT(*) FROM message_deferred WHERE attempts > 0", 2)
        self.open_gate()
        self.until(self.effects, ["sales1"])
        self.assertEqual(self.sql("SELECT msg_id FROM message_deferred WHERE business_key = 'one'"), "m0")

    def test_a_retry_is_taken_over_when_its_queue_is_retired(self):
        self.leave_a_retry_to_the_old_queue()
        self.call("relmq", "queue", "retire", "orders", "--to", "sales", "--yes", config=self.files["sales"])
        self.until(self.effects, ["sales1", "sales0"])

    def test_a_retry_is_taken_over_when_its_queue_has_long_had_no_consumer(self):
        self.leave_a_retry_to_the_old_queue()
        self.sql("UPDATE relmq_layout SET retention_at = retention_at - INTERVAL 2 MINUTE WHERE queue = 'orders'")
        self.until(self.effects, ["sales1", "sales0"])
