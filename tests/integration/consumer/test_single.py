"""A message that runs by itself: its round trips and statements, and what happens when the opening of its transaction
fails."""

import http.server
import json

from tests.integration.interceptor import Recorder, cost, cut, error, intercept
from tests.rig import BUILD, Case, gate, quick

UPDATE = "UPDATE totals SET n = n + :payload.n"
INSERT = "INSERT INTO effects (id, n) VALUES (:msg_id, :payload.n)"
CLAIM, GUARD = "INSERT INTO message_inbox", "SELECT ~0"


class Single(Case):
    def use(self, *statements, **keys):
        """A row of `runs` that is rolled back leaves a gap in `seq`."""
        self.sql("CREATE TABLE effects (seq SERIAL, id VARCHAR(20), n INT CHECK (n > 0));"
                 "CREATE TABLE runs (seq SERIAL, id VARCHAR(20));"
                 "CREATE TABLE totals (id INT PRIMARY KEY, n INT); INSERT INTO totals VALUES (1, 0)")
        queue = {"queue": "orders", "tiers": ["1h"], "on_error": "attempt",
                 "handler": {"kind": "sql", "statements": statements}, **keys}
        self.configure(consumer={"workers": 1, "queues": [queue]})
        self.call("relmq", "setup")
        self.start("relmq-publisher")

    def send(self, *messages):
        """Each message is its id, key and payload."""
        self.sql("INSERT INTO message_outbox (routing_key, msg_id, business_key, payload) VALUES " +
                 ", ".join(f"('orders', '{name}', '{key}', '{json.dumps(body)}')" for name, key, body in messages))
        self.until_sql("SELECT COUNT(*) FROM message_outbox", "0")

    def effects_are(self, ids):
        self.until_sql("SELECT GROUP_CONCAT(id ORDER BY seq) FROM effects", ids)


class Costs(Single):
    def record(self):
        proxy = self.enterContext(Recorder(self.config["mysql"]["port"]))
        self.start("relmq-consumer", config={"mysql": {"port": proxy.port}})
        return proxy

    def cheapest(self, proxy, having=CLAIM, claim=CLAIM):
        """What the worker sends from one claim to the next. Timers add requests to some of these cycles."""
        worker = next(link for link, text in proxy.sent[:] if CLAIM in text)
        sent = [text for link, text in proxy.sent[:] if link is worker]
        at = [i for i, text in enumerate(sent) if claim in text]
        return min((sent[a:b] for a, b in zip(at, at[1:]) if having in sent[a]), key=cost)

    @quick
    def test_a_message_takes_two_round_trips(self):
        self.use(UPDATE, INSERT)
        self.send(*((n, n, {"n": 1}) for n in range(40)))
        proxy = self.record()
        self.until_sql("SELECT n FROM totals", "40")
        self.assertEqual(cost(self.cheapest(proxy)), (2, 5))
        self.send(("bad", "held", {"n": 0}))
        self.until_sql("SELECT COUNT(*) FROM message_deferred", "1")
        proxy.sent.clear()
        self.send(*((n, n, {"n": 1}) for n in range(40, 80)))
        self.until_sql("SELECT n FROM totals", "80")
        self.assertEqual(cost(self.cheapest(proxy)), (2, 6), "beside a held key, each message asks for its own")

    @gate
    def test_an_http_call(self):
        class Service(http.server.BaseHTTPRequestHandler):
            def do_POST(self):
                self.rfile.read(int(self.headers["Content-Length"]))
                self.send_response_only(204)
                self.end_headers()

        self.use(handler={"kind": "http", "url": self.http_server(Service).url})
        self.send(*((n, "k", {}) for n in range(40)))
        proxy = self.record()
        self.until_sql("SELECT COUNT(*) FROM message_inbox WHERE state = 1", "40")
        self.assertEqual(cost(self.cheapest(proxy, claim="lease_until) VALUES")), (3, 3))

    @gate
    def test_ten_lines_share_one_insert(self):
        self.use(UPDATE, {"for_each": "payload.lines", "sql": "INSERT INTO effects (id, n) VALUES (:msg_id, :item)"})
        self.send(*((n, n, {"n": 1, "lines": [*range(1, 11)]}) for n in range(40)))
        proxy = self.record()
        self.until_sql("SELECT COUNT(*), SUM(n) FROM effects", "400 2200")
        self.assertEqual(cost(self.cheapest(proxy)), (2, 5))
        self.assertEqual(self.cheapest(proxy)[0].count("INSERT INTO effects"), 1)

    @gate
    def test_a_retry_needs_a_reset_only_on_mysql(self):
        self.use(UPDATE, "INSERT INTO effects (n) VALUES (:attempt DIV 3)", tiers=["10ms"])
        self.send(*((n, n, {"n": 1}) for n in range(20)))
        proxy = self.record()
        self.until_sql("SELECT n FROM totals", "20")
        expected = (2, 9) if "MariaDB" in self.sql("SELECT VERSION()") else (4, 12)  # the reset itself is no statement
        self.assertEqual(cost(self.cheapest(proxy, having="2 DIV 3")), expected)

    @gate
    def test_a_variable_of_an_unknown_trigger_does_not_outlast_a_failure(self):
        """Many failures, because a timer's statement can cause a reset too."""
        self.use(UPDATE, "INSERT INTO effects (id, n) VALUES (@left, :payload.n)")
        self.start("relmq-consumer")
        self.send(("first", "k", {"n": 1}))
        self.until_sql("SELECT n FROM totals", "1")
        self.sql("CREATE TRIGGER late BEFORE INSERT ON effects FOR EACH ROW"
                 " SELECT 'left' INTO @left FROM DUAL WHERE NEW.n = 0")
        self.send(*((n, n, {"n": n % 2}) for n in range(20)))
        self.until_sql("SELECT COUNT(*) FROM effects", "11")
        self.assertEqual(self.number("SELECT COUNT(id) FROM effects"), 0)


class SelfContained(Single):
    """A handler that reaches only InnoDB tables without triggers needs neither SHOW WARNINGS nor RELEASE_ALL_LOCKS()
    for each message. These tests have the handlers that need them, and what happens when one begins to."""

    LOCK = "GET_LOCK(DATABASE(), 0)"

    def warm_up(self):
        consumer = self.start("relmq-consumer")
        self.send(*((f"w{n}", "k", {"n": 1, "text": "1"}) for n in range(3)))
        self.until_sql("SELECT COUNT(*) FROM effects", "3")
        return consumer

    @gate
    def test_the_first_truncated_value_is_refused(self):
        self.use("UPDATE IGNORE totals SET n = n + CONCAT(:payload.text::text)", INSERT)
        self.warm_up()
        self.send(("cut", "k", {"n": 1, "text": "5 apples"}), ("last", "k", {"n": 1, "text": "1"}))

        self.effects_are("w0,w1,w2,last")
        self.assertEqual(self.number("SELECT n FROM totals"), 4)
        self.until(lambda: "the server changed a value" in self.capture("relmq", "parked", "list").stdout)

    @gate
    def test_a_harmless_warning_repeats_one_message_and_costs_no_attempt(self):
        self.use("INSERT IGNORE INTO totals VALUES (CRC32(:msg_id) >> 1 DIV :payload.n, 0)", INSERT, max_attempts=1)
        self.warm_up()
        self.sql("INSERT INTO totals VALUES (CRC32('a') >> 1, 0), (CRC32('b') >> 1, 0)")
        self.send(("a", "k", {"n": 1}), ("b", "k", {"n": 1}))

        self.until_sql("SELECT GROUP_CONCAT(seq, id ORDER BY seq) FROM effects WHERE seq > 3", "5a,6b")
        self.assertEqual(self.number("SELECT COUNT(*) FROM message_failure"), 0)

    @gate
    def test_each_commit_frees_the_locks_of_a_handler_that_may_take_one(self):
        self.use(UPDATE, INSERT)
        self.sql(f"CREATE TABLE watched (n INT); CREATE VIEW shown AS SELECT {self.LOCK} AS n;"
                 f"CREATE TRIGGER locks BEFORE INSERT ON watched FOR EACH ROW SET NEW.n = {self.LOCK};"
                 f"CREATE FUNCTION takes () RETURNS INT DETERMINISTIC RETURN {self.LOCK}")
        database = self.sql("SELECT DATABASE()")
        may_lock = [f"SELECT {self.LOCK}", "SELECT takes()", f"SELECT `{database}`.takes()",
                    "INSERT INTO watched VALUES (1)", f"INSERT INTO {database}.`watched` (n) VALUES (1)",
                    "SELECT 1 FROM totals t, shown s"]
        if "MariaDB" in self.sql("SELECT VERSION()"):
            self.sql(f"CREATE FUNCTION UUID_TO_BIN (id TEXT) RETURNS INT DETERMINISTIC RETURN {self.LOCK}")
            may_lock.append("SELECT UUID_TO_BIN(UUID())")
        cannot = [f"INSERT INTO {database}.runs (id) SELECT COUNT(*) FROM totals t WHERE t.id IN (1, 2)"]

        for turn, statement in enumerate(may_lock + cannot, 1):
            with self.subTest(statement), Recorder(self.config["mysql"]["port"]) as proxy:
                queue = {**self.config["consumer"]["queues"][0], "batch_max": 1,
                         "handler": {"kind": "sql", "statements": [statement, INSERT]}}
                self.send(*((f"{turn}-{n}", "k", {"n": 1}) for n in range(30)))
                consumer = self.start("relmq-consumer",
                                      config={"mysql": {"port": proxy.port}, "consumer": {"queues": [queue]}})
                self.until_sql("SELECT COUNT(*) FROM effects", str(30 * turn))
                self.stop(consumer)
                self.assertEqual(self.cheapest_commit(proxy), 2 if statement in may_lock else 1)

    @staticmethod
    def cheapest_commit(proxy):
        worker = next(link for link, text in proxy.sent if CLAIM in text)
        sent = [text for link, text in proxy.sent if link is worker]
        return min(cost([after])[1] for text, after in zip(sent, sent[1:]) if CLAIM in text and "COMMIT" in after)

    @gate
    def test_the_lock_of_a_trigger_that_is_not_known_yet_is_freed(self):
        """Only the last message of a burst takes the lock, and its COMMIT is too early to free it."""
        self.use(UPDATE, INSERT)
        self.warm_up()
        self.sql("CREATE TRIGGER locks BEFORE INSERT ON effects FOR EACH ROW"
                 f" SET NEW.n = IF(NEW.id = '4', 10 * {self.LOCK}, NEW.n)")
        self.send(*((n, "k", {"n": 1}) for n in range(5)))

        self.until_sql("SELECT SUM(n) FROM effects", "17")
        self.until_sql("SELECT IS_FREE_LOCK(DATABASE())", "1")


class Opening(Single):
    @gate
    def test_a_duplicate_runs_nothing_and_is_not_refused(self):
        self.use("INSERT INTO runs (id) VALUES (:msg_id)", UPDATE, INSERT)
        self.sql("INSERT INTO message_inbox (consumer, msg_id)"
                 " VALUES ('orders', 'b'), ('orders', 'd'), ('orders', 'f')")
        self.send(*zip("abcdefg", "kkkkkkk", [{"n": 1}, {"n": 1}, {"n": 1}, {"n": "text"}, {"n": 1}, {}, {"n": 1}]))
        self.start("relmq-consumer")
        self.effects_are("a,c,e,g")
        self.assertEqual(self.sql("SELECT GROUP_CONCAT(seq, id ORDER BY seq) FROM runs"), "1a,2c,3e,4g")
        self.assertEqual(self.number("SELECT COUNT(*) FROM message_failure"), 0)

    @gate
    def test_no_message_passes_a_key_that_is_held_after_the_last_question(self):
        """The one with a refused value waits for its turn too, and is not parked."""
        self.use(UPDATE, INSERT)
        self.send(*((n, "k", {"n": 1}) for n in range(9)), ("bad", "k", {"n": 0}), ("next", "k", {"n": 1}))
        self.send(("other", "o", {"n": 1}))
        self.send(("refused", "k", {"n": "text"}))
        self.start("relmq-consumer")
        self.until_sql("SELECT GROUP_CONCAT(msg_id ORDER BY position) FROM message_deferred", "bad,next,refused")
        self.effects_are("0,1,2,3,4,5,6,7,8,other")

    def test_a_new_message_finds_the_list_of_another_process(self):
        self.use(UPDATE, INSERT)
        self.start("relmq-consumer")
        self.send(("a", "k", {"n": 1}))
        self.effects_are("a")
        self.sql("INSERT INTO message_deferred (consumer, business_key, msg_id, properties, headers, payload,"
                 " next_attempt_at) VALUES ('orders', 'k', 'b', X'0000', X'00000000', '', NOW() + INTERVAL 1 HOUR)")
        self.send(("c", "k", {"n": 1}))
        self.until_sql("SELECT GROUP_CONCAT(msg_id ORDER BY position) FROM message_deferred", "b,c")

    def test_a_failed_opening_costs_no_attempt(self):
        self.use(UPDATE, INSERT, max_attempts=1)
        proxy = intercept(self, "mysql")
        self.start("relmq-consumer")
        for n, action in enumerate([error(), error(1213, "40001"), error(1205), cut], 1):
            proxy.at(GUARD, action)
            self.send((n, "k", {"n": 1}))
            self.until_sql("SELECT n FROM totals", str(n))
            self.assertTrue(proxy.used_up())
        self.assertEqual(self.number("SELECT COUNT(*) FROM message_failure"), 0)

    def test_a_c_handler_is_not_blamed_for_a_claim_behind_a_failed_beginning(self):
        """The claim is sent before START TRANSACTION is answered, and so commits by itself."""
        def fail_in_order(link):
            link.server.sendall(b"\x02\0\0\0\x02?")  # COM_INIT_DB of a missing database

        self.use(handler={"kind": "plugin", "path": str(BUILD / "tests/test_plugin.so")})
        self.sql("DROP TABLE effects; CREATE TABLE effects (id VARBINARY(9), `key` BLOB, body BLOB, attempt INT)")
        proxy = intercept(self, "mysql")
        self.sql("INSERT INTO message_outbox (routing_key, msg_id, business_key, payload) VALUES"
                 " ('orders', 'a', 'k', 'done')")
        consumer = self.start("relmq-consumer")
        self.until_sql("SELECT COUNT(*) FROM effects", 1)

        proxy.at("^START TRANSACTION$", fail_in_order)
        self.sql("INSERT INTO message_outbox (routing_key, msg_id, business_key, payload) VALUES"
                 " ('orders', 'b', 'k', 'retry')")
        self.until_sql("SELECT GROUP_CONCAT(msg_id) FROM message_deferred", "b")
        self.assertTrue(proxy.used_up())
        self.assertNotIn("twice", consumer.log())

    def test_a_locked_id_is_not_the_handlers_time_out(self):
        self.use(UPDATE, INSERT, max_attempts=1, handler_timeout="1s")
        other = self.session()
        other.sql("START TRANSACTION; INSERT INTO message_inbox (consumer, msg_id) VALUES ('orders', 'a')")
        consumer = self.start("relmq-consumer")
        self.send(("a", "k", {"n": 1}))
        self.until(lambda: self.number("SELECT COUNT(*) FROM information_schema.PROCESSLIST"
                                       " WHERE db = DATABASE() AND info LIKE 'INSERT IGNORE INTO message_inbox%'"))
        self.assertNotRegex(consumer.log(), r"\b2013\b")
        other.sql("ROLLBACK")
        self.effects_are("a")
        self.assertEqual(self.number("SELECT COUNT(*) FROM message_failure"), 0)


class Workers(Case):
    servers = ()

    @quick
    def test_there_are_four_unless_the_key_is_set(self):
        for keys, env, workers in ({}, {}, 4), ({"workers": 2}, {}, 2), ({}, {"RELMQ_CONSUMER_WORKERS": "2"}, 2):
            queues = [{"queue": "orders", "handler": {"kind": "sql", "statements": [UPDATE]}}]
            shown = self.capture("relmq-consumer", "--show-config", env=env,
                                 config={"consumer": {"queues": queues, **keys}})
            self.assertEqual(json.loads(shown.stdout)["consumer"]["workers"], workers)
