"""The triggers of a table that the release has adopted keep working. Today's `relmq adopt` recognizes them, finishes an
adoption that was interrupted, and undoes it."""

import json
import re

from tests.rig import ENV

from .old_and_new import NEW, OLD, VERSION, OldAndNew

TRIGGERS = "FROM information_schema.triggers WHERE trigger_schema = DATABASE()"
ADMIN = ("--config", "admin.json")  # with a binary log, a trigger needs SUPER
QUEUE = ("--queue", "work")


class Adopted(OldAndNew):
    def prepare(self):
        super().prepare()
        self.configure(consumer={"queues": [self.gated("work")]})
        (self.folder / "open").touch()
        (self.folder / "admin.password").write_text(ENV["RELMQ_MYSQL_ADMIN_PASSWORD"])
        admin = self.config["mysql"] | {"user": ENV["RELMQ_MYSQL_ADMIN_USER"], "password_file": "admin.password"}
        self.admin = {"mysql": admin}
        self.write_admins_file()
        self.install()
        self.sql("CREATE TABLE events (id BIGINT AUTO_INCREMENT PRIMARY KEY, aggregate_id VARCHAR(9), kind VARCHAR(9),"
                 " payload TEXT, status INT NOT NULL DEFAULT 0)")
        self.write()

    def write_admins_file(self):
        (self.folder / "admin.json").write_text(json.dumps(self.config | self.admin))

    def upgrade(self):
        super().upgrade()
        self.write_admins_file()

    def write(self):
        self.sql("INSERT INTO events (aggregate_id, kind, payload) VALUES ('anna', 'paid', '{}')")

    def adopt(self, programs, *words):
        return programs / "relmq", "adopt", *ADMIN, f"{self.name}.events", "--yes", *words

    def expect_sent(self, *rows):
        self.daemons(NEW)
        self.until_sql("SELECT COUNT(*) FROM message_outbox", 0)
        # With defaults 0.7, an id ends in a checksum.
        self.until(lambda: [re.match(r"[^/]+/\d+", message["id"])[0] for message in self.handled("done")],
                   [f"{self.name}.events/{row}" for row in rows])

    def test_goes_on_and_is_undone(self):
        self.call(*self.adopt(OLD, *QUEUE, "--wait", "0s"))
        self.write()
        self.upgrade()
        self.write()
        dry_run = self.output(NEW / "relmq", "adopt", *ADMIN, f"{self.name}.events", *QUEUE)
        self.assertEqual("those of 0.3.0" in dry_run, VERSION < (0, 4), dry_run)
        self.call(*self.adopt(NEW, *QUEUE))
        self.write()
        self.assertEqual(self.sql("SELECT COUNT(*) FROM message_outbox"), "4")
        self.expect_sent(1, 2, 3, 4)
        self.assertFalse({"adoption-broken", "adoption-unfinished"} & self.problems(NEW, *ADMIN))
        self.call(*self.adopt(NEW, "--undo"))
        self.write()
        self.assertEqual(self.sql(f"SELECT COUNT(*) {TRIGGERS}; SELECT id FROM events WHERE status = 0"), "0\n5")
        self.assertNotIn("adoption-broken", self.problems(NEW, *ADMIN))

    def test_an_interrupted_adoption_is_finished(self):
        command = self.start(*self.adopt(OLD, *QUEUE, "--wait", "1h"))
        self.until_sql(f"SELECT COUNT(*) {TRIGGERS}", 3 if VERSION >= (0, 4) else 2)
        self.kill(command)
        self.write()
        self.upgrade()
        self.until(lambda: "adoption-unfinished" in self.problems(NEW, *ADMIN), True)
        self.call(*self.adopt(NEW, *QUEUE, "--wait", "0s"))
        self.write()
        self.assertEqual(self.sql("SELECT COUNT(*) FROM message_outbox"), "3")
        self.expect_sent(1, 2, 3)

    def test_all_options_mean_the_same_and_a_lost_trigger_is_noticed(self):
        options = ("--exchange", "amq.direct", "--routing-key", "r", "--content-type", "text/plain",
                   "--map", "type=kind", "--sent", "1,2", "--no-mark", "--only-new")
        self.call(*self.adopt(OLD, *options))
        self.write()
        self.upgrade()
        self.call(*self.adopt(NEW, *options))
        self.write()
        self.assertEqual(self.sql("SELECT exchange, routing_key, content_type, type FROM message_outbox").splitlines(),
                         ["amq.direct r text/plain paid"] * 2)
        trigger = self.sql(f"SELECT trigger_name {TRIGGERS} AND event_manipulation = 'INSERT'")
        self.sql(f"DROP TRIGGER `{trigger}`")
        self.until_problem("adoption-broken", NEW, *ADMIN)
