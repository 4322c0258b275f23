"""Passwords and certificates that change while the daemons run, and secrets that are empty."""

import os
import re
import shutil
import signal
from pathlib import Path

from tests.rig import ALL_RIGHTS, ENV, manage, stack

from .shop import Shop


class Rotation(Shop):
    def setUp(self):
        super().setUp()
        self.user = self.account()
        self.tell_servers("first")
        self.addCleanup(manage, "DELETE", f"users/{self.user}")
        self.configure(rabbitmq={"user": self.user})
        del self.env["RELMQ_MYSQL_PASSWORD"], self.env["RELMQ_RABBITMQ_PASSWORD"]
        self.tell_files("first")

    def tell_servers(self, password):
        self.sql(f"ALTER USER {self.user} IDENTIFIED BY '{password}'")
        manage("PUT", f"users/{self.user}", {"password": password, "tags": ""})
        manage("PUT", f"permissions/{self.name}/{self.user}", ALL_RIGHTS)

    def tell_files(self, password):
        for name in "mysql", "rabbitmq":
            (self.folder / f"relmq.{name}-password").write_text(password + "\n")

    def use_files(self):
        self.configure(**{name: {"password_file": f"relmq.{name}-password"} for name in ("mysql", "rabbitmq")})

    def cut(self):
        self.cut_sessions(self.user)
        stack("ctl", "close_all_user_connections", self.user, "test")

    def all_work(self):
        """A message takes effect, another one is parked in the table, and the consumer reports that."""
        self.write(8)
        self.all_arrive()
        self.sql("DELETE FROM message_parked; INSERT INTO message_outbox (routing_key, msg_id, payload)"
                 " VALUES ('orders', UUID(), 'reject')")
        self.until(lambda: self.number("SELECT COUNT(*) FROM message_parked"))
        self.until(lambda: self.number("SELECT SUM(JSON_EXTRACT(report, '$.total.done')) + 0 >= "
                                       f"{self.written} IS TRUE FROM relmq_consumer"))

    def start_all(self):
        self.relay(), self.consumer()
        self.daemon("relmq", "parked", "watch", says="watch")
        self.serve(cache="0s")

    def test_files(self):
        self.use_files()
        self.start_all()
        self.tell_files("second")  # the servers do not know it yet
        self.cut()
        self.all_work()
        self.tell_servers("third")  # the files do not have it yet
        self.cut()
        self.until_logged(self.daemons[0], "1045")
        self.until_logged(self.daemons[0], "ACCESS_REFUSED")
        self.tell_files("third")
        self.all_work()
        self.until(lambda: not re.search("database-down|broker-down", self.get("/health").text))
        self.daemons[0].send_signal(signal.SIGHUP)
        self.until_logged(self.daemons[0], "was read again")
        self.stop_all()
        for daemon in self.daemons:
            self.assertNotRegex(daemon.log(), "second\\b|third|restart is needed")

    def test_credentials(self):
        self.env["CREDENTIALS_DIRECTORY"] = str(self.folder)
        self.start_all()
        self.tell_servers("second")
        self.tell_files("second")
        self.cut()
        self.all_work()
        self.stop_all()

    def test_a_pipe_is_read_once(self):
        self.use_files()
        pipe = self.folder / "relmq.mysql-password"
        pipe.unlink()
        os.mkfifo(pipe)
        relay = self.start("relmq-publisher")
        pipe.write_text("first")
        self.until_logged(relay, "owns 16 of")
        self.stop(relay)

    def test_an_empty_file_is_named(self):
        self.use_files()
        self.tell_files("")
        self.assertRegex(self.capture("relmq", "--check-config").stderr,
                         "mysql.password_file: .*relmq.mysql-password is empty")
        self.assertIn("relmq.mysql-password is empty", self.capture("relmq", "migrate", status=1).stderr)
        self.assertIn("relmq.rabbitmq-password is empty", self.call("relmq", "parked", "list", status=1))
        relay = self.daemon("relmq-publisher", says="1045")
        self.tell_files("first")
        self.until_logged(relay, "owns 16 of")
        self.stop_all()

    def test_the_empty_credential_of_a_unit_is_named(self):
        self.env["CREDENTIALS_DIRECTORY"] = str(self.folder)
        self.tell_files("")
        relay = self.daemon("relmq-publisher", says="(credential relmq.mysql-password is empty)")
        for name in "mysql", "rabbitmq":
            self.assertRegex(relay.log(), f"credential relmq.{name}-password is empty, .*LXC.*{name}.password_file")
        self.stop_all()


class Certificates(Shop):
    def test_a_new_authority_needs_no_restart(self):
        made = Path(ENV["RELMQ_TLS_DIR"])
        shutil.copy(made / "other-ca.pem", self.folder / "ca.pem")
        secure = {"host": "localhost", "tls": {"enabled": True, "ca_file": "ca.pem"}}
        self.configure(mysql=secure, rabbitmq=secure | {"port": int(ENV["RELMQ_AMQP_TLS_PORT"])})
        relay = self.daemon("relmq-publisher", says="TLS refused")
        self.until_logged(relay, "error 2026")
        shutil.copy(made / "ca.pem", self.folder / "ca.pem")
        self.write(1)
        self.until(lambda: self.number("SELECT COUNT(*) FROM message_outbox") == 0)
        self.stop_all()
