"""The `http` handler against nghttpd, which speaks nothing but HTTP/2."""

import ctypes
import re
import signal
import socket

from tests.rig import ENV, SOON_S, free_port, quick

from .calls import Calls, ids

NGHTTPD = ["stdbuf", "-oL", "/usr/sbin/nghttpd", "-v", "-a", "127.0.0.1"]  # newer versions buffer their log


class Http2(Calls):
    def setUp(self):
        super().setUp()
        self.port = free_port()
        (self.folder / "hook").write_text("fine")
        self.tls = ENV["RELMQ_TLS_DIR"]
        self.handler = {"url": f"https://localhost:{self.port}/hook", "tls": {"ca_file": f"{self.tls}/ca.pem"}}

    def nghttpd(self):
        self.server = self.start(*NGHTTPD, "-d", self.folder, str(self.port), f"{self.tls}/server.key",
                                 f"{self.tls}/good.pem")
        self.until_logged(self.server, "listen")
        return self.server

    def seen(self, pattern):
        return re.findall(pattern, self.server.log())

    def test_calls_share_few_connections_and_outlast_a_restart(self):
        first, large = ids(range(300), range(2)), ids(range(100), [2])
        self.put(first)
        server = self.nghttpd()
        handler = self.handler | {"http2": "offer", "cloudevents_source": "/shop"}  # which looks at each body
        self.use(128, {"memory": 1_000_000}, handler=handler, max_attempts=1)
        self.launch()
        self.until(self.marked, sorted(first))
        keys = self.seen(r"idempotency-key: (\S+)")
        self.assertEqual(sorted(keys, key=lambda msg_id: msg_id.split(".")[0]), sorted(first))
        self.assertLessEqual(len(set(self.seen(r"\[id=(\d+)\]"))), 2)
        server.kill()
        server.wait()
        self.put(large, size=100_000)  # most of the bodies are sent from the file
        self.until_logged(self.process, "trying again")
        self.nghttpd()
        self.until(self.marked, sorted(first + large))
        self.stop(self.process)
        self.assertEqual(sum(map(int, self.seen(r"recv DATA frame <length=(\d+)"))), len(large) * 100_000)

    def test_a_connection_is_given_up_when_its_only_call_times_out(self):
        server = self.nghttpd()
        self.addCleanup(server.send_signal, signal.SIGCONT)
        self.put(["a.0"])
        self.use(1, handler=self.handler | {"http2": "offer"}, handler_timeout="1s", max_attempts=1000)
        self.launch()
        self.until(self.marked, ["a.0"])
        used = set(self.seen(r"\[id=(\d+)\]"))
        server.send_signal(signal.SIGSTOP)
        self.put(["b.0"])
        self.until_sql("SELECT COUNT(*) FROM message_deferred WHERE judged_at IS NOT NULL", 1)
        server.send_signal(signal.SIGCONT)
        self.until(self.marked, ["a.0", "b.0"])
        self.stop(self.process)
        self.assertGreater(set(self.seen(r"\[id=(\d+)\]")), used)

    @quick
    def test_an_old_libcurl_does_not_offer_http2_at_first(self):
        library = ctypes.CDLL("libcurl.so.4")
        library.curl_version.restype = ctypes.c_char_p
        version = tuple(map(int, re.findall(rb"\d+", library.curl_version())[:2]))
        with socket.create_server(("127.0.0.1", self.port)) as server:
            server.settimeout(SOON_S)
            self.put(["a.0"])
            self.use(1, handler=self.handler, max_attempts=1000)
            self.launch()
            with server.accept()[0] as client:
                self.assertEqual(b"\x02h2\x08http/1.1" in client.recv(4096), version >= (8, 5))
        self.stop(self.process)

    def test_by_default_only_concurrency_reaches_a_service_without_http1(self):
        self.nghttpd()
        self.put(["a.0"])
        for concurrency, http2 in (None, "auto"), (1, "never"):
            self.use(concurrency, handler=self.handler | {"http2": http2}, max_attempts=1000)
            self.launch()
            self.until_logged(self.process, "trying again")
            self.stop(self.process)
            self.assertEqual((self.seen("idempotency-key"), self.marked()), ([], []))
        self.use(1, handler=self.handler, max_attempts=1000)
        self.launch()
        self.until(self.marked, ["a.0"])
        self.stop(self.process)
