"""A saga does not time out for a queue that is paused by hand."""

from tests.rig import quick

from .sagas import Sagas, step
from .test_changed import pair

STEPS = [step("stock"), step("gift", optional=True), step("ship")]
ORDER = {"sagas": [{"name": "order", "queue": "order.saga", "steps": STEPS}]}
PARTICIPANTS = {"consumer": {"queues": pair("stock") + pair("gift") + pair("ship")}}


class Paused(Sagas):
    servers = ("mysql",)

    def prepare(self):
        self.without_broker()
        self.call("relmq", "setup", config=ORDER | PARTICIPANTS)
        super().prepare()

    def begin(self):
        self.consumer(ORDER)
        self.until_handled(self.send(self.saga))
        self.until_sql("SELECT COUNT(*) FROM relmq_consumer WHERE queue = 'order.saga' AND expires_at > NOW(6)", 1)

    def pause(self, queue):
        self.addCleanup(self.resume, queue)
        return self.call("relmq", "queue", "pause", queue, "--wait", "0s", config=ORDER)

    def resume(self, queue):
        self.call("relmq", "queue", "resume", queue)

    def expires_to(self, state):
        self.expire()
        self.until_state(state)

    @quick
    def test_a_step_has_its_whole_time_after_the_pause(self):
        self.begin()
        self.assertNotIn("time-outs", self.pause("stock"))
        for _ in range(4):  # an outage restarts the wait only three times
            self.expires_to("RUNNING stock")
        self.assertIn("(the queue was paused by hand); the wait begins again",
                      self.call("relmq", "saga", "show", self.saga))
        self.resume("stock")
        self.expires_to("RUNNING stock")
        self.expires_to("UNDOING ship")

    def test_an_undo_waits_too_but_no_optional_step(self):
        self.begin()
        self.pause("gift")
        self.pause("ship.undo")
        self.until_handled(self.answer("stock", "done"))
        self.expires_to("RUNNING ship")
        self.expires_to("UNDOING ship")
        self.expires_to("UNDOING ship")
