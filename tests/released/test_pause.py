"""A pause that one version has set holds for the consumers of both, until the other version ends it."""

from tests.rig import SOON_S

from .numbered import Numbered
from .old_and_new import NEW, OLD, WithoutBroker

WHY = "moving a table"


class Pause(Numbered):
    def hand_over(self, first, second):
        self.set_up(first)
        self.call(first / "relmq", "queue", "pause", "work", "--why", WHY, "--wait", "0s")
        self.start(first / "relmq-publisher")
        self.write()
        self.set_up(second)
        for programs in (second, first):
            self.consumer(programs)
        self.until_sql("SELECT COUNT(*) FROM relmq_consumer WHERE expires_at > NOW(6)", 2)
        # The command ends well only when each consumer has reported that it knows of the pause.
        for programs in (first, second):
            self.call(programs / "relmq", "queue", "pause", "work", "--wait", f"{SOON_S}s")
        status, = self.compare("relmq", "status", "--json", varying=r"(?<!\.who)(?<!\.why)$")
        self.assertEqual([queue["paused_by_hand"]["why"] for queue in status["queues"]], [WHY])
        self.await_page(self.start(second / "relmq", "serve"))
        self.until(lambda: 'relmq_queue_paused_by_hand{queue="work"} 1' in self.get("/metrics").text.splitlines())
        self.assertEqual(self.number("SELECT COUNT(*) FROM effects"), 0)
        self.call(second / "relmq", "queue", "resume", "work", "--why", "moved")
        self.until_handled()
        self.assertEqual((self.late(), self.parked()), (0, 0))
        self.assertNotIn("paused_by_hand", self.status(first, "--json"))

    def test_today_keeps_that_of_the_release(self):
        self.hand_over(OLD, NEW)

    def test_the_release_keeps_that_of_today(self):
        self.hand_over(NEW, OLD)


class PauseWithoutBroker(WithoutBroker, Pause):
    pass
