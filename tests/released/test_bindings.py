"""The bindings that the release has made route today's events, and `relmq setup --prune` can remove them."""

from .old_and_new import NEW, OLD, OldAndNew, WithoutBroker

BINDINGS = {"billing": ["order.placed"], "mail": ["order.*", "customer.#"]}
EVENTS = ("order.placed", "order.paid", "order.paid.late", "customer.address.changed")


class Bindings(OldAndNew):
    def subscribe(self, bindings):
        self.configure(consumer={"queues": [
            {"queue": queue, "bindings": [{"exchange": "shop", "routing_key": key} for key in keys],
             "handler": {"kind": "sql", "statements": [f"INSERT INTO got (queue, id) VALUES ('{queue}', :msg_id)"]}}
            for queue, keys in bindings.items()]})

    def expect_routes(self, billing, mail):
        """Sends all events. The relay's own file names no queue, so it knows only the stored bindings."""
        self.sql("DELETE FROM got; DELETE FROM message_inbox; DELETE FROM message_outbox")
        for event in EVENTS:
            self.sql("INSERT INTO message_outbox (exchange, routing_key, msg_id, payload) VALUES ('shop', %s, %s, '')",
                     event, event)
        running = [self.start(NEW / "relmq-consumer"),
                   self.start(NEW / "relmq-publisher", config={"consumer": {"queues": []}})]
        self.until_sql("SELECT msg_id, status FROM message_outbox ORDER BY id",
                       "\n".join(f"{event} 3" for event in EVENTS if event not in billing + mail))
        routed = [("billing", event) for event in billing] + [("mail", event) for event in mail]
        self.until(lambda: sorted(self.rows("SELECT queue, id FROM got")), sorted(routed))
        self.stop(*running)

    def test_today_takes_over_those_of_the_release(self):
        self.sql("CREATE TABLE got (n SERIAL, queue VARCHAR(9), id VARCHAR(40))")
        self.subscribe(BINDINGS)
        self.install()
        self.upgrade()
        orders = ["order.placed", "order.paid"]
        self.expect_routes(billing=["order.placed"], mail=[*orders, "customer.address.changed"])

        self.subscribe({"billing": ["order.paid"], "mail": ["order.*"]})
        self.set_up(NEW, "--prune")
        self.expect_routes(billing=["order.paid"], mail=orders)

    def test_events_that_the_release_has_left_keep_their_destination(self):
        """One waits for its retry, one in its key's list, and one is parked."""
        keys = {"passes": {"on_retry": "pass"}, "holds": {"on_retry": "hold_key"}, "parks": {"max_attempts": 1}}
        self.configure(consumer={"queues": [self.gated(queue, bindings=[{"exchange": "shop"}], **more)
                                            for queue, more in keys.items()]},
                       dlx={"queues": [{"queue": queue, "tiers": ["1s"]} for queue in keys]})
        self.install()
        daemons = self.daemons(OLD)
        self.sql("INSERT INTO message_outbox (exchange, routing_key, business_key, payload)"
                 " VALUES ('shop', 'order.paid', 'anna', '\"retry\"')")
        self.until(lambda: len({call["queue"] for call in self.handled("retry")}) == 3 and self.parked() == 1)
        self.stop(*daemons)
        (self.folder / "open").touch()
        self.call(*self.parking(), "replay", "--queue", "parks", "--yes")
        self.upgrade()
        self.start(NEW / "relmq-consumer")
        self.until(lambda: {call["queue"]: (call["exchange"], call["routing_key"]) for call in self.handled("done")},
                   dict.fromkeys(keys, ("shop", "order.paid")))


class BindingsWithoutBroker(WithoutBroker, Bindings):
    pass
