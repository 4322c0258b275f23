"""Trace, resend, status and the results of an action agree on where a message is."""

import json

from .shop import Shop

EARLIER, LATER = "NOW(6) - INTERVAL 1 HOUR", "NOW(6) + INTERVAL 1 HOUR"


def inbox(more=""):
    return f"INSERT INTO message_inbox SET consumer = 'shop', msg_id = @id {more};"


def failure(state, at=EARLIER):
    return ("INSERT INTO message_failure SET consumer = 'shop', queue = 'orders', msg_id = @id,"
            f" state = {state}, failed_at = {EARLIER}, state_at = {at};")


def parked(more=""):
    return ("INSERT INTO message_parked SET queue = 'orders', msg_id = @id, properties = '{}', headers = '{}',"
            f" payload = '' {more};")


def action(kind, state=2):
    return (f"INSERT INTO message_action SET subject = 'orders', kind = '{kind}', state = {state}, who = '', why = '';"
            "INSERT INTO message_action SET action_id = LAST_INSERT_ID(), subject = 'orders', msg_id = @id;")


DEFERRED = ("INSERT INTO message_deferred SET consumer = 'shop', business_key = 'k', msg_id = @id, properties = '',"
            " headers = '', payload = '', attempts = 1;")

# The rows of one message, its state in a trace, and whether resend misses it.
PLACES = [
    ("", "sent", True),
    (inbox(), "done", False),
    (failure(3), "done", False),
    (inbox(", lease_owner = 'preempted'"), "preempted", False),
    (inbox(", lease_owner = 'repair x'"), "replaced", False),
    (inbox(", state = 2"), "started", True),
    (inbox(f", state = 2, lease_until = {LATER}") + failure(1), "running", True),
    (DEFERRED + failure(1), "holding", False),
    (failure(1, LATER), "retrying", True),
    (failure(2), "missing", False),  # the parking queue is empty
    (parked(), "parked", False),
    (parked(", parked_at = NOW() - INTERVAL 1 DAY") + failure(1), "parked", False),
    (parked(f", replay_at = {LATER}"), "parked", False),
    (parked(", replayed_at = NOW(6)") + failure(2), "replayed", True),
    (failure(4), "replayed", True),
    (action("drop") + action("replay"), "replayed", True),
    (failure(5), "dropped", False),
    (action("drop"), "dropped", False),
    (action("drop", state=3), "sent", True),
    (failure(7), "answered", False),
]


class Places(Shop):
    def setUp(self):
        super().setUp()
        self.sql("UPDATE relmq_layout SET inbox = 'shop'")  # a name that this configuration does not have

    def add(self, number, rows):
        self.write([number])
        self.sql(f"UPDATE message_outbox SET status = 1, created_at = NOW() - INTERVAL 2 HOUR;"
                 f"SET @id = 'm{number}'; {rows}")

    def test_each_place(self):
        for number, (rows, _, _) in enumerate(PLACES):
            self.add(number, rows)
        states = [[place["state"] for place in json.loads(self.relmq("trace", "--json", f"m{number}"))["now"]]
                  for number in range(len(PLACES))]
        self.assertEqual(states, [[state] for _, state, _ in PLACES])
        self.relmq("resend", "--yes")
        self.assertEqual(self.sql("SELECT msg_id FROM message_outbox WHERE status = 0 ORDER BY id").split(),
                         [f"m{number}" for number, (_, _, missing) in enumerate(PLACES) if missing])

    def test_without_a_broker_a_running_message_is_safe_in_its_row(self):
        self.add(1, inbox(f", state = 2, lease_until = {LATER}") + DEFERRED)
        self.without_broker()
        self.assertIn("0 of 1 sent", self.relmq("resend"))

    def test_a_replay_that_has_no_failure_is_found_under_the_queues_name_in_the_inbox(self):
        self.add(1, action("replay") + inbox())
        self.serve_actions()
        self.assertIn("Since then: 1 ", self.page("/action?id=1"))

    def test_thousands_of_ids_take_few_statements_and_no_scan(self):
        def counters():
            return [sum(int(value) for _, value in self.rows(f"SHOW GLOBAL STATUS LIKE '{name}'"))
                    for name in ("Questions", "Handler_read%%")]

        self.write(range(6000))
        for table, columns, values in (
                ("inbox", "consumer", "'shop'"), ("failure", "consumer, queue, state", "'shop', 'orders', 3"),
                ("deferred", "consumer, business_key, properties, headers, payload", "'shop', 'k', '', '', ''"),
                ("parked", "queue, properties, headers, payload", "'orders', '', '', ''"),
                ("action", "action_id, subject", "1, 'orders'")):
            self.sql(f"INSERT INTO message_{table} (msg_id, {columns}) SELECT msg_id, {values} FROM message_outbox"
                     " WHERE id MOD 2")
        self.sql("UPDATE message_outbox SET status = 1")
        before = counters()
        self.assertIn("3000 of 6000", self.relmq("resend"))
        statements, reads = (now - then for now, then in zip(counters(), before))
        self.assertLess(statements, 50)
        self.assertLess(reads, 30 * 6000)
