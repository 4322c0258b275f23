"""Copies of one failing message share one series of attempts and one parking, as the recurring recipe needs."""

import contextlib
import json
import os
import re
import signal
import time

import pymysql

from tests.integration.admin.develop.trying.desk import Desk, sql_queue
from tests.integration.handlers.calls.service import Service
from tests.rig import gate, manage, quick
from tests.rig.servers import stack_folder

STATEMENTS = ("INSERT INTO runs () VALUES ()", "INSERT INTO gate VALUES (1)")
REST_S = 5


class Copies(Desk):
    def setUp(self):
        """Each run of STATEMENTS uses up an id of `runs`, and fails while `gate` has its row."""
        super().setUp()
        self.configure(consumer={"report_interval": "100ms", "workers": 2})
        self.sql("CREATE TABLE runs (id SERIAL); CREATE TABLE gate (id INT PRIMARY KEY); INSERT INTO gate VALUES (1)")

    def use(self, *statements, tier="100ms", **keys):
        self.set_up(sql_queue("job", *(statements or STATEMENTS), max_attempts=2) | keys, tiers=(tier,))

    def write(self, copies=1, payload="{}", key=""):
        for _ in range(copies):
            self.sql("INSERT INTO message_outbox (msg_id, routing_key, business_key, payload)"
                     " VALUES ('slot', 'job', %s, %s)", key, payload)

    def until_parked(self, count=1):
        def state():
            queue, = json.loads(self.relmq("status", "--json"))["queues"]
            return queue["parked"], self.sql("SELECT 1 FROM message_outbox UNION SELECT 1 FROM message_deferred")
        self.until(state, (count, ""))

    def duplicates(self):
        return sum(json.loads(report).get("total", {}).get("duplicates", 0)
                   for report, in self.rows("SELECT report FROM relmq_consumer"))

    def drops(self, send):
        before = self.duplicates()
        send()
        self.until(lambda: self.duplicates() > before)

    def retry_when_all_copies_have_come(self):
        """A copy that joins a row during its last attempt could be a replay, so with a broker it would run again."""
        def copies():
            return self.duplicates() + self.number("SELECT COALESCE(SUM(copies), 0) FROM message_deferred")
        self.until(copies, 3)
        self.until_sql("SELECT attempts, starts FROM message_deferred", "1 0")
        self.relmq("waiting", "retry", "--all", "--yes")

    def fail_copies(self, key=""):
        """Four copies come at once, one after the parking, and one to a new process."""
        self.write(4, key=key)
        daemon = self.start("relmq", "run")
        if key and "rabbitmq" in self.servers:
            self.retry_when_all_copies_have_come()
        self.until_parked()
        self.drops(lambda: self.write(key=key))
        self.stop(daemon)
        self.start("relmq", "run")
        self.drops(lambda: self.write(key=key))
        self.until_parked()
        self.assertEqual(self.sql("SELECT failures, state FROM message_failure"), "2 2")

    def replay_is_run(self, number):
        self.sql("DELETE FROM gate")
        self.relmq("parked", "replay", "--yes")
        self.until_sql("SELECT id FROM runs", str(number))


class WithoutBroker(Copies):
    @gate
    def test_sql(self):
        self.use()
        self.fail_copies()
        self.replay_is_run(3)

    def test_a_procedure_with_a_held_key(self):
        self.rows(f"CREATE PROCEDURE job () BEGIN {'; '.join(STATEMENTS)}; END")
        self.use("CALL job()", tier="1h" if "rabbitmq" in self.servers else "100ms", on_retry="hold_key")
        self.fail_copies("key")
        self.replay_is_run(3)

    def calls_twice(self, kind, **keys):
        service = Service(kind)
        self.addCleanup(service.close)
        service.follow(lambda _: 500)
        self.use(handler=service.handler(), on_error="attempt", **keys)
        self.fail_copies()
        service.follow(lambda _: 200)
        self.relmq("parked", "replay", "--yes")
        self.until_sql("SELECT state FROM message_inbox", "1")
        self.assertEqual([call.attempt for call in service.calls], [1, 2, 1])

    def test_exec(self):
        self.calls_twice("exec")

    def test_http_with_concurrency(self):
        self.calls_twice("http", concurrency=4)

    @gate
    def test_the_failed_copy_outlasts_a_kill_before_its_parking(self):
        self.use(max_attempts=1)
        self.write()
        self.start("relmq-publisher")  # a relay that is killed with the consumer might send the row again
        self.relmq(program="relmq-consumer", fail="consumer.failure_recorded=kill", status=-9)
        self.assertEqual(self.sql("SELECT state FROM message_failure"), "2")
        self.start("relmq-consumer")
        self.until_parked()

    def test_a_record_that_ends_every_session_ends_the_calls(self):
        """Without a broker, the parking needs a session too, so the message is run once more after the third loss."""
        service = Service("http")
        self.addCleanup(service.close)
        service.follow(lambda _: 500)
        self.configure(consumer={"workers": 1})
        self.use(handler=service.handler(), max_attempts=1)
        self.sql("CREATE TRIGGER lose BEFORE INSERT ON message_failure FOR EACH ROW KILL CONNECTION_ID()")
        self.write()
        self.start("relmq", "run")
        self.until_parked()
        self.assertEqual(len(service.calls), 1 if "rabbitmq" in self.servers else 4)

    def test_a_record_that_ends_every_session_ends_a_long_call_too(self):
        """The last call outlasts the pause of the writes."""
        service = Service("http")
        self.addCleanup(service.close)
        calls = 1 if "rabbitmq" in self.servers else 4
        service.follow(lambda _: 500 if len(service.calls) != calls else None)
        self.configure(consumer={"workers": 1})
        self.use(handler=service.handler(), max_attempts=1)
        self.sql("CREATE TRIGGER lose BEFORE INSERT ON message_failure FOR EACH ROW KILL CONNECTION_ID()")
        self.write()
        self.start("relmq", "run", fail=f"recorder.rest_ms={REST_S * 1000}")
        self.until(lambda: len(service.open), 1)
        pause_ends = time.monotonic() + REST_S
        self.until(lambda: time.monotonic() > pause_ends)
        service.release("slot", 500)
        self.until_parked()
        self.assertEqual(len(service.calls), calls)

    def test_another_payload_runs_and_so_does_a_copy_after_a_drop(self):
        self.use(max_attempts=1)
        self.start("relmq", "run")
        self.write()
        self.until_parked()
        self.write(payload="[]")
        self.until_parked(2)
        self.relmq("parked", "drop", "--all", "--yes", "2")
        self.sql("DELETE FROM gate")
        self.write(payload="[]")
        self.until_sql("SELECT id FROM runs", "3")


class MisleadingRow(Copies):
    def test_a_copy_runs_beside_a_failure_of_an_older_consumer(self):
        self.use(max_attempts=1)
        self.start("relmq", "run")
        self.write()
        self.until_parked()
        self.sql("UPDATE message_failure SET failed_at = NOW(6); DELETE FROM gate")
        self.write()
        self.until_sql("SELECT id FROM runs", "2")

    @gate
    def test_a_replay_that_joins_the_row_of_a_copy_runs(self):
        """Also if the replay has not changed message_failure."""
        self.use()
        consumer = self.start("relmq-consumer")
        self.start("relmq-publisher")
        self.write()
        self.until_parked()
        self.stop(consumer)
        self.write()
        self.until_sql("SELECT copies FROM message_deferred", "0")
        self.relmq("parked", "replay", "--yes")
        self.sql("UPDATE message_failure SET state = 2; DELETE FROM gate")
        self.start("relmq-consumer")
        self.until_sql("SELECT id FROM runs", "3")


class WithBroker(WithoutBroker):
    servers = ("mysql", "rabbitmq")

    def test_failures_are_recorded_again_soon_after_three_lost_sessions(self):
        self.configure(consumer={"workers": 1})
        self.use(max_attempts=1)
        self.sql("CREATE TRIGGER lose BEFORE INSERT ON message_failure FOR EACH ROW KILL CONNECTION_ID()")
        self.write()
        self.start("relmq", "run", fail="recorder.rest_ms=3600000")
        self.until_parked()
        self.sql("DROP TRIGGER lose")

        def fails_another():
            self.sql("INSERT INTO message_outbox (msg_id, routing_key, payload) VALUES (UUID(), 'job', '{}')")
            return self.number("SELECT COUNT(*) FROM message_failure")
        self.until(fails_another)

    def park_some_time_ago(self):
        self.use(max_attempts=1)
        self.start("relmq-publisher")
        self.start("relmq-consumer")
        self.write()
        self.until_parked()
        self.sql("UPDATE message_failure SET state_at = state_at - INTERVAL 1 MINUTE; DELETE FROM gate")
        self.drops(self.write)

    def test_a_row_that_a_killed_relay_sends_again_is_parked_twice_and_takes_effect_once(self):
        self.use(max_attempts=1)
        self.write()
        self.relmq(program="relmq-publisher", fail="publisher.acked=kill", status=-9)
        self.start("relmq", "run")
        self.until_parked(2)
        self.sql("DELETE FROM gate")
        self.drops(lambda: self.relmq("parked", "replay", "--yes"))
        self.until_sql("SELECT COUNT(*) FROM runs", "1")

    def hold_a_failure(self):
        """Returns the consumer, and the file that keeps it from recording the message's failure."""
        hold = self.folder / "hold"
        hold.touch()
        self.write()
        relay = self.start("relmq-publisher")
        self.until_sql("SELECT COUNT(*) FROM message_outbox", "0")
        self.stop(relay)
        consumer = self.start("relmq-consumer", fail=f"consumer.refused=hold:{hold}")
        self.until(lambda: hold.stat().st_size > 0)
        return consumer, hold

    def fail_and_lose_the_session(self):
        _, hold = self.hold_a_failure()
        for session in self.sql("SELECT id FROM information_schema.processlist"
                                " WHERE db = DATABASE() AND id <> CONNECTION_ID()").split():
            with contextlib.suppress(pymysql.MySQLError):  # it may have ended
                self.sql(f"KILL {session}")
        hold.unlink()

    @gate
    def test_a_parking_is_recorded_although_the_session_was_lost(self):
        self.use(max_attempts=1)
        self.fail_and_lose_the_session()
        self.until_parked()
        self.assertEqual(self.sql("SELECT failures, state FROM message_failure"), "1 2")

    def test_a_retry_is_recorded_although_the_session_was_lost(self):
        self.use(tier="1h")
        self.fail_and_lose_the_session()
        self.until_sql("SELECT failures, state FROM message_failure", "1 1")

    def test_parkings_are_recorded_after_the_server_was_silent(self):
        self.configure(consumer={"workers": 1}, mysql={"read_timeout": "2s"})
        self.use(max_attempts=1)
        consumer, hold = self.hold_a_failure()
        self.sql("INSERT INTO message_outbox (msg_id, routing_key, payload) VALUES ('later', 'job', '{}')")
        server = int((stack_folder() / "run/mysqld.pid").read_text().split()[0])
        os.kill(server, signal.SIGSTOP)
        try:
            hold.unlink()
            self.until(lambda: re.search(r"worker: .* error 2013", consumer.log()))
        finally:
            os.kill(server, signal.SIGCONT)
        self.start("relmq-publisher")
        self.until_parked(2)
        self.assertEqual(self.sql("SELECT COUNT(*) FROM message_failure WHERE state = 2"), "2")

    def lose_sessions_at_the_record(self, count):
        """The first `count` writes to message_failure get the error of a server that shuts down.
        The ids of `writes` count them, because a rollback takes no id back."""
        self.configure(consumer={"workers": 1})
        self.sql("CREATE TABLE writes (id SERIAL)")
        self.rows("CREATE TRIGGER lose BEFORE INSERT ON message_failure FOR EACH ROW BEGIN"
                  f" INSERT INTO writes () VALUES (); IF LAST_INSERT_ID() <= {count} THEN"
                  " SIGNAL SQLSTATE '08S01' SET MYSQL_ERRNO = 1053; END IF; END")

    def test_a_parking_is_recorded_in_the_third_session(self):
        self.use(max_attempts=1)
        self.lose_sessions_at_the_record(2)
        self.write()
        self.start("relmq", "run")
        self.until_parked()
        self.assertEqual(self.sql("SELECT failures, state FROM message_failure"), "1 2")

    def test_a_record_that_loses_every_session_stops_no_message(self):
        self.use(max_attempts=1)
        self.lose_sessions_at_the_record(1000)
        self.write()
        self.start("relmq", "run")
        self.until_parked()
        self.assertEqual(self.sql("INSERT INTO writes () VALUES (); SELECT MAX(id) - 1 FROM writes"), "3")

    def test_a_record_that_loses_every_session_ends_the_calls_of_a_held_key(self):
        service = Service("http")
        self.addCleanup(service.close)
        service.follow(lambda _: 500)
        self.use(handler=service.handler(), tier="1h", on_error="attempt")
        self.write(key="key")
        daemon = self.start("relmq", "run")
        self.until_sql("SELECT failures FROM message_failure", "1")
        self.stop(daemon)
        self.lose_sessions_at_the_record(1000)
        self.relmq("waiting", "retry", "--all", "--yes")
        self.start("relmq", "run")
        self.until_parked()
        self.assertEqual([call.attempt for call in service.calls], [1, 2, 2, 2])

    def test_failed_calls_that_end_together_are_recorded_after_one_lost_session(self):
        service = Service("http")
        self.addCleanup(service.close)
        service.follow(lambda _: 500)
        self.use(handler=service.handler(), max_attempts=1, batch_max=10)
        self.lose_sessions_at_the_record(1)
        self.sql("INSERT INTO message_outbox (msg_id, routing_key, payload) VALUES " +
                 ", ".join(f"('m{n}', 'job', '[]')" for n in range(10)))
        relay = self.start("relmq-publisher")
        self.until_sql("SELECT COUNT(*) FROM message_outbox", "0")
        self.stop(relay)
        self.start("relmq-consumer")
        self.until_parked(10)
        self.assertEqual(self.sql("SELECT COUNT(*) FROM message_failure WHERE state = 2"), "10")

    @gate
    def test_a_copy_runs_after_a_purge_of_the_parking_queue(self):
        self.park_some_time_ago()
        manage("DELETE", f"queues/{self.name}/job.parked/contents")
        self.until_parked(0)
        self.write()
        self.until_sql("SELECT id FROM runs", "2")

    @quick
    def test_a_copy_runs_after_the_parked_row_was_deleted(self):
        self.park_some_time_ago()
        self.start("relmq", "parked", "watch")
        self.until_sql("SELECT COUNT(*) FROM message_parked", "1")
        self.until_parked(0)  # in the parking queue
        self.drops(self.write)
        self.sql("DELETE FROM message_parked")
        self.write()
        self.until_sql("SELECT id FROM runs", "2")

    @gate
    def test_a_shovelled_message_of_another_publisher_outlasts_a_kill_before_its_parking(self):
        """A shovel publishes the message anew, so nothing shows that it is the one that has failed."""
        def publish():
            manage("POST", f"exchanges/{self.name}/amq.default/publish",
                   {"routing_key": "job", "properties": {"message_id": "slot"}, "payload": "{}",
                    "payload_encoding": "string"})
        self.use(max_attempts=1)
        publish()
        self.relmq("run", fail="consumer.failure_recorded=kill", status=-9)
        self.until(lambda: json.loads(self.relmq("status", "--json"))["queues"][0]["ready"], 1)
        manage("DELETE", f"queues/{self.name}/job/contents")
        publish()
        self.start("relmq", "run")
        self.until_parked()
        self.replay_is_run(3)
