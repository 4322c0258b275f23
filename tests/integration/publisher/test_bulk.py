"""Rows of one large commit that are scheduled for the present let other messages pass."""

from tests.rig import Case

HANDLER = {"kind": "sql", "statements": ["DO 1"]}
ROWS = 10000


class Bulk(Case):
    def prepare(self) -> None:
        self.configure(consumer={"queues": [{"queue": name, "handler": HANDLER} for name in ("mails", "orders")]})
        self.call("relmq", "setup")

    def sent_after_an_order(self, due: str, window: int = 1000) -> int:
        """How many of the large commit's rows are sent after an order that was written later."""
        self.sql("INSERT INTO message_outbox (routing_key, payload, next_retry_at) VALUES "
                 + ",".join([f"('mails', '', {due})"] * ROWS))
        self.sql("INSERT INTO message_outbox (routing_key, payload) VALUES ('orders', '')")
        relay = self.start("relmq-publisher", config={"publisher": {"keep_sent": True, "window": window}})
        self.until_sql("SELECT COUNT(*) FROM message_outbox WHERE status <> 1", 0)
        self.stop(relay)
        return self.number("SELECT COUNT(*) FROM message_outbox WHERE updated_at >"
                           " (SELECT updated_at FROM message_outbox WHERE routing_key = 'orders')")

    def test_an_order_waits_behind_plain_rows(self) -> None:
        self.assertLess(self.sent_after_an_order("NULL"), ROWS / 2)

    def test_an_order_passes_scheduled_rows(self) -> None:
        self.assertGreater(self.sent_after_an_order("NOW(6)"), ROWS / 2)

    def test_an_order_passes_scheduled_rows_that_would_fill_the_window(self) -> None:
        self.assertGreater(self.sent_after_an_order("NOW(6)", window=100), ROWS / 2)
