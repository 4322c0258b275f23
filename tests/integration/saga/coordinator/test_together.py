"""Coordinators with real participants: stock is sql, shipping is exec, and each undo has a queue of its own."""

import signal
from pathlib import Path

from tests.rig import manage

from .sagas import STATE, Sagas, step

SHIPPING = {"kind": "exec", "command": ["/usr/bin/python3", str(Path(__file__).resolve().with_name("shipping.py"))]}
STOCK = {"kind": "sql", "statements": ["INSERT INTO effect (msg_id) VALUES (:msg_id)"]}
SAGAS = [{"name": name, "queue": f"{name}.saga", "steps": [step("stock"), step("ship")]} for name in ("order", "swap")]
COORDINATOR = {"sagas": SAGAS}
SHARES = "receiver.shares_queue=1"  # otherwise a second coordinator stands by


def services(*names):
    handlers = {"stock": STOCK, "ship": SHIPPING}
    queues = [{"queue": name, "handler": handlers[name]} for name in names]
    undos = [queue | {"queue": queue["queue"] + ".undo", "undoes": queue["queue"]} for queue in queues]
    return {"consumer": {"queues": queues + undos}}


class Together(Sagas):
    def prepare(self):
        super().prepare()
        self.sql("CREATE TABLE effect (n SERIAL, msg_id VARCHAR(255))")
        (self.folder / "shipping.log").touch()
        self.call("relmq-test-declare", config=COORDINATOR | services("stock", "ship"))
        # Without a single active consumer, so that two coordinators both get messages.
        manage("DELETE", f"queues/{self.name}/order.saga")
        manage("PUT", f"queues/{self.name}/order.saga", {"durable": True, "arguments": {"x-queue-type": "quorum"}})

    def effects(self, name="order"):
        """Those of stock in their order, then those of shipping."""
        ids = self.sql("SELECT msg_id FROM effect ORDER BY n").split()
        ids += (self.folder / "shipping.log").read_text().split()
        return [each.split("/", 2)[2] for each in ids if each.startswith(self.saga) and f"/{name}/" in each]

    def test_two_kinds_of_saga_share_an_id_and_the_participants(self):
        self.consumer(COORDINATOR | services("stock", "ship"))
        self.send(self.saga)
        self.send(self.saga, queue="swap.saga", payload="'refuse'")
        self.until_state("DONE")
        self.until_state("UNDONE", "swap")
        self.assertEqual(self.effects(), ["stock", "ship"])
        self.assertEqual(self.effects("swap"), ["stock", "stock/undo", "ship/undo"])
        self.assertEqual(self.row("reason", "swap"), "step ship failed: no lorry")

    def test_an_answer_after_the_time_out_is_noted_and_its_step_undone(self):
        manage("PUT", f"queues/{self.name}/detour", {"durable": True})
        self.sql("CREATE TRIGGER slow BEFORE INSERT ON message_outbox FOR EACH ROW SET NEW.routing_key = IF("
                 "JSON_VALUE(NEW.headers, '$.\"saga-answer\"') = 'done' AND NEW.business_key LIKE"
                 " CONCAT('%-', JSON_VALUE(NEW.headers, '$.\"saga-step\"'), '/order'), 'detour', NEW.routing_key)")
        self.addCleanup(self.sql, "DROP TRIGGER slow")  # keeps back the `done` of the step that ends the saga's id
        self.consumer(COORDINATOR)
        self.consumer(services("stock", "ship"))
        for late, more in ("stock", ["ship/undo"]), ("ship", ["ship", "ship/undo"]):
            self.saga += f"-{late}"
            self.send(self.saga)
            self.until_sql("SELECT status FROM message_outbox WHERE routing_key = 'detour'", 1)
            self.expire()
            self.until_state("UNDONE")
            self.sql("UPDATE message_outbox SET status = 0, routing_key = 'order.saga' WHERE routing_key = 'detour'")
            self.until(lambda: [self.history()[-1].get(member) for member in ("event", "ignored", "state")],
                       ["done", True, "UNDONE"])
            self.assertEqual(self.effects(), ["stock", "stock/undo", *more])
        self.assertEqual(self.history()[-1]["reply"], "parcel")

    def test_a_waiting_time_out_is_no_problem(self):
        self.consumer(COORDINATOR)
        self.until_handled(self.send(self.saga))
        self.until_sql("SELECT COUNT(*) FROM message_outbox WHERE status = 0", 0)
        self.sql("UPDATE message_outbox SET created_at = NOW() - INTERVAL 50 MINUTE WHERE status = 4")
        self.assertEqual(self.timeouts(), 1)
        self.assertIn("order.saga", self.call("relmq", "status", "--all", config=COORDINATOR))
        self.consumer(services("stock", "ship"))
        self.until_state("DONE")

    def test_kill_at_each_side_of_each_commit(self):
        self.consumer(services("stock", "ship"))
        self.send(self.saga, payload="'refuse'")
        written = ["stock", "ship", "ship.undo", "stock.undo"]
        for transition in range(5):
            for point, count in ("before_commit", transition), ("committed", transition + 1):
                self.call("relmq-consumer", config=COORDINATOR, fail=f"consumer.{point}=kill", status=-signal.SIGKILL)
                self.assertEqual((self.written(), self.timeouts()), (written[:count], int(0 < count < 5)))
        self.consumer(COORDINATOR)
        self.until_state("UNDONE")
        self.assertEqual([entry["event"] for entry in self.history()], ["start", "done", "failed", "undone", "undone"])
        self.assertEqual(self.effects(), ["stock", "stock/undo", "ship/undo"])

    def test_the_second_coordinator_waits_for_the_row(self):
        gate = self.folder / "gate"
        self.sql("UPDATE relmq_layout SET prefetch = 1; DELETE FROM relmq_consumer")  # what earlier tests agreed on
        self.consumer(COORDINATOR | {"consumer": {"prefetch": 1}}, fail=f"saga.locked=hold:{gate}@2")
        self.until_handled(self.send(self.saga))
        gate.touch()
        self.addCleanup(gate.unlink, missing_ok=True)
        self.sql(f"UPDATE message_outbox SET next_retry_at = NOW(6) WHERE msg_id = '{self.row('timeout_id')}'")
        self.until(lambda: gate.stat().st_size > 0)
        self.consumer(COORDINATOR, fail=SHARES)
        self.consumer(services("stock", "ship"))
        self.until_sql("SELECT COUNT(*) FROM information_schema.processlist"
                       " WHERE db = DATABASE() AND info LIKE 'SELECT j.n,%'", 1)
        gate.unlink()
        self.until_state("UNDONE")
        self.assertEqual((self.written(), self.effects()),
                         (["stock", "ship.undo", "stock.undo"], ["stock", "stock/undo", "ship/undo"]))

    def test_two_coordinators_share_sagas_that_are_each_started_twice(self):
        for config in COORDINATOR, COORDINATOR, services("stock", "ship"):
            self.consumer(config, fail=SHARES)
        starts = [f"('order.saga', '{self.saga}-{n // 2}', '{'refuse' * (n // 2 % 2)}')" for n in range(400)]
        self.sql("INSERT INTO message_outbox (routing_key, msg_id, payload) VALUES " + ",".join(starts))
        self.until_sql(f"SELECT {STATE}, COUNT(*) FROM message_saga WHERE id LIKE '{self.saga}%' GROUP BY 1 ORDER BY 1",
                       "DONE 100\nUNDONE 100")
        self.assertCountEqual(self.effects(), ["stock", "ship", "stock", "stock/undo", "ship/undo"] * 100)
        self.assertEqual(self.timeouts(), 0)
        self.assertEqual(self.sql(f"SELECT COUNT(*) FROM message_outbox WHERE msg_id LIKE '{self.saga}-%/%'"), "600")
