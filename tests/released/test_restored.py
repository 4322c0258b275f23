"""What worked in 0.2.0 and not in 0.3.0. Each test runs the release first, to show that it did work."""

from tests.rig import ALL_RIGHTS, ENV, manage

from .old_and_new import NEW, OLD, OldAndNew


class Restored(OldAndNew):
    def begin(self, **sections):
        self.configure(**sections, dlx={"queues": [{"queue": "work", "tiers": ["50ms"]}]})
        self.migrate(OLD)
        self.call(OLD / "relmq-dlx", "declare")
        self.start(OLD / "relmq-publisher")

    def test_options_beyond_the_ranges_of_the_file(self):
        self.link("options")
        self.begin(consumer={"batch_time": "10s"})
        for name, library in (("old", OLD), ("new", NEW)):
            self.env["LD_LIBRARY_PATH"] = str(library)
            self.send("work", f"{name}-retried")
            self.assertEqual(self.output("./options", "100", "50ms,50ms", "1"), "1 0 0\n", name)  # handled once
            self.sql("INSERT INTO message_outbox (routing_key, payload) VALUES " + ",".join(["('work', '')"] * 2000))
            self.assertEqual(self.output("./options", "1", "50ms", "2000"), "2000 0 1\n", name)  # each once

    def test_no_retry_tiers(self):
        """The release could do without them only under an account that may declare nothing; otherwise it crashed."""
        self.link("options")
        self.begin()
        for n, (library, declarable) in enumerate(((OLD, "^$"), (NEW, "^$"), (NEW, ".*"))):
            self.env["LD_LIBRARY_PATH"] = str(library)
            manage("PUT", f"permissions/{self.name}/{ENV['RELMQ_AMQP_USER']}", ALL_RIGHTS | {"configure": declarable})
            self.send("work", str(n))
            self.assertEqual(self.output("./options", "1", "", "1"), "0 1 0\n", n)  # not lost

    def test_a_required_change_guards_a_table_without_transactions(self):
        self.sql("CREATE TABLE stock (n INT PRIMARY KEY); CREATE TABLE journal (id SERIAL PRIMARY KEY) ENGINE = MyISAM")
        statements = [{"sql": "UPDATE stock SET n = n - 1", "changes": "required"}, "INSERT INTO journal VALUES ()"]
        queue = {"queue": "work", "handler": {"kind": "sql", "statements": statements}}
        self.begin(consumer={"batch_max": 1, "queues": [queue]})
        for count, programs in enumerate((OLD, NEW), 1):
            consumer = self.start(programs / "relmq-consumer")
            self.send("work", str(count))
            self.until(self.parked, count)
            self.stop(consumer)
            self.assertEqual(self.sql("SELECT COUNT(*) FROM journal"), "0")
