"""`relmq run` with "broker": "none": from the outbox through message_deferred to the effect."""

import contextlib
import json
import signal

import pymysql

from tests.integration.interceptor import after, cut, intercept
from tests.rig import ENV, SOON_S, Case, gate, quick

INSERT = "INSERT INTO effects (queue, k, n) VALUES ('{}', :business_key, :payload.n)"
ALLOWED = "INSERT INTO uses (n) VALUES (:payload.n)"


def queue(name, guarded=False, **keys):
    """A guarded queue retries a message until its number is in the table `allowed`."""
    guard = [ALLOWED] if guarded else []
    return {"queue": name, "handler": {"kind": "sql", "statements": [*guard, INSERT.format(name)]}} | keys


class Lists(Case):
    servers = ("mysql",)

    def setUp(self):
        super().setUp()
        self.without_broker()
        self.sql("CREATE TABLE effects (id SERIAL PRIMARY KEY, queue VARCHAR(20), k VARCHAR(20), n INT);"
                 "CREATE TABLE allowed (n INT PRIMARY KEY);"
                 "CREATE TABLE uses (id SERIAL PRIMARY KEY, n INT, FOREIGN KEY (n) REFERENCES allowed (n))")

    def use(self, *queues):
        self.configure(consumer={"queues": queues},
                       dlx={"queues": [{"queue": q["queue"], "tiers": ["100ms"]} for q in queues]})
        self.call("relmq", "setup")

    def write(self, numbers, key="'k'", to="orders", exchange="", properties="NULL"):
        rows = ",".join(f"('m{n}', '{exchange}', '{to}', {key.format(n=n)}, {properties}, '{{\"n\": {n}}}')"
                        for n in numbers)
        self.sql("INSERT INTO message_outbox (msg_id, exchange, routing_key, business_key, properties, payload)"
                 f" VALUES {rows}")

    def effects(self, of="orders"):
        return [int(n) for n in self.sql(f"SELECT n FROM effects WHERE queue = '{of}' ORDER BY id").split()]

    def has(self, condition):
        self.until(lambda: self.sql(f"SELECT 1 FROM {condition} LIMIT 1"))

    def drains(self):
        self.has("DUAL WHERE NOT EXISTS (SELECT 1 FROM message_outbox)"
                 " AND NOT EXISTS (SELECT 1 FROM message_deferred)")


class GoingBack(Lists):
    """The database loses commits between a worker's COMMIT and the key scheduler's settling."""

    LOST = "DELETE FROM effects; DELETE FROM message_inbox; DELETE FROM message_parked"

    def settle_after(self, change, then):
        """Once for a message that takes effect, and once for one that is parked."""
        self.use(queue("orders"))
        proxy = intercept(self, "mysql")
        process = self.start("relmq", "run")
        for payload, table in ('{"n": 1}', "effects"), ("no JSON", "message_parked"):
            proxy.at("SELECT d.position, d.copies", lambda link: (self.database.sql(change), then(link))[1])
            self.sql("INSERT INTO message_outbox (routing_key, payload) VALUES ('orders', %s)", payload)
            self.drains()
            self.assertEqual((proxy.used_up(), self.number(f"SELECT COUNT(*) FROM {table}")), (True, 1), table)
        self.stop(process)

    def test_a_new_session_finds_the_lease_without_the_outcome(self):
        self.settle_after(self.LOST, cut)

    def test_the_same_session_finds_not_even_the_lease(self):
        self.settle_after(f"{self.LOST}; UPDATE message_deferred SET starts = 0", after(lambda: None))

    def test_a_new_session_repeats_nothing_that_was_kept(self):
        """Without its digest, a message that is parked again gets a second row."""
        self.settle_after("UPDATE message_parked SET digest = NULL", cut)


class OnlyMysql(Lists):
    def test_an_open_transaction_delays_no_other_row_under_the_hypergraph_optimizer(self):
        self.use(queue("orders"))
        self.addCleanup(self.sql, "SET GLOBAL optimizer_switch = %s", self.sql("SELECT @@global.optimizer_switch"))
        with contextlib.suppress(pymysql.MySQLError):  # older servers and MariaDB do not have it
            self.sql("SET GLOBAL optimizer_switch = 'hypergraph_optimizer=on'")
        process = self.start("relmq", "run")
        self.session(autocommit=False).sql("INSERT INTO message_outbox (routing_key, payload) VALUES ('orders', '')")
        for numbers in range(1), range(1, 6), range(6, 36):
            self.write(numbers, key="'k{n}'")
            self.drains()
        self.stop(process)
        self.assertEqual(sorted(self.effects()), list(range(36)))
        self.assertNotIn("DELETE o FROM", process.log())

    def test_the_first_minutes_are_init_setup_run_and_send(self):
        self.file.unlink()
        url = f"mysql://{ENV['RELMQ_MYSQL_USER']}@127.0.0.1:{ENV['RELMQ_MYSQL_PORT']}/{self.name}"
        self.call("relmq", "init", "--queue", "orders", "--sql", INSERT.format("orders"), url)
        self.call("relmq", "init", url, status=1)
        self.config = json.loads(self.file.read_text())
        self.assertEqual(self.config["broker"], "none")
        self.configure(serve={"port": 0})
        self.call("relmq", "setup")
        process = self.start("relmq", "run")
        self.call("relmq", "send", "--wait", "--key", "k", "orders", '{"n": 7}')
        self.call("relmq", "send", "--wait", "--key", "k", "orders", '{"m": 8}', status=4)
        self.assertEqual(self.effects(), [7])
        self.stop(process)

    def test_kills_lose_double_and_reorder_nothing(self):
        self.use(queue("orders", on_retry="hold_key", max_attempts=100))
        points = ["append.locked", "append.committed", "publisher.confirmed", "consumer.taken", "consumer.committed",
                  "consumer.settled"]
        for i, point in enumerate(points):
            self.write(range(100 * i, 100 * i + 100), key="CONCAT('k', {n} % 7)")
            self.env["RELMQ_FAIL"] = f"{point}=kill"
            self.assertEqual(self.start("relmq", "run").wait(SOON_S), -signal.SIGKILL, point)
        del self.env["RELMQ_FAIL"]
        processes = [self.start("relmq", "run"), self.start("relmq", "run")]
        self.drains()
        self.assertEqual(sorted(self.effects(), key=lambda n: n % 7), sorted(range(600), key=lambda n: n % 7))
        for process in processes:
            self.stop(process)

    @gate
    def test_copies_join_their_rows_and_each_list_keeps_one_due_time(self):
        self.use(queue("orders"))
        self.write([1])
        self.env["RELMQ_FAIL"] = "publisher.settled=kill"
        self.assertEqual(self.start("relmq-publisher").wait(SOON_S), -signal.SIGKILL)
        self.write([2], key="'other'")
        self.env["RELMQ_FAIL"] = "append.committed=kill"
        self.assertEqual(self.start("relmq-publisher").wait(SOON_S), -signal.SIGKILL)
        del self.env["RELMQ_FAIL"]
        self.write([3])
        relay = self.start("relmq-publisher")
        self.has("DUAL WHERE NOT EXISTS (SELECT 1 FROM message_outbox)")
        self.assertEqual(self.sql("SELECT CONCAT_WS(':', msg_id, copies, next_attempt_at IS NOT NULL)"
                                  " FROM message_deferred ORDER BY position").split(), ["m1:0:1", "m2:1:1", "m3:0:0"])
        self.sql("INSERT INTO message_outbox (msg_id, routing_key, payload) VALUES ('m1', 'orders', 'another')")
        self.has("message_deferred WHERE msg_id LIKE 'm1#%' AND payload = 'another'")
        self.stop(relay)

    def test_a_key_with_two_destinations_shares_commits_and_stops_at_a_refused_row(self):
        self.use(queue("even"), queue("odd"))
        names = ["nowhere" if n == 900 else ("even", "odd")[n % 2] for n in range(1000)]
        self.sql("INSERT INTO message_outbox (msg_id, routing_key, business_key, payload) VALUES "
                 + ",".join(f"({n}, '{name}', 'k', '')" for n, name in enumerate(names)))
        relay = self.start("relmq-publisher")
        self.has("message_outbox WHERE msg_id = '900' AND retry_count > 0")
        self.stop(relay)
        self.assertEqual(self.sql("SELECT msg_id FROM message_deferred ORDER BY position").split(),
                         [str(n) for n in range(900)])
        self.assertLess(self.number("SELECT COUNT(DISTINCT created_at) FROM message_deferred"), 450)

    def test_of_many_queues_the_quiet_ones_are_asked_for_new_rows_retries_and_changes(self):
        self.use(*(queue(f"q{n}") for n in range(15)), queue("orders", True, on_retry="hold_key", max_attempts=1000))
        process = self.start("relmq", "run", fail="consumer.poll_all_ms=3600000")
        for n in range(3):
            self.write([n], to=f"q{n}")
            self.until(lambda: self.effects(f"q{n}"), [n])
        self.write([3, 4])
        self.has("message_deferred WHERE attempts > 1")
        self.sql("INSERT INTO allowed VALUES (3), (4)")
        self.until(self.effects, [3, 4])
        self.stop(process)
        self.sql("INSERT INTO message_deferred (consumer, business_key, msg_id, properties, headers, payload,"
                 " next_attempt_at) VALUES ('q9', 'k', 'late', '', '', '{\"n\": 9}', NOW() + INTERVAL 1 HOUR)")
        process = self.start("relmq", "run")
        self.write([5], to="q5")
        self.until(lambda: self.effects("q5"), [5])
        self.sql("UPDATE message_deferred SET next_attempt_at = NOW(6) WHERE msg_id = 'late'")
        self.has("DUAL WHERE NOT EXISTS (SELECT 1 FROM message_deferred)")
        self.stop(process)

    def test_quick_polls_find_a_distant_retry_and_full_ones_a_row_that_is_long_due(self):
        self.use(queue("orders", True, on_retry="hold_key", max_attempts=1000))
        self.configure(dlx={"queues": [{"queue": "orders", "tiers": ["2s"]}]})
        process = self.start("relmq", "run", fail="consumer.poll_all_ms=3600000")
        self.write([1, 2])
        self.has("message_deferred WHERE attempts > 0")
        self.sql("INSERT INTO allowed VALUES (1), (2), (3), (4)")
        self.until(self.effects, [1, 2])
        self.stop(process)
        process = self.start("relmq", "run")
        self.write([3])
        self.drains()
        self.sql("INSERT INTO message_deferred (consumer, business_key, msg_id, properties, headers, payload,"
                 " next_attempt_at) VALUES ('orders', 'k', 'late', '', '', '{\"n\": 4}', NOW() - INTERVAL 1 HOUR)")
        self.drains()
        self.stop(process)

    @gate
    def test_a_batch_that_fails_for_its_size_is_not_tried_for_ever(self):
        self.use(queue("orders"))
        self.sql("CREATE TRIGGER at_most_20 BEFORE INSERT ON message_deferred FOR EACH ROW SET"  # in a statement
                 " @rows = IF(@at = NOW(6), @rows + 1, 1), @at = NOW(6),"
                 " NEW.payload = IF(@rows > 20, NULL, NEW.payload)")
        self.write(range(100))
        process = self.start("relmq", "run")
        self.drains()
        self.assertEqual(self.effects(), list(range(100)))
        self.assertIn("cannot be null", process.log())
        self.stop(process)

    @gate
    def test_a_key_is_not_taken_once_another_process_has_leased_it(self):
        self.use(queue("orders"))
        self.write([1, 2])
        relay = self.start("relmq-publisher")
        self.has("message_deferred WHERE msg_id = 'm2'")
        self.sql("UPDATE message_deferred SET attempts = 1, next_attempt_at = NOW(6) + INTERVAL 1 HOUR"
                 " WHERE msg_id = 'm1'")
        hold = self.file.with_name("hold")
        self.env["RELMQ_FAIL"] = f"consumer.chosen=hold:{hold}@0"
        consumer = self.start("relmq-consumer")
        self.write([3], key="'other'")
        self.has("effects WHERE NOT EXISTS (SELECT 1 FROM message_deferred WHERE msg_id = 'm3')")
        hold.touch()
        self.sql("UPDATE message_deferred SET next_attempt_at = IF(msg_id = 'm2', NOW(6), NULL)")
        self.until(hold.read_bytes)
        self.sql("UPDATE message_deferred SET starts = 1, next_attempt_at = NOW(6) + INTERVAL 1 HOUR"
                 " WHERE consumer = 'orders' AND business_key = 'k' AND position = 1")
        hold.unlink()
        self.write([4], key="'other'")
        self.has("effects WHERE n = 4")
        self.assertEqual(self.effects(), [3, 4])
        self.stop(relay)
        self.stop(consumer)

    @quick
    def test_one_event_reaches_each_queue_once_and_each_keeps_its_own_order(self):
        bound = {"bindings": [{"exchange": "shop", "routing_key": "order.*"}], "max_attempts": 1000}
        self.use(queue("plain", **bound), queue("holds", True, **bound),
                 queue("passes", True, on_retry="pass", **bound))
        self.sql("INSERT INTO allowed (n) VALUES (1), (3)")
        process = self.start("relmq", "run")
        self.write([1, 2, 3], to="order.paid", exchange="shop")
        self.until(lambda: self.effects("passes") == [1, 3] and self.effects("plain") == [1, 2, 3])
        self.has("message_deferred WHERE consumer = 'holds' AND attempts >= 2")
        self.assertEqual(self.effects("holds"), [1])
        self.sql("INSERT INTO allowed (n) VALUES (2)")
        self.drains()
        self.assertEqual([self.effects(q) for q in ("plain", "holds", "passes")], [[1, 2, 3], [1, 2, 3], [1, 3, 2]])
        self.stop(process)

    def test_status_names_a_retry_that_left_its_key_before_the_key_was_held(self):
        def named():
            status = self.capture("relmq", "status", "--json")
            return "out-of-order" in [problem["name"] for problem in json.loads(status.stdout)["problems"]]

        for on_retry, number, key in (("pass", 1, "'k'"), ("hold_key", 2, "'m2'")):
            self.use(queue("orders", True, on_retry=on_retry, max_attempts=1000))
            self.write([number], key=key)
            process = self.start("relmq", "run")
            self.has(f"message_deferred WHERE msg_id = 'm{number}' AND attempts > 0")
            if on_retry == "pass":
                self.assertFalse(named())
                self.stop(process)
        self.until(named)
        self.sql("UPDATE message_deferred SET msg_id = REPEAT('x', 255), business_key = CONCAT(REPEAT('x', 254), '/')"
                 " WHERE msg_id = 'm1'")  # the list of an id that was also its key
        self.assertTrue(named())
        self.sql("INSERT INTO allowed (n) VALUES (1)")
        self.until(lambda: not named())
        self.stop(process)

    @quick
    def test_a_parked_message_survives_a_kill_and_is_replayed(self):
        self.use(queue("orders", True, max_attempts=2))
        self.write([1])
        self.env["RELMQ_FAIL"] = "consumer.forwarded=kill"
        self.assertEqual(self.start("relmq", "run").wait(SOON_S), -signal.SIGKILL)
        del self.env["RELMQ_FAIL"]
        process = self.start("relmq", "run")
        self.drains()
        self.assertEqual(self.sql("SELECT DISTINCT msg_id FROM message_parked"), "m1")
        self.sql("INSERT INTO allowed (n) VALUES (1)")
        self.call("relmq", "parked", "replay", "m1", "--yes")
        self.drains()
        self.assertEqual(self.effects(), [1])
        self.stop(process)

    @gate
    def test_a_message_that_has_expired_is_parked(self):
        self.use(queue("orders"))
        self.write([1], properties="'{\"expiration\": 60000}'")
        self.write([2], properties="'{\"expiration\": 36000000}'")
        relay = self.start("relmq-publisher")
        self.has("message_deferred WHERE msg_id = 'm2'")
        self.sql("UPDATE message_deferred SET created_at = NOW(6) - INTERVAL 1 HOUR")
        consumer = self.start("relmq-consumer")
        self.drains()
        self.assertEqual(self.effects(), [2])
        self.assertEqual(self.sql("SELECT msg_id FROM message_parked WHERE reason LIKE 'expired%'"), "m1")
        self.stop(relay)
        self.stop(consumer)

    @gate
    def test_a_message_without_a_queue_or_too_large_stays_in_the_outbox_with_the_reason(self):
        self.use(queue("orders"))
        self.configure(publisher={"max_message_bytes": 64 << 20})  # else that limit comes first on MySQL
        self.write([1], to="ordres")
        self.write([2])
        self.write([3], key="'other'")
        self.sql("INSERT INTO message_outbox (msg_id, routing_key, payload)"
                 " VALUES ('large', 'orders', REPEAT('x', @@max_allowed_packet DIV 2))")
        process = self.start("relmq", "run")
        self.has("message_outbox WHERE msg_id = 'm1' AND last_error LIKE '312 NO_ROUTE%'")
        self.has("message_outbox WHERE msg_id = 'large' AND last_error LIKE '%too large for message_deferred%'")
        self.until(lambda: self.effects() == [3])
        self.assertEqual(self.sql("SELECT msg_id FROM message_outbox ORDER BY id").split(), ["m1", "m2", "large"])
        self.stop(process)

    @gate
    def test_a_relay_ends_once_the_outbox_uses_rabbitmq(self):
        self.use(queue("orders"))
        relay = self.start("relmq-publisher")
        self.has("outbox_lease WHERE owner <> ''")
        self.sql("UPDATE relmq_broker SET broker = 'rabbitmq'")
        self.write([1])
        self.assertEqual(relay.wait(SOON_S), 2)
        self.assertIn("go through RabbitMQ", relay.log())
        self.assertEqual(self.sql("SELECT msg_id FROM message_outbox WHERE status = 0; SELECT 1 FROM message_deferred;"
                                  " SELECT 1 FROM outbox_lease WHERE owner <> ''"), "m1")
        self.call("relmq", "run", status=2)
