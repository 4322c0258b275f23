"""Status lists the version of each process, and says when the schema is behind the programs."""

import json
import socket

from tests.rig import Case, quick

HANDLER = {"kind": "sql", "statements": ["DO 1"]}


class Versions(Case):
    servers = ("mysql",)

    def setUp(self):
        super().setUp()
        self.without_broker()
        self.call("relmq", "migrate")
        self.version = self.call("relmq", "--version").split()[1]
        self.additions = self.number("SELECT MAX(version) FROM relmq_schema_addition")

    def status(self):
        return json.loads(self.call("relmq", "status", "--json"))

    def processes(self):
        return [(p["role"], p["version"], p["pid"]) for p in self.status()["processes"]]

    def report(self, pid, **members):
        self.sql("INSERT INTO relmq_consumer VALUES (%s, 'q', %s, UTC_TIMESTAMP(), UTC_TIMESTAMP() + INTERVAL 1 HOUR)",
                 pid, json.dumps({"host": "h", "pid": pid} | members))

    @quick
    def test_each_process_is_listed_once_while_it_runs(self):
        self.configure(consumer={"queues": [{"queue": name, "handler": HANDLER} for name in "ab"]}, serve={"port": 0})
        self.call("relmq", "setup")
        running = {"consumer": self.start("relmq-consumer"), "relay": self.start("relmq-publisher"),
                   "serve": self.start("relmq", "serve")}
        self.until_sql("SELECT COUNT(*) FROM relmq_consumer", "2")
        self.until(self.processes, [(role, self.version, process.pid) for role, process in running.items()])
        self.assertRegex(self.call("relmq", "status", "--all"),
                         rf"\n  serve +{self.version}, process {running['serve'].pid} on {socket.gethostname()}\n")
        self.stop(*running.values())
        self.assertEqual(self.processes(), [])

    def test_relays_of_pods_that_look_alike_are_listed_apart_also_on_the_first_schema(self):
        self.sql("INSERT INTO outbox_relay (owner, expires_at, report) VALUES"
                 " ('pod:1:a', NOW() + INTERVAL 1 HOUR, '{}'), ('pod:1:b', NOW() + INTERVAL 1 HOUR, '{}');"
                 "DROP TABLE relmq_consumer, relmq_watch, relmq_schema_addition")
        self.assertEqual(self.call("relmq", "status").count("before 0.6.0, process 1 on pod"), 2)

    def test_the_page_and_the_metrics_group_by_version(self):
        self.report(1)
        self.report(2, version='<"7">')
        self.report(3)
        self.assertEqual(self.processes(), [("consumer", '<"7">', 2), ("consumer", None, 1), ("consumer", None, 3)])
        self.serve()
        self.assertEqual({name: count for name, count in self.metrics().items() if 'processes{role="consumer"' in name},
                         {'processes{role="consumer",version="before 0.6.0"}': 2,
                          r'processes{role="consumer",version="<\"7\">"}': 1})
        self.assertRegex(self.get("/").text, r"(?s): mixed<.*&#60;.*before 0.6.0.*process 1 on h · process 3 on h<")

    @quick
    def test_missing_additions_are_a_problem_until_its_command_has_run(self):
        self.sql("DELETE FROM relmq_schema_addition WHERE version > 16; ALTER TABLE relmq_watch DROP report")
        self.assertIn(f"lacks additions 17 to {self.additions},", self.call("relmq", "status", "--problems", status=1))
        status = self.status()
        self.assertEqual(status["additions"], {"applied": 16, "known": self.additions})
        self.call(*status["problems"][0]["command"].split())
        self.call("relmq", "status", "--problems")

    def test_serve_opens_the_ticket_without_the_column_for_its_version(self):
        self.sql("DELETE FROM relmq_schema_addition WHERE version > 24; ALTER TABLE relmq_watch DROP report")
        self.configure(alerts={"interval": "100ms"})
        process = self.serve()
        self.until_sql("SELECT name FROM relmq_problem", "schema-behind")
        self.assertEqual(self.processes(), [("serve", None, None)])
        self.call("relmq", "migrate")
        self.until(self.processes, [("serve", self.version, process.pid)])

    def test_a_newer_process_needs_additions_that_this_program_does_not_know(self):
        self.report(7, version="9.0.0", additions=self.additions + 1)
        self.assertIn("which relmq 9.0.0 needs (consumer, process 7 on h)",
                      self.call("relmq", "status", "schema-behind", status=1))
