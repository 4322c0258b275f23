"""The application has put triggers or a foreign key on the relay's tables."""

import json

from tests.integration.interceptor import error, intercept
from tests.rig import Case

QUEUES = {"queues": [{"queue": "orders", "handler": {"kind": "sql", "statements": ["DO 1"]}}]}
REFUSES = "FOR EACH ROW SIGNAL SQLSTATE '45000' SET MESSAGE_TEXT = 'not allowed here'"


class Outbox(Case):
    servers = ("mysql",)

    def prepare(self):
        self.configure(broker="none", consumer=QUEUES)
        self.call("relmq", "setup")

    def write(self, count, at="NULL"):
        self.sql("INSERT INTO message_outbox (routing_key, business_key, payload, next_retry_at) VALUES "
                 + ",".join(f"('orders', 'k{n}', '{n}', {at})" for n in range(count)))


class KeepsFailing(Outbox):
    def problem(self):
        problems = json.loads(self.call("relmq", "status", "--json"))["problems"]
        return "".join(problem["sentence"] for problem in problems if problem["name"] == "relay-fails")

    def is_reported(self, sentence, mend, **options):
        options.setdefault("fail", "publisher.failing_ms=300")
        relay = self.start("relmq-publisher", **options)
        self.assertRegex(self.until(self.problem), sentence)
        self.call("relmq", "status", "--problems", "relay-fails", status=1)

        mend()
        self.until_sql("SELECT COUNT(*) FROM message_outbox", 0)
        self.until(self.problem, "")
        self.assertEqual(self.number("SELECT COUNT(*) FROM message_deferred"), 20)
        self.stop(relay)

    def trigger_is_reported(self, event, job):
        self.sql(f"CREATE TRIGGER refuses BEFORE {event} {REFUSES}")
        self.is_reported(f"{job}.*not allowed here", lambda: self.sql("DROP TRIGGER refuses"))

    def test_a_foreign_key_to_the_outbox_with_the_default_times(self):
        self.write(20)
        self.sql("CREATE TABLE notes (id BIGINT UNSIGNED PRIMARY KEY, FOREIGN KEY (id) REFERENCES message_outbox (id));"
                 "INSERT INTO notes VALUES (1)")
        self.is_reported("deleting or marking.*foreign key.*notes", lambda: self.sql("DROP TABLE notes"), fail=None)

    def test_a_trigger_that_refuses_the_take(self):
        self.write(20, "NOW(6)")
        self.trigger_is_reported("UPDATE ON message_outbox", "making scheduled rows pending")

    def test_a_trigger_that_refuses_the_append(self):
        self.write(20)
        self.trigger_is_reported("INSERT ON message_deferred", "appending")

    def statement_is_reported(self, pattern, job):
        self.write(20)
        port = self.config["mysql"]["port"]
        proxy = intercept(self, "mysql")
        proxy.at(pattern, error(), times=1000)
        through_proxy = {"mysql": {"port": self.config["mysql"]["port"]}}
        self.configure(mysql={"port": port})
        self.is_reported(f"{job}.*refused by the test", proxy.forget, config=through_proxy)

    def test_a_scan_that_fails(self):
        self.statement_is_reported("^SELECT o.id, o.retry_count", "reading the outbox")

    def test_a_statement_that_fails_between_the_renewal_and_the_report(self):
        self.statement_is_reported(r"^SELECT COUNT\(key_from\)", "writing its own tables")


class Scheduled(Outbox):
    def test_a_row_waits_for_its_time_although_a_trigger_has_made_it_pending(self):
        """MySQL does that under any BEFORE INSERT trigger."""
        on_mariadb = "MariaDB" in self.sql("SELECT VERSION()")
        self.sql("CREATE TRIGGER typed BEFORE INSERT ON message_outbox FOR EACH ROW SET NEW.type = 't'"
                 + ", NEW.status = 0" * on_mariadb)
        self.write(1500, "NOW(6) + INTERVAL 1 HOUR")
        self.write(20)
        self.assertEqual(self.sql("SELECT DISTINCT status FROM message_outbox"), "0")

        relay = self.start("relmq-publisher")
        self.until_sql("SELECT COUNT(*) FROM message_outbox WHERE status = 0", 0)
        self.assertEqual(self.sql("SELECT status, COUNT(*) FROM message_outbox GROUP BY status"), "4 1500")
        self.assertEqual(self.number("SELECT COUNT(*) FROM message_deferred"), 20)

        self.sql("UPDATE message_outbox SET next_retry_at = NOW(6) WHERE id = 1 AND status = 4")
        self.until_sql("SELECT COUNT(*) FROM message_deferred", 21)
        self.stop(relay)
