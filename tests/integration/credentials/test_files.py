"""Secrets that are rewritten while a program runs, or that a peer quotes; and proxies that refuse."""

import base64
import http.server
import json
import secrets
import signal

from tests.rig import ENV, quick

from .calling import Calling


def basic(login):
    return "Basic " + base64.b64encode(login.encode()).decode()


class Peers(Calling):
    def peer(self, answer):
        """Returns the URL of a server. `answer(request)` gives its status and body; the status None hangs up."""
        class Handler(http.server.BaseHTTPRequestHandler):
            def do_POST(self):
                self.body = self.rfile.read(int(self.headers.get("Content-Length", 0))).decode()
                status, body = answer(self)
                if status is not None:
                    self.send_response_only(status)
                    self.send_header("Content-Length", len(body))
                    self.end_headers()
                    self.wfile.write(body.encode())

            do_GET = do_CONNECT = do_POST

        return self.http_server(Handler).url

    def save(self, name, line):
        (self.folder / name).write_text(line + "\n")


class Renewed(Peers):
    def waits_for_the_new_key(self, refusal):
        def answer(request):
            key = request.headers["X-Key"]
            if key in known:
                known[key] += 1
            return 200 if key in known else refusal, ""

        known = {"sandbox": 0}
        self.save("headers", "X-Key: sandbox")
        self.launch({"kind": "http", "url": self.peer(answer), "headers_file": "headers"})
        self.save("headers", "X-Key: live")
        self.write(20)
        self.until(lambda: f"HTTP {refusal}" in self.pause() or known["sandbox"] > 0)
        known["live"] = 0
        self.all_are_done()
        self.assertEqual(known, {"sandbox": 0, "live": 20})

    def test_no_call_has_the_former_key_while_the_new_one_gets_401(self):
        self.waits_for_the_new_key(401)

    def test_no_call_has_the_former_key_while_the_new_one_gets_400(self):
        self.waits_for_the_new_key(400)

    def test_a_bad_message_is_parked_at_once_when_the_new_key_has_worked(self):
        def answer(request):
            keys.append(request.headers["X-Key"])
            return 400 if is_bad and keys[-1] == "live" else 200, ""

        keys, is_bad = [], False
        self.save("headers", "X-Key: sandbox")
        self.launch({"kind": "http", "url": self.peer(answer), "headers_file": "headers"})
        self.write(20)  # each worker has used the former key
        self.all_are_done()

        self.save("headers", "X-Key: live")
        self.write(1)
        self.all_are_done()

        keys, is_bad = [], True
        self.write(20)
        self.until_count("SELECT COUNT(*) FROM message_parked", 20)
        self.assertEqual(set(keys), {"live"})

    @quick
    def test_the_next_call_has_the_new_token(self):
        def tokens_of_a_call(line):
            self.save("headers", line)
            seen.clear()
            self.write(1)
            self.all_are_done()
            return seen

        def answer(request):
            seen.append(request.headers["X-Key"])
            return 200 if seen[-1] in known else 400, ""

        seen, known = [], {"first", "second"}
        self.save("headers", "X-Key: first")
        self.configure(consumer={"workers": 1})
        self.launch({"kind": "http", "url": self.peer(answer), "headers_file": "headers"})
        self.assertEqual(tokens_of_a_call("X-Key: first"), ["first"])
        self.assertEqual(tokens_of_a_call("X-Key: second"), ["second"])
        self.stop(self.daemon)

    def test_the_secrets_of_serve(self):
        def accepted(path, logins):
            return [self.get(path, Authorization=login).status == 200 for login in logins]

        old, new, sent = secrets.token_hex(16), secrets.token_hex(16), []
        url = self.peer(lambda request: sent.append(request.headers["Authorization"]) or (500, ""))
        self.configure(broker="none", services=[{"name": "stock", "url": url}], alerts={"interval": "1s"})
        self.call("relmq", "migrate")
        self.save("password", "old one"), self.save("secret", old)
        serve = self.serve(password_file="password", secret_file="secret", cache="0s")
        for password, secret in ("new one", new), ("", "short"), ("new one", new):
            self.save("password", password), self.save("secret", secret)
            self.assertEqual(accepted("/", map(basic, ["a:old one", "a:", "a:new one"])), [False, False, True])
            self.assertEqual(accepted("/v1/status", [f"Bearer {each}" for each in (old, "short", new)]),
                             [False, False, True])
        self.until(lambda: f"Bearer {new}" in sent)
        serve.send_signal(signal.SIGHUP)
        self.until_logged(serve, "was read again")
        self.assertNotIn("restart is needed", serve.log())

    def test_the_key_of_alerts(self):
        old, new, sent = secrets.token_hex(16), secrets.token_hex(16), []
        url = self.peer(lambda request: sent.append(json.loads(request.body)["routing_key"]) or (500, sent[-1]))
        self.save("key", old)
        self.configure(alerts={"format": "pagerduty", "url": url, "secret_file": "key", "interval": "1s", "after": "0s",
                               "retry_delay": "1s"})
        self.call("relmq", "migrate")
        serve = self.serve()
        self.until(lambda: old in sent)
        self.save("key", new)
        self.until(lambda: new in sent)
        self.assertNotRegex(serve.log(), f"{old}|{new}")


class Quoted(Peers):
    @quick
    def test_a_service_quotes_its_headers(self):
        def answer(request):
            login = request.headers["Authorization"]
            return 422, f"no {login} (hunter22) for application/json, true: sessionid {request.path}"

        self.save("headers", f"Authorization: {basic('ann:hunter22')}\nAccept: application/json\nX-Live: true\n"
                  "Cookie: sid=sessionid; lang=en")
        self.launch({"kind": "http", "url": self.peer(answer) + "/orders?code=Zx81Qw", "headers_file": "headers"})
        self.write(1)
        self.until_sql("SELECT reason FROM message_parked",
                       "HTTP 422: no Basic *** (***) for application/json, true: *** /orders?code=***")
        self.assertNotIn("hunter22", self.all_that_is_shown())
        self.stop(self.daemon)

    def test_a_proxy_quotes_its_login(self):
        proxy = self.peer(lambda request: (400, request.headers["Proxy-Authorization"]))
        self.launch({"kind": "http", "url": "http://service.invalid/"},
                    env={"http_proxy": proxy.replace("//", "//ann:hunter%40a@"), "no_proxy": "", "NO_PROXY": ""})
        self.write(1)
        self.until_sql("SELECT reason FROM message_parked", "HTTP 400: Basic ***")
        self.stop(self.daemon)

    def test_a_program_quotes_the_password_of_the_database(self):
        self.save("leak", f"cannot use mysql://relmq:{ENV['RELMQ_MYSQL_PASSWORD']}@db")
        self.launch({"kind": "exec", "command": ["sh", "-c", "read -r _; cat leak >&2; cat leak"]})
        self.write(1)
        self.until_logged(self.daemon, "] cannot use mysql://relmq:***@db")
        self.until(lambda: "no answer: cannot use mysql://relmq:***@db" in self.all_that_is_shown())
        self.assertNotIn(ENV["RELMQ_MYSQL_PASSWORD"], self.all_that_is_shown())
        self.stop(self.daemon)


class Proxy(Peers):
    def behind_proxy(self, status):
        proxy = self.peer(lambda _: (status, ""))
        self.env |= {"https_proxy": proxy.replace("//", "//ann:hunter22@"), "no_proxy": "", "NO_PROXY": ""}
        self.url = "https://service.invalid/"  # only the proxy is told this name
        return "the proxy " + proxy.removeprefix("http://")

    def is_named(self, status, header_bytes=1):
        name = self.behind_proxy(status)
        self.launch({"kind": "http", "url": self.url}, max_attempts=1)
        self.write(3, headers=f"JSON_OBJECT('note', REPEAT('x', {header_bytes}))")
        self.until(lambda: name in self.call("relmq", "status"))
        self.until_logged(self.daemon, "the proxy")
        self.assertNotRegex(self.all_that_is_shown(), "cert_file|hunter22")
        self.assertEqual(self.sql("SELECT msg_id FROM message_parked"), "")
        self.stop(self.daemon)

    def is_bypassed_for(self, host):
        proxy, service = self.peer(lambda _: (422, "the proxy")), self.peer(lambda _: (200, ""))
        self.launch({"kind": "http", "url": service.replace("127.0.0.1", host)},
                    env={"http_proxy": proxy, "ALL_PROXY": proxy, "no_proxy": "", "NO_PROXY": ""})
        self.write(1)
        self.until_sql("SELECT COUNT(*) FROM message_inbox", 1)
        self.all_are_done()

    def test_a_handler_on_a_loopback_address_needs_no_proxy(self):
        self.is_bypassed_for("127.0.0.1")

    def test_a_handler_on_localhost_needs_no_proxy(self):
        self.is_bypassed_for("LocalHost")

    def test_a_proxy_that_forbids_the_tunnel(self):
        self.is_named(403)

    def test_a_proxy_that_cannot_reach_the_service(self):
        self.is_named(502)

    def test_a_proxy_that_hangs_up(self):
        self.is_named(None)

    def test_a_proxy_that_forbids_the_tunnel_is_named_also_for_large_headers(self):
        self.is_named(403, header_bytes=70_000)
        self.assertNotIn("may be too many", self.daemon.log())

    def test_a_proxy_that_hangs_up_is_named_also_for_large_headers(self):
        self.is_named(None, header_bytes=70_000)

    def test_a_proxy_that_forbids_an_alert(self):
        name = self.behind_proxy(403)
        self.configure(alerts={"url": self.url})
        self.assertIn(f"HTTP 403 from {name}", self.call("relmq", "test-alert", status=1))
