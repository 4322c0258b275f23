"""Today's programs read the actions that the release has recorded, and bring back the messages that those have
dropped."""

import json

from .old_and_new import FORCE, NEW, OLD, OldAndNew


class Actions(OldAndNew):
    def park(self, *ids):
        self.configure(consumer={"queues": [self.gated("work")]})
        self.install()
        running = self.daemons(OLD)
        for msg_id in ids:
            self.send("work", msg_id, '"reject"')
        self.until(self.parked, len(ids))
        self.stop(*running)
        (self.folder / "open").touch()

    def test_today_reads_those_of_the_release(self):
        self.park("dropped", "edited")
        (self.folder / "empty").touch()
        self.call(*self.parking(), "drop", "--yes", "1", "--why", "was dropped in error", "dropped")
        self.call(*self.parking(), "replay", "--yes", "--edit", "empty", "--force", "--why", "was edited in error",
                  "edited")
        self.upgrade()
        for msg_id in ("dropped", "edited"):
            self.assertIn(f"was {msg_id} in error", json.dumps(self.compare("trace", "--json", msg_id)))
        (self.folder / "saved").write_text(self.sql("SELECT message FROM message_action WHERE msg_id = 'dropped'"))
        self.call(*self.parking(), "import", "--yes", "saved")
        self.start(NEW / "relmq-consumer")
        # The release's --force does not reach the consumer, which may park "edited" again.
        self.until(lambda: self.parked() + len(self.handled("done")), 2)
        replayed = self.parked()
        self.call(*self.parking(), "replay", "--yes", *FORCE)
        self.until(lambda: sorted((message["id"], message["body"]) for message in self.handled("done")),
                   [("dropped", '"reject"'), ("edited", "")])
        self.assertEqual(self.sql("SELECT kind, state, done FROM message_action WHERE action_id IS NULL ORDER BY id"),
                         f"drop 2 1\nedit 2 1\nreplay 2 {replayed}")

    def test_today_finishes_a_replay_that_was_cut_short(self):
        self.park(*map(str, range(30)))
        replay = self.start(*self.parking(), "replay", "--yes", "--rate", "1")
        self.until_sql("SELECT state FROM message_action WHERE action_id IS NULL", 1)
        self.kill(replay)

        self.upgrade()
        self.until_problem("action-cut-short", NEW)
        self.start(NEW / "relmq-consumer")
        self.until(lambda: self.parked() + len(self.handled("done")) >= 30)  # the broker takes its messages back
        self.call("relmq", "parked", "replay", "--yes", *FORCE)
        self.until(lambda: sorted(int(message["id"]) for message in self.handled("done")), list(range(30)))
        self.assertNotIn("action-cut-short", self.problems(NEW))
