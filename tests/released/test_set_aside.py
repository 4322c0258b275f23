"""Events that the release has set aside hold up no key today, and are sent when they have a subscriber."""

from .old_and_new import NEW, OLD, RECOMMENDED, OldAndNew, WithoutBroker

HANDLER = {"kind": "sql", "statements": ["INSERT INTO effects (msg_id, n) VALUES (:msg_id, :payload.n)"]}
EFFECTS = "SELECT msg_id, n FROM effects ORDER BY id"
FIRST_ROW = "SELECT * FROM message_outbox WHERE msg_id = 'viewed-1'"


def effects_of(event):
    return [f"{event}-{n} {n}" for n in (1, 2, 3)]


class SetAside(OldAndNew):
    def subscribe(self, programs, *events):
        bindings = [{"exchange": "shop", "routing_key": event} for event in events]
        self.configure(consumer={"queues": [{"queue": "q", "bindings": bindings, "handler": HANDLER}]})
        self.set_up(programs)

    def view_and_pay(self, n):
        """All events have one key. Nobody subscribes to the views, so they are abandoned."""
        for event in ("viewed", "paid"):
            self.sql("INSERT INTO message_outbox (exchange, routing_key, business_key, msg_id, payload)"
                     " VALUES ('shop', %s, 'anna', %s, JSON_OBJECT('n', %s))", event, f"{event}-{n}", n)
        self.until_sql(EFFECTS, "\n".join(effects_of("paid")[:n]))
        self.until_sql("SELECT routing_key, status, COUNT(*) FROM message_outbox GROUP BY 1, 2", f"viewed 3 {n}")

    def test_today_sends_those_of_the_release(self):
        self.sql("CREATE TABLE effects (id SERIAL PRIMARY KEY, msg_id VARCHAR(9), n INT)")
        self.configure(defaults=RECOMMENDED)
        self.subscribe(OLD, "paid")
        leaving = self.daemons(OLD)
        self.view_and_pay(1)
        row = self.sql(FIRST_ROW)
        self.view_and_pay(2)
        self.stop(*leaving)

        self.upgrade()
        staying = self.daemons(NEW)
        self.view_and_pay(3)
        self.stop(*staying)
        self.assertEqual(self.sql(FIRST_ROW), row)
        self.compare("outbox", "list", "--json")
        self.compare("trace", "--json", "viewed-1")
        self.compare("status", "--json", "rows-abandoned", status=1)

        self.subscribe(NEW, "paid", "viewed")
        self.start(NEW / "relmq-consumer")
        self.until_sql("SELECT COUNT(*) FROM relmq_binding", 2)
        self.call(NEW / "relmq", "outbox", "retry", "--all", "--status", "abandoned", "--yes", "--out-of-order")
        self.start(NEW / "relmq-publisher")
        self.until_sql("SELECT COUNT(*) FROM message_outbox", 0)
        self.until_sql(EFFECTS, "\n".join(effects_of("paid") + effects_of("viewed")))


class SetAsideWithoutBroker(WithoutBroker, SetAside):
    pass
