"""A dead letter whose handler has committed a part of its effect is replayed only by force."""

from tests.rig import BUILD, Case

PLUGIN = {"kind": "plugin", "path": str(BUILD / "tests/test_plugin.so")}
PARKED = "SELECT COUNT(*) FROM message_parked WHERE replayed_at IS NULL"
EFFECTS = "SELECT COUNT(*) FROM effects"


class HalfDone(Case):
    servers = ("mysql",)

    def test_the_command_says_beforehand_what_the_consumer_would_do(self):
        self.without_broker()
        self.sql("CREATE TABLE effects (id VARBINARY(99), `key` BLOB, body BLOB, attempt INT)")
        self.configure(consumer={"queues": [{"queue": "q", "tiers": ["10ms"], "handler": PLUGIN}]})
        self.call("relmq", "setup")
        self.sql("INSERT INTO message_outbox (routing_key, payload) VALUES ('q', 'ddl')")
        daemon = self.start("relmq", "run")
        self.until_sql(PARKED, 1)

        self.assertIn("may be committed", self.capture("relmq", "parked", "replay", "--yes", status=1).stderr)
        self.start("relmq", "parked", "watch")
        self.sql("UPDATE message_parked SET replay_at = NOW(6)")
        self.until(lambda: daemon.log().count("is not run again"), 2)
        self.until_sql(PARKED, 1)
        self.assertEqual(self.number(EFFECTS), 1)

        self.call("relmq", "parked", "replay", "--yes", "--force")
        self.until_sql(EFFECTS, 2)
