"""The limits of a hosted broker, with the values of Amazon MQ for RabbitMQ 4 and with lower ones."""

import json

from tests.rig import ALL_RIGHTS, ENV, Case, manage, stack

STORE = "INSERT INTO effects (q, n) VALUES (:payload.q, :payload.n)"
RETRY = r"""while read -r m; do echo called >>$0; echo "$m" | sed 's/,"key".*/,"verdict":"retry"}/'; done"""
KEYS = 5
OUT_OF_ORDER = f"""SELECT COUNT(*) FROM (SELECT n, LAG(n) OVER (PARTITION BY q, n % {KEYS} ORDER BY id) AS earlier
                   FROM effects) e WHERE earlier >= n"""


class Limited(Case):
    def prepare(self):
        self.sql("CREATE TABLE effects (id SERIAL, q VARCHAR(20), n INT)")
        self.written = 0
        self.configure(rabbitmq={"management_url": f"http://127.0.0.1:{ENV['RELMQ_MGMT_PORT']}"})

    def limit(self, key, value):
        """Sets a key of rabbitmq.conf for new connections."""
        before = stack("ctl", "eval", f"application:get_env(rabbit, {key}).").stdout.strip()
        stack("ctl", "eval", f"application:set_env(rabbit, {key}, {value}).")
        self.addCleanup(stack, "ctl", "eval", f"case {before} of {{ok, V}} -> application:set_env(rabbit, {key}, V);"
                                              f" _ -> application:unset_env(rabbit, {key}) end.")

    def use_own_user(self):
        """A limit on the shared user would also count the channels that the broker still tracks from other tests."""
        manage("PUT", f"users/{self.name}", {"password": ENV["RELMQ_AMQP_PASSWORD"], "tags": "administrator"})
        self.addCleanup(manage, "DELETE", f"users/{self.name}")
        manage("PUT", f"permissions/{self.name}/{self.name}", ALL_RIGHTS)
        self.configure(rabbitmq={"user": self.name})

    def use(self, count, last=None, **keys):
        self.queues = [f"q{i}" for i in range(count)]
        entries = [{"queue": name, "handler": {"kind": "sql", "statements": [STORE]}} | keys for name in self.queues]
        entries[-1] |= last or {}
        self.configure(consumer={"workers": 2, "report_interval": "200ms", "queues": entries},
                       dlx={"queues": [{"queue": name, "tiers": ["1s"]} for name in self.queues]})
        self.call("relmq", "setup")

    def write(self, each):
        rows = [f"('{q}', 'k{n % KEYS}', JSON_OBJECT('q', '{q}', 'n', {n}))"
                for n in range(self.written, self.written + each) for q in self.queues]
        self.written += each
        self.sql(f"INSERT INTO message_outbox (routing_key, business_key, payload) VALUES {','.join(rows)}")

    def backlog(self, each):
        self.write(each)
        relay = self.start("relmq-publisher")
        self.until_sql("SELECT COUNT(*) FROM message_outbox", 0)
        return relay

    def all_take_effect_in_order(self):
        self.until_count("SELECT COUNT(*) FROM effects", self.written * len(self.queues))
        self.assertEqual(self.number(OUT_OF_ORDER), 0)

    def on_broker(self, what, *columns):
        return json.loads(stack("ctl", "-q", "--formatter", "json", f"list_{what}", *columns).stdout)

    def messages_left(self):
        return sum(queue["messages"] for queue in self.on_broker("queues", "-p", self.name, "messages"))

    def receivers(self):
        return [each["peer_port"] for each in self.on_broker("connections", "peer_port", "vhost", "client_properties")
                if each["vhost"] == self.name and "relmq-consumer receiver" in str(each)]


class ConsumersOfAChannel(Limited):
    """RabbitMQ 3.10 lacks this limit. There the same cases must keep their one connection."""

    def prepare(self):
        super().prepare()
        self.has_limit = not manage("GET", "overview")["rabbitmq_version"].startswith(("3.10.", "3.11.", "3.12."))

    def works_with(self, limit, connections):
        self.limit("consumer_max_per_channel", limit)
        self.backlog(60)
        consumer = self.start("relmq-consumer")
        self.all_take_effect_in_order()
        self.assertEqual(len(self.receivers()), connections if self.has_limit else 1)
        self.until(lambda: self.capture("relmq", "status", status=(0, 1, 3)).returncode, 0)

        self.write(60)
        self.all_take_effect_in_order()
        self.stop(consumer)
        self.assertNotRegex(consumer.log(), "(?i)warn|error")
        self.until(self.messages_left, 0)

    def test_eleven_queues(self):
        self.use(11)
        self.works_with(10, connections=2)

    def test_ten_queues_keep_their_one_connection(self):
        self.use(10)
        self.works_with(10, connections=1)

    def test_many_queues_with_one_channel_on_a_connection(self):
        self.limit("channel_max", 1)
        self.use(23)
        self.works_with(5, connections=5)

    def test_one_consumer_and_partitions(self):
        self.use(3, last={"partitions": 3})
        self.works_with(1, connections=3)

    def test_a_lost_connection_leaves_the_others_alone(self):
        self.use(4)
        self.limit("consumer_max_per_channel", 2)
        self.backlog(300)
        self.start("relmq-consumer")
        self.until(lambda: self.number("SELECT COUNT(DISTINCT q) FROM effects"), 4)
        for closed in self.receivers():
            others = set(self.receivers()) - {closed}
            self.write(100)
            stack("ctl", "eval", '[rabbit_networking:close_connection(P, "test") || P <- rabbit_networking:'
                                 "connections(), rabbit_networking:"
                                 f"connection_info(P, [peer_port]) == [{{peer_port, {closed}}}]].")
            self.write(100)
            self.all_take_effect_in_order()
            self.assertLess(others, set(self.receivers()) - {closed})
        self.until(self.messages_left, 0)

    def test_a_queue_that_appears_later_is_one_too_many(self):
        self.use(3)
        self.limit("consumer_max_per_channel", 2)
        manage("DELETE", f"queues/{self.name}/q1")
        self.until_logged(self.start("relmq-consumer"), "consuming 2 queue(s)")
        self.call("relmq-test-declare")
        self.backlog(20)
        self.all_take_effect_in_order()

    def test_the_refusal_repeats_no_call(self):
        calls = self.folder / "calls"
        self.use(3)
        self.config["consumer"]["queues"][0] |= {"max_attempts": 1, "handler": {
            "kind": "exec", "command": ["/bin/sh", "-c", RETRY, str(calls)]}}
        self.limit("consumer_max_per_channel", 2)
        self.backlog(1)
        consumer = self.start("relmq-consumer", fail="receiver.subscribed=delay:500")
        self.until_logged(consumer, "is parked")
        self.assertEqual(calls.read_text(), "called\n")

    def test_too_few_channels_for_all_queues(self):
        self.use(3)
        self.limit("consumer_max_per_channel", 1)
        self.stop(self.backlog(10))
        self.use_own_user()
        limit = f"user-limits/{self.name}/max-channels"
        manage("PUT", limit, {"value": 3})
        self.start("relmq-consumer")
        self.until(lambda: self.number("SELECT COUNT(*) FROM effects") >= 20)
        if self.has_limit:
            self.until(lambda: "lacks broker connections" in self.call("relmq", "status", status=(0, 1, 3)))
        manage("PUT", limit, {"value": 100})
        self.all_take_effect_in_order()

    def test_a_queue_is_retired_with_one_consumer(self):
        self.use(2)
        self.limit("consumer_max_per_channel", 1)
        self.stop(self.backlog(100))
        del self.config["consumer"]["queues"][1], self.config["dlx"]["queues"][1]
        self.call("relmq", "queue", "retire", "q1", "--to", "q0", "--yes", "--force")
        self.start("relmq-consumer")
        self.all_take_effect_in_order()


class OtherLimits(Limited):
    def test_the_default_policies_of_a_cluster(self):
        full = {"max-length": 500000, "overflow": "reject-publish"}
        is_old = manage("GET", "overview")["rabbitmq_version"].startswith(("3.10.", "3.11."))  # knows no queue types
        for kind, name, queues, definition in (
                ("policies", "classic", "classic_queues", full | {"queue-mode": "lazy"}),
                ("policies", "quorum", "quorum_queues", full),
                ("operator-policies", "managed", "classic_queues", {"queue-version": 2})):
            if kind == "policies" or not is_old:
                manage("PUT", f"{kind}/{self.name}/{name}", {
                    "pattern": ".*", "apply-to": "queues" if is_old else queues, "priority": 1,
                    "definition": definition})
        self.limit("default_queue_type", "rabbit_quorum_queue")
        self.use(2, last={"partitions": 2})
        self.backlog(20)
        self.start("relmq-consumer")
        self.all_take_effect_in_order()
        self.until(lambda: self.capture("relmq", "status", status=(0, 1, 3)).returncode, 0)

    def test_a_message_over_the_size_limit_stays_in_the_outbox(self):
        self.limit("max_message_size", 524288)
        before = stack("ctl", "eval", "persistent_term:get(max_message_size, 0).").stdout.strip()  # RabbitMQ 4's copy
        stack("ctl", "eval", "persistent_term:put(max_message_size, 524288).")
        self.addCleanup(stack, "ctl", "eval", f"persistent_term:put(max_message_size, {before}).")
        self.use(1)
        self.sql("INSERT INTO message_outbox (routing_key, payload) VALUES ('q0', REPEAT('x', 524289))")
        self.write(20)
        self.start("relmq", "run")
        self.all_take_effect_in_order()
        self.until(lambda: "524288" in self.sql("SELECT last_error FROM message_outbox"))

    def test_setup_names_the_limit_of_queues(self):
        self.limit("cluster_queue_limit", len(manage("GET", "queues?columns=name")) + 3)
        if manage("GET", "overview")["rabbitmq_version"].startswith("3."):  # which limits only a virtual host
            manage("PUT", f"vhost-limits/{self.name}/max-queues", {"value": 3})
        with self.assertRaisesRegex(AssertionError, "refuses a new queue.*limit"):
            self.use(2)

    def test_no_room_for_an_exchange(self):
        self.limit("cluster_exchange_limit", 1)
        self.use(1)
        self.write(20)
        self.start("relmq", "run")
        self.all_take_effect_in_order()
