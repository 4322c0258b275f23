"""The order of an upgrade: the programs of a release before the last one stop, setup runs, and today's start."""

from .old_and_new import NEW, OLD, STILL_RUNS, OldAndNew


class Installed(OldAndNew):
    def prepare(self):
        super().prepare()
        self.configure(consumer={"queues": [self.gated("work")]})
        self.install()


class Daemons(Installed):
    def test_refuse_until_setup_has_run(self):
        self.send("work", "waiting", '"done"')
        for command in ("relmq-publisher",), ("relmq-consumer",), ("relmq", "run"):
            with self.subTest(command):
                self.assertIn("`relmq setup`", self.refusal(*command, config={"defaults": "0.7"}, status=1))

        self.upgrade()
        self.start(NEW / "relmq", "run")
        self.until(lambda: [message["id"] for message in self.handled("done")], ["waiting"])


class Setup(Installed):
    def expect_refusal_beside(self, program, kind, reported):
        daemon = self.start(OLD / program)
        self.until_sql(f"SELECT COUNT(*) {reported}", 1)
        tables = self.definitions()
        said = self.call(NEW / "relmq", "setup", config=self.as_owner(defaults="0.7"), status=1)
        self.assertRegex(said, f"the {kind} .* {STILL_RUNS}")
        self.assertEqual(self.definitions(), tables)

        self.call(NEW / "relmq", "migrate", config=self.as_owner())  # makes the tables without the checks of setup
        self.assertRegex(self.refusal(program, config={"defaults": "0.7"}, status=1), f"the {kind} .* {STILL_RUNS}")

        self.stop(daemon)
        self.call(NEW / "relmq", "setup", config=self.as_owner(defaults="0.7"))

    def test_refuses_beside_a_relay(self):
        self.expect_refusal_beside("relmq-publisher", "relay", "FROM outbox_relay WHERE report LIKE '%stats%'")

    def test_refuses_beside_a_consumer(self):
        self.expect_refusal_beside("relmq-consumer", "consumer", "FROM relmq_consumer WHERE report LIKE '%pid%'")
