"""The guard of a binding outlasts `relmq setup --prune`, and nothing that is still needed is removed."""

from .deploys import Deploys

OLD, NEW = Deploys.release("ship", "order.placed"), Deploys.release("ship", "order.placed", "order.cancelled")
GUARDS = "SELECT routing_key FROM relmq_binding_guard ORDER BY 1"


class Pruning(Deploys):
    def roll_back(self, old=OLD, new=NEW):
        """Twenty cancellations wait, with the numbers 0 to 19."""
        self.deploy(old)
        self.deploy(new)
        self.send(20, "order.cancelled")
        self.assertIn("removed", self.deploy(old))

    def outcomes(self):
        return self.effects(), self.parked()

    def test_the_events_of_a_binding_that_is_rolled_back_are_parked(self):
        self.roll_back()
        self.deploy(OLD)
        self.send(1)
        self.consume_until(self.outcomes, ([20], 20))
        self.deploy(OLD)
        self.call("relmq", "parked", "replay", "--queue", "ship", "--yes")
        self.consume_until(self.outcomes, ([20], 20))
        self.assertEqual(self.problems(), {("parked", "ship"), ("no-consumer", "ship")})

        self.deploy(NEW)
        self.call("relmq", "parked", "replay", "--queue", "ship", "--yes")
        self.consume_until(self.outcomes, (list(range(21)), 0))

    def test_the_first_binding_of_a_queue(self):
        self.roll_back(self.release("ship"), self.release("ship", "order.cancelled"))
        self.consume_until(self.outcomes, ([], 20))

    def test_a_running_consumer_does_not_make_the_binding_again(self):
        self.deploy(NEW)
        new = self.consumer()
        self.deploy(OLD)
        for _ in range(2):
            self.until_sql(f"SELECT MAX(reported_at) > '{self.sql('SELECT UTC_TIMESTAMP(6)')}' FROM relmq_consumer", 1)
        self.stop(new)
        self.assertEqual(self.sql("SELECT routing_key FROM relmq_binding"), "order.placed")

    def test_events_that_await_a_retry_keep_the_guard(self):
        self.sql("INSERT INTO blocked VALUES (0)")
        self.deploy(NEW)
        self.send(1, "order.cancelled")
        self.consume_until(lambda: self.number("SELECT COUNT(*) FROM message_failure"), 1)
        self.deploy(OLD)
        self.deploy(OLD)
        self.assertIn("order.cancelled", self.sql(GUARDS))

    def test_the_guard_ends_when_no_event_can_be_left(self):
        self.roll_back()
        self.consume_until(self.parked, 20)
        self.call("relmq", "parked", "drop", "--queue", "ship", "--all", "--yes", "20",
                  "--save", self.folder / "dropped")
        daemon = self.start("relmq", "run")
        self.until_sql("SELECT (SELECT COUNT(*) FROM outbox_relay) * COUNT(*) FROM relmq_consumer"
                       " WHERE expires_at > UTC_TIMESTAMP(6)", 1)
        self.assertNotIn("no longer parked", self.deploy(OLD))
        self.stop(daemon)
        self.assertRegex(self.deploy(OLD, "--dry-run"), "would change: .* no longer parked")
        self.assertIn("no longer parked", self.deploy(OLD))
        self.assertEqual(self.sql(GUARDS), "order.placed")

    def test_bind_now_lets_the_handler_have_the_events(self):
        self.roll_back()
        self.deploy(OLD, "--bind-now")
        self.consume_until(self.outcomes, (list(range(20)), 0))

    def test_an_open_loss_keeps_the_guard_the_queue_and_the_tables(self):
        self.deploy(NEW)
        self.deploy(OLD)
        for loss in ("relmq_loss (queue, noticed_at, evidence) VALUES ('ship', NOW(), 'purged')",
                     "relmq_audit (queue, inbox, began_at, cursor_at, missing)"
                     " VALUES ('ship', 'ship', NOW(), NOW(), 3)"):
            self.sql(f"INSERT INTO {loss}")
            self.deploy(OLD)
            self.assertIn("order.cancelled", self.sql(GUARDS))
            self.deploy(self.release("mail"))
            for said in (self.retire("ship", "--to", "mail", status=1),
                         self.call("relmq", "uninstall", "--yes", status=1)):
                self.assertRegex(said, r"queue ship: (1 loss\(es\) are open|3 sent message\(s\) are missing)")
            self.call("relmq", "acknowledge", "--queue", "ship")
        self.retire("ship")
        self.assertEqual(self.sql(GUARDS), "")
        self.sql("INSERT INTO relmq_loss (noticed_at, evidence) VALUES (NOW(), 'the database went back')")
        self.assertIn("1 loss(es) are open", self.call("relmq", "uninstall", "--yes", status=1))


class WithoutBroker(Pruning):
    servers = ("mysql",)
