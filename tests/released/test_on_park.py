"""A message that the release has parked goes on holding its key, until today's command replays or drops it."""

import json

from .old_and_new import NEW, OLD, OldAndNew, WithoutBroker

CHANGE = {"sql": "INSERT INTO effects (msg_id) SELECT :msg_id FROM gates WHERE name = :payload.gate",
          "changes": "required"}
EFFECTS = "SELECT GROUP_CONCAT(msg_id ORDER BY seq) FROM effects WHERE msg_id LIKE 'a%'"


class OnPark(OldAndNew):
    def hold_and_upgrade(self):
        self.sql("CREATE TABLE effects (seq SERIAL, msg_id VARCHAR(9)); CREATE TABLE gates (name VARCHAR(9));"
                 "INSERT INTO gates VALUES ('open')")

        queue = {"queue": "work", "on_park": "hold_key", "handler": {"kind": "sql", "statements": [CHANGE]}}
        self.configure(consumer={"queues": [queue]})
        self.install()
        running = self.daemons(OLD)
        for msg_id, gate in ("a1", "open"), ("a2", "late"), ("a3", "open"):
            self.write(msg_id, gate)
        self.until_sql("SELECT COUNT(*), COUNT(parked_id) FROM message_deferred", "2 1")
        self.stop(*running)
        self.sql("INSERT INTO gates VALUES ('late')")

        self.upgrade()
        self.daemons(NEW)
        self.write("a4")
        self.write("b1")
        self.until_sql("SELECT COUNT(*) FROM effects WHERE msg_id = 'b1'", 1)
        self.until_sql("SELECT GROUP_CONCAT(msg_id ORDER BY position) FROM message_deferred", "a2,a3,a4")
        self.assertEqual(self.sql(EFFECTS), "a1")

    def write(self, msg_id, gate="open"):
        self.send("work", msg_id, json.dumps({"gate": gate}), key=msg_id[0])

    def test_a_replay_keeps_the_order(self):
        self.hold_and_upgrade()
        self.call("relmq", "parked", "replay", "--yes")
        self.until_sql(EFFECTS, "a1,a2,a3,a4")

    def test_a_drop_lets_the_key_go_on(self):
        self.hold_and_upgrade()
        self.call("relmq", "parked", "drop", "a2", "--yes", "1")
        self.until_sql(EFFECTS, "a1,a3,a4")


class OnParkWithoutBroker(WithoutBroker, OnPark):
    pass
