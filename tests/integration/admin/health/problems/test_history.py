"""Watching an installation at rest costs the database little, however many sent rows and ids it keeps."""

import json
import time

from tests.rig import Case

HISTORY = 150_000
LOOKS = 6  # of each kind, in the 30 s that the reads are counted for
HANDLER = {"kind": "sql", "statements": ["INSERT INTO effects VALUES (:payload.n)"]}
DIGITS = "(" + " UNION ALL ".join(f"SELECT {n} AS n" for n in range(10)) + ")"


def numbers(count):
    """A table whose column n has the numbers below `count`."""
    places = range(len(str(count - 1)))
    value = " + ".join(f"d{place}.n * {10 ** place}" for place in places)
    digits = ", ".join(f"{DIGITS} d{place}" for place in places)
    return f"(SELECT {value} AS n FROM {digits} HAVING n < {count}) numbers"


class History(Case):
    def set_up(self, **sections):
        self.sql("CREATE TABLE effects (n INT)")
        self.configure(publisher={"keep_sent": True}, consumer={"queues": [{"queue": "orders", "handler": HANDLER}]})
        self.configure(**sections)
        self.call("relmq", "setup")

    def keep(self, count, prefix="m"):
        """Adds messages that were sent and done two hours ago."""
        then = "NOW(6) - INTERVAL 2 HOUR + INTERVAL n MICROSECOND"
        self.sql(f"""
            INSERT INTO message_outbox (msg_id, routing_key, payload, status, created_at, updated_at, next_retry_at)
                SELECT CONCAT('{prefix}', n), 'orders', '', 1, {then}, {then}, {then} FROM {numbers(count)} ORDER BY n;
            INSERT INTO message_inbox (consumer, msg_id, processed_at)
                SELECT 'orders', CONCAT('{prefix}', n), {then} FROM {numbers(count)};
            ANALYZE TABLE message_outbox, message_inbox""")

    def keep_records(self, count):
        """Adds what the other tables keep about finished work."""
        then, each = "NOW(6) - INTERVAL 2 DAY", f"FROM {numbers(count)}"
        self.sql(f"""
            INSERT INTO message_failure (consumer, msg_id, queue, state, state_at, failed_at)
                SELECT 'orders', CONCAT('m', n), 'orders', 3, {then}, {then} {each};
            INSERT INTO message_parked (queue, properties, headers, payload, replayed_at)
                SELECT 'orders', '{{}}', '{{}}', '', {then} {each};
            INSERT INTO message_step (consumer, entity, step) SELECT 'orders', n, 'pay' {each};
            INSERT INTO message_saga (id, name, state, state_at, plan, progress, history, payload)
                SELECT n, 'order', 4, {then}, '[]', '[]', '[]', '' {each};
            INSERT INTO message_action (id, subject, state, seen_at) VALUES (1, 'orders', 2, NOW());
            INSERT INTO message_action (action_id, subject, msg_id) SELECT 1, 'orders', n {each};
            INSERT INTO relmq_minute (minute, queue, taken_ms) SELECT UNIX_TIMESTAMP() DIV 60 - n, 'orders', 0 {each};
            INSERT INTO relmq_problem
                (id, name, subject, sentence, command, since, first_yes_at, last_yes_at, opened_at, closed_at)
                SELECT n, 'parked', n, '', '', {then}, {then}, {then}, {then}, {then} {each};
            ANALYZE TABLE message_failure, message_parked, message_step, message_saga, message_action, relmq_problem""")

    def status(self):
        return json.loads(self.capture("relmq", "status", "--json").stdout)

    def rows_read(self):
        return sum(int(value) for _, value in self.rows("SHOW GLOBAL STATUS LIKE 'Handler_read%'"))

    def expect_few_reads(self, **sections):
        self.set_up(**sections)
        self.keep_records(10_000)
        self.keep(HISTORY)
        before, began = self.rows_read(), time.monotonic()
        daemon = self.await_page(self.start("relmq", "run"))
        for look in range(1, LOOKS + 1):
            for path in "/metrics", "/health", "/":
                self.get(path)
            for options in [], ["--problems"], ["--json"]:
                self.call("relmq", "status", *options, status=(0, 1))
            self.until(lambda look=look: time.monotonic() - began > 5 * look)
        read, took = self.rows_read() - before, time.monotonic() - began
        self.stop(daemon)
        print(f"\n{read} rows were read in {took:.0f} s")
        self.assertLess(read, HISTORY)

    def test_monitoring_reads_less_than_the_history_has(self):
        self.expect_few_reads()

    def test_the_same_with_the_audit(self):
        self.expect_few_reads(audit=True)

    def test_the_same_without_a_broker(self):
        self.without_broker()
        self.expect_few_reads()

    def test_a_count_that_is_not_exact_says_so(self):
        self.set_up()
        self.serve(cache="0s")
        self.keep(9999)
        self.sql("INSERT INTO message_inbox (consumer, msg_id, state) VALUES ('orders', 'begun', 2)")
        seen = self.status()
        self.assertEqual((seen["outbox"]["sent"], seen["inbox"], seen["estimated"], seen["at_least"]),
                         (9999, {"done": 9999, "processing": 1}, [], []))
        self.assertRegex(self.call("relmq", "status", "--all"),
                         r"sent +9999\n(?s:.*)done +9999\n +processing +1\n")
        self.assertEqual(self.metrics()['outbox_rows_estimated{state="sent"}'], 0)

        self.keep(50_001, "more")
        self.sql(f"""INSERT INTO message_outbox (routing_key, payload) SELECT 'orders', '' FROM {numbers(10_000)};
                     INSERT INTO message_inbox (consumer, msg_id, state, processed_at)
                         VALUES ('orders', 'call', 2, NOW());
                     ANALYZE TABLE message_outbox""")
        seen = self.status()
        self.assertEqual((seen["estimated"], seen["at_least"]), (["outbox.sent", "inbox.done"], ["inbox.processing"]))
        self.assertEqual((seen["outbox"]["pending"], seen["inbox"]["processing"]), (10_000, 2))
        for estimate in seen["outbox"]["sent"], seen["inbox"]["done"], self.metrics()['outbox_rows{state="sent"}']:
            self.assertAlmostEqual(estimate, 60_000, delta=18_000)
        self.assertRegex(self.call("relmq", "status", "--all"),
                         r"sent +about \d+\n(?s:.*)done +about \d+\n +processing +at least 2\n")
        self.assertEqual(self.metrics()['outbox_rows_estimated{state="sent"}'], 1)
