"""The part of Case that speaks HTTP: it asks `relmq serve`, and plays the services that relmq calls."""

import base64
import contextlib
import http.client
import http.server
import re
import threading

from .paths import SOON_S


class Web:
    # start() gives it to `relmq serve` and `relmq run`, and get() sends it. A serve.password_file goes before it.
    page_password = "page-of-the-rig"

    def serve(self, fail=None, **keys):
        """Starts `relmq serve` with these keys of the section serve. get() and metrics() then ask this process."""
        self.configure(serve=keys)
        process = self.start("relmq", "serve", fail=fail)
        self.addCleanup(self.stop, process)
        return self.await_page(process)

    def await_page(self, process):
        """Sets self.port to the port of a process that has a page."""
        def address():
            self.assertIsNone(process.poll(), process.log())
            return re.search(r"listening on http://127.0.0.1:(\d+)/", process.log())

        self.port = int(self.until(address)[1])
        return process

    def get(self, path, method="GET", body=None, source="127.0.0.1", **headers):
        """Returns the http.client.HTTPResponse, with its body in `text`. A header that is None is not sent."""
        if self.page_password and not self.config.get("serve", {}).get("password_file"):
            headers.setdefault("Authorization", "Basic " + base64.b64encode(f":{self.page_password}".encode()).decode())
        headers = {name: value for name, value in headers.items() if value is not None}

        with contextlib.closing(http.client.HTTPConnection("127.0.0.1", self.port, SOON_S, (source, 0))) as server:
            server.request(method, path, body, headers)
            answer = server.getresponse()
            answer.text = answer.read().decode()
        return answer

    def metrics(self):
        """The value of each series, by its name without "relmq_"."""
        answer = self.get("/metrics")
        self.assertEqual(answer.status, 200, answer.text)
        samples = re.findall(r"(?m)^relmq_(.*) (\S+)$", answer.text)
        self.assertEqual(len(samples), len(dict(samples)), f"a series has two samples:\n{answer.text}")
        return {series: float(value) for series, value in samples}

    def http_server(self, handler):
        """Runs a BaseHTTPRequestHandler on loopback until the test ends. The returned server has its `url`."""
        server = self.enterContext(http.server.ThreadingHTTPServer(("127.0.0.1", 0), handler))
        server.url = f"http://127.0.0.1:{server.server_port}"
        threading.Thread(target=server.serve_forever, args=[0.01]).start()
        self.addCleanup(server.shutdown)
        return server
