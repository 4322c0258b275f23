"""Which failures cost an attempt, and how often a queue with one attempt calls its handler."""

import collections
import http.server
import itertools
import json
import threading

from tests.rig import BUILD, Case, quick

PROGRAM = """import json, sys
for line in sys.stdin:
    message = json.loads(line)
    with open("calls", "a") as calls:
        calls.write(message["id"] + "\\n")
    if message["body"] == "exit":
        sys.exit(1)
    print(json.dumps({"id": message["id"], "verdict": message["body"]}), flush=True)"""
EXEC = {"kind": "exec", "command": ["python3", "-c", PROGRAM]}
FIRST_COPY_FAILS = """import json, os, sys
verdict = "done" if os.path.exists(sys.argv[1]) else "retry"
open(sys.argv[1], "w").close()
for line in sys.stdin:
    print(json.dumps({"id": json.loads(line)["id"], "verdict": verdict}), flush=True)"""
FIRST_CALL_FAILS = """import json, os, sys
for line in sys.stdin:
    answer = {"verdict": "done"} if os.path.exists("called") else {"verdict": "retry", "reason": "a rare fault"}
    open("called", "w").close()
    print(json.dumps({"id": json.loads(line)["id"]} | answer), flush=True)"""
DONE = "SELECT COUNT(*) FROM message_inbox WHERE state = 1"
PARKED = "SELECT COUNT(*) FROM message_parked"


class Service(Case):
    """A body lists the service's answers, one for each attempt. The last one repeats."""

    def prepare(self):
        if "rabbitmq" not in self.servers:
            self.without_broker()
        calls, over = [], threading.Event()

        class Answer(http.server.BaseHTTPRequestHandler):
            protocol_version = "HTTP/1.1"

            def do_POST(self):
                attempt = int(self.headers["X-Relmq-Attempt"])
                answer = self.rfile.read(int(self.headers["Content-Length"])).decode().split()[:attempt][-1]
                calls.append((self.headers["X-Relmq-Id"], attempt))
                if answer == "hang":
                    over.wait()
                self.close_connection = not answer.isdigit()
                if answer.isdigit():
                    self.wfile.write(f"HTTP/1.1 {answer} X\r\nContent-Length: 0\r\n\r\n".encode())

        self.calls, self.numbers = calls, itertools.count()
        self.http = {"kind": "http", "url": self.http_server(Answer).url}
        self.addCleanup(over.set)

    def set_up(self, *queues):
        """The queues are named q0, q1 and so on. Returns what setup says."""
        self.queues = [f"q{n}" for n in range(len(queues))]
        self.configure(consumer={"queues": [
            {"queue": name, "tiers": ["100ms"], "handler": self.http} | own for name, own in zip(self.queues, queues)]})
        return self.call("relmq", "setup")

    def consume(self):
        self.start("relmq", "run")
        if "rabbitmq" in self.servers:
            self.start("relmq", "parked", "watch")

    def send(self, *bodies):
        """Sends each body to each queue, with a key of its own, and returns the ids."""
        rows = [(name := f"m{next(self.numbers)}", name, queue, body) for queue in self.queues for body in bodies]
        self.sql("INSERT INTO message_outbox (msg_id, business_key, routing_key, payload) VALUES "
                 + ", ".join(["(%s, %s, %s, %s)"] * len(rows)), *itertools.chain(*rows))
        return [row[0] for row in rows]

    def until_beside_good_messages(self, query, expected):
        self.until(lambda: self.send("200") and self.number(query), expected)

    def last_attempts(self, ids):
        return [dict(self.calls)[each] for each in ids]

    def assert_each_called_once(self, ids):
        self.assertCountEqual(self.calls, [(each, 1) for each in ids])


class Attempts(Service):
    def test_a_refusal_costs_an_attempt(self):
        self.set_up(*({"max_attempts": 2, "on_retry": place} | more
                      for place in ("hold_key", "pass") for more in ({}, {"concurrency": 4})))
        late, never, invalid = self.send("404 200", "403 200", "401 200"), self.send("404"), self.send("422")
        self.consume()
        self.until_beside_good_messages(f"{DONE} AND msg_id IN {tuple(late)}", 12)
        self.until_beside_good_messages(PARKED, 8)
        self.assertEqual(self.last_attempts(late + never + invalid), [2] * 16 + [1] * 4)

    def test_a_single_failure_that_costs_no_attempt_is_logged(self):
        self.set_up({"handler": {"kind": "exec", "command": ["python3", "-c", FIRST_CALL_FAILS]}})
        self.send("")
        said = self.call("relmq", "run", "--until-idle", "--due-within", "10s")
        self.assertIn("message m0 runs again after a failure that costs no attempt: see relmq trace", said)

    def test_a_sagas_command_is_retried_too(self):
        self.configure(sagas=[{"name": "order", "queue": "saga", "within": "1h",
                               "steps": [{"name": "one", "command": "q0", "undo": "q1"}]}])
        self.set_up({"max_attempts": 2}, {"undoes": "q0"})
        self.sql("INSERT INTO message_outbox (msg_id, routing_key, payload)"
                 " VALUES ('late', 'saga', '404 200')")
        self.consume()
        self.until_beside_good_messages("SELECT COUNT(*) FROM message_saga WHERE state = 4", 1)  # DONE

    def test_an_error_is_the_one_attempt_of_a_service(self):
        self.set_up({"max_attempts": 1}, {"max_attempts": 1, "concurrency": 4})
        ids = self.send("500", "500", "500")
        self.consume()
        self.until_sql(PARKED, 6)
        self.assert_each_called_once(ids)

    def test_an_error_is_the_one_attempt_of_other_handlers(self):
        """A rollback takes no id of `runs` back, so those ids count the runs in the transaction."""
        self.sql("CREATE TABLE effects (id VARBINARY(9), `key` BLOB, body BLOB, attempt INT);"
                 "CREATE TABLE runs (id SERIAL);"
                 "CREATE TRIGGER counts BEFORE INSERT ON effects FOR EACH ROW INSERT INTO runs () VALUES ()")
        sql = {"kind": "sql", "statements": ["INSERT INTO effects (id) SELECT :msg_id",
                                             "SET @n = (SELECT 1 UNION SELECT 2)"]}
        plugin = {"kind": "plugin", "path": str(BUILD / "tests/test_plugin.so")}
        self.set_up(*({"max_attempts": 1, "handler": handler} for handler in (EXEC, sql, plugin)))
        ids = self.send("retry", "retry", "retry")
        self.consume()
        self.until_sql(PARKED, 9)
        self.assertCountEqual((self.folder / "calls").read_text().split(), ids[:3])
        self.assertEqual(self.number("INSERT INTO runs () VALUES (); SELECT MAX(id) - 1 FROM runs"), 6)

    def test_without_an_outage_limit_no_answer_repeats_a_call(self):
        once = {"max_attempts": 1, "outage_limit": "0s", "handler_timeout": "3s"}
        self.set_up(once, once | {"concurrency": 4})
        failures = "close 401 403 404 429 502 503 504 hang close".split()
        self.consume()
        ids = self.send(*["200"] * 8)  # libcurl would repeat a call on a connection that these have left open
        self.until_sql(DONE, 16)
        ids += self.send(*(body for failure in failures for body in (failure, "200")))
        self.until_sql(f"SELECT ({DONE}), ({PARKED})", "36 20")
        self.assert_each_called_once(ids)

    def test_a_program_that_only_retries_is_restarted(self):
        self.configure(consumer={"workers": 1})
        self.set_up(*({"max_attempts": 7, "on_error": "attempt", "concurrency": n,
                       "handler": {"kind": "exec", "command": ["python3", "-c", FIRST_COPY_FAILS, f"started{n}"]}}
                      for n in (0, 4)))
        self.send("")
        self.consume()
        self.until_sql(f"SELECT ({DONE}) + ({PARKED})", 2)
        self.assertEqual(self.number(PARKED), 0)

    def crash_a_program(self, **keys):
        self.set_up({"max_attempts": 1, "outage_limit": "0s", "handler": EXEC} | keys)
        self.send(*["done"] * 30, "exit", *["done"] * 30)
        self.consume()
        self.until_sql(f"SELECT ({DONE}) + ({PARKED})", 61)
        self.assertEqual(max(collections.Counter((self.folder / "calls").read_text().split()).values()), 1)

    def test_without_an_outage_limit_a_crash_parks_only_its_message(self):
        self.crash_a_program()
        self.assertEqual(self.sql("SELECT msg_id FROM message_parked"), "m30")

    def test_without_an_outage_limit_a_crash_repeats_no_concurrent_call(self):
        self.crash_a_program(concurrency=16)


class AttemptsWithoutBroker(Attempts):
    servers = ("mysql",)


class Commands(Service):
    servers = ("mysql",)

    @quick
    def test_try_shows_what_a_refusal_costs(self):
        self.set_up({})
        said = self.call("relmq", "try", "--call", "q0", "--text", "404", status=4)
        self.assertIn("outcome: retry in 100ms: HTTP 404", said)

    @quick
    def test_setup_and_the_configuration_say_what_one_attempt_means(self):
        one = {"max_attempts": 1}
        said = self.set_up(one, one | {"outage_limit": "0s"}, one | {"on_error": "by_cause"}, {})
        self.assertEqual(said.count("stops that"), 1, said)
        self.assertRegex(said, 'queue q0: .*"outage_limit": "0s"')
        shown = json.loads(self.capture("relmq", "--show-config").stdout)["consumer"]["queues"]
        self.assertEqual([queue["on_error"] for queue in shown], ["attempt", "attempt", "by_cause", "by_cause"])
