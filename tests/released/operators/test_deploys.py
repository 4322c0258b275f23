"""A deploy that is rolled back if its last command, `relmq status`, exits with 1."""

from tests.rig import stack

from .harness import procedure
from .shop import MAIL, ORDERS, Shop, WithoutBroker, queue

LAST_STEP = "relmq status --problems"


class Deploys(Shop):
    def deploy(self):
        self.install()
        self.launch()
        self.write("first", 5)
        self.expect_effects({ORDERS: "first 1-5"})

    @procedure
    def test_a_deploy_that_adds_a_queue(self):
        self.deploy()
        self.operate(LAST_STEP)

        self.consume(queue(ORDERS), queue(MAIL))
        self.install()
        self.restart()
        self.write("mail", 5, MAIL)
        self.expect_effects({ORDERS: "first 1-5", MAIL: "mail 1-5"})
        self.operate(LAST_STEP)

    @procedure
    def test_the_server_does_not_flush_each_commit(self):
        before = self.number("SELECT @@GLOBAL.innodb_flush_log_at_trx_commit")
        self.addCleanup(self.sql, f"SET GLOBAL innodb_flush_log_at_trx_commit = {before}")
        self.deploy()

        self.sql("SET GLOBAL innodb_flush_log_at_trx_commit = 2")  # today, setup would refuse it
        self.operate(LAST_STEP, 1)

    @procedure
    def test_an_administrator_runs_the_printed_sql(self):
        script = self.operate("relmq setup --print sql")
        stack("sql", self.name, input=script)
        self.deploy()
        self.operate(LAST_STEP)

    @procedure
    def test_a_parked_message_fails_the_deploy_until_it_is_replayed(self):
        self.deploy()
        self.park("bad", 1)
        self.operate(LAST_STEP, 1)

        self.mend_handlers()
        self.operate("relmq parked replay --yes")
        self.expect_effects({ORDERS: "first 1-5, bad 1"}, key="bad")
        self.operate(LAST_STEP)


class DeploysWithoutBroker(WithoutBroker, Deploys):
    pass
