"""A small installation, as the examples of the help assume it: relmq.json, and the queue orders with a SQL handler."""

import json

from tests.rig import BUILD, ENV, Case

HANDLER = {"kind": "sql", "statements": ["INSERT INTO effects (n) VALUES (:payload.n)"]}


class Orders(Case):
    def prepare(self):
        self.env["PATH"] = f"{BUILD}:{ENV['PATH']}"
        self.sql("CREATE TABLE effects (id SERIAL PRIMARY KEY, n INT)")
        self.configure(
            rabbitmq={"management_url": f"http://127.0.0.1:{ENV['RELMQ_MGMT_PORT']}"},
            consumer={"report_interval": "200ms",
                      "queues": [{"queue": "orders", "handler": HANDLER, "max_attempts": 1}]})

    def set_up(self, **sections):
        self.configure(**sections)
        self.call("relmq", "setup")

    def send(self, msg_id, n, key="", queue="orders"):
        """The handler fails a message whose `n` is no number."""
        self.sql("INSERT INTO message_outbox (routing_key, msg_id, business_key, content_type, payload)"
                 " VALUES (%s, %s, %s, 'application/json', %s)", queue, msg_id, key, json.dumps({"n": n}))

    def handle_all(self):
        self.call("relmq", "run", "--until-idle", status=(0, 4, 5, 6))

    def park(self, **values):
        """Parks a message for each id, with that value as its `n`. An underscore in an id stands for a dash."""
        for msg_id, n in values.items():
            self.send(msg_id.replace("_", "-"), n)
        self.handle_all()
        self.until(lambda: len(self.parked()), len(values))

    def parked(self):
        lines = self.capture("relmq", "parked", "list", "--json").stdout.splitlines()
        return sorted(json.loads(line)["id"] for line in lines)

    def effects(self):
        return self.sql("SELECT n FROM effects ORDER BY id").split()

    def problems(self):
        status = json.loads(self.capture("relmq", "status", "--json", status=(0, 1)).stdout)
        return [problem["name"] for problem in status["problems"]]
