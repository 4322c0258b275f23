"""A team's own classic queue, with its own policy and arguments, as a foreign work queue."""

import json

from tests.rig import manage

from .neighbour import Neighbour


class Classic(Neighbour):
    def setUp(self):
        super().setUp()
        self.policy(1, {"message-ttl": 3600000})
        self.declare_work_queue()

    def declare_work_queue(self):
        self.declare(self.queue, max_priority=5, dead_letter_exchange="", dead_letter_routing_key=self.dead_letters)

    def assert_unharmed(self):
        self.assertEqual(self.listed("queues")[self.queue]["policy"], f"mine-{self.queue}")
        self.assertEqual(self.peek(self.dead_letters), [])

    def use_and_remove(self):
        for words in ["--dry-run"], []:
            self.assertEqual((self.setup(*words) + self.stderr).count("classic"), 1)
        daemon = self.retry_park_and_replay()
        self.assert_unharmed()
        self.stop(daemon)
        self.publish("d", "done")
        self.relmq("uninstall", "--yes")
        self.assert_only_the_teams_things_stay()
        self.assertEqual(self.peek(self.queue), ["d"])

    def assert_only_the_teams_things_stay(self):
        self.assertCountEqual([*self.listed("queues"), *self.listed("policies")],
                              [self.queue, self.dead_letters, f"mine-{self.queue}"])
        self.assert_unharmed()

    def test_with_the_management_api(self):
        self.use_and_remove()

    def test_with_held_keys(self):
        self.entry["on_retry"] = "hold_key"
        self.use_and_remove()

    def test_without_the_management_api(self):
        del self.config["rabbitmq"]["management_url"]
        self.use_and_remove()

    def test_a_queue_that_is_declared_after_the_policies_and_then_retired(self):
        manage("DELETE", f"queues/{self.vhost}/{self.queue}")
        manage("POST", f"definitions/{self.vhost}", json.loads(self.setup("--print", "definitions")))
        self.setup()
        self.declare_work_queue()
        self.assert_unharmed()
        self.assertNotIn("policy-missing", self.problems())
        manage("DELETE", f"policies/{self.vhost}/relmq.parked.{self.queue}")
        self.until(lambda: "policy-missing" in self.problems())
        del self.config["consumer"]
        self.relmq("queue", "retire", self.queue, "--keep-queue", "--yes")
        self.assert_only_the_teams_things_stay()

    def test_the_scripts(self):
        self.script("apply.sh")
        self.capture("relmq-test-declare")
        self.script("verify.sh")
        self.assertNotIn("created", self.setup())
        self.assert_unharmed()

    def crash_until_parked(self, headers):
        self.config["consumer"]["workers"] = 1
        self.setup()
        self.publish("bad", "exit", headers)
        self.publish("good", "done")
        for _ in range(8):
            daemon = self.start("relmq-consumer")
            self.until(lambda: daemon.poll() is not None or self.peek(f"{self.queue}.parked"))
            if daemon.poll() is None:
                break
        self.until(lambda: self.peek(f"{self.queue}.parked"), ["bad"])
        self.until_sql("SELECT id FROM effects", "good")
        self.assert_unharmed()

    def test_a_message_that_crashes_the_consumer_is_parked(self):
        self.crash_until_parked({})

    def test_also_with_a_delivery_count_from_an_earlier_queue(self):
        self.crash_until_parked({"x-delivery-count": 1})
