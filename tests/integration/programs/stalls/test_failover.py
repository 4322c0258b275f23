"""A primary and its replica: a switchover, a failover while the replica lags, and a clock that goes back. The programs'
account has global rights."""

import json
import secrets
import shutil
import signal
import struct
import tempfile
import unittest
from pathlib import Path

from tests.rig import BUILD, SOON_S, Database, reserve_port, run
from tests.support import manual
from tests.support.galera import AS_ROOT, SMALL

from .shop import EFFECTS, Shop
from .splitter import Splitter

PASSWORD = secrets.token_hex(16)


def setUpModule():
    global EMPTY
    top = Path(unittest.enterModuleContext(tempfile.TemporaryDirectory(prefix="relmq-failover-")))
    EMPTY = top / "data"
    (top / "account.sql").write_text(
        f"FLUSH PRIVILEGES;\nGRANT ALL ON *.* TO 'relmq'@'127.0.0.1' IDENTIFIED BY '{PASSWORD}';\n"
        "CREATE USER behind@'127.0.0.1';\nGRANT ALL ON `relmq_test_%`.* TO behind@'127.0.0.1';\n")  # see splitter.py
    run("mariadb-install-db", "--no-defaults", *SMALL, *AS_ROOT, f"--datadir={EMPTY}", f"--tmpdir={top}",
        f"--extra-file={top}/account.sql", "--skip-test-db", "--skip-name-resolve", "--force", timeout=4 * SOON_S)


class Server(Database):
    def __init__(self, case, folder, number, env=None):
        shutil.copytree(EMPTY, folder)
        self.port = reserve_port(case.enterContext)
        super().__init__(host="127.0.0.1", port=self.port, user="relmq", password=PASSWORD)
        self.process = case.start(
            "/usr/sbin/mariadbd", "--no-defaults", *SMALL, *AS_ROOT, f"--datadir={folder}", f"--tmpdir={folder}",
            f"--socket={folder}/socket", f"--log-error={folder}/error.log", f"--port={self.port}",
            "--bind-address=127.0.0.1", "--skip-name-resolve", "--table-open-cache=200", f"--server-id={number}",
            "--log-bin=changes", "--binlog-format=ROW", "--innodb-flush-method=nosync", env=env)


class OwnServers(Shop):
    """sql() goes to the primary, once there is one."""

    def make_tables(self):
        self.env["RELMQ_MYSQL_PASSWORD"] = PASSWORD

    def begin(self, *servers):
        self.until(lambda: all(server.answers() for server in servers))
        del self.config["mysql"]["host"], self.config["mysql"]["port"]
        self.configure(mysql={"user": "relmq", "hosts": [f"127.0.0.1:{server.port}" for server in servers]})
        servers[0].sql(f"CREATE DATABASE {self.name}")
        self.database = servers[0].using(self.name)
        self.call("relmq", "migrate")
        self.sql(EFFECTS)


class Failover(OwnServers):
    def setUp(self):
        super().setUp()
        self.old, self.new = (Server(self, self.folder / f"db{n}", n) for n in (1, 2))
        self.begin(self.old, self.new)
        self.new.sql("SET GLOBAL read_only = 1, rpl_semi_sync_slave_enabled = 1;"
                     f"CHANGE MASTER TO MASTER_HOST = '127.0.0.1', MASTER_PORT = {self.old.port},"
                     f" MASTER_USER = 'relmq', MASTER_PASSWORD = '{PASSWORD}'; START SLAVE")
        self.catch_up()

    def catch_up(self):
        position = self.old.sql("SELECT @@gtid_binlog_pos")
        self.assertEqual(self.new.sql(f"SELECT MASTER_GTID_WAIT('{position}', {SOON_S - 1})"), "0")

    def lag(self):
        """With the messages in the broker, the replica stops receiving."""
        relay = self.relay()
        self.write(20)
        self.until(lambda: self.number("SELECT COUNT(*) FROM message_outbox WHERE status = 0") == 0)
        self.stop(relay)
        self.catch_up()
        self.new.sql("STOP SLAVE")

    def promote(self):
        self.new.sql("STOP SLAVE; SET GLOBAL read_only = 0")
        self.database = self.new.using(self.name)

    def test_a_switchover_under_load_loses_nothing(self):
        """The replica gets nothing that is committed after the switch."""
        self.configure(consumer={"batch_max": 2})
        self.relay(), self.consumer()
        self.write(1500)
        self.until(lambda: self.number("SELECT COUNT(*) FROM effects"))
        self.new.sql("STOP SLAVE")
        position = self.old.sql("SET GLOBAL read_only = 1; SELECT @@gtid_binlog_pos")
        self.new.sql("CHANGE MASTER TO MASTER_USE_GTID = slave_pos;"
                     f"START SLAVE UNTIL master_gtid_pos = '{position}'")
        self.assertEqual(self.new.sql(f"SELECT MASTER_GTID_WAIT('{position}', {SOON_S - 1})"), "0")
        self.promote()
        self.write(20)
        self.all_arrive()
        self.until(lambda: self.old.sql(
            f"SELECT COUNT(*) FROM information_schema.processlist WHERE db = '{self.name}'") == "0")
        self.stop_all()

    def losses(self):
        """Those that a new consumer finds. It writes its first heartbeat when it has decided."""
        known = self.sql("SELECT MAX(id) FROM relmq_process")
        self.consumer()
        self.until(lambda: self.sql("SELECT MAX(id) FROM relmq_process") != known)
        return self.sql("SELECT evidence FROM relmq_loss")

    def test_a_restart_on_a_replica_that_lagged_is_reported(self):
        consumer = self.consumer()
        self.until_sql("SELECT server FROM relmq_process", "1")
        consumer.send_signal(signal.SIGSTOP)
        self.lag()
        consumer.send_signal(signal.SIGCONT)
        self.all_arrive()
        self.stop(consumer)
        self.old.process.kill()
        self.promote()
        self.configure(mysql={"hosts": [f"127.0.0.1:{self.new.port}"]})
        self.assertIn("another server", self.losses())
        self.assertIn("database-went-back", self.call("relmq", "status", "--problems", status=1))

    def test_a_failover_without_a_loss_under_running_programs_is_quiet(self):
        consumer = self.consumer()
        self.until_sql("SELECT server FROM relmq_process", "1")
        self.old.sql("SET GLOBAL read_only = 1")
        self.until_logged(consumer, "read-only")
        self.catch_up()
        self.old.process.kill()
        self.promote()
        self.until_sql("SELECT server FROM relmq_process", "2")
        consumer.kill()
        self.assertEqual(self.losses(), "")

    def test_a_move_after_a_clean_stop_is_quiet(self):
        consumer = self.consumer()
        self.until_sql("SELECT server FROM relmq_process", "1")
        self.stop(consumer)
        self.catch_up()
        self.old.process.kill()
        self.promote()
        self.assertEqual(self.losses(), "")

    def test_a_chmod_of_the_data_folder_is_quiet(self):
        consumer = self.consumer()
        self.until_sql("SELECT COUNT(*) FROM relmq_process", "1")
        consumer.kill()
        self.until_sql("SELECT MAX(expires_at) < NOW(6) FROM relmq_process", "1")
        for file in (self.folder / "db1" / self.name).iterdir():
            file.chmod(0o660)
        self.sql("FLUSH TABLES")
        self.assertEqual(self.sql("SELECT create_time > (SELECT MAX(beat_at) FROM relmq_process)"
                                  " FROM information_schema.tables WHERE table_name = 'relmq_process'"), "1")
        self.assertEqual(self.losses(), "")

    def test_a_proxy_that_splits_reads_is_refused_and_one_that_does_not_works(self):
        self.catch_up()
        proxy = self.enterContext(Splitter(self.old.port, self.new.port))
        self.env["RELMQ_MYSQL_PASSWORD"] = ""
        self.configure(mysql={"user": "behind", "hosts": [f"127.0.0.1:{proxy.port}"]})
        refusal = "a proxy sends reads to a replica"
        for command in "setup", "status":
            self.assertIn(refusal, self.call("relmq", command, status=(1, 2)))
        for program in "relmq-publisher", "relmq-consumer":
            self.daemon(program, says=refusal)
        proxy.splits = False
        self.write(20)
        self.all_arrive()
        self.stop_all()

    def test_semi_sync_keeps_effects_that_the_replica_lacks_from_being_acked(self):
        gate = self.folder / "gate"
        gate.touch()
        self.env["RELMQ_FAIL"] = f"consumer.before_commit=hold:{gate}@0"  # each worker waits
        self.consumer()  # a start writes the queue's row, and would later wait for the replica too
        self.lag()
        self.old.sql("SET GLOBAL rpl_semi_sync_master_enabled = 1, rpl_semi_sync_master_timeout = 86400000,"
                     " rpl_semi_sync_master_wait_point = AFTER_SYNC")
        gate.unlink()
        self.until(lambda: self.number("SELECT SUM(info LIKE 'COMMIT%') AND SUM(state LIKE '%semi-sync%') IS TRUE"
                                       " FROM information_schema.processlist"))
        self.old.process.kill()
        self.promote()
        self.all_arrive()
        self.stop_all()

    def test_the_check_of_the_manual_finds_and_repairs_lost_effects(self):
        check, = manual.blocks("admin/checks/repair/README.md", "Find lost messages", "json")
        check = json.loads(check.replace("'points'", "'orders'").replace("1 HOUR", "-1 HOUR"))
        self.configure(publisher={"keep_sent": True}, checks=[check | {"grace": "100ms"}])
        self.stop(self.consumer())  # the replica must know that the queue is this database's
        self.lag()
        consumer = self.consumer()
        self.all_arrive()
        self.stop(consumer)  # all are acked
        self.old.process.kill()
        self.promote()
        self.relay(), self.consumer()
        self.assertEqual(self.number("SELECT COUNT(*) FROM effects"), 0)
        self.call("relmq", "reconcile", "--repair", "--yes", status=1)
        self.until(lambda: self.number("SELECT COUNT(*) FROM effects") == 20)
        self.call("relmq", "reconcile")
        self.stop_all()


class Clock(OwnServers):
    def test_a_silent_relay_is_replaced_after_the_clock_went_back(self):
        clock = self.enterContext((self.folder / "clock").open("wb", buffering=0))
        clock.write(struct.pack("q", 0))
        self.begin(Server(self, self.folder / "db", 1,
                          {"LD_PRELOAD": BUILD / "tests/integration/libtest_fastclock.so", "MOVED_CLOCK": clock.name}))
        silent = self.relay()
        self.until(lambda: self.number("SELECT COUNT(report) FROM outbox_relay"))
        silent.send_signal(signal.SIGSTOP)  # as if it ran elsewhere: nothing shows that it has died
        clock.seek(0)
        clock.write(struct.pack("q", -300))
        ahead = "SELECT COUNT(*) FROM outbox_lease WHERE expires_at > NOW() + INTERVAL 1 MINUTE"
        self.assertEqual(self.number(ahead), 16)
        self.write(20)
        self.relay()
        self.until(lambda: self.number("SELECT COUNT(*) FROM message_outbox") == 0)
        silent.send_signal(signal.SIGCONT)
        self.stop_all()
