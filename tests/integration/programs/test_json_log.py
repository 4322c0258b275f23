"""No log and no alert has a secret or a planted value of a payload. With log.format json, every line is an object."""

import http.server
import json
import signal
import socket
from unittest.mock import patch

from tests.integration.relayed import Relayed
from tests.rig import ENV, SOON_S, quick

TRACE = "0af7651916cd43dd8448eb211c80319c"
PARENT = {"traceparent": f"00-{TRACE}-b7ad6b7169203331-01"}
PAYLOAD = """'{"card": "PLANTED"}'"""
LOG = {"log": {"format": "json", "level": "debug"}}
REJECTS = r"""printf 'a"\\\377\033\0z\n' >&2
while read -r line; do echo "$line" | jq -c '{id, verdict: "reject", reason: (. | tostring)}'; done"""
BABBLES = "while read -r line; do echo PLANTED; done"


class Echo(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        body = self.rfile.read(int(self.headers["Content-Length"]))
        self.send_response(int(self.path[1:]))
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *_):
        pass


class JsonLog(Relayed):
    with_relay = False

    def lines(self, log):
        for secret in ("PLANTED", ENV["RELMQ_MYSQL_PASSWORD"], ENV["RELMQ_AMQP_PASSWORD"]):
            self.assertNotIn(secret, log)
        lines = [json.loads(line) for line in log.split("\n")[:-1]]
        for line in lines:
            self.assertLessEqual({"time", "level", "subject", "message"}, set(line))
            self.assertRegex(line["time"], r"^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{3}Z$")
        return lines

    def test_failures_name_their_message_and_quote_no_payload(self):
        self.sql("CREATE TABLE cards (card VARCHAR(20) PRIMARY KEY); INSERT INTO cards VALUES ('PLANTED')")
        url = self.http_server(Echo).url
        handlers = {"sql": {"kind": "sql", "statements": ["INSERT INTO cards VALUES (:payload.card)"]},
                    "exec": {"kind": "exec", "command": ["sh", "-c", REJECTS]},
                    "babble": {"kind": "exec", "command": ["sh", "-c", BABBLES]},
                    "http": {"kind": "http", "url": f"{url}/422"},
                    "proxy": {"kind": "http", "url": f"{url}/407"}}
        queues = [{"queue": name, "max_attempts": 1, "handler": handler} for name, handler in handlers.items()]
        config = LOG | {"consumer": {"workers": 1, "report_interval": "100ms", "queues": queues},
                        "serve": {"port": 0, "cache": "0s"},
                        "alerts": {"interval": "100ms", "after": "0s"}}
        self.call("relmq-test-declare", config=config)
        process = self.start("relmq", "run", config=config)
        for queue in handlers:
            self.send(f'm"{queue}', PARENT, queue, PAYLOAD)
        self.send("second", None, "http", PAYLOAD)
        self.send('m"nowhere', PARENT, "nowhere", PAYLOAD)  # last, since later rows of its key wait
        said = {"sql": "statement 1: error 1062; see", "exec": "attempt 1: see relmq trace", "http": "HTTP 422; see",
                "babble": "is no answer; see relmq trace", "proxy": "HTTP 407; see", "nowhere": "failed (attempt 1)"}
        self.until(lambda: [text for text in (*said.values(), "message second", "opened parked", "opened queue-paused")
                            if text not in process.log()], [])
        process.send_signal(signal.SIGHUP)
        self.until_logged(process, "SIGHUP")
        self.stop(process)
        lines = self.lines(process.log())
        for queue, text in said.items():
            line = next(line for line in lines if text in line["message"] and line.get("message_id") != "second")
            self.assertEqual((line["message_id"], line["queue"], line["trace_id"]), (f'm"{queue}', queue, TRACE))
        summary = next(line for line in lines if "1 more in" in line["message"] and line.get("queue") == "http")
        self.assertEqual((summary["message_id"], summary.get("trace_id")), ("second", None))
        self.assertEqual([line for line in lines if "message_id" in line and line["subject"].endswith("relay")], [])
        self.assertTrue(any(line["message"].endswith(r'] a"\\xff\x1b?z') for line in lines), lines)
        self.assertIn("PLANTED", self.call("relmq", "trace", 'm"sql', config=config))

    @quick
    def test_a_daemon_that_cannot_start_says_so_in_json(self):
        lines = self.lines(self.call("relmq-publisher", config=LOG | {"publisher": {"window": 0}}, status=2))
        self.assertRegex(lines[-1]["message"], "publisher.window: must be")
        with patch.dict(self.env, RELMQ_LOG_FORMAT="json"):
            self.assertEqual(self.lines(self.call("relmq-consumer", "--no", status=2))[0]["level"], "error")
            self.assertRegex(self.call("relmq", "status", "--no", status=2), "^relmq: ")
        with socket.create_server(("127.0.0.1", 0)) as taken:
            process = self.start("relmq", "serve", config=LOG | {"serve": {"port": taken.getsockname()[1]}})
            self.assertNotEqual(process.wait(SOON_S), 0)
        self.assertEqual(self.lines(process.log())[-1]["level"], "error")


class TextLog(Relayed):
    with_relay = False

    def test_the_text_log_and_the_alerts_have_only_the_kind_of_a_reason(self):
        self.sql("CREATE TABLE cards (card VARCHAR(20) PRIMARY KEY); INSERT INTO cards VALUES ('PLANTED')")
        url = self.http_server(Echo).url
        handlers = {"sql": {"kind": "sql", "statements": ["INSERT INTO cards VALUES (:payload.card)"]},
                    "exec": {"kind": "exec", "command": ["sh", "-c", REJECTS]},
                    "babble": {"kind": "exec", "command": ["sh", "-c", BABBLES]},
                    "greets": {"kind": "exec", "command": ["sh", "-c", "echo PLANTED at the start"]},
                    "rejects": {"kind": "http", "url": f"{url}/422"},
                    "refuses": {"kind": "http", "url": f"{url}/401"}}
        queues = [{"queue": name, "key_from": "payload.card", "tiers": ["1h"], "on_park": "hold_key",
                   "handler": handler} for name, handler in handlers.items()]
        chat = self.folder / "chat"
        chat.touch()
        self.configure(log={"level": "debug"}, consumer={"report_interval": "100ms", "queues": queues},
                       serve={"port": 0, "cache": "0s"},
                       alerts={"interval": "100ms", "after": "0s", "keys_held": "1s",
                               "command": ["sh", "-c", f"cat >> {chat}"]})
        self.call("relmq-test-declare")
        process = self.start("relmq", "run")
        for queue in handlers:
            self.sql("INSERT INTO message_outbox (routing_key, msg_id, payload) VALUES (%s, %s, " + PAYLOAD + ")",
                     queue, f"m-{queue}")
        self.sql("INSERT INTO message_outbox (routing_key, headers, payload) VALUES ('sql', %s, '')",
                 '{"token": "x", "token": "PLANTED"}')
        told = ("(statement 1: error 1062)", "(HTTP 422)", "(HTTP 401)", "a key waits for message m-babble",
                "parked:exec", "rows-abandoned")
        self.until(lambda: [text for text in told if text not in chat.read_text()], [])
        self.assertIn("has the details", chat.read_text())
        self.until(lambda: "PLANTED at the start" in self.call("relmq", "status"))
        status = self.call("relmq", "status", "--problems", status=1)
        self.stop(process)

        self.assertIn("HTTP 422; see relmq trace", process.log())
        self.assertNotIn("PLANTED", process.log() + chat.read_text() + self.call("relmq", "status", "--history", "1h"))
        for text in "Duplicate entry 'PLANTED'", 'HTTP 422: {"card": "PLANTED"}', "key PLANTED waits":
            self.assertIn(text, status)
