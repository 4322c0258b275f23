"""No message of a step runs after a forced skip, if the participant has the same database."""

from tests.rig import Case

from .sagas import STATE, step
from .test_changed import shop


def books(queue, n, **keys):
    handler = {"kind": "sql", "statements": [f"INSERT INTO effects VALUES ({n})"]}
    return {"queue": queue, "name": f"inbox-{queue}", "handler": handler, "max_attempts": 1} | keys


QUEUES = [books("pay", 1), books("pay.undo", -1, undoes="pay"), books("ship", 0), books("ship.undo", 0, undoes="ship")]
ORDER = shop([step("pay"), step("ship")], QUEUES)  # the table's constraint refuses the step ship, and the undo of pay


class ForcedSkip(Case):
    servers = ("mysql",)

    def begin(self):
        self.sql("CREATE TABLE effects (n INT, CONSTRAINT positive CHECK (n > 0))")
        self.without_broker()
        self.configure(**ORDER)
        self.call("relmq", "setup")
        self.start("relmq", "run")

    def start_saga(self):
        self.sql("INSERT INTO message_outbox (msg_id, routing_key, payload) VALUES ('a', 'order.saga', '{}')")

    def effects_at_the_end(self):
        self.until_sql("SELECT (SELECT COUNT(*) FROM message_deferred) + (SELECT COUNT(*) FROM message_outbox)", 0)
        return self.sql("SELECT n FROM effects ORDER BY n DESC").split()

    def test_a_replayed_undo_does_not_run(self):
        self.begin()
        self.start_saga()
        self.until_sql(f"SELECT {STATE}, (SELECT COUNT(*) FROM message_parked) FROM message_saga", "STUCK 1")
        self.call("relmq", "saga", "skip", "--force", "a")
        self.sql("ALTER TABLE effects DROP CONSTRAINT positive")
        self.call("relmq", "parked", "replay", "--yes")
        self.assertEqual(self.effects_at_the_end(), ["1"])

    def test_a_queued_command_does_not_run_without_its_undo(self):
        self.begin()
        for queue in "pay", "pay.undo":
            self.call("relmq", "queue", "pause", queue)
        self.start_saga()
        self.until_sql("SELECT COUNT(*) FROM message_deferred WHERE consumer = 'inbox-pay'", 1)
        self.call("relmq", "saga", "undo", "a")
        self.until_sql(f"SELECT {STATE}, step FROM message_saga", "UNDOING pay")
        self.until_sql("SELECT COUNT(*) FROM message_deferred WHERE consumer = 'inbox-pay.undo'", 1)
        self.call("relmq", "saga", "skip", "--force", "a")
        for queue in "pay", "pay.undo":
            self.call("relmq", "queue", "resume", queue)
        self.assertEqual(self.effects_at_the_end(), [])
