"""Each version heeds the virtual host that the other has recorded for the outbox, and follows the other's move."""

from tests.integration.admin.setup.two_hosts import RECORD, ROWS, TwoHosts

from .old_and_new import NEW, OLD

PINNED = "SELECT DISTINCT vhost, vhost_pinned FROM outbox_lease"
UNPINNING = {"defaults": "0.5"}  # a relay with these defaults records its virtual host, but does not pin it


class RecordedHost(TwoHosts):
    def prepare(self):
        super().prepare()
        self.configure(defaults="0.6")
        self.written = 0

    def expect_flow(self):
        self.write(10)
        self.written += 10
        self.until_effects(self.written)

    def expect_refusal(self, programs, config=None):
        self.assertIn("--move-outbox", self.call(programs / "relmq-publisher", config=config, status=2))

    def pin(self, first, second):
        self.call(first / "relmq", "setup")
        self.assertEqual(self.sql(PINNED), f"{self.name} 1")
        self.expect_refusal(second, self.edited)

        self.start(first / "relmq", "run")
        self.start(second / "relmq", "run")
        self.until_sql("SELECT COUNT(DISTINCT owner) FROM outbox_lease WHERE expires_at > NOW(6) AND owner <> ''", 2)
        self.expect_flow()
        for programs in (first, second):
            self.call(programs / "relmq", "status", "vhost-differs")

    def test_today_heeds_what_the_release_has_pinned(self):
        self.pin(OLD, NEW)

    def test_the_release_heeds_what_today_has_pinned(self):
        self.pin(NEW, OLD)

    def record_without_pin(self, programs):
        self.call(programs / "relmq", "setup", config=UNPINNING)
        run = self.start(programs / "relmq", "run", config=UNPINNING)
        self.expect_flow()
        self.stop(run)
        self.assertEqual(self.sql(PINNED), f"{self.name} 0")

    def pin_later(self, first, second):
        self.record_without_pin(first)
        self.expect_refusal(second, self.edited)

        self.start(second / "relmq", "run")
        self.expect_flow()
        self.assertEqual(self.sql(PINNED), f"{self.name} 1")

    def test_today_heeds_and_pins_what_the_release_has_recorded(self):
        self.pin_later(OLD, NEW)

    def test_the_release_heeds_and_pins_what_today_has_recorded(self):
        self.pin_later(NEW, OLD)

    def expect_to_follow(self, programs):
        """The programs refuse the file of the former virtual host, and send to the new one."""
        self.expect_refusal(programs)
        self.start(programs / "relmq", "run", config=self.edited)
        self.expect_flow()
        self.until_sql(f"{RECORD} UNION {ROWS}", self.other)
        self.assertEqual(self.sql("SELECT * FROM relmq_loss"), "")

    def move(self, moving, following):
        self.call(following / "relmq", "setup")
        run = self.start(following / "relmq", "run")
        self.expect_flow()
        self.stop(run)

        self.call(moving / "relmq", "setup", "--move-outbox", config=self.edited)
        self.expect_to_follow(following)

    def test_today_follows_a_move_of_the_release(self):
        self.move(OLD, NEW)

    def test_the_release_follows_a_move_of_today(self):
        self.move(NEW, OLD)

    def test_today_follows_a_relay_of_the_release_that_has_moved_a_record_without_pin(self):
        self.record_without_pin(NEW)
        self.call(OLD / "relmq", "setup", config=self.edited | UNPINNING)
        run = self.start(OLD / "relmq", "run", config=self.edited | UNPINNING)
        self.expect_flow()
        self.stop(run)

        self.assertEqual(self.sql(PINNED), f"{self.other} 0")
        self.expect_to_follow(NEW)

    def move_under_a_running_relay(self, moving, running):
        self.call(running / "relmq", "setup")
        consumer = self.start(running / "relmq-consumer")
        relay = self.start(running / "relmq-publisher")
        self.expect_flow()
        self.stop(consumer)

        self.call(moving / "relmq", "setup", "--move-outbox", config=self.edited)
        self.ends(relay, 2)
        self.start(moving / "relmq", "run", config=self.edited)
        self.expect_flow()

    def test_a_running_relay_of_today_ends_when_the_release_moves_the_outbox(self):
        self.move_under_a_running_relay(OLD, NEW)

    def test_a_running_relay_of_the_release_ends_when_today_moves_the_outbox(self):
        self.move_under_a_running_relay(NEW, OLD)
