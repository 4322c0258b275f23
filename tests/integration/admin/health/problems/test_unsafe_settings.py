"""Setup refuses, and status names, each setting with which a crash loses commits, until a person accepts it."""

import json
import re

from tests.integration.admin.audit.recover.shop import Shop
from tests.rig import ENV, manage, stack

FLUSH = "innodb_flush_log_at_trx_commit"


class UnsafeSettings(Shop):
    def set_global(self, name, value):
        self.addCleanup(self.sql, f"SET GLOBAL {name} = {self.number(f'SELECT @@GLOBAL.{name}')}")
        self.sql(f"SET GLOBAL {name} = {value}")

    def restart(self, *options):
        self.addCleanup(stack, "restart-db")
        stack("restart-db", env=ENV | {"RELMQ_STACK_DB_OPTIONS": "\n".join(options)})

    def is_mariadb(self):
        return "MariaDB" in self.sql("SELECT VERSION()")

    def unsafe(self):
        """The sentence of each subject. Setup must name the same."""
        said = json.loads(self.relmq("status", "setting-unsafe", "--json", status=(0, 1)))
        self.assertEqual(said["not_known"], [])
        found = {problem["subject"]: problem["sentence"] for problem in said["problems"]}
        self.assertEqual(re.findall(r"the database has (\S+):", self.relmq("setup", status=int(bool(found)))),
                         list(found))
        return found

    def test_an_acknowledgement_is_for_one_value(self):
        self.assertEqual(self.unsafe(), {})
        self.set_global(FLUSH, 2)
        self.assertIn("a power cut", self.unsafe()[f"{FLUSH}=2"])
        self.assertIn(f"{FLUSH}=2", self.relmq("setup", "--dry-run", status=1))
        self.assertNotIn(FLUSH, self.relmq("setup", "--print", "sql"))
        self.assertIn("no loss to acknowledge", self.relmq("acknowledge"))
        self.refused("has no unsafe setting", "acknowledge", "--setting", f"{FLUSH}=0")
        self.refused("does not take --queue", "acknowledge", "--setting", f"{FLUSH}=2", "--queue", "orders")
        self.relmq("status", "setting-unsafe", status=1)

        self.relmq("acknowledge", "--setting", f"{FLUSH}=2", "--why", "it's \033 staging")
        self.assertEqual(self.unsafe(), {})
        self.assertNotIn("database-went-back", self.problems())
        self.assertRegex(self.relmq("status"),
                         rf"\nacknowledged: {FLUSH}=2, at [-\d :]{{19}} UTC by \S+: it's \\x1b staging\n")
        listed, = json.loads(self.relmq("status", "--json"))["acknowledged"]
        self.assertEqual((listed["setting"], listed["why"]), (f"{FLUSH}=2", "it's \033 staging"))

        self.set_global(FLUSH, 0)
        self.assertIn("any crash of the server", self.unsafe()[f"{FLUSH}=0"])
        self.assertNotIn("acknowledged: ", self.relmq("status"))

    def test_a_new_installation_gets_no_queue_until_a_person_accepts_the_setting(self):
        self.set_global(FLUSH, 2)
        self.create_database(self.name + "_new")
        self.configure(mysql={"database": self.name + "_new"}, dlx={"queues": [{"queue": "new"}]},
                       consumer={"queues": []})
        self.refused("the queues are not set up", "setup")
        self.assertEqual([queue for queue in manage("GET", f"queues/{self.name}") if queue["name"] == "new"], [])

        self.relmq("acknowledge", "--setting", f"{FLUSH}=2")
        self.assertIn("queue new", self.relmq("setup"))

    def test_it_fails_a_deploy(self):
        self.set_global(FLUSH, 2)
        self.start("relmq", "run")
        self.until(lambda: list(self.problems()), ["setting-unsafe"])

        self.assertIn(f"setting-unsafe {FLUSH}=2", self.relmq("status", "--problems", status=1))

    def test_the_page_acknowledges(self):
        self.set_global(FLUSH, 0)
        self.serve_actions()
        series = f'problem{{problem="setting-unsafe",subject="{FLUSH}=0"}}'
        self.assertIn(f"relmq_{series} 1", self.page("/metrics"))
        link = "/" + re.search(r"href='(loss\?setting=[^']*)", self.page("/"))[1]
        self.assertEqual(self.submit(link, "/acknowledge", why="x", token="wrong").status, 403)
        self.assertEqual(self.submit(link, "/acknowledge", why="x", setting=f"{FLUSH}=2").status, 403)
        self.assertIn("setting-unsafe", self.problems())
        self.assertEqual(self.submit(link, "/acknowledge", why="<b>tests").status, 303)
        self.assertNotIn("setting-unsafe", self.problems())
        self.assertRegex(self.page("/"), rf"Acknowledged: {FLUSH}=0, at .* by anna: &#60;b&#62;tests")

    def test_without_the_addition_the_setting_is_still_named(self):
        self.set_global(FLUSH, 0)
        self.sql("ALTER TABLE relmq_loss DROP COLUMN setting; DELETE FROM relmq_schema_addition WHERE version >= 27")
        self.assertIn("setting-unsafe", self.problems())
        self.refused("relmq migrate", "acknowledge", "--setting", f"{FLUSH}=0")

    def test_sync_binlog_counts_only_with_a_binary_log(self):
        self.restart("skip-log-bin", "sync-binlog = 0")
        self.assertEqual(self.unsafe(), {})
        self.restart("log-bin = changes", "server-id = 1", "sync-binlog = 100")
        self.assertEqual(list(self.unsafe()), ["sync_binlog=100"])
        if self.is_mariadb():
            self.sql(f"SET GLOBAL {FLUSH} = 3")
            self.assertEqual(self.unsafe(), {})

    def test_each_setting_is_named(self):
        self.restart("log-bin = changes", "server-id = 1", "sync-binlog = 0", f"{FLUSH} = 0", "skip-innodb-doublewrite",
                     "innodb-flush-method = nosync")
        expected = [f"{FLUSH}=0", "sync_binlog=0", "innodb_flush_method=nosync", "innodb_doublewrite=OFF"]
        self.assertEqual(list(self.unsafe()), expected)
        self.relmq("acknowledge", "--setting", expected.pop())
        self.assertEqual(list(self.unsafe()), expected)
        if not self.is_mariadb():
            self.addCleanup(self.sql, "ALTER INSTANCE ENABLE INNODB REDO_LOG")
            self.sql("ALTER INSTANCE DISABLE INNODB REDO_LOG")
            self.assertEqual(list(self.unsafe()), [*expected, "Innodb_redo_log_enabled=OFF"])

    def test_status_finds_a_binlog_format_that_setup_refuses(self):
        self.restart("log-bin", "server-id = 1")
        self.assertNotIn("database-unfit", self.problems())
        self.sql("SET GLOBAL binlog_format = STATEMENT")
        self.assertIn("binlog_format = STATEMENT", self.relmq("status", "database-unfit", status=1))
        self.refused("binlog_format = STATEMENT", "setup")
