"""The upgrade from 0.7.0, whose retries wait in RabbitMQ: in retry tiers, or with native retry in the work queue."""

import json

from tests.rig import manage

from .old_and_new import NEW, OLD, OldAndNew

# A message fails until its attempt is above its number `fails`.
EFFECT = "INSERT INTO effects (n, attempt) VALUES (IF(:attempt > :payload.fails, :payload.n, NULL), :attempt)"


class Retries(OldAndNew):
    def prepare(self):
        super().prepare()
        self.written = 0
        self.sql("CREATE TABLE effects (id SERIAL PRIMARY KEY, n INT NOT NULL, attempt INT)")

    def use(self, *tiers, **keys):
        queue = {"queue": "work", "tiers": tiers, "handler": {"kind": "sql", "statements": [EFFECT]}} | keys
        self.config["consumer"] = {"report_interval": "200ms", "queues": [queue]}

    def write(self, count, fails, key=""):
        numbers = range(self.written, self.written + count)
        self.written = numbers.stop
        self.sql("INSERT INTO message_outbox (routing_key, business_key, payload) VALUES "
                 + ", ".join(f"""('work', '{key}', '{{"n": {n}, "fails": {fails}}}')""" for n in numbers))

    def consumer(self, programs):
        process = self.start(programs / "relmq-consumer")
        self.until_logged(process, "consuming 1 queue")
        return process

    def until_done(self):
        self.until_sql("SELECT COUNT(*), COUNT(DISTINCT n) FROM effects", f"{self.written} {self.written}")

    def names(self, resource):
        return sorted(each["name"] for each in manage("GET", f"{resource}/{self.name}"))

    def in_tier(self, delay):
        status = json.loads(self.status(OLD, "--json"))
        return next(tier["ready"] for tier in status["queues"][0]["tiers"] if tier["queue"].endswith(delay))

    def take_over(self):
        """Today's consumer runs for a moment, with no message for it."""
        self.assertIn("no consumer of this release has run", self.set_up(NEW))
        self.stop(self.consumer(NEW))

    def expect_no_tiers(self):
        self.assertEqual(self.names("queues"), ["work", "work.parked"])
        self.assertEqual(self.names("policies"), ["relmq.parked.work", "relmq.work.work"])
        self.assertNotIn("tier", self.set_up(NEW))


class Tiers(Retries):
    def test_both_versions_share_the_retries_under_traffic(self):
        self.use("300ms", "1s", consumers="all")
        self.install()
        self.start(OLD / "relmq-publisher")
        old = self.consumer(OLD)
        self.write(100, fails=3)
        self.write(20, fails=3, key="k")
        self.assertIn("its retry tiers stay, because a consumer of 0.7.0 runs", self.set_up(NEW))

        self.consumer(NEW)
        for _ in range(3):
            self.write(100, fails=3)
            self.until(lambda: self.number("SELECT COUNT(*) FROM effects") > self.written - 100)
        self.assertIn("work.retry.1s", self.names("queues"))
        self.write(100, fails=3)
        self.stop(old)
        self.write(100, fails=3)

        self.until_done()
        self.assertEqual(self.sql("SELECT DISTINCT attempt FROM effects"), "4")
        self.assertIn("queue work.retry.1s: deleted", self.set_up(NEW))
        self.expect_no_tiers()

    def test_a_tier_stays_until_its_retries_have_run(self):
        self.use("100ms", "15s")
        self.install()
        self.start(OLD / "relmq-publisher")
        old = self.consumer(OLD)
        self.write(5, fails=2)
        self.until(lambda: self.in_tier("15s"), 5)
        self.stop(old)
        self.take_over()

        self.assertIn("would change: queue work.retry.100ms: deleted", self.set_up(NEW, "--dry-run"))
        self.assertIn("work.retry.100ms", self.names("queues"))
        self.assertIn("its retry tiers stay, because retries still wait there", self.set_up(NEW))
        self.assertEqual(self.names("queues"), ["work", "work.parked", "work.retry.15s"])
        said = self.call(NEW / "relmq", "erase", "--key", "k", "--all-queues", "--yes", status=1)
        self.assertIn("work.retry.15s, a retry tier of 0.7.0, is not searched", said)

        # The broker would not count a retry that has expired, but that the work queue has not accepted.
        self.until(lambda: "a retry is on its way back" in self.set_up(NEW))
        self.consumer(NEW)
        self.until_done()
        self.assertEqual(self.sql("SELECT DISTINCT attempt FROM effects"), "3")
        self.set_up(NEW)
        self.expect_no_tiers()
        self.call(NEW / "relmq", "erase", "--key", "k", "--all-queues", "--yes")

    def test_a_killed_setup_is_finished_by_the_next(self):
        self.use("1s", "2s")
        self.install()
        self.take_over()
        self.call(NEW / "relmq", "setup", config=self.as_owner(), fail="remove.queue_deleted=kill", status=-9)
        self.set_up(NEW)
        self.expect_no_tiers()

    def test_the_tiers_of_another_databases_consumer_stay(self):
        self.configure(dlx={"queues": [{"queue": "work", "tiers": ["1s"]}]})
        self.install()
        self.assertIn("no consumer of this release has run", self.set_up(NEW))
        manage("DELETE", f"queues/{self.name}/work.retry.1s")
        self.set_up(NEW)
        self.expect_no_tiers()

    def test_a_stopped_consumer_of_the_release_starts_after_the_first_setup(self):
        self.use("100ms")
        self.install()
        self.assertNotIn("warning", self.set_up(NEW, "--dry-run"))
        self.set_up(NEW)
        self.daemons(OLD)
        self.write(5, fails=1)
        self.until_done()

    def test_the_release_runs_again_after_its_own_setup(self):
        self.use("100ms")
        self.install()
        self.take_over()
        self.set_up(NEW)
        self.expect_no_tiers()

        self.set_up(OLD)
        self.daemons(OLD)
        self.write(5, fails=1)
        self.until_done()


class Native(Retries):
    """Needs RabbitMQ 4.3.3, so only compat/newest.sh runs it."""

    def test_the_queue_is_used_as_it_is_under_traffic(self):
        self.use("2s", retry="native", partitions=2)
        self.install()
        self.start(OLD / "relmq-publisher")
        old = self.consumer(OLD)
        self.write(100, fails=2)

        self.use("2s", partitions=2)
        self.set_up(NEW)
        self.write(100, fails=2)
        self.consumer(NEW)
        self.write(100, fails=2)
        self.until(lambda: self.number("SELECT COUNT(*) FROM message_failure") > 200)
        self.stop(old)
        self.write(100, fails=2)
        self.until_done()

        self.use("100ms", "1s", partitions=2)
        self.assertIn("verified", self.set_up(NEW))
        self.assertEqual(self.problems(NEW) - {"retrying"}, set())

    def test_another_difference_is_still_found(self):
        self.use("2s", retry="native")
        self.install()
        self.use("2s", consumers="all")
        self.assertIn("x-single-active-consumer", self.set_up(NEW, status=1))
