"""A service of the release and one of today's version trace each other's parked message."""

import json

from .old_and_new import NEW, OLD, VERSION, OldAndNew

# The service that answers, the program that asks, and how the proposed command begins. Since 0.6.0, the asker writes
# the command itself. An answer of 0.5.0 names no queue for that, and an asker of 0.5.0 shows the service's command.
REPLAY = r"relmq parked replay --queue work 'it'\''s'"
PROPOSALS = [(OLD, NEW, REPLAY), (NEW, OLD, REPLAY)]
if VERSION < (0, 6):
    PROPOSALS = [(OLD, NEW, r"relmq trace 'it'\''s'"), (NEW, OLD, f"{REPLAY} --config ")]


class Services(OldAndNew):
    def test_each_proposes_a_command_for_the_other(self):
        (self.folder / "secret").write_text("s3cret-of-services\n")
        self.configure(consumer={"queues": [self.gated("work")]}, serve={"secret_file": "secret"})
        self.set_up(NEW)
        self.sql("INSERT INTO message_failure SET consumer = 'work', queue = 'work', msg_id = 'it''s', state = 2")
        own = {"database": self.name + "_own"}
        self.create_database(own["database"])
        self.sql(f"GRANT SELECT ON {own['database']}.* TO {self.name}")
        self.call(NEW / "relmq", "migrate", config={"mysql": self.owner | own})
        for answers, asks, command in PROPOSALS:
            self.programs = answers
            self.serve()
            stock = {"name": "stock", "url": f"http://127.0.0.1:{self.port}", "timeout": "1m"}
            config = {"mysql": own, "services": [stock]}
            said = self.output(asks / "relmq", "trace", "--json", "it's", config=config)
            place, = json.loads(said)["now"]
            self.assertEqual((place["state"], place["command"][:len(command)]), ("parked", command))
