"""Today's programs heed the virtual host that the release has recorded for the outbox, and pin it."""

from tests.rig import ALL_RIGHTS, ENV, manage

from .numbered import Numbered
from .old_and_new import NEW, OLD, RECOMMENDED

PINNED = "SELECT DISTINCT vhost, vhost_pinned FROM outbox_lease"


class RecordedHost(Numbered):
    def prepare(self):
        super().prepare()
        self.other = self.name + "_b"
        manage("PUT", f"vhosts/{self.other}", {})
        self.addCleanup(manage, "DELETE", f"vhosts/{self.other}")
        manage("PUT", f"permissions/{self.other}/{ENV['RELMQ_AMQP_USER']}", ALL_RIGHTS)

    def record(self, defaults):
        self.configure(defaults=defaults)
        self.install()
        running = [self.start(OLD / "relmq-publisher"), self.consumer(OLD)]
        self.handled_by("old")
        self.stop(*running)

    def expect_only(self, vhost, instead_of):
        self.upgrade()
        said = self.call(NEW / "relmq-publisher", config={"rabbitmq": {"vhost": instead_of}}, status=2)
        self.assertIn("--move-outbox", said)

        self.start(NEW / "relmq-publisher")
        self.consumer(NEW)
        self.handled_by("new")
        self.assertEqual((self.sql(PINNED), self.sql("SELECT * FROM relmq_loss")), (f"{vhost} 1", ""))

    def test_today_pins_what_the_release_has_only_recorded(self):
        self.record("0.5")
        self.assertEqual(self.sql(PINNED), f"{self.name} 0")
        self.expect_only(self.name, instead_of=self.other)

    def test_today_follows_a_move_of_the_release(self):
        self.record(RECOMMENDED)
        self.configure(rabbitmq={"vhost": self.other})
        self.set_up(OLD, "--move-outbox")
        self.expect_only(self.other, instead_of=self.name)
