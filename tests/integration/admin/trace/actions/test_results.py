"""Each kind of action keeps its own result. The rows are written by hand; a time is in minutes after the action."""

import html
import re
import urllib.parse

from tests.integration.admin.audit.recover.shop import LOGIN, Shop
from tests.rig import manage

from .actions import Actions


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


def conflict(minute, of="@id"):
    return failed(minute, PARKED).replace("@id", f"CONCAT(LEFT({of}, 229), '/conflict-0123456789abcdef')")


def edited(body, has_run):
    return (action("edit") + f"UPDATE message_action SET new_body = '{body}' WHERE action_id = @last;"
            + done(1, f", payload_hash = CONV(LEFT(SHA2('{has_run}', 256), 16), 16, 10)"))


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
    (edited("5", has_run="5"), ["done"]),
    (edited("5", has_run="50"), ["sent"]),
    (action("replay") + done(1) + conflict(2), ["sent"]),
    ("SET @id = REPEAT('l', 255);" + action("replay") + done(1) + conflict(2), ["sent"]),
    (action("replay") + done(1) + conflict(-1), ["done"]),
    (action("replay") + done(1) + conflict(2, of="CONCAT(@id, 'x')"), ["done"]),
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


def hidden_fields(page):
    return {name: html.unescape(value) for name, value in re.findall("type='hidden' name='(.*?)' value='(.*?)'", page)}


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

    def test_one_failure_counts_for_one_of_two_copies(self):
        self.serve_actions()
        self.sql("SET @id = 'm';" + action("replay", copies=2) + failed(1, PARKED) + done(2))
        self.assertIn("0 took effect, 1 failed again, 1 not known", self.page("/action?id=1"))

    def test_an_action_that_was_not_completed_has_the_results_of_what_it_has_sent(self):
        self.serve_actions()
        self.sql("SET @id = 'm';" + action("replay") + done(1) + "SET @id = 'n';" + action("edit") + done(1)
                 + "UPDATE message_action SET state = 3, total = 2 WHERE action_id IS NULL")
        self.assertIn("1 took effect, 0 failed again.", self.page("/action?id=1"))
        self.assertIn("0 took effect, 0 failed again, 1 not known", self.page("/action?id=3"))

    def test_an_edit_that_the_senders_copy_has_overtaken_took_no_effect(self):
        self.serve_actions()
        self.send([1], body="wrong")
        self.consume_until("message_failure WHERE state = 2", 1)
        self.send([1])
        link = re.search("href='([^']*)'>Edit and", self.page("/message?id=m1"))[1]
        preview = self.submit("/" + html.unescape(link), "/preview", text='{"n": 5}').text
        record = "/" + self.post("/act", hidden_fields(preview) | {"why": "a typo"}).getheader("Location")
        self.until_count("message_action WHERE state = 2", 1)

        self.consume_until("message_failure WHERE msg_id LIKE 'm1/conflict-%'", 1)
        self.assertEqual(self.sql("SELECT n FROM effects"), "1")
        self.assertIn("0 took effect, 0 failed again, 1 not known", self.page(record))

    def test_editing_further_keeps_what_cannot_be_printed(self):
        self.serve_actions()
        self.send([1], body="wrong")
        self.consume_until("message_failure WHERE state = 2", 1)
        editor = "/" + html.unescape(re.search("href='([^']*)'>Edit and", self.page("/message?id=m1"))[1])

        text = "a\u200f\u00a0\x85</textarea>&amp;"
        preview = self.submit(editor, "/preview", text=text, forced="on").text
        again = self.post("/preview", hidden_fields(preview)).text
        self.assertEqual(html.unescape(re.search("(?s)<textarea.*?>\n(.*?)</textarea>", again)[1]), text)
        self.assertIn("has a NUL", self.submit(editor, "/preview", text="a\0", forced="on").text)

    def post(self, path, fields):
        return self.get(path, "POST", urllib.parse.urlencode(fields), **LOGIN, Origin=f"http://127.0.0.1:{self.port}",
                        **{"Content-Type": "application/x-www-form-urlencoded"})

    def test_serve_stores_a_result_that_nobody_looks_at(self):
        self.sql("SET @id = 'm';" + action("replay") + done(1))
        self.serve_actions()
        self.until_count("message_action WHERE outcome = 1", 1)


class Pause(Shop):
    def pause(self):
        self.submit("/" + html.unescape(re.search("href='([^']*)'>Pause", self.page("/queue?name=orders"))[1]), "/act",
                    why="prices")
        self.until_count("message_action WHERE state = 2", 1)

    def until_record(self, word, sentence):
        self.until(lambda: re.search(f"(?s)'tone'>{word}<.*{sentence}", self.page("/action?id=1")))

    def test_a_consumer_that_no_longer_reports_is_awaited_and_then_named(self):
        self.use("orders", handler_timeout="1h")
        consumer = self.start("relmq-consumer")
        self.until_count("relmq_consumer", 1)
        consumer.kill()
        consumer.wait()
        self.until_count("relmq_consumer WHERE expires_at > NOW(6)", 0)
        self.serve_actions(fail="pause.starting_ms=0")
        self.pause()

        doubt = f"rocess {consumer.pid} on .* no longer reports, so it is not known whether its handler runs"
        self.until_record("pausing", doubt)
        self.assertRegex(self.relmq("queue", "pause", "orders", "--wait", "1ms", status=1), doubt)

        self.sql("UPDATE relmq_consumer SET reported_at = reported_at - INTERVAL 2 HOUR")
        self.until_record("paused", doubt)
        self.assertRegex(self.relmq("queue", "pause", "orders"), doubt)

    def test_without_the_brokers_count_it_is_not_known(self):
        self.configure(rabbitmq={"vhost": f"{self.name}_missing"})
        self.sql("UPDATE relmq_layout SET vhost = %s", f"{self.name}_missing")
        self.serve_actions(fail="pause.starting_ms=0")
        self.assertIn("not known whether another client", self.relmq("queue", "pause", "orders"))
        self.until_record("not known", "The broker has not said")


class Copies(Actions):
    def test_copies_that_differ_in_what_the_sender_has_set_are_told_apart(self):
        def headers(tenant):
            return {"headers": {"z": 1.5, "tenant": tenant, "a": [True, {"y": 1, "x": 2}]}}

        for first, second in [(headers("acme"), headers("globex")), (headers(1), headers(2)),
                              ({"correlation_id": "acme"}, {"correlation_id": "globex"})]:
            handles = []
            for properties in first, second:
                manage("POST", f"exchanges/{self.name}/amq.default/publish", {
                    "routing_key": "orders.parked", "properties": properties, "payload": "same",
                    "payload_encoding": "string"})
                handles += self.ask("browse", offset=len(handles))["entries"].values()
            self.assertNotEqual(*handles)
            self.confirm(self.preview("drop", queue="orders", items=handles[1:]), done=1)
            self.assertEqual(list(self.ask("browse")["entries"].values()), handles[:1])
            self.confirm(self.preview("drop", queue="orders"), done=1)
