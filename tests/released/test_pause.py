"""A pause that the release has set holds for today's consumers, until today's command ends it."""

from tests.rig import SOON_S

from .numbered import Numbered
from .old_and_new import NEW, OLD, WithoutBroker

WHY = "moving a table"


class Pause(Numbered):
    def test_today_keeps_that_of_the_release(self):
        self.install()
        self.call(OLD / "relmq", "queue", "pause", "work", "--why", WHY, "--wait", "0s")
        relay = self.start(OLD / "relmq-publisher")
        self.write()
        self.stop(relay)

        self.upgrade()
        self.consumer(NEW)
        self.until_sql("SELECT COUNT(*) FROM relmq_consumer WHERE expires_at > NOW(6)", 1)
        # The command ends well only when the consumer has reported that it knows of the pause.
        self.call(NEW / "relmq", "queue", "pause", "work", "--wait", f"{SOON_S}s")
        status, = self.compare("status", "--json", varying=r"(?<!\.who)(?<!\.why)$")
        self.assertEqual([queue["paused_by_hand"]["why"] for queue in status["queues"]], [WHY])
        self.await_page(self.start(NEW / "relmq", "serve"))
        self.until(lambda: 'relmq_queue_paused_by_hand{queue="work"} 1' in self.get("/metrics").text.splitlines())
        self.assertEqual(self.number("SELECT COUNT(*) FROM effects"), 0)
        self.call(NEW / "relmq", "queue", "resume", "work", "--why", "moved")
        self.until_handled()
        self.assertEqual((self.late(), self.parked()), (0, 0))
        self.assertNotIn("paused_by_hand", self.status(NEW, "--json"))


class PauseWithoutBroker(WithoutBroker, Pause):
    pass
