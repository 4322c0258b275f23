"""Writes rows as a consumer would, and reads their trace."""

import hashlib
import json

from tests.integration.admin.develop.trying.desk import Desk, sql_queue


def hash_of(key):
    return int(hashlib.sha256(key.encode()).hexdigest()[:16], 16)


class Tracing(Desk):
    def setUp(self):
        super().setUp()
        self.set_up(sql_queue("orders", "DO 0"))

    def insert(self, table, **columns):
        row = {"consumer": "orders"} | columns
        self.sql(f"INSERT INTO message_{table} ({', '.join(row)}) VALUES ({', '.join(['%s'] * len(row))})",
                 *row.values())

    def trace(self, *arguments, **options):
        return json.loads(self.relmq("trace", "--json", *arguments, **options))

    def events(self, *arguments, **options):
        return [(e["event"], e["msg_id"]) for e in self.trace(*arguments, **options)["events"]]

    def states(self, *arguments, **options):
        return {place["msg_id"]: place["state"] for place in self.trace(*arguments, **options)["now"]}
