"""A relay or a consumer runs with all its tables and rights, or not at all."""

import re

from tests.rig import ENV, Case, quick

HANDLER = {"kind": "sql", "statements": ["INSERT INTO effects VALUES (:payload.n)"]}
DAEMONS = "relmq-publisher", "relmq-consumer"


class Needs(Case):
    def prepare(self):
        self.sql("CREATE TABLE effects (n INT)")
        self.configure(publisher={"lease": "1s"},
                       consumer={"report_interval": "100ms", "queues": [{"queue": "work", "handler": HANDLER}]})
        self.call("relmq", "setup")

        self.sql(f"CREATE USER {self.name} IDENTIFIED BY '{ENV['RELMQ_MYSQL_PASSWORD']}';"
                 f"GRANT INSERT ON effects TO {self.name}")
        self.addCleanup(self.sql, f"DROP USER {self.name}")
        self.own = {"mysql": {"user": self.name}}

    def send(self, n):
        self.sql("INSERT INTO message_outbox (routing_key, payload) VALUES ('work', %s)", f'{{"n": {n}}}')

    def start_with_the_grants_that_it_names(self, program):
        for _ in range(30):
            daemon = self.start(program, config=self.own)
            self.until(lambda daemon=daemon: daemon.poll() is not None or re.search("owns 16|consum(es|ing)",
                                                                                    daemon.log()) is not None)
            if daemon.poll() is None:
                return daemon
            self.ends(daemon, 1)
            self.sql(re.search(r'GRANT [^"\n]*', daemon.log())[0])
        return self.fail(f"{program} asks for ever more rights")

    def test_the_grants_that_a_daemon_names_are_all_that_it_needs(self):
        for without_broker in False, True:
            if without_broker:
                self.without_broker()
                self.sql("DELETE FROM relmq_broker; UPDATE outbox_lease SET epoch = 0")
                self.call("relmq", "setup")

            daemons = [self.start_with_the_grants_that_it_names(program) for program in DAEMONS]
            self.send(1)
            self.until_sql("SELECT COUNT(*) FROM effects", 1 + without_broker)
            self.stop(*daemons)
            for daemon in daemons:
                self.assertNotIn("denied", daemon.log())

    @quick
    def test_a_daemon_refuses_the_tables_of_an_earlier_release(self):
        self.sql("ALTER TABLE outbox_lease DROP COLUMN confirmed_at")
        for program in DAEMONS:
            self.assertIn("outbox_lease of an earlier release: run `relmq setup", self.call(program, status=1))

    def test_a_right_that_is_revoked_is_an_outage(self):
        daemons = [self.start_with_the_grants_that_it_names(program) for program in DAEMONS]
        self.sql(f"REVOKE UPDATE ON relmq_process FROM {self.name}")
        for daemon in daemons:
            self.until_logged(daemon, "the account lacks a right: GRANT SELECT, INSERT, UPDATE, DELETE ON")

        self.send(1)
        self.sql(f"GRANT UPDATE ON relmq_process TO {self.name}")
        self.until_sql("SELECT n FROM effects", 1)
        self.assertEqual(self.number("SELECT COUNT(*) FROM message_failure"), 0)
        self.stop(*daemons)
