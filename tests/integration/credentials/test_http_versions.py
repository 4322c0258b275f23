"""Which version of HTTP an `http` handler takes for large headers, and for a gateway that refuses HTTP/1.1."""

import ctypes
import re
import socket

from tests.rig import ENV, free_port

from .calling import Calling

NGINX = """daemon off; master_process off; pid nginx.pid; error_log stderr; events {}
http {
    client_body_temp_path temp; proxy_temp_path temp; fastcgi_temp_path temp; uwsgi_temp_path temp; scgi_temp_path temp;
    log_format version '$http_x_relmq_type $server_protocol'; access_log access.log version;
    log_format length '$request_length'; access_log lengths.log length;
    large_client_header_buffers 4 512k;
    server {
        listen 127.0.0.1:%(port)d ssl http2;
        ssl_certificate %(tls)s/good.pem; ssl_certificate_key %(tls)s/server.key;
        location / {
            if ($http_x_relmq_type = bad) { return 422; }
            if ($server_protocol != HTTP/2.0) { return %(to_http1)d "upgrade"; }
            return 204;
        }
    }
}"""


def libcurl_version():
    describe = ctypes.CDLL("libcurl.so.4").curl_version
    describe.restype = ctypes.c_char_p
    return tuple(map(int, re.match(rb"libcurl/(\d+)\.(\d+)", describe()).groups()))


class Versions(Calling):
    def setUp(self):
        super().setUp()
        self.port, self.tls = free_port(), ENV["RELMQ_TLS_DIR"]

    def call_through(self, server, http2, path="hook"):
        def listens():
            self.assertIsNone(server.poll(), server.log())
            with socket.socket() as client:
                return client.connect_ex(("127.0.0.1", self.port)) == 0

        self.until(listens)
        self.configure(consumer={"workers": 1})
        self.launch({"kind": "http", "url": f"https://localhost:{self.port}/{path}", "http2": http2,
                     "tls": {"ca_file": f"{self.tls}/ca.pem"}}, concurrency=4, max_attempts=1)

    def nginx(self, to_http1):
        (self.folder / "nginx.conf").write_text(NGINX % {"port": self.port, "tls": self.tls, "to_http1": to_http1})
        return self.start("/usr/sbin/nginx", "-p", self.folder, "-c", "nginx.conf", "-e", "stderr")

    def write_headers(self, size, kind="large", character="x"):
        half = f"REPEAT('{character}', {size // 2})"
        self.sql("INSERT INTO message_outbox (routing_key, msg_id, type, payload, headers) VALUES "
                 f"('work', 'h{size}', '{kind}', '{{}}', JSON_OBJECT('one', {half}, 'other', {half}))")

    def others_are_done(self):
        self.write(5)
        self.until_sql("SELECT COUNT(*) FROM message_inbox WHERE state = 1 AND msg_id LIKE 'm%'", self.written)

    def reason_of_parked(self):
        """A failure costs an attempt only while the service answers other calls."""
        return self.until(lambda: self.others_are_done() or self.sql("SELECT reason FROM message_parked"))

    def test_headers_and_url_that_http2_cannot_carry_take_http1(self):
        self.call_through(self.nginx(to_http1=204), "offer", path="hook?signature=" + "a" * 3000)
        for size in 61_000, 63_000:
            self.write_headers(size, kind=size)
            self.written += 1
            self.all_are_done()
        self.until((self.folder / "access.log").read_text, "61000 HTTP/2.0\n63000 HTTP/1.1\n")
        self.stop(self.daemon)

    def test_a_gateway_that_refuses_http1_and_keeps_the_connection_gets_http2_also_after_large_headers(self):
        self.call_through(self.nginx(to_http1=426), "auto")
        self.others_are_done()
        self.write_headers(66_000, kind="bad")
        self.until_sql("SELECT msg_id FROM message_parked", "h66000")
        self.others_are_done()
        self.write_headers(67_000)
        self.assertIn("66 KiB of headers are too many for HTTP/2: HTTP 426: upgrade",
                      self.until(lambda: self.sql("SELECT reason FROM message_parked WHERE msg_id = 'h67000'")))
        self.stop(self.daemon)

    def test_a_426_does_not_blame_large_headers_where_http2_is_off(self):
        self.call_through(self.nginx(to_http1=426), "never")
        self.write_headers(67_000)
        self.until_sql("SELECT reason FROM message_parked", "HTTP 426: upgrade")
        self.stop(self.daemon)

    def test_a_service_without_http1_gets_what_http2_can_carry_and_the_rest_is_parked(self):
        (self.folder / "hook").write_text("fine")
        self.call_through(self.start("/usr/sbin/nghttpd", "-a", "127.0.0.1", "-d", self.folder, str(self.port),
                                     f"{self.tls}/server.key", f"{self.tls}/good.pem"), "offer")
        self.write_headers(64_000)
        self.until_sql("SELECT msg_id FROM message_inbox WHERE state = 1", "h64000")
        self.write_headers(66_000)
        self.assertIn("65 KiB of headers may be too many", self.reason_of_parked())
        self.stop(self.daemon)

    def test_a_header_of_over_300_kib_arrives_whole_unless_libcurl_would_leave_it_out(self):
        self.call_through(self.nginx(to_http1=204), "never")
        self.write_headers(210_000, character=" ")  # three bytes each in the request
        if (8, 13) <= libcurl_version() < (8, 22):
            self.assertIn("sends no header of over 300 KiB", self.reason_of_parked())
        else:
            self.until_sql("SELECT msg_id FROM message_inbox WHERE state = 1", "h210000")
            self.assertGreater(int(self.until((self.folder / "lengths.log").read_text)), 630_000)
        self.stop(self.daemon)

    def test_headers_that_libcurl_cannot_send_are_parked(self):
        self.call_through(self.nginx(to_http1=204), "never")
        self.write_headers(400_000, character=" ")  # three bytes each in the request
        self.assertRegex(self.reason_of_parked(), "117. KiB of headers may be too many")
        self.stop(self.daemon)
