"""The release records no virtual host for the outbox, and its relays report none."""

from tests.integration.admin.setup.two_hosts import NO_QUEUES, RECORD, ROWS, TwoHosts, queue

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
        self.until_logged(self.start("relmq", "run", config=self.edited | {"defaults": "0.6"}), "owns 8")
        self.stop(old)
        self.write()
        self.until_effects(80)
        self.until_sql(f"{RECORD} UNION {ROWS}", self.other)
        self.assertEqual(self.sql("SELECT * FROM relmq_loss"), "")

    def test_the_running_relay_counts_and_not_the_oldest_queue(self):
        self.call(OLD / "relmq", "setup", config=self.second)
        self.add_wrong_queue()
        old = self.run_release()
        self.call("relmq", "migrate")
        self.start("relmq", "run", config=self.second)
        self.until_sql(RECORD, self.name)
        self.stop(old)
        self.write()
        self.until_stood_by(2)
        self.start("relmq", "run")
        self.until_effects(80)

    def test_a_resize_does_not_make_the_own_file_a_second_one(self):
        self.stop(self.run_release())
        self.call(OLD / "relmq", "setup", config=self.second)
        self.configure(consumer={"queues": [queue("mail", partitions=2)]})
        self.call(OLD / "relmq", "setup")
        old = self.start(OLD / "relmq", "run")
        self.until_sql("SELECT MAX(partitions) FROM relmq_layout", 2)
        self.stop(old)
        self.call("relmq", "migrate")
        self.start("relmq", "run", config={"defaults": "0.6"})
        self.until_sql(RECORD, self.name)

    def test_with_defaults_0_6_a_relay_leaves_the_outbox_to_one_of_unknown_virtual_host(self):
        self.call(OLD / "relmq", "setup")
        old = self.start(OLD / "relmq-publisher")
        self.until_sql("SELECT COUNT(report) FROM outbox_relay", 1)
        self.call("relmq", "migrate")
        self.until_logged(self.start("relmq", "run", config={"defaults": "0.6"}), "once the older relays")
        self.write()
        self.until_effects(40)
        self.assertEqual(self.sql("SELECT COUNT(vhost), COUNT(DISTINCT owner) FROM outbox_lease"), "0 1")
        self.assertEqual(self.problems(), {})
        self.stop(old)
        self.write()
        self.until_effects(80)

    def test_a_consumer_elsewhere_does_not_stop_the_only_relay(self):
        self.call(OLD / "relmq", "setup", config=self.second)
        self.start(OLD / "relmq-consumer", config=self.second)
        self.until_sql("SELECT COUNT(*) FROM relmq_consumer", 1)
        self.call("relmq", "migrate")
        self.start("relmq", "run", config=NO_QUEUES | {"defaults": "0.6", "publisher": {"lease": "60s"}})
        self.until_sql(RECORD, self.name)
        self.assertNotIn("vhost-differs", self.problems(NO_QUEUES))

    def test_a_command_waits_while_the_release_sends_elsewhere(self):
        self.run_release()
        self.call("relmq", "setup", config=self.second)
        self.start_saga()
        self.until_held(self.second, effects=40)

    def test_status_names_the_queues_that_the_first_move_leaves(self):
        self.stop(self.run_release())
        self.call("relmq", "setup", "--move-outbox", config=self.second)
        self.assertIn("queue mail is still in", self.problems(self.second)["vhost-differs"])
