"""A saga ends whole although its row has gone back unnoticed, and a recorded loss changes nothing."""

from tests.rig import manage, quick

from .sagas import Sagas, step

STEPS = [step("check"), step("pay"), step("ship")]
CONFIG = {"sagas": [{"name": "order", "queue": "order.saga", "undo": "cancel", "steps": STEPS}]}
ALL_UNDOS = ["ship.undo", "pay.undo", "check.undo", "cancel"]


class Restored(Sagas):
    def prepare(self):
        super().prepare()
        self.call("relmq-test-declare", config=CONFIG)
        for queue in "check", "pay", "ship", *ALL_UNDOS:
            manage("PUT", f"queues/{self.name}/{queue}", {"durable": True})

    def setUp(self):
        super().setUp()
        self.coordinator = self.consumer(CONFIG)

    def begin(self, *done):
        self.saga += "x"
        self.until_handled(self.send(self.saga))
        for name in done:
            self.until_handled(self.answer(name, "done"))

    def expect_undos(self, commands, undos):
        for name in [queue.removesuffix(".undo") for queue in undos[:-1]] + ["undo"]:
            self.until_state(f"UNDOING {name}")
            self.answer(name, "undone")
        self.until_state("UNDONE")
        self.assertEqual(self.written(), commands + undos)

    @quick
    def test_a_time_out_undoes_all_steps(self):
        self.begin("check")
        self.expire()
        self.expect_undos(["check", "pay"], ALL_UNDOS)
        written = self.written("JSON_VALUE(headers, '$.\"saga-command-us\"')")
        self.assertEqual(written[2], written[1])

    def test_an_operator_undoes_all_steps(self):
        self.begin()
        self.call("relmq", "saga", "undo", self.saga)
        self.expect_undos(["check"], ALL_UNDOS)

    def test_a_refusal_undoes_no_later_step(self):
        self.begin("check")
        self.answer("pay", "failed")
        self.expect_undos(["check", "pay"], ALL_UNDOS[1:])

    def test_the_answer_to_a_forgotten_undo_undoes_all_steps(self):
        for done, about, word in ((1, "pay", "undone"), (1, "ship", "undo-failed"), (3, "undo", "undone"),
                                  (3, "pay", "undo-failed")):
            with self.subTest(done=done, about=about, word=word):
                names = [each["name"] for each in STEPS]
                self.begin(*names[:done])
                self.assertIn("nothing was changed", self.call("relmq", "saga", "skip", "--force", self.saga, status=1))
                self.until_handled(self.answer(about, word))
                self.expect_undos(names[:done + 1], ALL_UNDOS)
                self.assertIn("an undo that the saga does not know", self.row("reason"))
        self.assertEqual(self.coordinator.log().count("was DONE, and is undone"), 2)

    @quick
    def test_an_overdue_answer_counts_whatever_was_reported(self):
        self.begin("check")
        self.sql("UPDATE message_saga SET plan = JSON_SET(plan, '$.steps[1].within_ms', 0), due_at = NOW(6)"
                 f" WHERE id = '{self.saga}'")
        self.call("relmq", "restored")
        self.answer("pay", "done")
        self.answer("ship", "done")
        self.until_state("DONE")
