"""A message that has outlasted its expiration is parked, wherever it has waited."""

import json

from tests.integration.consumer.once_per.orders import ByHttp, InSql, InSqlBatches
from tests.rig import manage

from .test_replays import EFFECTS, NoBroker, Replays, bad, good

EXPIRED = "expired: it was not consumed within the time that it had"
HOUR_MS = 3600000


class Expiring(Replays):
    def write_expiring(self, m, expiration_ms, written="NOW(6)"):
        self.sql("INSERT INTO message_outbox (routing_key, msg_id, business_key, type, payload, properties, created_at)"
                 f" VALUES ('orders', %s, %s, %s, %s, %s, {written})",
                 m["id"], m["key"], m["type"], self.payload(m), json.dumps({"expiration": expiration_ms}))

    def until_passed(self, seconds):
        end = self.sql(f"SELECT NOW(6) + INTERVAL {seconds} SECOND")
        self.until_sql(f"SELECT NOW(6) > '{end}'", 1)


class AnyHandler:
    def test_a_retry_expires(self):
        self.begin(max_attempts=3, tiers=["1h"])
        self.write_expiring(bad("code"), HOUR_MS)
        self.write_expiring(good("next"), 3 * HOUR_MS)
        self.until_sql("SELECT COUNT(*), SUM(attempts), SUM(starts) FROM message_deferred", "2 1 0")

        self.mend()
        self.sql("UPDATE message_deferred SET created_at = created_at - INTERVAL 2 HOUR")
        self.call("relmq", "waiting", "retry", "--all", "--yes")
        self.until_sql(EFFECTS, "next")
        self.until(self.parked, {"code": EXPIRED})

        self.replay("--out-of-order")
        self.until_sql(EFFECTS, "next,code")

    def test_the_time_in_the_outbox_counts(self):
        self.begin()
        self.write_expiring(good("old"), HOUR_MS, "NOW(6) - INTERVAL 2 HOUR")
        self.write_expiring(good("new"), 3 * HOUR_MS, "NOW(6) - INTERVAL 2 HOUR")
        self.until_sql(EFFECTS, "new")
        self.until(self.parked, {"old": EXPIRED})

    def test_a_late_copy_is_a_duplicate(self):
        self.begin()
        self.run_each(good("code"))
        self.write_expiring(good("code"), HOUR_MS, "NOW(6) - INTERVAL 2 HOUR")
        self.until(lambda: self.counted("duplicates"), 1)
        self.assertEqual(self.parked(), {})


class Sql(InSql, AnyHandler, Expiring):
    def test_a_scheduled_message_counts_from_its_time(self):
        self.begin()
        self.sql("INSERT INTO message_outbox (routing_key, msg_id, payload, properties, created_at, next_retry_at)"
                 " VALUES ('orders', 'due', %s, %s, NOW(6) - INTERVAL 2 HOUR, NOW(6) + INTERVAL 1 SECOND)",
                 self.payload(good("due")), json.dumps({"expiration": HOUR_MS}))
        self.until_sql(EFFECTS, "due")

    def test_another_clients_message_expires_in_a_partition(self):
        self.use(partitions=2)
        doomed = self.consumer(fail="consumer.claimed=kill")
        self.until_sql("SELECT partitions FROM relmq_layout WHERE queue = 'orders'", 2)
        manage("POST", f"exchanges/{self.name}/amq.default/publish", {
            "routing_key": "orders", "payload": self.payload(good("code")), "payload_encoding": "string",
            "properties": {"message_id": "code", "expiration": "3000"}})
        self.until(lambda: doomed.poll() is not None)

        self.until_passed(3)
        self.consumer()
        self.until(self.parked, {"code": EXPIRED})
        self.assertEqual(self.number("SELECT COUNT(*) FROM effects"), 0)


class Http(ByHttp, AnyHandler, Expiring):
    def test_a_message_expires_during_an_earlier_call(self):
        self.use()
        self.configure(consumer={"workers": 1})
        gate = self.lock_gate()
        self.write(good("first", key="a") | {"body": {"order": 42, "gate": "slow"}})
        self.write_expiring(good("code"), 3000)
        self.write(good("last", key="b"))
        self.consumer()

        self.until_running("slow")
        self.until_passed(3)
        gate.sql("ROLLBACK")
        self.until_sql(EFFECTS, "first,last")
        self.until(self.parked, {"code": EXPIRED})


class SqlBatchesWithoutBroker(NoBroker, InSqlBatches, AnyHandler, Expiring):
    pass
