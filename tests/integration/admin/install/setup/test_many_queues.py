"""From twenty ladders on, relmq setup lists all queues at once, and declares on several connections."""

from tests.rig import ENV, manage

from .fresh import Fresh

LADDERS = 20


class ManyQueues(Fresh):
    def setUp(self):
        super().setUp()
        self.ladders = [f"{self.queue}-{n}" for n in range(LADDERS)]
        self.configure(dlx={"queues": [{"queue": name, "tiers": ["1s"]} for name in self.ladders]})

    def limit(self, what, value):
        manage("PUT", path := f"vhost-limits/{self.vhost}/{what}", {"value": value})
        return lambda: manage("DELETE", path)

    def expect_all_made(self, printed):
        made = [line.split()[1][:-1] for line in printed.splitlines() if line.startswith("queue") and "created" in line]
        self.assertCountEqual(made, self.listed("queues"))
        for name in self.ladders:
            parts = [f"{name}.parked", name]
            self.assertEqual([each for each in made if each in parts], parts)
            self.assertIn(f"queue {name}: verified", printed)

    def test_a_run_that_meets_a_limit_is_finished_by_the_next(self):
        lift = self.limit("max-queues", len(manage("GET", f"queues/{self.vhost}?disable_stats=true")) + LADDERS)
        first = self.refused("raise max-queues")
        lift()
        self.expect_all_made(first + self.setup())

        self.policy(101, {"max-length": 5}, pattern=f"^{self.ladders[-1]}$")
        self.refused(f"queue {self.ladders[-1]}: your policy mine-{self.queue} (priority 101) hides")

    def test_one_connection_is_enough(self):
        self.addCleanup(self.limit("max-connections", 1))
        self.expect_all_made(self.setup())

    def test_two_channels_are_enough(self):
        user = self.config["rabbitmq"].get("user", ENV["RELMQ_AMQP_USER"])
        manage("PUT", path := f"user-limits/{user}/max-channels", {"value": 2})
        self.addCleanup(manage, "DELETE", path)
        self.expect_all_made(self.setup())
