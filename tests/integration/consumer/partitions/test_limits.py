"""Eight partitions on a broker that allows fewer connections or channels."""

from tests.integration.admin.install.setup.fresh import Fresh
from tests.rig import manage

COUNT = 400


class Limits(Fresh):
    def status(self):
        return self.capture("relmq", "status", "--json", status=(0, 1)).stdout

    def works_with(self, limit, value, processes=1, turn_ms=10000):
        statements = ["DO SLEEP(0.005)", "INSERT INTO effects (n) VALUES (:payload.n)"]
        self.config["consumer"] = {"workers": 2, "batch_max": 5, "report_interval": "200ms", "queues": [
            {"queue": self.queue, "partitions": 8, "handler": {"kind": "sql", "statements": statements}}]}
        self.setup()
        rows = ", ".join(f"('{self.queue}', 'k{n % 40}', JSON_OBJECT('n', {n}))" for n in range(COUNT))
        self.sql("CREATE TABLE effects (id SERIAL, n INT);"
                 f"INSERT INTO message_outbox (routing_key, business_key, payload) VALUES {rows}")
        manage("PUT", limit, {"value": value})
        self.addCleanup(manage, "DELETE", limit)
        self.start("relmq-publisher")
        for _ in range(processes):
            self.start("relmq-consumer", fail=f"receiver.turn_ms={turn_ms},receiver.ask_again_ms=2000")
        self.until(lambda: self.sql("SELECT COUNT(*) FROM effects"), str(COUNT))
        self.assertEqual(self.sql("SELECT n FROM effects ORDER BY n % 40, id").split(),
                         [str(n) for n in sorted(range(COUNT), key=lambda n: n % 40)])
        self.until(lambda: "lacks broker connections" in self.status())

    def test_connections(self):
        limit = f"vhost-limits/{self.vhost}/max-connections"
        self.works_with(limit, 8, turn_ms=100)  # a turn ends with unacked messages
        manage("PUT", limit, {"value": 100})
        self.until(lambda: "lacks broker connections" in self.status(), False)
        self.assertNotIn("have no consumer", self.status())

    def test_channels(self):
        self.works_with(f"user-limits/{self.user}/max-channels", 6)

    def test_two_processes(self):
        self.works_with(f"user-limits/{self.user}/max-connections", 9, processes=2)
