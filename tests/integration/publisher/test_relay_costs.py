"""Counts the relay's round trips and statements, so that a further one is noticed. Requests that a timer repeats are
left out, or counted for one period. So are scans, as long as each is one statement."""

import re

from tests.integration.interceptor import Recorder, cost
from tests.rig import Case, quick

PROBE = r"SELECT MIN\(status\) FROM message_outbox$|SELECT status FROM message_outbox "
SCAN = r"\(SELECT shard AS id[^;]*$"
RENEWAL = "INSERT INTO outbox_relay"
TIMED = r"SELECT CONCAT\(@@read_only[^;]*$|SELECT [^;]* FROM relmq_binding[^;]*$|[^;]*relmq_heartbeat"
NEAR = "publisher.far_us=1000000000,publisher.late_ms=600000"  # a busy machine is no distant or slow server


def without(pattern, requests):
    return [request for request in requests if not re.match(pattern, request)]


class WithBroker(Case):
    # Round trips and statements.
    renewal, append = (11, 11), (0, 0)

    def prepare(self):
        if "rabbitmq" not in self.servers:
            self.without_broker()
        self.configure(consumer={"queues": [{"queue": "orders", "handler": {"kind": "sql", "statements": ["DO 1"]}}]})
        self.call("relmq", "setup")
        self.proxy = self.enterContext(Recorder(self.config["mysql"]["port"], ignored=TIMED))

    def start_relay(self, lease="10m", fail=NEAR):
        config = {"mysql": {"port": self.proxy.port}, "publisher": {"lease": lease}}
        self.addCleanup(self.stop, self.start("relmq-publisher", config=config, fail=fail))

    def send(self, rows):
        """Returns the requests up to the first idle cycle after the rows, which have a key each."""
        start = len(self.proxy.requests)
        self.sql("INSERT INTO message_outbox (routing_key, business_key, payload) VALUES "
                 + ", ".join(f"('orders', {n}, '1')" for n in range(rows)))
        self.until_sql("SELECT COUNT(*) FROM message_outbox", "0")
        self.until(lambda: re.match(PROBE, self.proxy.requests[-1]))
        return without(f"{PROBE}|{SCAN}", self.proxy.requests[start:])

    def expect(self, requests, round_trips, statements):
        self.assertEqual(cost(requests), (round_trips, statements), "".join(f"\n{text[:150]}" for text in requests))

    @quick
    def test_one_row_and_then_idle_cycles(self):
        self.start_relay()
        self.send(1)
        self.expect(self.send(1), 2 + self.append[0], 2 + self.append[1])
        self.proxy.sent.clear()
        self.until(lambda: len(self.proxy.requests) >= 5)
        self.assertEqual(set(self.proxy.requests), {"SELECT MIN(status) FROM message_outbox"})

    @quick
    def test_idle_cycles_beside_a_row_that_is_not_due(self):
        self.start_relay()
        self.send(1)
        self.sql("INSERT INTO message_outbox (routing_key, payload, next_retry_at)"
                 " VALUES ('orders', '1', NOW() + INTERVAL 1 DAY)")
        self.until(lambda: len(self.proxy.positions("SELECT status")) >= 5)
        self.expect(without(PROBE, self.proxy.requests[self.proxy.positions("SELECT status")[0]:]), 0, 0)
        self.sql("UPDATE message_outbox SET next_retry_at = NOW()")
        self.until_sql("SELECT COUNT(*) FROM message_outbox", "0")

    @quick
    def test_a_backlog(self):
        self.start_relay(fail=f"{NEAR},publisher.settle_ms=600000")
        self.send(500)
        requests = self.send(500)
        self.expect([request for request in requests if "message_outbox" in request], 2, 2)
        appends = sum("COMMIT" in request for request in requests)
        self.expect(requests, 2 + appends * self.append[0], 2 + appends * self.append[1])
        self.assertLess(appends, 100)  # usually 2; an append takes the rows that have been read by then

    @quick
    def test_a_renewal(self):
        """The shortest of three counts: a stalled relay has to claim its shards again."""
        self.start_relay(lease="1s")
        self.send(1)
        self.proxy.sent.clear()
        self.until(lambda: len(self.proxy.positions(RENEWAL)) > 3)
        at = self.proxy.positions(RENEWAL)
        self.expect(min((without(PROBE, self.proxy.requests[a:b]) for a, b in zip(at, at[1:])), key=len), *self.renewal)


class WithoutBroker(WithBroker):
    servers = ("mysql",)
    renewal, append = (13, 13), (3, 7)
