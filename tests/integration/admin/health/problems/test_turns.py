"""`relmq serve` makes the costly checks of idle queues in turns. Here one queue has its turn in each inspection, and
each request for the metrics is one inspection."""

import http.client
import http.server
import re
from contextlib import closing

from tests.rig import ENV, Case, manage

QUEUES = [f"q{n}" for n in range(5)]


class Turns(Case):
    def prepare(self):
        handler = {"kind": "sql", "statements": ["INSERT INTO effects () VALUES ()"]}
        queues = [{"queue": name, "tiers": ["1s"], "handler": handler,
                   "bindings": [{"exchange": "events", "routing_key": name}]} for name in QUEUES]
        self.sql("CREATE TABLE effects (id SERIAL)")
        self.configure(alerts={"interval": "10m"},
                       consumer={"queues": queues},
                       rabbitmq={"management_url": f"http://127.0.0.1:{ENV['RELMQ_MGMT_PORT']}"})
        self.call("relmq", "setup")

    def watch(self):
        self.serve(fail="inspection.turns=1", cache="0s")
        for _ in range(2):  # the first may be the inspection at the start
            self.assertEqual(self.found("policy-missing"), set())

    def found(self, problem):
        metrics = self.get("/metrics").text
        return set(re.findall(f'(?m)^relmq_problem{{problem="{problem}",subject="(.*)"}} 1$', metrics))

    def set_overflow(self, value):
        for name in QUEUES:
            policy = manage("GET", path := f"policies/{self.name}/relmq.parked.{name}")
            policy["definition"]["overflow"] = value
            manage("PUT", path, policy)

    def publish(self, queue):
        message = {"properties": {"message_id": queue}, "payload": "{}", "payload_encoding": "string"}
        manage("POST", f"exchanges/{self.name}/amq.default/publish", message | {"routing_key": queue})

    def after(self, found, steps):
        """The queue whose turn comes so many inspections after that of the one that was found."""
        self.assertEqual(len(found), 1)
        return QUEUES[(QUEUES.index(*found) + steps) % len(QUEUES)]

    def expect_one_more_each_time(self, problem):
        seen = [self.found(problem) for _ in QUEUES]
        self.assertEqual(seen, [{self.after(seen[0], n) for n in range(count + 1)} for count in range(len(QUEUES))])

    def test_a_problem_is_found_within_a_round_and_stays_until_it_ends(self):
        self.watch()
        self.set_overflow("drop-head")
        self.assertEqual(self.call("relmq", "status", "--problems", "policy-missing", status=1).count("overflow is"), 5)
        self.expect_one_more_each_time("policy-missing")
        self.set_overflow("reject-publish")
        self.assertEqual(self.found("policy-missing"), set())

    def test_a_missing_binding(self):
        self.watch()
        manage("DELETE", f"exchanges/{self.name}/events")
        self.expect_one_more_each_time("binding-missing")

    def test_a_failed_request_does_not_let_a_queue_with_a_problem_rest(self):
        failing = []

        class Proxy(http.server.BaseHTTPRequestHandler):
            def do_GET(self):
                with closing(http.client.HTTPConnection("127.0.0.1", int(ENV["RELMQ_MGMT_PORT"]))) as broker:
                    broker.request("GET", self.path, headers=dict(self.headers))
                    answer = broker.getresponse()
                    body = answer.read()
                self.send_response_only(502 if any(part in self.path for part in failing) else answer.status)
                self.send_header("Content-Length", str(len(body)))
                self.end_headers()
                self.wfile.write(body)

        for queue in self.config["consumer"]["queues"]:
            queue["bindings"] = [{"exchange": "direct", "routing_key": "order.*"}]
        self.call("relmq", "setup")
        manage("DELETE", path := f"exchanges/{self.name}/direct")
        manage("PUT", path, {"type": "direct", "durable": True})
        for name in QUEUES:
            manage("POST", f"bindings/{self.name}/e/direct/q/{name}", {"routing_key": "order.*"})
        self.configure(rabbitmq={"management_url": self.http_server(Proxy).url})
        self.watch()

        self.assertEqual(self.found("exchange-differs"), set(QUEUES))
        failing.append("/api/exchanges/")
        self.assertEqual(self.found("exchange-differs"), set())
        failing.clear()
        self.assertEqual(self.found("exchange-differs"), set(QUEUES))

    def test_other_arguments_without_the_management_api(self):
        del self.config["rabbitmq"]["management_url"]
        self.watch()
        for name in QUEUES:
            manage("DELETE", path := f"queues/{self.name}/{name}.parked")
            manage("PUT", path, {"durable": True})
        self.expect_one_more_each_time("queue-differs")

    def test_a_missing_queue_is_found_at_once(self):
        self.watch()
        for name in QUEUES:
            manage("DELETE", f"queues/{self.name}/{name}.parked")
        self.assertEqual(self.found("queue-missing"), set(QUEUES))

    def test_a_queue_with_a_message_is_checked_at_once(self):
        self.watch()
        self.set_overflow("drop-head")
        first = self.found("policy-missing")
        self.publish(last := self.after(first, 4))
        self.until(lambda: self.call("relmq", "status", "--json").count('"ready":1'))
        self.assertEqual(self.found("policy-missing"), first | {self.after(first, 1), last})

    def test_so_is_one_that_has_handled_a_message(self):
        self.start("relmq-consumer", config={"consumer": {"report_interval": "2s"}})
        self.until_sql("SELECT COUNT(*) FROM relmq_consumer WHERE JSON_CONTAINS(report, 'true', '$.subscribed')", 5)
        self.watch()
        self.set_overflow("drop-head")
        first = self.found("policy-missing")
        self.publish(last := self.after(first, 4))
        self.until_sql("SELECT SUM(JSON_EXTRACT(report, '$.total.done')) > 0 FROM relmq_consumer", 1)
        self.assertEqual(self.found("policy-missing"), first | {self.after(first, 1), last})
