"""`relmq run` without a broker, whose queue `work` calls an external handler."""

import json

from tests.rig import Case


class Calling(Case):
    servers = ("mysql",)

    def launch(self, handler, env=None, fail=None, **keys):
        self.configure(broker="none", serve={"cache": "0s"}, dlx={"queues": [{"queue": "work", "tiers": ["100ms"]}]},
                       consumer={"report_interval": "100ms", "queues": [{"queue": "work", "handler": handler} | keys]})
        self.call("relmq", "setup")
        self.daemon = self.await_page(self.start("relmq", "run", env=env, fail=fail))
        self.written = 0

    def write(self, count, kind="order", headers="NULL"):
        """`headers` is an SQL expression."""
        rows = [f"('work', 'm{n}', 'k{n}', '{kind}', {headers}, '{{}}')"
                for n in range(self.written, self.written + count)]
        self.sql("INSERT INTO message_outbox (routing_key, msg_id, business_key, type, headers, payload) VALUES "
                 + ",".join(rows))
        self.written += count

    def all_are_done(self):
        self.until_sql("SELECT COUNT(*) FROM message_inbox WHERE state = 1", self.written)
        self.assertEqual(self.sql("SELECT msg_id FROM message_parked"), "")

    def pause(self):
        """The sentence of the problem queue-paused, or ""."""
        problems = json.loads(self.call("relmq", "status", "--json"))["problems"]
        return "".join(problem["sentence"] for problem in problems if problem["name"] == "queue-paused")

    def all_that_is_shown(self):
        tables = [self.rows(f"SELECT * FROM {name}") for name, in self.rows("SHOW TABLES")]
        return f"{tables}{self.daemon.log()}{self.get('/').text}{self.call('relmq', 'trace', 'm0')}"
