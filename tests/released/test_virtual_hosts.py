"""The release records no virtual host for the outbox, and its relays report none."""

from tests.integration.admin.setup.two_hosts import RECORD, ROWS, TwoHosts

from .old_and_new import OLD


class VirtualHosts(TwoHosts):
    def run_release(self, config=None):
        self.call(OLD / "relmq", "setup", config=config)
        old = self.start(OLD / "relmq", "run", config=config)
        self.write()
        self.until_effects(40)
        return old

    def test_a_second_relay_of_today_stands_by(self):
        self.run_release()
        self.add_wrong_queue()
        self.call("relmq", "setup", config=self.second)
        self.assertIn("0.5.0 or earlier", self.call("relmq", "setup", "--move-outbox", config=self.second, status=1))
        self.call("relmq", "run", config=self.second | {"defaults": "0.6"}, status=2)
        self.start("relmq", "run", config=self.second)
        self.until_stood_by(8)
        self.write()
        self.until_effects(80)

    def test_status_names_a_second_relay_of_the_release(self):
        self.call("relmq", "setup")
        self.start("relmq", "run")
        self.call(OLD / "relmq", "setup", config=self.second)
        self.start(OLD / "relmq", "run", config=self.second)
        self.until(lambda: "too old to stand by" in self.problems().get("vhost-differs", ""))

    def test_the_records_follow_a_move_that_the_release_has_made(self):
        self.call(OLD / "relmq", "setup")
        old = self.run_release(self.edited)
        self.call("relmq", "migrate")
        self.until_logged(self.start("relmq", "run", config=self.edited | {"defaults": "0.6"}), "stands by")
        self.stop(old)
        self.write()
        self.until_effects(80)
        self.until_sql(f"{RECORD} UNION {ROWS}", self.other)
        self.assertEqual(self.sql("SELECT * FROM relmq_loss"), "")
