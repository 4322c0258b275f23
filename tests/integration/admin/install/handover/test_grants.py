"""What `relmq setup --print sql` and `--print grants` give a DBA, and the checks of those rights at the start."""

import re

from tests.integration.admin.rights import printed_grants
from tests.rig import ENV, SOURCE, Case, quick

HANDLER = {"kind": "sql", "statements": ["INSERT INTO effects VALUES (:payload.n)"]}
ALL_FEATURES = {
    "audit": True,
    "serve": {"actions": True},
    "consumer": {"queues": [{"queue": "work", "handler": HANDLER, "on_park": "hold_key",
                             "bindings": [{"exchange": "shop", "routing_key": "#"}]},
                            {"queue": "step", "handler": HANDLER}]},
    "sagas": [{"name": "order", "queue": "order.saga",
               "steps": [{"name": "step", "command": "step", "optional": True}]}]}
PROGRAMS = {"relay": ["relmq-publisher"], "consumer": ["relmq-consumer"], "serve": ["relmq", "serve"],
            "admin": ["relmq", "setup"]}


class Grants(Case):
    def prepare(self):
        self.env["RELMQ_SERVE_PASSWORD"] = self.page_password

    def printed(self, *words, **options):
        return self.capture("relmq", "setup", "--print", *words, **options).stdout

    def make_accounts(self, script):
        self.sql(script)
        for account in re.findall(r"(?m)^CREATE USER IF NOT EXISTS (\S+)", script):
            self.addCleanup(self.sql, f"DROP USER IF EXISTS {account}")
            self.sql(f"ALTER USER {account} IDENTIFIED BY '{ENV['RELMQ_MYSQL_PASSWORD']}' ACCOUNT UNLOCK")

    def hand_over(self):
        """One account, that of the file, with no right to change a table."""
        self.configure(mysql={"user": self.name})
        self.sql(self.printed("sql"))
        self.make_accounts(self.printed("grants"))

    def expect_each_grant_needed(self, roles):
        self.sql("CREATE TABLE effects (n INT)")
        self.sql(self.printed("sql"))
        script = self.printed("grants", "--each-program")
        self.make_accounts(script)
        self.call("relmq", "setup")

        for role in roles:
            account = f"`{self.name}-{role}`@`%`"
            for rights, table in printed_grants(script, role):
                with self.subTest(role=role, table=table):
                    self.sql(f"REVOKE {rights} ON {table} FROM {account}")
                    said = self.call(*PROGRAMS[role], config={"mysql": {"user": f"{self.name}-{role}"}}, status=1)
                    grant = f"GRANT {rights} ON `{self.name}`.{table} TO {account}"
                    self.sql(grant)
                    self.assertIn(grant, said)

    def test_without_any_one_grant_its_program_refuses_and_names_it(self):
        self.configure(**ALL_FEATURES)
        self.expect_each_grant_needed(PROGRAMS)

    def test_the_same_without_a_broker(self):
        self.configure(**ALL_FEATURES)
        self.without_broker()
        self.expect_each_grant_needed(["relay", "consumer", "serve"])

    @quick
    def test_the_prints_need_no_server_and_no_password(self):
        self.dead.listen()
        self.dead.setblocking(False)
        self.configure(mysql={"port": self.dead_port, "password_file": "not-written-yet"})

        script = self.printed("sql")
        self.assertRegex(script, r"\A(--.*\n)*-- Plain use fills two tables: message_outbox .* message_inbox")
        self.assertNotRegex(script, "(?m)^ALTER")

        tables = re.findall(r"(?m)^CREATE (?:TABLE IF NOT EXISTS|.* VIEW) (\w+)",
                            (SOURCE / "common/schema/tables.sql").read_text())
        granted = [table for _, table in printed_grants(self.printed("grants", "--each-program"), "admin")]
        self.assertCountEqual(granted, tables)
        self.assertRaises(BlockingIOError, self.dead.accept)

    def test_a_new_account_is_locked_and_an_old_one_keeps_its_password(self):
        self.configure(mysql={"user": self.name})
        self.sql(self.printed("sql") + self.printed("grants"))
        self.addCleanup(self.sql, f"DROP USER {self.name}")
        login = {"unix_socket": None, "host": "127.0.0.1", "port": self.config["mysql"]["port"], "user": self.name}
        self.assertFalse(self.database.using(self.name, **login, password="").answers())

        self.sql(f"ALTER USER {self.name} IDENTIFIED BY '{ENV['RELMQ_MYSQL_PASSWORD']}' ACCOUNT UNLOCK")
        self.sql(self.printed("grants"))
        self.call("relmq", "setup")

    def test_a_later_feature_gets_its_index_from_the_script(self):
        self.hand_over()
        self.call("relmq", "setup")
        features = {"publisher": {"keep_sent": True}}, {"sagas": ALL_FEATURES["sagas"]}, {"audit": True}
        for feature, change in zip(features, ["ADD KEY msg_id", "ADD KEY due", "DROP KEY due"], strict=True):
            self.configure(**feature)
            self.assertIn("`relmq setup --print sql", self.call("relmq", "setup", status=1))
            self.assertIn("would change: index", self.call("relmq", "setup", "--dry-run"))

            script = self.printed("sql")
            self.assertIn(change, script)
            self.sql(script)
            self.call("relmq", "setup")
            self.assertIn("-- Nothing is missing.", self.printed("sql"))

    def test_the_script_for_a_new_database_records_nothing_in_an_old_one(self):
        self.call("relmq", "setup")
        self.sql("DELETE FROM relmq_schema_addition")
        ended = self.capture("relmq", "setup", "--print", "sql", config={"mysql": {"port": self.dead_port}})
        self.assertIn("this script is for a new database", ended.stderr)

        with self.assertRaisesRegex(Exception, "Duplicate entry"):
            self.sql(ended.stdout)
        self.assertEqual(self.number("SELECT COUNT(*) FROM relmq_schema_addition"), 0)

    def test_no_account_is_told_to_get_the_rights_of_another(self):
        self.configure(consumer={"queues": [{"queue": "work", "handler": HANDLER}]})
        self.sql("CREATE TABLE effects (n INT);" + self.printed("sql"))
        self.make_accounts(self.printed("grants", "--each-program"))

        said = self.call("relmq", "setup", config={"mysql": {"user": f"{self.name}-admin"}})
        self.assertIn("note: queue work: its statements were not checked", said)
        self.assertNotIn("warning", said)

        relay = {"mysql": {"user": f"{self.name}-relay"}}
        said = self.call("relmq", "setup", "--print", "sql", config=relay, status=1)
        self.assertTrue(said.endswith("; use an account that may read all of relmq's tables\n"), said)
        self.sql(f"REVOKE SELECT ON relmq_schema FROM `{self.name}-relay`")
        self.assertIn("this script is for a new database", self.call("relmq", "setup", "--print", "sql", config=relay))

    def test_an_account_that_nothing_names_is_named_after_the_service(self):
        self.config = {"mysql": {"database": "ledger"}}
        self.env = {"RELMQ_CONFIG": str(self.file)}
        urls = {"RELMQ_MYSQL_URL": "mysql://anna@localhost/ledger", "RELMQ_RABBITMQ_URL": "amqp://anna@localhost"}

        for what, key, account in ("grants", "mysql.user", "TO `{}`@"), ("broker", "rabbitmq.user", "account {} "):
            ended = self.capture("relmq", "setup", "--print", what)
            self.assertIn(account.format("ledger"), ended.stdout)
            self.assertIn(f"set {key} to ledger", ended.stderr)
            self.assertIn(account.format("anna"), self.printed(what, env=urls))

    def test_names_stay_names(self):
        odd = f"{self.name[-8:]}`; DROP x '"
        self.configure(mysql={"user": odd})
        self.sql(self.printed("sql", "--from-nothing") + self.printed("grants"))
        self.sql(f"DROP USER `{odd.replace('`', '``')}`")

        for words, cause in ((["--service", "a\nDROP TABLE x"], "control character"),
                             (["--service", "x" * 27], "shorter name with --service")):
            said = self.call("relmq", "setup", "--print", "grants", "--each-program", *words, status=2)
            self.assertIn(cause, said)
