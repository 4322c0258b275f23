"""Two databases name one queue of one virtual host: production's, and one that is meant for staging."""

import secrets

from tests.rig import ENV, manage, quick

from .services import Services

REFUSED = "is consumed by another database"
SOON = "home.leave_ms=1000"


class Homes(Services):
    def prepare(self):
        super().prepare()
        self.configure(**self.service("orders"))
        self.call("relmq", "setup")
        self.second = self.create_database(name := "relmq_" + secrets.token_hex(4))
        self.second_name, self.staging = name, {"mysql": {"database": name}}

    def make_staging(self):
        self.call("relmq", "migrate", config=self.staging)
        self.second.sql("CREATE TABLE effects (queue VARCHAR(20), n INT)")

    def copy_to_staging(self):
        """As a dump does, with the invisible columns."""
        for table, columns in self.rows(
                "SELECT table_name, GROUP_CONCAT('`', column_name, '`') FROM information_schema.columns"
                " WHERE table_schema = DATABASE() AND table_name NOT LIKE '%text'"
                " AND COALESCE(generation_expression, '') = '' GROUP BY 1"):
            self.second.sql(f"CREATE TABLE {table} LIKE {self.name}.{table};"
                            f" INSERT INTO {table} ({columns}) SELECT {columns} FROM {self.name}.{table}")

    def pretend_other_server(self, database):
        """The database has the name that it had at its last use of the queue, but was on another server."""
        database.sql("UPDATE relmq_layout SET home_place = CONCAT(DATABASE(), '@old.0')")

    def pretend_upgrade(self, database):
        """The database has consumed the queue with a release that kept no home."""
        database.sql("UPDATE relmq_layout SET home = NULL, home_place = NULL; INSERT INTO message_inbox"
                     " (consumer, msg_id, state, processed_at) VALUES ('orders', 'old', 1, NOW(6))")

    def consumer(self, config=None, **options):
        process = self.start("relmq-consumer", config=config, **options)
        self.until_logged(process, "consuming 1 queue")
        return process

    def expect_effects(self, count, database):
        before = database.number("SELECT COUNT(*) FROM effects")
        self.write(count, "orders")
        relay = self.start("relmq-publisher")
        self.until(lambda: database.number("SELECT COUNT(*) FROM effects"), before + count)
        self.stop(relay)

    def exchanges(self):
        return [x["name"] for x in manage("GET", f"exchanges/{self.name}") if "relmq" in x["name"]]

    def queues(self):
        return [queue["name"] for queue in manage("GET", f"queues/{self.name}?disable_stats=true")]

    @quick
    def test_staging_is_refused_while_no_program_runs(self):
        self.configure(rabbitmq={"management_url": ""})
        self.make_staging()
        for arguments in (), ("--dry-run",), ("--force",):
            self.assertIn(f"{REFUSED}, {self.name}@",
                          self.call("relmq", "setup", *arguments, config=self.staging, status=1))
        for _ in range(2):
            self.assertIn(REFUSED, self.call("relmq-consumer", config=self.staging, status=2))
        self.consumer()
        self.expect_effects(100, self.database)
        self.assertIn(f"belongs to the database {self.name}@", self.problem("queue-stranger", self.staging))
        self.until(lambda: self.problem("queue-stranger"), "")  # the report may have expired for a moment

    def test_the_homes_of_many_queues_are_checked_in_one_session(self):
        def connections():
            return int(self.sql("SHOW GLOBAL STATUS LIKE 'Connections'").split()[1])

        self.configure(consumer={"queues": [self.service(f"q{n}")["consumer"]["queues"][0] for n in range(12)]})
        self.call("relmq", "setup")
        self.keep_session()
        self.sql("UPDATE relmq_layout SET home_place = NULL")
        before = connections()
        self.until_logged(self.start("relmq-consumer"), "consuming 12 queue")
        self.assertLess(connections() - before, 12)
        self.assertEqual(self.number("SELECT COUNT(home_place) FROM relmq_layout WHERE queue LIKE 'q%'"), 12)

    def test_a_queue_moves_on_purpose(self):
        self.make_staging()
        old = self.consumer()
        self.call("relmq", "setup", "--take-queues", "--dry-run", config=self.staging)
        self.call("relmq", "setup")
        self.call("relmq", "setup", "--take-queues", config=self.staging)
        self.consumer(self.staging)
        self.assertIn(self.second_name, self.problem("queue-stranger"))
        self.until(lambda: "1 of its consumers reports to another" in self.problem("queue-stranger", self.staging))
        self.stop(old)
        self.expect_effects(10, self.second)
        self.until(lambda: self.problem("queue-stranger", self.staging), "")
        self.assertIn(REFUSED, self.call("relmq-consumer", status=2))

    def test_a_queue_is_shared_on_purpose(self):
        self.make_staging()
        self.call("relmq", "setup", "--share-queues", config=self.staging)
        self.call("relmq", "setup")
        both = self.consumer(), self.consumer(self.staging)
        self.until(lambda: len(manage("GET", f"consumers/{self.name}")), 2)
        self.assertEqual(self.problem("queue-stranger") + self.problem("queue-stranger", self.staging), "")
        self.stop(*both)
        self.call("relmq", "setup", "--take-queues")
        self.call("relmq-consumer", config=self.staging, status=2)

    def test_an_upgrade_refuses_neither_of_two_databases(self):
        self.make_staging()
        self.pretend_upgrade(self.second)
        self.assertIn("has two databases", self.call("relmq", "setup", config=self.staging))
        beside = self.consumer(self.staging)
        self.expect_effects(10, self.second)
        self.assertIn(self.second_name, self.problem("queue-stranger"))
        self.assertIn(self.name, self.problem("queue-stranger", self.staging))
        self.stop(beside)
        self.consumer(self.staging)
        self.consumer()

    def test_a_copy_under_another_name_waits_through_a_restart(self):
        production = self.consumer()
        self.copy_to_staging()
        self.assertIn(REFUSED, self.call("relmq", "setup", config=self.staging, status=1))
        self.assertIn(f"last consumed by the database {self.name}@", self.problem("queue-stranger", self.staging))
        self.expect_copy_to_wait(production)

    def test_a_copy_on_another_server_waits_through_a_restart(self):
        production = self.consumer()
        self.copy_to_staging()
        self.pretend_other_server(self.second)
        self.assertIn(REFUSED, self.call("relmq", "setup", config=self.staging, fail=SOON, status=1))
        self.expect_copy_to_wait(production)

    def expect_copy_to_wait(self, production):
        hold = self.folder / "hold"
        copy = self.start("relmq-consumer", config=self.staging, fail=f"{SOON},home.deserted=hold:{hold}@0")
        self.until_logged(copy, REFUSED)
        self.stop(production)
        hold.touch()  # the fail point is reached only by a look that finds no consumer
        self.until(lambda: hold.stat().st_size)
        hold.unlink()
        self.consumer()
        self.expect_effects(10, self.database)
        self.assertNotIn("consuming 1 queue", copy.log())

    def test_a_moved_database_goes_on_and_the_original_is_not_locked_out(self):
        self.stop(self.consumer())
        self.copy_to_staging()
        self.call("relmq", "setup", config=self.staging)
        self.consumer(self.staging)
        self.expect_effects(10, self.second)
        self.assertEqual(self.problem("queue-stranger", self.staging), "")
        self.assertIn(f"{self.second_name}@", self.problem("queue-stranger"))
        self.consumer()

    def test_a_marked_copy_is_refused_while_the_original_is_stopped(self):
        self.stop(self.consumer())
        self.copy_to_staging()
        self.call("relmq", "restored", "--copy", "--age", "1h", config=self.staging, status=2)
        self.assertIn("1 queue(s)", self.call("relmq", "restored", "--copy", config=self.staging))
        self.assertEqual(self.second.number("SELECT COUNT(*) FROM relmq_loss"), 0)
        self.assertIn(REFUSED, self.call("relmq-consumer", config=self.staging, status=2))
        self.call("relmq", "restored", "--copy")  # in the original, by mistake
        self.consumer()
        self.expect_effects(10, self.database)
        self.assertEqual(self.problem("queue-stranger"), "")

    def test_a_failover_under_running_consumers_refuses_nobody(self):
        self.consumer()
        for start in lambda: self.call("relmq", "setup", fail=SOON), lambda: self.consumer(fail=SOON):
            self.pretend_other_server(self.database)
            manage("DELETE", f"exchanges/{self.name}/orders.relmq-home.place")
            start()
            self.assertEqual(self.problem("queue-stranger"), "")

    def test_a_database_that_is_made_anew_keeps_its_queue(self):
        self.sql("UPDATE relmq_layout SET home = 'first@old.0'")
        self.call("relmq", "setup")
        self.sql("DELETE FROM relmq_layout")
        self.consumer()

    def test_an_account_without_the_right_works_unguarded(self):
        self.make_staging()
        manage("PUT", f"users/{self.name}", {"password": ENV["RELMQ_AMQP_PASSWORD"], "tags": ""})
        self.addCleanup(manage, "DELETE", f"users/{self.name}")
        self.configure(rabbitmq={"user": self.name, "management_url": ""}, **self.service("mails"))
        rights = {"configure": "^mails", "write": r"^amq\.default$", "read": "^mails"}
        manage("PUT", f"permissions/{self.name}/{self.name}", rights)
        self.assertIn("is not guarded", self.call("relmq", "setup"))
        self.assertIn("is not guarded", self.consumer().log())
        manage("PUT", f"permissions/{self.name}/{self.name}", rights | {"write": r"^(mails|amq\.default$)"})
        self.assertNotIn("is not guarded", self.call("relmq", "setup"))
        self.call("relmq", "setup", config=self.staging, status=1)

    def test_staging_removes_nothing_of_production(self):
        self.make_staging()
        before = self.queues(), self.exchanges(), manage("GET", f"policies/{self.name}")
        watch = self.start("relmq", "parked", "watch", config=self.staging)
        self.until_logged(watch, REFUSED)
        self.stop(watch)
        self.assertIn("another database", self.call("relmq", "uninstall", "--yes", config=self.staging))
        self.assertEqual((self.queues(), self.exchanges(), manage("GET", f"policies/{self.name}")), before)
        self.call("relmq", "uninstall", "--yes")
        self.assertEqual((self.queues(), self.exchanges()), ([], []))

    @quick
    def test_uninstall_keeps_the_foreign_queue_of_another_service(self):
        manage("PUT", f"queues/{self.name}/theirs", {"durable": True, "arguments": {"x-queue-type": "quorum"}})
        foreign = {"dlx": {"queues": [{"queue": "theirs", "work_queue": "foreign"}]}}
        self.call("relmq", "setup", config=self.service("theirs", consumers="all") | foreign)
        self.call("relmq", "setup", config=self.service("mails", consumers="all"))
        self.call("relmq", "uninstall", "--yes")
        self.assertEqual(self.queues(), ["theirs"])
        self.assertEqual(self.sql("SHOW TABLES"), "effects")
