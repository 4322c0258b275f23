"""`relmq run` with "broker": "none": from the outbox through message_deferred to the effect."""
import json
import secrets
import signal
import subprocess

from rig import ENV, PROGRAMS, SOON_S, Case, OnServers

INSERT = "INSERT INTO effects (queue, k, n) VALUES ('{}', :business_key, :payload.n)"
ALLOWED = "INSERT INTO uses (n) VALUES (:payload.n)"


def queue(name, guarded=False, **keys):
    """A guarded queue retries a message until its number is in the table `allowed`."""
    guard = [ALLOWED] if guarded else []
    return {"queue": name, "handler": {"kind": "sql", "statements": [*guard, INSERT.format(name)]}} | keys


class OnlyMysql(Case):
    sql = OnServers.sql

    def setUp(self):
        super().setUp()
        self.dead.listen()
        self.dead.setblocking(False)
        self.name = "relmq_only_" + secrets.token_hex(4)
        self.sql(f"CREATE DATABASE {self.name}", "mysql")
        self.addCleanup(self.sql, f"DROP DATABASE {self.name}")
        self.sql("CREATE TABLE effects (id SERIAL PRIMARY KEY, queue VARCHAR(20), k VARCHAR(20), n INT);"
                 "CREATE TABLE allowed (n INT PRIMARY KEY);"
                 "CREATE TABLE uses (id SERIAL PRIMARY KEY, n INT, FOREIGN KEY (n) REFERENCES allowed (n))")
        del self.config["dlx"]
        self.configure(
            broker="none", publisher={"lease": "2s"},
            mysql={"port": int(ENV["RELMQ_MYSQL_PORT"]), "user": ENV["RELMQ_MYSQL_USER"], "database": self.name})

    def tearDown(self):
        self.assertRaises(BlockingIOError, self.dead.accept)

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
        return [int(n) for n in self.sql(f"SELECT n FROM effects WHERE queue = '{of}' ORDER BY id")]

    def has(self, condition):
        self.until(lambda: self.sql(f"SELECT 1 FROM {condition} LIMIT 1"))

    def drains(self):
        self.has("DUAL WHERE NOT EXISTS (SELECT 1 FROM message_outbox)"
                 " AND NOT EXISTS (SELECT 1 FROM message_deferred)")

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

    def test_one_event_reaches_each_queue_once_and_each_keeps_its_own_order(self):
        bound = {"bindings": [{"exchange": "shop", "routing_key": "order.*"}], "max_attempts": 1000}
        self.use(queue("plain", **bound), queue("holds", True, on_retry="hold_key", **bound),
                 queue("passes", True, **bound))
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

    def test_a_parked_message_survives_a_kill_and_is_replayed(self):
        self.use(queue("orders", True, max_attempts=2))
        self.write([1])
        self.env["RELMQ_FAIL"] = "consumer.forwarded=kill"
        self.assertEqual(self.start("relmq", "run").wait(SOON_S), -signal.SIGKILL)
        del self.env["RELMQ_FAIL"]
        process = self.start("relmq", "run")
        self.drains()
        self.assertEqual(self.sql("SELECT DISTINCT msg_id FROM message_parked"), ["m1"])
        self.sql("INSERT INTO allowed (n) VALUES (1)")
        self.call("relmq-dlx", "replay", "m1", "--yes")
        self.drains()
        self.assertEqual(self.effects(), [1])
        self.stop(process)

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
        self.assertEqual(self.sql("SELECT msg_id FROM message_parked WHERE reason LIKE 'expired%'"), ["m1"])
        self.stop(relay)
        self.stop(consumer)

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
        self.assertEqual(self.sql("SELECT msg_id FROM message_outbox ORDER BY id"), ["m1", "m2", "large"])
        self.stop(process)

    def test_a_relay_ends_once_the_outbox_uses_rabbitmq(self):
        self.use(queue("orders"))
        relay = self.start("relmq-publisher")
        self.has("outbox_lease WHERE owner <> ''")
        self.sql("UPDATE relmq_broker SET broker = 'rabbitmq'")
        self.write([1])
        self.assertEqual(relay.wait(SOON_S), 2)
        self.assertIn("go through RabbitMQ", relay.log())
        self.assertEqual(self.sql("SELECT msg_id FROM message_outbox WHERE status = 0; SELECT 1 FROM message_deferred;"
                                  " SELECT 1 FROM outbox_lease WHERE owner <> ''"), ["m1"])
        again = subprocess.run([PROGRAMS / "relmq", "run"], env=self.env, capture_output=True, timeout=SOON_S,
                               check=False)
        self.assertEqual(again.returncode, 2, again.stderr)
