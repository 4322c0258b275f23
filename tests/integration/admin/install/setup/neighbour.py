"""The fixture of tests with a foreign work queue, which each test declares as another program would."""

import json

from tests.rig import BUILD, manage

from .fresh import Fresh

PLUGIN = {"kind": "plugin", "path": str(BUILD / "tests/test_plugin.so")}
EFFECTS = "SELECT GROUP_CONCAT(id, ':', attempt ORDER BY id) FROM effects"


class Neighbour(Fresh):
    def setUp(self):
        super().setUp()
        self.sql("CREATE TABLE effects (id VARBINARY(9), `key` BLOB, body BLOB, attempt INT)")
        self.entry = {"queue": self.queue, "work_queue": "foreign", "tiers": ["100ms"], "max_attempts": 2,
                      "on_error": "attempt", "handler": PLUGIN}
        del self.config["dlx"]
        self.configure(consumer={"queues": [self.entry]})
        self.dead_letters = f"dead-{self.queue}"
        self.declare(self.dead_letters)

    def peek(self, queue):
        got = manage("POST", f"queues/{self.vhost}/{queue}/get",
                     {"count": 9, "ackmode": "ack_requeue_true", "encoding": "auto"})
        return [message["properties"]["message_id"] for message in got]

    def publish(self, name, body, headers=None):
        manage("POST", f"exchanges/{self.vhost}/amq.default/publish", {
            "routing_key": self.queue, "payload": body, "payload_encoding": "string",
            "properties": {"message_id": name, "priority": 3, "headers": headers or {}}})

    def problems(self):
        said = self.relmq("status", "--problems", "--json", status=(0, 1))
        return [problem["name"] for problem in json.loads(said)["problems"]]

    def retry_park_and_replay(self):
        """Returns the daemon, when it has no problem."""
        daemon = self.start("relmq", "run")
        for name, body in ("a", "done"), ("b", "until:2"), ("c", "retry"):
            self.publish(name, body)
        self.until_sql(EFFECTS, "a:1,b:2")
        self.until(lambda: self.peek(f"{self.queue}.parked"), ["c"])
        (self.folder / "body").write_text("done")
        self.relmq("parked", "replay", "c", "--edit", "body", "--yes")
        self.until_sql(EFFECTS, "a:1,b:2,c:1")
        self.until(self.problems, [])
        return daemon
