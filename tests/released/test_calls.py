"""The release's consumer is killed while its calls are open. Today's repeats each call with the values under which
the service has claimed it. It waits for the call's lease or, since 0.4.0, only for the end of the consumer."""

import time

from .old_and_new import NEW, OLD, VERSION, OldAndNew

AWAITS_LEASE = VERSION < (0, 4)
KEYS = ("anna", "ben", "zoë 100%")  # the last one is escaped in `inbox_id`


class Calls(OldAndNew):
    def test_today_repeats_those_of_the_release(self):
        lease = "10s" if AWAITS_LEASE else "10m"
        self.configure(consumer={"lease": lease, "report_interval": "500ms",
                                 "queues": [self.gated("work", concurrency=8)]})
        self.install()
        relay, consumer = self.daemons(OLD)
        for key in KEYS:
            self.send("work", f"{key}/1", '"hang"', key)
            self.send("work", f"{key}/2", '"done"', key)
        self.until(lambda: len(self.handled("hang")), len(KEYS))
        self.until_sql("SELECT COUNT(*) FROM message_outbox", 0)
        self.stop(relay)
        self.kill(consumer)
        (self.folder / "open").touch()
        claims, leased_until = self.sql("SELECT COUNT(*), UNIX_TIMESTAMP(MIN(lease_until)) FROM message_inbox"
                                        " WHERE state = 2").split()
        self.assertEqual(int(claims), len(KEYS))
        earliest = float(leased_until) if AWAITS_LEASE else time.time()

        self.upgrade()
        self.start(NEW / "relmq-consumer")
        self.until_sql("SELECT COUNT(*) FROM message_inbox WHERE state = 1", 2 * len(KEYS))
        for call in self.handled("hang"):
            key = call["id"].removesuffix("/1")
            done = [message for message in self.handled("done") if message["id"].startswith(key)]
            self.assertEqual([message["id"] for message in done], [f"{key}/1", f"{key}/2"])
            self.assertEqual((done[0]["inbox"], done[0]["inbox_id"]), (call["inbox"], call["inbox_id"]))
            self.assertGreaterEqual(done[0]["called_at"], earliest)
        self.assertEqual(self.parked(), 0)
