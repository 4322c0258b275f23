"""The purge deletes ids by ranges of their times, and neither waits for a claim nor lets one wait."""

from tests.integration.interceptor import Recorder
from tests.rig import Case, gate

EXPIRED = 400
FEW = range(1, 13)  # the rows of the newest time of each page, of which there are four at most
LEFT = "SELECT COUNT(*) FROM message_inbox WHERE processed_at < NOW() - INTERVAL 1 HOUR"
CLAIM = "INSERT INTO message_inbox (consumer, msg_id) VALUES ('orders', '{}') ON DUPLICATE KEY UPDATE attempts = 7"
RANGE_WAITS = ("SELECT COUNT(*) FROM information_schema.processlist"
               " WHERE db = DATABASE() AND state = 'User lock' AND info LIKE '%GET_LOCK%'")


class Ranges(Case):
    """The first page has the ids 0000 to 0099."""

    servers = ("mysql",)

    def prepare(self):
        self.without_broker()
        handler = {"kind": "sql", "statements": ["DO 1"]}
        self.configure(consumer={"inbox_retention": "1h", "parking_age": "0s",
                                 "queues": [{"queue": "orders", "handler": handler}]})
        self.call("relmq", "setup")
        self.remember(f"{n:04}" for n in range(EXPIRED))

    def remember(self, ids, ago="2 HOUR"):
        """Three ids share each time, so a page ends among equal times."""
        rows = (f"('orders', '{id}', NOW(6) - INTERVAL {ago} + INTERVAL {n // 3} SECOND)" for n, id in enumerate(ids))
        self.sql("INSERT INTO message_inbox (consumer, msg_id, processed_at) VALUES " + ",".join(rows))

    def open_claim(self, *ids):
        session = self.session()
        session.sql("SET innodb_lock_wait_timeout = 1; BEGIN")
        for id in ids:
            session.sql(CLAIM.format(id))
        return session

    def purge_all_but(self, left):
        """Returns the number of rows that went by lists."""
        with Recorder(self.config["mysql"]["port"]) as proxy:
            consumer = self.start("relmq-consumer", config={"mysql": {"port": proxy.port}})
            self.until_sql(LEFT, left)
            self.assertNotIn("purged", consumer.log())
            self.stop(consumer)
            lists = "".join(text for text in proxy.requests if text.startswith("DELETE t FROM JSON_TABLE"))
            return sum(f"{n:04}".encode().hex() in lists for n in range(EXPIRED))

    def hold_the_first_range(self):
        hold = self.folder / "hold"
        hold.touch()
        self.start("relmq-consumer", fail=f"purge.range_locked=hold:{hold}")
        self.until(lambda: hold.stat().st_size > 0)
        return hold

    @gate
    def test_a_range_leaves_what_has_not_expired(self):
        self.remember(["0050-young", "0399-young"], ago="50 MINUTE")
        self.sql("INSERT INTO message_inbox (consumer, msg_id, state, processed_at) VALUES"
                 " ('orders', '0070-start', 2, NULL), ('other', '0080', 1, NOW() - INTERVAL 1 DAY)")
        self.assertIn(self.purge_all_but(1), FEW)
        self.assertEqual(self.sql("SELECT GROUP_CONCAT(msg_id ORDER BY msg_id) FROM message_inbox"),
                         "0050-young,0070-start,0080,0399-young")

    def test_a_page_with_a_live_lease_is_a_list(self):
        self.sql("UPDATE message_inbox SET state = 2, lease_until = NOW() + INTERVAL 1 HOUR WHERE msg_id = '0060'")
        self.assertIn(self.purge_all_but(1) - 100, FEW)
        self.assertEqual(self.sql("SELECT msg_id FROM message_inbox"), "0060")

    def test_open_claims_of_new_ids_are_not_in_the_way(self):
        self.remember(["young"], ago="50 MINUTE")  # the last read also meets the row behind the expired ones
        self.open_claim("0", "0050-new", "0099-new", "z")
        self.assertIn(self.purge_all_but(0), FEW)

    def test_a_page_with_an_open_claim_of_an_expired_id_is_a_list(self):
        claim = self.open_claim("0050")
        self.assertIn(self.purge_all_but(1) - 100, FEW)
        claim.sql("COMMIT")
        self.assertEqual(self.sql("SELECT msg_id FROM message_inbox"), "0050")

    def test_no_claim_waits_for_a_range(self):
        """The range is locked, and then deleted up to its last row, where a trigger holds it."""
        self.remember(["0050-young", "0099-young"], ago="50 MINUTE")
        self.sql("CREATE TRIGGER stop BEFORE DELETE ON message_inbox FOR EACH ROW"
                 " DO IF(OLD.msg_id = '0098', GET_LOCK(DATABASE(), 60), 0)")
        lock = self.session()
        lock.sql("DO GET_LOCK(DATABASE(), 0)")
        around = "0", "0050-new", "0050-young", "0099-new", "0099-young", "0100"

        hold = self.hold_the_first_range()
        self.open_claim(*around).sql("ROLLBACK")
        hold.unlink()
        self.until_sql(RANGE_WAITS, 1)
        self.open_claim(*around).sql("ROLLBACK")
        lock.sql("DO RELEASE_ALL_LOCKS()")

    def test_claims_that_come_after_the_locking_read_do_not_stop_the_delete(self):
        """If the DELETE waited for them, their next claim of an expired id would end in a deadlock."""
        hold = self.hold_the_first_range()
        claims = self.open_claim("0050-new", "0099-new", "0399")
        hold.unlink()
        claims.sql("SET innodb_lock_wait_timeout = 30")
        claims.sql(CLAIM.format("0010"))
        self.until_sql(LEFT, 1)
        claims.sql("COMMIT")
        self.assertEqual(self.sql("SELECT GROUP_CONCAT(msg_id ORDER BY msg_id) FROM message_inbox"),
                         "0010,0050-new,0099-new,0399")
