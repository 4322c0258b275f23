"""What the default settings do to messages."""

from tests.rig import Case, quick

HANDLER = {"kind": "sql", "statements": ["INSERT INTO effects (n) VALUES (:payload.n)"]}
QUEUES = {"queues": [{"queue": "orders", "tiers": ["100ms"], "max_attempts": 1000, "handler": HANDLER}]}
EFFECTS = "SELECT GROUP_CONCAT(n ORDER BY id) FROM effects"


class Messages(Case):
    @quick
    def test_a_queue_without_further_keys_writes_no_null_and_keeps_its_order(self):
        self.sql("CREATE TABLE allowed (n INT PRIMARY KEY); INSERT INTO allowed VALUES (2), (3);"
                 "CREATE TABLE effects (id SERIAL PRIMARY KEY, n INT, FOREIGN KEY (n) REFERENCES allowed (n))")
        self.configure(consumer=QUEUES)
        self.call("relmq", "setup")
        daemon = self.start("relmq", "run")
        self.assertIn("is missing", self.call("relmq", "send", "--wait", "orders", '{"m": 1}', status=4))
        self.sql("INSERT INTO message_outbox (exchange, routing_key, business_key, payload) VALUES"
                 """ ('amq.topic', 'unheard', 'a', '{}'), ('', 'orders', 'a', '{"n": 1}'),"""
                 """ ('', 'orders', 'a', '{"n": 2}'), ('', 'orders', 'b', '{"n": 3}')""")
        self.until_sql("SELECT COUNT(*) FROM message_deferred", 2)
        self.until_sql(EFFECTS, 3)
        self.sql("INSERT INTO allowed VALUES (1)")
        self.until_sql(EFFECTS, "3,1,2")
        self.until_sql("SELECT routing_key, status FROM message_outbox_text", "unheard ABANDONED")
        self.stop(daemon)
