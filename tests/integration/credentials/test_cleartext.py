"""A database that asks for the password in cleartext, as for an account of PAM or LDAP. The server is scripted, so the
test sees each byte that it gets."""

import contextlib
import socketserver
import ssl
import struct
import threading

from tests.rig import SOON_S, Case, quick

from .certificates import FAR, of_stack

PASSWORD = "sent-as-it-is"
CLIENT_SSL = 0x800
CAPABILITIES = 0x1 | 0x8 | 0x200 | 0x8000 | 0x80000  # long password, database, protocol 4.1, secure, plugins


class Login(socketserver.BaseRequestHandler):
    number = 0

    def send(self, body):
        self.request.sendall(struct.pack("<I", len(body) | self.number << 24) + body)

    def receive(self):
        header, = struct.unpack("<I", self.request.recv(4))
        self.number = (header >> 24) + 1
        return self.request.recv(header & 0xffffff)

    def handle(self):
        flags = CAPABILITIES | (CLIENT_SSL if self.server.tls else 0)
        self.request.settimeout(SOON_S)
        with contextlib.suppress(OSError, struct.error), contextlib.ExitStack() as closing:
            greeting = struct.pack("<I9sHBHHB10x13s", 1, b"s" * 8, flags & 0xffff, 45, 2, flags >> 16, 21, b"s" * 12)
            self.send(b"\x0a8.4.0\0" + greeting + self.server.greets + b"\0")
            flags, = struct.unpack("<I", self.receive()[:4])
            self.server.logins += 1
            if encrypted := flags & CLIENT_SSL:
                self.request = closing.enter_context(self.server.tls.wrap_socket(self.request, server_side=True))
                self.receive()
            self.send(b"\xfe" + self.server.asks)
            if PASSWORD.encode() in self.receive():
                self.server.got.add("with TLS" if encrypted else "readable")
            self.send(b"\xff" + struct.pack("<H", 1045) + f"#28000wrong password {PASSWORD}".encode())


class Cleartext(Case):
    servers = ()

    def log_in(self, host, tls=None, offers_tls=False, asks=b"mysql_clear_password\0", greets=b"caching_sha2_password"):
        """Returns how the server has got the password. self.said is the program's output, and self.logins says how
        often the program has answered the greeting."""
        kind, address = ((socketserver.TCPServer, ("127.0.0.1", 0)) if host else
                         (socketserver.UnixStreamServer, str(self.folder / "socket")))
        server = self.enterContext(kind(address, Login))
        server.asks, server.got, server.tls = asks, set(), offers_tls and ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        server.greets, server.logins = greets, 0
        if offers_tls:
            server.tls.load_cert_chain(of_stack("good.pem"), of_stack("server.key"))
        threading.Thread(target=server.serve_forever, args=[0.01]).start()
        self.addCleanup(server.shutdown)
        mysql = {"host": host, "port": server.server_address[1]} if host else {"socket": address}
        self.said = self.call("relmq", "migrate", status=1, env={"RELMQ_MYSQL_PASSWORD": PASSWORD},
                              config={"mysql": mysql | {"tls": tls or {}}})
        self.assertNotIn(PASSWORD, self.said)
        self.logins = server.logins
        return server.got

    @quick
    def test_it_is_refused_over_a_network(self):
        for variables in {}, {"LIBMYSQL_ENABLE_CLEARTEXT_PLUGIN": "1"}:
            self.env |= variables
            self.assertEqual(self.log_in(FAR, {"enabled": False}), set())
            self.assertIn("cleartext: set mysql.tls.enabled", self.said)
            self.assertEqual(self.log_in(FAR, {"enabled": False}, asks=b"dialog\0\x05Password: "), set())

    def test_tls_that_the_file_has_not_asked_for_counts_only_if_it_verifies(self):
        self.assertEqual(self.log_in(FAR, offers_tls=True), set())
        self.assertIn("cleartext: set mysql.tls.enabled", self.said)
        verified = {"any_name": True, "ca_file": str(of_stack("ca.pem"))}
        self.assertEqual(self.log_in(FAR, verified, offers_tls=True), {"with TLS"}, self.said)

    @quick
    def test_a_socket_and_loopback_are_allowed(self):
        for host in None, "127.0.0.1", "localhost":
            self.assertEqual(self.log_in(host), {"readable"})
            self.assertNotIn("cleartext", self.said)

    @quick
    def test_tls_counts_only_if_the_server_has_it(self):
        for tls in {"verify": False}, {"any_name": True, "ca_file": str(of_stack("ca.pem"))}:
            self.assertEqual(self.log_in(FAR, tls | {"enabled": True}, offers_tls=True), {"with TLS"}, self.said)
            self.assertEqual(self.log_in(FAR, tls | {"enabled": True}), set())

    @quick
    def test_a_server_without_tls_gets_no_login_of_any_kind(self):
        for plugin in (b"mysql_native_password", b"caching_sha2_password", b"sha256_password", b"client_ed25519",
                       b"mysql_clear_password", b"dialog"):
            for host, greets in ("127.0.0.1", plugin), (FAR, b"mysql_native_password"):
                tls = {} if host == FAR else {"enabled": True, "verify": False}
                self.log_in(host, tls, greets=greets, asks=plugin + b"\0" + b"s" * 20 + b"\0")
                self.assertEqual(self.logins, 0, (plugin, host))
                self.assertIn("the server does not offer TLS", self.said)
