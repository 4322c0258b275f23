"""A suite empties all tables between its tests, relmq's too."""

import contextlib

import pymysql

from .suite import Suite, queue

BOUND = queue(bindings=[{"exchange": "shop", "routing_key": "order.*"}])
WAYS = [(how, reverse) for how in ("TRUNCATE", "DELETE FROM") for reverse in (False, True)]
VERSIONS = "SELECT MAX(version) FROM relmq_schema; SELECT MAX(version) FROM relmq_schema_addition"


class Both:
    def write_two(self):
        """Each test of the suite uses the same ids and keys."""
        self.write(1, key="anna")
        self.write(2, "order.placed", "anna", "shop")

    def flows(self):
        self.write_two()
        self.until_sql("SELECT n FROM effects ORDER BY id", "1\n2")
        self.until_sql("SELECT id FROM message_outbox UNION SELECT position FROM message_deferred", "")

    def running(self, entry=BOUND, **sections):
        self.set_up(entry, **sections)
        daemon = self.start("relmq", "run")
        self.flows()
        return daemon

    def test_a_running_relay_does_not_wait_for_its_next_renewal(self):
        daemon = self.running(publisher={"lease": "10m"})
        for way in WAYS:
            epoch = self.number("SELECT MAX(epoch) FROM outbox_lease")
            self.empty(*way)
            self.flows()
            self.assertGreater(self.number("SELECT MIN(epoch) FROM outbox_lease"), epoch + 1)
        self.stop(daemon)

    def test_new_sessions_go_on_and_status_shows_the_loss(self):
        daemon = self.running()
        versions = self.sql(VERSIONS)
        self.empty()
        for session, in self.rows("SELECT id FROM information_schema.PROCESSLIST"
                                  " WHERE db = DATABASE() AND id <> CONNECTION_ID()"):
            with contextlib.suppress(pymysql.MySQLError):  # it may have ended
                self.sql(f"KILL {session}")
        self.flows()
        self.until_sql(VERSIONS, versions)
        self.until(lambda: self.sql("SELECT id FROM relmq_loss"))
        self.assertIn("database-went-back", self.call("relmq", "status"))
        self.stop(daemon)

    def test_one_table_after_another(self):
        daemon = self.running()
        for table in "outbox_lease", "relmq_broker", "relmq_schema", "relmq_layout", "relmq_binding", "relmq_lease":
            self.sql(f"TRUNCATE {table}; TRUNCATE effects; TRUNCATE message_inbox")
            self.flows()
        self.stop(daemon)

    def test_a_table_that_is_created_anew_stays_empty_until_a_new_message(self):
        daemon = self.running(publisher={"lease": "2s"})
        self.until_sql("SELECT NOW() > create_time FROM information_schema.tables"
                       " WHERE table_schema = DATABASE() AND table_name = 'outbox_lease'", 1)
        self.sql("CREATE TABLE fresh LIKE outbox_lease; RENAME TABLE outbox_lease TO dumped, fresh TO outbox_lease")
        self.until_sql(f"SELECT expires_at > '{self.sql('SELECT NOW(6)')}' + INTERVAL 4 SECOND FROM outbox_relay", 1)
        self.assertEqual(self.number("SELECT COUNT(*) FROM outbox_lease"), 0)  # a restore can load its rows
        self.empty()
        self.flows()
        self.stop(daemon)

    def test_the_next_run_until_idle(self):
        self.set_up(BOUND)
        versions = self.sql(VERSIONS)
        for way in WAYS:
            self.empty(*way)
            self.write_two()
            self.expect_effects(2)
            self.assertEqual(self.sql(VERSIONS), versions)


class WithoutBroker(Both, Suite):
    servers = ("mysql",)

    def test_leases_that_were_written_again_do_not_choose_rabbitmq(self):
        self.set_up(BOUND)
        self.empty()
        self.expect_effects(0)
        self.sql("TRUNCATE relmq_broker")
        self.call("relmq", "setup")
        self.assertEqual(self.sql("SELECT broker FROM relmq_broker"), "none")

    def test_tables_that_lack_a_migration_are_not_recorded_as_complete(self):
        self.set_up()
        self.sql("DROP TABLE relmq_retired")
        self.empty()
        self.assertIn("relmq setup", self.call("relmq", "run", "--until-idle", status=1))
        self.assertEqual(self.sql(VERSIONS), "NULL\nNULL")


class WithBroker(Both, Suite):
    def test_partitions(self):
        daemon = self.running(BOUND | {"partitions": 2})
        for way in WAYS[:2]:
            self.empty(*way)
            self.flows()
        self.stop(daemon)
