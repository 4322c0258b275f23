"""What relmq init writes and says about servers beyond loopback."""

import json
from urllib.parse import quote

from tests.integration.credentials import test_required_tls
from tests.integration.credentials.certificates import FAR, of_stack
from tests.rig import ENV, Case

# The servers' certificate is only for localhost, so one test gives the database a certificate with both names.
NAME = f"subjectAltName=DNS:{FAR},DNS:localhost"


class InitTls(Case):
    def prepare(self):
        self.env = {name: value for name, value in self.env.items() if not name.startswith("RELMQ_MYSQL_")}

    def url(self, host=FAR, port=None):
        login = f"{ENV['RELMQ_MYSQL_USER']}:{quote(ENV['RELMQ_MYSQL_PASSWORD'], safe='')}"
        return f"mysql://{login}@{host}:{port or ENV['RELMQ_MYSQL_PORT']}/{self.name}"

    def init(self, *arguments, **options):
        said = self.call("relmq", "init", "--force", "--config", "made.json", *arguments, **options)
        self.made = json.loads((self.folder / "made.json").read_text())
        return said

    def test_a_certificate_that_cannot_be_verified_gets_no_key(self):
        """With "enabled": true, whoever answers in the server's place could ask for the password in cleartext."""
        self.assertIn("uses the database's TLS, but could not verify its certificate", self.init(self.url()))
        self.assertNotIn("tls", self.made["mysql"])
        self.call("relmq", "setup", "--config", "made.json")

        self.assertIn("must offer TLS", self.init("--offline", self.url()))
        self.assertNotIn("tls", self.made["mysql"])

    def test_a_certificate_that_can_be_verified_is(self):
        def show(certificate):
            of_stack("server.pem").write_bytes(certificate.read_bytes())
            self.sql("FLUSH SSL" if "MariaDB" in self.sql("SELECT VERSION()") else "ALTER INSTANCE RELOAD TLS")

        self.call("openssl", "req", "-new", "-key", of_stack("server.key"), "-subj", "/CN=far", "-addext", NAME,
                  "-addext", "basicConstraints=CA:FALSE", "-CA", of_stack("ca.pem"), "-CAkey", of_stack("ca.key"),
                  "-out", "far.pem")
        self.addCleanup(show, of_stack("good.pem"))
        show(self.folder / "far.pem")
        self.env["SSL_CERT_FILE"] = str(of_stack("ca.pem"))

        self.assertIn("its certificate is verified", self.init(self.url()))
        self.assertEqual(self.made["mysql"]["tls"], {"enabled": True, "verify": True})
        self.call("relmq", "setup", "--config", "made.json")

    def test_a_database_without_tls_needs_the_word_of_the_url(self):
        proxy = self.enterContext(test_required_tls.Proxy(int(ENV["RELMQ_MYSQL_PORT"])))
        said = self.call("relmq", "init", "--config", "made.json", self.url(port=proxy.port), status=1)
        self.assertIn("?ssl-mode=DISABLED", said)
        self.assertEqual(proxy.readable, b"")
        self.assertFalse((self.folder / "made.json").exists())

        self.assertIn("payloads pass in the clear", self.init(self.url(port=proxy.port) + "?ssl-mode=DISABLED"))
        self.assertEqual(self.made["mysql"]["tls"], {"enabled": False})
        self.call("relmq", "setup", "--config", "made.json")

    def test_what_passes_in_the_clear_is_named_only_beyond_loopback(self):
        for host, tls, lines in ("127.0.0.1", None, 0), (FAR, {"enabled": False}, 3):
            web = "127.0.0.1" if tls is None else "web.invalid"  # init calls neither address
            said = self.init(self.url("127.0.0.1"),
                             f"amqp://{ENV['RELMQ_AMQP_USER']}@{host}:{ENV['RELMQ_AMQP_PORT']}/{self.name}",
                             "--management-url", f"http://{web}", "--queue", "q", "--url", f"http://{web}/")
            self.assertEqual((self.made["rabbitmq"].get("tls"), self.made["mysql"].get("tls")), (tls, None))
            self.assertEqual(said.count("in the clear; for TLS"), lines, said)
            self.call("relmq", "--check-config", "--config", "made.json")
