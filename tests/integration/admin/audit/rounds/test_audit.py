"""The audit names the sent messages that never reached a queue's consumers, and no others."""

import itertools
import json
import signal
import sys

import pika

from tests.rig import ENV, SOON_S, manage, quick

from tests.integration.admin.audit.recover.shop import HANDLER, Shop

QUICK = "audit.lag_ms=400"
EVENTS = [{"exchange": "shop", "routing_key": "order.*"}]
EXEC = """
import json, sys
for m in map(json.loads, sys.stdin):
    fails = json.loads(m["body"])["n"] % 10 == 0 and m["attempt"] < 3
    print(json.dumps({"id": m["id"], "verdict": "retry" if fails else "done"}), flush=True)
"""
MISSING = "SELECT msg_id FROM message_sought WHERE state = 4 ORDER BY 1"


class Audited(Shop):
    def setUp(self):
        super().setUp()
        self.configure(audit=True, publisher={"keep_sent": False})
        self.assertRegex(self.relmq("setup"), "index due: .* the audit")

    def queues(self, *entries):
        self.configure(consumer={"queues": [{"handler": HANDLER} | entry for entry in entries]}, dlx={"queues": []})
        self.relmq("setup")

    def run_all(self):
        self.start("relmq-publisher")
        self.consumer = self.start("relmq-consumer")
        self.serve_actions(fail=QUICK)
        self.until_audited()

    def until_audited(self):
        now = self.sql("SELECT UTC_TIMESTAMP(6)")
        self.until_sql(f"SELECT MIN(COALESCE(accounted_at > '{now}', 0)) FROM relmq_audit", 1)

    def until_sent(self):
        self.until_count("message_outbox WHERE status <> 1", 0)

    def status_of(self, queue):
        said = json.loads(self.relmq("status", "--json", status=(0, 1)))
        return next(each for each in said["queues"] if each["queue"] == queue)

    def purge(self, queue="orders"):
        manage("DELETE", f"queues/{self.name}/{queue}/contents")

    def audit(self, status):
        return self.relmq("audit", status=status, fail=QUICK)

    def foreign_program(self):
        broker = self.config["rabbitmq"]
        login = pika.PlainCredentials(broker["user"], ENV["RELMQ_AMQP_PASSWORD"])
        return pika.BlockingConnection(pika.ConnectionParameters(broker["host"], broker["port"], self.name, login))

    def watch_for_alarms(self):
        """Afterwards the table `alarms` has each message that was ever called missing."""
        self.sql("CREATE TABLE alarms (msg_id VARBINARY(255))")
        self.sql("CREATE TRIGGER alarm AFTER INSERT ON message_sought FOR EACH ROW"
                 " INSERT INTO alarms SELECT NEW.msg_id FROM DUAL WHERE NEW.state = 4")
        self.addCleanup(lambda: self.assertEqual(self.sql("SELECT msg_id FROM alarms LIMIT 9"), ""))


class Losses(Audited):
    @quick
    def test_a_purge_is_named_until_its_messages_are_sent_again(self):
        self.configure(publisher={"lease": "10s"})  # a lost lease could send copies after the purge
        self.run_all()
        self.write([1])
        self.until_count("effects", 1)
        self.until_sent()
        for command in (("show", "1"), ("list", "--status", "sent")):
            self.assertIn('"next_attempt_at":null', self.relmq("outbox", *command, "--json").replace(" ", ""))
        self.assertNotIn("schema-differs", self.problems())
        self.stop(self.consumer)
        self.write(range(1000, 2200))
        self.until_sent()
        self.purge()
        self.start("relmq-consumer")
        self.write([2])
        self.until_sql("SELECT missing FROM relmq_audit", 1200)
        problem = self.problem("messages-missing")
        self.assertRegex(problem["sentence"], "to orders .* 1200 missing, sent from .* such as m1000, m1001, m1002;")
        self.assertEqual(problem["command"], f"relmq resend --missing --queue orders --config {self.file}")
        self.assertIn("relmq acknowledge --queue", problem["sentence"])  # without it, all queues' losses are given up
        self.assertIn("orders: 1200 missing", self.relmq("status", status=(0, 1)))
        self.assertIn('relmq_audit_missing_messages{queue="orders"} 1200\n', self.page("/metrics"))
        self.assertIn("1200 missing", self.page("/"))
        self.assertIn("1200 missing", self.page("/queue?name=orders"))
        self.relmq("resend", "--queue", "orders", "--yes")
        self.until_count("effects", 1202)
        self.until(lambda: "messages-missing" not in self.problems())
        self.until_audited()
        self.assertIn("all accounted for up to", self.page("/"))
        self.assertEqual(self.count("message_sought"), 0)

    def test_renewed_subscriptions_do_not_hold_the_audit_up(self):
        """The consumer subscribes again more often than the audit's lag of 5 s."""
        self.configure(consumer={"renew_after": "1s"})
        self.queues({"queue": "orders", "partitions": 2})
        self.start("relmq-consumer")
        self.serve(cache="0s")
        self.until_audited()

    def test_the_command_finds_what_a_foreign_reader_took(self):
        self.send([1, 2, 3])
        with self.foreign_program() as it:
            channel = it.channel()
            for delivery, _, _ in itertools.islice(channel.consume("orders", inactivity_timeout=SOON_S), 2):
                channel.basic_ack(delivery.delivery_tag)
        self.assertIn("orders: not known: no consumer reports", self.audit(1))
        self.start("relmq-consumer")
        self.until(lambda: "orders: 2 missing" in self.audit(1))
        self.assertEqual(self.sql(MISSING).split(), ["m1", "m2"])
        self.assertIn("2 missing", self.call("relmq", "status", "messages-missing", config={"audit": False}, status=1))
        self.assertIn("the audit has found m1 missing at queue orders", self.relmq("trace", "m1"))
        self.assertNotIn("missing", self.relmq("trace", "m3"))
        self.assertIn("no loss", self.relmq("acknowledge", "--queue", "other"))
        self.assertIn("acknowledged: 2 message(s)", self.relmq("acknowledge", "--why", "test orders"))
        self.until(lambda: self.capture("relmq", "audit", status=(0, 1), fail=QUICK).returncode == 0)
        self.assertEqual(self.sql("SELECT why FROM relmq_audit"), "test orders")
        self.assertNotIn("messages-missing", self.problems())

    def test_a_binding_is_missing_for_a_moment(self):
        def publish(n, key="order.placed"):
            self.sql("INSERT INTO message_outbox (exchange, routing_key, msg_id, payload) VALUES ('shop', %s, %s, %s)",
                     key, f"m{n}", json.dumps({"n": n}))
            self.until_sent()

        mails = {"queue": "mails", "handler": {"kind": "sql", "statements": ["DO 1"]},
                 "bindings": [{"exchange": "shop", "routing_key": "#"}]}
        self.queues({"queue": "orders"}, mails)
        self.start("relmq-publisher")
        publish(1)  # before orders has subscribed
        self.queues({"queue": "orders", "bindings": EVENTS}, mails)
        self.run_all()
        self.until_audited()
        publish(2)
        publish(3, "user.added")
        binding = f"bindings/{self.name}/e/shop/q/orders"
        manage("DELETE", f"{binding}/{manage('GET', binding)[0]['properties_key']}")
        publish(4)
        self.relmq("setup")
        publish(5)
        self.until_audited()
        self.assertEqual(self.sql("SELECT queue, msg_id, state FROM message_sought"), "orders m4 4")
        self.assertIn("0 of 5 ", self.relmq("resend", "--queue", "mails"))
        self.assertIn("m4\n1 of 8 ", self.relmq("resend"))
        self.assertIn("sends 1 message(s) again", self.relmq("resend", "--queue", "orders", "--yes"))
        self.until_sql("SELECT GROUP_CONCAT(n ORDER BY n) FROM effects", "2,4,5")
        self.until_sql("SELECT SUM(missing) FROM relmq_audit", 0)

    def test_a_retry_without_a_row_is_named_when_it_is_overdue(self):
        """A consumer of 0.7.0 leaves such a retry to the broker."""
        self.sql("INSERT INTO effects (n) VALUES (1)")
        self.queues({"queue": "orders", "tiers": ["1h"]})
        self.send([1])
        self.consume_until("message_failure", 1)
        self.sql("DELETE FROM message_deferred")
        self.run_all()
        self.until_sql("SELECT msg_id, state FROM message_sought", "m1 1")
        self.until_audited()
        self.assertEqual(self.sql(MISSING), "")
        self.sql("UPDATE message_failure SET state_at = NOW() - INTERVAL 1 MINUTE;"
                 " UPDATE message_sought SET due_at = due_at - INTERVAL 2 HOUR")
        self.until_sql(MISSING, "m1")

    def park(self, numbers):
        """The messages fail until their numbers are deleted from `effects`."""
        self.sql("INSERT INTO effects (n) VALUES " + ",".join(f"({n})" for n in numbers))
        self.write(numbers, key="one")
        self.until_count("message_sought WHERE state = 0", len(numbers))
        self.until(lambda: self.status_of("orders")["parked"] == len(numbers))
        self.sql("DELETE FROM effects")

    def test_a_purge_of_the_parking_queue_is_named_and_repaired(self):
        self.queues({"queue": "orders", "max_attempts": 1})
        self.run_all()
        self.park([1, 2])
        self.purge("orders.parked")
        self.until_sql(MISSING, "m1\nm2")
        self.assertIn("sends 2 message(s) again", self.relmq("resend", "--yes"))
        self.until_count("effects", 2)
        self.until_count("message_sought", 0)

    def test_the_command_never_accounts_for_a_replayed_message_that_is_lost(self):
        self.send([1], body="no JSON")
        self.consume_until("message_failure WHERE state = 2", 1)
        self.until(lambda: self.status_of("orders")["parked"], 1)
        self.relmq("parked", "replay", "--yes")
        self.until(lambda: self.status_of("orders")["ready"], 1)
        self.purge()

        self.start("relmq-consumer")
        self.until_sql("SELECT NOW(6) > state_at + INTERVAL 2 SECOND FROM message_failure", 1)
        self.until(lambda: "orders: 1 missing" in self.audit(1))  # no run may end with 0

    def test_a_replayed_message_is_sought_before_its_next_search_is_due(self):
        """The audit has last seen m1 in an open call, and m2 behind many parked messages."""
        self.send([1, 2], body="no JSON")
        self.consume_until("message_failure WHERE state = 2", 2)
        self.until(lambda: self.status_of("orders")["parked"], 2)
        consumer = self.start("relmq-consumer")
        self.audit(0)
        self.until_count("message_sought", 2)
        self.stop(consumer)
        self.sql("UPDATE message_sought SET state = (msg_id = 'm1'), due_at = due_at + INTERVAL 1 HOUR")

        self.relmq("parked", "replay", "--yes")
        self.until(lambda: self.status_of("orders")["ready"], 2)
        self.purge()

        self.start("relmq-consumer")
        self.until_sql("SELECT NOW(6) > MAX(state_at) + INTERVAL 2 SECOND FROM message_failure", 1)
        with self.session() as consumers:  # the audit must not wait for their locks
            consumers.sql("BEGIN; UPDATE message_failure SET state = 3")
            self.until(lambda: "orders: 2 missing" in self.audit(1))  # no run may end with 0

    def test_nothing_counts_as_accounted_for_until_all_replayed_messages_are_sought(self):
        """Each round has time for one page, and three pages of other messages were replayed with m1, and are done."""
        self.send([1], body="no JSON")
        self.consume_until("message_failure WHERE state = 2", 1)
        self.until(lambda: self.status_of("orders")["parked"], 1)
        consumer = self.start("relmq-consumer")
        self.audit(0)
        self.until_count("message_sought", 1)
        self.stop(consumer)

        self.relmq("parked", "replay", "--yes")
        self.until(lambda: self.status_of("orders")["ready"], 1)
        self.purge()

        done = ", ".join(f"('orders', 'a{n}', NOW())" for n in range(3000))
        self.sql(f"INSERT INTO message_inbox (consumer, msg_id, processed_at) VALUES {done}")
        copied = {"message_sought": "queue, state, due_at, written_at, sent_at, has_priority, may_vanish",
                  "message_failure": "consumer, queue, state, state_at"}
        for table, columns in copied.items():
            self.sql(f"INSERT INTO {table} (msg_id, {columns}) SELECT id, {columns}"
                     f" FROM {table}, (SELECT msg_id AS id FROM message_inbox WHERE msg_id <> 'm1') others")

        self.start("relmq-consumer")
        self.until_sql("SELECT NOW(6) > MAX(state_at) + INTERVAL 2 SECOND FROM message_failure", 1)
        self.sql("CREATE TABLE states_when_accounted (state INT)")
        self.sql("CREATE TRIGGER accounted AFTER UPDATE ON relmq_audit FOR EACH ROW INSERT INTO states_when_accounted"
                 " SELECT m.state FROM message_sought m JOIN message_failure f USING (msg_id)"
                 " WHERE msg_id = 'm1' AND NEW.accounted_at > f.state_at")

        self.until(lambda: "orders: 1 missing" in self.relmq("audit", status=1, fail=f"{QUICK},audit.round_ms=0"))
        self.assertEqual(self.count("states_when_accounted WHERE state <> 4"), 0)

    def park_after_a_retry(self):
        """The audit passes m1 while it waits for its retry. Then m1 is parked."""
        self.queues({"queue": "orders", "tiers": ["1h"], "max_attempts": 2, "on_retry": "pass"})
        self.run_all()
        self.sql("INSERT INTO effects (n) VALUES (1)")
        self.write([1])
        self.until_count("relmq_audit JOIN message_deferred d ON accounted_at > d.created_at", 1)

        self.relmq("waiting", "retry", "m1", "--yes")
        self.until(lambda: self.status_of("orders")["parked"], 1)

    def test_a_message_that_is_parked_after_a_retry_and_purged(self):
        self.park_after_a_retry()
        self.purge("orders.parked")
        self.until_sql(MISSING, "m1")

    def test_a_message_that_is_parked_after_a_retry_replayed_by_sql_and_lost(self):
        self.park_after_a_retry()
        self.start("relmq", "parked", "watch")
        self.until_count("message_parked", 1)
        self.stop(self.consumer)
        self.sql("UPDATE message_parked SET replay_at = NOW()")
        self.until(lambda: self.status_of("orders")["ready"], 1)
        self.purge()

        self.start("relmq-consumer")
        self.until_sql(MISSING, "m1")

    def test_a_message_that_is_held_parked_replayed_and_lost(self):
        """The cursor passes the message while it is held. The page gives it up."""
        self.queues({"queue": "orders", "on_retry": "hold_key", "tiers": ["1h"]})
        self.run_all()
        self.sql("INSERT INTO effects (n) VALUES (1)")
        self.write([1], key="one")
        self.until_count("message_deferred WHERE attempts = 1 AND next_attempt_at > NOW() + INTERVAL 1 MINUTE", 1)
        self.until_audited()
        self.until_count("message_sought", 0)
        self.until(lambda: self.capture("relmq", "waiting", "park", "m1", "--yes", status=(0, 1)).returncode == 0)
        self.until_sql("SELECT msg_id, state FROM message_sought", "m1 0")
        self.stop(self.consumer)
        self.relmq("parked", "replay", "--yes")
        self.purge()
        self.start("relmq-consumer")
        self.until(lambda: "href='loss?audit=orders'" in self.page("/"))
        self.assertIn("1 missing", self.page("/loss?audit=orders"))
        self.assertEqual(self.submit("/loss?audit=orders", "/acknowledge", why="by hand").status, 303)
        self.assertEqual(self.sql("SELECT missing, who, why FROM relmq_audit"), "0 anna by hand")
        self.assertIn("load the overview again", self.page("/loss?audit=orders"))

    def test_the_type_of_an_exchange_decides_without_the_management_api(self):
        """An argument keeps set-up from finding out the type of `other`, as with a plugin's exchange."""
        manage("PUT", f"exchanges/{self.name}/all", {"type": "fanout", "durable": True})
        manage("PUT", f"exchanges/{self.name}/other",
               {"type": "topic", "durable": True, "arguments": {"alternate-exchange": "all"}})
        self.configure(rabbitmq={"management_url": ""})
        self.queues({"queue": "orders", "bindings": [{"exchange": "all"}, {"exchange": "other", "routing_key": "a"}]})
        self.sql("UPDATE relmq_binding SET recorded_at = NOW() - INTERVAL 1 MINUTE;"
                 " INSERT INTO message_outbox (exchange, routing_key, msg_id, payload)"
                 " VALUES ('all', 'a', 'm1', '{}'), ('other', 'a', 'm2', '{}')")
        self.start("relmq-publisher")
        self.until_sent()
        self.purge()
        self.run_all()
        self.until_sql("SELECT missing, examples, unjudged FROM relmq_audit", "1 m1 1")

    def test_more_rows_than_one_statement_passes(self):
        self.run_all()
        self.stop(self.consumer)
        digits = "(" + " UNION ".join(f"SELECT {d} AS d" for d in range(36)) + ")"
        self.sql("INSERT INTO message_outbox (routing_key, payload, status, next_retry_at)"
                 f" SELECT IF(a.d = 0, 'orders', 'others'), '', 1, NOW(6)"
                 f" FROM {digits} a, {digits} b, {digits} c ORDER BY RAND()")
        self.start("relmq-consumer")
        self.until_sql("SELECT missing FROM relmq_audit", 36 * 36)

    def send_without_a_broker(self):
        self.sql("DELETE FROM relmq_layout; DELETE FROM relmq_broker")
        self.without_broker()
        self.relmq("setup")
        self.send([1, 2, 3])

    def test_without_a_broker_deleted_rows_are_named(self):
        self.send_without_a_broker()
        self.sql("DELETE FROM message_deferred WHERE msg_id = 'm2'")
        self.assertIn("orders: 1 missing", self.audit(1))
        self.assertEqual(self.sql(MISSING), "m2")

    def test_a_command_that_was_held_up_beyond_its_wait_still_names_the_loss(self):
        self.configure(consumer={"report_interval": "100ms"})
        self.send_without_a_broker()
        self.sql("DELETE FROM message_deferred WHERE msg_id = 'm2'")
        command = self.start("relmq", "audit", fail="audit.lag_ms=1000")  # waits for 6.2 s
        self.until_count("message_sought", 1)
        command.send_signal(signal.SIGSTOP)
        self.until_sql(f"SELECT NOW(6) > '{self.sql('SELECT NOW(6)')}' + INTERVAL 7 SECOND", 1)
        command.send_signal(signal.SIGCONT)
        self.until_logged(command, "orders: 1 missing")

    def test_a_command_that_cannot_judge_the_newest_messages_says_so(self):
        self.configure(consumer={"report_interval": "100ms"})
        self.send_without_a_broker()
        self.assertNotIn("not judged", self.audit(0))
        hung_round = self.enterContext(self.database.session())
        hung_round.sql("DO GET_LOCK(LEFT(CONCAT('relmq.audit.', SHA2(DATABASE(), 256)), 64), 0)")
        self.assertRegex(self.audit(1), "orders: all accounted for .* not judged yet, and another process is auditing")


class BesideParked(Audited):
    def let_the_broker_park(self, number, parked):
        """No table knows the message. Afterwards the parking queue has `parked` messages."""
        self.write([number])
        self.sql("UPDATE message_outbox SET properties = JSON_OBJECT('expiration', 1) WHERE status <> 1")
        relay = self.start("relmq-publisher")
        self.until_sent()
        self.stop(relay)
        self.until(lambda: self.status_of("orders")["parked"], parked)
        self.sql("UPDATE message_outbox SET properties = NULL")  # as if a policy had made it expire

    def until_not_known(self, cause):
        self.until(lambda: cause in self.audit(1) or self.sql(MISSING))
        self.assertEqual(self.sql(MISSING), "")
        self.assertRegex(self.relmq("status", status=(0, 1)), "not known: .*" + cause)

    def test_a_reader_holds_what_the_broker_has_parked(self):
        self.watch_for_alarms()
        self.let_the_broker_park(1, parked=1)
        with self.foreign_program() as it:
            self.assertTrue(it.channel().basic_get("orders.parked")[0])
            self.assertIn("orders: not known: no consumer reports", self.audit(1))
            self.start("relmq-consumer")
            self.until_not_known("a reader of the parking queue")
            self.assertNotIn("parked list", self.sql("SELECT obstacle FROM relmq_audit"))
        self.until_not_known("no table knows: see `relmq parked list ")

    def test_another_program_has_taken_parked_messages(self):
        """Their rows in message_failure do not explain a later message. A larger loss is still named."""
        self.send([1, 2], body="no JSON")
        self.consume_until("message_failure WHERE state = 2", 2)
        self.until(lambda: self.status_of("orders")["parked"], 2)
        self.purge("orders.parked")
        self.let_the_broker_park(3, parked=1)
        consumer = self.start("relmq-consumer")
        self.until_not_known("another program has taken")
        self.stop(consumer)
        self.send([4, 5])
        self.purge()
        self.start("relmq-consumer")
        self.serve_actions(fail=QUICK)
        self.until(lambda: {"m4", "m5"} <= set(self.sql(MISSING).split()))  # lost


class NoFalseAlarm(Audited):
    def test_backlog_retries_partitions_priorities_and_a_kill(self):
        """Each queue is behind by many times the audit's lag and grace. Every tenth message fails twice."""
        self.watch_for_alarms()
        self.sql("CREATE TABLE work (queue VARCHAR(20), n INT, attempt INT, PRIMARY KEY (queue, n),"
                 " CHECK (n MOD 10 <> 0 OR attempt > 2))")
        works = {"kind": "sql", "statements": ["INSERT INTO work VALUES (:queue, :payload.n, :attempt)"]}
        keys = {"orders": {"on_retry": "pass"}, "held": {}, "split": {"partitions": 3}, "all": {"consumers": "all"},
                "exec": {"on_error": "attempt", "handler": {"kind": "exec", "command": [sys.executable, "-c", EXEC]}}}
        self.configure(consumer={"prefetch": 10}, alerts={"message_stuck": "1m"})
        self.queues(*({"queue": name, "handler": works, "tiers": ["1s"], "rate": 40} | its
                      for name, its in keys.items()))
        self.run_all()
        self.start("relmq-consumer")
        for first in range(0, 400, 20):
            self.sql("INSERT INTO message_outbox (routing_key, business_key, payload, properties) VALUES " + ",".join(
                f"""('{name}', '{n % 50 if n % 7 else ""}', '{{"n": {n}}}', """
                f"""{"NULL" if n % 7 else "JSON_OBJECT('priority', " + str(n % 10) + ")"})"""
                for name in keys for n in range(first, first + 20)))
            self.until_sent()
            self.until(lambda: self.count("work WHERE queue = 'orders'") >= first // 4)
        self.until(lambda: self.count("work WHERE queue = 'orders'") >= 250)
        self.consumer.kill()
        for name in keys:
            for quarter in range(100, 401, 100):
                self.until(lambda: self.count(f"message_inbox WHERE consumer = '{name}' AND state = 1") >= quarter)
        self.until_audited()

    def test_parked_dropped_and_replayed_messages(self):
        """The broker parks an expired message by itself, so no table knows that one until it is dropped."""
        self.watch_for_alarms()
        self.write([4, 5])
        self.sql("UPDATE message_outbox SET properties = JSON_OBJECT('expiration', 1)")
        self.send([1, 2, 3], body="no JSON")
        self.until(lambda: self.status_of("orders")["parked"], 2)
        self.sql("UPDATE message_outbox SET properties = NULL")  # as if a policy had made them expire
        self.start("relmq-consumer")
        self.until(lambda: "the parking queue has some that no table knows" in self.audit(1))
        self.relmq("parked", "drop", "m4", "--yes", "1", "--save", str(self.folder / "dropped"))
        self.relmq("parked", "replay", "--yes")
        self.until(lambda: self.capture("relmq", "audit", status=(0, 1), fail=QUICK).returncode == 0)
        self.until(lambda: self.status_of("orders")["parked"], 3)
        self.assertEqual(self.sql("SELECT n FROM effects"), "5")

    def test_a_message_that_is_replayed_again_between_two_searches(self):
        """Both searches find m1 in no table, because it waits in the queue behind a message that is blocked."""
        self.watch_for_alarms()
        waits = "DO GET_LOCK(CONCAT(DATABASE(), :payload.n), 100), RELEASE_LOCK(CONCAT(DATABASE(), :payload.n))"
        self.configure(consumer={"prefetch": 1})
        self.queues({"queue": "orders", "max_attempts": 1,
                     "handler": HANDLER | {"statements": [waits, *HANDLER["statements"]]}})
        self.start("relmq-publisher")
        self.start("relmq-consumer")
        self.until(lambda: self.capture("relmq", "audit", status=(0, 1), fail=QUICK).returncode == 0)
        blocker = self.enterContext(self.database.session())
        blocker.sql("DO GET_LOCK(CONCAT(DATABASE(), 2), 0), GET_LOCK(CONCAT(DATABASE(), 3), 0)")
        self.write([1], body="no JSON")
        self.until_sent()
        self.until(lambda: self.status_of("orders")["parked"], 1)

        self.until_sql("SELECT NOW(6) > next_retry_at + INTERVAL 1 SECOND FROM message_outbox", 1)
        self.write([2])
        self.until_sent()
        self.relmq("parked", "replay", "--yes")
        first_search = self.serve_actions(fail=QUICK)
        self.until_sql("SELECT state FROM message_sought WHERE msg_id = 'm1' AND due_at < NOW(6)", 3)
        self.stop(first_search)

        self.write([3])
        self.until_sent()
        blocker.sql("DO RELEASE_LOCK(CONCAT(DATABASE(), 2))")
        self.until(lambda: self.status_of("orders")["parked"], 1)
        self.relmq("parked", "replay", "--yes")
        due = self.sql("SELECT due_at FROM message_sought WHERE msg_id = 'm1'")
        self.serve_actions(fail=QUICK)
        self.until_sql(f"SELECT due_at > '{due}' FROM message_sought WHERE msg_id = 'm1'", 1)
        self.assertEqual(self.sql(MISSING), "")

        blocker.sql("DO RELEASE_LOCK(CONCAT(DATABASE(), 3))")
        self.until_sql("SELECT msg_id, state FROM message_sought", "m1 0")

    def test_a_replay_to_another_queue(self):
        self.watch_for_alarms()
        manage("PUT", f"queues/{self.name}/elsewhere", {"durable": True})
        self.run_all()
        self.write([1], body="no JSON")
        self.until_sql("SELECT msg_id, state FROM message_sought", "m1 0")
        self.until(lambda: self.status_of("orders")["parked"], 1)
        self.relmq("parked", "replay", "--to", "queue:elsewhere", "--yes")
        self.until_count("message_sought", 0)
        self.assertRegex(self.relmq("resend"), "0 of 0 .*\n1 are left alone: they may have been replayed to another")

    def test_what_cannot_be_judged_is_not_called_missing(self):
        self.watch_for_alarms()
        self.send([1, 2])
        self.sql("UPDATE message_outbox SET created_at = NOW() - INTERVAL 1 YEAR WHERE msg_id = 'm1';"
                 " UPDATE message_outbox SET properties = JSON_OBJECT('expiration', 1) WHERE msg_id = 'm2'")
        self.purge()
        self.start("relmq-consumer")
        self.until(lambda: "except 2 that may have expired, are too old" in self.audit(1))

    def test_a_new_name_in_the_inbox_begins_the_audit_anew(self):
        self.watch_for_alarms()
        self.send([1])
        self.consume_until("effects", 1)
        self.store_new_name("orders", "sales")
        self.queues({"queue": "orders", "name": "sales"})
        self.run_all()

    def test_the_time_between_setup_and_the_relays_restart_is_not_claimed(self):
        relay = self.start("relmq-publisher", config={"audit": False})
        self.write([1])
        self.until_sent()
        self.stop(relay)
        self.purge()
        restarted = self.sql("SELECT UTC_TIMESTAMP(6)")
        self.run_all()
        self.assertEqual(self.number(f"SELECT began_at > '{restarted}' FROM relmq_audit"), 1)

    def test_what_the_audit_lacks_is_told(self):
        relay = self.start("relmq-publisher", config={"audit": False})
        self.start("relmq-consumer")
        self.until(lambda: "not known: a relay does not keep its sent rows" in self.relmq(
            "audit", status=(0, 1), fail=QUICK))
        self.stop(relay)
        self.sql("ALTER TABLE message_outbox DROP KEY due")
        self.until(lambda: "run `relmq setup " in self.audit(1))
        self.sql("DROP TABLE relmq_audit")
        self.assertIn("run `relmq setup ", self.audit(1))
        self.assertIn("relmq_audit cannot be read", self.relmq("status", status=(0, 1)))
        self.assertIn('set "audit": true', self.call("relmq", "audit", config={"audit": False}, status=2))
        self.assertIn("at least 10m", self.call("relmq", "audit", config={"publisher": {"sent_retention": "1m"}},
                                                status=2))
