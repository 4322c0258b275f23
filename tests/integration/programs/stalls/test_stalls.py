"""A database that stalls, becomes read-only, or has leases that were written before its clock went back."""

import os
import signal
import time
from pathlib import Path

from tests.rig import ENV, SOON_S, SOURCE

from .shop import PLUGIN, Shop

AHEAD = "NOW(6) + INTERVAL 5 MINUTE"


class Stall(Shop):
    def test_a_relay_sends_at_once_after_a_stall(self):
        """The stall is the stimulus. A pause of four times its length would last until the lease is over."""
        stall_s = 2
        self.configure(publisher={"lease": "60s"})
        self.relay()
        server = int((Path(ENV["RELMQ_STACK_DIR"]) / "run/mysqld.pid").read_text().split()[0])
        os.kill(server, signal.SIGSTOP)
        try:
            time.sleep(stall_s)
        finally:
            os.kill(server, signal.SIGCONT)
        self.write(1)
        began = time.monotonic()
        self.until(lambda: self.number("SELECT COUNT(*) FROM message_outbox") == 0)
        self.assertLess(time.monotonic() - began, 3 * stall_s)
        self.stop_all()

    def test_no_pause_passes_a_renewal(self):
        """Without a broker, the relay has nothing to do for poll_max."""
        self.configure(publisher={"lease": "3s", "poll_max": "5s"}, rabbitmq={"port": self.dead_port})
        self.relay()
        renewals = "SELECT DISTINCT UNIX_TIMESTAMP(expires_at) FROM outbox_relay"
        seen = set()
        self.until(lambda: seen.update(self.sql(renewals).split()) or len(seen) >= 3)
        self.assertEqual(self.sql("SELECT DISTINCT epoch FROM outbox_lease"), "1")
        self.stop_all()


class ReadOnly(Shop):
    def setUp(self):
        super().setUp()
        self.user = self.account()
        self.addCleanup(self.sql, "SET GLOBAL read_only = 0")

    def test_an_account_with_global_rights_commits_nothing(self):
        self.sql(f"CREATE ROLE r{self.user}; GRANT ALL ON *.* TO r{self.user}; GRANT r{self.user} TO {self.user};"
                 f"SET DEFAULT ROLE r{self.user} {'FOR' if 'Maria' in self.sql('SELECT VERSION()') else 'TO'}"
                 f" {self.user}")
        self.addCleanup(self.sql, f"DROP ROLE r{self.user}")
        self.handle({"kind": "sql", "statements": [
            "INSERT INTO effects (id, `key`) VALUES (:msg_id, :business_key)", f"DO GET_LOCK('{self.name}', 9)",
            f"DO RELEASE_LOCK('{self.name}')"]})
        relay, consumer = self.relay(), self.consumer()
        watch = self.daemon("relmq", "parked", "watch", says="watch")
        with self.session() as gate:
            self.assertEqual(gate.number(f"SELECT GET_LOCK('{self.name}', {SOON_S})"), 1)
            self.write(20)
            self.until(lambda: self.number("SELECT COUNT(*) FROM message_outbox") == 0)
            self.until(lambda: self.number("SELECT COUNT(*) FROM information_schema.processlist"
                                           " WHERE info LIKE 'DO GET_LOCK%'"))
            self.sql("SET GLOBAL read_only = 1")  # while transactions are open
        for daemon in relay, consumer, watch:
            self.until_logged(daemon, "read-only")
        self.until(lambda: not self.sessions(self.user))
        self.assertEqual(self.sql("SELECT COUNT(*) FROM effects; SELECT COUNT(*) FROM message_inbox").split(),
                         ["0", "0"])
        self.sql("SET GLOBAL read_only = 0")
        self.all_arrive()
        self.stop_all()

    def test_other_accounts_pay_no_round_trip_for_a_commit(self):
        self.configure(consumer={"batch_max": 1})
        self.relay(), self.consumer()
        self.sql("SET GLOBAL log_output = 'TABLE', general_log = 1")
        self.addCleanup(self.sql, "SET GLOBAL general_log = 0, log_output = DEFAULT; TRUNCATE mysql.general_log")
        self.write(300)
        self.all_arrive()
        asked = self.number("SELECT COUNT(*) FROM mysql.general_log WHERE argument LIKE 'SELECT CONCAT(@@read_only)%'")
        self.assertLess(asked, 300)
        self.stop_all()


class LeasesAhead(Shop):
    def test_shards(self):
        """Shards of dead relays, of one that left no row, and released ones. A further relay has a long lease, which is
        its right."""
        first = self.start("relmq-publisher")  # records the virtual host
        self.until_logged(first, "owns 16 of")
        self.stop(first)
        self.sql(f"UPDATE outbox_lease SET expires_at = {AHEAD},"
                 " owner = IF(shard = 15, 'patient', ELT(1 + shard % 4, 'new', 'o''ld', 'unlisted', ''));"
                 "INSERT INTO outbox_relay (owner, expires_at, report) VALUES"
                 f" ('new', {AHEAD}, '{{\"lease_ms\": 1000}}'),"
                 f" ('o''ld', {AHEAD}, NULL), ('garbled', {AHEAD}, '{{'),"
                 f" ('patient', {AHEAD}, JSON_OBJECT('lease_ms', 600000))")
        relay = self.daemon("relmq-publisher", says="clock has gone back")
        self.until(lambda: self.number("SELECT COUNT(*) FROM outbox_relay WHERE expires_at > NOW(6)") == 2)
        self.assertEqual(self.sql("SELECT owner FROM outbox_lease WHERE expires_at > NOW() + INTERVAL 1 MINUTE"),
                         "patient")
        self.sql("UPDATE outbox_relay SET report = '{\"lease_ms\": 1000}' WHERE owner = 'patient'")
        self.until_logged(relay, "owns 16 of")
        self.stop_all()

    def test_a_live_relay_with_a_longer_lease_keeps_its_shards(self):
        self.configure(publisher={"lease": "10m"})
        self.relay()
        self.until(lambda: self.number("SELECT COUNT(report) FROM outbox_relay"))
        leases = "SELECT shard, owner, epoch FROM outbox_lease WHERE expires_at > NOW() + INTERVAL 5 MINUTE"
        before = self.rows(leases)  # without the times, which the first relay may still renew
        self.configure(publisher={"lease": "1s"})
        self.daemon("relmq-publisher", says="no shard is free")
        self.assertEqual((len(before), self.rows(leases)), (16, before))
        self.stop_all()

    def test_held_keys(self):
        self.env["RELMQ_FAIL"] = "consumer.least_lease_ms=1000"
        self.handle(PLUGIN, on_retry="hold_key")
        self.configure(dlx={"queues": [{"queue": "orders", "tiers": ["1h"]}]})
        self.call("relmq-test-declare")
        self.relay()
        consumer = self.consumer()
        self.write(2, body="until:2")
        self.write(1, body="retry")
        self.until(lambda: self.number("SELECT COUNT(*) FROM message_deferred") == 3)
        self.stop(consumer)
        self.sql(f"UPDATE message_deferred SET next_attempt_at = {AHEAD}, created_at = {AHEAD},"
                 " starts = msg_id = '1', attempts = msg_id <> '3', payload = 'ok'")  # leased, delayed, due at once
        self.consumer()
        self.until_sql("SELECT msg_id FROM message_deferred", "2")
        self.assertEqual(self.sql("SELECT id FROM effects ORDER BY id").split(), ["1", "3"])
        self.stop_all()

    def test_claims(self):
        self.handle({"kind": "exec", "command": [
            "/usr/bin/python3", str(SOURCE / "tests/support/handlers/exec_handler.py"), str(self.folder / "record")]})
        self.sql("INSERT INTO message_inbox (consumer, msg_id, state, epoch, lease_owner, lease_until, processed_at)"
                 f" VALUES ('orders', '1', 2, 1, 'dead', {AHEAD}, {AHEAD} - INTERVAL 1 SECOND),"
                 f" ('orders', '2', 2, 1, 'perhaps alive', {AHEAD}, NOW())")
        self.relay(), self.consumer()
        self.write(2)
        self.until_sql("SELECT state FROM message_inbox WHERE msg_id = '1'", "1")
        self.until(lambda: not self.sql("SELECT 1 FROM message_inbox WHERE lease_until > NOW() + INTERVAL 30 SECOND"))
        self.stop_all()
