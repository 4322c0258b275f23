"""An unsafe setting of the database that the release has accepted stays accepted, with that value only."""

from .old_and_new import NEW, OLD, RECOMMENDED, OldAndNew, WithoutBroker

FLUSH = "innodb_flush_log_at_trx_commit"


class Accepted(WithoutBroker, OldAndNew):
    def prepare(self):
        super().prepare()
        self.configure(defaults=RECOMMENDED)
        before = self.number(f"SELECT @@GLOBAL.{FLUSH}")
        self.addCleanup(self.sql, f"SET GLOBAL {FLUSH} = {before}")

    def expect_unsafe(self, value):
        self.sql(f"SET GLOBAL {FLUSH} = {value}")
        status, = self.compare("status", "--json", "setting-unsafe", status=1)
        self.assertEqual([problem["subject"] for problem in status["problems"]], [f"{FLUSH}={value}"])

    def test_today_knows_what_the_release_has_accepted(self):
        self.install()
        self.sql(f"SET GLOBAL {FLUSH} = 2")
        self.call(OLD / "relmq", "acknowledge", "--setting", f"{FLUSH}=2", "--why", "staging")

        self.upgrade()
        self.status(NEW, "setting-unsafe")
        status, = self.compare("status", "--json")
        self.assertEqual([(each["setting"], each["why"]) for each in status["acknowledged"]],
                         [(f"{FLUSH}=2", "staging")])
        self.status(NEW, "database-went-back")  # the row is in relmq_loss, but is no loss

        self.expect_unsafe(0)
