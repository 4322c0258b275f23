"""The relay deletes or marks a row only when its message has arrived, whichever statement fails. Without a broker, the
messages arrive in message_deferred."""

import time

from tests.integration.interceptor import after, cut, error, intercept
from tests.rig import Case, manage, quick

QUEUES = {"queues": [{"queue": "orders", "handler": {"kind": "sql", "statements": ["DO 1"]}}]}
ABCD = list("abcd")
DELETE = "^DELETE o FROM"
DEADLOCK = error(1213, "40001")


class Relay(Case):
    servers = ("mysql",)
    shared = True

    def prepare(self):
        self.configure(broker="none", publisher={"retry_delays": ["100ms"]})
        self.call("relmq", "setup", config={"consumer": QUEUES})

    def setUp(self):
        super().setUp()
        self.keep_session()
        self.sql("DELETE FROM message_outbox; DELETE FROM message_deferred")
        self.proxy = intercept(self, "mysql")

    def write(self, ids=ABCD):
        self.sql("INSERT INTO message_outbox (msg_id, routing_key, business_key, payload) VALUES "
                 + ",".join(f"('{i}', 'orders', 'k', '{i}')" for i in ids))

    def relay(self, **publisher):
        return self.start("relmq-publisher", config={"publisher": publisher})

    def arrived(self):
        """Empties the lists. A message that has arrived twice has a plus behind it."""
        return self.sql("SELECT CONCAT(payload, REPEAT('+', copies)) FROM message_deferred ORDER BY position;"
                        "DELETE FROM message_deferred").split()

    def drain(self, relay):
        self.until(self.proxy.used_up)
        self.until_sql("SELECT COUNT(*) FROM message_outbox", 0)
        self.stop(relay)

    def test_each_row_arrives_once_and_in_order(self):
        for patterns in (["FROM relmq_broker"], ["^INSERT INTO outbox_relay"],
                         ["^SELECT owner FROM outbox_relay"], ["^SELECT shard, epoch"],
                         ["^UPDATE outbox_lease SET owner = '[^']"], ["SELECT e.i FROM"],
                         ["^START TRANSACTION$"],
                         ["INSERT INTO message_deferred"], [DELETE, "^SELECT o.id FROM(?!.*FOR UPDATE)", DELETE]):
            with self.subTest(patterns):
                self.write()
                for pattern in patterns:
                    self.proxy.at(pattern, DEADLOCK)
                self.drain(self.relay())
                self.assertEqual(self.arrived(), ABCD)

    def test_a_conflict_does_not_skip_the_check_of_the_schema(self):
        self.sql("INSERT INTO relmq_schema (version) VALUES (99)")
        self.addCleanup(self.sql, "DELETE FROM relmq_schema WHERE version = 99")
        self.write()
        self.proxy.at("FROM relmq_schema", error(1205, "HY000"))
        self.assertRegex(self.call("relmq-publisher", status=1), r"(?s)1205.*version 99")
        self.assertEqual(self.arrived(), [])

    def test_a_failed_append_settles_nothing(self):
        self.write()
        self.proxy.at("SELECT e.i FROM", error())
        self.proxy.at("^SET NAMES", error())
        self.proxy.at("SELECT @@max_allowed_packet", cut)
        self.proxy.at("INSERT INTO message_deferred", error(), nth=2)
        self.drain(self.relay())
        self.assertEqual(self.arrived(), ABCD)

    def test_a_row_stays_if_a_failover_has_lost_its_append(self):
        self.write("a")
        self.proxy.at(DELETE, lambda link: (self.database.sql("DELETE FROM message_deferred"), cut(link))[1])
        self.drain(self.relay())
        self.assertEqual(self.arrived(), ["a"])

    def test_a_duplicate_key_that_stays_or_ends_the_session_settles_nothing(self):
        duplicate = error(1062, "23000")
        self.write("a")
        self.proxy.at("INSERT INTO message_deferred", duplicate, times=3)
        self.proxy.at("INSERT INTO message_deferred", duplicate)
        self.proxy.at("^ROLLBACK", cut)
        self.drain(self.relay())
        self.assertEqual(self.arrived(), ["a"])

    @quick
    def test_the_relay_pauses_between_deadlocks(self):
        """From the sixth deadlock in a row, each pause is at least 25 ms."""
        tries = []

        def deadlock(link):
            tries.append(time.monotonic())
            return DEADLOCK(link)

        for pattern in DELETE, "^INSERT INTO outbox_relay":
            with self.subTest(pattern):
                tries.clear()
                self.write("a")
                self.proxy.at(pattern, deadlock, times=20)
                self.drain(self.relay())
                self.assertEqual(self.arrived(), ["a"])
                self.assertGreater(tries[-1] - tries[0], 0.3)

    def test_no_lease_is_released_after_the_last_settling_has_failed(self):
        """A deadlock keeps the session open."""
        self.addCleanup(self.sql, "UPDATE outbox_lease SET owner = ''; DELETE FROM outbox_relay")
        self.write("a")
        self.proxy.at(DELETE, DEADLOCK, times=1000)
        relay = self.relay(shutdown_timeout="1s")
        self.until_logged(relay, "error 1213")
        relay.terminate()
        self.ends(relay, 1)
        self.assertEqual(self.sql("SELECT msg_id FROM message_outbox"), "a")
        self.assertEqual(self.number("SELECT COUNT(*) FROM outbox_lease WHERE owner = ''"), 0)

    def test_rows_that_are_not_settled_at_the_end_go_again_and_join_their_copies(self):
        self.write("a")
        self.proxy.at(DELETE, error(), times=1000)
        relay = self.relay(shutdown_timeout="1s")
        self.until_logged(relay, "error 1105")
        relay.terminate()
        self.ends(relay, 1)
        self.assertIn("1 rows were not settled", relay.log())
        self.proxy.forget()
        self.proxy.at("SELECT e.i, d.position", error())
        self.drain(self.relay())
        self.assertEqual(self.arrived(), ["a+"])

    def test_rows_behind_a_refused_one_wait_also_if_they_are_in_a_later_append(self):
        self.test_rows_behind_a_refused_one_are_neither_appended_nor_charged(rate_limit=5)

    def test_rows_behind_a_refused_one_are_neither_appended_nor_charged(self, **publisher):
        """The queue is gone just for the append that has the rest of the key."""
        def rename(old, new):
            return after(lambda: self.database.sql("UPDATE relmq_layout SET queue = %s WHERE queue = %s", new, old))

        self.write()
        self.proxy.at("^START TRANSACTION.*relmq_layout", rename("orders", "away"), nth=2)
        self.proxy.at("^START TRANSACTION.*relmq_layout", rename("away", "orders"))
        relay = self.relay(keep_sent=True, **publisher)
        self.until_sql("SELECT COUNT(*) FROM message_deferred", 4)
        self.stop(relay)
        self.assertEqual(self.sql("SELECT retry_count FROM message_outbox ORDER BY id").split(), list("0100"))
        self.assertEqual(self.arrived(), ABCD)

    def test_only_a_row_that_is_not_mandatory_may_find_no_queue(self):
        self.sql("""INSERT INTO message_outbox (msg_id, routing_key, payload, properties)
                    VALUES ('optional', 'nowhere', '', '{"mandatory": false}'), ('kept', 'nowhere', '', NULL),
                           ('unclear', 'orders', '', '{"mandatory": "no"}')""")
        relay = self.relay()
        self.until_sql("SELECT msg_id, retry_count > 0 FROM message_outbox ORDER BY id", "kept 1\nunclear 1")
        self.stop(relay)
        self.assertEqual(self.arrived(), [])

    def test_a_row_that_only_its_cc_routes_has_arrived(self):
        self.sql("""INSERT INTO message_outbox (routing_key, payload, headers)
                    VALUES ('nowhere', 'a', '{"CC": ["orders"]}')""")
        self.drain(self.relay())
        self.assertEqual(self.arrived(), ["a"])

    @quick
    def test_a_relay_that_cannot_read_the_choice_of_the_broker_sends_nothing(self):
        self.write()
        self.proxy.at("FROM relmq_broker", error(1142, "42000"), times=1000)
        self.assertIn("needs the table relmq_broker", self.call("relmq-publisher", status=2))
        self.assertEqual((self.number("SELECT COUNT(*) FROM message_outbox"), self.arrived()), (4, []))

    def test_the_purge_leaves_a_row_that_is_to_be_sent_again(self):
        """Three attempts of the purge fail. In the fourth, an operator resets the row just before it is locked."""
        lock = "o.updated_at < .* FOR UPDATE SKIP LOCKED"
        self.write("a")
        self.proxy.at("^SELECT id, updated_at <", error())
        self.proxy.at("^START TRANSACTION$", error())
        self.proxy.at(lock, error())
        self.proxy.at(lock, after(lambda: self.database.sql("UPDATE message_outbox SET status = 0")))
        self.drain(self.relay(keep_sent=True, sent_retention="1s"))
        self.assertEqual(self.arrived(), ["a+"])

    def adopt(self, rows):
        self.sql("CREATE TABLE events (id BIGINT AUTO_INCREMENT PRIMARY KEY, biz_id VARCHAR(64) NOT NULL,"
                 " payload TEXT NOT NULL, sent_at DATETIME(6))")
        self.addCleanup(self.sql, "DELETE FROM relmq_adoption; DROP TABLE events")
        self.call("relmq", "adopt", f"{self.name}.events", "--by", "reading", "--queue", "orders", "--wait", "200ms",
                  "--map", "msg_id=id", "--yes", config={"consumer": QUEUES})
        self.sql(f"INSERT INTO events (biz_id, payload) VALUES {rows}")

    def test_an_adopted_row_is_marked_only_together_with_its_copy(self):
        self.adopt("('k', 'a')")
        for pattern in (r"CHARSET\(", "^SELECT 1 FROM relmq_adoption WHERE id", "^INSERT INTO message_outbox",
                        "^SELECT 1 FROM JSON_TABLE"):
            self.proxy.at(pattern, error())
        self.proxy.at("^INSERT INTO message_outbox", DEADLOCK)
        self.proxy.at("^INSERT INTO message_outbox", cut)
        relay = self.relay()
        self.until_sql("SELECT COUNT(sent_at) FROM events", 1)
        self.drain(relay)
        self.assertEqual(self.arrived(), ["a"])

    def test_an_adopted_row_is_not_copied_without_a_transaction(self):
        readers = []

        def refuse_the_reader(link):
            if link in readers:
                return error()(link)
            self.proxy.at("^START TRANSACTION$", refuse_the_reader)
            return True

        self.adopt("('k', 'a')")
        self.proxy.at(r"CHARSET\(", lambda link: readers.append(link) or True)
        self.proxy.at("^START TRANSACTION$", refuse_the_reader)
        relay = self.relay()
        self.until_logged(relay, "error 1105")
        self.until_sql("SELECT COUNT(sent_at) FROM events", 1)
        self.drain(relay)
        self.assertEqual(self.arrived(), ["a"])

    @quick
    def test_a_batch_marks_no_adopted_row_of_a_locked_key(self):
        self.adopt("('k', 'a'), ('other', 'b'), ('k', 'c')")
        application = self.session(autocommit=False)
        application.sql("SELECT 1 FROM events WHERE id = 1 FOR UPDATE")
        relay = self.relay()
        self.until_sql("SELECT payload FROM events WHERE sent_at IS NOT NULL", "b")
        self.until_sql("SELECT payload FROM message_deferred", "b")
        application.commit()
        self.until_sql("SELECT COUNT(sent_at) FROM events", 3)
        self.drain(relay)
        self.assertEqual(self.arrived(), list("bac"))


class ChangeOver(Case):
    @quick
    def test_a_relay_takes_no_shard_before_it_has_reached_rabbitmq_and_recorded_that(self):
        state = "SELECT broker FROM relmq_broker; SELECT COUNT(*) FROM outbox_lease WHERE owner <> ''"
        self.call("relmq", "setup", config={"broker": "none", "consumer": QUEUES})
        readable = [queue | {"consumers": "all"} for queue in QUEUES["queues"]]  # basic.get needs that
        self.call("relmq", "setup", config={"consumer": QUEUES | {"queues": readable}})
        self.sql("INSERT INTO message_outbox (routing_key, payload) VALUES ('orders', 'a')")
        proxy, seen = intercept(self, "mysql"), []
        proxy.at("^COMMIT", after(lambda: seen.append(self.sql(state))), times=2)
        cut_off = self.start("relmq-publisher", config={"rabbitmq": {"port": self.dead_port}})
        self.until(lambda: seen, ["none\n0"] * 2)
        self.stop(cut_off)

        proxy.at("FROM relmq_broker .*SHARE", DEADLOCK)
        proxy.at("^INSERT INTO relmq_broker", error())
        proxy.at("^INSERT INTO relmq_broker", after(lambda: seen.append(self.sql(state))))
        relay = self.start("relmq-publisher")
        self.until_sql(f"{state}; SELECT COUNT(*) FROM message_outbox", "rabbitmq\n16\n0")
        self.stop(relay)
        self.assertEqual(seen, ["none\n0"] * 3)
        taken = manage("POST", f"queues/{self.name}/orders/get",
                       {"count": 9, "ackmode": "ack_requeue_false", "encoding": "auto"})
        self.assertEqual([message["payload"] for message in taken], ["a"])
