"""The daemon and its HTTP server, while database and broker are down."""

import base64
import json
import select
import signal
import socket
import time
from concurrent.futures import ThreadPoolExecutor

from tests.rig import SOON_S, Case

PATHS = {"/": 200, "/metrics": 200, "/health": 503, "/trace": 200, "/trace?id=x": 503, "/style.css": 200,
         "/live.js": 200, "/queue?name=orders": 200, "/queue?name=orders&range=%ff": 200, "/queue?name=x": 404,
         "/queue": 404,
         "/relmq.json": 404, "/../relmq.json": 404}
MONITORED = {"/metrics": 200, "/health": 503}


def login(text):
    return "Basic " + base64.b64encode(text.encode()).decode()


def is_ended(client):
    return bool(select.select([client], [], [], 0)[0])


class Http(Case):
    servers = ()

    def setUp(self):
        super().setUp()
        self.configure(dlx={"queues": [{"queue": "orders"}]})

    def connect(self, text=b""):
        client = self.enterContext(socket.create_connection(("127.0.0.1", self.port), SOON_S))
        client.sendall(text)
        return client

    def test_the_cookies_and_tokens_of_a_login_proxy_get_an_answer(self):
        self.serve()
        for count in range(1, 56):
            cookies = "; ".join(f"c{n}={'x' * 4000}" for n in range(count))
            answer = self.get("/style.css", Cookie=cookies, **{"X-Forwarded-Access-Token": "x" * 8000})
            self.assertEqual(answer.status, 200 if count <= 30 else 431, count)

    def test_every_path_answers_with_a_strict_policy(self):
        self.serve()
        for path, status in PATHS.items():
            answer = self.get(path)
            self.assertEqual(answer.status, status, path)
            self.assertRegex(answer.getheader("Content-Security-Policy"), "^default-src 'none';")
            policy = answer.getheader("Content-Security-Policy")
            if path == "/" or "name=orders" in path:
                self.assertIn(own_script := "; script-src 'self'; connect-src 'self'", policy)
                policy = policy.replace(own_script, "")
            self.assertNotRegex(policy, r"unsafe|script|connect|http|\*")
        health = json.loads(self.get("/health").text)
        self.assertEqual([problem["name"] for problem in health["problems"]], ["database-down", "broker-down"])
        self.assertEqual({name for each in health["problems"] + health["not_known"] for name in each},
                         {"name", "subject", "since", "stands_still", "hidden_by"})

    def test_what_is_not_known_has_no_sample(self):
        # Without a handler and a binding, the file alone would show that nothing is due and no exchange differs.
        self.configure(consumer={"queues": [{"queue": "orders", "handler": {"kind": "sql", "statements": ["DO 1"]},
                                             "bindings": [{"exchange": "shop", "routing_key": "order.placed"}]}]})
        self.serve()
        self.call("promtool", "check", "metrics", input=self.get("/metrics").text)
        self.assertEqual({series: value for series, value in self.metrics().items()
                          if not series.startswith(("build_info", "inspection_", "problem_unknown"))},
                         {"database_up": 0, "broker_up": 0, "standstill": 1,
                          'problem{problem="database-down",subject=""}': 1,
                          'problem{problem="broker-down",subject=""}': 1})

    def test_only_reading_methods_are_allowed(self):
        self.serve()
        for method in "POST", "PUT", "DELETE", "OPTIONS":
            self.assertEqual(self.get("/", method).status, 405)
        self.assertEqual(self.get("/", "HEAD").status, 200)

    def test_foreign_host_names_are_refused(self):
        self.serve(names=["relmq.test"])
        for name in "localhost", "localhost:1234", "[::1]:80", "RELMQ.test:443":
            self.assertEqual(self.get("/", Host=name).status, 200, name)
        for name in "other.test", "localhost.other.test", "127.0.0.1.other.test", "relmq.tes", "", "[", "a" * 999:
            self.assertEqual({self.get(path, Host=name).status for path in PATHS}, {403}, name)
        self.assertIn(b" 403 ", self.connect(b"GET / HTTP/1.0\r\n\r\n").recv(100))

    def test_the_password_guards_every_page(self):
        (self.folder / "password").write_text("sésame:1\n", encoding="utf-8")
        process = self.serve(password_file="password")
        for path, status in PATHS.items():
            self.assertEqual(self.get(path).status, MONITORED.get(path, 401))
            self.assertEqual(self.get(path, Authorization=login("anna:sésame:1")).status, status)
        for wrong in *map(login, ["a:sésame", "a:sésame:12", "a:sésame:1\0", "sésame:1", "a:", "a", ""]), "Basic !":
            answer = self.get("/", Authorization=wrong)
            self.assertEqual((answer.status, answer.getheader("WWW-Authenticate")[:5]), (401, "Basic"), wrong)
        self.assertNotIn("sésame", process.log())

    def test_beyond_loopback_it_does_not_start_without_a_password(self):
        self.serve()  # holds the port, so that even a broken check could not open it to other machines
        for host in "0.0.0.0", "::", "0":
            self.configure(serve={"host": host, "port": self.port})
            self.assertIn("set serve.password_file", self.capture("relmq", "serve", status=2).stderr)
            self.assertIn("set serve.password_file", self.capture("relmq", "--check-config", status=2).stderr)
        (self.folder / "password").write_text("secret")
        self.configure(serve={"password_file": "password"})
        self.call("relmq", "--check-config")

    def test_a_busy_port_and_an_operand_are_named(self):
        self.serve()
        self.configure(serve={"port": self.port})
        self.assertIn(f"cannot listen on 127.0.0.1:{self.port}", self.capture("relmq", "serve", status=1).stderr)
        self.assertIn("--port", self.capture("relmq", "serve", "--port", status=2).stderr)

    def test_silent_and_dripping_clients_time_out(self):
        self.serve(timeout="500ms")
        began = time.monotonic()
        silent, dripping = self.connect(), self.connect(b"GET / HTTP/1.1\r\nX-Slow: ")
        with self.assertRaises(ConnectionError):
            self.until(lambda: dripping.sendall(b"a"))
        self.assertGreater(time.monotonic() - began, 0.49)
        self.assertEqual(silent.recv(1), b"")

    def test_a_hundred_clients_share_one_inspection_beside_idle_ones(self):
        process = self.serve(timeout="10m", cache="10m")
        idle = []
        for _ in range(20):
            idle += [self.connect() for _ in range(20)]
            self.assertEqual(self.get("/style.css").status, 200)
        self.assertTrue(any(map(is_ended, idle)) and not is_ended(idle[-1]))
        self.stop(process)
        self.configure(alerts={"interval": "10m"})
        self.serve()
        for _ in range(100):
            self.connect(b"GET /")
        with ThreadPoolExecutor(100) as pool:
            times = set(pool.map(lambda _: self.metrics()["inspection_timestamp_seconds"], range(100)))
        self.assertLessEqual(len(times), 2)  # one for the clients, one for the watcher

    def test_silent_servers_do_not_silence_it(self):
        self.configure(mysql={"connect_timeout": "60s"}, rabbitmq={"connect_timeout": "60s"})
        self.serve(cache="0s")
        self.metrics()
        self.dead.listen()
        self.addCleanup(self.dead.close)
        self.assertEqual(self.metrics()["database_up"], 0)

    def test_sighup_reads_the_configuration_again(self):
        process = self.serve()
        self.configure(log={"level": "debug"}, serve={"timeout": "1s"})
        process.send_signal(signal.SIGHUP)
        self.until_logged(process, "log.level is debug; a restart is needed for serve.timeout")
        self.assertEqual(self.get("/").status, 200)
