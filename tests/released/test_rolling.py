"""A rolling upgrade from the last release under traffic: setup first, and then the programs one by one."""

import json
import re

from tests.rig import SOON_S, manage

from .numbered import Numbered
from .old_and_new import NEW, OLD, OLD_SOURCE, OldAndNew, WithoutBroker


class Shop(OldAndNew):
    def await_traffic(self):
        """Waits until every order written so far, and some more, are shipped."""
        last = self.number("SELECT COALESCE(MAX(id), 0) FROM orders") + 30
        self.until_sql(f"SELECT MAX(o.id) > {last} AND SUM(o.id <= {last} AND s.id IS NULL) = 0"
                       " FROM orders o LEFT JOIN shipments s ON s.order_id = o.id", 1)

    def test_each_order_is_shipped_once_and_in_order(self):
        shop = OLD_SOURCE / "examples/shop"
        self.configure_example(json.loads((shop / "relmq.json.in").read_text().replace("@", '"')))
        self.sql((shop / "schema.sql").read_text())
        self.install()
        leaving = self.daemons(OLD)
        writer = self.start(OLD / "examples/shop/shop", "1000000", "50")
        self.await_traffic()

        self.set_up(NEW)
        self.await_traffic()
        staying = self.daemons(NEW)
        self.until_relays(2)
        self.await_traffic()
        for daemon in leaving:
            self.stop(daemon)
            self.await_traffic()

        self.kill(writer)
        self.until_sql("SELECT COUNT(*) FROM orders WHERE id NOT IN (SELECT order_id FROM shipments)", 0)
        self.stop(*staying)
        self.assertEqual(self.sql("SELECT SUM(seq <> turn) FROM (SELECT seq, ROW_NUMBER() OVER"
                                  " (PARTITION BY customer ORDER BY id) turn FROM shipments) s"), "0")


class SharedKeys(Numbered):
    keys = {"partitions": 4}

    def test_both_versions_share_the_keys_until_the_release_is_killed(self):
        self.configure(publisher={"lease": "2s"}, consumer={"prefetch": 4, "queues": [self.queue(OLD, **self.keys)]})
        self.install()
        leaving = [self.start(OLD / "relmq-publisher"), self.consumer(OLD, **self.keys)]
        self.handled_by("old")

        self.set_up(NEW)
        self.start(NEW / "relmq-publisher")
        self.consumer(NEW, **self.keys)
        self.until_relays(2)
        self.until(self.versions_at_work, 2)

        # A pause ends well only when each consumer has reported that it knows of it.
        for programs in (OLD, NEW):
            self.call(programs / "relmq", "queue", "pause", "work", "--wait", f"{SOON_S}s")
            self.call(programs / "relmq", "queue", "resume", "work")

        self.insert(each=20)
        for process in leaving:
            self.kill(process)
        self.until_handled()
        self.handled_by("new")
        self.assertEqual(self.parked(), 0)


class SharedKeysWithoutBroker(WithoutBroker, SharedKeys):
    keys = {}


class SharedShards(OldAndNew):
    def test_each_row_is_sent_once(self):
        """Fifty rows in a row have one key. So today's relay clears ranges, between rows of the release's relay."""
        rows = 5000
        self.configure(publisher={"ordering": "none"})
        self.set_up(OLD)
        self.set_up(NEW)
        manage("PUT", f"queues/{self.name}/q", {"durable": True})
        relays = [self.start(programs / "relmq-publisher") for programs in (OLD, NEW)]
        self.until_sql("SELECT SUM(shards = 8) FROM (SELECT COUNT(*) shards FROM outbox_lease"
                       " WHERE expires_at > NOW(6) GROUP BY owner) owners", 2)
        self.sql("INSERT INTO message_outbox (routing_key, business_key, payload) VALUES "
                 + ",".join(f"('q', 'key-{n // 50}', '')" for n in range(rows)))
        self.until_sql("SELECT COUNT(*) FROM message_outbox", 0)
        self.stop(*relays)
        logs = [relay.log() for relay in relays]
        confirmed = [int(re.search(r"stopped: \d+ read, (\d+) confirmed", log)[1]) for log in logs]
        self.assertEqual(sum(confirmed), rows, confirmed)
        self.assertGreater(min(confirmed), 0)
        self.assertNotIn("already gone", "".join(logs))
