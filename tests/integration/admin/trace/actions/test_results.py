"""Each kind of action keeps its own result. The rows are written by hand; a time is in minutes after the action."""

import re

from tests.integration.admin.audit.recover.shop import Shop


def at(minute):
    return f"NOW(6) - INTERVAL {60 - minute} MINUTE"


def action(kind, minute=0, copies=1, what=""):
    subject = {"retry": "", "skip": "", "redirect": "", "saga-retry": "order"}.get(kind, "orders")
    touched = f"INSERT INTO message_action SET action_id = @last, subject = '{subject}', msg_id = @id;"
    return (f"INSERT INTO message_action SET subject = '{subject}', kind = '{kind}', state = 2, done = {copies},"
            f" what = '{what}', created_at = {at(minute)}, seen_at = {at(minute)}; SET @last = LAST_INSERT_ID();"
            + touched * copies)


def done(minute, more=""):
    return f"INSERT INTO message_inbox SET consumer = 'orders', msg_id = @id, processed_at = {at(minute)} {more};"


def failed(minute, state, failures=1):
    return (f"INSERT INTO message_failure SET consumer = 'orders', queue = 'orders', msg_id = @id, state = {state},"
            f" failures = {failures}, failed_at = {at(minute)}, state_at = {at(minute)};")


def row(status):
    return (f"INSERT INTO message_outbox SET msg_id = @id, routing_key = 'orders', payload = '', status = {status},"
            " next_retry_at = NOW() + INTERVAL 1 DAY;")


def saga(state):
    return ("INSERT INTO message_saga SET id = @id, name = 'order', plan = '{}', progress = '{}', history = '[]',"
            f" payload = '', state = {state};")


RETRYING, PARKED, DONE, REPLAYED = 1, 2, 3, 4
# The rows, and what the record of each action then says, in their order.
CASES = [
    (action("replay") + failed(-1, REPLAYED), ["sent"]),
    (action("replay") + failed(-1, REPLAYED) + done(1), ["done"]),
    (action("replay") + failed(1, REPLAYED, failures=0) + done(2), ["done"]),  # the consumer's note of the order
    (action("replay") + failed(1, RETRYING), ["retrying"]),
    (action("replay") + failed(1, DONE) + done(2), ["done"]),
    (action("edit") + failed(1, PARKED), ["failed again"]),
    (action("replay") + failed(1, PARKED) + done(2), ["failed again"]),  # a Shovel has sent it back
    (action("edit") + action("replay", 2) + failed(3, DONE) + done(4), ["failed again", "done"]),
    (action("replay") + done(1) + action("replay", 2), ["done", "no effect"]),
    (action("replay") + done(1) + action("drop", 2), ["done", "done"]),
    (action("replay") + action("replay", 1) + failed(-1, REPLAYED) + done(2), ["sent", "sent"]),
    (action("replay", copies=2) + done(1), ["partly done"]),
    (action("replay") + done(1, ", duplicate_of = 'other'"), ["no effect"]),
    (action("replay") + done(1, ", lease_owner = 'preempted'"), ["taken over"]),
    (action("replay", what="relmq parked replay --to mail") + done(1), ["sent"]),
    (action("retry-now") + failed(-1, DONE) + done(1), ["done"]),
    (action("retry-now") + failed(1, DONE) + done(2), ["failed again"]),
    (action("retry-now") + failed(-1, PARKED) + action("park", 1), ["taken over", "done"]),
    (action("retry"), ["done"]),
    (action("retry") + row(2), ["retrying"]),
    (action("redirect") + row(3), ["failed again"]),
    (action("retry") + action("redirect", 1), ["taken over", "done"]),
    (action("retry") + action("retry", 1, what="relmq resend --yes"), ["done", "done"]),
    (action("saga-retry") + saga(3), ["stuck again"]),
    (action("saga-retry") + action("saga-retry", 1) + saga(5), ["taken over", "done"]),
]
FORGET = "".join(f"DELETE FROM message_{table};" for table in ("inbox", "failure", "saga"))


class Results(Shop):
    def words(self):
        return re.findall("<span class='tone \\w*'>(.*?)</span>", self.page("/actions"))[::-1]

    def test_each_result_is_the_actions_own_and_stays(self):
        self.serve_actions()
        self.sql("".join(f"SET @id = 'm{number}'; {rows}" for number, (rows, _) in enumerate(CASES)))
        expected = [word for _, words in CASES for word in words]
        self.assertEqual(self.words(), expected)

        self.sql(FORGET)
        expected[expected.index("retrying")] = "sent"  # that is no final result
        self.assertEqual(self.words(), expected)

    def test_serve_stores_a_result_that_nobody_looks_at(self):
        self.sql("SET @id = 'm';" + action("replay") + done(1))
        self.serve_actions()
        self.until_count("message_action WHERE outcome = 1", 1)
