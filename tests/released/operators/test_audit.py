"""Repairs of the messages that the audit has found missing."""

from .accounts import AUDIT
from .harness import procedure
from .shop import BILLING, CONSUMER, MAIL, ORDERS, RELAY, Shop, queue


class Audit(Shop):
    def begin(self, *queues):
        # The audit waits for one heartbeat interval before it calls a message missing.
        self.configure(audit=True, rabbitmq={"heartbeat": "2s"}, alerts={"interval": "1s"},
                       consumer={"report_interval": "500ms"})
        self.uses.add(AUDIT)
        self.consume(*queues)
        self.install()

        # The audit covers only events that are sent some seconds after their binding was recorded.
        self.sql("UPDATE relmq_binding SET recorded_at = recorded_at - INTERVAL 1 MINUTE")
        self.launch(RELAY)

    def lose(self, *queues):
        """Each of these queues loses its twenty messages, and the audit names them."""
        self.until_sent()
        self.purge(*queues)
        self.launch(CONSUMER, "relmq serve")
        self.until_sql("SELECT SUM(missing) FROM relmq_audit", 20 * len(queues))
        self.operate("relmq status messages-missing", 1)

    @procedure
    def test_acknowledge_to_silence_the_pager_and_then_resend(self):
        self.begin(queue(ORDERS))
        self.write("lost", 20)
        self.lose(ORDERS)

        self.operate("relmq acknowledge")
        self.operate("relmq status messages-missing")
        self.operate("relmq resend --yes")
        self.expect_effects({})
        self.operate("relmq resend --given-up --yes")
        self.expect_effects({ORDERS: "lost 1-20"})

    @procedure
    def test_resend_the_events_that_two_subscribers_lack(self):
        self.begin(queue(BILLING, "order.placed"), queue(MAIL, "order.*"))
        self.publish("lost", 20)
        self.lose(BILLING, MAIL)

        self.operate("relmq resend --yes")
        self.expect_effects({BILLING: "lost 1-20", MAIL: "lost 1-20"})
