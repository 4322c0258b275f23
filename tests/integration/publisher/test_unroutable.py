"""Events that no queue subscribes to: publisher.unroutable, the tools that name a row's holder, and their advice."""

import json
import re
import shlex

from tests.integration.admin.show.serve.test_http import login
from tests.rig import Case, manage, quick

HANDLER = {"kind": "sql", "statements": ["INSERT INTO paid (n) VALUES (:payload.n)"]}
BILLING = {"queue": "billing", "bindings": [{"exchange": "shop", "routing_key": "order.paid"}], "handler": HANDLER}
STATES = "SELECT routing_key, status, COUNT(*) FROM message_outbox GROUP BY 1, 2 ORDER BY 1, 2"
PAID = "SELECT COUNT(*) FROM paid"
CUSTOMERS = 20


class WithRabbitMQ(Case):
    def prepare(self):
        self.sql("CREATE TABLE paid (id SERIAL PRIMARY KEY, n INT)")
        self.configure(publisher={"retry_delays": ["1h"], "breaker_pause": "5m"},
                       consumer={"queues": [BILLING]})
        self.told = self.call("relmq", "setup")

    def unroutable(self, default="wait", **events):
        self.configure(publisher={"unroutable": {"default": default, "events": [
            {"exchange": "shop", "routing_key": pattern, "then": then} for then, pattern in events.items()]}})

    def write(self, *routing_keys, exchange="shop", customers=CUSTOMERS, headers=None):
        """One row for each routing key and customer, in one transaction."""
        rows = [(exchange, key, f"customer-{n}", f"{key}-{n}", headers, json.dumps({"n": n}))
                for key in routing_keys for n in range(customers)]
        self.sql("INSERT INTO message_outbox (exchange, routing_key, business_key, msg_id, headers, payload) VALUES "
                 + ", ".join(["(%s, %s, %s, %s, %s, %s)"] * len(rows)), *(value for row in rows for value in row))

    def problems(self):
        status = json.loads(self.capture("relmq", "status", "--json", status=(0, 1)).stdout)
        return {problem["name"]: problem["sentence"] for problem in status["problems"]}

    def now(self, msg_id):
        return json.loads(self.call("relmq", "trace", "--json", msg_id))["now"][0]

    def row(self, msg_id):
        return self.number("SELECT id FROM message_outbox WHERE msg_id = %s", msg_id)

    def line_in(self, text):
        return json.loads(re.search(r"add (\{.*\}) to publisher.unroutable.events", text)[1])

    def test_views_hold_up_payments_and_the_tools_lead_out(self):
        """Ten views fail and pause their destination, so the other ten hold their keys while they are pending."""
        self.unroutable()
        self.write("order.viewed", "order.paid")
        daemon = self.start("relmq", "run")
        self.until(lambda: "destination-paused" in self.problems())
        self.until_sql(STATES, "order.paid 0 20\norder.viewed 0 10\norder.viewed 2 10")
        sentence = self.problems()["destination-paused"]
        waiter, holder = re.search(r"20 keys and 40 rows, such as row (\d+) behind row (\d+)", sentence).groups()
        self.assertEqual(int(waiter), int(holder) + CUSTOMERS)
        self.assertNotRegex(sentence, "did you mean|--to-")

        for status, state in (2, "failed"), (0, "pending"):
            view = self.sql(f"SELECT MIN(msg_id) FROM message_outbox WHERE status = {status} AND id <= {CUSTOMERS}")
            payment = view.replace("viewed", "paid")
            place = self.now(payment)
            self.assertIn(f"behind the {state} row {self.row(view)} of its key", place["text"])
            self.assertEqual(place["command"], f"relmq trace {view} --config {self.file}")
            self.assertEqual(json.loads(self.call("relmq", "outbox", "show", "--json", payment))["held_by"],
                             self.row(view))
        self.assertEqual([self.now(view)[name] for name in ("state", "command")],
                         ["paused", f"relmq status --problems --config {self.file}"])
        self.expect_on_the_page(view, payment)
        self.sql("UPDATE message_outbox SET msg_id = 'cart/1' WHERE msg_id = %s", payment)
        self.assertIn(f"cart/1 waits in the outbox behind the pending row {self.row(view)} ",
                      self.call("relmq", "trace", "cart"))
        self.sql("UPDATE message_outbox SET msg_id = %s WHERE msg_id = 'cart/1'", payment)

        self.assertIn("is pending", self.call("relmq", "outbox", "skip", payment, status=1))
        self.assertIn("pending -> abandoned", self.call("relmq", "outbox", "skip", view))
        self.until_sql(PAID, 1)

        command = sentence.split("`")[-2]
        failed = self.sql("SELECT MIN(msg_id) FROM message_outbox WHERE status = 2")
        self.assertIn("1 row(s) would be skipped", self.call(*shlex.split(self.now(failed)["command"])))
        self.assertIn("19 row(s) would be skipped", self.call(*shlex.split(command)))
        for too_wide in [], ["--exchange", "shop"], ["--status", "pending"]:
            self.call("relmq", "outbox", "skip", "--all", "--yes", *too_wide, status=2)
        self.assertIn("19 row(s) skipped", self.call(*shlex.split(command), "--yes"))
        self.until_sql(PAID, CUSTOMERS)
        self.until_sql(STATES, "order.viewed 3 20")

        self.stop(daemon)
        self.configure(publisher={"unroutable": {"events": [self.line_in(sentence)]}})
        line = self.line_in(self.problems()["rows-abandoned"])
        self.assertEqual(line, {"exchange": "shop", "routing_key": "order.viewed", "then": "drop"})
        self.configure(publisher={"unroutable": {"events": [line]}})
        self.start("relmq-publisher")
        retry = shlex.split(self.problems()["rows-abandoned"].split("`")[-2])
        self.call(*retry, "--yes", status=1)  # the payments have passed the views
        self.call(*retry, "--yes", "--out-of-order")
        self.until_sql(STATES, "")
        self.assertEqual(self.number(PAID), CUSTOMERS, "a view was handled as a payment")

    def expect_on_the_page(self, view, payment):
        def page(path):
            return self.get(path, Authorization=login("anna:sesame")).text

        (self.folder / "password").write_text("sesame")
        self.serve(actions=True, password_file="password")
        self.assertRegex(page("/"), r"(?s)20 keys and 40 rows.*outbox\?exchange=shop&amp;routing_key=order.viewed")
        self.assertIn(f"behind the pending row {self.row(view)}", page(f"/trace?id={payment}"))
        self.assertIn(f"waits for row {self.row(view)} ", page("/outbox?exchange=shop&routing_key=order.paid"))
        self.assertRegex(page("/outbox?exchange=shop&routing_key=order.viewed"), f"(?s)Skip all.*{view}")
        self.assertIn("Skip 1 row", page(f"/preview?do=skip&item={self.row(view)}"))
        self.assertIn("Skip 20 rows", page("/preview?do=skip&all=1&exchange=shop&routing_key=order.viewed"))
        del self.config["serve"]["actions"], self.config["serve"]["password_file"]

    def test_views_are_set_aside_or_dropped_and_payments_go_on(self):
        self.unroutable("set_aside", drop="*.viewed", wait="order.refunded")
        self.configure(publisher={"keep_sent": True})
        self.write("order.viewed", "order.liked", "order.paid", "order.refunded")
        self.configure(publisher={"breaker_after": 0})
        self.start("relmq", "run")
        self.until_sql(STATES, "order.liked 3 20\norder.paid 1 20\norder.refunded 2 20\norder.viewed 1 20")
        self.until_sql(PAID, CUSTOMERS)
        self.until(lambda: "20 dropped without a subscriber: shop/order.viewed" in self.call("relmq", "status"))
        problems = self.problems()
        self.assertIn("shop/order.liked were abandoned: 20 rows, set aside", problems["rows-abandoned"])
        self.assertIn("before the entry that matches now", problems["rows-failed"])
        self.assertNotIn("order.viewed", str(problems))
        self.assertEqual([self.now(f"order.{name}-3")["state"] for name in ("viewed", "liked", "paid")],
                         ["dropped", "abandoned", "done"])

    def test_a_hot_key_keeps_its_order_and_no_destination_is_paused(self):
        self.unroutable("set_aside", drop="order.viewed")
        self.configure(publisher={"ordering": "pipelined"})
        names = [name for name in ("viewed", "paid", "liked") for _ in range(5)] * 8
        self.sql("INSERT INTO message_outbox (exchange, routing_key, business_key, payload) VALUES "
                 + ", ".join(f"('shop', 'order.{name}', 'anna', '{{\"n\": {n}}}')" for n, name in enumerate(names)))
        daemon = self.start("relmq", "run")
        self.until_sql(STATES, "order.liked 3 40")
        self.until(lambda: self.rows("SELECT n FROM paid ORDER BY id"),
                   [(n,) for n, name in enumerate(names) if name == "paid"])
        self.assertNotRegex(daemon.log(), "is paused|overtaken")

    def test_a_missing_queue_or_exchange_always_waits(self):
        self.unroutable("drop")
        self.write("invoices", exchange="", customers=1)
        self.sql("UPDATE message_outbox SET business_key = 'other'")
        self.write("order.paid", exchange="shpo", customers=1)
        self.start("relmq-publisher")
        self.until_sql(STATES, "invoices 2 1\norder.paid 2 1")

    @quick
    def test_a_redirection_says_that_its_rows_would_be_dropped(self):
        self.unroutable("drop")
        self.write("order.paid", exchange="shpo", customers=1)
        (self.folder / "password").write_text("sesame")
        self.serve(actions=True, password_file="password")
        for key, is_told in ("order.payed", True), ("order.paid", False):
            said = self.call("relmq", "outbox", "retry", "1", "--to-exchange", "shop", "--to-routing-key", key)
            page = self.get(f"/preview?do=redirect&item=1&to_exchange=shop&to_routing_key={key}",
                            Authorization=login("anna:sesame")).text
            self.assertIn("Redirect 1 row", page)
            self.assertEqual(["drops" in text for text in (said, page)], [is_told] * 2)

    def test_a_postponed_binding_holds_only_events_that_wait_anyway(self):
        """Setup has run for a deploy that never came, so no queue will get these events."""
        self.start("relmq-consumer")
        self.until_sql("SELECT COUNT(*) FROM relmq_consumer", 1)
        more = [{"exchange": "shop", "routing_key": f"order.{name}"} for name in ("viewed", "liked")]
        newer = {"consumer": {"queues": [BILLING | {"bindings": BILLING["bindings"] + more}]}}
        self.assertIn("postponed", self.call("relmq", "setup", config=newer))
        self.unroutable(drop="order.viewed")
        self.write("order.viewed", "order.paid", "order.liked", customers=1)
        self.start("relmq-publisher")
        self.until_sql(STATES, "order.liked 2 1")
        self.until_sql(PAID, 1)
        self.assertIn("is postponed", self.call("relmq", "trace", "order.liked-0", config=newer))

    def test_events_of_an_adopted_table(self):
        self.unroutable(drop="order.viewed")
        self.sql("CREATE TABLE events (id SERIAL PRIMARY KEY, routing_key VARCHAR(99), business_key VARCHAR(99),"
                 " payload TEXT, sent_at DATETIME NULL)")
        self.sql("INSERT INTO events (routing_key, business_key, payload)"
                 """ VALUES ('order.viewed', 'anna', '{}'), ('order.paid', 'anna', '{"n": 1}')""")
        adopt = "relmq", "adopt", f"{self.name}.events", "--exchange", "shop", "--by", "reading", "--map", "msg_id=id"
        self.assertEqual(self.line_in(self.call(*adopt))["exchange"], "shop")
        self.call(*adopt, "--yes")
        self.start("relmq", "run")
        self.until_sql(PAID, 1)
        self.until_sql(STATES, "")

    def test_commands_say_beforehand_that_events_lose_their_subscriber(self):
        self.assertEqual(self.line_in(self.told), {"exchange": "shop", "routing_key": "#", "then": "drop"})
        self.unroutable()
        line = {"exchange": "shop", "routing_key": "order.paid", "then": "set_aside"}
        unbound, mail = BILLING | {"bindings": []}, BILLING | {"queue": "mail"}
        for queues, *command in ([unbound], "setup", "--prune", "--dry-run"), ([], "queue", "retire", "billing"):
            self.configure(consumer={"queues": queues})
            said = self.call("relmq", *command)
            self.assertIn("will wait, and hold up the later rows of their keys", said)
            self.assertEqual(self.line_in(said), line)
        self.unroutable(drop="order.*")
        self.assertRegex(self.call("relmq", "queue", "retire", "billing"), "(?m)will be dropped$")
        self.configure(consumer={"queues": [mail]})
        self.call("relmq", "setup")
        self.assertNotIn("note:", self.call("relmq", "queue", "retire", "billing"))

    def test_an_event_waits_while_its_recorded_binding_is_missing(self):
        """The relay's own file has no binding. Only relmq_binding tells it that another service subscribes."""
        self.unroutable("drop")
        manage("DELETE", f"bindings/{self.name}/e/shop/q/billing/order.paid")
        self.write("order.paid", customers=1)
        self.write("order.copied", customers=1, headers='{"BCC": ["order.paid"]}')
        self.sql("UPDATE message_outbox SET business_key = msg_id")
        self.start("relmq-publisher", config={"consumer": {"queues": []}})
        self.until_sql(STATES, "order.copied 2 1\norder.paid 2 1")
        self.assertRegex(self.now("order.paid-0")["command"],
                         "^relmq setup --config .* && relmq outbox retry --all .* --msg-id order.paid-0 --config ")

    def test_an_empty_routing_key_subscribes_to_all_events_of_a_fanout_exchange(self):
        self.unroutable("drop")
        self.configure(consumer={"queues": [BILLING | {"bindings": [{"exchange": "amq.fanout", "routing_key": ""}]}]})
        self.assertNotIn("note:", self.call("relmq", "setup"))
        manage("DELETE", f"queues/{self.name}/billing")
        self.write("order.paid", exchange="amq.fanout", customers=1)
        self.start("relmq-publisher")
        self.until_sql(STATES, "order.paid 2 1")

    def test_send_says_that_no_binding_matches(self):
        for key, is_told in ("order.viewed", True), ("order.paid", False):
            said = self.capture("relmq", "send", "--json", "--exchange", "shop", key, "{}")
            self.assertEqual("publisher.unroutable" in said.stderr, is_told)
            self.assertEqual(list(json.loads(said.stdout)), ["msg_id"])


class WithoutBroker(WithRabbitMQ):
    servers = ("mysql",)
    test_an_event_waits_while_its_recorded_binding_is_missing = None  # the record is the binding
    test_an_empty_routing_key_subscribes_to_all_events_of_a_fanout_exchange = None  # every exchange is a topic one
    test_send_says_that_no_binding_matches = None  # it refuses the event

    def prepare(self):
        self.without_broker()
        super().prepare()

    @quick
    def test_an_exchange_without_bindings_exists_if_the_key_names_it(self):
        self.configure(publisher={"unroutable": {"events": [{"exchange": "audit", "then": "drop"}]}})
        self.write("seen", exchange="audit")
        self.start("relmq-publisher")
        self.until_sql(STATES, "")
