"""An adoption by triggers, when the application does more than INSERT, and when a migration renames things."""

from tests.rig import ENV, quick

from .adopting import Q, Events


class Triggers(Events):
    def setUp(self):
        super().setUp()
        self.write(1)
        self.adopt("t", *Q, "--yes")

    def test_with_a_checksum_a_reused_row_id_gives_a_new_id_unless_the_message_is_the_same(self):
        for table, options, said in ("u", (), "ends with a checksum"), ("v", ("--no-mark",), "see --map msg_id"):
            self.sql(f"CREATE TABLE {table} LIKE t")
            self.assertIn(said, self.adopt(table, *Q, *options))
            options += "--map", "msg_id=CONCAT('events/', id, '-', CRC32(payload))"  # as in the manual
            self.assertNotIn(said, self.adopt(table, *Q, *options))
            self.adopt(table, *Q, *options, "--yes")
            for payload in 1, 2, 1:
                self.sql(f"TRUNCATE {table}; INSERT INTO {table} (payload) VALUES ({payload})")
            first, second, third = (each.decode() for each in self.outbox("msg_id")[-3:])
            self.assertRegex(first, r"^events/1-\d+$")
            self.assertNotEqual(first, second)  # or the second would be lost
            self.assertEqual(first, third)  # or it would take effect twice

    def test_an_upsert_is_sent_unless_it_changes_nothing(self):
        for payload in (2, 2, 3):
            self.sql(f"INSERT INTO t (id, payload, status) VALUES (1, {payload}, 0)"
                     " ON DUPLICATE KEY UPDATE payload = VALUES(payload), status = VALUES(status)")
        self.expect(1, 2, 3)
        self.assertEqual((len(set(self.outbox("msg_id"))), set(self.outbox("business_key"))), (3, {b"k"}))

    def test_an_update_waits_for_an_operator(self):
        self.sql("UPDATE t SET payload = NULL")
        self.assertEqual(self.problems(), {})
        for change in ("payload = 4711", "status = 0", "status = 1"):
            self.sql(f"UPDATE t SET {change}")
        self.assertEqual(self.outbox("payload", "status"), [(b"1", 0), (b"4711", 3), (b"4711", 3)])
        self.assertIn(("rows-abandoned", "q"), self.problems())

    def test_a_change_that_ignore_skips_is_never_sent(self):
        """MariaDB runs the trigger of such an UPDATE all the same."""
        self.write(2)
        self.sql("UPDATE IGNORE t SET id = 1, payload = 3 WHERE id = 2")
        self.sql("INSERT IGNORE INTO t (id, payload) VALUES (2, 4) ON DUPLICATE KEY UPDATE id = 1, payload = 4")
        self.assertEqual([row for row in self.outbox("payload", "status") if row != (b"3", 3)], [(b"1", 0), (b"2", 0)])

    def test_after_a_swap_row_ids_that_begin_again_are_new_ids(self):
        self.swap()
        self.write(2)
        self.follow_status("adoption-broken")
        self.adopt("t", *Q, "--yes")
        self.write(3)
        self.sql("INSERT INTO away (payload) VALUES (0)")
        self.expect(1, 2, 3)
        self.assertRegex(b" ".join(self.outbox("msg_id")).decode().replace(f"{self.app}.t/", ""), r"^1 2/1 2/2/\d+$")
        self.assertEqual(self.problems(), {})

    def test_the_script_mends_a_swap_too(self):
        self.swap()
        self.write(2)
        self.as_dba(self.adopt("t", *Q, "--print", "sql"))
        self.assertEqual((self.outbox("msg_id")[1], len(self.triggers())), (f"{self.app}.t/2/1".encode(), 3))

    def test_undo_finds_the_triggers_of_a_renamed_table(self):
        self.sql("RENAME TABLE t TO away")
        self.assertIn("moved to away", self.adopt("t", "--undo", "--yes"))
        self.assertEqual((self.triggers(), self.problems()), ([], {}))
        self.sql("CREATE TABLE t LIKE away")
        self.adopt("t", *Q, "--yes")
        self.write(2)
        self.assertRegex(self.outbox("msg_id")[1].decode(), rf"^{self.app}\.t/2/1/\d+$")

    @quick
    def test_a_renamed_column_is_a_problem(self):
        self.sql("ALTER TABLE t RENAME COLUMN payload TO body")
        self.sql(f"DELETE FROM {self.name}.message_outbox")
        self.follow_status("adoption-broken", "--undo")
        self.assertIn("every INSERT fails", self.said)
        self.sql("INSERT INTO t (body) VALUES (2)")
        self.adopt("t", *Q, "--yes")
        self.expect(2)


class Uninstall(Events):
    def test_it_refuses_also_if_the_triggers_are_hidden_or_gone(self):
        user = self.name
        self.sql(f"CREATE USER {user} IDENTIFIED BY %s", ENV["RELMQ_MYSQL_PASSWORD"])
        self.addCleanup(self.sql, f"DROP USER {user}")
        self.sql(f"GRANT ALL ON {self.name}.* TO {user}")
        blind, hidden = {"mysql": {"user": user}}, f"{self.app}.t is adopted by triggers that this account cannot see"
        self.adopt("t", *Q, "--yes")

        self.assertIn("trigger(s) write to message_outbox", self.call("relmq", "uninstall", "--yes", status=1))
        self.assertIn(hidden, self.call("relmq", "uninstall", "--yes", config=blind, status=1))
        self.write(1)
        self.expect(1)

        undo, unseen = ("relmq", "adopt", f"{self.app}.t", "--undo"), "cannot see whether"
        self.assertIn(unseen, self.call(*undo, "--yes", config=blind, status=1))
        self.sql(f"GRANT SELECT ON {self.app}.* TO {user}; RENAME TABLE t TO away")  # the triggers follow
        self.assertIn(unseen, self.call(*undo, "--yes", config=blind, status=1))
        self.sql("RENAME TABLE away TO t")

        self.sql(f"DROP TABLE t; DELETE FROM {self.name}.message_outbox")
        self.assertIn(hidden, self.call("relmq", "uninstall", status=1))
        self.adopt("t", "--undo", "--yes")
        self.call("relmq", "uninstall", "--yes", config=blind)
