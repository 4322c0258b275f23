"""A walk of many sessions decides each message once, whatever its id."""

import json

from .parking import Parking, erlang

SHORT = "dlx.session_ms=0"  # a session for each message
MESSAGES = [("one", b"a", "k"), ("one", b"b", "stays"), ("one", b"b", "k"), ("one", b"a", "k"), ("one", b"b", "stays"),
            (None, b"c", "stays"), (None, b"c", "k"), (None, b"c", "k"), ("one", b"d", "k")]


def set_timeout(ms, tick_ms):
    erlang(f"application:set_env(rabbit, consumer_timeout, {ms}),"
           f" application:set_env(rabbit, channel_tick_interval, {tick_ms}).")


class Sessions(Parking):
    def test_messages_that_share_an_id_or_have_none(self):
        for message in MESSAGES:
            self.park(*message)
        listed = self.dlx("list", "--json", fail=SHORT).splitlines()
        self.assertEqual([json.loads(line)["key"] for line in listed], [key for _, _, key in MESSAGES])
        self.assertIn("6 of 9 parked message(s) replayed", self.dlx("replay", "--yes", "--key", "k", fail=SHORT))
        self.assertEqual(self.take(), [b"a", b"b", b"a", b"c", b"c", b"d"])
        self.dlx("drop", "--all", "--yes", "3", "--save", self.folder / "dropped", fail=SHORT)
        self.assertEqual([json.loads(line)["body"] for line in (self.folder / "dropped").read_text().splitlines()],
                         ["b", "b", "c"])  # none is lost
        self.assertEqual(self.take("orders.parked"), [])

    def test_sessions_that_the_broker_ends(self):
        bodies = [b"same" if n % 2 else b"%d" % n for n in range(16)]
        self.park("one", b"stays", "stays")
        for body in bodies:
            self.park("one", body)
        self.addCleanup(set_timeout, 1800000, 60000)
        set_timeout(1500, 300)
        self.dlx("replay", "--yes", "--rate", "6", "--key", "k")
        replayed = self.take()
        self.assertEqual(set(replayed), set(bodies))
        self.assertGreaterEqual(replayed.count(b"same"), 8)  # more if an ack was lost
        self.assertIn(b"stays", self.take("orders.parked"))
