"""Row ids that begin again, where message ids are made of them. The relays have no broker, so messages stay in the
outbox."""

from tests.rig import KILLED, SOON_S

from .adopting import NEW_IDS, Q, READING, Events

BY_ID = ("--map", "msg_id=id")
AGAIN = "are given again"


class Ids(Events):
    def ids(self):
        return [msg_id.decode().removeprefix(f"{self.app}.t/") for msg_id in self.outbox("msg_id")]

    def unsent(self):
        return self.one("SELECT COUNT(*) FROM t WHERE status = 0")

    def recreate(self):
        self.sql("CREATE TABLE copy LIKE t; DROP TABLE t; CREATE TABLE t LIKE copy; DROP TABLE copy")

    def truncate(self):
        self.sql("TRUNCATE t")

    def reset_counter(self):
        self.sql("DELETE FROM t; ALTER TABLE t AUTO_INCREMENT = 1")


class Reading(Ids):
    def send(self, *numbers, options=BY_ID):
        """Adopts the table, and has these rows sent. Returns the relay."""
        self.adopt("t", *Q, *READING, *options, "--yes")
        self.write(*numbers)
        relay = self.relay("reader.search_ms=1")
        self.expect(*numbers)
        return relay

    def stalled(self, text=AGAIN):
        self.until(lambda: ("adoption-stalled", f"{self.app}.t") in self.problems() and text in self.said)

    def begins_again(self, change, new):
        relay = self.send(1, 2, 3, 4, 5)
        self.stop(relay)
        change()
        self.write(*new)
        self.relay()
        self.stalled("row ids up to 5 " + AGAIN)
        self.assertEqual((self.unsent(), len(self.ids())), (len(new), 5))
        self.assertIn("get a new prefix", self.adopt("t", *Q, *READING, *BY_ID))
        self.follow_status("adoption-stalled")
        self.expect(1, 2, 3, 4, 5, *new)
        self.assertEqual(self.ids()[5:], [f"2/{n + 1}" for n in range(len(new))])
        self.until(self.problems, {})

    def test_a_swap_and_as_many_new_rows(self):
        self.begins_again(self.swap, range(11, 16))

    def test_truncate_and_fewer_new_rows(self):
        self.begins_again(self.truncate, [1, 2])

    def test_drop_and_create_and_more_new_rows(self):
        self.begins_again(self.recreate, range(11, 31))

    def test_truncate_between_an_undo_and_a_new_adoption(self):
        def change():
            self.sql(f"UPDATE {self.name}.message_outbox SET status = 1")  # the undo waits until all is sent
            self.adopt("t", "--undo", "--yes")
            self.sql(f"UPDATE {self.name}.message_outbox SET status = 0")
            self.truncate()
            self.adopt("t", *Q, *READING, *BY_ID, "--yes")

        self.begins_again(change, [11])

    def test_a_reset_counter(self):
        self.begins_again(self.reset_counter, [11])

    def test_a_new_table_that_lacks_the_highest_id(self):
        self.stop(self.send(1, 2, 3, 4, 5))
        self.truncate()
        self.sql("INSERT INTO t (id, payload) VALUES (1, 11), (2, 12), (6, 13)")
        self.relay()
        self.stalled()

    def test_a_restore_of_an_earlier_state(self):
        relay = self.send(1, 2, 3)
        self.sql("CREATE TABLE backup LIKE t; INSERT INTO backup SELECT * FROM t;"
                 "ALTER TABLE backup AUTO_INCREMENT = 4")
        self.write(4, 5)
        self.expect(1, 2, 3, 4, 5)
        self.stop(relay)
        self.sql("DROP TABLE t; RENAME TABLE backup TO t")
        self.write(14, 15, 16)
        self.relay()
        self.stalled()
        self.follow_status("adoption-stalled")
        self.until(self.ids, [*"12345", "2/4", "2/5", "2/6"])

    def test_rows_that_relmq_deletes_and_a_second_time(self):
        self.sql("ALTER TABLE t DROP status")
        self.send(1, 2, options=(*BY_ID, "--all-unsent"))
        for prefix in "23":
            self.truncate()
            self.write(prefix)
            self.stalled()
            self.follow_status("adoption-stalled")
            self.until(lambda: self.ids()[-1], f"{prefix}/1")
            self.write(9)
            self.until(lambda: self.ids()[-1], f"{prefix}/2")

    def test_a_raised_counter_releases_no_row_but_higher_ids_do(self):
        relay = self.send(1, 2, 3)
        self.truncate()
        self.write(11)
        self.stalled()
        self.stop(relay)
        self.sql(f"ALTER TABLE t AUTO_INCREMENT = 100; UPDATE {self.name}.relmq_adoption SET last_error = NULL")
        self.relay()
        self.stalled()
        self.sql("UPDATE t SET id = 50")
        self.until(self.ids, [*"123", "50"])
        self.until(self.problems, {})

    def test_a_new_mapping_keeps_the_history_and_an_undo_the_verdict(self):
        self.send(1, 2, 3)
        self.adopt("t", *Q, *READING, *BY_ID, "--content-type", "text/plain", "--yes")
        self.truncate()
        self.write(11)
        self.stalled()
        self.sql(f"DELETE FROM {self.name}.message_outbox")
        self.adopt("t", "--undo", "--yes")
        self.adopt("t", *Q, *READING, *BY_ID, "--yes")
        self.until(self.ids, ["2/1"])

    def test_an_expression_must_be_changed(self):
        self.send(1, 2, options=("--map", "msg_id=CONCAT('e/', id)"))
        self.truncate()
        self.write(11)
        self.stalled()
        again = self.adopt("t", *Q, *READING, "--map", "msg_id=CONCAT('e/', id)", "--yes", status=1)
        self.assertIn("put another text into its expression", again)
        self.adopt("t", *Q, *READING, "--map", "msg_id=CONCAT('f/', id)", "--yes")
        self.until(self.ids, ["e/1", "e/2", "f/1"])

    def test_rows_that_were_swapped_away_are_named_too(self):
        self.stop(self.send(1, 2))
        self.write(3)
        self.swap()
        self.write(11)
        self.relay("reader.search_ms=1")
        self.stalled("left in away")
        self.assertIn(AGAIN, self.said)

    def test_ids_that_are_fresh_or_have_a_checksum_go_on(self):
        for options in NEW_IDS, ("--map", "msg_id=CONCAT(id, '-', CRC32(payload))"):
            self.sql(f"DELETE FROM {self.name}.message_outbox; TRUNCATE t")
            relay = self.send(1, 2, options=options)
            self.truncate()
            self.write(11)
            self.expect(1, 2, 11)
            self.stop(relay)

    def test_late_reset_purged_and_copied_rows_raise_no_alarm(self):
        self.send(1)
        late = [self.app_session(autocommit=False) for _ in range(2)]
        for n, session in enumerate(late):
            session.sql(f"INSERT INTO t (biz_id, payload) VALUES ('late{n}', {n + 2})")
        self.write(4, 5)
        self.expect(1, 4, 5)
        self.sql("UPDATE t SET payload = '' WHERE id = 5")
        late[0].commit()
        self.expect(1, 4, 5, 2)
        self.sql("DELETE FROM t WHERE id = 5")
        late[1].commit()
        self.expect(1, 4, 5, 2, 3)
        self.sql("UPDATE t SET status = 0 WHERE id = 4")
        self.expect(1, 4, 5, 2, 3, 4)
        self.write(6)
        self.expect(1, 4, 5, 2, 3, 4, 6)
        self.sql("CREATE TABLE copy LIKE t; ALTER TABLE copy ADD note TEXT; INSERT INTO copy SELECT *, '' FROM t;"
                 "RENAME TABLE t TO away, copy TO t; UPDATE t SET status = 0 WHERE id = 1")
        self.expect(1, 4, 5, 2, 3, 4, 6, 1)
        self.assertEqual(self.problems(), {})

    def test_the_history_commits_with_the_rows(self):
        self.adopt("t", *Q, *READING, *BY_ID, "--yes")
        self.write(1, 2)
        self.assertEqual(self.relay("reader.marked=kill").wait(SOON_S), KILLED)
        self.truncate()
        self.write(11)
        self.relay()
        self.expect(11)


class Triggers(Ids):
    def test_no_new_row_repeats_an_id(self):
        self.write(1)
        self.adopt("t", *Q, "--yes")
        self.assertEqual(self.ids(), ["1"])  # an earlier adoption may have sent this row
        for n, change in enumerate((self.truncate, self.reset_counter)):
            change()
            self.write(11 + n)
        self.assertEqual(len(set(self.ids())), 3)
        self.assertRegex(self.ids()[1], r"^1/\d+$")
        self.assertIn("is adopted", self.adopt("t", *Q, "--yes"))

    def test_triggers_without_a_checksum_keep_their_ids_until_they_are_renewed(self):
        self.adopt("t", *Q, "--no-mark", "--yes")
        self.assertIn("looks like a duplicate", self.adopt("t", *Q))
        self.adopt("t", *Q, "--yes")
        self.write(1)
        self.assertEqual(self.ids(), ["1"])

        self.sql(f"DELETE FROM {self.name}.message_outbox")
        self.adopt("t", "--undo", "--yes")
        self.adopt("t", *Q, "--yes")
        self.write(2)
        self.assertRegex(self.ids()[0], r"^2/\d+$")
