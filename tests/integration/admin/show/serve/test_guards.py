"""The guards of the page and its actions, with plain HTTP."""

import html
import itertools
import re
import socket
import urllib.parse
from concurrent.futures import ThreadPoolExecutor

from tests.rig import SOON_S, Case, manage, quick

from .test_http import MONITORED, PATHS, login

PAGES = "/parked", "/message?id=a", "/outbox", "/sagas", "/preview?do=retry&all=1", "/actions", "/action?id=1"
FORM = {"Content-Type": "application/x-www-form-urlencoded"}
ANNA = login("anna:sesame")
SECRET = "s3cret-of-services"
THROUGH_PROXY = {"X-Forwarded-For": "192.0.2.1"}


class WithActions(Case):
    def setUp(self):
        super().setUp()
        self.configure(dlx={"queues": [{"queue": "orders"}]})

    def act(self, **keys):
        (self.folder / "password").write_text("sesame\n")
        return self.serve(actions=True, password_file="password", **keys)

    def post(self, path, fields, **headers):
        headers = FORM | {"Authorization": ANNA, "Origin": f"http://127.0.0.1:{self.port}"} | headers
        return self.get(path, "POST", urllib.parse.urlencode(fields, doseq=True), **headers)


class Guards(WithActions):
    """The servers are down, so a request that passes all guards gets 503."""

    servers = ()

    @quick
    def test_a_password_alone_turns_nothing_on(self):
        (self.folder / "password").write_text("sesame\n")
        self.serve(password_file="password")
        self.assertEqual({self.get(path, Authorization=ANNA).status for path in PAGES}, {404})
        self.assertEqual(self.post("/act", {}).status, 405)

    @quick
    def test_without_a_password_only_metrics_and_health_answer(self):
        self.page_password = None
        self.until_logged(self.serve(), "to open the page, set serve.password_file")
        for headers in {}, {"Authorization": ANNA}, {"Authorization": login(":")}, THROUGH_PROXY:
            for path in {*PATHS, *PAGES, "/waiting", "/metrics/", "/health/../"} - set(MONITORED):
                answer = self.get(path, **headers)
                self.assertEqual((answer.status, answer.getheader("Content-Type")[:10]), (403, "text/plain"), path)
                self.assertRegex(answer.text, r"^relmq has no password.* serve\.password_file.*\n$")
            self.assertEqual({path: self.get(path, **headers).status for path in MONITORED}, MONITORED)
        self.assertEqual(self.get("/v1/status").status, 403)

    def test_a_monitor_needs_no_password_that_can_change_anything(self):
        (self.folder / "secret").write_text(SECRET)
        self.act(secret_file="secret", names=["relmq.test"])
        for path, status in MONITORED.items():
            for sent in None, login("prometheus:outdated"):
                self.assertEqual(self.get(path, Authorization=sent).status, status)
            self.assertEqual(self.post(path, {}, Authorization=None).status, 401)
            for proxy in THROUGH_PROXY, {"Host": "relmq.test"}:
                self.assertEqual([self.get(path, Authorization=sent, **proxy).status
                                  for sent in (None, "Bearer wrong", f"Bearer {SECRET}", ANNA)],
                                 [401, 403, status, status])
        for path in {*PATHS, *PAGES} - set(MONITORED):
            self.assertEqual(self.get(path, Authorization=f"Bearer {SECRET}").status, 401, path)

    def test_guesses_without_actions_are_throttled_in_few_lines_and_stop_no_monitor(self):
        (self.folder / "secret").write_text(SECRET)
        process = self.serve(secret_file="secret")
        for proxy in {}, THROUGH_PROXY:
            answers = [self.get("/", Authorization=login(f"a:guess-{n}"), **proxy).status for n in range(150)]
            self.assertIn(answers.count(401), range(10, 30))
            self.assertEqual(set(answers), {401, 429})
        self.assertEqual(self.get("/metrics").status, 200)
        self.assertEqual(self.get("/metrics", Authorization=f"Bearer {SECRET}", **THROUGH_PROXY).status, 200)
        self.assertIn(429, [self.get("/metrics", Authorization=f"Bearer guess-{n}", **THROUGH_PROXY).status
                            for n in range(30)])

        self.stop(process)
        log = process.log()
        self.assertIn("127.0.0.1 has sent a wrong password", log)
        self.assertIn("192.0.2.1 has sent a wrong secret", log)
        self.assertLess(log.count("wrong"), 10)
        self.assertEqual(sum(map(int, re.findall(r"(\d+) more in .* wrong password", log))), 299)
        self.assertNotIn("guess-", log)

    def test_a_client_with_an_outdated_password_locks_out_nobody(self):
        self.serve()
        self.assertEqual({self.get("/", Authorization=login(f"tab-{n % 3}:old")).status for n in range(60)}, {401})
        self.assertEqual(self.get("/").status, 200)

    @quick
    def test_actions_need_a_password_on_loopback_too(self):
        for host in "127.0.0.1", "localhost":
            self.configure(serve={"actions": True, "host": host})
            self.assertIn("serve.actions needs a password", self.capture("relmq", "serve", status=2).stderr)
            self.assertIn("serve.actions needs a password", self.capture("relmq", "--check-config", status=2).stderr)
        self.act(host="127.0.0.1")
        self.assertEqual({self.get(path).status for path in PAGES}, {401})
        self.assertEqual({self.get(path, Authorization=ANNA).status for path in PAGES}, {503})
        self.assertEqual(self.post("/act", {}, Authorization=None).status, 401)

    def test_only_a_post_of_the_own_page_passes(self):
        self.act(names=["relmq.test", "proxy.test:8443"])
        for path in "/act", "/stop":
            self.assertEqual(self.get(path, Authorization=ANNA).status, 400)
            self.assertEqual(self.get(path, "PUT", Authorization=ANNA).status, 405)
        for origin in f"http://127.0.0.1:{self.port}", "https://relmq.test", "https://proxy.test:8443":
            self.assertEqual(self.post("/act", {}, Origin=origin).status, 503, origin)
        for origin in None, "null", "", "http://127.0.0.1", f"http://127.0.0.1:{self.port}0", "https://proxy.test", \
                "https://relmq.test:8", "https://relmq.test.other.test":
            self.assertEqual(self.post("/act", {}, Origin=origin).status, 403, origin)
        for site, status in ("same-origin", 503), ("same-site", 403), ("cross-site", 403), ("none", 403):
            self.assertEqual(self.post("/act", {}, **{"Sec-Fetch-Site": site}).status, status, site)

    def test_forms_are_bounded(self):
        self.act(timeout="1s")
        self.assertEqual(self.post("/act", {}, **{"Content-Type": "text/plain"}).status, 415)
        self.assertEqual(self.post("/act", {}, **{"Content-Length": str((2 << 20) + 1)}).status, 413)
        self.assertEqual(self.post("/act", {"item": range(129)}).status, 413)
        self.assertEqual(self.get("/preview?" + "item=1&" * 129, Authorization=ANNA).status, 413)
        head = (f"POST /act HTTP/1.1\r\nHost: localhost\r\nOrigin: http://localhost\r\nAuthorization: {ANNA}\r\n"
                f"Content-Type: {FORM['Content-Type']}\r\n")
        with socket.create_connection(("127.0.0.1", self.port), SOON_S) as unfinished:
            unfinished.sendall(f"{head}Content-Length: 9\r\n\r\nwhy=".encode())
            self.assertEqual(unfinished.recv(1), b"")
        with socket.create_connection(("127.0.0.1", self.port), SOON_S) as endless, self.assertRaises(ConnectionError):
            endless.sendall(f"{head}Transfer-Encoding: chunked\r\n\r\n".encode())
            for _ in range(1000):
                endless.sendall(b"10000\r\n" + b"a" * 0x10000 + b"\r\n")

    def test_a_stranger_is_slowed_down_and_locks_out_nobody(self):
        process = self.act()
        cookie = self.get("/style.css", Authorization=ANNA).getheader("Set-Cookie").split(";")[0]
        self.assertEqual(self.get("/style.css", Cookie=cookie).status, 401)

        def tries(password, **more):
            return self.get("/style.css", Authorization=login(f"a:{password}"), **more).status

        with ThreadPoolExecutor(10) as pool:
            self.assertIn(list(pool.map(tries, range(60))).count(401), range(10, 30))
        guesses = itertools.count(60)
        self.until(lambda: tries(next(guesses)) == tries("sesame") == tries("sesame", Cookie=cookie[:-1] + "x") == 429)
        self.assertEqual(tries("sesame", Cookie=cookie), 200)
        self.assertEqual(tries("sesame", source="127.0.0.2"), 200)
        self.assertIn("127.0.0.1 has sent a wrong password", process.log())
        self.assertIn(429, [tries(n, Cookie=cookie) for n in range(30)])

        # Behind a proxy, the last address counts, and of IPv6 its network.
        self.assertIn(429, [tries(n, **{"X-Forwarded-For": f"192.0.2.{n}, 2001:db8::{n}"}) for n in range(30)])
        self.assertEqual(tries("sesame", **{"X-Forwarded-For": "2001:db8:0:1::1"}), 200)
        for forwarded in "192.0.2.200:{}", "no-address-{}":
            self.assertIn(429, [tries(n, **{"X-Forwarded-For": forwarded.format(n + 1)}) for n in range(30)])


class OnTheStack(WithActions):
    def preview(self, **headers):
        self.call("relmq", "migrate")
        self.sql("INSERT INTO message_outbox (routing_key, msg_id, payload, status) VALUES ('q', 'a', '', 3)")
        return self.form("do=retry&all=1", **headers)

    def form(self, query, **headers):
        page = self.get("/preview?" + query, Authorization=ANNA, **headers).text
        fields = re.findall(r"name='(plan|token)' value='(.*?)'", page)
        return {name: html.unescape(value) for name, value in fields} | {"why": "mended"}

    def record(self):
        return self.get("/actions", Authorization=ANNA).text

    def test_a_token_is_for_one_plan_one_person_and_one_time(self):
        first = self.act()
        form = self.preview()
        for wrong in {"token": ""}, {"token": "0" * 32}, {"plan": form["plan"].replace("retry", "skip")}:
            self.assertEqual(self.post("/act", form | wrong).status, 403, wrong)
        self.assertEqual(self.post("/act", form, Authorization=login("ben:sesame")).status, 403)
        self.assertEqual(self.post("/stop", {"id": 1, "token": form["token"]}).status, 403)
        for wrong in {"why": " "}, {"why": "w" * 1001}, {"rate": "-1"}, {"rate": "100001"}:
            self.assertEqual(self.post("/act", form | wrong).status, 400, wrong)
        for query in "do=retry", "do=&all=1", "all=1", "do=edit&all=1", "do=replay&all=1", "do=saga-undo&all=1":
            self.assertEqual(self.get("/preview?" + query, Authorization=ANNA).status, 400, query)
        self.assertIn("The record is empty", self.record())

        self.stop(first)
        self.act()
        self.sql("INSERT INTO message_outbox (routing_key, msg_id, payload, status) VALUES ('q', 'later', '', 3)")
        with ThreadPoolExecutor(4) as pool:
            place, *others = sorted(pool.map(lambda _: self.post("/act", form).getheader("Location"), range(4)))
        self.assertEqual(others, [place + "&again=1"] * 3)
        self.until(lambda: ">sent<" in self.get("/" + place, Authorization=ANNA).text)
        self.assertEqual(self.sql("SELECT status FROM message_outbox ORDER BY id").split(), ["0", "3"])
        self.assertEqual(self.record().count("<b>anna</b>: mended"), 1)

    def test_the_proxy_names_the_person(self):
        self.act(user_header="X-Forwarded-User")
        named = {"x-forwarded-user": "carl@example.org"}
        form = self.preview(**named)
        self.assertIn("serve.user_header", self.post("/act", form).text)
        self.assertEqual(self.post("/act", form, **{"X-Forwarded-User": "forged"}, **named).status, 303)
        self.assertIn("<b>carl@example.org</b>", self.record())

    def park(self):
        self.call("relmq", "migrate")
        self.call("relmq-test-declare")
        self.sql("INSERT INTO message_parked (queue, msg_id, reason, properties, headers, payload) VALUES " +
                 ",".join(f"('orders', 'm{n}', '<u>', '{{}}', '{{}}', '[{n}]')" for n in range(120)))

    def test_odd_input_gets_an_answer_and_stays_text(self):
        self.park()
        self.act()
        names = ("id queue item group search offset last exchange routing_key saga saga_id state stop plan text body"
                 " seal to_exchange to_routing_key").split()
        for value in "", "%00", "%27%3E%3Cu%3E%FF", "9" * 300, "-1":
            for path in ("parked?", "parked?queue=orders&", "message?", "message?queue=orders&item=1&", "outbox?",
                         "sagas?", "action?", "actions?", "preview?do=edit&queue=orders&item=1&",
                         "preview?do=drop&queue=orders&", "preview?do=redirect&", "preview?do=saga-skip&"):
                fields = dict.fromkeys(names, value)
                while True:  # until only the parameters are left that the page takes
                    answer = self.get(f"/{path}" + "&".join(map("=".join, fields.items())), Authorization=ANNA)
                    if not (unknown := re.search(r'takes no parameter "(\w+)"', html.unescape(answer.text))):
                        break
                    del fields[unknown[1]]
                self.assertIn(answer.status, (200, 400), (path, value, answer.text))
                self.assertNotIn("<u>", answer.text)

    def test_a_filter_is_never_ignored(self):
        self.park()
        self.act()
        for path, said in [("preview?do=drop&all=1&queue=orders&id=m1", 'no parameter "id"'),
                           ("preview?do=drop&all=1&queue=orders&exchange=x", 'no parameter "exchange"'),
                           ("preview?do=park&all=1&queue=orders&reason=x", 'no parameter "reason"'),
                           ("preview?do=park&all=1&queue=orders&key=44%00", "has a NUL byte"),
                           ("waiting?search=x", 'no parameter "search"'), ("parked?key=44", 'no parameter "key"'),
                           ("outbox?routing_key=x", "needs both"), ("sagas?state=done", "in the state done")]:
            answer = self.get(f"/{path}", Authorization=ANNA)
            self.assertEqual(answer.status, 400, path)
            self.assertIn(said, html.unescape(answer.text))
        for state in "stuck", "undoing", "running":
            self.assertEqual(self.get(f"/sagas?state={state}", Authorization=ANNA).status, 200)

    def test_a_search_counts_the_compressed_bodies(self):
        self.park()
        for msg_id, encoding in ("m1", "gzip"), ("m2", "UTF-8"), ("m119", "gzip"):
            self.sql("UPDATE message_parked SET properties = %s WHERE msg_id = %s",
                     f'{{"content_encoding": "{encoding}"}}', msg_id)
        manage("POST", f"exchanges/{self.name}/amq.default/publish", {
            "routing_key": "orders.parked", "properties": {"content_encoding": "gzip"},
            "payload": "H4sIAAAAAAAAA6uuBQBDv6ajAgAAAA==", "payload_encoding": "base64"})
        self.addCleanup(manage, "DELETE", f"queues/{self.name}/orders.parked/contents")
        self.act()

        page = self.get("/parked?search=m119", Authorization=ANNA).text
        self.assertIn("<h2>1 message<", page)
        for place in "message_parked", "orders":
            self.assertIn(f"{place}: 1 message(s) are left out, because compressed bodies are not searched", page)

    def test_running_actions_are_bounded_and_end_with_the_server(self):
        self.park()
        process = self.act()
        forms = [self.form("do=replay&all=1&queue=orders") | {"rate": 1} for _ in range(9)]
        with ThreadPoolExecutor(9) as pool:
            self.assertEqual(sorted(pool.map(lambda form: self.post("/act", form).status, forms)), [303] * 8 + [503])
        self.stop(process)
        self.act()
        self.until(lambda: self.record().count(">cut short<") == 8)
        self.assertIn("m119", self.get("/parked?search=m119", Authorization=ANNA).text.split("<h2>1 message<")[1])
