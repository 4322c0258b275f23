"""key_from keeps a change stream without keys in order, and status gives hints on keys and batches."""

import base64
import gzip
import http.server
import json

from tests.rig import Case, gate, manage, quick

TABLES = """CREATE TABLE effects (id SERIAL PRIMARY KEY, k INT, v INT, own_key VARCHAR(255));
            CREATE TABLE versions (v INT PRIMARY KEY); INSERT INTO versions VALUES (1), (2);
            ALTER TABLE effects ADD FOREIGN KEY (v) REFERENCES versions (v)"""
STORE = "INSERT INTO effects (k, v, own_key) VALUES (:payload.k, :payload.v, :business_key)"
SLOW_FIRST = "DO SLEEP((:payload.v = 1) * 0.002)"  # without a key, the second change overtakes the first
OLDER = "SELECT COUNT(*) FROM effects JOIN (SELECT MAX(id) AS id FROM effects GROUP BY k) l USING (id) WHERE v = 1"


def changes(rows):
    return [{"k": k, "v": v} for k in range(rows) for v in (1, 2)]


class Stream:
    """The cases that hold with and without a broker."""

    def use(self, key_from, statements=(SLOW_FIRST, STORE), **keys):
        if not self.sql("SHOW TABLES LIKE 'effects'"):
            self.sql(TABLES)
        queue = {"queue": "changes", "key_from": key_from, "handler": {"kind": "sql", "statements": statements}}
        self.configure(consumer={"workers": 4, "report_interval": "200ms", "queues": [queue | keys]})
        self.call("relmq", "setup")

    def write(self, bodies, key=""):
        self.sql("INSERT INTO message_outbox (routing_key, business_key, payload) VALUES "
                 + ",".join(["('changes', %s, %s)"] * len(bodies)),
                 *(value for body in bodies for value in (key, json.dumps(body))))

    def effects(self, count):
        self.until_count("SELECT COUNT(*) FROM effects", count)

    def status(self, *options):
        return self.capture("relmq", "status", *options, status=(0, 3)).stdout

    def reported(self, read):
        return sum(read(each["report"]) for each in json.loads(self.status("--json"))["consumers"] or [])

    def older_effects(self, bodies):
        self.write(bodies)
        self.start("relmq", "run")
        self.effects(len(bodies))
        return self.number(OLDER)

    def test_no_row_ends_in_its_older_state(self):
        self.use("payload.k")
        self.assertEqual(self.older_effects(changes(300)), 0)
        self.assertEqual(self.number("SELECT COUNT(*) FROM effects WHERE own_key = CONCAT(k, '')"), 600)
        self.until(lambda: self.reported(lambda report: report["total"]["done"]), 600)
        self.assertEqual("come from an outbox" in self.status("--all"), "rabbitmq" in self.servers)

    def test_without_key_from_rows_do_and_status_says_why(self):
        self.use("")
        self.assertGreater(self.older_effects(changes(300)), 0)
        self.until(lambda: self.reported(lambda report: report["total"]["keyless"]), 600)
        self.assertRegex(self.status("--all"), "order: 600 of 600 messages came without a key.* key_from")
        self.assertIn("messages can change places in changes;", self.status())
        self.serve()
        self.assertIn("key_from", self.get("/queue?name=changes").text)

    def test_one_relay_sends_a_large_backlog_in_order(self):
        self.use("payload.k", [STORE])
        self.assertEqual(self.older_effects(changes(5000)), 0)

    def test_no_small_payload_overtakes_a_large_one(self):
        self.use("payload.k", [STORE])
        bodies = [body | {"text": "x" * 20000 * (body["v"] == 1)} for body in changes(100)]
        self.assertEqual(self.older_effects(bodies), 0)

    def test_an_own_key_wins(self):
        self.use("payload.nowhere")
        self.write(changes(1), "anna")
        self.start("relmq", "run")
        self.until_sql("SELECT v, own_key FROM effects ORDER BY id", "1 anna\n2 anna")

    def hold(self, key_from):
        """The first change of row 7 fails until release(), and the second waits behind it."""
        self.use(key_from, tiers=["1s"], max_attempts=1000, on_error="attempt")
        self.write([{"k": 7, "v": 0}, {"k": "7", "v": 2}])
        daemon = self.start("relmq", "run")
        self.until_sql("SELECT COUNT(*), SUM(attempts > 0) FROM message_deferred", "2 1")
        return daemon

    def release(self, effects):
        self.sql("INSERT INTO versions VALUES (0)")
        self.until_sql("SELECT GROUP_CONCAT(k, ':', v, ':', IFNULL(own_key, '') ORDER BY id) FROM effects", effects)

    def test_a_retry_holds_its_key_even_when_key_from_is_removed(self):
        daemon = self.hold("payload.k")
        self.write([{"k": 8, "v": 1}])
        self.effects(1)
        self.stop(daemon)
        self.use("", tiers=["1s"], max_attempts=1000)
        self.start("relmq", "run")
        self.release("8:1:8,7:0:7,7:2:7")

    def test_a_retry_holds_the_whole_queue_and_own_keys_reach_the_handler(self):
        self.hold("queue")
        self.write([{"k": 8, "v": 1}], "anna")
        self.until_sql("SELECT COUNT(*) FROM message_deferred WHERE business_key = '(whole queue)'", 3)
        self.release("7:0:,7:2:,8:1:anna")

    def test_a_message_without_the_value_is_parked_and_can_be_replayed(self, **keys):
        self.use("payload.id", **keys)
        self.write([{"k": 1, "v": 1}, {"k": 2, "v": 1, "id": "x" * 256}, {"k": 3, "v": 1, "id": None},
                    {"k": 4, "v": 1, "id": "x" * 255}])
        daemon = self.start("relmq", "run")
        for reason in "is missing", "has more than 255 bytes", "is null":
            self.until(lambda: self.number("SELECT COUNT(*) FROM message_failure WHERE reason = %s",
                                           "the message has no key, and key_from payload.id " + reason))
        self.until(lambda: self.reported(lambda report: report["total"]["parked"]), 3)
        self.effects(1)
        self.stop(daemon)
        self.use("routing_key", **keys)
        self.start("relmq", "run")
        self.call("relmq", "parked", "replay", "--yes", "--out-of-order")  # they were parked in no order
        self.until_sql("SELECT COUNT(*) FROM effects WHERE own_key = 'changes'", 3)

    def calls(self, key_from):
        """The bodies that a service with `concurrency` has accepted. It fails the first call for row 3."""
        accepted, failures = [], [{"k": 3, "v": 1}]

        class Service(http.server.BaseHTTPRequestHandler):
            def do_POST(self):
                body = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
                fails = body in failures
                (failures.remove if fails else accepted.append)(body)
                self.send_response_only(500 if fails else 204)
                self.end_headers()

        self.use(key_from, concurrency=4, tiers=["1s"],
                 handler={"kind": "http", "url": self.http_server(Service).url})
        self.write(changes(100))
        self.start("relmq", "run")
        self.until(lambda: len(accepted), 200)
        return accepted

    def test_concurrent_calls_keep_each_key_in_order(self):
        self.assertEqual(sorted(self.calls("payload.k"), key=lambda body: body["k"]), changes(100))  # effects

    def test_concurrent_calls_keep_the_whole_queue_in_order(self):
        self.assertEqual(self.calls("queue"), changes(100))  # effects

    def fall_behind(self, statement, **keys):
        self.use("payload.k", [statement], **keys)
        self.configure(alerts={"growing_interval": "1s"})
        self.write(changes(15000))
        self.start("relmq", "run")

    def test_status_says_what_batches_would_gain(self):
        self.fall_behind("UPDATE effects SET v = 2 WHERE id = :payload.k")
        text = self.until(lambda: "batches: " in (text := self.status()) and text)
        self.assertRegex(text, r'"batch_max": 100 would make it roughly \d+ times as fast, or more; that is safe')

    def test_a_slow_handler_is_not_told_to_batch(self):
        self.fall_behind("DO SLEEP(0.1)")
        self.assertNotIn("batch_max", self.until(lambda: "bottleneck: " in (text := self.status()) and text))


class WithBroker(Stream, Case):
    def use(self, *arguments, **keys):
        super().use(*arguments, **keys)
        if "partitions" in keys and not self.sql("SELECT 1 FROM relmq_layout WHERE partitions > 1"):
            consumer = self.start("relmq-consumer")
            self.until_sql("SELECT partitions FROM relmq_layout", keys["partitions"])
            self.stop(consumer)

    def test_partitions_keep_each_key_in_order(self):
        self.use("payload.k", partitions=4)
        self.start("relmq-consumer")
        self.assertEqual(self.older_effects(changes(300)), 0)

    def test_partitions_keep_the_whole_queue_in_order(self):
        self.use("queue", partitions=4)
        self.older_effects(changes(100))
        self.assertEqual([{"k": k, "v": v} for k, v in self.rows("SELECT k, v FROM effects ORDER BY id")], changes(100))

    def test_partitions_park_a_message_without_the_value(self):
        self.test_a_message_without_the_value_is_parked_and_can_be_replayed(partitions=2)

    @gate
    def test_another_publisher_sends_a_compressed_body(self):
        body = base64.b64encode(gzip.compress(b'{"k": 5, "v": 1}')).decode()
        properties = {"content_encoding": "gzip", "correlation_id": "c", "headers": {"row": 17}}
        for source, key in ("payload.k", "5"), ("header.row", "17"), ("correlation_id", "c"):
            self.use(source, id_from="random")
            consumer = self.start("relmq-consumer")
            manage("POST", f"exchanges/{self.name}/amq.default/publish",
                   {"routing_key": "changes", "properties": properties, "payload": body, "payload_encoding": "base64"})
            self.until_sql("SELECT own_key FROM effects ORDER BY id DESC LIMIT 1", key)
            self.stop(consumer)


class WithoutBroker(Stream, Case):
    servers = ("mysql",)

    def prepare(self):
        self.without_broker()

    @gate  # not with a broker, whose late confirms can change the order of rows without a key
    def test_no_row_ends_in_its_older_state(self):
        super().test_no_row_ends_in_its_older_state()

    def test_a_relay_needs_no_entry_for_the_queue(self):
        self.use("payload.k", [STORE])
        self.write(changes(2000))
        self.start("relmq-publisher", config={"consumer": {"queues": []}})
        self.until_sql("SELECT COUNT(*), COUNT(DISTINCT business_key) FROM message_deferred", "4000 2000")
        self.start("relmq-consumer")
        self.effects(4000)
        self.assertEqual(self.number(OLDER), 0)  # effects

    def test_status_names_what_defeats_key_from(self):
        self.use("payload.k", on_retry="pass")
        self.start("relmq", "run")
        self.until(lambda: "order: in spite of key_from" in self.status("--all"))
        self.use("queue")
        self.until(lambda: "order: outbox rows can change places" in self.status("--all"))
        self.use("payload.k")
        self.assertNotIn("order:", self.status("--all"))
        self.start("relmq-publisher")
        self.until(lambda: "order: outbox rows can change places" in self.status("--all"))

    def test_a_consumer_records_key_from_again(self):
        self.use("payload.k")
        self.until_logged(self.start("relmq-consumer"), "consuming")
        self.sql("UPDATE relmq_layout SET key_from = NULL")
        self.until_sql("SELECT key_from FROM relmq_layout", "payload.k")

    def test_the_first_path_with_a_value_gives_the_key(self):
        self.use("payload.after.id, payload.before.id")
        self.write([{"k": 1, "v": 1, "before": {"id": 6}, "after": {"id": 7}},
                    {"k": 1, "v": 2, "before": {"id": 7}, "after": None}])
        self.start("relmq", "run")
        self.until_sql("SELECT v, own_key FROM effects ORDER BY id", "1 7\n2 7")
        for wrong in "payload.a,", "payload.a, queue", "payload,payload.a":
            self.config["consumer"]["queues"][0]["key_from"] = wrong
            self.call("relmq-consumer", "--check-config", status=2)

    def test_status_counts_rows_that_are_older_than_key_from(self):
        self.use("")
        self.write(changes(2))
        self.start("relmq-publisher")
        self.until_sql("SELECT COUNT(*) FROM message_deferred", 4)
        self.use("payload.k")
        self.write(changes(1))
        self.start("relmq-consumer")
        self.until_sql("SELECT COUNT(*) FROM effects WHERE own_key = CONCAT(k, '')", 6)
        self.until(lambda: "order: 4 of 6 messages came without a key" in self.status("--all"))

    @quick
    def test_try_and_check_config(self):
        self.use("payload.k")
        self.assertIn("key: 7\n", self.call("relmq", "try", "changes", '{"k": 7, "v": 1}'))
        self.assertIn("key_from payload.k is missing", self.call("relmq", "try", "changes", '{"v": 1}', status=4))
        for keys, text in ({"key_from": "random"}, "key_from must be"), ({"consumers": "all"}, '"key_from" is for'):
            config = {"consumer": {"queues": [self.config["consumer"]["queues"][0] | keys]}}
            self.assertIn(text, self.call("relmq-consumer", "--check-config", config=config, status=2))
