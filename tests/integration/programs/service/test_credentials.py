"""Secrets that come as systemd's credentials: files in $CREDENTIALS_DIRECTORY."""

import base64
import socket

from tests.rig import SOON_S, Case, quick


class WithCredentials(Case):
    def setUp(self):
        super().setUp()
        self.credentials = self.folder / "credentials"
        self.credentials.mkdir()
        self.env["CREDENTIALS_DIRECTORY"] = str(self.credentials)
        self.configure(dlx={"queues": [{"queue": "orders"}]})

    def give(self, name, text):
        (self.credentials / name).write_text(text)


class Serve(WithCredentials):
    servers = ()
    page_password = None

    def test_password_and_address(self):
        recipient = self.enterContext(socket.create_server(("127.0.0.1", 0)))
        recipient.settimeout(SOON_S)
        self.env["no_proxy"] = "*"
        self.give("relmq.serve-password", "sesame\r\n")
        self.give("relmq.alerts-url", f"http://127.0.0.1:{recipient.getsockname()[1]}/token")
        self.configure(alerts={"after": "0s", "interval": "200ms", "timeout": "2s", "retry_delay": "1s"})
        self.serve()
        self.assertEqual(self.get("/").status, 401)
        self.assertEqual(self.get("/", Authorization="Basic " + base64.b64encode(b":sesame").decode()).status, 200)
        with recipient, recipient.accept()[0] as alert:
            self.assertIn(b"POST /token ", alert.recv(4096))

    @quick
    def test_an_empty_one_is_absent(self):
        self.give("relmq.serve-password", "\n")
        self.give("relmq.alerts-url", "")
        self.serve()
        self.assertIn("relmq has no password", self.get("/").text)

    def test_a_bad_one_is_refused_and_not_shown(self):
        for name, text in ("relmq.serve-password", "\nsesame"), ("relmq.alerts-url", "sesame"):
            self.give(name, text)
            said = self.capture("relmq", "--check-config", status=2).stderr
            self.assertIn(name, said)
            self.assertNotIn("sesame", said)
            self.give(name, "")
        self.give("relmq.alerts-url", "sesame")
        self.configure(alerts={"url": "http://127.0.0.1/"})
        self.call("relmq", "--check-config")
        self.env["CREDENTIALS_DIRECTORY"] = str(self.file)
        self.assertIn("cannot read", self.capture("relmq", "--check-config", status=2).stderr)


class Logins(WithCredentials):
    def test_file_then_variable_then_credential(self):
        self.call("relmq", "setup")
        for section, command in ("mysql", ["relmq", "migrate"]), ("rabbitmq", ["relmq", "parked", "list"]):
            variable, name = f"RELMQ_{section.upper()}_PASSWORD", f"relmq.{section}-password"
            self.give(name, "wrong")
            self.call(*command)
            password = self.env.pop(variable)
            self.call(*command, status=1)
            self.give(name, password)
            self.call(*command)
            (self.folder / "empty").touch()
            self.configure(**{section: {"password_file": "empty"}})
            self.call(*command, status=1)

    @quick
    def test_a_path_names_a_credential(self):
        self.call("relmq", "migrate")
        self.give("relmq.mysql-password", self.env["RELMQ_MYSQL_PASSWORD"])
        self.give("other", self.env["RELMQ_MYSQL_PASSWORD"])
        side = {"sql": "SELECT 1", "server": "other"}
        for file, status in ("", 1), ("$CREDENTIALS_DIRECTORY/other", 0):
            server = {"name": "other", "mysql": self.config["mysql"] | {"password_file": file}}
            self.configure(reconcile={"servers": [server]}, checks=[{"name": "a", "expected": side, "found": side}])
            self.call("relmq", "reconcile", status=status)
        del self.env["CREDENTIALS_DIRECTORY"]
        self.call("relmq-publisher", "--check-config")
