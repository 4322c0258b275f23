"""Status, trace and serve with "broker": "none", and on the way to RabbitMQ and back. Rows and reports are written by
hand, so that each state lasts."""

import json
import re

from tests.rig import BUILD, Case, quick

HANDLER = {"kind": "sql", "statements": ["DO 1"]}
NOW, LONG_AGO = "NOW(6)", "NOW(6) - INTERVAL 1 HOUR"
LATER, LEASED = "NOW(6) + INTERVAL 1 HOUR", "NOW(6) + INTERVAL 9 MINUTE"
OF_RABBITMQ = r"(?i)rabbitmq|\.parked|\.retry|leader|policy"
ROW = ("INSERT INTO message_deferred (consumer, business_key, msg_id, attempts, starts, next_attempt_at, created_at,"
       " reason, properties, headers, payload)")


class Tools(Case):
    def setUp(self):
        super().setUp()
        self.keep_session(init_command="SET time_zone = '+00:00'")

    def relmq(self, *arguments, status=0):
        return self.capture("relmq", *arguments, status=status).stdout

    def status(self):
        return json.loads(self.relmq("status", "--json"))

    def problems(self):
        return {f"{p['name']} {p['subject']}".strip(): p for p in self.status()["problems"]}

    def now(self, msg_id):
        return json.loads(self.relmq("trace", "--json", msg_id))["now"][0]

    def row(self, key, msg_id, due="NULL", attempts=0, starts=0, created=NOW, inbox="orders"):
        reason = "'no stock'" if attempts else "NULL"
        self.sql(f"{ROW} VALUES ('{inbox}', '{key}', '{msg_id}', {attempts}, {starts}, {due}, {created}, {reason},"
                 " '', 'x-relmq-exchange', '{}')")

    def report(self, queue="orders", none=True, pid=1, **members):
        report = {"host": "h", "pid": pid, "subscribed": none, "wants": {"prefetch": 1, "without_broker": none}}
        self.sql(f"REPLACE INTO relmq_consumer VALUES ('{pid}', '{queue}', '{json.dumps(report | members)}',"
                 f" {NOW}, {LATER})")

    def choose(self, broker, at):
        self.sql(f"REPLACE INTO relmq_broker VALUES (1, '{broker}', {at})")


class WithoutBroker(Tools):
    servers = ("mysql",)

    def setUp(self):
        super().setUp()
        self.without_broker()
        self.configure(
            consumer={"queues": [{"queue": "orders", "on_retry": "hold_key", "handler": HANDLER,
                                  "bindings": [{"exchange": "shop", "routing_key": "order.paid"}]}]})
        self.relmq("migrate")
        self.sql("INSERT INTO relmq_binding VALUES ('orders', 'shop', 'order.paid')")
        self.choose("none", LONG_AGO)
        self.report()

    @quick
    def test_a_healthy_installation_has_an_answer_to_every_rule(self):
        status = self.status()
        self.assertEqual((status["problems"], status["not_known"]), ([], []))
        self.assertNotRegex(self.relmq("status", "--all"), OF_RABBITMQ)
        self.relmq("trace", "nobody", status=1)
        self.serve()
        self.assertEqual(json.loads(self.get("/health").text)["stands_still"], False)
        self.assertIn("No problems", self.get("/").text)
        self.assertNotIn("broker_up", self.metrics())

    @quick
    def test_each_row_counts_once_and_trace_says_the_same(self):
        self.row("a", "a1", NOW)
        self.row("a", "a2")
        self.row("b", "b1", LEASED, starts=1)
        self.row("b", "b2")
        self.row("c", "c1", LATER, attempts=1)
        for n in 2, 3, 4:
            self.row("c", f"c{n}")
        self.row("d", "d", LATER, attempts=2)
        self.sql("INSERT INTO message_parked (queue, msg_id, reason, properties, headers, payload)"
                 " VALUES ('orders', 'p', 'no', '{}', '{}', '')")
        queue = self.status()["queues"][0]
        self.assertEqual(queue, {"queue": "orders", "ready": 3, "consumers": 1, "parked": 1, "lists": {
            "waiting": 3, "running": 1, "retrying": 2, "service": 0, "held": 3, "at_least": False, "estimated": False}})
        text = self.relmq("status")
        self.assertRegex(text, r"orders +3 waiting, 1 running, 2 retrying, 3 held, 1 parked, 1 consumer\n")
        self.assertNotRegex(text, OF_RABBITMQ)
        self.assertEqual({name: p["command"].split(" --config ")[0] for name, p in self.problems().items()},
                         {"parked orders": "relmq parked list --by reason --queue orders"})
        states = {"a1": "waiting", "a2": "waiting", "b1": "running", "b2": "waiting", "c1": "holding", "c2": "held",
                  "d": "retrying", "p": "parked"}
        self.assertEqual({msg_id: self.now(msg_id)["state"] for msg_id in states}, states)
        self.assertEqual(self.now("p")["command"], f"relmq parked replay --queue orders p --config {self.file}")
        self.serve()
        metrics = self.metrics()
        for name, count in ("ready", 3), ("retrying", 2), ("parked", 1):
            self.assertEqual(metrics[f'queue_{name}_messages{{queue="orders"}}'], count)
        self.assertEqual((metrics['queue_list_messages{queue="orders",state="held"}'], metrics["deferred_messages"]),
                         (3, 5))
        page = self.get("/queue?name=orders").text
        self.assertIn("3 waiting · 1 running · 2 retrying · 3 held", page)
        self.assertNotRegex(self.get("/").text + page, OF_RABBITMQ)

    @quick
    def test_a_failing_queue_shows_wherever_problems_do(self):
        self.report(bottleneck={"cause": "pause", "for_ms": 1, "reason": "HTTP 503"})
        self.configure(alerts={"message_stuck": "1h"})
        for words in (), ("--problems",), ("queue-paused",):
            self.assertRegex(self.relmq("status", *words), r"^queue orders is failing since \S+ UTC: HTTP 503\n(?!no )")
            failing = json.loads(self.relmq("status", "--json", *words))["failing"]
            self.assertEqual([(each["queue"], each["reason"]) for each in failing], [("orders", "HTTP 503")])
        self.assertEqual(self.relmq("status", "parked"), "no problems found\n")
        self.sql("INSERT INTO message_parked (queue, msg_id, reason, properties, headers, payload)"
                 " VALUES ('orders', 'p', 'no', '{}', '{}', '')")
        self.serve()
        del failing[0]["reason"]  # it may quote a payload
        self.assertEqual(json.loads(self.get("/health").text)["failing"], failing)
        self.assertIn(">1 problem, 1 queue is failing</h1>", page := self.get("/").text)
        self.assertEqual(page.count("class='card problem"), 2)

    def test_a_queue_is_still_failing_when_a_new_consumer_has_made_no_call(self):
        self.sql("INSERT INTO relmq_layout (queue, changed_at, failing_since)"
                 " VALUES ('orders', NOW(), NOW() - INTERVAL 1 SECOND)")
        self.row("a", "a1", NOW)
        self.assertEqual(self.status()["failing"], [])
        self.sql(f"UPDATE message_deferred SET judged_at = {NOW}")
        self.assertIn("messages wait for the handler's service", self.relmq("status", "--problems"))
        self.sql(f"UPDATE message_deferred SET starts = 1, next_attempt_at = {LEASED}")
        self.assertEqual(len(self.status()["failing"]), 1, "its first probe has not ended")

    def test_only_a_failure_holds_a_key(self):
        self.row("a", "a1", LEASED, starts=1, created=LONG_AGO)
        self.row("a", "a2", created=LONG_AGO)
        self.row("d", "d", LATER, attempts=2, created=LONG_AGO)
        self.row("c", "c1", LATER, attempts=1, created=LONG_AGO)
        self.sql("INSERT INTO message_failure (consumer, msg_id, queue, state)"
                 " VALUES ('orders', 'c1', 'orders', 1)")
        self.assertEqual(self.problems(), {}, "the row has waited long, but has only just failed")
        self.sql(f"UPDATE message_failure SET first_failed_at = {LONG_AGO}")
        self.assertIn("key c waits for message c1 (no stock)", self.problems()["keys-held orders"]["sentence"])

    def test_a_standstill_no_consumer_and_stranded_rows(self):
        self.row("a", "a1", LONG_AGO, created=LONG_AGO)
        self.assertIn("unknown: 1 in message_deferred;", self.problems()["standstill orders"]["sentence"])
        self.sql("DELETE FROM relmq_consumer")
        self.row("a", "a1", LONG_AGO, inbox="mail")
        self.sql("INSERT INTO relmq_layout (queue, vhost, changed_at) VALUES ('mail', 'another', NOW())")
        problems = self.problems()
        self.assertEqual(set(problems), {"no-consumer orders", "stranded mail"})
        self.assertIn("1 message is ready", problems["no-consumer orders"]["sentence"])
        self.serve()
        self.assertEqual(self.get("/health").status, 503)

    def test_a_count_that_is_cut_says_so_and_a_growing_queue_has_its_bottleneck(self):
        numbers = ("(WITH RECURSIVE t (n) AS (SELECT 0 UNION ALL SELECT n + 1 FROM t WHERE n < 100)"
                   " SELECT a.n * 101 + b.n AS n FROM t a, t b) numbers")
        self.row("c", "c", LATER, attempts=1)
        self.row("a", "a", NOW)
        self.sql(f"{ROW} SELECT 'orders', 'c', n, 0, 0, NULL, {NOW}, NULL, '', '', '' FROM {numbers}")
        self.assertRegex(self.relmq("status"), "orders +at least 1 waiting, 1 retrying, at least 10000 held")
        self.assertTrue(self.status()["queues"][0]["lists"]["at_least"])
        self.sql(f"UPDATE message_deferred SET attempts = 0, next_attempt_at = {NOW} WHERE msg_id = 'c'")
        self.assertIn("orders has a consumer; 10203 messages wait or run\n", self.relmq("status"))
        self.report(ready=list(range(2000, 9000, 1000)), bottleneck={"cause": "workers", "limit": 4, "for_ms": 60000})
        problem = self.problems()["queue-growing orders"]
        self.assertIn("consumer.workers is 4", problem["sentence"])
        self.assertEqual(problem["command"], f"relmq waiting list --queue orders --config {self.file}")

    def test_a_mistyped_destination_gets_the_command_that_helps(self):
        self.configure(publisher={"unroutable": {"default": "wait"}})  # otherwise no event without a queue stays FAILED
        cases = {("", "ordres"): ('did you mean "orders"?', "^((?!skip|--to-).)*$"),
                 ("", "mail"): ('knows no queue "mail": add it to consumer.queues', "^((?!skip|--to-).)*$"),
                 ("shpo", "order.paid"): ('no queue is bound to exchange "shpo"', "outbox skip --all"),
                 ("shop", "order.piad"): ("add that to a queue's `bindings`", "outbox skip --all"),
                 ("shop", "order.paid"): ('binding of queue "orders"', "relmq setup --config .* && "),
                 ("", "orders"): ("was not set up", "relmq setup --config .* && ")}
        for n, (exchange, key) in enumerate(cases):
            self.sql("INSERT INTO message_outbox (exchange, routing_key, msg_id, payload, status, next_retry_at,"
                     f" last_error) VALUES ('{exchange}', '{key}', 'm{n}', '', 2, {LATER}, '312 NO_ROUTE: words')")
        problems = self.problems()
        for n, ((exchange, key), (text, command)) in enumerate(cases.items()):
            problem, place = problems[f"rows-failed {exchange}{'/' * bool(exchange)}{key}"], self.now(f"m{n}")
            self.assertRegex(problem["command"], "^relmq outbox list ")
            for said, advised in (problem["sentence"], problem["sentence"]), (place["text"], place["command"]):
                self.assertIn(text, said)
                self.assertRegex(advised, command)
                self.assertNotIn("--to-", advised)
        self.call("bash", "-c", f"{BUILD}/{self.now('m2')['command']} --yes")
        self.assertEqual(self.sql("SELECT msg_id FROM message_outbox WHERE status = 3"), "m2")

    def test_a_message_for_later_stands_still_only_when_it_has_failed_for_long(self):
        self.relay()
        self.sql("INSERT INTO message_outbox (routing_key, payload, status, next_retry_at, created_at)"
                 f" VALUES ('typo', '', 2, {LATER}, NOW() - INTERVAL 7 DAY)")
        for refusals, last, stands_still in (1, NOW, False), (3, NOW, False), (4, NOW, True), (1, LONG_AGO, True):
            self.sql(f"UPDATE message_outbox SET retry_count = {refusals}, updated_at = {last}")
            self.assertEqual(self.problems()["rows-failed typo"]["stands_still"], stands_still, refusals)

    def relay(self, **report):
        self.sql(f"REPLACE INTO outbox_relay (owner, expires_at, report)"
                 f" VALUES ('r', {LATER}, '{json.dumps(report)}');"
                 f"UPDATE outbox_lease SET owner = 'r', expires_at = {LATER}")

    def test_a_change_over_has_its_time_and_what_stays_behind_is_a_problem(self):
        self.choose("rabbitmq", "NOW(6) - INTERVAL 1 MINUTE")
        self.assertIn("this configuration has", self.problems()["broker-differs"]["sentence"])
        self.relay()
        self.assertEqual(self.problems(), {})
        self.assertIn("has just changed to RabbitMQ", self.relmq("status"))
        self.choose("rabbitmq", LONG_AGO)
        problems = self.problems()
        self.assertEqual(set(problems), {"broker-differs", "broker-differs orders"})
        self.assertIn("process 1 on h consumes orders", problems["broker-differs orders"]["sentence"])
        self.choose("none", NOW)
        self.assertIn("relay r sends to RabbitMQ", self.problems()["broker-differs"]["sentence"])
        self.relay(without_broker=True, stats={"broker_up": 0})
        self.assertEqual([p["sentence"][:31] for p in self.problems().values()], ["Relay r has no database session"])
        self.sql("DROP TABLE relmq_broker")
        self.assertEqual(self.problems()["broker-differs"]["command"], f"relmq setup --config {self.file}")


class WithRabbitMQ(Tools):
    def test_lists_that_are_left_wait_and_messages_that_nobody_serves_are_a_problem(self):
        self.configure(consumer={"queues": [{"queue": "orders", "handler": HANDLER}]},
                       dlx={"queues": [{"queue": "orders"}]})
        self.relmq("migrate")
        self.call("relmq-test-declare")
        self.report()
        self.choose("none", LONG_AGO)
        self.assertEqual(set(self.problems()), {"broker-differs"})
        self.report(none=False, pid=2, started_at_ms=self.number("SELECT UNIX_TIMESTAMP()") * 1000)
        self.assertEqual(self.problems(), {}, "a consumer with RabbitMQ has just started")
        self.sql("DELETE FROM relmq_consumer WHERE id = '2'")

        self.choose("rabbitmq", NOW)
        self.row("a", "a1", NOW, created=LONG_AGO)
        self.row("a", "a2", created=LONG_AGO)
        self.assertEqual(self.problems(), {})
        self.assertTrue(re.search(r"in message_deferred +2 waiting\n", self.relmq("status")))
        self.assertEqual(self.now("a2")["state"], "waiting")

        relay = self.start("relmq-publisher")
        self.sql("INSERT INTO message_outbox (routing_key, payload) VALUES ('orders', '{}')")
        problem = self.until(lambda: self.problems().get("broker-differs orders"))
        self.assertIn("1 message of orders waits in RabbitMQ", problem["sentence"])
        self.assertTrue(problem["stands_still"])
        self.stop(relay)

        self.sql("DELETE FROM relmq_consumer; UPDATE message_deferred SET headers = ''")
        self.assertEqual(self.now("a2")["state"], "waiting")
        self.assertNotIn("lists", self.status()["queues"][0], "a consumer with RabbitMQ wrote these rows")
