"""Rows with the header x-delay. An exchange of the delayed-message plugin returns them, and delivers them all the same.

delaying_exchange.erl plays the plugin, unless the broker has the real one."""

import base64
import json
from pathlib import Path

from tests.rig import ALL_RIGHTS, ENV, Case, manage, stack

LOAD = """{ok, Tokens, _} = erl_scan:string(binary_to_list(base64:decode("%s"))),
Split = fun({dot, _} = Dot, {Form, Forms}) -> {[], Forms ++ [Form ++ [Dot]]};
           (Token, {Form, Forms}) -> {Form ++ [Token], Forms} end,
{[], Forms} = lists:foldl(Split, {[], []}, Tokens),
{ok, Module, Code} = compile:forms([element(2, erl_parse:parse_form(Form)) || Form <- Forms]),
code:purge(Module), code:load_binary(Module, "", Code),
rabbit_registry:register(exchange, <<"x-delayed-message">>, Module)."""
UNLOAD = 'rabbit_registry:unregister(exchange, <<"x-delayed-message">>).'
STATES = "SELECT status, COUNT(*) FROM message_outbox GROUP BY 1"


class Broker(Case):
    def prepare(self):
        self.vhost = self.name
        self.call("relmq", "migrate")
        self.configure(publisher={"retry_delays": ["50ms"], "unroutable": {"default": "wait"}},
                       rabbitmq={"management_url": f"http://127.0.0.1:{ENV['RELMQ_MGMT_PORT']}"})
        manage("PUT", f"queues/{self.vhost}/reminders", {"durable": True})

    def exchange(self, name, kind, **more):
        arguments = {"x-delayed-type": "direct"} if kind == "x-delayed-message" else {}
        manage("PUT", f"exchanges/{self.vhost}/{name}", {"type": kind, "durable": True, "arguments": arguments} | more)
        self.addCleanup(manage, "DELETE", f"exchanges/{self.vhost}/{name}")

    def bind(self, exchange, to="q/reminders"):
        manage("POST", f"bindings/{self.vhost}/e/{exchange}/{to}", {"routing_key": "due"})

    def write(self, exchange, *delays):
        for delay in delays:
            self.sql("INSERT INTO message_outbox (exchange, routing_key, business_key, msg_id, headers, payload)"
                     " VALUES (%s, 'due', 'k', %s, %s, '')", exchange, repr(delay), json.dumps({"x-delay": delay}))

    def arrived(self):
        got = manage("POST", f"queues/{self.vhost}/reminders/get",
                     {"count": 99, "ackmode": "ack_requeue_true", "encoding": "auto"})
        return sorted(message["properties"]["message_id"] for message in got)

    def problems(self, **options):
        status = json.loads(self.capture("relmq", "status", "--json", status=(0, 1), **options).stdout)
        return {problem["name"]: problem for problem in status["problems"]}

    def waits_for_its_binding(self, **options):
        self.exchange("plain", "topic")
        self.write("plain", 50)
        self.start("relmq-publisher", **options)
        self.until(lambda: self.number("SELECT MAX(retry_count) FROM message_outbox") > 1)
        self.bind("plain")
        self.until(self.arrived, ["50"])


class WithoutThePlugin(Broker):
    def test_a_returned_row_waits_for_its_binding_as_any_other(self):
        self.waits_for_its_binding()


class WithThePlugin(Broker):
    def prepare(self):
        super().prepare()
        if "x-delayed-message" not in str(manage("GET", "overview")["exchange_types"]):
            source = Path(__file__).with_name("delaying_exchange.erl").read_bytes()
            stack("ctl", "eval", LOAD % base64.b64encode(source).decode())
            self.addCleanup(stack, "ctl", "eval", UNLOAD)
        self.exchange("later", "x-delayed-message")

    def sends_each_once(self, exchange, **options):
        delays = 50, 60, "70".zfill(30), 80.5, 0, -5
        self.write(exchange, *delays)
        relay = self.start("relmq-publisher", **options)
        self.until_sql(STATES, "")
        self.until(self.arrived, sorted(map(repr, delays)))
        self.assertEqual(self.problems(), {})
        return relay

    def test_each_message_is_sent_once(self):
        self.bind("later")
        self.assertEqual(self.sends_each_once("later").log().count("count as sent"), 1)

    def test_also_to_an_exchange_that_is_not_durable(self):
        self.exchange("brief", "x-delayed-message", durable=False, auto_delete=True)
        self.bind("brief")
        self.sends_each_once("brief")

    def test_also_to_an_exchange_with_an_alternate_exchange(self):
        self.exchange("spare", "fanout")
        self.exchange("twofold", "x-delayed-message",
                      arguments={"x-delayed-type": "direct", "alternate-exchange": "spare"})
        self.bind("twofold")
        self.sends_each_once("twofold")

    def account_without_configure(self):
        manage("PUT", f"users/{self.name}", {"password": ENV["RELMQ_AMQP_PASSWORD"], "tags": ""})
        self.addCleanup(manage, "DELETE", f"users/{self.name}")
        manage("PUT", f"permissions/{self.vhost}/{self.name}", ALL_RIGHTS | {"configure": "^$"})
        return {"rabbitmq": {"user": self.name}}

    def test_an_account_that_cannot_find_out_keeps_the_row_and_is_told_why(self):
        self.bind("later")
        self.write("later", 50, 60)
        self.start("relmq-publisher", config=self.account_without_configure())
        self.until_sql(STATES, "3 2")
        self.until(self.arrived, ["50", "60"])
        self.assertIn("needs the right configure", self.problems()["rows-abandoned"]["sentence"])

    def test_status_follows_an_alternate_exchange_of_a_policy(self):
        self.exchange("plain", "topic")
        self.write("plain", 50)
        self.start("relmq-publisher")
        self.until_sql(STATES, "3 1")
        self.exchange("spare", "fanout")
        self.bind("spare")
        manage("PUT", f"policies/{self.vhost}/spare",
               {"pattern": "^plain$", "apply-to": "exchanges", "definition": {"alternate-exchange": "spare"}})
        self.assertIn("now lead to queue", self.problems()["rows-abandoned"]["sentence"])

    def test_status_names_delayed_messages_that_no_queue_will_get(self):
        self.write("later", 3600000)
        self.start("relmq-publisher")
        problem = self.until(lambda: self.problems().get("delayed-unbound"))
        self.assertIn("later/due reach no queue: 1 row(s) with x-delay", problem["sentence"])
        self.bind("later")
        self.assertEqual(self.problems(), {})

    def test_a_row_that_a_plain_exchange_returns_is_kept(self):
        self.exchange("plain", "topic")
        self.write("plain", 50)
        self.start("relmq-publisher")
        self.until_sql(STATES, "3 1")
        self.assertIn("no queue is bound", self.problems()["rows-abandoned"]["sentence"])

        self.bind("plain")
        problem = self.problems()["rows-abandoned"]
        self.assertIn('now lead to queue "reminders"', problem["sentence"])
        self.assertIn("outbox retry", problem["command"])

    def test_a_delaying_exchange_behind_a_plain_one(self):
        """The rows are also like those that 0.6.0 has left of a delaying exchange."""
        self.exchange("plain", "topic")
        self.bind("plain", "e/later")
        self.bind("later")
        self.write("plain", 50, 60)
        self.start("relmq-publisher")
        self.until_sql(STATES, "3 2")
        self.until(self.arrived, ["50", "60"])

        for config, words in ({}, 'delivers it to queue "reminders"'), ({"management_url": ""}, "may deliver it"):
            problem = self.problems(config={"rabbitmq": config})["rows-abandoned"]
            traced = self.call("relmq", "trace", "50", config={"rabbitmq": config})
            for said in problem["sentence"] + problem["command"], traced:
                self.assertIn(words, said)
                self.assertNotRegex(said, "outbox retry|no queue is bound")
            self.assertIn("outbox list", problem["command"])

    def test_status_does_not_call_a_headers_exchange_unbound(self):
        self.exchange("sorted", "headers")
        manage("POST", f"bindings/{self.vhost}/e/sorted/q/reminders", {"arguments": {"kind": "a"}})
        self.write("sorted", 50)
        self.start("relmq-publisher")
        self.until_sql(STATES, "3 1")
        self.assertIn("has bindings, but does not route by", self.problems()["rows-abandoned"]["sentence"])
