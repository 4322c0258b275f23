"""From the loss to the next clean run, with a relay and a consumer. Most handlers add, so that a doubling shows."""

import threading
from concurrent.futures import ThreadPoolExecutor

from tests.rig import KILLED, SOON_S, forget_homes, quick

from .points import ALLOW_ANOTHER, ITSELF, POINTS, REPEATABLE, SETS, YES, Points, announce, service


class Effects(Points):
    def ends_well(self):
        self.drain()
        self.assertEqual(self.booked(), self.sql("SELECT * FROM orders ORDER BY 1").splitlines())
        self.reconcile(status=0)

    def booked_yesterday(self, count):
        self.orders(count)
        self.sql(announce("TRUE"))
        self.drain()
        self.let_pass(1)

    def traffic(self, stop):
        n = 1000
        while not stop.is_set():
            n += 1
            self.sql(f"BEGIN; INSERT INTO orders VALUES ({n}, 7); {announce(f'id = {n}')} COMMIT; BEGIN;"
                     f"UPDATE orders SET points = {n} WHERE id = 100; {announce('id = 100', 'UUID()')} COMMIT")

    @quick
    def test_rows_deleted_changed_and_added_by_hand_are_repaired_under_traffic(self):
        self.with_repair(**REPEATABLE)
        self.consumer(service(SETS))
        self.booked_yesterday(200)
        self.sql("DELETE FROM booked WHERE order_id <= 30; UPDATE booked SET points = NULL WHERE order_id > 180;"
                 "INSERT INTO booked VALUES (-1, 5), (500, 5)")
        self.reconcile()
        self.assertEqual(self.sql("SELECT missing, different, extra FROM message_check"), "30 20 2")
        stop = threading.Event()
        with ThreadPoolExecutor() as pool:
            traffic = pool.submit(self.traffic, stop)
            try:
                self.until(lambda: self.count("orders") > 200)
                self.reconcile("--repair", "--yes", fail="repair.writing=delay:5")
            finally:
                stop.set()
            traffic.result()
        self.ends_well()

    def test_a_newer_change_cannot_get_in_front_of_the_repair(self):
        self.with_repair(**REPEATABLE)
        self.consumer(service(SETS))
        self.orders(1)
        gate = self.folder / "gate"
        gate.touch()
        run = self.start("relmq", "reconcile", *YES, config=self.checks(), fail=f"repair.writing=hold:{gate}")
        self.until(lambda: gate.stat().st_size > 0)
        self.assertEqual(self.sql("SELECT id FROM orders FOR UPDATE SKIP LOCKED"), "")
        gate.unlink()
        self.sql(f"BEGIN; UPDATE orders SET points = 11; {announce('TRUE', 'UUID()')} COMMIT")
        self.assertEqual(run.wait(SOON_S), 1)
        self.ends_well()

    def test_repairing_twice_while_the_originals_are_only_late_doubles_nothing(self):
        self.orders(2)
        self.sql(announce("id = 1"))
        self.until_sent()
        self.repair(new=2)
        self.repair(repeated=2)
        self.sql(announce("id = 2"))
        self.consumer(service())
        self.ends_well()
        repair_id = self.sql("SELECT repair_id FROM message_repair WHERE check_key = '2'")
        self.assertIn(f"repair {repair_id} stands in", self.call("relmq", "trace", "order-2"))

    def test_a_row_that_is_lost_every_week_is_repaired_every_week(self):
        self.consumer(service())
        self.booked_yesterday(3)
        for _ in range(3):
            self.sql("DELETE FROM booked WHERE order_id = 1")
            self.repair(new=1)
            self.ends_well()
            self.let_pass(7)
        self.let_pass(30)
        self.reconcile(status=0)
        self.assertEqual(self.count("message_repair"), 0)

    @quick
    def test_a_check_that_cannot_see_the_effect_does_not_book_it_every_night(self):
        self.check = POINTS | {"found": {"sql": "SELECT * FROM booked WHERE FALSE"}}
        self.consumer(service())
        self.orders(1)
        self.repair(new=1)
        self.drain()
        self.repair(recent=1)
        self.let_pass(1)
        self.repair(in_vain=1)
        self.let_pass(30)
        self.sql("DELETE FROM message_inbox")
        self.repair(in_vain=1)
        self.assertEqual(self.booked(), ["1 10"])
        self.assertIn("0 open", self.call(*ALLOW_ANOTHER[:-1], "2", status=1))
        self.assertIn("0 open", self.call("relmq", "acknowledge", "--repairs", "other", status=1))
        self.assertIn("1 open repair(s) closed", self.call(*ALLOW_ANOTHER))
        self.repair(new=1)

    def test_a_difference_that_goes_out_of_sight_while_its_repair_waits_is_repaired_once(self):
        self.orders(3)
        self.sql("INSERT INTO booked VALUES (2, 10), (3, 10)")
        for _ in range(3):
            self.repair(new=1)
            self.sql("DELETE FROM orders WHERE id = 1")
            self.reconcile(status=0)
            self.sql("INSERT INTO orders VALUES (1, 10)")
        self.consumer(service())
        self.ends_well()

    def test_two_checks_that_find_one_loss_repair_it_once(self):
        self.orders(1)
        self.repair(new=1)
        self.check = POINTS | {"name": "hourly"}
        self.repair(other_check=1)
        self.call("relmq", "acknowledge", "--repairs", "points")
        self.repair(new=1)
        self.consumer(service())
        self.ends_well()

    def test_an_inbox_in_another_database_decides_by_itself(self):
        other = {"mysql": {"database": f"{self.name}_b"}}
        inbox = f"{self.name}_b.message_inbox"
        self.create_database(f"{self.name}_b")
        self.sql(f"CREATE VIEW {self.name}_b.booked AS SELECT * FROM booked")
        self.call("relmq", "migrate", config=other)
        forget_homes(self.name)  # the other tests consume the queue with the first database
        self.addCleanup(forget_homes, self.name)
        self.consumer(service() | other)
        self.orders(1)
        self.sql(announce("TRUE"))
        self.drain(inbox)
        self.sql("DELETE FROM booked")
        self.repair(new=1)
        self.drain(inbox)
        self.assertEqual(self.booked(), [])  # the original is too recent
        self.let_pass(1, inbox)
        self.repair(repeated=1)
        self.drain(inbox)
        self.assertEqual(self.booked(), ["1 10"])

    def test_kill_9_at_every_point_loses_and_doubles_nothing(self):
        self.orders(5)
        for point, rows in (("writing=kill@2", 1), ("written=kill@3", 3), ("marked=kill", 3)):
            self.reconcile(*YES, status=KILLED, fail=f"repair.{point}")
            self.until_sent()
            self.assertEqual(self.count("message_repair"), rows)
        self.repair(new=2, repeated=3)
        config = service()
        config["consumer"]["queues"][0]["max_attempts"] = 5
        for point, claims in (("repair.claiming", 0), ("repair.claimed", 1)):
            self.call("relmq-consumer", config=config, status=KILLED, fail=f"{point}=kill")
            self.assertEqual(self.count("message_inbox"), claims)
        self.sql(announce("TRUE"))
        self.call("relmq-consumer", config=config, status=KILLED, fail="consumer.committed=kill")
        self.consumer(config)
        self.ends_well()

    def test_relmq_against_itself_finds_and_repairs_a_purged_queue(self):
        self.check = ITSELF
        self.orders(6)
        self.sql(announce("id <= 2"))
        self.lose_queue()
        self.sql(announce("id > 2"))
        self.consumer(service())
        self.drain()
        self.reconcile(status=0)  # within the last hour
        self.let_pass(1)
        self.sql("ALTER TABLE booked ADD CONSTRAINT faulty CHECK (order_id <> 2)")
        self.repair(new=2)
        self.until_sql("SELECT state FROM message_failure", 2)
        self.drain()
        self.sql("ALTER TABLE booked DROP CONSTRAINT faulty")
        self.let_pass(1)
        self.repair(parked=1)
        parked = self.sql("SELECT msg_id FROM message_failure")
        self.call("relmq", "parked", "replay", "--yes", "--queue", "points", parked, config=service())
        self.ends_well()
