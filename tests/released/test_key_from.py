"""Today's programs find the same key by `key_from`, so they keep the order of what the release has stored."""

import json

from .old_and_new import NEW, OLD, RECOMMENDED, OldAndNew, WithoutBroker

STORE = "INSERT INTO effects (business_key, version) VALUES (:business_key, :payload.version)"
EFFECTS = "SELECT GROUP_CONCAT(IFNULL(business_key, ''), ':', version ORDER BY id) FROM effects"
HELD = "SELECT business_key, COUNT(*), SUM(attempts > 0) FROM message_deferred GROUP BY 1"
NO_QUEUES = {"consumer": {"queues": []}}


class KeyFrom(OldAndNew):
    def use(self, key_from):
        """A message with version 0 fails until that number is in the table `versions`."""
        self.sql("CREATE TABLE versions (version INT PRIMARY KEY); INSERT INTO versions VALUES (1), (2), (3);"
                 "CREATE TABLE effects (id SERIAL PRIMARY KEY, business_key VARCHAR(20), version INT,"
                 " FOREIGN KEY (version) REFERENCES versions (version))")
        queue = {"queue": "work", "key_from": key_from, "tiers": ["200ms"], "max_attempts": 1000, "on_error": "attempt",
                 "handler": {"kind": "sql", "statements": [STORE]}}
        self.configure(defaults=RECOMMENDED, consumer={"queues": [queue]})
        self.install()

    def write(self, **body):
        self.sql("INSERT INTO message_outbox (routing_key, payload) VALUES ('work', %s)", json.dumps(body))

    def relay(self, programs):
        """The relay's file names no queue. Without a broker, it must read `key_from` from the database."""
        return self.start(programs / "relmq-publisher", config=NO_QUEUES)

    def hold(self, key_from, held_key):
        """Leaves three changes of row 7 behind a retry. Today's programs have added the last one."""
        self.use(key_from)
        running = [self.relay(OLD), self.start(OLD / "relmq-consumer")]
        self.write(row=7, version=0)
        self.write(row=7, version=1)
        self.until_sql("SELECT COUNT(*), SUM(attempts > 0) FROM message_deferred", "2 1")
        self.stop(*running)

        self.upgrade()
        self.relay(NEW)
        self.start(NEW / "relmq-consumer")
        self.write(row=7, version=2)
        self.until_sql(HELD, f"{held_key} 3 1")

    def test_today_keeps_the_order_of_a_key_that_the_release_holds(self):
        """No message has the first of the two paths, so the second gives the key."""
        self.hold("payload.id,payload.row", "7")
        self.write(row=8, version=3)
        self.until_sql(EFFECTS, "8:3")

        self.sql("INSERT INTO versions VALUES (0)")
        self.until_sql(EFFECTS, "8:3,7:0,7:1,7:2")

    def test_today_keeps_the_order_of_a_queue_that_the_release_holds(self):
        self.hold("queue", "(whole queue)")
        self.write(row=8, version=3)
        self.until_sql(HELD, "(whole queue) 4 1")

        self.sql("INSERT INTO versions VALUES (0)")
        self.until_sql(EFFECTS, ":0,:1,:2,:3")

    def test_a_message_that_the_release_has_parked_keeps_its_key(self):
        self.use("payload.row")
        running = self.daemons(OLD)
        self.sql("INSERT INTO message_outbox (routing_key, msg_id, payload) VALUES ('work', 'a', %s)",
                 '{"row": 7}')  # is parked, because it has no version
        self.until(self.parked, 1)
        self.stop(*running)

        self.upgrade()
        (self.folder / "body").write_text('{"version": 1}')
        self.call(NEW / "relmq", "parked", "replay", "--yes", "--edit", "body", "--key", "7", "a")
        self.daemons(NEW)
        self.until_sql(EFFECTS, "7:1")


class KeyFromWithoutBroker(WithoutBroker, KeyFrom):
    pass
