"""Deploys of a service whose handler records each effect, and fails for a number that the table `blocked` has."""

import json

from .services import Services

WAITING = "SELECT COUNT(*) FROM message_deferred"


class Deploys(Services):
    def prepare(self):
        super().prepare()
        self.sql("CREATE TABLE blocked (n INT PRIMARY KEY)")
        if "rabbitmq" not in self.servers:
            self.without_broker()
        self.env["RELMQ_FAIL"] = "agreement.round_ms=100,audit.lag_ms=400"
        self.configure(consumer={"report_interval": "1s"})

    @classmethod
    def release(cls, queue, *keys, **more):
        file = cls.service(queue, *keys, **more)
        file["consumer"]["queues"][0]["handler"]["statements"][:0] = [
            "INSERT INTO blocked SELECT n FROM blocked WHERE n = :payload.n"]
        return file | {"dlx": {"queues": [{"queue": queue, "tiers": ["1h"]}]}}

    def deploy(self, file, *options):
        """Returns what the set-up has said."""
        self.configure(**file)
        return self.call("relmq", "setup", "--prune", *options)

    def send(self, count, routing_key="order.placed", exchange="shop", key=""):
        self.write(count, routing_key, exchange)
        self.sql("UPDATE message_outbox SET business_key = %s WHERE status = 0", key)
        relay = self.start("relmq-publisher")
        self.until_sql("SELECT COUNT(*) FROM message_outbox WHERE status <> 1", 0)
        self.stop(relay)

    def consumer(self):
        process = self.start("relmq-consumer")
        self.until_sql(f"SELECT MAX(1) FROM relmq_consumer WHERE JSON_EXTRACT(report, '$.pid') = {process.pid}", 1)
        return process

    def consume_until(self, read, expected):
        consumer = self.consumer()
        self.until(read, expected)
        self.stop(consumer)

    def effects(self):
        return [n for n, in self.rows("SELECT n FROM effects ORDER BY n")]

    def parked(self):
        return len(self.capture("relmq", "parked", "export").stdout.splitlines())

    def problems(self):
        said = json.loads(self.capture("relmq", "status", "--json").stdout)
        return {(each["name"], each["subject"]) for each in said["problems"] if each["name"] != "latency"}

    def retire(self, *arguments, status=0):
        return self.call("relmq", "queue", "retire", *arguments, "--yes", status=status)
