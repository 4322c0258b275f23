"""A primary of Group Replication that has lost its majority: it is writable in name, and its commits hang."""

import socket
import subprocess
import uuid
from pathlib import Path

from rig import ENV, SOON_S, SOURCE, Case


def free_port():
    with socket.create_server(("127.0.0.1", 0)) as free:
        return free.getsockname()[1]


class Member:
    def __init__(self, case, folder):
        self.case, self.folder, self.port, self.address = case, folder, free_port(), f"127.0.0.1:{free_port()}"
        programs = subprocess.check_output([SOURCE / "tests/compat/conda-servers.sh", "mysql-8.4"], text=True)
        self.bin = Path(programs.strip()) / "bin"
        self.server = [self.bin / "mysqld", "--no-defaults", "--user=root", f"--datadir={folder}",
                       f"--log-error={folder}.log", "--innodb-redo-log-capacity=8M"]
        subprocess.run([*self.server, "--initialize-insecure"], check=True, timeout=4 * SOON_S)

    def start(self, group, seed):
        self.process = self.case.enterContext(subprocess.Popen([
            *self.server, f"--port={self.port}", f"--socket={self.folder}.sock", "--bind-address=127.0.0.1",
            "--report-host=127.0.0.1", "--mysqlx=off", f"--server-id={self.port}", "--gtid-mode=on",
            "--enforce-gtid-consistency=on", "--plugin-load=group_replication.so",
            *(f"--group-replication-{option}" for option in (
                f"group-name={group}", f"local-address={self.address}", f"group-seeds={seed.address}",
                "ip-allowlist=127.0.0.1", "start-on-boot=off"))]))
        self.case.addCleanup(self.process.kill)
        self.case.until(lambda: self.sql("SELECT 1", check=False), "1")

    def sql(self, script, check=True):
        return subprocess.run([self.bin / "mysql", "--no-defaults", "-uroot", f"-S{self.folder}.sock", "-BN"],
                              input=script, text=True, capture_output=True, check=check,
                              timeout=2 * SOON_S).stdout.strip()

    def join(self, first):
        self.sql(f"SET GLOBAL group_replication_bootstrap_group = {first}; START GROUP_REPLICATION USER = 'root'")
        self.case.until(lambda: self.sql("SELECT DISTINCT member_state, @@read_only FROM "
                                         "performance_schema.replication_group_members"), f"ONLINE\t{int(not first)}")


class Group(Case):
    @classmethod
    def setUpClass(cls):
        cls.open_servers()

    def test_programs_leave_a_primary_that_is_cut_off(self):
        group, old, new = uuid.uuid4(), Member(self, self.folder / "old"), Member(self, self.folder / "new")
        for member in old, new:
            member.start(group, old)
            member.join(member is old)
        old.sql(f"CREATE DATABASE shop; CREATE USER shop IDENTIFIED BY '{ENV['RELMQ_MYSQL_PASSWORD']}';"
                "GRANT ALL ON shop.* TO shop")
        config = {"mysql": {"hosts": [f"127.0.0.1:{old.port}", f"127.0.0.1:{new.port}"], "user": "shop",
                            "database": "shop", "connect_timeout": "2s", "read_timeout": "4s"},
                  "publisher": {"lease": "4s"},
                  "consumer": {"workers": 1, "queues": [{"queue": "orders",
                                                         "handler": {"kind": "sql", "statements": ["DO 1"]}}]}}
        self.call(config, "relmq", "setup")

        def handles(member, count):
            member.sql("INSERT INTO shop.message_outbox (routing_key, payload) VALUES ('orders', '{}')")
            self.until(lambda: new.sql("SELECT COUNT(*) FROM shop.message_inbox", check=False), str(count))

        for program in "relmq-publisher", "relmq-consumer":
            self.addCleanup(self.stop, self.spawn(config, program))
        handles(old, 1)
        new.process.kill()  # and comes back as the majority, which the old primary cannot reach
        new.process.wait()
        new.address = f"127.0.0.1:{free_port()}"
        new.start(group, new)
        new.join(True)
        self.assertEqual(old.sql("SELECT @@read_only"), "0")
        handles(new, 2)
        self.call(config, "relmq", "outbox", "list")
