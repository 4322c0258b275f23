"""The test plays an autoscaler: it runs a consumer only while the metric of due messages is above 0."""

import http.server
import json
import signal
import threading

from tests.rig import SOON_S, Case, manage

DUE = 'queue_due_messages{queue="work"}'
DONE = "SELECT COUNT(*) FROM message_inbox WHERE state = 1"


class Scaled(Case):
    consumer = None

    def begin(self, tier="1h", **keys):
        """The service gives the answer self.answer, as soon as self.gate is open."""
        class Service(http.server.BaseHTTPRequestHandler):
            def do_POST(request):
                request.rfile.read(int(request.headers["Content-Length"]))
                self.called.set()
                self.gate.wait(SOON_S)
                status, headers = self.answer
                request.send_response_only(status)
                for name, value in (headers | {"Content-Length": 0}).items():
                    request.send_header(name, value)
                request.end_headers()

        self.answer, self.called, self.gate, self.written = (200, {}), threading.Event(), threading.Event(), 0
        self.gate.set()
        self.addCleanup(self.gate.set)
        server = self.http_server(Service)
        server.handle_error = lambda *_: None  # a killed consumer reads no answer
        queue = {"queue": "work", "handler": {"kind": "http", "url": server.url}, "outage_limit": "0s"} | keys
        self.configure(consumer={"report_interval": "100ms", "queues": [queue]},
                       dlx={"queues": [{"queue": "work", "tiers": [tier]}]})
        self.call("relmq", "setup")
        self.start("relmq-publisher")
        self.serve(cache="0s")
        self.is_due(0)

    def write(self, *keys):
        for key in keys:
            self.sql("INSERT INTO message_outbox (routing_key, business_key, payload) VALUES ('work', %s, '{}')", key)
        self.written += len(keys)
        self.until_sql("SELECT COUNT(*) FROM message_outbox", 0)

    def is_due(self, count):
        self.until(lambda: tuple(map(self.metrics().get, (DUE, "due_messages"))), (count, count))

    def scale(self):
        """Returns whether a consumer runs."""
        due = self.metrics().get("due_messages")
        if due != 0 and self.consumer is None:
            self.consumer = self.start("relmq-consumer")
            self.until_sql("SELECT COUNT(*) > 0 FROM relmq_consumer WHERE expires_at > NOW(6)", 1)
        elif due == 0 and self.consumer is not None:
            self.stop(self.consumer)
            self.consumer = None
        return self.consumer is not None

    def scale_until(self, query, expected):
        """Also waits until the consumer is gone again."""
        self.until(lambda: (self.scale(), self.number(query)), (False, expected))

    def all_get_done(self):
        self.answer = 200, {}
        self.scale_until(DONE, self.written)

    def fail_one_of_two(self):
        self.begin(handler_timeout="10s")
        self.answer = 500, {}
        self.write("a", "a")
        self.scale_until("SELECT COUNT(*) = 2 AND SUM(attempts) = 1 FROM message_deferred", 1)
        self.answer = 200, {}

    def park_one_of_three(self):
        self.begin(on_park="hold_key")
        self.answer = 400, {}
        self.write("a", "a", "a")
        self.scale_until("SELECT COUNT(*) * (SELECT COUNT(*) FROM message_parked) FROM message_deferred", 3)
        self.answer = 200, {}

    def add_failed_keys(self, count):
        """A lease of 15 minutes ends in the middle of their due times."""
        self.sql("INSERT INTO message_deferred (consumer, business_key, msg_id, properties, headers, payload, attempts,"
                 " next_attempt_at)"
                 " WITH RECURSIVE s (i) AS (SELECT 0 UNION ALL SELECT i + 1 FROM s WHERE i < 199)"
                 " SELECT consumer, UUID(), UUID(), properties, headers, payload, 1,"
                 " NOW(6) + INTERVAL IF(n & 1, 10, 60) MINUTE"
                 " FROM (SELECT a.i * 200 + b.i AS n FROM s a, s b) numbers, message_deferred"
                 f" WHERE n < {count} AND business_key = 'a' AND attempts > 0")

    def end_delay(self):
        self.sql("UPDATE message_deferred SET next_attempt_at = NOW(6) WHERE business_key = 'a' AND attempts > 0")

    def kill(self):
        self.consumer.kill()
        self.ends(self.consumer, -signal.SIGKILL)
        self.consumer = None
        self.until_sql("SELECT COUNT(*) FROM relmq_consumer WHERE expires_at > NOW(6)", 0)

    def problems(self):
        return [each["name"] for each in json.loads(self.get("/health").text)["problems"]]


class Cases:
    def test_no_consumer_is_a_problem_only_while_messages_are_due(self):
        self.configure(alerts={"scaled_to_zero": True})
        self.begin(**{"partitions": 2} if "rabbitmq" in self.servers else {})
        self.write("a")
        self.until(self.problems, ["no-consumer"])
        self.all_get_done()
        self.until(self.problems, [])
        self.assertEqual(self.metrics()["standstill"], 0)

    def test_a_retry_and_the_messages_behind_it(self):
        self.begin()
        self.answer = 500, {}
        self.write("a", "a", "a")
        self.is_due(3)
        self.scale_until("SELECT COUNT(*) = 3 AND SUM(attempts) = 1 FROM message_deferred", 1)
        self.is_due(0)

        self.sql("UPDATE message_deferred SET next_attempt_at = NOW(6) WHERE attempts > 0")  # the hour has passed
        self.is_due(1)
        self.all_get_done()

    def test_an_outage_keeps_a_consumer_unless_the_service_names_a_late_time(self):
        self.begin(outage_limit="1d")
        self.answer = 503, {}
        self.write("a", "b", "c")
        self.until(self.scale)
        self.until_sql("SELECT COUNT(*) > 0 FROM message_deferred WHERE judged_at IS NOT NULL", 1)
        self.stop(self.consumer)
        self.consumer = None
        self.is_due(3)

        self.sql("UPDATE message_deferred SET next_attempt_at = NOW(6) + INTERVAL 1 HOUR")
        self.is_due(3 - self.number("SELECT COUNT(*) FROM message_deferred"))
        self.sql("UPDATE message_deferred SET next_attempt_at = NOW(6)")
        self.all_get_done()

    def test_an_open_call_also_after_a_kill(self):
        self.begin(handler_timeout="10s")
        self.gate.clear()
        self.write("a")
        self.until(self.scale)
        self.until(self.called.is_set)
        self.until(lambda: self.metrics().get('queue_ready_messages{queue="work"}'), 0)
        self.is_due(1)

        self.kill()
        self.is_due(1)
        self.gate.set()
        self.all_get_done()

    def test_an_open_call_among_many_retries_also_after_a_kill(self):
        self.fail_one_of_two()
        self.add_failed_keys(6000)
        self.is_due(0)
        self.gate.clear()
        self.called.clear()
        self.end_delay()
        self.until(self.scale)
        self.until(self.called.is_set)
        self.until(lambda: self.metrics().get(DUE))  # with a broker, the consumer's report counts the call too

        self.kill()
        self.is_due(1)
        self.gate.set()
        self.all_get_done()

    def test_a_kill_between_the_commit_of_a_retry_and_the_removal_of_its_row(self):
        self.fail_one_of_two()
        self.gate.clear()
        self.called.clear()
        self.end_delay()
        self.until(self.scale)
        self.until(self.called.is_set)
        self.kill()
        self.gate.set()

        self.sql("UPDATE message_inbox SET state = 1, lease_until = NULL")  # as the commit would have done
        self.assertEqual(self.number(DONE), 1)
        self.is_due(1)
        self.all_get_done()

    def test_too_many_retries_to_search_count_only_while_a_process_has_a_lease(self):
        self.fail_one_of_two()
        self.add_failed_keys(21000)
        self.sql("DELETE FROM relmq_lease")
        self.is_due(0)
        self.sql("INSERT INTO relmq_lease (owner, expires_at) VALUES ('killed', NOW(6))")
        self.is_due(1)

    def test_a_parked_message_that_holds_its_key_and_its_replay(self):
        self.park_one_of_three()
        self.call("relmq", "parked", "replay", "--queue", "work", "--yes")
        self.all_get_done()

    def test_a_replay_by_sql_of_a_message_that_holds_its_key(self):
        self.park_one_of_three()
        self.sql("UPDATE message_parked SET replay_at = NOW()")
        self.start("relmq", "parked", "watch")
        self.all_get_done()

    def test_a_replay_that_has_changed_only_the_parked_row(self):
        self.park_one_of_three()
        self.sql("UPDATE message_parked SET replayed_at = NOW()")  # as 0.6.0 does
        self.is_due(1)
        self.all_get_done()

    def test_a_key_whose_parked_message_is_deleted_by_sql(self):
        self.configure(alerts={"scaled_to_zero": True})
        self.park_one_of_three()
        self.sql("DELETE FROM message_parked")
        self.is_due(1)
        self.until(self.problems, ["no-consumer"])
        self.scale_until(DONE, 2)

    def test_a_key_whose_parked_message_has_left_its_id_to_another(self):
        self.park_one_of_three()
        self.sql("UPDATE message_parked SET placeholder = NULL, msg_id = 'another'")  # as after a TRUNCATE
        self.is_due(1)
        self.scale_until(DONE, 2)

    def test_too_many_parked_keys_to_compare(self):
        self.park_one_of_three()
        self.add_failed_keys(20000)
        self.sql("UPDATE message_deferred SET next_attempt_at = '2038-01-17' WHERE business_key <> 'a'")
        self.sql("INSERT INTO message_parked (id, queue, properties, headers, payload, placeholder)"
                 " SELECT position, 'work', '{}', '{}', '', position FROM message_deferred WHERE business_key <> 'a'")
        self.sql("UPDATE message_deferred SET parked_id = position WHERE business_key <> 'a'")
        self.is_due(1)
        self.sql("DELETE FROM message_deferred WHERE business_key = 'a'")
        self.is_due(0)

    def test_a_postponed_binding(self):
        if "rabbitmq" in self.servers:
            manage("PUT", f"exchanges/{self.name}/events", {"type": "topic", "durable": True})
        self.begin()
        old = self.start("relmq-consumer")
        self.until_sql("SELECT COUNT(*) FROM relmq_consumer WHERE expires_at > NOW(6)", 1)
        self.config["consumer"]["queues"][0]["bindings"] = [{"exchange": "events", "routing_key": "x"}]
        self.assertIn("postponed", self.call("relmq", "setup"))
        self.stop(old)
        self.serve(cache="0s")
        self.is_due(1)

        self.scale_until("SELECT COUNT(*) FROM relmq_binding", 1)
        self.sql("INSERT INTO message_outbox (exchange, routing_key, payload) VALUES ('events', 'x', '{}')")
        self.scale_until(DONE, 1)

    def test_a_pause_by_hand(self):
        self.begin()
        self.call("relmq", "queue", "pause", "work")
        self.write("a", "b")
        self.is_due(0)
        self.call("relmq", "queue", "resume", "work")
        self.is_due(2)
        self.all_get_done()

    def test_no_sample_while_the_rows_cannot_be_counted(self):
        self.begin()
        self.sql("RENAME TABLE message_deferred TO away")
        self.is_due(None)


class WithBroker(Cases, Scaled):
    def in_partitions(self):
        return [self.metrics().get(f'partition_ready_messages{{queue="work",partition="{n}"}}', 0) for n in range(2)]

    def test_partitions(self):
        self.begin(partitions=2)
        self.write(*"abcd")
        self.all_get_done()
        self.gate.clear()
        self.called.clear()
        self.write(*"abcd")
        self.until(self.scale)
        self.until(lambda: self.metrics().get('queue_ready_messages{queue="work"}'), 0)
        self.until(lambda: self.called.is_set() and not any(self.in_partitions()))
        self.until(lambda: self.metrics().get(DUE))  # all workers are in calls
        self.consumer.kill()
        self.until(lambda: sum(self.in_partitions()), 4)
        self.is_due(4)

    def test_a_retry_that_holds_no_key(self):
        self.begin("8s", on_retry="pass")
        self.answer = 500, {}
        self.write("a")
        self.scale_until("SELECT COUNT(*) FROM message_failure", 1)
        self.all_get_done()

    def test_no_sample_without_the_broker(self):
        self.begin()
        self.configure(rabbitmq={"port": self.dead_port})
        self.serve()
        self.is_due(None)

    def test_no_sample_without_the_queue(self):
        self.begin()
        manage("DELETE", f"queues/{self.name}/work")
        self.is_due(None)


class WithoutBroker(Cases, Scaled):
    servers = ("mysql",)

    def prepare(self):
        self.without_broker()
