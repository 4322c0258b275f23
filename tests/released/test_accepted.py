"""An unsafe setting of the database that one version has accepted is accepted in the other, with that value only."""

from .old_and_new import NEW, OLD, OldAndNew, WithoutBroker

FLUSH = "innodb_flush_log_at_trx_commit"


class Accepted(WithoutBroker, OldAndNew):
    def prepare(self):
        super().prepare()
        self.configure(defaults="0.6")
        before = self.number(f"SELECT @@GLOBAL.{FLUSH}")
        self.addCleanup(self.sql, f"SET GLOBAL {FLUSH} = {before}")

    def expect_unsafe(self, value):
        self.sql(f"SET GLOBAL {FLUSH} = {value}")
        status, = self.compare("relmq", "status", "--json", "setting-unsafe", status=1)
        self.assertEqual([problem["subject"] for problem in status["problems"]], [f"{FLUSH}={value}"])

    def accept(self, first, second):
        self.set_up(first)
        self.expect_unsafe(2)
        self.call(first / "relmq", "acknowledge", "--setting", f"{FLUSH}=2", "--why", "staging")

        self.set_up(second)
        self.status(second, "setting-unsafe")
        status, = self.compare("relmq", "status", "--json")
        self.assertEqual([(each["setting"], each["why"]) for each in status["acknowledged"]],
                         [(f"{FLUSH}=2", "staging")])
        self.status(second, "database-went-back")  # the row is in relmq_loss, but is no loss

        self.expect_unsafe(0)

    def test_today_knows_what_the_release_has_accepted(self):
        self.accept(OLD, NEW)

    def test_the_release_knows_what_today_has_accepted(self):
        self.accept(NEW, OLD)
