"""Repairing, cancelling and purging rows of the outbox."""

from .harness import procedure
from .release import statements
from .shop import KEY, MAIL, ORDERS, Shop, WithoutBroker, queue

UNSENT = "SELECT msg_id, status FROM message_outbox WHERE status <> 1 ORDER BY id"


class Outbox(Shop):
    def begin(self):
        self.configure(publisher={"retry_delays": ["1h"]})
        self.install()
        self.launch()

    def refuse(self, to):
        """A row for a missing queue fails, and holds up the five later rows of its key."""
        self.write("refused", 1, to)
        self.write("behind", 5)
        self.until_sql("SELECT status FROM message_outbox WHERE msg_id = 'refused-1'", 2)

    @procedure
    def test_create_the_missing_queue_and_retry(self):
        self.begin()
        self.refuse(MAIL)
        self.expect("the row is listed", "refused-1" in self.operate("relmq outbox list"), True)
        self.operate("relmq outbox show refused-1")

        self.consume(queue(ORDERS), queue(MAIL))
        self.install()
        self.restart()
        self.operate("relmq outbox retry refused-1")
        self.expect_effects({ORDERS: "behind 1-5", MAIL: "refused 1"})

    @procedure
    def test_skip_a_row_and_retry_it_later(self):
        self.begin()
        self.refuse(MAIL)
        self.operate("relmq outbox skip refused-1")
        self.expect_effects({ORDERS: "behind 1-5"})
        self.expect("unsent rows", self.sql(UNSENT), "refused-1 3")

        self.consume(queue(ORDERS), queue(MAIL))
        self.install()
        self.restart()
        self.operate("relmq outbox retry --all --status abandoned --yes", added_today="--out-of-order")
        self.expect_effects({ORDERS: "behind 1-5", MAIL: "refused 1"})

    @procedure
    def test_redirect_rows_with_a_wrong_routing_key(self):
        self.begin()
        self.refuse("odrers")
        self.operate("relmq outbox retry --all --routing-key odrers --to-queue orders --yes")
        self.expect_effects({ORDERS: "refused 1, behind 1-5"})

    @procedure
    def test_cancel_a_scheduled_message(self):
        self.begin()
        for n in 17, 18:
            self.sql("INSERT INTO message_outbox (msg_id, routing_key, business_key, payload, next_retry_at)"
                     " VALUES (%s, %s, %s, JSON_OBJECT('batch', 'reminder', 'n', %s), NOW() + INTERVAL 1 DAY)",
                     f"reminder-{n}", ORDERS, KEY, n)

        cancel = statements("guides/WRITING.md", "Cancel a scheduled message", "(?:SELECT|DELETE)")
        self.sql(f"BEGIN; {' '.join(cancel)} COMMIT")

        self.sql("UPDATE message_outbox SET next_retry_at = NOW(6)")
        self.until_sql(UNSENT, "")
        self.expect_effects({ORDERS: "reminder 18"})

    @procedure
    def test_purge_sent_rows_and_the_ids_of_a_retired_queue(self):
        self.configure(publisher={"keep_sent": True})
        self.consume(queue(ORDERS), queue(MAIL))
        self.begin()
        self.write("first", 5)
        self.write("mail", 5, MAIL)
        self.settle()

        self.configure(publisher={"keep_sent": False})
        self.consume(queue(ORDERS))
        self.restart()
        self.operate(f"relmq queue retire {MAIL} --yes")
        self.operate("relmq purge sent --older-than 0s --yes")
        self.operate(f"relmq purge ids {MAIL} --older-than 0s --yes")
        self.expect("rows of the outbox", self.number("SELECT COUNT(*) FROM message_outbox"), 0)
        self.expect("names in the inbox", self.sql("SELECT DISTINCT consumer FROM message_inbox"), ORDERS)


class OutboxWithoutBroker(WithoutBroker, Outbox):
    pass
