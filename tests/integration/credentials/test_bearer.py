"""The management API of a broker that takes only OAuth 2, and of one behind a proxy that takes only Basic."""

import contextlib
import http.client
import http.server
import threading

from tests.rig import ENV

from .test_tokens import WithTokens, erlang


def take_basic(takes):
    for application in "rabbitmq_management", "rabbitmq_web_dispatch":
        erlang(f"application:set_env({application}, disable_basic_auth, {str(not takes).lower()}).")


class Proxy(http.server.BaseHTTPRequestHandler):
    """Passes requests on to the broker. Notes the Authorization of each, and refuses the scheme `server.refuses`."""

    def do_GET(self):
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        self.server.logins.append(self.headers["Authorization"])
        status, answer = 403, b"{}"
        if self.headers["Authorization"].split()[0] != self.server.refuses:
            with contextlib.closing(http.client.HTTPConnection("127.0.0.1", int(ENV["RELMQ_MGMT_PORT"]))) as broker:
                broker.request(self.command, self.path, body, dict(self.headers))
                response = broker.getresponse()
                status, answer = response.status, response.read()
        self.send_response(status)
        self.send_header("Content-Length", str(len(answer)))
        self.end_headers()
        self.wfile.write(answer)

    do_PUT = do_DELETE = do_GET

    def log_message(self, *_):
        pass


class Bearer(WithTokens):
    def only_oauth(self):
        self.addCleanup(take_basic, True)
        take_basic(False)

    def proxy(self, refuses=None):
        server = self.enterContext(http.server.ThreadingHTTPServer(("127.0.0.1", 0), Proxy))
        server.logins, server.refuses = [], refuses
        threading.Thread(target=server.serve_forever, daemon=True).start()
        self.addCleanup(server.shutdown)
        self.configure(rabbitmq={"management_url": f"http://127.0.0.1:{server.server_port}/api"})
        return server

    def token(self):
        return (self.folder / "token").read_text().strip()

    def relmq(self, *command, status=0):
        said = self.call("relmq", *command, status=status, config={"log": {"level": "debug"}})
        for part in self.token().split(".")[1:]:
            self.assertNotIn(part[:24], said)
        return said

    def test_setup_status_and_retire_send_only_bearer(self):
        self.only_oauth()
        proxy = self.proxy()
        self.renew("start", tags=["policymaker", "monitoring"])
        self.assertIn("verified", self.relmq("setup"))

        def asks(*command):
            proxy.logins.clear()
            self.assertNotRegex(self.relmq(*command), "refuses|HTTP 401")
            self.assertEqual(set(proxy.logins), {"Bearer " + self.token()}, command)

        asks("status")
        del self.config["consumer"], self.config["dlx"]
        asks("queue", "retire", "orders", "--yes")

    def test_serve_sends_the_renewed_token(self):
        self.only_oauth()
        proxy = self.proxy()
        self.relmq("setup")
        self.serve()
        self.renew("start", 4000)
        self.until(lambda: self.get("/api/status") and "Bearer " + self.token() in proxy.logins, within_s=90)

    def test_a_token_with_a_line_end_is_trimmed(self):
        self.only_oauth()
        del self.config["rabbitmq"]["password_file"]
        self.env["RELMQ_RABBITMQ_PASSWORD"] = self.token() + "\r\n"
        self.assertIn("verified", self.relmq("setup"))

    def test_a_token_goes_by_basic_where_bearer_is_refused(self):
        proxy = self.proxy(refuses="Bearer")
        self.assertIn("verified", self.relmq("setup"))
        schemes = [login.split()[0] for login in proxy.logins]
        self.assertGreater(schemes.count("Basic"), 2 * schemes.count("Bearer"))

    def test_a_token_without_a_tag_is_told_its_scopes(self):
        self.only_oauth()
        self.relmq("setup")
        self.renew("start", tags=[])
        for said in self.relmq("setup", status=1), self.relmq("status"):
            self.assertIn("it needs the scope tag:monitoring", said)
            self.assertNotRegex(said, "set_user_tags|check the password")

    def test_a_password_is_told_that_a_token_is_needed(self):
        self.only_oauth()
        proxy = self.proxy()
        (self.folder / "token").write_text(ENV["RELMQ_AMQP_PASSWORD"])
        self.configure(rabbitmq={"user": ENV["RELMQ_AMQP_USER"]})
        said = self.relmq("setup", status=1)
        self.assertIn("takes no passwords (HTTP 401): put an OAuth 2 token", said)
        self.assertNotIn("set_user_tags", said)
        self.assertEqual({login.split()[0] for login in proxy.logins}, {"Basic"})
