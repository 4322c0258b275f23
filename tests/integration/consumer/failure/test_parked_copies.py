"""However a message was parked, a copy of it is dropped. Its replay runs once, and so does a copy after its drop."""

import json

from tests.integration.admin.develop.trying.desk import Desk, sql_queue
from tests.rig import manage

IDS = [f"m{n}" for n in range(10)]
STATEMENTS = ("INSERT INTO gate VALUES (1)", "DELETE FROM gate", "INSERT INTO effects (msg_id) VALUES (:msg_id)")


class Parked(Desk):
    """The handler fails while `gate` has its row."""

    def setUp(self):
        super().setUp()
        self.configure(consumer={"report_interval": "100ms", "workers": 1})
        self.sql("CREATE TABLE effects (id SERIAL, msg_id VARCHAR(40)); CREATE TABLE gate (id INT PRIMARY KEY)")
        self.sql("INSERT INTO gate VALUES (1)")
        self.queue, self.others = "job", 0

    def use(self, *queues, **keys):
        self.set_up(*(sql_queue(queue, *STATEMENTS, **keys) for queue in queues or ["job"]), tiers=("1h",))

    def write(self, ids, key="key"):
        self.sql("INSERT INTO message_outbox (msg_id, routing_key, business_key, payload) VALUES " +
                 ",".join(f"('{each}', '{self.queue}', '{key}', '{{}}')" for each in ids))

    def effects(self):
        return self.sql("SELECT msg_id FROM effects WHERE msg_id LIKE 'm%' ORDER BY 1").split()

    def send_again(self, ids):
        """Another message goes before each, so that the queue is busy, and one comes last."""
        for msg_id in [None, *ids, None]:
            self.others += 1
            self.write([f"other{self.others}"] + [msg_id] * (msg_id is not None))
            self.until_sql(f"SELECT COUNT(*) FROM effects WHERE msg_id = 'other{self.others}'", 1)

    def copies_are_dropped(self, ids=IDS):
        self.sql("DELETE FROM gate")
        self.send_again(ids)
        self.assertEqual(self.effects(), [])

    def replay_and_drop(self, *options):
        self.relmq("parked", "replay", *IDS[:5], "--yes", "--out-of-order", *options)  # behind the others
        self.until(self.effects, IDS[:5])
        self.relmq("parked", "drop", "--all", "--yes", "5", "--save", "rest.jsonl")
        self.assertEqual(self.sql("SELECT state, COUNT(*) FROM message_failure WHERE msg_id >= 'm5' GROUP BY 1"), "5 5")
        self.send_again(IDS)
        self.assertEqual(self.effects(), IDS)

    def park_waiting(self, *queues, **keys):
        self.use(*queues, **keys)
        self.start("relmq-publisher")
        self.consumer = self.start("relmq-consumer")
        self.write(IDS)
        self.until(lambda: self.relmq("waiting", "list", "--json").count('"state":"retrying"'), 10 if keys else 1)
        self.until(lambda: len(self.relmq("waiting", "list", "--json").splitlines()), 10)
        self.until(lambda: self.relmq("waiting", "park", "--all", "--yes", status=(0, 1))
                   and self.number("SELECT COUNT(*) FROM message_parked"), 10)

    def restart_consumer(self):
        self.stop(self.consumer)
        self.consumer = self.start("relmq-consumer")


class WithoutBroker(Parked):
    def test_messages_behind_a_held_key(self):
        self.park_waiting()
        self.assertEqual([event["event"] for event in json.loads(self.relmq("trace", "m1", "--json"))["events"]
                          if event["event"] in ("failed", "parked")], ["parked"])
        self.copies_are_dropped()
        self.replay_and_drop()

    def test_retries_that_another_process_has_tried(self):
        self.park_waiting(on_retry="pass")
        self.restart_consumer()
        self.copies_are_dropped()
        self.replay_and_drop()

    def test_imported_messages_that_no_table_knows(self):
        self.park_waiting()
        self.relmq("parked", "drop", "--all", "--yes", "10", "--save", "all.jsonl")
        self.sql("DELETE FROM message_failure")
        self.relmq("parked", "import", "all.jsonl", "--yes")
        self.sql("UPDATE message_failure SET state_at = state_at - INTERVAL 1 MINUTE")
        self.restart_consumer()
        self.copies_are_dropped()
        self.replay_and_drop()

    def test_messages_of_a_retired_queue(self):
        self.park_waiting("job", "heir")
        self.stop(self.consumer)
        self.use("heir")
        self.until(lambda: "moved 10" in self.relmq("queue", "retire", "job", "--to", "heir", "--yes", status=(0, 1)))
        self.queue = "heir"
        self.start("relmq-consumer")
        self.copies_are_dropped()
        self.replay_and_drop()

    def test_more_parked_messages_than_a_consumer_lists(self):
        self.park_waiting()
        self.sql("INSERT INTO message_failure (consumer, msg_id, queue, state, state_at) VALUES " +
                 ",".join(f"('job', 'a{n}', 'job', 2, NOW() - INTERVAL 1 HOUR)" for n in range(2100)))
        self.restart_consumer()
        self.copies_are_dropped()


class WithBroker(WithoutBroker):
    servers = ("mysql", "rabbitmq")

    def park_as_the_broker_does(self):
        self.use()
        for msg_id in IDS:
            manage("POST", f"exchanges/{self.name}/amq.default/publish",
                   {"routing_key": "job.parked", "payload": "{}", "payload_encoding": "string",
                    "properties": {"message_id": msg_id, "headers": {"x-relmq-created-us": 1}}})

    def test_what_the_broker_has_parked_is_known_as_dropped_after_a_kill(self):
        self.park_as_the_broker_does()
        self.relmq("parked", "drop", "--all", "--yes", "10", fail="dlx.saved=kill", status=-9)
        self.assertEqual(self.sql("SELECT state, failures, COUNT(*) FROM message_failure GROUP BY 1, 2"), "5 0 10")

    def test_what_the_broker_has_parked_once_it_is_in_the_table(self):
        self.park_as_the_broker_does()
        self.start("relmq", "parked", "watch")
        self.until_sql("SELECT COUNT(*) FROM message_parked", 10)
        self.start("relmq-publisher")
        self.start("relmq-consumer")
        self.copies_are_dropped()
        self.replay_and_drop("--force")  # they claim to be older than the inbox

    def test_rows_in_the_table_do_not_make_the_parking_queue_look_purged(self):
        self.park_waiting()
        self.use(on_retry="hold_key", max_attempts=1)
        self.restart_consumer()
        self.write(["m10"])
        self.until(lambda: json.loads(self.relmq("status", "--json"))["queues"][0]["parked"], 1)
        self.sql("UPDATE message_failure SET state_at = state_at - INTERVAL 1 MINUTE")
        self.copies_are_dropped(["m10", "m1"])
