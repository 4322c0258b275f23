"""Status, trace, `relmq waiting`, the metrics and the page give a row of message_deferred the same state. Each case has
a queue of its own. Its rows are written by hand, so that their states last."""

import json
import re
from collections import Counter

from tests.rig import Case, quick

WORDS = {"waiting": "waiting", "running": "running", "retrying": "retrying", "service": "waiting for the service",
         "held": "held"}
DUE, LATER = "next_attempt_at = NOW(6)", "next_attempt_at = NOW(6) + INTERVAL 1 HOUR"
LEASED, FAILED, JUDGED = f"{LATER}, starts = 1", "attempts = 1, reason = 'no stock'", "judged_at = NOW(6)"
OPEN, DONE = "state = 2, lease_until = NOW(6) + INTERVAL 1 HOUR", "state = 1"

# The first row of a key; the states of that row and the next; their rows in the inbox.
CASES = {
    "new": (DUE, "waiting waiting"),
    "stalled": ("next_attempt_at = NULL", "waiting waiting"),
    "leased": (LEASED, "running waiting"),
    "lease-ended": (f"{DUE}, starts = 1", "waiting waiting"),
    "failed": (f"{LATER}, {FAILED}", "retrying held"),
    "postponed": (LATER, "retrying held"),
    "due-again": (f"{DUE}, {FAILED}", "waiting held"),
    "tried-again": (f"{LEASED}, {FAILED}", "running held"),
    "uncalled": (f"{DUE}, {JUDGED}", "service held"),
    "paused": (f"{LATER}, {JUDGED}, strikes = 0, reason = 'HTTP 503'", "service held"),
    "probe": (f"{LEASED}, {JUDGED}", "running held"),
    "long-outage": (f"{LATER}, {JUDGED}, {FAILED}", "retrying held"),
    "long-outage-due": (f"{DUE}, {JUDGED}, {FAILED}", "service held"),
    "moved-in-call": (DUE, "running waiting", OPEN),
    "second-call": (LEASED, "done running", DONE, OPEN),
}
HOLDING = {"failed.0", "postponed.0", "due-again.0", "long-outage.0"}  # a trace's released name for these first rows
NUMBERS = ("(WITH RECURSIVE t (n) AS (SELECT 0 UNION ALL SELECT n + 1 FROM t WHERE n < 99)"
           " SELECT a.n * 100 + b.n AS n FROM t a, t b) numbers")


def counts_in(text):
    found = {words: int(count) for count, words in re.findall(r"(\d+) ([a-z]+(?: for the service)?)", text)}
    return Counter({state: found.get(words, 0) for state, words in WORDS.items()})


class States(Case):
    def write(self, cases):
        """Returns the state of each message."""
        self.keep_session(init_command="SET time_zone = '+00:00'")
        self.configure(consumer={"queues": [{"queue": name, "on_retry": "hold_key",
                                             "handler": {"kind": "sql", "statements": ["DO 1"]}} for name in cases]},
                       dlx={"queues": [{"queue": name, "tiers": ["1h"]} for name in cases]})
        self.call("relmq", "setup")
        for name, (first, _, *claims) in cases.items():
            for n, columns in enumerate((first, "attempts = 0")):
                self.sql(f"INSERT INTO message_deferred SET consumer = '{name}', msg_id = '{name}.{n}', {columns},"
                         " business_key = 'k', properties = '', headers = '', payload = ''")
            for n, columns in enumerate(claims):
                self.sql(f"INSERT INTO message_inbox SET consumer = '{name}', msg_id = '{name}.{n}', {columns},"
                         " processed_at = NOW(6)")
        return {f"{name}.{n}": state for name, case in cases.items() for n, state in enumerate(case[1].split())}

    def counted(self):
        queues = json.loads(self.call("relmq", "status", "--json"))["queues"]
        return {q["queue"]: Counter(q.get("lists") or q["deferred"]) for q in queues}

    def traced(self):
        return {p["msg_id"]: p["state"] for p in json.loads(self.call("relmq", "trace", "--json", "--key", "k"))["now"]}

    def listed(self, *words):
        lines = self.call("relmq", "waiting", "list", "--json", *words).splitlines()
        return {each["id"]: each["state"] for each in map(json.loads, lines)}

    def compare_all(self):
        states = self.write(CASES)
        self.assertEqual(self.traced(), states | dict.fromkeys(HOLDING, "holding"))
        states = {msg_id: state for msg_id, state in states.items() if state != "done"}
        self.assertEqual(self.listed(), states)
        self.assertEqual({msg_id: state for state in WORDS for msg_id in self.listed("--state", state)}, states)
        self.serve()
        shown = re.findall(r"([a-z.\d-]+)</a><small><span class='tone \w*'>(\w+)", self.get("/waiting").text)
        self.assertEqual(dict(shown), states)
        counted, text = self.counted(), self.call("relmq", "status", "--all")
        metrics, overview = self.metrics(), self.get("/")
        for name in CASES:
            expected = Counter(state for msg_id, state in states.items() if msg_id.startswith(f"{name}."))
            answers = {
                "JSON": counted[name],
                "text": counts_in(re.search(rf"(?s)\nqueues.*?\n  {name} .*?(\d+ waiting[^\n]*)", text)[1]),
                "page": counts_in(re.search(r"<dd>(\d+ waiting ·[^<]*)", self.get(f"/queue?name={name}").text)[1]),
                "metrics": Counter({s: metrics[f'queue_deferred_messages{{queue="{name}",state="{s}"}}']
                                    for s in WORDS})}
            self.assertEqual(answers, dict.fromkeys(answers, expected), name)
            column = re.search(rf">{name}</a> <small>.*?</th><td.*?</td><td[^>]*>(\d+)<", overview.text)[1]
            self.assertEqual({int(column), metrics[f'queue_delayed_messages{{queue="{name}"}}']},
                             {expected["retrying"] + expected["service"] + expected["held"]}, name)


class WithBroker(States):
    def test_all_tools_give_each_row_the_same_state(self):
        self.compare_all()


class WithoutBroker(States):
    servers = ("mysql",)

    def setUp(self):
        super().setUp()
        self.without_broker()

    @quick
    def test_all_tools_give_each_row_the_same_state(self):
        self.compare_all()

    def add_rows(self, queue, count, key, due="NOW(6)", judged="NULL"):
        self.sql("INSERT INTO message_deferred (consumer, business_key, msg_id, next_attempt_at, judged_at, properties,"
                 f" headers, payload) SELECT '{queue}', {key}, UUID(), {due}, {judged}, '', '', '' FROM {NUMBERS}"
                 f" LIMIT {count}")

    def test_a_duplicate_counts_as_backlog_but_is_not_listed(self):
        self.write({"work": (DUE, "done waiting", DONE)})
        self.assertEqual((self.counted(), self.listed()), ({"work": Counter(waiting=2)}, {"work.1": "waiting"}))

    def test_a_long_queue_is_counted_alike(self):
        cases = {name: case for name, case in CASES.items() if len(case) == 2}
        self.write(cases)
        expected = {name: counts + Counter(waiting=1001) for name, counts in self.counted().items()}
        for name in cases:
            self.add_rows(name, 1, "'other'")
            self.add_rows(name, 1000, "'other'", due="NULL")
        self.until(self.counted, expected)

    def test_a_few_failures_are_found_at_both_ends_of_a_backlog(self):
        self.write({"work": CASES["new"]})
        self.add_rows("work", 3, "CONCAT('early', n)", judged="NOW(6)")
        self.add_rows("work", 3000, "n")
        self.add_rows("work", 3000, "n", due="NULL")
        self.add_rows("work", 5, "CONCAT('late', n)", judged="NOW(6)")
        self.until(self.counted, {"work": Counter(service=8, waiting=6002, estimated=True)})

    def test_an_outage_of_many_keys_is_counted_without_reading_each(self):
        self.write({"work": CASES["failed"]})
        self.add_rows("work", 5000, "n", judged="NOW(6)")
        self.add_rows("work", 300, "CONCAT('new', n)")
        self.until(self.counted, {"work": Counter(service=5000, waiting=300, retrying=1, held=1, estimated=True)})
        self.add_rows("work", 1, "'0'", due="NULL")
        self.assertIn("at least 1 held (states estimated)", self.call("relmq", "status"))

    def test_a_key_is_held_from_the_start_of_the_outage_however_old_its_rows_are(self):
        self.write({"work": CASES["paused"], "later": CASES["postponed"]})
        self.sql("UPDATE message_deferred SET created_at = NOW(6) - INTERVAL 1 HOUR")
        self.assertNotIn("waits for message", self.call("relmq", "status", "--json"))
        self.sql("UPDATE message_deferred SET failing_since = judged_at - INTERVAL 1 HOUR")
        self.assertIn("key k waits for message work.0 (HTTP 503)", self.call("relmq", "status", "--json"))

    def test_status_and_trace_need_no_addition_20(self):
        self.write({"work": CASES["failed"]})
        self.sql("ALTER TABLE message_deferred DROP judged_at, DROP failing_since, DROP strikes;"
                 "DELETE FROM relmq_schema_addition WHERE version >= 20")
        self.assertEqual(self.counted(), {"work": Counter(retrying=1, held=1)})
        self.assertEqual(self.traced(), {"work.0": "holding", "work.1": "held"})
