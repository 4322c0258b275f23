"""A DELETE or UPDATE with `status = 4` that counts a row has cancelled or changed the message, however late it
comes."""

import json
from concurrent.futures import ThreadPoolExecutor

from tests.integration.interceptor import after, cut, error, intercept
from tests.rig import KILLED, Case, manage, quick

QUEUES = {"queues": [{"queue": "orders", "handler": {"kind": "sql", "statements": ["DO 1"]}}]}
CANCEL = "DELETE o FROM message_outbox o FORCE INDEX (PRIMARY) WHERE id = %s AND status = 4; SELECT ROW_COUNT()"
LOCK, TAKE = r"^SELECT j\.n FROM", r"SET o\.status = 0"
LONG_AGO = "NOW(6) - INTERVAL 7 DAY"


class Scheduling(Case):
    """A message's payload is its id. The relay keeps sent rows."""

    def prepare(self):
        # A lock wait of the relay would last a quarter of this lease, and so outlast the test's deadline.
        self.configure(publisher={"keep_sent": True, "lease": "10m"}, mysql={"read_timeout": "10m"})
        if "rabbitmq" in self.servers:
            manage("PUT", f"queues/{self.name}/orders", {"durable": True})
            self.call("relmq", "migrate")
        else:
            self.without_broker()
            self.call("relmq", "setup", config={"consumer": QUEUES})
        self.keep_session()
        self.fetched = []

    def write(self, msg_id, due="NOW(6)", key="", queue="orders"):
        return self.number("INSERT INTO message_outbox (msg_id, routing_key, business_key, payload, next_retry_at)"
                           f" VALUES (%s, %s, %s, %s, {due}); SELECT LAST_INSERT_ID()", msg_id, queue, key, msg_id)

    def application(self, level="REPEATABLE READ"):
        session = self.session()
        session.sql(f"SET SESSION TRANSACTION ISOLATION LEVEL {level}; BEGIN")
        return session

    def relay(self, **options):
        return self.start("relmq-publisher", **options)

    def arrived(self):
        if "rabbitmq" not in self.servers:
            return sorted(self.sql("SELECT payload FROM message_deferred").split())
        self.fetched += manage("POST", f"queues/{self.name}/orders/get",
                               {"count": 1000, "ackmode": "ack_requeue_false", "encoding": "auto"})
        return sorted(message["payload"] for message in self.fetched)

    def until_sent(self, *ids):
        self.until(lambda: self.sql("SELECT msg_id FROM message_outbox WHERE status = 1 ORDER BY msg_id").split(),
                   sorted(ids))

    def held(self, point):
        """Starts a relay, and waits until it stands at the fail point. It goes on when the returned file is gone."""
        gate = self.folder / "gate"
        gate.touch()
        self.relay(fail=f"{point}=hold:{gate}")
        self.until(lambda: gate.stat().st_size)
        return gate


class WithoutBroker(Scheduling):
    servers = ("mysql",)

    def test_rows_that_are_being_sent_are_not_counted(self):
        ids = [f"m{n:02}" for n in range(20)]
        for msg_id in ids:
            self.write(msg_id)
        gate = self.held("publisher.read")
        self.assertEqual(self.number("DELETE FROM message_outbox WHERE status = 4; SELECT ROW_COUNT()"), 0)
        gate.unlink()
        self.until(self.arrived, ids)

    def test_a_change_between_the_read_and_the_take_counts(self):
        rows = [self.write(name, key="k") for name in ("kept", "deleted", "moved", "changed")]
        self.write("plain", "NULL", "k")
        alone = self.write("alone")
        gate = self.held("publisher.before_take")
        self.assertEqual([self.number(CANCEL, row) for row in (rows[1], alone)], [1, 1])
        for row, change in (rows[2], "next_retry_at = NOW() + INTERVAL 1 HOUR"), (rows[3], "payload = 'new'"):
            self.assertEqual(self.number(f"UPDATE message_outbox SET {change} WHERE id = {row} AND status = 4;"
                                         "SELECT ROW_COUNT()"), 1)
        gate.unlink()
        self.until_sent("changed", "kept", "plain")
        self.assertEqual(self.arrived(), ["kept", "new", "plain"])

    def test_an_open_cancellation_holds_up_nothing_and_its_end_decides(self):
        commits, rolls_back = self.application(), self.application()
        self.write("a", key="k")
        self.assertEqual(commits.number(CANCEL, self.write("cancelled", key="k")), 1)
        self.assertEqual(rolls_back.number(CANCEL, self.write("restored", key="j")), 1)
        for name, due, key in ("b", "NOW(6)", "k"), ("c", "NULL", "k"), ("d", "NOW(6)", "j"), ("e", "NULL", "j"):
            self.write(name, due, key)
        self.relay()
        self.until_sent(*"abcde")
        self.assertEqual(self.arrived(), list("abcde"))
        commits.sql("COMMIT")
        rolls_back.sql("ROLLBACK")
        self.until_sent(*"abcde", "restored")
        self.assertEqual(self.arrived(), [*"abcde", "restored"])

    def test_more_locked_rows_than_a_scan_reads_hold_up_no_other(self):
        self.sql("INSERT INTO message_outbox (routing_key, payload, next_retry_at) VALUES "
                 + ",".join([f"('orders', 'locked', {LONG_AGO})"] * 1200))
        self.write("scheduled")
        self.write("plain", "NULL")
        self.application("READ COMMITTED").sql("DELETE FROM message_outbox WHERE payload = 'locked' AND status = 4")
        self.relay()
        self.until_sent("plain", "scheduled")
        self.assertEqual(self.arrived(), ["plain", "scheduled"])

    def test_the_relay_does_not_wait_for_a_cancellation_that_came_too_late(self):
        row = self.write("late")
        gate = self.held("publisher.read")
        application = self.application()
        self.assertEqual(application.number(CANCEL, row), 0)
        gate.unlink()
        self.until(self.arrived, ["late"])
        self.write("next", "NULL")
        self.until_sent("next")
        application.sql("COMMIT")
        self.until_sent("late", "next")

    def test_no_counted_row_is_sent_in_a_race_with_the_relay(self):
        self.relay()
        counted = set()
        for turn in range(30):
            rows = {name: self.write(name) for name in (f"{turn}-{n}" for n in range(10))}
            if turn % 2:
                self.until_sql(f"SELECT COUNT(*) FROM message_outbox WHERE id = {min(rows.values())} AND status = 4", 0)
            counted |= {name for name, row in rows.items() if self.number(CANCEL, row)}
        self.until_sql("SELECT COUNT(*) FROM message_outbox WHERE status <> 1", 0)
        arrived = set(self.arrived())
        self.assertEqual((arrived & counted, len(arrived | counted)), (set(), 300))

    def test_a_kill_before_or_after_the_take_loses_nothing(self):
        self.write("m")
        for point, status in ("before_take", "4"), ("taken", "0"):
            self.ends(self.relay(fail=f"publisher.{point}=kill"), KILLED)
            self.assertEqual((self.sql("SELECT status FROM message_outbox"), self.arrived()), (status, []))
        self.relay()
        self.until(self.arrived, ["m"])


class WithBroker(WithoutBroker):
    servers = ("mysql", "rabbitmq")

    def oldest_ready_s(self):
        return json.loads(self.capture("relmq", "status", "--json", status=(0, 1)).stdout)["oldest_ready_age_s"]

    def test_a_taken_row_keeps_its_due_time_after_a_kill(self):
        self.write("m")
        self.sql(f"UPDATE message_outbox SET created_at = {LONG_AGO}")
        due_us = self.number("SELECT CAST(UNIX_TIMESTAMP(next_retry_at) * 1000000 AS SIGNED) FROM message_outbox")
        self.ends(self.relay(fail="publisher.taken=kill"), KILLED)
        self.assertLess(self.oldest_ready_s(), 86400)
        self.write("older", "NULL", "m")  # the same shard
        self.sql(f"UPDATE message_outbox SET created_at = {LONG_AGO}")
        self.assertGreater(self.oldest_ready_s(), 86400)
        self.relay()
        self.until(self.arrived, ["m", "older"])
        self.assertEqual(self.fetched[0]["properties"]["headers"]["x-relmq-due-us"], due_us)

    def test_rows_of_a_paused_destination_hold_no_key_and_most_can_still_be_cancelled(self):
        """Without the right, the broker's refusals pause the destination and make no row FAILED."""
        user = self.config["rabbitmq"]["user"]
        manage("PUT", f"exchanges/{self.name}/closed", {"type": "fanout"})
        manage("PUT", f"permissions/{self.name}/{user}", {"configure": ".*", "read": ".*", "write": "^(?!closed)"})
        self.sql("INSERT INTO message_outbox (exchange, routing_key, business_key, payload, next_retry_at) VALUES "
                 + ",".join(f"('closed', 'r', 'k{n}', '', NOW(6))" for n in range(2000)))
        self.until_logged(self.relay(config={"publisher": {"window": 50}}), "is paused")
        key = self.sql("SELECT business_key FROM message_outbox WHERE status = 0 LIMIT 1")
        self.write("behind-taken", "NULL", key)
        self.write("scheduled")
        self.until_sent("behind-taken", "scheduled")
        self.assertGreater(self.number("SELECT COUNT(*) FROM message_outbox WHERE status = 4"), 1500)

    def test_a_refused_row_becomes_failed(self):
        self.write("m", queue="missing")
        self.relay()
        self.until_sql("SELECT status, retry_count > 0 FROM message_outbox", "2 1")


class Statements(Scheduling):
    servers = ("mysql",)

    def setUp(self):
        super().setUp()
        self.proxy = intercept(self, "mysql")

    @quick
    def test_only_scheduled_rows_are_locked_and_updated_before_they_are_sent(self):
        seen = []
        self.proxy.at(f"message_outbox o .*SKIP LOCKED|{TAKE}", after(lambda: seen.append(1)), times=100)
        self.write("future", "NOW(6) + INTERVAL 1 HOUR")
        self.relay()
        for n in range(5):
            self.write(f"p{n}", "NULL")
            self.until(lambda: self.number("SELECT COUNT(*) FROM message_outbox WHERE status = 1"), n + 1)
        self.assertEqual(len(seen), 0)
        self.sql("UPDATE message_outbox SET next_retry_at = NOW(6) WHERE status = 4")
        self.until_sql("SELECT COUNT(*) FROM message_outbox WHERE status = 1", 6)
        self.assertEqual(len(seen), 3)  # the lock, the take, and the settlement's look for locks

    def test_a_search_by_status_in_the_midst_of_a_take_meets_no_deadlock(self):
        """The DELETE locks entries of the index `ready` before their rows."""
        for name in "abc":
            self.write(name)
        application, counts = self.application("READ COMMITTED"), []
        pool = self.enterContext(ThreadPoolExecutor())

        def cancel():
            counts.append(pool.submit(application.number, "DELETE o FROM message_outbox o FORCE INDEX (ready)"
                                                          " WHERE status = 4; SELECT ROW_COUNT(); COMMIT"))
            self.until(lambda: "LOCK WAIT" in self.database.sql("SHOW ENGINE INNODB STATUS").split("LIST OF TRANS")[1])

        self.relay_with((TAKE, after(cancel)))
        self.assertEqual(self.until(lambda: counts)[0].result(), 0)
        self.until_sent(*"abc")

    def test_a_failed_take_sends_nothing_and_is_repeated(self):
        self.write("m")
        relay = self.relay_with((TAKE, error(1213, "40001")), (TAKE, cut), (LOCK, error()), (TAKE, after(lambda: None)),
                                ("^COMMIT", cut))
        self.until(self.proxy.used_up)
        self.until_sent("m")
        self.assertEqual(self.sql("SELECT payload, copies FROM message_deferred"), "m 0")
        self.assertIn("cannot be made PENDING", relay.log())

    def test_takes_that_keep_failing_stop_no_other_row(self):
        self.write("scheduled", key="k")
        self.write("plain", "NULL", "k")
        self.proxy.at(LOCK, error(), times=100000)
        self.relay()
        self.until_sent("plain")
        self.assertEqual(self.arrived(), ["plain"])
        self.proxy.forget()
        self.until_sent("plain", "scheduled")

    def relay_with(self, *rules):
        for rule in rules:
            self.proxy.at(*rule)
        return self.relay()
