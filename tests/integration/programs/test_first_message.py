"""A row of the outbox becomes an effect. CONTRIBUTING.md shows this file as its example."""

from tests.rig import Case, quick

HANDLER = {"kind": "sql", "statements": ["INSERT INTO effects (n) VALUES (:payload.n)"]}


class FirstMessage(Case):
    @quick
    def test_a_row_takes_effect_despite_a_kill(self):
        self.sql("CREATE TABLE effects (id SERIAL PRIMARY KEY, n INT)")
        self.configure(consumer={"queues": [{"queue": "orders", "handler": HANDLER}]})
        self.call("relmq", "setup")
        self.sql("INSERT INTO message_outbox (routing_key, payload) VALUES ('orders', %s)", '{"n": 7}')
        self.call("relmq", "run", fail="consumer.before_commit=kill", status=-9)
        daemon = self.start("relmq", "run")
        self.until_sql("SELECT n FROM effects", "7")
        self.stop(daemon)
        self.assertEqual(self.rows("SELECT COUNT(*) FROM effects"), [(1,)])
