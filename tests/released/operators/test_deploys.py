"""A deploy that is rolled back if its last command, `relmq status`, exits with 1."""

from tests.rig import stack

from ..old_and_new import OLD
from .harness import procedure
from .release import PARKED, since
from .shop import MAIL, ORDERS, Shop, WithoutBroker, queue

LAST_STEP = "relmq status --problems" if since("0.2") else "relmq status --max-age 1m"


class Deploys(Shop):
    def deploy(self, programs=None):
        """`programs` are those that make the tables."""
        self.install(programs)
        self.launch()
        self.write("first", 5)
        self.expect_effects({ORDERS: "first 1-5"})

    @procedure()
    def test_a_deploy_that_adds_a_queue(self):
        self.deploy()
        self.operate(LAST_STEP)

        self.consume(queue(ORDERS), queue(MAIL))
        self.install()
        self.restart()
        self.write("mail", 5, MAIL)
        self.expect_effects({ORDERS: "first 1-5", MAIL: "mail 1-5"})
        self.operate(LAST_STEP)

    @procedure()
    def test_the_server_does_not_flush_each_commit(self):
        before = self.number("SELECT @@GLOBAL.innodb_flush_log_at_trx_commit")
        self.addCleanup(self.sql, f"SET GLOBAL innodb_flush_log_at_trx_commit = {before}")
        self.sql("SET GLOBAL innodb_flush_log_at_trx_commit = 2")

        self.deploy()
        self.operate(LAST_STEP, 1 if since("0.6") else 0)

    @procedure()
    def test_setup_has_not_run_since_the_upgrade(self):
        self.deploy(OLD)
        self.operate(LAST_STEP)

    @procedure(since="0.3")
    def test_an_administrator_runs_the_printed_sql(self):
        script = self.operate("relmq setup --print sql")
        stack("sql", self.name, input=script)
        self.deploy()
        self.operate(LAST_STEP)

    @procedure(since="0.2")
    def test_a_parked_message_fails_the_deploy_until_it_is_replayed(self):
        self.deploy()
        self.park("bad", 1)
        self.operate(LAST_STEP, 1)

        self.mend_handlers()
        self.operate(f"{PARKED} replay --yes")
        self.expect_effects({ORDERS: "first 1-5, bad 1"}, key="bad")
        self.operate(LAST_STEP)


if since("0.4"):
    class DeploysWithoutBroker(WithoutBroker, Deploys):
        pass
