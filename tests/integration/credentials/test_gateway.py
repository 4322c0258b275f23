"""An `http` handler behind nginx, which wants a client certificate, and may quote a request's token."""

import secrets
import shutil
import socket
import time

from tests.rig import free_port

from . import certificates
from .calling import Calling

NGINX = """daemon off; master_process off; pid nginx.pid; error_log stderr; events {}
http {
    client_body_temp_path temp; proxy_temp_path temp; fastcgi_temp_path temp; uwsgi_temp_path temp; scgi_temp_path temp;
    log_format client '$status $ssl_client_s_dn'; access_log access.log client;
    large_client_header_buffers 4 128k;
    server {
        listen 127.0.0.1:%(port)d ssl http2;
        ssl_certificate %(tls)s/good.pem; ssl_certificate_key %(tls)s/server.key; ssl_client_certificate %(tls)s/ca.pem;
        ssl_protocols %(protocol)s; ssl_verify_client %(verify)s; ssl_session_cache shared:sessions:1m;
        keepalive_timeout %(keep_s)d;
        location / {
            if ($http_x_relmq_type = bad) { return 400 'no such order'; }
            if ($http_authorization ~ revoked) { return 403 'denied: $http_authorization'; }
            return 204;
        }
    }
}"""


class Gateway(Calling):
    keys = {}
    http2 = {}
    protocol = "TLSv1.3"

    def behind_nginx(self, verify="on", keep_s=600, **handler):
        def listens():
            self.assertIsNone(nginx.poll(), nginx.log())
            with socket.socket() as client:
                return client.connect_ex(("127.0.0.1", port)) == 0

        port = free_port()
        (self.folder / "nginx.conf").write_text(NGINX % {
            "port": port, "tls": certificates.of_stack(""), "verify": verify, "keep_s": keep_s,
            "protocol": self.protocol})
        nginx = self.start("/usr/sbin/nginx", "-p", self.folder, "-c", "nginx.conf", "-e", "stderr")
        self.until(listens)
        handler |= {"kind": "http", "url": f"https://localhost:{port}/", "tls": certificates.FILES}
        self.launch(handler | self.http2, **self.keys)

    def next_calls_show(self, name):
        self.write(20)
        self.all_are_done()
        self.until(lambda: set((self.folder / "access.log").read_text().splitlines()[-20:]), {f"204 CN={name}"})

    def test_an_expired_certificate_is_an_outage_until_it_is_renewed(self):
        certificates.install(self.folder, "old", until_s=-60)  # the start may take longer than the next one lasts
        self.behind_nginx()
        certificates.install(self.folder, "first", until_s=8)
        expired = time.time() + 9
        self.next_calls_show("first")
        self.until(lambda: time.time() > expired)
        self.write(60)
        self.assertRegex(self.until(self.pause), "the client certificate expired at .* renew handler.tls.cert_file")
        self.assertIn("400 ", (self.folder / "access.log").read_text())
        certificates.install(self.folder, "second")
        self.all_are_done()
        self.until(self.pause, "")
        self.write(1, "bad")
        self.until_sql("SELECT reason FROM message_parked", "HTTP 400: no such order")
        self.stop(self.daemon)

    def takes_only_a_whole_and_valid_pair(self, keep_s):
        certificates.install(self.folder, "first")
        self.behind_nginx(keep_s=keep_s)
        self.next_calls_show("first")
        certificate, key = certificates.issue("second")
        (self.folder / "client.pem").write_bytes(certificate)
        self.write(5)
        self.assertIn("client.pem is missing, empty or wrong", self.until(self.pause))
        (self.folder / "client.key").write_bytes(key)
        self.next_calls_show("second")
        certificates.install(self.folder, "early", from_s=3600)
        self.next_calls_show("second")
        self.stop(self.daemon)

    def test_a_kept_connection_does_not_keep_the_old_certificate(self):
        self.takes_only_a_whole_and_valid_pair(keep_s=600)

    def test_a_refused_new_certificate_parks_nothing(self):
        certificates.install(self.folder, "first")
        self.behind_nginx()
        certificates.install(self.folder, "refused", issuer="other-ca")
        self.write(30)
        self.until(self.pause)
        certificates.install(self.folder, "second")
        self.next_calls_show("second")
        self.assertNotIn("CN=first", (self.folder / "access.log").read_text())
        self.stop(self.daemon)

    def test_a_certificate_that_the_gateway_does_not_accept_is_an_outage(self):
        """nginx answers the same page to a revoked certificate, and the handler's files have not changed."""
        certificates.install(self.folder, "refused", issuer="other-ca")
        self.behind_nginx()
        self.write(30)
        self.assertIn("HTTP 400", self.until(self.pause))
        certificates.install(self.folder, "second")
        self.next_calls_show("second")
        self.write(20, "bad")
        self.until_count("SELECT COUNT(*) FROM message_parked WHERE reason = 'HTTP 400: no such order'", 20)
        self.stop(self.daemon)

    def test_new_authorities_count_for_the_next_call(self):
        certificates.install(self.folder, "first")
        self.behind_nginx()
        self.next_calls_show("first")
        shutil.copy(certificates.of_stack("other-ca.pem"), self.folder / "ca.pem")
        self.write(1)
        self.until_logged(self.daemon, "SSL certificate")
        shutil.copy(certificates.of_stack("ca.pem"), self.folder / "ca.pem")
        self.next_calls_show("first")
        self.stop(self.daemon)


class OverHttp2(Gateway):
    keys = {"concurrency": 8}
    http2 = {"http2": "offer"}


class ManyCalls(Gateway):
    keys = {"concurrency": 8}
    protocol = "TLSv1.2"

    def test_a_resumed_session_does_not_keep_the_old_certificate(self):
        self.takes_only_a_whole_and_valid_pair(keep_s=0)

    def test_a_service_that_ignores_the_certificate_can_still_reject(self):
        certificates.install(self.folder, "old", until_s=-3600)
        self.behind_nginx(verify="off")
        self.write(1)
        self.all_are_done()
        self.write(1, "bad")
        self.until_sql("SELECT reason FROM message_parked", "HTTP 400: no such order")
        self.stop(self.daemon)

    def test_a_surplus_certificate_in_the_chain_does_not_count(self):
        certificates.install(self.folder, "first")
        with (self.folder / "client.pem").open("ab") as chain:
            chain.write(certificates.issue("surplus", until_s=-3600)[0])
        self.behind_nginx()
        self.write(1, "bad")
        self.until_sql("SELECT reason FROM message_parked", "HTTP 400: no such order")
        self.stop(self.daemon)

    def test_a_quoted_token_of_64_kib_is_shown_nowhere(self):
        token, alerts = secrets.token_hex(32764), self.folder / "alerts"
        certificates.install(self.folder, "first")
        (self.folder / "headers").write_text(f"Authorization: Bearer {token}.revoked\n")
        self.configure(alerts={"command": ["sh", "-c", f"cat >>{alerts}"], "interval": "1s", "after": "0s"})
        alerts.touch()
        self.behind_nginx(headers_file="headers")
        self.write(5)
        self.until(lambda: "(HTTP 403)" in alerts.read_text())
        self.assertIn("HTTP 403: denied: Bearer ***", self.call("relmq", "status", status=(0, 1)))
        self.assertNotIn(token[:8], self.all_that_is_shown() + alerts.read_text())
        (self.folder / "headers").write_text(f"Authorization: Bearer {token}\n")
        self.all_are_done()
        self.stop(self.daemon)
