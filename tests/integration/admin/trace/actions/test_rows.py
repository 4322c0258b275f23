"""Actions on rows of the outbox and on sagas."""

from tests.integration.saga.coordinator import sagas
from tests.integration.saga.coordinator.sagas import step
from tests.rig import KILLED, quick

from .actions import Actions

ROWS = "SELECT GROUP_CONCAT(msg_id, ':', status, ':', routing_key ORDER BY id SEPARATOR ' ') FROM message_outbox"


class Rows(Actions):
    def write(self, msg_id, status):
        return self.number("INSERT INTO message_outbox (msg_id, routing_key, payload, status, next_retry_at)"
                           f" VALUES ('{msg_id}', 'old', '', {status}, IF({status} = 2, NOW(), NULL));"
                           "SELECT LAST_INSERT_ID()")

    @quick
    def test_a_retry_takes_only_the_rows_of_its_preview_and_only_once(self):
        self.write("a", 3)
        self.write("pending", 0)
        request = self.preview("retry")
        self.write("later", 3)
        self.confirm(request, done=1)
        self.assertEqual(self.sql(ROWS), "a:0:old pending:0:old later:3:old")
        self.sql("UPDATE message_outbox SET status = 3 WHERE msg_id = 'a'")
        self.confirm(request, "failed", 0)

    def test_a_run_is_refused_when_another_row_has_taken_the_place_of_one(self):
        self.write("a", 0)
        self.write("b", 3)
        request = self.preview("retry")
        self.sql("UPDATE message_outbox SET status = 3 - status")
        self.confirm(request, "failed", 0)

    def test_redirect_and_skip(self):
        failed, pending = self.write("a", 2), self.write("b", 0)
        self.assertIn("old destination", self.ask("preview", kind="redirect", to_routing_key="new")["error"])
        self.assertIn("no message", self.ask("preview", kind="skip", items=[pending])["error"])
        self.confirm(self.preview("skip", items=[failed, pending]), done=1)
        self.assertEqual(self.sql(ROWS), "a:3:old b:0:old")
        self.assertIn("already", self.ask("preview", kind="redirect", routing_key="old", to_exchange="")["error"])
        self.confirm(self.preview("redirect", routing_key="old", to_routing_key="new"), done=2)
        self.assertEqual(self.sql(ROWS), "a:0:new b:0:new")
        self.assertRegex(self.trace("a"), r'(?s)skip by anna.*redirect by anna.*to routing key "new"')

    def test_a_command_records_a_row_before_it_changes_it(self):
        self.write("a", 2)
        self.call("relmq", "outbox", "skip", "a", fail="action.recorded=kill", status=KILLED)
        self.assertEqual(self.sql(ROWS), "a:2:old")
        self.until(lambda: "relmq outbox list" in self.cut_short())
        self.call("relmq", "outbox", "skip", "--why", "a test order", "a")
        self.assertRegex(self.trace("a"), r"(?s)which was cut short.*skip by .*: a test order")
        self.assertEqual(self.cut_short(), "")


class Sagas(sagas.Sagas, Actions):
    with_relay = True

    def test_undo_retry_and_skip_act_only_on_the_saga_as_it_was_shown(self):
        steps = [step("pay"), step("ship")]
        queues = ["order.saga"] + [queue for s in steps for queue in (s["command"], s["undo"])]
        config = {"sagas": [{"name": "order", "queue": "order.saga", "steps": steps}],
                  "dlx": {"queues": [{"queue": queue, "tiers": ["1s"]} for queue in queues]}}
        self.call("relmq-test-declare", config=config)
        self.consumer(config)
        self.send(self.saga)
        which = {"saga": "order", "saga_id": self.saga}
        self.until_state("RUNNING pay")
        self.assertIn("allows no retry", self.ask("preview", kind="saga-retry", **which)["error"])
        undo = self.preview("saga-undo", **which)
        self.answer("pay", "done")
        self.until_state("RUNNING ship")
        self.confirm(undo, done=1)
        self.confirm(undo, "failed", 0)
        self.answer("ship", "undo-failed")
        self.until_state("STUCK ship")
        retry, skip = self.preview("saga-retry", **which), self.preview("saga-skip", forced=1, **which)
        self.confirm(retry, done=1)
        self.answer("ship", "undo-failed")
        self.until_state("STUCK ship")
        self.confirm(retry, "failed", 0)
        self.call("relmq", "saga", "skip", "--force", "--why", "refunded by hand", self.saga)
        self.until_state("UNDOING pay")
        self.confirm(skip, "failed", 0)
        self.assertEqual(self.row("step"), "pay")
        self.assertRegex(self.trace(self.saga), r"(?s)saga-undo by anna.*saga-retry by anna.*: refunded by hand")
