"""An abandoned row is retried only if no later row of its key has gone before it."""

import re

from tests.rig import Case

QUEUES = {"queues": [{"queue": "orders", "handler": {"kind": "sql", "statements": ["DO 1"]}}]}
OVERTAKEN, UNKNOWN = "a later row of the same key has been sent;", "cannot tell whether a later row"


class Order(Case):
    servers = ("mysql",)

    def prepare(self):
        self.configure(broker="none", consumer=QUEUES, publisher={"retry_delays": ["1h"]})
        self.call("relmq", "setup")

    def write(self, *ids, status=0, to="orders"):
        """The key of a row is the letter of its id; "-" stands for none."""
        for each in ids:
            self.sql("INSERT INTO message_outbox (msg_id, business_key, routing_key, payload, status, next_retry_at)"
                     " VALUES (%s, %s, %s, '', %s, IF(status = 2, NOW(6) + INTERVAL 1 HOUR, NULL))",
                     each, each[0].strip("-"), to, status)

    def send(self, *ids):
        self.write(*ids)
        relay = self.start("relmq-publisher")
        self.until_sql("SELECT COUNT(*) FROM message_outbox WHERE status = 0", 0)
        self.stop(relay)

    def retry(self, *arguments, status=0):
        return self.call("relmq", "outbox", "retry", *arguments, status=status)

    def abandoned(self):
        return self.sql("SELECT msg_id FROM message_outbox WHERE status = 3 ORDER BY id").split()

    def arrived(self):
        return self.sql("SELECT msg_id FROM message_deferred ORDER BY position").split()

    def test_a_row_that_was_overtaken_stays_until_the_flag(self):
        self.write("a1", "-1", status=3)
        self.send("a2")
        self.write("b1", status=3)

        self.assertRegex(self.retry("a1", status=1), f"row 1 stays abandoned: .*{UNKNOWN}.*--out-of-order")
        self.retry("a1", "--to-queue", "other", "--yes", status=1)
        self.assertRegex(self.retry("--all", status=1), r"(?s)(?=.*2 row\(s\) would be).*1 row\(s\) stay abandoned")
        self.assertRegex(self.retry("--all", "--yes", status=1), r"(?s)(?=.*2 row\(s\) retried).*--out-of-order")
        self.assertEqual(self.abandoned(), ["a1"])

        self.retry("a1", "--out-of-order")
        self.assertEqual(self.abandoned(), [])

    def test_the_last_row_of_the_outbox_was_overtaken_too(self):
        self.write("a1", status=3)
        self.retry("--all")  # MySQL now has the next id in its cache
        self.send("a2")
        self.assertIn(UNKNOWN, self.retry("a1", status=1))

    def test_all_rows_of_a_key_need_no_flag_beside_a_running_relay(self):
        self.send("a0")
        relay = self.start("relmq-publisher")
        ids = [f"a{n}" for n in range(1, 1201)]
        self.sql("INSERT INTO message_outbox (msg_id, business_key, routing_key, payload, status) VALUES "
                 + ",".join(f"('{each}', 'a', 'orders', '', 3)" for each in ids))
        self.until_sql("SELECT COUNT(*) FROM outbox_lease WHERE owner <> ''", 16)

        self.retry("a1", "a2", "a3")
        self.retry("--all", "--yes")
        self.until_sql("SELECT COUNT(*) FROM message_outbox", 0)
        self.assertEqual(self.arrived(), ["a0"] + ids)
        self.stop(relay)

    def test_kept_rows_tell_the_keys_apart_despite_gaps(self):
        self.configure(publisher={"keep_sent": True})
        self.write("c1", status=3)
        self.send("z1")
        self.write("a1", "b1", status=3)
        self.send("a2", "z2")
        self.retry("--all", "--key", "c")
        self.sql("BEGIN; INSERT INTO message_outbox (routing_key, payload) VALUES ('orders', ''); ROLLBACK")

        self.assertIn(OVERTAKEN, self.retry("a1", status=1))
        self.assertIn(UNKNOWN, self.retry("c1", status=1))  # nothing shows that rows were kept at its time
        self.retry("b1")

    def test_a_row_goes_before_a_later_one_that_has_failed(self):
        self.write("a1", status=3)
        self.write("a2", status=2)
        self.write("a3")
        relay = self.start("relmq-publisher")
        self.until_sql("SELECT COUNT(*) FROM outbox_lease WHERE owner <> ''", 16)

        self.retry("a1")
        self.until(self.arrived, ["a1", "a2", "a3"])
        self.stop(relay)

    def test_a_later_row_may_be_on_its_way(self):
        hold = self.folder / "hold"
        hold.touch()
        self.write("a1", status=3)
        self.write("a2")
        self.retry("--all")  # no relay has a2

        self.start("relmq-publisher", fail=f"publisher.acked=hold:{hold}")
        self.until(self.arrived, ["a2"])
        self.assertIn("may be sending a later row", self.retry("a1", status=1))

    def test_the_rows_of_a_misspelled_queue_are_redirected_in_order(self):
        self.configure(publisher={"max_attempts": 1, "breaker_after": 2, "breaker_pause": "1m", "lease": "3s",
                                  "breaker_pause_max": "1m"})
        ids = [f"a{n}" for n in range(6)]
        self.write(*ids, to="odrers")
        relay = self.start("relmq-publisher")
        self.until_sql("SELECT JSON_LENGTH(report, '$.breakers') FROM outbox_relay", 1)
        self.until(self.abandoned)

        self.retry("--all", "--routing-key", "odrers", "--to-queue", "orders", "--yes")
        self.until(self.arrived, ids)
        self.stop(relay)

    def test_without_ordering_no_row_is_judged(self):
        self.configure(publisher={"ordering": "none"})
        self.write("a1", status=3)
        self.send("a2")
        self.retry("a1")

    def test_the_page_leaves_such_a_row(self):
        def preview():
            return self.get("/preview?do=retry&all=1", Authorization="Basic YTpzZWNyZXQ=").text

        self.write("a1", status=3)
        self.send("a2")
        (self.folder / "password").write_text("secret\n")
        self.serve(actions=True, password_file="password")
        self.assertRegex(preview(), f"{UNKNOWN}.*--out-of-order")

        self.write("b1", status=3)
        self.assertRegex(preview(), f"(?s)Retry 1 row.*{UNKNOWN}")
        self.assertEqual(re.findall("<li><b>(..)</b>", preview()), ["b1"])
