"""A team's own quorum queue as a foreign work queue: relmq's policy applies only where it takes nothing away."""

from tests.rig import manage

from .neighbour import Neighbour


class ForeignQuorum(Neighbour):
    def declare_with_dead_letters(self):
        """Its dead letters keep their routing key, which relmq's policy would replace."""
        self.put("exchanges", self.dead_letters, {"type": "direct", "durable": True})
        manage("POST", f"bindings/{self.vhost}/e/{self.dead_letters}/q/{self.dead_letters}",
               {"routing_key": self.queue})
        self.declare(self.queue, queue_type="quorum", dead_letter_exchange=self.dead_letters)

    def applied(self):
        return self.listed("queues")[self.queue].get("policy")

    def works(self, lacking):
        for words in ["--dry-run"], [], []:
            self.assertEqual(self.setup(*words).count(lacking), 1)
            self.assertEqual(self.stderr, "")
        self.script("apply.sh")
        self.script("verify.sh")
        self.stop(self.retry_park_and_replay())

    def assert_dead_letters_arrive(self):
        self.publish("z", "")
        self.until(lambda: manage("POST", f"queues/{self.vhost}/{self.queue}/get",
                                  {"count": 1, "ackmode": "reject_requeue_false", "encoding": "auto"}))
        self.until(lambda: self.peek(self.dead_letters), ["z"])

    def test_without_arguments_it_gets_the_policy(self):
        self.declare(self.queue, queue_type="quorum")
        self.works("without x-single-active-consumer")
        self.assertEqual(self.applied(), f"relmq.work.{self.queue}")

        manage("DELETE", f"policies/{self.vhost}/relmq.work.{self.queue}")
        self.until(lambda: "policy-missing" in self.problems())

    def test_its_arguments_are_no_fault(self):
        self.declare(self.queue, queue_type="quorum", message_ttl=3600000, expires=3600000, delivery_limit=30)
        self.works("x-expires deletes it")

    def test_with_its_own_dead_letter_exchange(self):
        self.declare_with_dead_letters()
        self.works("dead-letter target of its own")
        self.assert_dead_letters_arrive()
        self.relmq("uninstall", "--yes")
        self.assertCountEqual(self.listed("queues"), [self.queue, self.dead_letters])

    def test_with_its_own_policy_until_force(self):
        self.policy(1, {"max-length": 1000})
        self.declare(self.queue, queue_type="quorum")
        self.works(f"with the policy mine-{self.queue}")
        self.assertEqual(self.applied(), f"mine-{self.queue}")

        self.setup("--force")
        self.assertEqual(self.applied(), f"relmq.work.{self.queue}")
        self.setup()

    def test_a_policy_from_before_the_queue_is_removed(self):
        name = f"relmq.work.{self.queue}"
        self.setup()
        self.declare_with_dead_letters()
        self.until(lambda: "policy-missing" in self.problems())
        self.script("verify.sh", status=1)
        self.script("apply.sh", status=2)

        policy = self.listed("policies")[name]
        self.put("policies", name, policy | {"definition": policy["definition"] | {"max-length": 5}})
        self.refused("has your key max-length")
        self.put("policies", name, policy)

        self.assertIn(f"would change: policy {name}: removed", self.setup("--dry-run"))
        self.assertIn(name, self.listed("policies"))
        self.assertIn(f"policy {name}: removed", self.setup())
        self.until(lambda: "policy-missing" not in self.problems())
        self.assertNotIn(name, self.setup("--print", "definitions"))
        self.assert_dead_letters_arrive()

    def test_a_later_policy_that_hides_relmqs_is_a_problem_until_the_next_setup(self):
        self.declare(self.queue, queue_type="quorum")
        self.setup()
        self.policy(200, {"max-length": 1000}, pattern=f"^{self.queue}$")
        self.until(lambda: "policy-missing" in self.problems())
        self.script("verify.sh", status=1)
        self.assertIn("removed", self.setup())
        self.until(lambda: "policy-missing" not in self.problems())

    def test_with_a_length_limit_it_goes_on_taking_messages(self):
        self.declare(self.queue, queue_type="quorum", max_length=1000)
        self.works("drops messages when it is full")
        self.assertIsNone(self.applied())
        self.assertIn("it refuses new messages when it is full", self.setup("--force"))

    def test_an_operator_policy_is_only_named(self):
        self.declare(self.queue, queue_type="quorum")
        self.policy(0, {"message-ttl": 3600000}, "operator-policies", f"^{self.queue}$")
        self.refused(f"warning: queue {self.queue}: message-ttl is 3600000", status=0)
        self.assertNotIn("policy-missing", self.problems())

    def test_status_sees_a_new_policy_before_the_statistics_do(self):
        self.declare(self.queue, queue_type="quorum")
        self.until(lambda: "messages" in manage("GET", f"queues/{self.vhost}/{self.queue}"))
        self.setup()
        self.assertNotIn("policy-missing", self.problems())
