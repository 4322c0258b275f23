"""Two services with a database each ask one another. A played service gives the answers that no relmq would."""

import contextlib
import html
import http.server
import itertools
import json
import re
import threading
from pathlib import Path

from tests.integration.admin.audit.recover.shop import HANDLER, LOGIN, Shop
from tests.rig import SOON_S, manage, quick
from tests.rig.ports import reserve_port

SECRET = "s3cret-of-services"
BEARER = {"Authorization": f"Bearer {SECRET}"}
QUICK = "audit.lag_ms=400"
PAYLOAD = "the-private-payload"
MARKUP = "<u>'\"&\x1b[2J"
MISSING = "SELECT msg_id FROM message_sought WHERE state = 4 ORDER BY 1"
SEND_BACK = ("INSERT INTO message_outbox (routing_key, msg_id, payload)"
             " VALUES ('orders', CONCAT(:msg_id, '/1'), JSON_OBJECT('n', :payload.n))")


def text_of(page, section):
    found = re.search(f"<section id='{section}'>(.*?)</section>", page, re.S)
    return " ".join(html.unescape(re.sub("<[^>]*>", " ", found[1])).split()) if found else ""


class Asking(Shop):
    def setUp(self):
        super().setUp()
        (self.folder / "secret").write_text(SECRET + "\n")
        self.configure(audit=True, serve={"secret_file": "secret"})
        self.relmq("setup")

    def tearDown(self):
        for process in self._processes:
            self.assertNotIn(SECRET, process.log())

    def publish(self, numbers, exchange="", routing_key="stock"):
        self.sql("INSERT INTO message_outbox (exchange, routing_key, msg_id, payload) VALUES " + ",".join(
            f"('{exchange}', '{routing_key}', 'm{n}', '{json.dumps({'n': n, 'note': PAYLOAD})}')" for n in numbers))
        self.until_count("message_outbox WHERE status <> 1", 0)


class Pair(Asking):
    """The shop sends to the queue stock, whose handler sends a message back. Both list both services."""

    def setUp(self):
        super().setUp()
        self.stock = self.create_database(self.name + "_stock")
        self.stock.sql("CREATE TABLE effects (id SERIAL, n INT NOT NULL UNIQUE)")
        ports = {name: reserve_port(self.enterContext) for name in ("shop", "stock")}
        self.configure(serve={"port": ports["shop"], "cache": "100ms"}, services=[
            {"name": name, "url": f"http://127.0.0.1:{port}/", "timeout": "1m"} for name, port in ports.items()])
        self.entry = {"queue": "stock", "handler": {"kind": "sql", "statements": [*HANDLER["statements"], SEND_BACK]},
                      "bindings": [{"exchange": "shop", "routing_key": "order.*"}]}
        self.its = {"mysql": {"database": self.name + "_stock"}, "consumer": {"queues": [self.entry]},
                    "dlx": {"queues": []}, "serve": {"port": ports["stock"]}}
        self.call("relmq", "setup", config=self.its)
        self.its_serve = self.at_stock("relmq", "serve")
        self.until_logged(self.its_serve, "listening on")
        self.relay = self.start("relmq-publisher")

    def at_stock(self, *command):
        return self.start(*command, config=self.its, fail=QUICK)

    def until_effects(self, count):
        self.until(lambda: self.stock.number("SELECT COUNT(*) FROM effects"), count)

    def until_audited(self):
        now = self.sql("SELECT UTC_TIMESTAMP(6)")
        self.until_sql(f"SELECT accounted_at > '{now}' FROM relmq_audit WHERE service = 'stock'", 1)

    def answered(self, *arguments):
        """The output of a command that all services have answered. A busy one refuses after some seconds."""
        return self.until(lambda: "not known: service" not in (said := self.relmq(*arguments, status=(0, 1)))
                          and said)

    def purge(self):
        manage("DELETE", f"queues/{self.name}/stock/contents")


class TwoServices(Pair):
    def test_the_page_and_a_trace_cover_both(self):
        self.serve(fail=QUICK)
        self.publish([1])
        self.publish([2], "shop", "order.placed")
        self.until(lambda: "stock 1 problem, messages stand still no-consumer Queue stock has no consumer"
                   in text_of(self.get("/").text, "services"))
        self.assertIn(f"<a href='{self.config['services'][1]['url']}'>stock</a>", self.get("/").text)
        self.until(lambda: "whom shop stock 2 waiting stock Drawn" in text_of(self.get("/").text, "flows"))
        self.assertIn("now: m1 was sent", self.relmq("trace", "m1"))
        for program in "relmq-consumer", "relmq-publisher":
            self.at_stock(program)
        self.start("relmq-consumer")
        self.until_count("effects", 2)
        self.until(lambda: self.stock.number("SELECT COUNT(*) FROM message_outbox WHERE status = 1"), 2)
        trace = json.loads(self.answered("trace", "m1", "--json"))
        self.assertCountEqual([(e["msg_id"], e["event"], e.get("service")) for e in trace["events"]], [
            ("m1", "written", None), ("m1", "sent", None), ("m1", "done", "stock"),
            ("m1/1", "written", "stock"), ("m1/1", "sent", "stock"), ("m1/1", "done", None)])
        self.assertEqual(trace["events"], sorted(trace["events"], key=lambda event: event["at"]))
        self.assertEqual([(p["msg_id"], p["state"]) for p in trace["now"]], [("m1/1", "done"), ("m1", "done")])
        self.assertEqual(trace["messages"], 2)
        self.until(lambda: "consumer stock · at stock" in text_of(self.get("/trace?id=m1").text, "now"))
        self.until(lambda: "stock orders 0 waiting shop" in text_of(self.get("/").text, "flows"))
        self.stock.sql("DELETE FROM message_outbox")
        self.sql("DELETE FROM message_outbox; DELETE FROM message_inbox")
        self.assertRegex(self.answered("trace", "m1"), r"\nnow: m1 \(stock\) at stock was done .*\n$")
        self.assertEqual(self.relmq("trace", "nothing", status=1).count("now: "), 1)

    def test_the_audit_names_what_the_other_service_lacks_and_resend_sends_only_that(self):
        consumer = self.at_stock("relmq-consumer")
        self.serve(fail=QUICK)
        self.until_audited()
        self.until_audited()  # the binding is now older than the audit's lag
        self.publish([1])
        self.publish([2], "shop", "order.placed")
        self.until_effects(2)
        self.stop(consumer)
        self.publish(range(1000, 3100))
        self.publish([3], "shop", "order.placed")
        self.purge()
        self.at_stock("relmq-consumer")
        self.publish([4])
        self.until_sql("SELECT missing FROM relmq_audit WHERE service = 'stock'", 2101)
        problem = self.problem("messages-missing")
        self.assertIn("sent to stock have not arrived: at service stock, 2101 missing", problem["sentence"])
        self.assertEqual(problem["command"], f"relmq resend --missing --queue stock --config {self.file}")
        self.assertIn("stock at service stock: 2101 missing", self.relmq("status"))
        self.until(lambda: self.metrics().get('audit_missing_messages{queue="stock"}'), 2101)
        self.until(lambda: "Sent to stock: 2101 missing" in self.get("/").text)
        self.until_effects(3)

        self.stop(self.its_serve)
        said = self.relmq("resend", "--yes", status=1)
        self.assertIn("sends 0 message(s) again", said)
        self.assertIn("not known: service stock does not answer", said)
        self.until_logged(self.at_stock("relmq", "serve"), "listening on")
        self.assertIn("2101 of 2104 sent message(s) have not taken effect", self.answered("resend"))
        self.answered("resend", "--yes")
        self.until_sql("SELECT SUM(missing) FROM relmq_audit", 0)
        self.until_effects(2104)


class Faults(Pair):
    def test_a_backlog_and_a_service_that_is_away_are_no_loss_but_its_restore_is(self):
        self.sql("CREATE TABLE alarms (msg_id VARBINARY(255)); CREATE TRIGGER alarm AFTER INSERT ON message_sought"
                 " FOR EACH ROW INSERT INTO alarms SELECT NEW.msg_id FROM DUAL WHERE NEW.state = 4")
        self.entry["rate"] = 40
        self.its["consumer"]["prefetch"] = 10
        self.its["audit"] = False
        self.at_stock("relmq-publisher")
        self.at_stock("relmq-consumer")
        self.serve(fail=QUICK)
        self.until_audited()
        self.publish(range(200))
        self.until(lambda: self.stock.number("SELECT COUNT(*) FROM effects") >= 120)
        self.stop(self.its_serve)
        self.assertIn("not known: service stock does not answer", self.relmq("audit", status=1, fail=QUICK))
        self.until_effects(200)
        self.at_stock("relmq", "serve")
        self.until_audited()
        self.assertEqual(self.count("alarms"), 0)
        self.stock.sql("DELETE FROM message_inbox WHERE msg_id = 'm7'")
        self.call("relmq", "restored", config=self.its)
        self.until_sql(MISSING, "m7")
        self.assertIn("acknowledged: 1 message(s)", self.relmq("acknowledge", "--queue", "stock"))
        self.until_audited()
        self.assertEqual(self.sql(MISSING), "")

    def test_a_parked_message_is_missing_only_after_a_purge_of_the_parking_queue(self):
        self.stock.sql("INSERT INTO effects (n) VALUES (1)")
        self.entry["max_attempts"] = 1
        self.at_stock("relmq-consumer")
        self.serve(fail=QUICK)
        self.until_audited()
        self.publish([1])
        self.until_sql("SELECT msg_id, state FROM message_sought", "m1 0")
        self.until(lambda: "0 waiting · 1 parked stock" in text_of(self.get("/").text, "flows"))
        self.assertIn("0 of 1 sent", self.answered("resend"))
        self.stock.sql("DELETE FROM effects")
        manage("DELETE", f"queues/{self.name}/stock.parked/contents")
        self.until_sql(MISSING, "m1")
        self.answered("resend", "--yes")
        self.until_effects(1)

    def hold_one(self):
        self.stock.sql("INSERT INTO effects (n) VALUES (1)")
        self.entry |= {"on_retry": "hold_key", "tiers": ["1h"], "max_attempts": 2}
        self.call("relmq", "setup", config=self.its)
        self.at_stock("relmq-consumer")
        self.serve(fail=QUICK)
        self.until_audited()
        self.sql("INSERT INTO message_outbox (routing_key, msg_id, business_key, payload)"
                 """ VALUES ('stock', 'm1', 'k', '{"n": 1}')""")
        self.until_sql("SELECT msg_id, state FROM message_sought", "m1 0")

    def test_a_held_message_that_a_restore_of_the_other_service_has_taken_is_named(self):
        self.hold_one()
        self.sql("UPDATE message_sought SET due_at = NOW() + INTERVAL 1 HOUR")  # the cursor meets it first
        self.stock.sql("BEGIN; DELETE FROM message_deferred; DELETE FROM message_failure; DELETE FROM message_inbox;"
                       "INSERT INTO relmq_loss (noticed_at, evidence) VALUES (UTC_TIMESTAMP(6), ''); COMMIT")
        self.until_sql(MISSING, "m1")

    def test_a_message_that_the_other_service_holds_is_followed_until_it_is_lost(self):
        self.hold_one()
        self.stock.sql("UPDATE message_deferred SET next_attempt_at = NOW()")
        self.until(lambda: "0 waiting · 1 parked stock" in text_of(self.get("/").text, "flows"))
        manage("DELETE", f"queues/{self.name}/stock.parked/contents")
        self.until_sql(MISSING, "m1")

    def test_a_message_may_be_parked_in_place_of_those_that_another_program_took(self):
        self.stock.sql("INSERT INTO effects (n) VALUES (1), (2)")
        self.entry["max_attempts"] = 1
        consumer = self.at_stock("relmq-consumer")
        self.serve(fail=QUICK)
        self.until_audited()
        self.publish([1, 2])
        self.until(lambda: "0 waiting · 2 parked stock" in text_of(self.get("/").text, "flows"))
        self.stop(consumer)
        manage("DELETE", f"queues/{self.name}/stock.parked/contents")
        self.sql("INSERT INTO message_outbox (routing_key, msg_id, payload, properties)"
                 " VALUES ('stock', 'm3', '{}', JSON_OBJECT('expiration', 1))")
        self.until(lambda: "0 waiting · 1 parked stock" in text_of(self.get("/").text, "flows"))
        self.sql("UPDATE message_outbox SET properties = NULL")  # as if a policy had made it expire
        self.at_stock("relmq-consumer")
        self.until(lambda: "another program has taken" in self.relmq("audit", status=1, fail=QUICK)
                   or self.sql(MISSING))
        self.assertEqual(self.sql(MISSING), "")

    def test_resend_leaves_alone_what_the_other_service_has_replayed_to_another_queue(self):
        self.stock.sql("INSERT INTO effects (n) VALUES (1)")
        self.entry["max_attempts"] = 1
        manage("PUT", f"queues/{self.name}/elsewhere", {"durable": True})
        self.at_stock("relmq-consumer")
        self.serve()
        self.publish([1])
        self.until(lambda: "0 waiting · 1 parked stock" in text_of(self.get("/").text, "flows"))
        self.call("relmq", "parked", "replay", "--to", "queue:elsewhere", "--yes", config=self.its)
        self.assertIn("1 are left alone: they may have been replayed to another queue", self.answered("resend"))

    def test_resend_leaves_alone_what_the_other_service_may_do_twice(self):
        consumer = self.at_stock("relmq-consumer")
        self.serve()
        self.until_logged(consumer, "consuming")
        self.stop(consumer)
        self.publish([1, 2, 3])
        self.purge()
        self.sql("UPDATE message_outbox SET created_at = NOW() - INTERVAL 1 YEAR WHERE msg_id = 'm1'")
        self.stock.sql("INSERT INTO message_inbox (consumer, msg_id, state, processed_at)"
                       " VALUES ('former', 'm2', 1, NOW(6))")
        said = self.answered("resend")
        for line in "m3\n1 of 1 ", "1 are left alone: the inbox may have forgotten", "1 have taken effect under":
            self.assertIn(line, said)

    def test_resend_all_goes_by_the_retention_of_the_other_service(self):
        self.its["consumer"] |= {"inbox_retention": "2d", "parking_age": "0s"}
        consumer = self.at_stock("relmq-consumer")
        self.serve()
        self.until_logged(consumer, "consuming")
        self.stop(consumer)
        self.publish([1, 2])
        self.publish([3, 4], "shop", "order.placed")
        self.sql("UPDATE message_outbox SET created_at = NOW() - INTERVAL 3 DAY WHERE msg_id IN ('m1', 'm3')")
        everything = "resend", "--all", "--since", "1h"
        self.assertRegex(self.answered(*everything), r"\Am2\nm4\n(.*\n)*.*sends 2 ")

        self.stop(self.its_serve)
        self.assertRegex(self.relmq(*everything, "--yes", status=1), "4 are left alone: their service(.*\n)*.*sends 0 ")

    def test_resend_judges_an_event_for_each_queue_by_itself(self):
        """Both queues lack the events, but stock has done one under a former name."""
        self.configure(consumer={"queues": [{"queue": "orders", "handler": HANDLER,
                                             "bindings": self.entry["bindings"]}]})
        self.relmq("setup")
        self.publish([1, 2], "shop", "order.placed")
        self.stock.sql("INSERT INTO message_inbox (consumer, msg_id, state, processed_at)"
                       " VALUES ('former', 'm2', 1, NOW(6))")
        self.serve()
        said = self.answered("resend")
        for line in "1 have taken effect under", "sends 3 message(s) again, 2 to orders, 1 to stock":
            self.assertIn(line, said)
        self.stop(self.its_serve)
        self.assertIn("sends 2 message(s) again", self.relmq("resend", "--queue", "orders", "--yes"))

    def test_a_loss_is_named_and_repaired_after_the_other_service_has_renamed_its_queue(self):
        self.stock.sql("UPDATE relmq_binding SET recorded_at = NOW() - INTERVAL 1 HOUR")
        consumer = self.at_stock("relmq-consumer")
        self.serve(fail=QUICK)
        self.until_audited()
        self.publish([1])
        self.until_effects(1)
        self.stop(consumer, self.its_serve)
        self.publish([2])
        self.publish([3], "shop", "order.placed")
        self.purge()
        self.publish([4])
        self.entry |= {"queue": "stock2", "name": "stock"}
        self.call("relmq", "setup", config=self.its)
        self.call("relmq", "queue", "retire", "stock", "--to", "stock2", "--yes", config=self.its)
        self.at_stock("relmq", "serve")
        self.at_stock("relmq-consumer")
        self.until_sql("SELECT queue, missing FROM relmq_audit WHERE service = 'stock'", "stock2 2")
        self.assertEqual(self.sql(MISSING), "m2\nm3")
        self.assertIn("sends 2 message(s) again, 2 to stock2", self.answered("resend", "--yes"))
        self.until_effects(4)

    def test_an_event_that_the_relay_drops_for_a_lost_binding_is_named(self):
        """The relay does not know the bindings of the other database. Nobody subscribes to the second event."""
        self.until_logged(self.relay, "connected to")
        self.stop(self.relay)
        self.start("relmq-publisher", config={"publisher": {"unroutable": {"default": "drop"}}})
        self.at_stock("relmq-consumer")
        self.stock.sql("UPDATE relmq_binding SET recorded_at = NOW() - INTERVAL 1 HOUR")
        self.serve(fail=QUICK)
        self.until_audited()
        binding = f"bindings/{self.name}/e/shop/q/stock"
        manage("DELETE", f"{binding}/{manage('GET', binding)[0]['properties_key']}")
        self.publish([1], "shop", "order.placed")
        self.publish([2], "shop", "user.added")
        self.until_audited()
        self.assertEqual(self.sql(MISSING), "m1")
        self.call("relmq", "setup", config=self.its)
        self.answered("resend", "--yes")
        self.until_effects(1)

    def test_two_services_with_one_database_do_not_take_its_queue_from_each_other(self):
        port = reserve_port(self.enterContext)
        self.its["serve"]["port"] = port
        self.until_logged(self.at_stock("relmq", "serve"), "listening on")
        self.configure(services=[*self.config["services"],
                                 {"name": "twin", "url": f"http://127.0.0.1:{port}", "timeout": "1m"}])
        self.serve(fail=QUICK)
        self.until_count("relmq_audit WHERE inbox = 'stock'", 1)
        self.publish([1])
        self.purge()
        self.at_stock("relmq-consumer")
        self.until_sql(MISSING, "m1")


class Secret(Asking):
    def test_the_secret_opens_three_routes_and_no_page(self):
        self.send([1], body=PAYLOAD)
        self.consume_until("message_failure", 1)
        self.serve_actions()
        for path in "status", "trace?id=m1", "queue?name=orders", "queue?name=orders&ids=6d31.":
            answer = self.get(f"/v1/{path}", **BEARER)
            self.assertEqual(json.loads(answer.text)["version"], 1)
            self.assertNotIn(PAYLOAD, answer.text)
            self.assertIsNone(answer.getheader("Set-Cookie"))
        for path in "parked", "../parked", "status/", "":
            self.assertEqual(self.get(f"/v1/{path}", **BEARER).status, 404)
        for form in ("", "name=other", "name=orders&ids=6", "name=orders&ids=zz.", "name=orders&ids=" + "61." * 2001,
                     f"name=orders&ids={'61' * 256}.", f"name={'q' * 256}&ids=61."):
            self.assertEqual(self.get("/v1/queue", "POST", form, **BEARER).status, 400, form[:40])
        self.assertEqual(self.get("/v1/trace", **BEARER).status, 400)
        self.assertEqual(self.get("/v1/status", "DELETE", **BEARER).status, 400)
        self.assertEqual(self.get("/v1/status", **LOGIN).status, 403)
        for path in "/", "/trace?id=m1", "/parked", "/message?id=m1":
            self.assertEqual(self.get(path, **BEARER).status, 401)
        self.assertEqual(self.get("/act", "POST", "", **BEARER).status, 401)
        self.assertNotIn(SECRET, self.page("/") + self.relmq("--show-config"))

    @quick
    def test_wrong_secrets_are_throttled_and_lock_no_person_out(self):
        server = self.serve_actions()
        guesses = itertools.count()
        self.until(lambda: self.get("/v1/status", Authorization=f"Bearer {next(guesses)}").status == 429
                   and self.get("/v1/status", **BEARER).status == 429)
        self.assertEqual(self.get("/", **LOGIN).status, 200)
        self.until_logged(server, "127.0.0.1 has sent a wrong secret")

    def test_mistakes_in_the_configuration_are_named(self):
        def refusal(**keys):
            said = self.call("relmq", "status", config=keys, status=2)
            self.assertNotIn(SECRET, said)
            return said

        self.serve(secret_file="")
        one = {"name": "a", "url": f"http://127.0.0.1:{self.port}"}
        (self.folder / "short").write_text("sesame")
        self.assertIn("services[0].url", refusal(services=[one | {"url": f"http://a:{SECRET}@127.0.0.1:{self.port}"}]))
        self.assertIn("services[0].url", refusal(services=[one | {"url": "stock"}]))
        self.assertIn("services[1]: has the name", refusal(services=[one, one]))
        self.assertIn("a secret does not belong here", refusal(services=[one | {"secret": SECRET}]))
        self.assertIn("at least 16", refusal(services=[one | {"secret_file": "short"}]))
        self.assertIn("also the password", refusal(serve={"secret_file": "secret", "password_file": "secret"}))
        for keys, cause in ({}, "is not asked"), ({"secret_file": "secret", "timeout": "1m"}, "answers no services"):
            self.assertIn(cause, self.call("relmq", "trace", "m1", config={"services": [one | keys]}, status=1))


class Played(http.server.BaseHTTPRequestHandler):
    """The first part of the path says how to answer."""

    def log_message(self, *_):
        pass

    def reply(self, status, body, **headers):
        self.send_response(status)
        for name, value in headers.items():
            self.send_header(name, value)
        self.end_headers()
        self.wfile.write(body.encode() if isinstance(body, str) else json.dumps({"version": 1} | body).encode())

    def endless(self, start, piece):
        self.wfile.write(start)
        for _ in range((1 << 30) // len(piece)):
            self.wfile.write(piece)

    def do_GET(self):
        self.rfile.read(int(self.headers.get("Content-Length", 0)))
        how = self.path.split("/")[1]
        self.server.asked.add(how)
        with contextlib.suppress(OSError):
            {"slow": lambda: self.server.over.wait(10 * SOON_S),
             "other": lambda: self.reply(404, "no such page"),
             "nonsense": lambda: self.reply(200, "<html>"),
             "shape": lambda: self.reply(200, {}),
             "newer": lambda: self.reply(200, {"version": 2}),
             "values": lambda: self.reply(200, {"more": [{}] * 200_000}),
             "echo": lambda: self.reply(500, self.headers["Authorization"]),
             "moved": lambda: self.reply(302, "", Location=f"{self.server.url}/target/"),
             "huge": lambda: self.endless(b"HTTP/1.0 200 OK\r\n\r\n", b" " * 65536),
             "headers": lambda: self.endless(b"HTTP/1.0 200 OK\r\n", b"X: " + b"x" * 1000 + b"\r\n"),
             "markup": lambda: self.reply(200, self.server.answer)}[how]()

    do_POST = do_GET


CAUSES = {"down": "does not answer: ", "slow": "does not answer within 200ms", "other": "answers HTTP 404: its url is",
          "nonsense": "answers with no JSON", "shape": "answers with JSON whose", "values": "answers with no JSON",
          "newer": 'answers with JSON whose "version"', "echo": "answers HTTP 500, and quotes the secret",
          "moved": "answers HTTP 302", "huge": "answers with more than 1 MiB", "headers": "answers with more than 64"}


class BadAnswers(Asking):
    def setUp(self):
        super().setUp()
        self.played = self.http_server(Played)
        self.played.asked, self.played.over = set(), threading.Event()
        self.addCleanup(self.played.over.set)

    def service(self, how, timeout="1m"):
        base = f"http://127.0.0.1:{self.dead_port}" if how == "down" else self.played.url
        return {"name": how, "url": f"{base}/{how}", "timeout": timeout}

    def test_each_gives_not_known_with_its_cause(self):
        self.configure(services=[self.service(how, "200ms" if how == "slow" else "1m") for how in CAUSES])
        self.write([1])
        server = self.serve()
        for said in self.relmq("trace", "m1"), self.relmq("audit", status=1, fail=QUICK):
            for how, cause in CAUSES.items():
                self.assertIn(f"not known: service {how} {cause}", said)
            self.assertNotIn(SECRET, said)
        for how, cause in CAUSES.items():
            self.until(lambda: f"{how} not known The service {cause}" in text_of(self.get("/").text, "services"))
        self.assertNotIn("target", self.played.asked)
        peak_kb = int(re.search(r"VmHWM:\s*(\d+)", Path(f"/proc/{server.pid}/status").read_text())[1])
        self.assertLess(peak_kb, 900_000)

    def test_a_silent_service_delays_nothing_else(self):
        """Its time-out is longer than the test waits for anything."""
        self.configure(services=[self.service("slow"), self.service("other")])
        self.start("relmq-consumer")
        server = self.serve(fail=QUICK)
        self.until(lambda: "slow" in self.played.asked)
        self.until(lambda: "its url is not that of relmq serve" in self.get("/").text)
        self.until_count("relmq_audit WHERE accounted_at IS NOT NULL", 1)
        self.assertEqual(self.get("/v1/trace?id=m1", **BEARER).status, 200)
        self.stop(server)

    def test_its_text_stays_text(self):
        words = dict.fromkeys(("name", "sentence", "queue", "exchange", "routing_key", "event", "state", "msg_id",
                               "consumer", "text", "command", "saga", "database", "place", "inbox", "obstacle"), MARKUP)
        flags = dict.fromkeys(("stands_still", "all_known", "all_queues", "more", "more_unsent", "none_ready",
                               "begins_anew", "has_unrecorded", "any_key", "certain", "parking_empty"), False)
        numbers = dict.fromkeys(("waiting", "parked", "unsent", "at_us", "problem_count", "now_us", "since_us",
                                 "redirected_us"), 1)
        item = words | flags | numbers | {"pattern": "#", "mark_us": 0, "forgotten_us": 0, "restored_us": 0}
        self.played.answer = item | {"vhost": self.name, "notes": [MARKUP]} | dict.fromkeys(
            ("problems", "queues", "bindings", "sends", "events", "now"), [item])
        self.configure(services=[self.service("markup")])
        self.serve(cache="0s")
        self.until(lambda: re.search("Sent to &#60;u.*: not known: &#60;u", self.get("/").text))
        for path in "/", "/trace?id=m1":
            page = self.get(path).text
            self.assertGreater(page.count("&#60;u&#62;"), 4)
            self.assertNotRegex(page, "<u>|\x1b")
        for command in ["trace", "m1"], ["status"], ["audit"]:
            said = self.relmq(*command, status=(0, 1), fail=QUICK)
            self.assertIn("<u>", said)
            self.assertNotIn("\x1b", said)
