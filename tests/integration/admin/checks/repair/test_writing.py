"""What relmq reconcile --repair writes, and what it refuses. No consumer runs."""

import json
import os

from tests.rig import literal, quick

from .points import POINTS, REPEATABLE, YES, Points

INSERT = "INSERT INTO message_outbox (msg_id, routing_key, payload) "


class Writing(Points):
    @quick
    def test_without_yes_the_message_is_shown_and_nothing_is_written(self):
        self.orders(1)
        said = self.reconcile("--repair")
        self.assertIn('would write 1 repair(s)\n    key 1: to queue points: {"id": 1, "points": 10}', said)
        self.assertEqual((self.count(), self.count("message_repair")), (0, 0))

    def test_only_a_repeatable_repair_goes_to_a_queue_without_a_relmq_consumer(self):
        self.sql("DELETE FROM relmq_layout")
        self.orders(1)
        self.assertIn("no relmq consumer of queue points is known", self.reconcile(*YES))
        self.assertEqual(self.count(), 0)
        self.with_repair(repeatable=True)
        self.repair(new=1)

    def test_each_state_of_the_original(self):
        self.orders(12)
        old, soon = "NOW() - INTERVAL 61 MINUTE", "NOW() + INTERVAL 1 HOUR"
        self.sql(f"""
            INSERT INTO message_outbox (msg_id, routing_key, payload, status, next_retry_at) VALUES
                ('order-1', 'points', '', 4, {soon}), ('order-2', 'points', '', 3, NULL);
            INSERT INTO message_deferred (consumer, business_key, msg_id, properties, headers, payload)
                VALUES ('points', 'k', 'order-3', '', '', '');
            INSERT INTO message_parked (queue, msg_id, properties, headers, payload)
                VALUES ('points', 'order-4', '', '', '');
            INSERT INTO message_failure (consumer, queue, msg_id, state, state_at) VALUES
                ('points', 'points', 'order-5', 1, {soon}), ('points', 'points', 'order-6', 2, {old}),
                ('points', 'points', 'order-10', 1, {old});
            INSERT INTO message_inbox (consumer, msg_id, state, processed_at, lease_until) VALUES
                ('points', 'order-7', 2, {old}, {soon}), ('points', 'order-8', 2, NOW(), NULL),
                ('points', 'order-9', 1, NOW() - INTERVAL 55 MINUTE, NULL), ('points', 'order-11', 1, {old}, NULL),
                ('other', 'order-12', 1, NOW(), NULL)""")
        self.repair(on_its_way=4, parked=3, recent=2, new=3)
        self.assertEqual(self.sql("SELECT check_key FROM message_repair ORDER BY 1").split(), ["10", "11", "12"])
        self.assertEqual(self.count(), 2 + 3)
        self.assertEqual(self.sql("SELECT repaired FROM message_check"), "3")

    def test_an_original_is_found_under_its_queues_name_and_not_in_a_lost_queue(self):
        self.orders(3)
        self.addCleanup(self.sql, "DELETE FROM relmq_loss; UPDATE relmq_layout SET inbox = NULL")
        self.sql("""
            INSERT INTO relmq_layout (queue, inbox, changed_at) VALUES ('points', 'bonus', NOW())
                ON DUPLICATE KEY UPDATE inbox = 'bonus';
            INSERT INTO message_inbox (consumer, msg_id) VALUES ('bonus', 'order-1');
            INSERT INTO relmq_loss SET queue = 'points', noticed_at = UTC_TIMESTAMP() - INTERVAL 1 HOUR, evidence = '';
            INSERT INTO message_failure (consumer, queue, msg_id, state, state_at) VALUES
                ('bonus', 'points', 'order-2', 2, NOW() - INTERVAL 1 DAY), ('bonus', 'points', 'order-3', 2, NOW())""")
        self.repair(recent=1, new=1, parked=1)

    def test_the_queues_own_retention_must_cover_settle(self):
        self.orders(1)
        self.addCleanup(self.sql, "UPDATE relmq_layout SET inbox_retention_ms = NULL")
        self.sql("INSERT INTO relmq_layout (queue, inbox_retention_ms, changed_at) VALUES ('points', 60000, NOW())"
                 " ON DUPLICATE KEY UPDATE inbox_retention_ms = 60000")
        self.assertIn("inbox_retention of queue points", self.reconcile("--repair", "--yes"))
        self.assertEqual(self.count(), 0)

    def test_an_original_is_found_without_the_index_msg_id(self):
        self.sql("ALTER TABLE message_outbox DROP KEY msg_id")
        self.addCleanup(self.sql, "ALTER TABLE message_outbox ADD KEY msg_id (msg_id)")
        self.orders(2)
        self.sql("INSERT INTO message_outbox (msg_id, routing_key, payload, next_retry_at)"
                 " VALUES ('order-1', 'points', '', NOW() + INTERVAL 1 HOUR)")
        self.repair(on_its_way=1, new=1)

    def test_only_a_missing_key_with_an_original_is_safe_for_a_handler_that_adds(self):
        self.check = POINTS | {"expected": {"sql": "SELECT id, points, NULLIF(id, 2) FROM orders"}}
        self.orders(3)
        self.sql("INSERT INTO booked VALUES (3, 5), (4, 5)")
        self.repair(new=1, no_id=1, unsafe=1, no_statement=1)

    def test_without_a_third_column_yes_needs_repeatable(self):
        self.check = POINTS | {"expected": {"sql": "SELECT id, points FROM orders"}}
        self.orders(1)
        self.assertIn("repair.repeatable", self.reconcile(*YES))
        self.assertEqual(self.count(), 0)
        self.with_repair(repeatable=True)
        self.repair(new=1)
        self.repair(repeated=1)
        self.let_pass(1)
        self.repair(new=1)

    def test_an_extra_key_outside_the_compared_rows_is_not_deleted(self):
        self.check = POINTS | {"expected": {"sql": "SELECT id, points FROM orders WHERE id > 1"}}
        self.with_repair(**REPEATABLE)
        self.orders(2)
        self.sql("INSERT INTO booked SELECT * FROM orders")
        self.repair(no_row=1)

    def test_a_side_that_shrank_is_not_repaired_unasked_however_often_the_check_runs(self):
        self.orders(4)
        self.sql("INSERT INTO booked SELECT * FROM orders")
        self.reconcile(status=0)
        self.sql("DELETE FROM booked")
        for _ in range(2):
            self.assertIn("--accept-shrunk", self.reconcile("--repair", "--yes"))
        self.assertEqual(self.count(), 0)
        self.repair(new=4)

    def test_a_terminal_is_asked_about_a_side_that_shrank(self):
        self.orders(4)
        self.sql("INSERT INTO booked SELECT * FROM orders")
        self.reconcile(status=0)
        self.sql("DELETE FROM booked")
        user, terminal = os.openpty()
        self.addCleanup(os.close, user)
        self.addCleanup(os.close, terminal)
        for answer, written in ((b"\n", 0), (b"y\n", 4)):
            os.write(user, answer)
            self.capture("relmq", "reconcile", "--repair", "--yes", config=self.checks(), status=1, stdin=terminal,
                         stderr=terminal)
            self.assertEqual(self.count(), written)

    def test_keys_and_ids_stay_data(self):
        keys = ["", "o'brien", "back\\", ":key", "a\tb\n", "\x1b[2J", "1; --", '"订单😀"', "k" * 250]
        rows = " UNION ALL ".join(f"SELECT {literal(key)}, 1, {literal('m' + key)}" for key in keys)
        self.check = POINTS | {"expected": {"sql": rows}, "found": {"sql": "SELECT '', 1 FROM booked"}}
        self.with_repair(sql=INSERT + "VALUES (:repair_id, 'points', CONCAT(:key, ':key', :kind, :original_id)); -- x")
        self.assertNotIn("\x1b", self.reconcile(*YES))
        written = [[bytes.fromhex(part).decode() for part in line.split()]
                   for line in self.sql("SELECT HEX(payload), HEX(headers) FROM message_outbox").splitlines()]
        self.assertCountEqual([(body, json.loads(headers)["x-relmq-repairs"]) for body, headers in written],
                              [(f"{key}:keymissingm{key}", f"m{key}") for key in keys])

    def test_a_long_number_selects_its_own_row_and_a_time_keeps_its_zone(self):
        self.check = POINTS | {"time_zone": "Asia/Shanghai"}
        self.with_repair(sql=INSERT + "SELECT :repair_id, 'points', CONCAT(id, ' ', FROM_UNIXTIME(60)) FROM orders"
                                      " WHERE id + 0 = :key")
        self.sql(f"INSERT INTO orders VALUES ({2**62}, 1), ({2**62 + 1}, 1); INSERT INTO booked VALUES ({2**62}, 1)")
        self.repair(new=1)
        self.assertEqual(self.sql("SELECT payload FROM message_outbox"), f"{2**62 + 1} 1970-01-01 08:01:00")

    def test_a_wrong_statement_writes_nothing_and_says_why(self):
        self.orders(2)
        for statement, why in (
                ([INSERT, 5], "the lines must be strings"),
                ([], "the lines must be strings"),
                ("DELETE FROM orders WHERE id = :key", "must begin with INSERT INTO message_outbox"),
                (INSERT + "VALUES (UUID(), 'points', :key)", "must set msg_id to :repair_id"),
                (INSERT + "VALUES (:repair_id, 'points', ':key')", "must choose its row by :key"),
                (INSERT + "VALUES (:repair_id, 'points', :kee)", "unknown parameter"),
                (INSERT + "VALUES (:repair_id, 'points, :key)", "does not end"),
                (INSERT + "VALUES (:repair_id, 'points', :key); COMMIT", "must be one statement")):
            with self.subTest(why):
                self.with_repair(sql=statement)
                self.assertIn(why, self.call("relmq", "--check-config", config=self.checks(), status=2))
        for statement, why in (
                (INSERT + "VALUES (:key, 'points', :repair_id)", "msg_id must be exactly :repair_id"),
                (INSERT + "SELECT :repair_id, 'points', :key FROM orders", "writes 2 rows for one key"),
                (INSERT + "SELECT :repair_id, 'points', :key FROM odrers", "odrers"),
                (INSERT.replace(")", ", exchange)") + "VALUES (:repair_id, 'p', :key, 'x')", "other consumers")):
            with self.subTest(why):
                self.with_repair(sql=statement)
                self.assertIn(why, self.reconcile(*YES))
        self.with_repair(extra_sql=REPEATABLE["extra_sql"])
        self.assertIn("needs repair.repeatable", self.call("relmq", "--check-config", config=self.checks(), status=2))
        self.assertEqual((self.count(), self.count("message_repair")), (0, 0))

    def test_one_bad_key_does_not_block_the_others(self):
        self.orders(3)
        self.with_repair(sql=INSERT + "VALUES (:repair_id, 'points', NULLIF(:key, 1))")
        self.assertIn("wrote 2 repair(s)", self.reconcile(*YES))
        self.assertEqual(self.count(), 2)

    def test_more_repairs_than_one_batch_stay_open_and_are_closed(self):
        self.orders(520)
        self.repair(new=520)
        self.reconcile()
        self.assertEqual(self.sql("SELECT COUNT(closed_at) FROM message_repair"), "0")
        self.sql("INSERT INTO booked SELECT * FROM orders WHERE id > 1")
        self.reconcile()
        self.assertEqual(self.sql("SELECT check_key FROM message_repair WHERE closed_at IS NULL"), "1")
