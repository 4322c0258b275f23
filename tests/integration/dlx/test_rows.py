"""Rows of message_parked beside a parking queue: which commands take them, and the change of the broker."""

import json
import signal

from tests.rig import manage, quick

from .parking import CONFIG, Parking
from .rows import Rows

NONE = CONFIG | {"broker": "none"}


class Beside(Rows, Parking):
    with_relay = False

    def setUp(self):
        super().setUp()
        self.sql("DELETE FROM message_parked; DELETE FROM relmq_broker")
        manage("DELETE", f"queues/{self.name}/orders.parked/contents")
        self.put("row")
        self.park("queued", b"queued")

    def ids(self, *words):
        return [json.loads(line)["id"] for line in self.dlx(*words).splitlines()]

    def test_rows_are_listed_and_shown_with_the_queue(self):
        self.assertRegex(self.dlx("list"), r"(?s)\nrow .*\nqueued .*\n2 parked message\(s\), 1 of them in the table")
        self.assertRegex(self.dlx("show", "row"), r"row \d+ of message_parked")
        self.assertNotIn("row", self.dlx("list", "--from", "queue"))
        self.assertIn("add --yes 2 ", self.dlx("drop", "--all"))

    def test_from_both_and_from_table(self):
        self.put("dropped")
        self.dlx("drop", "--from", "table", "--yes", "1", "--save", self.folder / "dropped", "dropped")
        self.dlx("replay", "--yes", "--from", "both")
        self.assertEqual((self.take(), self.waiting()), ([b"row", b"queued"], []))

    def parked(self, *words, config=CONFIG, **options):
        return self.call("relmq", "parked", *words, config=config, **options)

    def test_relmq_parked_takes_both_unasked(self):
        self.assertRegex(self.parked("list"), r"2 parked message\(s\), 1 of them in the table")
        for words in ("list", "--json"), ("export",), ("show", "--json", "--key", "k"):
            self.assertEqual([json.loads(line)["id"] for line in self.parked(*words).splitlines()], ["row", "queued"])
        self.assertNotIn("row", self.parked("export", "--from", "queue"))
        saved = self.folder / "both"
        self.parked("export", "--save", saved)
        self.assertIn("0 message(s) imported, 2 were parked already", self.parked("import", "--yes", saved))
        self.parked("drop", "--yes", "1", "--save", self.folder / "one", "row")
        self.assertIn("1 message(s) imported, 1 were", self.parked("import", "--yes", saved))
        self.assertEqual(self.ids("list", "--json"), ["queued", "row"])
        self.put("second")
        self.assertNotIn("warning", self.parked("replay", "--yes"))
        self.assertEqual((self.take(), self.waiting()), ([b"second", b"queued", b"row"], []))
        self.assertEqual(self.sql("SELECT what FROM message_action WHERE what <> '' ORDER BY id DESC LIMIT 1"),
                         "relmq parked replay --yes")

    def test_relmq_parked_without_its_database_lists_the_queue_and_changes_nothing_unasked(self):
        config = CONFIG | {"mysql": {"port": self.dead_port}}
        self.assertRegex(self.parked("list", config=config), r"(?s)rows .* left out: .*\n1 parked message")
        self.assertIn("--from queue", self.parked("replay", "--yes", config=config, status=1))
        self.assertEqual(self.take(), [])
        self.parked("replay", "--yes", "--from", "queue", "--force", config=config)
        self.assertEqual(self.take(), [b"queued"])

    def test_relmq_parked_watch_is_a_daemon(self):
        self.assertIn("watch takes no operand", self.parked("watch", "orders", status=2))
        watch = self.start("relmq", "parked", "watch", config=CONFIG)
        self.until(self.waiting, ["row", "queued"])
        watch.send_signal(signal.SIGHUP)
        self.until(lambda: "was read again" in watch.log())
        self.stop(watch)

    def test_from_queue_needs_no_database(self):
        for mysql in {"port": self.dead_port}, {"user": "nobody"}, {"database": "information_schema"}:
            config = CONFIG | {"mysql": mysql}
            self.assertRegex(self.call("relmq", "parked", "list", config=config),
                             r"(?s)rows .* left out: .*\n1 parked message")
            self.assertNotIn("warning", self.parked("replay", "--from", "queue", "--force", config=config))
            self.call("relmq", "parked", "list", "--from", "both", config=config, status=1)

    @quick
    def test_messages_are_replayed_after_a_change_of_the_broker_in_either_direction(self):
        self.choose("none")
        self.assertIn("warning: this database's messages go through no broker", self.dlx("list"))
        self.sql("UPDATE message_parked SET replay_at = NOW(6)")
        watch = self.start("relmq", "parked", "watch", config=CONFIG)
        self.until(lambda: (self.waiting(), "through no broker" in watch.log()), (["row", "queued"], True))
        self.stop(watch)
        self.call("relmq", "parked", "replay", "--yes", "queued", config=NONE)
        self.assertEqual((self.take(), self.sql("SELECT payload FROM message_deferred")), ([], "queued"))
        self.choose("rabbitmq")
        self.sql("UPDATE message_parked SET replay_at = NULL")
        self.dlx("replay", "--yes", "--from", "table")
        self.assertEqual((self.take(), self.waiting()), ([b"row"], []))
