"""`relmq adopt` beside open transactions and an old relay, interrupted, by a DBA's script, and backwards."""

import shlex

from tests.rig import ENV

from .adopting import Q, Adopting

HASTY = "adopt.glances=2,adopt.lock_pause_ms=1"


class Steps(Adopting):
    def setUp(self):
        super().setUp()
        self.sql("CREATE TABLE t (id INT AUTO_INCREMENT PRIMARY KEY, biz_id INT DEFAULT 1, payload TEXT,"
                 " status INT DEFAULT 0)")
        self.written = 0
        self.write()

    def write(self, session=None):
        self.written += 1
        (session or self.db).sql(f"INSERT INTO t (payload) VALUES ({self.written})")

    def expect(self, numbers=None):
        self.assertEqual(self.outbox("payload", "status"),
                         [(str(n).encode(), 0) for n in numbers or range(1, self.written + 1)])

    def unsent(self):
        return [int(payload) for payload, in self.rows("SELECT payload FROM t WHERE status = 0 ORDER BY id")]

    def finish_as_status_says(self):
        (subject, command), = self.problems().items()
        self.assertEqual(subject, ("adoption-unfinished", f"{self.app}.t"))
        self.call(*shlex.split(command))
        self.assertEqual(self.problems(), {})

    def test_an_open_transaction_is_waited_for_and_stops_no_writer_for_long(self):
        app = self.app_session(autocommit=False)
        self.write(app)
        with self.held_at("lock_refused", "t", *Q, fail=HASTY) as process:
            self.write()
            app.commit()
        self.end(process)
        self.write()
        self.expect()
        self.assertEqual(self.unsent(), [])

    def test_a_transaction_that_never_ends_leaves_all_as_it_was(self):
        app = self.app_session(autocommit=False)
        app.sql("SELECT * FROM t")
        line = self.adopt("t", *Q, "--yes", fail=HASTY + ",adopt.lock_rounds=1", status=1)
        self.assertIn("a long transaction", line)
        self.assertEqual((self.triggers(), self.messages(), self.unsent()), ([], [], [1]))

    def test_on_mariadb_a_writer_that_has_read_the_table_gets_no_deadlock(self):
        if not self.is_mariadb:
            return
        app = self.app_session(autocommit=False)
        app.sql("SELECT * FROM t")

        def locks():
            return int(self.rows("SHOW GLOBAL STATUS LIKE 'Com_lock_tables'")[0][1])

        before = locks()
        process = self.begin("t", *Q, "--yes", fail="adopt.glances=100000")
        self.until(lambda: locks() > before + 1)
        self.write(app)
        app.commit()
        self.end(process)
        self.expect()

    def test_without_its_marker_an_adoption_can_only_be_undone(self):
        self.kill_at("created@2", "t", *Q)
        self.write()
        self.sql(f"DELETE FROM {self.name}.message_outbox WHERE routing_key = 'relmq.adopt'")
        self.assertIn("add --undo", self.adopt("t", *Q, "--yes", status=1))
        self.assertIn("has yet to send 1 rows", self.adopt("t", "--undo", "--yes", status=1))
        self.expect([2])
        self.assertEqual((self.triggers(), self.unsent()), ([], [1]))

    def test_a_staged_row_that_commits_during_the_switch_is_sent(self):
        app = self.app_session(autocommit=False, init_command="SET time_zone = '+09:00'")
        with self.held_at("moved_all", "t", *Q, fail="adopt.glances=0") as process:
            self.write(app)
        self.until(lambda: self.rows("SELECT 1 FROM information_schema.PROCESSLIST WHERE INFO LIKE 'LOCK TABLES%'"))
        self.write(app)
        app.commit()
        self.end(process)
        self.expect()

    def test_an_old_relay_may_finish_the_old_rows(self):
        self.write()
        process = self.begin("t", *Q, "--yes", "--wait", "1h")
        while "waiting while an old relay" not in (line := process.stdout.readline()):
            self.assertTrue(line)
        self.write()
        self.assertEqual((self.unsent(), self.outbox("status")), ([1, 2], [4, 4]))
        self.sql("UPDATE t SET status = 1")
        self.end(process)
        self.expect([3])

    def test_an_old_relay_that_wakes_up_late_is_named(self):
        for _ in range(260):
            self.write()
        with self.held_at("moved", "t", *Q) as process:
            self.sql("UPDATE t SET status = 1 WHERE id = 255")
        self.assertIn("an old relay sends old rows too", self.end(process))
        self.expect([n for n in range(1, 262) if n != 255])

    def test_without_marks_a_repeat_still_tells_old_rows_from_new(self):
        for point in ("created", "copied", "moved", "moved_all", "released", "created", "dropped"):
            self.kill_at(point, "t", *Q, "--no-mark")
            self.write()
        self.finish_as_status_says()
        self.adopt("t", *Q, "--no-mark", "--yes")
        self.expect()
        self.assertEqual((self.triggers(), self.unsent()), (["send"], list(range(2, self.written + 1))))

    def test_a_half_done_adoption_takes_no_other_mapping_and_no_undo(self):
        self.kill_at("created", "t", *Q)
        for options in (("--queue", "other"), ("--undo",)):
            self.assertIn(f"relmq adopt {self.app}.t --by triggers --queue q",
                          self.adopt("t", *options, "--yes", status=1))
        self.finish_as_status_says()
        self.assertIn("--undo", self.adopt("t", "--queue", "other", "--yes", status=1))

    def test_only_new_leaves_the_old_rows(self):
        self.adopt("t", *Q, "--only-new", "--yes")
        self.write()
        self.expect([2])
        self.assertEqual(self.unsent(), [1])

    def test_the_way_back_loses_nothing_and_waits_for_relmqs_relay(self):
        self.adopt("t", *Q, "--yes")
        self.assertIn("add --yes", self.adopt("t", "--undo"))
        self.write()
        self.kill_at("dropped", "t", "--undo")
        self.write()  # both relays would send this one
        self.assertIn("--undo", self.problems()["adoption-unfinished", f"{self.app}.t"])
        self.assertIn("has yet to send 3 rows", self.adopt("t", "--undo", "--yes", status=1))
        self.write()
        self.expect([1, 2, 3])
        self.assertEqual((self.triggers(), self.unsent(), self.problems()), ([], [3, 4], {}))
        process = self.begin("t", "--undo", "--yes", "--wait", "1h")
        self.assertIn("waiting while its relay", process.stdout.readline())
        self.sql(f"DELETE FROM {self.name}.message_outbox")
        self.end(process)
        self.adopt("t", *Q, "--yes")
        self.expect([3, 4])

    def test_a_lost_trigger_is_a_problem_until_the_table_is_adopted_again_or_forgotten(self):
        broken = "adoption-broken", f"{self.app}.t"
        self.adopt("t", *Q, "--yes")
        self.assertEqual(self.problems(), {})
        self.assertNotIn(broken[0], self.doubts)
        self.sql("CREATE TABLE copy LIKE t")
        self.sql("RENAME TABLE t TO old, copy TO t")
        self.sql("DROP TABLE old")
        self.write()
        self.call(*shlex.split(self.problems()[broken]), "--yes")
        self.expect()
        self.assertEqual(self.problems(), {})
        self.sql("DROP TABLE t")
        self.assertIn(broken, self.problems())
        self.adopt("t", "--undo", "--yes")
        self.assertEqual(self.problems(), {})

    def test_an_account_that_sees_no_triggers_raises_no_alarm(self):
        self.adopt("t", *Q, "--yes")
        user = self.name[-14:]
        self.sql(f"CREATE USER {user} IDENTIFIED BY %s", ENV["RELMQ_MYSQL_PASSWORD"])
        self.addCleanup(self.sql, f"DROP USER {user}")
        self.sql(f"GRANT SELECT ON {self.name}.* TO {user}")
        self.configure(mysql={"user": user})
        self.assertEqual(self.problems(), {})
        self.assertIn("adoption-broken", self.doubts)
        self.sql(f"GRANT TRIGGER ON t TO {user}")
        self.assertEqual(self.problems(), {})
        self.assertNotIn("adoption-broken", self.doubts)

    def test_the_printed_script_keeps_the_order_under_the_hypergraph_optimizer(self):
        self.sql("CREATE TABLE u (id VARCHAR(60) PRIMARY KEY, payload TEXT, status INT NOT NULL DEFAULT 0,"
                 " created_at DATETIME(6) NOT NULL)")
        self.sql("INSERT INTO u VALUES "
                 + ",".join(f"(SHA2({n}, 224), {n}, 0, '2026-01-01' + INTERVAL {n} SECOND)" for n in range(1, 201)))
        switch_on = "/*!90700 SET optimizer_switch = 'hypergraph_optimizer=on' */;\n"
        self.as_dba(switch_on + self.adopt("u", *Q, "--print", "sql"))
        self.expect(range(1, 201))

    def test_the_printed_scripts_do_the_same(self):
        self.write()
        script = self.adopt("t", *Q, "--print", "sql")
        self.assertEqual(self.triggers(), [])
        self.as_dba(script)
        self.write()
        self.assertEqual(self.one(f"SELECT COUNT(*) FROM {self.name}.message_check"), 1)
        self.assertIn("adopted already", self.adopt("t", *Q))
        self.as_dba(self.adopt("t", "--undo", "--print", "sql"))
        self.write()
        self.expect([1, 2, 3])
        self.assertEqual((self.triggers(), self.unsent()), ([], [4]))
        self.assertEqual(self.rows(f"SELECT * FROM {self.name}.message_check"), [])
        self.as_dba(self.adopt("t", *Q, "--map", "status=", "--print", "sql"))
        self.assertEqual(self.rows("SELECT * FROM t"), [])
