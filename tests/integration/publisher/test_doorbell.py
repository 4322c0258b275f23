"""The binary log wakes the relay. Most tests make a relay that has calmed down sleep for an hour, so a row that is sent
proves a ring. They have servers of their own, of the same kind as the stack's."""

import contextlib
import ctypes
import re
import tempfile
import time
import unittest
from pathlib import Path

import pymysql

from tests.integration.programs.stalls.shop import Shop
from tests.rig import BUILD, ENV, SLOWER, SOON_S, SOURCE, Database, quick, run

STACK = SOURCE / "tests/support/stack.sh"
INSERT = "INSERT INTO message_outbox (routing_key, payload) VALUES ('orders', 'x')"
RIGHTS = "GRANT REPLICATION SLAVE, REPLICATION CLIENT ON *.* TO {}"
WORKS = "the binary log wakes this relay"


def lack_of_library():
    """What the relay must say if its client library has no functions for the log; else None."""
    found = re.search(r"=> (\S+/libmysqlclient\S+)", run("ldd", BUILD / "relmq").stdout)
    return "cannot read the binary log" if found and not hasattr(ctypes.CDLL(found[1]), "mysql_binlog_open") else None


class Server(Database):
    def __init__(self, folder):
        options = "log-bin=changes\nserver-id=1\nbinlog-format=ROW\nbinlog-ignore-db=relmq_unlogged\n" \
                  "max-allowed-packet=256M\nloose-plugin-load-add=semisync_source.so"
        unittest.addModuleCleanup(run, STACK, "wipe", folder)
        run(STACK, "up-db", folder, env=ENV | {"RELMQ_STACK_DB_OPTIONS": options}, timeout=4 * SOON_S)
        self.folder = folder
        self.env = dict(line.split("=", 1) for line in (folder / "env").read_text().splitlines() if "=" in line)
        super().__init__(**Database.of_stack(self.env).login)
        self.port = int(self.env["RELMQ_MYSQL_PORT"])
        self.is_mariadb = "MariaDB" in self.sql("SELECT VERSION()")
        self.sql(f"CREATE USER bell IDENTIFIED BY '{ENV['RELMQ_MYSQL_PASSWORD']}'; GRANT ALL ON `relmq%`.* TO bell;"
                 + RIGHTS.format("bell"))

    def readers(self):
        return self.sql("SELECT id FROM information_schema.processlist WHERE command = 'Binlog Dump'").split()


class Relays(Shop):
    def all_sent(self):
        self.until(lambda: self.number("SELECT COUNT(*) FROM message_outbox") == 0)

    def status(self):
        return self.capture("relmq", "status", status=(0, 1)).stdout

    def polls_and_says(self, reason):
        relay = self.daemon("relmq-publisher", says=reason)
        self.sql(INSERT)
        self.all_sent()
        self.until(lambda: "polling: the binary log does not wake this relay" in self.status())
        self.assertEqual(relay.log().count("doorbell"), 1, relay.log())
        return relay


class OnTheStack(Relays):
    """Quick. MariaDB's log is off, and MySQL's is on."""

    def setUp(self):
        super().setUp()
        self.configure(publisher={"doorbell": True, "lease": "10s"})  # half a lease is its database time-out

    def test_without_the_rights_the_relay_polls(self):
        self.stop(self.polls_and_says(lack_of_library() or "GRANT REPLICATION SLAVE, REPLICATION CLIENT ON *.*"))

    @quick
    def test_with_the_rights_the_log_decides(self):
        self.sql(RIGHTS.format(self.account()))
        reason = lack_of_library() or (None if self.number("SELECT @@log_bin") else "with log_bin")
        self.stop(self.polls_and_says(reason) if reason else self.daemon("relmq-publisher", says=WORKS))


@unittest.skipIf(lack_of_library(), "this client library cannot read the binary log")
class OnOwnServers(Relays):

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.top = Path(unittest.enterModuleContext(tempfile.TemporaryDirectory(prefix="relmq-bell-")))
        cls.first = Server(cls.top / "1")

    def make_tables(self):
        self.sleeps_after(1000)
        self.configure(publisher={"doorbell": True, "lease": "10m"})
        self.move_to(self.first, self.name)

    def sleeps_after(self, idle_ms):
        self.env["RELMQ_FAIL"] = f"publisher.idle_ms={idle_ms},publisher.sleep_ms=3600000"

    def move_to(self, server, database):
        self.server, self.database = server, server.using(database)
        self.configure(mysql={"user": "bell", "port": server.port, "database": database})
        server.sql(f"CREATE DATABASE {database}")
        self.call("relmq", "migrate")
        self.sql("CREATE TABLE other (body LONGBLOB)")

    def set_global(self, name, value):
        before = self.sql(f"SELECT @@global.{name}").split()[0]
        self.addCleanup(self.server.sql, f"SET GLOBAL {name} = {before}")
        self.sql(f"SET GLOBAL {name} = {value}")

    def works(self, relay, times=1):
        """Any write to the database serves as a renewal does."""
        self.until(lambda: self.sql("INSERT INTO other VALUES ('')") or relay.log().count(WORKS) >= times)
        return relay

    def asleep(self):
        """No SELECT for longer than any pause of a relay that has not calmed down."""
        seen = {}
        self.until(lambda: time.monotonic() - seen.setdefault(
            self.sql("SHOW GLOBAL STATUS LIKE 'Com_select'").split()[1], time.monotonic()) > 0.4)

    def rings(self, *statements):
        self.asleep()
        self.sql("; ".join(statements))
        self.all_sent()

    def renewals(self, count):
        seen = set()
        self.until(lambda: seen.update(self.rows("SELECT expires_at FROM outbox_relay")) or len(seen) > count)

    def last_events(self):
        return " ".join(self.sql(f"SHOW BINLOG EVENTS IN '{self.logs_of_server()[-1]}'").split())

    def logs_of_server(self):
        return [name for name in self.sql("SHOW BINARY LOGS").split() if name.startswith("changes.")]

    def test_the_doorbell_does_not_stand_in_for_a_stopped_replica(self):
        """Only MariaDB 11.4 and later count the readers before they purge."""
        self.set_global("binlog_expire_logs_seconds", 86400)
        if self.sql("SHOW VARIABLES LIKE 'slave_connections_needed_for_purge'"):
            self.stop(self.daemon("relmq-publisher", says="would count the doorbell as a replica"))
            self.set_global("slave_connections_needed_for_purge", 0)
        self.stop(self.works(self.relay()))

    def test_rows_ring_in_any_image_and_after_rotation_and_purge(self):
        relay = self.works(self.relay())
        self.rings(INSERT)
        self.set_global("binlog_checksum", "NONE")
        self.sql("FLUSH BINARY LOGS")
        self.until(lambda: self.sql(f"PURGE BINARY LOGS TO '{self.logs_of_server()[-1]}'")
                   or len(self.logs_of_server()) == 1)
        self.rings("SET binlog_row_image = MINIMAL", INSERT)
        self.stop(relay)
        self.assertNotIn("WARN", relay.log().upper())
        self.until(lambda: not self.server.readers())

    def test_statements_ring_whether_they_name_the_table_or_not(self):
        row = "message_outbox (msg_id, routing_key, payload) VALUES ('m', 'orders', 'x')"
        self.sql("CREATE TABLE orders (n INT);"
                 f"CREATE TRIGGER sends AFTER INSERT ON orders FOR EACH ROW INSERT INTO {row};"
                 "ALTER TABLE message_outbox ALTER msg_id SET DEFAULT 'm'")  # the default makes MariaDB log rows
        relay = self.works(self.relay())
        for log_format in "MIXED", "STATEMENT":
            self.sql("FLUSH BINARY LOGS")
            self.rings(f"SET binlog_format = {log_format}", "USE mysql", f"INSERT INTO {self.name}.{row}")
            self.rings(f"SET binlog_format = {log_format}", "INSERT INTO orders VALUES (1)")
        self.assertNotIn("Write_rows", self.last_events())
        self.stop(relay)

    def test_compressed_events_ring(self):
        relay = self.works(self.relay())
        long_row = INSERT.replace("'x'", f"'{'x' * 2000}'")
        self.sql("FLUSH BINARY LOGS")
        if self.server.is_mariadb:
            self.set_global("log_bin_compress", 1)
            self.rings(long_row)
            self.rings("SET binlog_format = STATEMENT", long_row)
            self.assertRegex(self.last_events(), "Write_rows_compressed.*Query_compressed")
        else:
            self.rings("SET binlog_transaction_compression = ON", long_row)
            self.assertIn("Transaction_payload", self.last_events())
        self.stop(relay)

    def test_rows_that_show_long_after_their_event_are_sent(self):
        relay = self.works(self.relay())
        with self.session() as session:
            for statement in "XA START 'x'", INSERT, "XA END 'x'", "XA PREPARE 'x'":
                session.sql(statement)
            self.asleep()
            session.sql("XA COMMIT 'x'")
        self.all_sent()
        self.stop(relay)

    def test_a_row_is_sent_when_semi_sync_lets_it_show(self):
        self.sleeps_after(3000)
        relay = self.works(self.relay())
        self.asleep()
        source = "rpl_semi_sync_master" if self.server.is_mariadb else "rpl_semi_sync_source"
        for name, value in ("wait_point", "AFTER_SYNC"), ("timeout", 1000), ("enabled", 1):
            self.set_global(f"{source}_{name}", value)
        self.sql(INSERT)
        self.assertEqual(self.sql(f"SHOW GLOBAL STATUS LIKE '{source}_no_times'").split()[1], "1")
        self.all_sent()
        self.stop(relay)

    def test_rows_that_become_due_and_an_operators_update_need_no_insert(self):
        self.sleeps_after(200)
        later = "INSERT INTO message_outbox (routing_key, payload, status, next_retry_at) VALUES ('orders', 'x', {})"
        relay = self.works(self.relay())
        for status in 2, 4:
            self.sql(later.format(f"{status}, NOW(6) + INTERVAL 1 SECOND"))
            self.all_sent()
        self.stop(relay)
        self.sleeps_after(1000)
        self.sql(later.format("3, NULL"))
        relay = self.works(self.relay())
        self.rings("UPDATE message_outbox SET status = 0")
        self.stop(relay)

    def test_renewals_deletes_and_other_tables_do_not_ring(self):
        """A row that the log lacks shows whether the relay has looked."""
        self.configure(publisher={"lease": "3s"})
        self.sql(f"CREATE DATABASE {self.name}_b; CREATE TABLE {self.name}_b.message_outbox (n INT);"
                 "INSERT INTO message_outbox (routing_key, payload, status) VALUES ('orders', 'x', 3)")
        relay = self.works(self.relay())
        self.renewals(3)
        self.sql("SET sql_log_bin = 0;" + INSERT)
        self.sql("BEGIN; INSERT INTO other VALUES (''); SAVEPOINT s; DELETE FROM message_outbox WHERE status = 3;"
                 f"INSERT INTO {self.name}_b.message_outbox VALUES (1); COMMIT; FLUSH BINARY LOGS")
        self.renewals(2)
        self.assertEqual(self.number("SELECT COUNT(*) FROM message_outbox"), 1)
        self.assertNotIn("polling", self.status())
        self.sql(INSERT)
        self.all_sent()
        self.stop(relay)

    def test_the_slow_poll_finds_a_row_that_the_log_lacks(self):
        self.env["RELMQ_FAIL"] = "publisher.idle_ms=200"
        relay = self.works(self.relay())
        self.rings("SET sql_log_bin = 0", INSERT)
        self.stop(relay)

    def test_a_huge_event_is_skipped_without_being_held(self):
        def peak_kib():
            return int(re.search(r"VmHWM:\s*(\d+)", Path(f"/proc/{relay.pid}/status").read_text())[1])

        relay = self.works(self.relay())
        before = peak_kib()
        self.rings("BEGIN", "INSERT INTO other VALUES (REPEAT('x', 40 << 20))", INSERT, "COMMIT")
        self.works(relay, times=2)
        self.rings(INSERT)
        if SLOWER == 1:  # a sanitizer multiplies the memory
            self.assertLess(peak_kib() - before, 20 * 1024)
        self.stop(relay)
        self.assertNotIn("WARN", relay.log().upper())

    def test_the_relay_polls_while_its_reader_is_locked_out_and_then_listens_again(self):
        relay = self.works(self.relay())
        self.asleep()
        self.sql("REVOKE REPLICATION SLAVE ON *.* FROM bell")
        self.addCleanup(self.server.sql, RIGHTS.format("bell"))
        for reader in self.server.readers():
            with contextlib.suppress(pymysql.MySQLError):  # that of the test before may have ended
                self.sql(f"KILL {reader}")
        self.until_logged(relay, "GRANT REPLICATION SLAVE")
        self.sql(INSERT)
        self.all_sent()
        self.sql(RIGHTS.format("bell"))
        self.works(relay, times=2)
        self.rings(INSERT)
        self.stop(relay)

    def test_a_log_that_leaves_the_database_out_is_not_trusted(self):
        self.move_to(self.first, "relmq_unlogged")
        self.configure(publisher={"lease": "1s"})
        self.stop(self.polls_and_says("binlog_ignore_db leaves out relmq_unlogged"))

    def test_the_doorbell_follows_a_failover(self):
        """The old server's log stays open."""
        second = Server(self.top / "2")
        self.move_to(second, self.name)
        del self.config["mysql"]["host"], self.config["mysql"]["port"]
        self.configure(mysql={"hosts": [f"127.0.0.1:{server.port}" for server in (self.first, second)]},
                       publisher={"lease": "3s"})
        relay = self.daemon("relmq-publisher", says=WORKS)
        self.addCleanup(self.first.sql, "SET GLOBAL read_only = 0")
        self.first.sql("SET GLOBAL read_only = 1")
        self.works(relay, times=2)
        self.rings(INSERT)
        self.until(lambda: not self.first.readers())
        self.stop(relay)
        self.assertNotIn("has not shown", relay.log())

    def test_two_relays_listen_side_by_side_over_tls(self):
        self.sql("ALTER USER bell REQUIRE SSL")
        self.addCleanup(self.server.sql, "ALTER USER bell REQUIRE NONE")
        tls = {"enabled": True, "ca_file": f"{self.first.folder}/tls/ca.pem"}
        self.configure(mysql={"host": "localhost", "tls": tls}, publisher={"lease": "3s"})
        relays = [self.daemon("relmq-publisher", says=WORKS) for _ in range(2)]
        for relay in relays:
            self.until_logged(relay, "owns 8 of")
        self.renewals(6)
        self.write(64, keys=64)
        self.all_sent()
        self.stop_all()
        for relay in relays:
            self.assertEqual(relay.log().count("doorbell"), 1, relay.log())
