"""A database of its own for each test, with or without a broker, and a user's commands with their output."""

from tests.rig import ENV, Case


def sql_queue(queue, *statements, **keys):
    return {"queue": queue, "handler": {"kind": "sql", "statements": list(statements)}} | keys


class Desk(Case):
    servers = ("mysql",)

    def setUp(self):
        super().setUp()
        self.configure(broker="rabbitmq" if "rabbitmq" in self.servers else "none", dlx={"queues": []})
        if "rabbitmq" in self.servers:
            self.configure(rabbitmq={"management_url": f"http://127.0.0.1:{ENV['RELMQ_MGMT_PORT']}"})

    def set_up(self, *queues, tiers=("1s",)):
        self.configure(consumer={"queues": list(queues)},
                       dlx={"queues": [{"queue": q["queue"], "tiers": list(tiers)} for q in queues]})
        self.relmq("setup")

    def relmq(self, *arguments, program="relmq", **options):
        """Returns stdout; stderr is in self.said."""
        ended = self.capture(program, *arguments, **options)
        self.said = ended.stderr
        return ended.stdout
