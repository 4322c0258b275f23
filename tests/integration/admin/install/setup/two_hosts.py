"""A database whose own virtual host has the queue "mail", and a second virtual host with a queue of the same name."""

import json

from tests.rig import ALL_RIGHTS, ENV, Case, manage

HANDLER = {"kind": "sql", "statements": ["INSERT INTO effects (queue) VALUES (:queue)"]}
ROWS = "SELECT DISTINCT vhost FROM relmq_layout"
RECORD = "SELECT DISTINCT vhost FROM outbox_lease"
STEP = {"name": "pay", "command": "events", "undo": "refund"}
SAGAS = {"sagas": [{"name": "order", "queue": "saga", "within": "1h", "steps": [STEP]}]}
NO_QUEUES = {"consumer": {"queues": []}}


def queue(name, **keys):
    return {"queue": name, "tiers": ["1s"], "handler": HANDLER} | keys


class TwoHosts(Case):
    def prepare(self):
        self.other = self.name + "_b"
        manage("PUT", f"vhosts/{self.other}", {})
        self.addCleanup(manage, "DELETE", f"vhosts/{self.other}")
        manage("PUT", f"permissions/{self.other}/{ENV['RELMQ_AMQP_USER']}", ALL_RIGHTS)
        self.sql("CREATE TABLE effects (id SERIAL PRIMARY KEY, queue VARCHAR(100))")
        self.configure(publisher={"lease": "2s"}, consumer={"workers": 1, "queues": [queue("mail")]})
        self.edited = {"rabbitmq": {"vhost": self.other}}
        self.second = self.edited | {"consumer": {"queues": [queue("events")]}}

    def add_wrong_queue(self):
        """Without it, a wrong relay's messages would come back, and could still reach the right queue."""
        manage("PUT", f"queues/{self.other}/mail", {"durable": True})

    def write(self, count=40):
        self.sql("INSERT INTO message_outbox (routing_key, payload) VALUES " + ", ".join(["('mail', '{}')"] * count))

    def until_effects(self, count):
        self.until_sql("SELECT COUNT(*) FROM effects", count)

    def until_sent(self):
        self.until_sql("SELECT COUNT(*) FROM message_outbox WHERE status <> 1", 0)

    def problems(self, config=None):
        status = json.loads(self.capture("relmq", "status", "--json", config=config, status=(0, 1)).stdout)
        return {each["name"]: json.dumps(each) for each in status["problems"]}

    def start_saga(self):
        """Another line sends a command to "events" in the second virtual host. Returns that line's database."""
        orders = self.create_database(self.other)
        order = self.edited | SAGAS | NO_QUEUES | {"mysql": {"database": self.other}}
        self.call("relmq", "setup", config=order)
        self.start("relmq", "run", config=order)
        orders.sql("INSERT INTO message_outbox (msg_id, routing_key, payload) VALUES ('o1', 'saga', '{}')")
        self.until(lambda: orders.number("SELECT COUNT(*) FROM message_saga"), 1)
        return orders

    def until_held(self, config, effects=0):
        self.until_logged(self.start("relmq-consumer", config=config), "is not run")
        self.until_effects(effects)
