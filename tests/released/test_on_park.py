"""A parked message holds its key, while a consumer or a command of the release runs beside today's."""

import json

from .old_and_new import NEW, OLD, OldAndNew

CHANGE = {"sql": "INSERT INTO effects (msg_id) SELECT :msg_id FROM gates WHERE name = :payload.gate",
          "changes": "required"}
EFFECTS = "SELECT GROUP_CONCAT(msg_id ORDER BY seq) FROM effects WHERE msg_id LIKE 'a%'"


class OnPark(OldAndNew):
    def prepare(self):
        super().prepare()
        if "rabbitmq" not in self.servers:
            self.without_broker()
        self.sql("CREATE TABLE effects (seq SERIAL, msg_id VARCHAR(9)); CREATE TABLE gates (name VARCHAR(9));"
                 "INSERT INTO gates VALUES ('open')")

        queue = {"queue": "work", "handler": {"kind": "sql", "statements": [CHANGE]}}
        self.with_key = {"consumer": {"queues": [queue | {"on_park": "hold_key"}]}}
        self.configure(defaults="0.6", consumer={"queues": [queue]})
        self.set_up(NEW)
        self.start(OLD / "relmq-publisher")

        consumer = self.new_consumer()
        for msg_id, gate in ("a1", "open"), ("a2", "late"), ("a3", "open"):
            self.write(msg_id, gate)
        self.until_sql("SELECT COUNT(*), COUNT(parked_id) FROM message_deferred", "2 1")
        self.stop(consumer)
        self.sql("INSERT INTO gates VALUES ('late')")

    def new_consumer(self):
        return self.start(NEW / "relmq-consumer", config=self.with_key, fail="scheduler.wake_ms=200")

    def write(self, msg_id, gate="open"):
        self.send("work", msg_id, json.dumps({"gate": gate}), key=msg_id[0])

    def keeps_waiting(self):
        """Starts the release's consumer, which looks for stalled lists at its start."""
        self.start(OLD / "relmq-consumer")
        self.write("a4")
        self.write("b1")
        self.until_sql("SELECT COUNT(*) FROM effects WHERE msg_id = 'b1'", 1)
        self.until_sql("SELECT GROUP_CONCAT(msg_id ORDER BY position) FROM message_deferred", "a2,a3,a4")
        self.assertEqual(self.sql(EFFECTS), "a1")

    def test_the_releases_consumer_waits_for_a_replay(self):
        self.keeps_waiting()
        self.assertIn("a2", self.call(OLD / "relmq", "parked", "list"))
        self.call(NEW / "relmq", "parked", "replay", "--yes")
        self.until_sql(EFFECTS, "a1,a2,a3,a4")

    def test_the_releases_consumer_waits_for_a_drop(self):
        self.keeps_waiting()
        self.call(NEW / "relmq", "parked", "drop", "a2", "--yes", "1")
        self.until_sql(EFFECTS, "a1,a3,a4")

    def test_the_releases_replay_keeps_the_order(self):
        self.call(OLD / "relmq", "parked", "replay", "--yes")
        self.new_consumer()
        self.until_sql(EFFECTS, "a1,a2,a3")

    def test_the_releases_drop_lets_the_key_go_on(self):
        self.call(OLD / "relmq", "parked", "drop", "a2", "--yes", "1")
        self.new_consumer()
        self.until_sql(EFFECTS, "a1,a3")

    def test_a_key_that_the_releases_drop_has_left_held_is_a_problem(self):
        self.keeps_waiting()
        self.call(OLD / "relmq", "parked", "drop", "a2", "--yes", "1")
        self.sql("UPDATE message_deferred SET created_at = created_at - INTERVAL 1 DAY")
        self.assertRegex(self.call(NEW / "relmq", "status", "--problems", status=1),
                         "key a waits for message a2 .it is no longer parked")

    def test_a_message_that_is_sent_anew_after_the_releases_drop_runs(self):
        self.start(OLD / "relmq-consumer")
        self.call(OLD / "relmq", "parked", "drop", "a2", "--yes", "1")
        self.write("a2", "late")
        self.until_sql("SELECT copies FROM message_deferred WHERE msg_id = 'a2'", 1)

        self.new_consumer()
        self.until_sql(EFFECTS, "a1,a2,a3")


class OnParkWithoutBroker(OnPark):
    servers = ("mysql",)
