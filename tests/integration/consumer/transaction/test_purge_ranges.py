"""The purge deletes rising ids by ranges, and neither waits for a claim nor lets one wait."""

from tests.rig import Case

EXPIRED = 400
PAGES = "purge.range_rows=100"
LEFT = "SELECT COUNT(*) FROM message_inbox WHERE processed_at < NOW() - INTERVAL 1 HOUR"
CLAIM = "INSERT INTO message_inbox (consumer, msg_id) VALUES ('orders', '{}') ON DUPLICATE KEY UPDATE attempts = 7"
RANGE_WAITS = ("SELECT COUNT(*) FROM information_schema.processlist"
               " WHERE db = DATABASE() AND state = 'User lock' AND info LIKE '%GET_LOCK%'")


class Ranges(Case):
    """The first page has the ids 0000 to 0099. A trigger notes which kind of statement deletes each row: only that
    of a range has a short wait for locks."""

    servers = ("mysql",)

    def prepare(self):
        self.without_broker()
        handler = {"kind": "sql", "statements": ["DO 1"]}
        self.configure(defaults="0.7", consumer={"inbox_retention": "1h", "parking_age": "0s",
                                                 "queues": [{"queue": "orders", "handler": handler}]})
        self.call("relmq", "setup")
        self.sql("CREATE TABLE deleted (msg_id VARBINARY(20), by_range BOOL)")
        self.sql("CREATE TRIGGER note AFTER DELETE ON message_inbox FOR EACH ROW INSERT INTO deleted"
                 " VALUES (OLD.msg_id, @@innodb_lock_wait_timeout <= 1)")

    def remember(self, ids, ago="2 HOUR"):
        rows = (f"('orders', '{id}', NOW(6) - INTERVAL {ago} + INTERVAL {n} SECOND)" for n, id in enumerate(ids))
        self.sql("INSERT INTO message_inbox (consumer, msg_id, processed_at) VALUES " + ",".join(rows))

    def remember_rising(self):
        self.remember(f"{n:04}" for n in range(EXPIRED))

    def open_claim(self, id):
        session = self.session()
        session.sql("SET innodb_lock_wait_timeout = 1")
        session.sql("BEGIN")
        session.sql(CLAIM.format(id))
        return session

    def waited_ms(self):
        return int(self.sql("SHOW GLOBAL STATUS LIKE 'Innodb_row_lock_time'").split()[1])

    def hold_the_first_range(self):
        hold = self.folder / "hold"
        hold.touch()
        consumer = self.start("relmq-consumer", fail=f"{PAGES},purge.range_locked=hold:{hold}")
        self.until(lambda: hold.stat().st_size > 0)
        return consumer, hold

    def purge_beside(self, id, left=0):
        self.remember_rising()
        claim = self.open_claim(id)
        waited_ms = self.waited_ms()
        consumer = self.start("relmq-consumer", fail=PAGES)
        self.until_sql(LEFT, left)
        self.assertLess(self.waited_ms() - waited_ms, 900)  # MySQL waits for a second, or not at all
        claim.sql("COMMIT")
        self.assertEqual(self.number(f"SELECT COUNT(*) FROM message_inbox WHERE msg_id = '{id}'"), 1)
        self.assertNotIn("purged", consumer.log())

    def test_a_range_leaves_what_has_not_expired(self):
        self.remember_rising()
        self.remember(["0050-young", "0399-young"], ago="50 MINUTE")
        self.sql("INSERT INTO message_inbox (consumer, msg_id, state, processed_at, lease_until) VALUES"
                 " ('orders', '0060-leased', 2, NOW() - INTERVAL 119 MINUTE, NOW() + INTERVAL 1 HOUR),"
                 " ('orders', '0070-start', 2, NULL, NULL), ('other', '0080', 1, NOW() - INTERVAL 1 DAY, NULL)")
        self.start("relmq-consumer", fail=PAGES, env={"RELMQ_FAIL_PATIENT": "1"})
        self.until_sql(LEFT, 2)
        self.assertEqual(self.sql("SELECT COUNT(*), SUM(by_range) FROM deleted"), f"{EXPIRED} {EXPIRED}")

    def test_ids_that_do_not_rise_go_by_lists(self):
        self.remember(f"{n * 7 % EXPIRED:04}" for n in range(EXPIRED))
        self.start("relmq-consumer", fail=PAGES)
        self.until_sql(LEFT, 0)
        self.assertEqual(self.number("SELECT SUM(by_range) FROM deleted"), 0)

    def test_the_oldest_go_first(self):
        self.remember_rising()
        self.remember(["0050-late"], ago="90 MINUTE")
        self.start("relmq-consumer", fail=PAGES)
        self.until_sql(LEFT, 0)
        self.assertEqual(self.rows("SELECT msg_id = '0050-late' FROM deleted").index((1,)) // 100, 4)

    def test_an_open_claim_inside_a_range(self):
        self.purge_beside("0050-new")

    def test_an_open_claim_just_behind_a_range(self):
        self.purge_beside("0099-new")

    def test_an_open_claim_of_an_expired_id(self):
        self.purge_beside("0050", left=1)

    def test_no_claim_waits_for_a_range(self):
        """The range is locked, and then deleted up to its last row, where a second trigger holds it."""
        self.remember_rising()
        self.remember(["0050-young", "0099-young"], ago="50 MINUTE")
        self.sql("CREATE TRIGGER stop BEFORE DELETE ON message_inbox FOR EACH ROW"
                 " DO IF(OLD.msg_id = '0099', GET_LOCK(DATABASE(), 60), 0)")
        gate = self.session()
        gate.sql("DO GET_LOCK(DATABASE(), 0)")

        def claim_around():
            for id in "0", "0050-new", "0050-young", "0099-new", "0099-young", "0100":
                self.open_claim(id).sql("ROLLBACK")

        _, hold = self.hold_the_first_range()
        claim_around()
        hold.unlink()
        self.until_sql(RANGE_WAITS, 1)
        claim_around()
        gate.sql("DO RELEASE_ALL_LOCKS()")

    def test_a_claim_that_comes_behind_a_locked_range_does_not_stop_it(self):
        self.remember_rising()
        _, hold = self.hold_the_first_range()
        self.open_claim("0099-new")
        hold.unlink()
        self.until_sql(LEFT, 0)
        self.assertEqual(self.number("SELECT SUM(by_range) FROM deleted WHERE msg_id < '0100'"), 100)

    def test_a_claim_that_comes_into_a_locked_range_turns_it_into_a_list(self):
        self.remember_rising()
        consumer, hold = self.hold_the_first_range()
        claim = self.open_claim("0050-new")
        hold.unlink()
        self.until_sql(LEFT, 0)
        claim.sql("COMMIT")
        self.assertEqual(self.sql("SELECT COUNT(*), SUM(by_range) FROM deleted"), f"{EXPIRED} 0")
        self.assertNotIn("purged", consumer.log())
