"""What relmq cannot find out becomes a problem when it lasts, and not in healthy operation."""

import json

from tests.integration.admin.audit.rounds.test_audit import QUICK, Audited
from tests.integration.admin.show.serve.test_services import Pair
from tests.rig import manage
from tests.rig.ports import reserve_port

NEW = {"service-down", "audit-stalled", "cannot-check"}
ALERTS = {"message_stuck": "2s", "after": "0s", "command": ["sh", "-c", "cat >> alerts; echo >> alerts"]}


class Watching:
    def alerts(self):
        """The name and subject of each alert of the three problems, and whether it is a closing."""
        path = self.folder / "alerts"
        told = map(json.loads, filter(None, path.read_text().split("\n")[:-1] if path.exists() else []))
        return [(each["name"], each["subject"], each["closed_at"] is not None) for each in told if each["name"] in NEW]

    def shown(self):
        return NEW & set(self.problems())

    def is_everywhere(self, name, subject, text):
        self.until(self.alerts, [(name, subject, False)])
        self.assertIn(text, self.relmq("status", "--problems", name, status=1))
        self.assertIn(f'relmq_problem{{problem="{name}",subject="{subject}"}} 1\n', self.get("/metrics").text)
        self.assertIn(text, self.get("/").text)
        self.assertEqual(self.shown(), {name})

    def until_rounds_for(self, seconds):
        later = self.sql(f"SELECT UTC_TIMESTAMP(6) + INTERVAL {seconds} SECOND")
        self.until_sql(f"SELECT MIN(looked_at) > '{later}' FROM relmq_audit", 1)


class OwnAudit(Watching, Audited):
    def setUp(self):
        super().setUp()
        self.configure(alerts=ALERTS)
        self.start("relmq-publisher")

    def lose_one_beside_an_unknown_parked_message(self):
        self.consumer = self.start("relmq-consumer")
        self.write([1])
        self.until_count("effects", 1)
        self.audit(status=(0, 1))
        self.stop(self.consumer)
        manage("POST", f"exchanges/{self.name}/amq.default/publish",
               {"routing_key": "orders.parked", "properties": {}, "payload": "{}", "payload_encoding": "string"})
        self.write([2])
        self.until_sent()
        self.purge()
        self.start("relmq-consumer")

    def test_a_message_that_may_be_parked_or_lost(self):
        self.lose_one_beside_an_unknown_parked_message()
        self.serve(fail=QUICK, cache="0s")
        self.is_everywhere("audit-stalled", "orders", "messages are not found")
        self.purge("orders.parked")
        self.until(lambda: self.alerts()[1:], [("audit-stalled", "orders", True)])
        self.until(lambda: "messages-missing" in self.problems())

    def test_an_audit_from_cron(self):
        self.start("relmq-consumer")
        self.write([1])
        self.until(lambda: "all accounted for" in self.audit(status=(0, 1)))
        self.sql("UPDATE relmq_audit SET looked_at = looked_at - INTERVAL 1 DAY")
        self.assertEqual(self.shown(), set())
        self.sql("UPDATE relmq_audit SET looked_at = looked_at - INTERVAL 6 DAY")
        self.assertIn("publisher.sent_retention runs out", self.problem("audit-stalled")["sentence"])
        self.audit(status=(0, 1))
        self.assertEqual(self.shown(), set())

    def test_status_needs_no_serve(self):
        self.lose_one_beside_an_unknown_parked_message()
        self.until(lambda: self.audit(status=1) and self.shown(), {"audit-stalled"})
        self.assertRegex(self.problem("audit-stalled")["command"], r"^relmq audit --config \S+$")
        self.configure(alerts={"message_stuck": "1h"})
        self.assertEqual(self.shown(), set())

    def test_no_second_alert_for_a_stopped_consumer_and_none_for_a_pause(self):
        self.configure(rabbitmq={"management_url": ""}, alerts={"after": "3s"})
        self.queues({"queue": "orders", "bindings": [{"exchange": "shop", "routing_key": "order.*"}]})
        self.serve(fail=QUICK, cache="0s")
        self.until_rounds_for(6)
        self.assertIn("no-consumer", self.problems())
        self.assertEqual(self.shown(), set())
        self.start("relmq-consumer")
        self.until_audited()
        self.relmq("queue", "pause", "orders")
        self.write([1])
        self.until_rounds_for(6)
        self.assertEqual(self.shown(), set())
        self.relmq("queue", "resume", "orders")
        self.until_audited()
        self.assertEqual(self.alerts(), [])


class Unread(Watching, Audited):
    def test_a_management_api_that_does_not_answer(self):
        port = reserve_port(self.enterContext)
        self.configure(alerts=ALERTS, rabbitmq={"management_url": f"http://127.0.0.1:{port}"})
        self.start("relmq-consumer")
        self.assertEqual(self.shown(), set())  # one inspection does not show that it lasts
        self.serve(fail=QUICK, cache="0s")
        self.is_everywhere("cannot-check", "", "policy-missing orders")

    def test_a_table_that_cannot_be_read(self):
        self.configure(alerts=ALERTS)
        self.start("relmq-consumer")
        self.serve(fail=QUICK, cache="0s")
        with self.session() as other:
            other.sql("LOCK TABLES message_saga WRITE")
            self.is_everywhere("cannot-check", "", "saga-stuck")
        self.until(lambda: self.alerts()[1:], [("cannot-check", "", True)])


class OtherService(Watching, Pair):
    def setUp(self):
        super().setUp()
        self.its["alerts"] = {"command": [], "message_stuck": "5m"}
        self.configure(alerts=ALERTS, services=self.config["services"][1:])
        self.start("relmq-consumer")

    def dies(self):
        server = self.serve(fail=QUICK, cache="0s")
        self.at_stock("relmq-consumer")
        if self.config["audit"]:
            self.until_audited()
        self.assertEqual(self.shown(), set())
        (self.folder / "alerts").unlink(missing_ok=True)
        self.stop(self.its_serve)
        if self.config["audit"]:
            self.until_rounds_for(4)
        self.is_everywhere("service-down", "stock", "it does not answer")
        self.stop(server)
        self.assertEqual(self.shown(), {"service-down"})
        self.at_stock("relmq", "serve")
        self.until(lambda: "service-down" not in self.problems())

    def test_its_only_process_dies(self):
        self.configure(alerts={"message_stuck": "3s"})
        self.dies()

    def test_its_only_process_dies_without_the_audit(self):
        self.configure(audit=False)
        self.dies()

    def test_it_answers_but_its_queue_cannot_be_audited(self):
        self.serve(fail=QUICK, cache="0s")
        self.is_everywhere("audit-stalled", "stock", "at service stock, no consumer reports")
        self.at_stock("relmq-consumer")
        self.until(lambda: self.alerts()[1:], [("audit-stalled", "stock", True)])

    def test_a_queue_that_it_no_longer_consumes_is_no_problem(self):
        self.serve(fail=QUICK, cache="0s")
        self.problem("audit-stalled")
        self.stop(self.its_serve)
        self.its["consumer"] = {"queues": []}
        self.at_stock("relmq", "serve")
        self.until_count("relmq_audit WHERE obstacle LIKE '%does not consume%'", 1)
        self.until(self.shown, set())
        self.sql("UPDATE relmq_audit SET began_at = NOW() - INTERVAL 20 MINUTE, cursor_at = NOW() - INTERVAL 10 MINUTE"
                 " WHERE service = 'stock'")
        self.until_count("relmq_audit WHERE accounted_at < NOW() - INTERVAL 9 MINUTE", 1)
        self.configure(publisher={"sent_retention": "10m"})
        self.assertEqual(self.shown(), set())
