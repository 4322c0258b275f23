"""Passwords and certificates that change while the daemons run, and secrets that are empty."""

import base64
import contextlib
import http.client
import json
import os
import re
import shutil
import signal
import subprocess
from pathlib import Path

from rig import ENV, SOON_S, SOURCE
from shop import Shop


def manage(method, path, body=None):
    login = base64.b64encode(f"{ENV['RELMQ_AMQP_USER']}:{ENV['RELMQ_AMQP_PASSWORD']}".encode()).decode()
    with contextlib.closing(http.client.HTTPConnection("127.0.0.1", int(ENV["RELMQ_MGMT_PORT"]), SOON_S)) as broker:
        broker.request(method, f"/api/{path}", body and json.dumps(body),
                       {"Authorization": f"Basic {login}", "Content-Type": "application/json"})
        answer = broker.getresponse()
        assert answer.status < 300, (path, answer.read())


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
        manage("PUT", f"permissions/{self.name}/{self.user}", dict.fromkeys(["configure", "write", "read"], ".*"))

    def tell_files(self, password):
        for name in "mysql", "rabbitmq":
            (self.folder / f"relmq.{name}-password").write_text(password + "\n")

    def use_files(self):
        self.configure(**{name: {"password_file": f"relmq.{name}-password"} for name in ("mysql", "rabbitmq")})

    def cut(self):
        self.cut_sessions(self.user)
        subprocess.run([SOURCE / "tests/support/stack.sh", "ctl", ENV["RELMQ_STACK_DIR"], "close_all_user_connections",
                        self.user, "test"], stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL, check=True,
                       timeout=SOON_S)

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
        self.daemon("relmq-dlx", "watch", says="watch")
        self.serve(cache="0s")

    def test_files(self):
        self.use_files()
        self.start_all()
        self.tell_files("second")  # the servers do not know it yet
        self.cut()
        self.all_work()
        self.tell_servers("third")  # the files do not have it yet
        self.cut()
        self.logs(self.daemons[0], "1045")
        self.logs(self.daemons[0], "ACCESS_REFUSED")
        self.tell_files("third")
        self.all_work()
        self.until(lambda: not re.search("database-down|broker-down", self.get("/health").text))
        self.daemons[0].send_signal(signal.SIGHUP)
        self.logs(self.daemons[0], "was read again")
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
        self.logs(relay, "owns 16 of")
        self.stop(relay)

    def test_an_empty_file_is_named(self):
        self.use_files()
        self.tell_files("")
        self.assertRegex(self.call("relmq", "--check-config"), "mysql.password_file: .*relmq.mysql-password is empty")
        self.assertIn("relmq.mysql-password is empty", self.call("relmq", "migrate", status=1))
        self.assertIn("relmq.rabbitmq-password is empty", self.call("relmq-dlx", "declare", status=1))
        relay = self.daemon("relmq-publisher", says="1045")
        self.tell_files("first")
        self.logs(relay, "owns 16 of")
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
        self.logs(relay, "error 2026")
        shutil.copy(made / "ca.pem", self.folder / "ca.pem")
        self.write(1)
        self.until(lambda: self.number("SELECT COUNT(*) FROM message_outbox") == 0)
        self.stop_all()
