"""relmq's DDL beside an open transaction, such as a backup's: it lets the writers go first, and names the blocker."""

import pymysql

from tests.rig import ENV, Case

WRITE = "INSERT INTO message_outbox (routing_key, payload) VALUES ('q', '')"
WAITING = ("SELECT COUNT(*) FROM information_schema.processlist WHERE db = DATABASE()"
           " AND state = 'Waiting for table metadata lock'")
INDEXES = ("SELECT GROUP_CONCAT(DISTINCT index_name ORDER BY index_name) FROM information_schema.statistics"
           " WHERE table_schema = DATABASE() AND table_name = 'message_outbox' AND index_name <> 'PRIMARY'")
HASTY = "table_lock.pause_ms=100"
IN_USE = "is in use"


class TableLocks(Case):
    servers = ("mysql",)

    def prepare(self):
        self.without_broker()
        self.call("relmq", "setup")

    def account(self, grant):
        user = f"{self.name}@'127.0.0.1'"
        self.sql(f"CREATE USER {user} IDENTIFIED BY '{ENV['RELMQ_MYSQL_PASSWORD']}';"
                 f"GRANT ALL ON {self.name}.* TO {user}; {grant} TO {user}")
        self.addCleanup(self.sql, f"DROP USER {user}")
        self.configure(mysql={"user": self.name})

    def backup(self, table="message_outbox"):
        session = self.session()
        session.sql(f"START TRANSACTION WITH CONSISTENT SNAPSHOT; SELECT COUNT(*) FROM {table}")
        return session

    def impatient(self):
        """A session whose statement fails when it has waited two seconds for a table."""
        session = self.session()
        session.sql("SET lock_wait_timeout = 2")
        return session

    def test_four_setups_hold_no_writer_up_for_two_seconds(self):
        self.configure(audit=True, publisher={"keep_sent": True})
        backup, writer = self.backup(), self.impatient()
        setups = [self.start("relmq", "setup") for _ in range(4)]

        def warnings(text):
            writer.sql(WRITE)
            return sum(setup.log().count(text) for setup in setups)

        self.until(lambda: warnings(IN_USE) >= 3)
        self.until(lambda: warnings("another migration is running"), 3)
        self.assertEqual([IN_USE in setup.log() for setup in setups].count(True), 1)
        backup.commit()
        for setup in setups:
            self.ends(setup)
        self.assertEqual(self.sql(INDEXES), "due,msg_id,ready")

    def test_each_kind_of_statement_lets_the_other_users_go_first(self):
        read = "SELECT COUNT(*) FROM {}"
        for command, before, table in [
                ("migrate --indexes all", "DO 1", "message_outbox"),
                ("migrate --indexes needed", "DO 1", "message_outbox"),
                ("migrate", "ALTER TABLE message_inbox DROP KEY processed_at", "message_inbox"),
                ("migrate", "ALTER TABLE relmq_layout DROP key_from;"
                            "DELETE FROM relmq_schema_addition WHERE version >= 26", "relmq_layout"),
                ("migrate", "ALTER TABLE message_outbox ALTER msg_id SET DEFAULT (UUID());"
                            "DELETE FROM relmq_schema_addition WHERE version >= 9", "message_outbox"),
                ("migrate --to 7", "DELETE FROM relmq_schema WHERE version = 7", "message_outbox"),
                ("uninstall --yes", "DO 1", "message_outbox"),
                ("uninstall --yes", None, "message_inbox")]:
            with self.subTest(command=command, before=before):
                self.sql(before) if before else self.call("relmq", "setup")
                backup = self.backup(table)
                process = self.start("relmq", *command.split())
                self.until_sql(WAITING, 1)
                self.impatient().sql(read.format(table))
                self.until_logged(process, f"{self.name}.{table} {IN_USE}")
                backup.commit()
                self.ends(process)
        self.assertEqual(self.sql("SHOW TABLES"), "")

    def test_a_transaction_that_never_ends_is_given_up_after_a_pause(self):
        backup = self.backup()
        said = self.call("relmq", "migrate", "--indexes", "all", fail="table_lock.patience_ms=0", status=1)
        self.assertIn("an account with the right PROCESS", said)
        self.assertRegex(said, r"message_outbox has been in use for ([3-9]|\d\d)s: repeat the command")
        backup.commit()
        self.assertEqual(self.sql(INDEXES), "ready")

    def warning(self):
        said = self.call("relmq", "migrate", "--indexes", "all", fail=HASTY + ",table_lock.patience_ms=0", status=1)
        return next(line for line in said.splitlines() if IN_USE in line)

    def test_the_right_process_names_the_old_transactions(self):
        self.account("GRANT PROCESS ON *.*")
        backup = self.backup()
        self.assertRegex(self.warning(), rf"probably by connection {backup.thread_id()} \(relmq_admin@\S+, for \d+s\)")

    def test_the_performance_schema_names_only_the_holder(self):
        self.account("GRANT PROCESS, SELECT ON *.*")
        self.sql("CREATE TABLE orders (id INT PRIMARY KEY)")
        other, backup = self.backup("orders"), self.backup()
        line = self.warning()
        self.assertIn(f"connection {backup.thread_id()} ", line)
        certain = self.sql("SELECT @@performance_schema") == "1"
        self.assertEqual((f"connection {other.thread_id()} " in line, "probably" in line), (not certain, not certain))

    def test_a_statement_that_an_administrator_has_ended_does_not_come_again(self):
        backup = self.backup()
        process = self.start("relmq", "migrate", "--indexes", "all", fail=HASTY)

        def end_statement():
            for (connection,) in self.rows(WAITING.replace("COUNT(*)", "id")):
                try:
                    self.sql(f"KILL QUERY {connection}")
                except pymysql.OperationalError:
                    pass  # the process has ended meanwhile
            return process.poll()

        self.until(end_statement, 1)
        self.assertIn("interrupted", process.log())
        backup.commit()
