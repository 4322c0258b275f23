"""The bindings that one version has made route the events of the other, whose `relmq setup --prune` can remove them."""

import unittest

from .old_and_new import NEW, OLD, VERSION, OldAndNew, WithoutBroker

BINDINGS = {"billing": ["order.placed"], "mail": ["order.*", "customer.#"]}
EVENTS = ("order.placed", "order.paid", "order.paid.late", "customer.address.changed")
ALL_INDEXES = {"indexes": "all"}


class Bindings(OldAndNew):
    def subscribe(self, bindings):
        self.configure(consumer={"queues": [
            {"queue": queue, "bindings": [{"exchange": "shop", "routing_key": key} for key in keys],
             "handler": {"kind": "sql", "statements": [f"INSERT INTO got (queue, id) VALUES ('{queue}', :msg_id)"]}}
            for queue, keys in bindings.items()]})

    def expect_routes(self, programs, billing, mail, parked=()):
        """Sends all events. The relay's own file names no queue, so it knows only the stored bindings.
        `parked` has the pairs of queue and event that arrive, but take no effect."""
        self.sql("DELETE FROM got; DELETE FROM message_inbox; DELETE FROM message_outbox")
        for event in EVENTS:
            self.sql("INSERT INTO message_outbox (exchange, routing_key, msg_id, payload) VALUES ('shop', %s, %s, '')",
                     event, event)
        relay = self.start(programs / "relmq-publisher", config={"consumer": {"queues": []}})
        self.until_sql("SELECT msg_id, status FROM message_outbox ORDER BY id",
                       "\n".join(f"{event} 2" for event in EVENTS if event not in billing + mail))
        routed = {("billing", event) for event in billing} | {("mail", event) for event in mail}
        self.until(lambda: sorted(self.rows("SELECT queue, id FROM got")), sorted(routed - set(parked)))
        for queue, event in parked:
            export = (programs / "relmq-dlx", "export", "--queue", queue, event)
            self.until(lambda export=export: len(self.output(*export, status=(0, 1)).splitlines()), 1)  # it is parked
        self.stop(relay)

    def hand_over(self, first, second):
        self.sql("CREATE TABLE got (n SERIAL, queue VARCHAR(9), id VARCHAR(40))")
        self.configure(publisher={"retry_delays": ["1h"]})
        self.subscribe(BINDINGS)
        self.set_up(first)
        self.subscribe({"billing": ["order.paid"], "mail": ["order.*"]})
        self.start(second / "relmq-consumer")
        self.set_up(second)
        orders = ["order.placed", "order.paid"]
        # Without defaults, only 0.5.0 and 0.6.0 guard a database's first bindings. A consumer then parks the events of
        # those that its file lacks.
        is_guarded = first == OLD and (0, 5) <= VERSION < (0, 7)
        parked = [("billing", "order.placed"), ("mail", "customer.address.changed")] if is_guarded else []
        self.expect_routes(second, billing=orders, mail=[*orders, "customer.address.changed"], parked=parked)
        self.set_up(second, "--prune")
        self.expect_routes(first, billing=["order.paid"], mail=orders)

    def test_today_takes_over_those_of_the_release(self):
        self.hand_over(OLD, NEW)

    def test_the_release_takes_over_those_of_today(self):
        self.hand_over(NEW, OLD)

    def test_a_new_binding_waits_for_the_last_consumer_of_the_release(self):
        self.sql("CREATE TABLE got (n SERIAL, queue VARCHAR(9), id VARCHAR(40))")
        self.configure(publisher={"retry_delays": ["1h"]})
        self.subscribe({"billing": ["order.placed"]})
        self.set_up(OLD)
        old = self.start(OLD / "relmq-consumer")
        self.until_sql("SELECT COUNT(*) FROM relmq_consumer", 1)
        self.subscribe({"billing": ["order.placed", "order.paid"]})
        self.call(NEW / "relmq", "setup", config={"defaults": "0.5", "mysql": self.owner, "publisher": ALL_INDEXES})
        new = self.start(NEW / "relmq-consumer")
        self.expect_routes(OLD, billing=["order.placed"], mail=[])
        self.until_problem("binding-missing", NEW)
        self.stop(old)
        self.until_logged(new, "is in force")
        self.expect_routes(OLD, billing=["order.placed", "order.paid"], mail=[])

    def prune_with_defaults_0_6(self):
        return self.call(NEW / "relmq", "setup", "--prune", config={"defaults": "0.6"})

    @unittest.skipIf(VERSION < (0, 5), "guards came with 0.5.0")
    def test_its_consumers_park_the_events_of_a_binding_that_today_has_pruned(self):
        self.sql("CREATE TABLE got (n SERIAL, queue VARCHAR(9), id VARCHAR(40))")
        self.subscribe({"billing": ["order.placed", "order.cancelled"]})
        self.set_up(OLD)
        self.set_up(NEW)
        self.sql("INSERT INTO message_outbox (exchange, routing_key, msg_id, payload)"
                 " VALUES ('shop', 'order.cancelled', 'cancelled', ''), ('shop', 'order.placed', 'placed', '')")
        relay = self.start(OLD / "relmq-publisher")
        self.until_sql("SELECT COUNT(*) FROM message_outbox", 0)
        self.stop(relay)
        self.call(NEW / "relmq", "queue", "pause", "billing")
        newer_file = self.start(OLD / "relmq-consumer")
        self.until_sql("SELECT COUNT(*) FROM relmq_consumer", 1)
        self.subscribe({"billing": ["order.placed"]})
        self.assertEqual(f"stop pid {newer_file.pid}" in self.prune_with_defaults_0_6(), VERSION < (0, 6))
        if VERSION < (0, 6):
            self.assertEqual(self.number("SELECT SUM(postponed) FROM relmq_binding_guard"), 0)  # or it would bind again
        self.stop(newer_file)
        self.prune_with_defaults_0_6()
        self.call(NEW / "relmq", "queue", "resume", "billing")
        self.start(OLD / "relmq-consumer")
        self.until(lambda: (self.sql("SELECT id FROM got"), self.parked()), ("placed", 1))

    def test_events_that_the_release_has_left_keep_their_destination(self):
        """One waits for its retry, one in its key's list, and one is parked."""
        keys = {"passes": {}, "holds": {"on_retry": "hold_key"}, "parks": {"max_attempts": 1}}
        self.configure(consumer={"queues": [self.gated(queue, bindings=[{"exchange": "shop"}], **more)
                                            for queue, more in keys.items()]},
                       dlx={"queues": [{"queue": queue, "tiers": ["1s"]} for queue in keys]})
        self.set_up(OLD)
        daemons = self.daemons(OLD)
        self.sql("INSERT INTO message_outbox (exchange, routing_key, business_key, payload)"
                 " VALUES ('shop', 'order.paid', 'anna', '\"retry\"')")
        self.until(lambda: len({call["queue"] for call in self.handled("retry")}) == 3 and self.parked() == 1)
        self.stop(*daemons)
        (self.folder / "open").touch()
        self.call(OLD / "relmq-dlx", "replay", "--queue", "parks", "--yes")
        self.start(NEW / "relmq-consumer")
        self.until(lambda: {call["queue"]: (call["exchange"], call["routing_key"]) for call in self.handled("done")},
                   dict.fromkeys(keys, ("shop", "order.paid")))


class BindingsWithoutBroker(WithoutBroker, Bindings):
    pass
