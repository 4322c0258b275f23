"""TLS is required, and a proxy before the real database offers none. The proxy keeps each byte that it gets."""

import json

from tests.rig import ENV, Case, quick

from ..interceptor import Interceptor, cut
from .certificates import FAR, of_stack

PASSWORD = "for-tls-only"
PLUGINS = "mysql_native_password", "caching_sha2_password", "sha256_password", "ed25519"


class Proxy(Interceptor):
    """While `has_tls` is False, the greeting offers no TLS, and what clients send goes to `readable`."""

    has_tls = False

    def __init__(self, server_port):
        super().__init__(server_port)
        self.readable, self.plain_links = b"", []

    def _answers(self, link, stream):
        head = stream.read(4)
        greeting = bytearray(stream.read(int.from_bytes(head[:3], "little")))
        if not self.has_tls:
            greeting[greeting.index(0) + 15] &= ~0x08  # CLIENT_SSL, behind the version, the id and the salt
            self.plain_links.append(link)
        link.answer(head + greeting)
        while data := stream.read1():
            link.answer(data)

    def _requests(self, link, stream):
        while data := stream.read1():
            if link in self.plain_links:
                self.readable += data
            link.server.sendall(data)


class RequiredTls(Case):
    servers = ("mysql",)

    def prepare(self):
        self.proxy = self.enterContext(Proxy(int(ENV["RELMQ_MYSQL_PORT"])))
        self.configure(mysql={"port": self.proxy.port, "tls": {"enabled": True, "verify": False}})

    def account(self, plugin):
        """A new account, which caching_sha2_password does not have in its cache."""
        user = f"{self.name}_{PLUGINS.index(plugin)}"
        secret = f"USING PASSWORD('{PASSWORD}')" if "MariaDB" in self.sql("SELECT VERSION()") else f"BY '{PASSWORD}'"
        self.sql(f"CREATE USER {user} IDENTIFIED WITH {plugin} {secret}; GRANT ALL ON {self.name}.* TO {user}")
        self.addCleanup(self.sql, f"DROP USER {user}")
        self.configure(mysql={"user": user})
        self.env["RELMQ_MYSQL_PASSWORD"] = PASSWORD

    def is_refused(self, **options):
        self.proxy.has_tls = False
        said = self.call("relmq", "migrate", status=1, **options)
        self.assertEqual(self.proxy.readable, b"")
        self.assertIn("the server does not offer TLS", said)
        return said

    def be_silent_and_far(self):
        self.configure(mysql={"host": FAR, "tls": {}})

    def proposed_command(self):
        self.proxy.has_tls = True
        self.without_broker()
        self.call("relmq", "migrate")
        self.sql("DROP TABLE message_inbox")
        found = json.loads(self.capture("relmq", "status", "--problems", "--json", status=1).stdout)["problems"]
        command, = (problem["command"] for problem in found if "mysql --no-defaults" in problem["command"])
        return command

    def test_beyond_loopback_a_silent_configuration_requires_tls(self):
        self.be_silent_and_far()
        self.assertRegex(self.is_refused(), "turn it on there, or .* mysql.tls.enabled = false.*ssl-mode=DISABLED")
        self.is_refused(env={"RELMQ_MYSQL_URL": f"mysql://{FAR}"})
        self.is_refused(env={"RELMQ_MYSQL_HOSTS": f"127.0.0.1:{self.dead_port},{FAR}"})
        self.config = json.loads(self.capture("relmq", "--show-config").stdout)
        self.is_refused()

        self.proxy.has_tls = True
        self.assertNotIn("warn", self.call("relmq", "migrate").lower())

    def test_the_configuration_may_allow_the_clear(self):
        self.be_silent_and_far()
        for way in ({"config": {"mysql": {"tls": {"enabled": False}}}}, {"config": {"mysql": {"host": "127.0.0.1"}}},
                    {"env": {"RELMQ_MYSQL_TLS_ENABLED": "false"}},
                    {"env": {"RELMQ_MYSQL_URL": f"mysql://{FAR}?ssl-mode=DISABLED"}}):
            self.proxy.readable = b""
            self.call("relmq", "migrate", **way)
            self.assertIn(b"SELECT", self.proxy.readable)

    def test_an_authority_without_enabled_is_not_ignored(self):
        for host in "localhost", FAR:
            self.configure(mysql={"host": host, "tls": {"ca_file": str(of_stack("other-ca.pem")), "any_name": True}})
            self.is_refused()
            self.proxy.has_tls = True
            self.assertIn("error 2026", self.call("relmq", "migrate", status=1))
            self.configure(mysql={"tls": {"ca_file": str(of_stack("ca.pem")), "any_name": True}})
            self.call("relmq", "migrate")

    def test_the_server_of_a_check_follows_the_same_rule(self):
        (self.folder / "password").write_text(ENV["RELMQ_MYSQL_PASSWORD"])
        self.be_silent_and_far()
        other = self.config["mysql"] | {"password_file": "password"}
        cipher = ("SELECT VARIABLE_VALUE <> '' FROM {}.session_status WHERE VARIABLE_NAME = 'Ssl_cipher'"
                  .format("information_schema" if "MariaDB" in self.sql("SELECT VERSION()") else "performance_schema"))
        self.configure(mysql={"host": "127.0.0.1", "port": int(ENV["RELMQ_MYSQL_PORT"])},
                       reconcile={"servers": [{"name": "other", "mysql": other}]},
                       checks=[{"name": "c", "grace": "0s", "expected": {"sql": "SELECT 1"},
                                "found": {"sql": cipher, "server": "other"}}])
        self.call("relmq", "migrate")
        self.assertIn("the server does not offer TLS", self.call("relmq", "reconcile", status=1))
        self.assertEqual(self.proxy.readable, b"")

        self.proxy.has_tls = True
        self.call("relmq", "reconcile")

    @quick
    def test_each_plugin_of_the_server_logs_in_only_with_tls(self):
        active = self.sql("SELECT PLUGIN_NAME FROM information_schema.PLUGINS WHERE PLUGIN_STATUS = 'ACTIVE'").split()
        plugins = [plugin for plugin in PLUGINS if plugin in active]
        self.assertTrue(plugins)
        for plugin in plugins:
            self.account(plugin)
            for _ in "uncached", "cached":
                self.is_refused()
                self.proxy.has_tls = True
                self.call("relmq", "migrate")

    def test_each_way_to_require_tls(self):
        authority = {"enabled": True, "ca_file": str(of_stack("ca.pem"))}
        for tls in authority, authority | {"any_name": True}:
            self.is_refused(config={"mysql": {"tls": tls}})

        del self.config["mysql"]
        url = f"mysql://{ENV['RELMQ_MYSQL_USER']}@127.0.0.1:{self.proxy.port}/{self.name}?ssl-mode=REQUIRED"
        self.is_refused(env={"RELMQ_MYSQL_URL": url, "RELMQ_MYSQL_PORT": ""})

    def test_a_proposed_command_requires_tls_also_if_relmq_verifies_nothing(self):
        self.be_silent_and_far()
        command = self.proposed_command()
        self.proxy.has_tls = False
        self.assertIn("SSL is required", self.call("sh", "-c", command, status=1))
        self.assertEqual(self.proxy.readable, b"")

    def test_a_proposed_command_requires_tls_too(self):
        self.configure(mysql={"host": "localhost", "tls": {"enabled": True, "ca_file": str(of_stack("ca.pem"))}})
        command = self.proposed_command()
        self.assertIn("message_outbox", self.call("sh", "-c", command))

        self.proxy.has_tls = False
        self.assertIn("SSL is required", self.call("sh", "-c", command, status=1))
        self.assertEqual(self.proxy.readable, b"")

    def test_running_programs_send_nothing_while_tls_is_gone(self):
        """They reconnect with a new password and have a former one. The handler's time-out needs a session for KILL."""
        self.be_silent_and_far()
        file = self.folder / "password"
        file.write_text(self.env.pop("RELMQ_MYSQL_PASSWORD"))
        self.without_broker()
        self.sql("CREATE TABLE effects (n INT)")
        handler = {"kind": "sql", "statements": ["INSERT INTO effects SELECT SLEEP(:payload)"]}
        self.configure(mysql={"password_file": str(file)}, publisher={"doorbell": True},
                       consumer={"queues": [{"queue": "q", "handler": handler, "handler_timeout": "2s"}]})
        self.proxy.has_tls = True
        self.call("relmq", "setup")
        program = self.start("relmq", "run")
        write = "INSERT INTO message_outbox (routing_key, payload) VALUES ('q', %s)"
        self.sql(write, "0")
        self.until_sql("SELECT COUNT(*) FROM effects", 1)

        self.proxy.has_tls = False
        file.write_text("not-yet-known")
        self.sql(write, "20")
        self.until(lambda: self.proxy.plain_links or self.proxy.readable)
        for link in self.proxy.links[:]:
            cut(link)
        self.until_logged(program, "the server does not offer TLS")
        self.until(lambda: len(self.proxy.plain_links) > 10)

        self.proxy.has_tls = True
        self.sql(write, "0")
        self.until(lambda: self.number("SELECT COUNT(*) FROM effects") > 1)
        self.assertEqual(self.proxy.readable, b"")
