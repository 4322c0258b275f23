"""Services that share a database or a virtual host. A service is a configuration whose handler fills `effects`."""

import json

from tests.rig import ENV, Case


class Services(Case):
    def prepare(self):
        self.sql("CREATE TABLE effects (queue VARCHAR(20), n INT)")
        self.configure(rabbitmq={"management_url": f"http://127.0.0.1:{ENV['RELMQ_MGMT_PORT']}"},
                       consumer={"report_interval": "200ms"}, publisher={"lease": "2s"})
        self.written = 0

    @staticmethod
    def service(queue, *keys, **more):
        """The queue gets the events of the exchange `shop` with these routing keys."""
        handler = {"kind": "sql", "statements": [f"INSERT INTO effects VALUES ('{queue}', :payload.n)"]}
        bindings = [{"exchange": "shop", "routing_key": key} for key in keys]
        return {"consumer": {"queues": [{"queue": queue, "handler": handler, "bindings": bindings} | more]}}

    def write(self, count, routing_key, exchange=""):
        numbers = range(self.written, self.written + count)
        self.written += count
        self.sql("INSERT INTO message_outbox (exchange, routing_key, payload) VALUES " + ", ".join(
            f"('{exchange}', '{routing_key}', '{{\"n\": {n}}}')" for n in numbers))

    def problem(self, name, config=None):
        """The problem's sentences, or ""."""
        problems = json.loads(self.capture("relmq", "status", "--json", config=config).stdout)["problems"]
        return " ".join(found["sentence"] for found in problems if found["name"] == name)
