"""`relmq status` fits a screen while all is well, and leaves out nothing that is not."""

import http.server
import re
import threading

from tests.rig import ENV, Case, quick
from tests.rig.ports import reserve_port

HANDLER = {"kind": "sql", "statements": ["DO :payload.n"]}


class Screen(Case):
    maxDiff = None

    def install(self, count, entry=None, **sections):
        self.entries = [{"queue": f"gateway.queue{n:03}", "handler": HANDLER} | (entry or {}) for n in range(count)]
        self.configure(consumer={"queues": self.entries, "report_interval": "500ms"}, **sections)

    def send(self, queue, payload='{"n": 1}'):
        self.sql("INSERT INTO message_outbox (routing_key, payload) VALUES (%s, %s)", queue, payload)

    def hanging_service(self):
        """A handler whose calls stay open until the case ends."""
        over = threading.Event()

        class Hangs(http.server.BaseHTTPRequestHandler):
            def do_POST(self):
                over.wait()

        url = self.http_server(Hangs).url
        self.addCleanup(over.set)
        return {"kind": "http", "url": url}

    def fill(self, counts):
        rows = [f"""('{self.entries[n]["queue"]}', 'anna', '{{"n": 1}}')""" for n in counts for _ in range(counts[n])]
        self.sql("INSERT INTO message_outbox (routing_key, business_key, payload) VALUES " + ",".join(rows))

    def until_it_fits(self, *words):
        def misfit():
            said = self.call("relmq", "status")
            lines = said.splitlines()
            fits = lines[0] == "no problems found" and len(lines) < 24 and max(map(len, lines)) <= 100
            return "" if fits and all(word in said for word in words) else said

        self.until(misfit, "")


class WithoutBroker(Screen):
    servers = ("mysql",)

    @quick
    def test_of_a_hundred_queues_only_those_with_something_to_tell_are_named(self):
        self.without_broker()
        self.install(100)
        self.call("relmq", "setup")
        self.start("relmq", "run")
        for entry in self.entries:
            self.send(entry["queue"])
        self.until_it_fits("all 100 have a consumer", "100 done", "gateway.queue000 and 99 more queues")

        self.call("relmq", "queue", "pause", "gateway.queue007")
        self.send("gateway.queue007")
        self.send("gateway.queue042", "{}")
        self.until(lambda: re.search(r"(?s)^problems\n  parked gateway.queue042.*\nqueues +98 of 100 .*"
                                     r"queue007 +1 waiting[^\n]*\n +paus.*queue042 +0 waiting, 1 parked",
                                     self.call("relmq", "status")))

        everything = self.call("relmq", "status", "--all")
        self.assertEqual(len(re.findall(r"\n  gateway.queue\d+ +\d waiting", everything)), 100)
        self.assertIn("\ninbox\n", everything)
        self.assertIn("--all cannot be combined", self.call("relmq", "status", "--all", "parked", status=2))

    def test_busy_queues_are_summed_up(self):
        self.without_broker()
        self.install(30, {"handler": self.hanging_service()})
        self.call("relmq", "setup")
        self.start("relmq", "run")
        self.fill(dict.fromkeys(range(30), 2) | {3: 5})
        self.until_it_fits("all 30 have a consumer; 63 messages wait or run, most in gateway.queue003\n")

    def test_duplicates_are_summed_up(self):
        self.without_broker()
        self.install(8, {"once_per": "payload.n"})
        self.call("relmq", "setup")
        self.start("relmq", "run")
        self.fill(dict.fromkeys(range(8), 2))
        self.until_it_fits("8 done, 0 retried, 0 parked, 8 dropped by once_per")


class WithBroker(Screen):
    def prepare(self):
        self.configure(rabbitmq={"management_url": f"http://127.0.0.1:{ENV['RELMQ_MGMT_PORT']}"})

    def test_one_queue(self):
        self.install(1)
        self.call("relmq", "setup")
        self.start("relmq", "run")
        self.until_it_fits("gateway.queue000 has a consumer", "relays     1 alive\nqueues")

    def test_messages_that_a_consumer_has_fetched_are_counted(self):
        self.install(2, {"handler": self.hanging_service()})
        self.call("relmq", "setup")
        self.start("relmq", "run")
        self.fill({1: 15})
        self.until_it_fits("all 2 have a consumer; 15 messages wait or run in gateway.queue001\n")

    def test_a_rule_that_is_not_known_of_any_queue_does_not_list_them(self):
        self.install(12)
        self.call("relmq", "setup")
        self.start("relmq", "run")
        self.until_it_fits("all 12 have a consumer")
        del self.config["rabbitmq"]["management_url"]
        said = self.call("relmq", "status")
        self.assertRegex(said, r"\nnot known\n  policy-missing of all 12 queues")
        self.assertNotIn("gateway.queue", said)
        self.assertIn("gateway.queue011", self.call("relmq", "status", "--problems"))

    def test_a_gateway_with_every_feature(self):
        port = reserve_port(self.enterContext)
        (self.folder / "secret").write_text("s3cret-of-services")
        select = {"sql": "SELECT 'key', 'value'"}
        step = {"name": "one", "command": "gateway.queue001", "optional": True}
        self.install(
            12, audit=True, alerts={"interval": "1s"}, serve={"port": port, "secret_file": "secret"},
            services=[{"name": name, "url": f"http://{host}:{port}/"}
                      for name, host in (("shop", "127.0.0.1"), ("stock", "localhost"))],
            checks=[{"name": f"check{n}", "grace": "0s", "expected": select, "found": select} for n in range(10)],
            sagas=[{"name": f"saga{n}", "queue": f"saga{n}", "steps": [step]} for n in range(3)])
        self.entries[0]["partitions"] = 8
        self.configure(consumer={"queues": self.entries})
        self.call("relmq", "setup")
        self.call("relmq", "reconcile")
        daemon = self.start("relmq", "run", fail="audit.lag_ms=400")
        for queue in "gateway.queue000", "saga0", "saga1", "saga2":
            self.send(queue)
        self.until_it_fits("all 15 have a consumer", "all accounted for in 15 of 15", "2 of 2 answer", "3 kinds",
                           "last hour: 3 done", "no findings in 10 of 10")
        self.assertGreater(len(self.call("relmq", "status", "--all").splitlines()), 150)

        self.send("gateway.queue005", "{}")
        self.until(lambda: re.search(r"(?s)\nqueues +14 of 15 .*\n  gateway.queue005.parked +1 ready.*last failure",
                                     self.call("relmq", "status")))
        self.stop(daemon)

        said = self.call("relmq", "status", config={"rabbitmq": {"port": self.dead_port}})
        self.assertEqual(len(re.findall(r"\n  gateway.queue\d+ +not known", said)), 12, said)
