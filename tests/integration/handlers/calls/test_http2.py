"""The `http` handler against nghttpd, which speaks nothing but HTTP/2."""

import ctypes
import re
import socket
import subprocess

from calls_rig import Calls, ids
from rig import ENV, SOON_S

NGHTTPD = ["stdbuf", "-oL", "/usr/sbin/nghttpd", "-v", "-a", "127.0.0.1"]  # newer versions buffer their log


class Http2(Calls):
    def setUp(self):
        super().setUp()
        with socket.create_server(("127.0.0.1", 0)) as free:
            self.port = free.getsockname()[1]
        (self.folder / "hook").write_text("fine")
        self.log = self.folder / f"{self.inbox}.nghttpd"
        self.tls = ENV["RELMQ_TLS_DIR"]
        self.handler = {"url": f"https://localhost:{self.port}/hook", "tls": {"ca_file": f"{self.tls}/ca.pem"}}

    def serve(self):
        with self.log.open("a") as log:
            server = subprocess.Popen([*NGHTTPD, "-d", self.folder, str(self.port),
                                       f"{self.tls}/server.key", f"{self.tls}/good.pem"], stdout=log, stderr=log)
        self.addCleanup(self.enterContext(server).kill)
        self.until(lambda: "listen" in self.log.read_text())
        return server

    def seen(self, pattern):
        return re.findall(pattern, self.log.read_text())

    def test_calls_share_few_connections_and_outlast_a_restart(self):
        first, large = ids(range(300), range(2)), ids(range(100), [2])
        self.put(first)
        server = self.serve()
        handler = self.handler | {"http2": "offer", "cloudevents_source": "/shop"}  # which looks at each body
        self.configure(128, {"memory": 1_000_000}, handler=handler, max_attempts=1)
        self.start()
        self.until(self.marked, sorted(first))
        keys = self.seen(r"idempotency-key: (\S+)")
        self.assertEqual(sorted(keys, key=lambda msg_id: msg_id.split(".")[0]), sorted(first))
        self.assertLessEqual(len(set(self.seen(r"\[id=(\d+)\]"))), 2)
        server.kill()
        server.wait()
        self.log.unlink()
        self.put(large, size=100_000)  # most of the bodies are sent from the file
        self.until(lambda: "trying again" in self.process.log())
        self.serve()
        self.until(self.marked, sorted(first + large))
        self.stop(self.process)
        self.assertEqual(sum(map(int, self.seen(r"recv DATA frame <length=(\d+)"))), len(large) * 100_000)

    def test_an_old_libcurl_does_not_offer_http2_at_first(self):
        library = ctypes.CDLL("libcurl.so.4")
        library.curl_version.restype = ctypes.c_char_p
        version = tuple(map(int, re.findall(rb"\d+", library.curl_version())[:2]))
        with socket.create_server(("127.0.0.1", self.port)) as server:
            server.settimeout(SOON_S)
            self.put(["a.0"])
            self.configure(1, handler=self.handler, max_attempts=1000)
            self.start()
            with server.accept()[0] as client:
                self.assertEqual(b"\x02h2\x08http/1.1" in client.recv(4096), version >= (8, 5))
        self.stop(self.process)

    def test_by_default_only_concurrency_reaches_a_service_without_http1(self):
        self.serve()
        self.put(["a.0"])
        for concurrency, http2 in (None, "auto"), (1, "never"):
            self.configure(concurrency, handler=self.handler | {"http2": http2}, max_attempts=1000)
            self.start()
            self.until(lambda: "localhost" in self.process.log())
            self.stop(self.process)
            self.assertEqual((self.seen("idempotency-key"), self.marked()), ([], []))
        self.configure(1, handler=self.handler, max_attempts=1000)
        self.start()
        self.until(self.marked, ["a.0"])
        self.stop(self.process)
