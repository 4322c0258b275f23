"""Events that one version has set aside hold up no key in the other, which sends them when they have a subscriber."""

from .old_and_new import NEW, OLD, OldAndNew, WithoutBroker

HANDLER = {"kind": "sql", "statements": ["INSERT INTO effects (msg_id, n) VALUES (:msg_id, :payload.n)"]}
EFFECTS = "SELECT msg_id, n FROM effects ORDER BY id"
FIRST_ROW = "SELECT * FROM message_outbox WHERE msg_id = 'viewed-1'"


def effects_of(event):
    return [f"{event}-{n} {n}" for n in (1, 2, 3)]


class SetAside(OldAndNew):
    def subscribe(self, programs, *events):
        bindings = [{"exchange": "shop", "routing_key": event} for event in events]
        self.configure(defaults="0.5", consumer={"queues": [{"queue": "q", "bindings": bindings, "handler": HANDLER}]})
        self.set_up(programs)

    def view_and_pay(self, n):
        """All events have one key. Nobody subscribes to the views, so they are abandoned."""
        for event in ("viewed", "paid"):
            self.sql("INSERT INTO message_outbox (exchange, routing_key, business_key, msg_id, payload)"
                     " VALUES ('shop', %s, 'anna', %s, JSON_OBJECT('n', %s))", event, f"{event}-{n}", n)
        self.until_sql(EFFECTS, "\n".join(effects_of("paid")[:n]))
        self.until_sql("SELECT routing_key, status, COUNT(*) FROM message_outbox GROUP BY 1, 2", f"viewed 3 {n}")

    def hand_over(self, first, second):
        self.sql("CREATE TABLE effects (id SERIAL PRIMARY KEY, msg_id VARCHAR(9), n INT)")
        self.subscribe(first, "paid")
        leaving = self.daemons(first)
        self.view_and_pay(1)
        row = self.sql(FIRST_ROW)
        self.set_up(second)
        staying = self.daemons(second)
        self.until_relays(2)
        self.view_and_pay(2)
        self.stop(*leaving)
        self.view_and_pay(3)
        self.stop(*staying)
        self.assertEqual(self.sql(FIRST_ROW), row)
        self.compare("relmq", "outbox", "list", "--json")
        self.compare("relmq", "trace", "--json", "viewed-1")
        self.compare("relmq", "status", "--json", "rows-abandoned", status=1)

        self.subscribe(second, "paid", "viewed")
        self.start(second / "relmq-consumer")
        self.until_sql("SELECT COUNT(*) FROM relmq_binding", 2)
        self.call(second / "relmq", "outbox", "retry", "--all", "--status", "abandoned", "--yes")
        self.start(second / "relmq-publisher")
        self.until_sql("SELECT COUNT(*) FROM message_outbox", 0)
        self.until_sql(EFFECTS, "\n".join(effects_of("paid") + effects_of("viewed")))

    def test_today_sends_those_of_the_release(self):
        self.hand_over(OLD, NEW)

    def test_the_release_sends_those_of_today(self):
        self.hand_over(NEW, OLD)


class SetAsideWithoutBroker(WithoutBroker, SetAside):
    pass
