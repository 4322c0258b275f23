"""Default ids on a private MariaDB server with a replica: the replica has the same ids, and gives such ids itself."""

import contextlib
import json
import os
import shutil
import subprocess
import tempfile
import time
import unittest
from pathlib import Path

from galera import AS_ROOT, SMALL, START_S, reserve_port

INSERT = "INSERT INTO message_outbox (routing_key, payload)"
WRITES = f"""
    {INSERT} VALUES ('q', '');
    {INSERT} VALUES ('q', ''), ('q', '');
    {INSERT} SELECT 'q', '' UNION ALL SELECT 'q', '';
    INSERT INTO message_outbox (msg_id, routing_key, payload) VALUES (DEFAULT, 'q', '');
    PREPARE again FROM "{INSERT} VALUES ('q', '')"; EXECUTE again; EXECUTE again;
    INSERT INTO orders VALUES (1), (2);
    CALL send();"""
ROWS = 11
IDS = "SELECT msg_id FROM message_outbox WHERE msg_id LIKE '________-____-7___-8___-____________' ORDER BY id"


class Server:
    def __init__(self, stack, folder, number):
        self.folder, self.port = folder, reserve_port(stack)
        self.login = ["--no-defaults", f"--socket={folder}/socket", "--user=root"]
        server = subprocess.Popen([
            "/usr/sbin/mariadbd", "--no-defaults", *SMALL, *AS_ROOT, f"--datadir={folder}", f"--tmpdir={folder}",
            f"--socket={folder}/socket", f"--log-error={folder}/error.log", f"--port={self.port}",
            "--bind-address=127.0.0.1", "--log-bin=log", f"--server-id={number}"])
        stack.callback(server.wait)
        stack.callback(server.kill)

    def sql(self, script, database="shop"):
        return subprocess.run(["mariadb", *self.login, "-BN", database], input=script, stdout=subprocess.PIPE,
                              encoding="utf-8", check=True, timeout=START_S).stdout.splitlines()


class Replica(unittest.TestCase):
    def until(self, read, expected):
        deadline = time.monotonic() + START_S
        while (seen := read()) != expected and time.monotonic() < deadline:
            time.sleep(0.05)
        self.assertEqual(seen, expected)

    def setUp(self):
        stack = self.enterContext(contextlib.ExitStack())
        top = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="relmq-replica-")))
        password = os.urandom(16).hex()
        subprocess.run(["mariadb-install-db", "--no-defaults", *SMALL, *AS_ROOT, f"--datadir={top}/one",
                        f"--tmpdir={top}", "--auth-root-authentication-method=normal", "--skip-test-db",
                        "--skip-name-resolve", "--force"], check=True, stdout=subprocess.DEVNULL, timeout=START_S)
        shutil.copytree(top / "one", top / "two")
        self.primary, self.replica = Server(stack, top / "one", 1), Server(stack, top / "two", 2)
        for server in self.primary, self.replica:
            self.until((server.folder / "socket").exists, True)
            server.sql("SET sql_log_bin = 0; DROP USER IF EXISTS root@'127.0.0.1', root@'::1'", "mysql")
        self.primary.sql(f"GRANT ALL ON *.* TO relmq@'127.0.0.1' IDENTIFIED BY '{password}'; CREATE DATABASE shop",
                         "mysql")
        self.replica.sql(f"CHANGE MASTER TO master_host = '127.0.0.1', master_port = {self.primary.port},"
                         f" master_user = 'relmq', master_password = '{password}'; START SLAVE", "mysql")
        (top / "relmq.json").write_text(json.dumps(
            {"mysql": {"host": "127.0.0.1", "port": self.primary.port, "user": "relmq", "database": "shop"}}))
        subprocess.run([os.environ["RELMQ_PROGRAM"], "migrate", "--config", top / "relmq.json"],
                       env=os.environ | {"RELMQ_MYSQL_PASSWORD": password}, check=True, timeout=START_S)
        self.primary.sql(f"CREATE TABLE orders (n INT); CREATE PROCEDURE send() {INSERT} VALUES ('q', '');"
                         f"CREATE TRIGGER sends AFTER INSERT ON orders FOR EACH ROW {INSERT} VALUES ('q', '')")

    def test_has_the_same_ids(self):
        for log_format in "MIXED", "ROW":
            self.primary.sql(f"SET binlog_format = {log_format}; {WRITES}")
        ids = self.primary.sql(IDS)
        self.assertEqual(len(set(ids)), 2 * ROWS)
        log, position = self.primary.sql("SHOW MASTER STATUS")[0].split()[:2]
        self.replica.sql(f"DO MASTER_POS_WAIT('{log}', {position}, {START_S // 2}); STOP SLAVE", "mysql")
        self.assertEqual(self.replica.sql(IDS), ids)
        self.replica.sql(WRITES)
        self.assertEqual(len(set(self.replica.sql(IDS))), 3 * ROWS)


if __name__ == "__main__":
    unittest.main()
