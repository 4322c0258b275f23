"""Alerts for each service. Alertmanager is the real one. The others are mocks that apply the rules of their manuals."""

import base64
import hmac
import json
import random
import time
import urllib.request
from http.server import BaseHTTPRequestHandler
from urllib.parse import parse_qs, urlsplit

from tests.rig import Case, free_port

SECRET, TOKEN = "SECabcdef0123456789abcdef0123456", "token7f3a9c"
DIRECT = urllib.request.build_opener(urllib.request.ProxyHandler({}))
MARKUP = '<!channel> *a* <at user_id="all">订单</at> & [x](y)'


def signature(key, text):
    return base64.b64encode(hmac.digest(key.encode(), text.encode(), "sha256")).decode()


# Each service gives (status, answer, the text that people see).

def slack(body, _):
    assert body["mrkdwn"] is False and "<" not in body["text"]
    return 200, "ok", body["text"].replace("&lt;", "<").replace("&gt;", ">").replace("&amp;", "&")


def teams(body, _):
    attachment, = body["attachments"]
    assert (body["type"], attachment["contentType"]) == ("message", "application/vnd.microsoft.card.adaptive")
    assert attachment["content"]["type"] == "AdaptiveCard"
    return 202, "", "\n".join(block["inlines"][0]["text"] for block in attachment["content"]["body"])


def pagerduty(body, _):
    if body["routing_key"] != SECRET:
        return 400, {"status": "invalid event", "errors": [f"'{body['routing_key']}' is no routing key"]}, None
    assert len(body["dedup_key"]) <= 255
    text = "RESOLVED"
    if body["event_action"] != "resolve":
        payload = body["payload"]
        assert body["event_action"] == "trigger" and payload["source"] and len(payload["summary"]) <= 1024
        assert payload["severity"] in ("critical", "error", "warning", "info")
        text = payload["summary"]
    return 202, {"status": "success", "message": "Event processed", "dedup_key": body["dedup_key"]}, text


def dingtalk(body, query):
    stamp = query.get("timestamp", ["0"])[0]
    if abs(int(stamp) / 1000 - time.time()) > 3600 or query["sign"] != [signature(SECRET, f"{stamp}\n{SECRET}")]:
        return 200, {"errcode": 310000, "errmsg": "sign not match"}, None
    assert body["msgtype"] == "text" and query["access_token"] == [TOKEN]
    return 200, {"errcode": 0, "errmsg": "ok"}, body["text"]["content"]


def wecom(body, _):
    if body.get("msgtype") != "text":
        return 200, {"errcode": 40008, "errmsg": "invalid message type"}, None
    assert len(body["text"]["content"].encode()) <= 2048 and "<@" not in body["text"]["content"]
    return 200, {"errcode": 0, "errmsg": "ok"}, body["text"]["content"]


def feishu(body, _):
    stamp = body.get("timestamp", "0")
    if abs(int(stamp) - time.time()) > 3600 or body["sign"] != signature(f"{stamp}\n{SECRET}", ""):
        return 200, {"code": 19021, "data": {}, "msg": "sign match fail"}, None
    (element,), = body["content"]["post"]["zh_cn"]["content"]
    assert (body["msg_type"], element["tag"]) == ("post", "text")
    return 200, {"code": 0, "data": {}, "msg": "success"}, element["text"]


class Request(BaseHTTPRequestHandler):
    def do_POST(self):
        body = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        status, answer, text = self.server.service(body, parse_qs(urlsplit(self.path).query))
        self.server.bodies.append(body)
        self.server.shown += [text] if text is not None else []
        answer = (answer if isinstance(answer, str) else json.dumps(answer)).encode()
        self.send_response(status)
        if status == 429:
            self.send_header("Retry-After", "1.5")
        self.send_header("Content-Length", str(len(answer)))
        self.end_headers()
        self.wfile.write(answer)

    def log_message(self, *_):
        pass


class Mock(Case):
    def setUp(self):
        super().setUp()
        self.env["no_proxy"] = "*"
        self.configure(dlx={"queues": [{"queue": "orders"}]})
        self.web = self.http_server(Request)
        self.configure(alerts={"url": f"{self.web.url}/send?access_token={TOKEN}",
                               "secret_file": "secret"})

    def use(self, service, name=None, secret=SECRET):
        self.web.service, self.web.bodies, self.web.shown = service, [], []
        (self.folder / "secret").write_text(secret + "\r\n")
        self.configure(alerts={"format": name or service.__name__})


class Keys(Mock):
    """What PagerDuty shows."""

    def setUp(self):
        super().setUp()
        self.use(pagerduty)
        self.configure(alerts={"after": "0s", "interval": "50ms"})
        self.call("relmq", "migrate")

    def open_alerts(self, name):
        shown = {}
        for body in list(self.web.bodies):
            shown[body["dedup_key"]] = body["event_action"] == "trigger" and body["payload"]["class"] == name
        return {key for key, is_open in shown.items() if is_open}

    def test_two_databases_with_one_name_have_two_alerts(self):
        self.serve()
        self.until(lambda: len(self.open_alerts("queue-missing")), 1)
        self.assertRegex(self.sql("SELECT place FROM relmq_problem WHERE name = 'queue-missing'"), f"^{self.name}@")

        with_dead_database = {"mysql": {"port": self.dead_port}, "serve": {"port": 0}}
        self.start("relmq", "serve", config=with_dead_database)
        self.until(lambda: len(self.open_alerts("queue-missing")), 2)

    def expect_closing(self, place):
        """The ticket was opened with this place, and so under another key than a new ticket would have."""
        self.sql("INSERT INTO relmq_problem SET id = 't', name = 'queue-missing', subject = 'orders', sentence = 's',"
                 " command = '', since = UTC_TIMESTAMP(), first_yes_at = UTC_TIMESTAMP(),"
                 " last_yes_at = UTC_TIMESTAMP(), opened_at = UTC_TIMESTAMP(), url_told = 0, place = %s", place)
        self.serve()
        self.until(lambda: len(self.open_alerts("queue-missing")), 1)
        self.call("relmq-test-declare")
        self.until(lambda: self.open_alerts("queue-missing"), set())

    def test_an_alert_from_before_a_failover_is_closed(self):
        self.expect_closing("shop@former.12345678")


class Mocked(Mock):
    servers = ()

    def test_each_service_shows_the_opening_and_the_closing(self):
        self.configure(mysql={"database": MARKUP})
        for service in slack, teams, dingtalk, wecom, feishu, pagerduty:
            with self.subTest(service.__name__):
                self.use(service)
                self.call("relmq", "test-alert")
                self.call("relmq", "test-alert", "--close")
                self.assertEqual([text.split()[0] for text in self.web.shown], ["PROBLEM", "RESOLVED"])
                if service is not pagerduty:
                    self.assertIn("\nRun: relmq test-alert --close --config /", self.web.shown[0])
                    self.assertTrue(all(text.endswith("relmq, database " + MARKUP) for text in self.web.shown))
        self.configure(mysql={"database": "another"})
        self.call("relmq", "test-alert")
        self.configure(alerts={"installation": "staging"})
        self.call("relmq", "test-alert")
        opened, closed, another, staging = (body["dedup_key"] for body in self.web.bodies)
        self.assertEqual((closed, len({opened, another, staging})), (opened, 3))
        for name in "json", "alertmanager", "slack":
            self.use(lambda *_: (200, "", None), name)
            self.call("relmq", "test-alert")
            self.assertRegex(json.dumps(self.web.bodies), '"installation": "staging"|relmq, staging, database')

    def test_a_wrong_secret_is_refused_and_not_quoted(self):
        for service, reason in [(dingtalk, "200: sign not match"), (feishu, "200: sign match fail"),
                                (pagerduty, "400: '***' is no routing key")]:
            self.use(service, secret="wrongsecret")
            self.assertIn(reason, self.capture("relmq", "test-alert", status=1).stderr)

    def test_a_refusal_inside_a_success_is_a_refusal(self):
        page = "<html>Please log in</html>"
        for name, answer, reason in [
                ("slack", {"ok": False, "error": "channel_not_found"}, ": channel_not_found;"),
                ("teams", "Microsoft Teams endpoint returned HTTP error 429\nmore", "HTTP error 429;"),
                ("dingtalk", {"errcode": 300005, "errmsg": f"no {TOKEN}\x1b[0m"}, ": no *** [0m;"),
                ("feishu", {"code": 11232, "StatusCode": 0, "msg": "订" * 500}, "订;"),
                ("feishu", "", "status 200;"), ("dingtalk", "x" * 100000, "too long"),
                ("json", {"errcode": 40008, "errmsg": "invalid message type"}, ": invalid message type;"),
                ("json", '\n{"errcode": "93000"}', "status 200;"), ("slack", {"errcode": 40008}, "status 200;"),
                ("json", {"ok": False, "description": "chat not found"}, ": chat not found;"),
                ("json", {"errcode": "invalid_token"}, "status 200;"),
                ("json", {"success": False}, "status 200;"), ("slack", page, "status 200;"),
                ("json", "Microsoft Teams endpoint returned HTTP error 413", "HTTP error 413;"),
                ("pagerduty", page, "status 200;"), ("alertmanager", page, "status 200;")]:
            self.use(lambda *_: (200, answer, None), name)
            said = self.capture("relmq", "test-alert", status=1).stderr
            self.assertEqual((reason in said, said.count("\n"), TOKEN in said), (True, 1, False), said)
        for name, answer in [("teams", "1"), ("feishu", {"StatusCode": 0}), ("json", {"errcode": 0}),
                             *[("json", {"errcode": word}) for word in ("", "0", "200", "OK", "success", None)],
                             ("json", {"errcode": 200, "code": 1}), ("json", "{" * 100000), ("json", page)]:
            self.use(lambda *_: (200, answer, None), name)
            self.call("relmq", "test-alert")

    def test_serve_sends_a_refused_alert_again_and_a_command_gets_relmqs_own(self):
        self.use(lambda *_: (200, {"errcode": 130101, "errmsg": "send too fast"}, None), "dingtalk")
        self.configure(alerts={"after": "0s", "interval": "50ms", "retry_delay": "50ms",
                               "command": ["sh", "-c", "cat >> told"]})
        process = self.serve()
        self.until_logged(process, "send too fast")
        self.web.service = dingtalk
        self.until(lambda: len(self.web.shown) == 2)
        self.assertEqual({text.split()[1] for text in self.web.shown}, {"database-down:", "broker-down:"})
        told = self.folder / "told"
        self.until(lambda: told.exists() and told.read_text().count('{"event":"opened"') == 2)
        self.assertNotRegex(process.log(), f"{SECRET}|{TOKEN}")

    def test_what_cannot_work_is_named(self):
        self.use(pagerduty, secret="")
        for arguments in ["--check-config"], ["serve"], ["test-alert"]:
            self.assertIn("alerts.secret_file", self.capture("relmq", *arguments, status=2).stderr)
        self.configure(alerts={"url": ""})
        self.assertIn("no recipient", self.capture("relmq", "test-alert", status=2).stderr)


class Burst(Mock):
    def test_two_instances_send_one_message_after_the_pause_that_is_asked_for(self):
        times = []

        def limited(body, query):
            times.append(time.monotonic())
            return slack(body, query) if len(times) > 1 else (429, "rate_limited", None)

        self.use(limited, "slack")
        self.configure(alerts={"after": "0s", "interval": "10m", "retry_delay": "1h"},
                       dlx={"queues": [{"queue": f"q{n}"} for n in range(21)]})
        self.call("relmq", "migrate")
        self.serve()
        self.until(lambda: times)
        self.serve()
        self.until_sql("SELECT DISTINCT url_told FROM relmq_problem", "1")
        self.assertEqual([text.count("PROBLEM queue-missing") for text in self.web.shown], [21])
        self.assertGreater(times[1] - times[0], 1.4)

    def test_status_tells_of_refused_alerts_until_they_arrive_whole(self):
        self.use(wecom, "json")
        self.configure(alerts={"after": "0s", "interval": "100ms", "retry_delay": "200ms", "timeout": "1s"},
                       dlx={"queues": [{"queue": f"<@all>{n}" + "x" * 150} for n in range(5)]})
        self.call("relmq", "migrate")
        process = self.serve()
        self.until_sql("SELECT COUNT(*) FROM relmq_problem WHERE name = 'alert-undelivered'", "1")
        no_address = {"alerts": {"url": ""}}  # as for a person who may not read it
        self.until(lambda: "alerts.url has not accepted 5 alert(s)" in self.call(
            "relmq", "status", "--problems", config=no_address, status=1))
        self.stop(process)
        self.use(wecom)
        self.serve()
        self.until(lambda: "".join(self.web.shown).count("PROBLEM queue-missing"), 5)
        self.assertTrue(all(text.endswith(self.name) for text in self.web.shown))
        self.until(lambda: "alert-undelivered" not in self.call("relmq", "status", "--problems", status=1))

    def test_a_pager_gets_each_alert_alone_at_its_pace(self):
        times = []
        self.use(lambda *request: times.append(time.monotonic()) or pagerduty(*request), "pagerduty")
        self.configure(alerts={"after": "0s", "interval": "10m"}, dlx={"queues": [{"queue": q} for q in "abc"]})
        self.call("relmq", "migrate")
        self.serve()
        self.until(lambda: len(times) >= 3)
        self.assertGreater(times[2] - times[0], 0.9)


class Alertmanager(Case):
    def setUp(self):
        super().setUp()
        self.env["no_proxy"] = "*"
        self.configure(dlx={"queues": [{"queue": "orders"}]})
        self.address = f"127.0.0.1:{free_port()}"
        (self.folder / "am.yml").write_text('{"route": {"receiver": "none"}, "receivers": [{"name": "none"}]}')
        self.configure(alerts={"url": f"http://{self.address}/api/v2/alerts", "format": "alertmanager",
                               "after": "0s", "interval": "100ms", "retry_delay": "200ms"})

    def alertmanager(self, address=None):
        address = address or self.address
        process = self.start("prometheus-alertmanager", "--config.file=am.yml", "--storage.path=am" + address[-5:],
                             "--cluster.listen-address=", "--web.listen-address=" + address, "--log.level=error")
        self.until(lambda: self.firing(address) is not None)
        return process

    def firing(self, address=None):
        try:
            with DIRECT.open(f"http://{address or self.address}/api/v2/alerts") as answer:
                return {alert["labels"]["alertname"]: alert["labels"] for alert in json.load(answer)}
        except OSError:
            return None

    def test_an_alert_fires_survives_a_restart_and_ends(self):
        first = self.alertmanager()
        self.call("relmq", "test-alert")
        self.assertEqual(list(self.firing()), ["test-alert"])
        self.call("relmq", "test-alert", "--close")
        self.assertEqual(self.firing(), {})
        self.call("relmq", "migrate")
        self.serve()
        labels = {"alertname": "queue-missing", "subject": "orders", "job": "relmq", "database": self.name,
                  "severity": "critical",
                  "place": self.until(lambda: self.sql("SELECT place FROM relmq_problem WHERE name = 'queue-missing'"))}
        self.until(lambda: self.firing() == {"queue-missing": labels})
        first.kill()
        first.wait()
        self.alertmanager()
        self.until(lambda: self.firing() == {"queue-missing": labels})
        self.call("relmq-test-declare")
        self.until_sql("SELECT url_told FROM relmq_problem WHERE name = 'queue-missing'", "2")
        self.assertNotIn("queue-missing", self.firing())

    def gateway(self, choose):
        """A proxy that passes each alert to the address that choose() gives, or answers 502."""
        def forward(body, _):
            address = choose()
            if address is not None:
                DIRECT.open(urllib.request.Request(f"http://{address}/api/v2/alerts", json.dumps(body).encode(),
                                                   {"Content-Type": "application/json"})).close()
            return 200 if address else 502, "", None

        web = self.http_server(Request)
        web.service, web.bodies, web.shown = forward, [], []
        return web

    def two_members(self):
        members = self.address, f"127.0.0.1:{free_port()}"
        for address in members:
            self.alertmanager(address)
        self.call("relmq", "migrate")
        return members, lambda: ["queue-missing" in self.firing(address) for address in members]

    def test_closings_are_repeated_for_a_while_and_so_pass_a_load_balancer(self):
        members, fire = self.two_members()
        # On a slow machine each round sends both alerts, and strict turns would always give the closing to one member.
        chance = random.Random(1)
        self.configure(alerts={"url": self.gateway(lambda: chance.choice(members)).url})
        first = self.serve()
        self.until(fire, [True, True])
        self.call("relmq-test-declare")
        self.until(fire, [False, False])
        self.stop(first)
        state = "SELECT url_told, url_after IS NULL FROM relmq_problem WHERE name = 'queue-missing'"
        self.assertEqual(self.sql(state), "2 0")
        self.env["RELMQ_FAIL"] = "alerts.closings_for_ms=500"
        self.serve()
        self.until_sql(state, "2 1")

    def test_each_member_is_addressed_and_one_that_is_cut_off_gets_the_closing_later(self):
        members, fire = self.two_members()
        route = [members[1]]
        self.configure(alerts={"url": f"{self.gateway(lambda: route[0]).url}  http://{members[0]}/api/v2/alerts",
                               "timeout": "2s"})
        self.env["RELMQ_FAIL"] = "alerts.closings_for_ms=1"
        self.serve()
        self.until(fire, [True, True])
        route[0] = None
        self.assertIn("address 1 of 2: answered with HTTP status 502", self.call("relmq", "test-alert", status=1))
        self.call("relmq-test-declare")
        self.until(lambda: "alert-undelivered" in self.firing())
        self.assertEqual(fire(), [False, True])
        route[0] = members[1]
        self.until(fire, [False, False])
        self.until(lambda: "alert-undelivered" not in self.firing())
