"""An installation with the queue orders. Its handler rejects a message that is no JSON, and fails for a number
that the table `effects` has already."""

import base64
import html
import json
import re
import urllib.parse

from tests.rig import ENV, Case

HANDLER = {"kind": "sql", "statements": ["INSERT INTO effects (n) VALUES (:payload.n)"]}
LOGIN = {"Authorization": "Basic " + base64.b64encode(b"anna:sesame").decode()}


class Shop(Case):
    def setUp(self):
        super().setUp()
        self.sql("CREATE TABLE effects (id SERIAL, n INT NOT NULL UNIQUE)")
        self.configure(rabbitmq={"management_url": f"http://127.0.0.1:{ENV['RELMQ_MGMT_PORT']}"},
                       publisher={"keep_sent": True, "lease": "3s", "poll_max": "50ms"},
                       consumer={"report_interval": "200ms"}, alerts={"message_stuck": "1s", "interval": "200ms"})
        self.use("orders")

    def use(self, queue, **keys):
        self.configure(consumer={"queues": [{"queue": queue, "handler": HANDLER} | keys]},
                       dlx={"queues": [{"queue": queue, "tiers": ["1h"]}]})
        self.relmq("setup")

    def store_new_name(self, queue, name):
        """Leaves the queue's row as 0.7.0 did when the queue got another `name`."""
        newest = self.sql("SELECT COALESCE(MAX(processed_at), '1970-01-02') FROM message_inbox"
                          " JOIN relmq_layout ON consumer = inbox WHERE queue = %s", queue)
        self.sql("UPDATE relmq_layout SET inbox = %s, forgotten_until = GREATEST(COALESCE(forgotten_until, %s), %s)"
                 " WHERE queue = %s AND inbox <> %s", name, newest, newest, queue, name)

    def relmq(self, *arguments, status=0, fail=""):
        return self.call("relmq", *arguments, status=status, fail=fail)

    def refused(self, text, *arguments):
        self.assertIn(text, self.relmq(*arguments, status=(1, 2)))

    def problems(self):
        said = json.loads(self.relmq("status", "--problems", "--json", status=(0, 1)))
        return {problem["name"]: problem for problem in said["problems"]}

    def problem(self, name):
        return self.until(lambda: self.problems().get(name))

    def count(self, rows):
        return self.number(f"SELECT COUNT(*) FROM {rows}")

    def until_count(self, rows, expected):
        self.until(lambda: self.count(rows) == expected)

    def write(self, numbers, key="", body=""):
        self.sql("INSERT INTO message_outbox (routing_key, msg_id, business_key, payload) VALUES " +
                 ",".join(f"('orders', 'm{n}', '{key}', '{body or json.dumps({'n': n})}')" for n in numbers))

    def send(self, numbers, **how):
        relay = self.start("relmq-publisher")
        self.write(numbers, **how)
        self.until_count("message_outbox WHERE status <> 1", 0)
        self.stop(relay)

    def consume_until(self, rows, expected):
        consumer = self.start("relmq-consumer")
        self.until_logged(consumer, "consuming")
        self.until_count(rows, expected)
        self.stop(consumer)

    def serve_actions(self, fail=None):
        (self.folder / "password").write_text("sesame")
        return self.serve(actions=True, password_file="password", cache="0s", fail=fail)

    def page(self, path):
        return self.get(path, **LOGIN).text

    def submit(self, path, to, **fields):
        hidden = re.findall("type='hidden' name='(.*?)' value='(.*?)'", self.page(path))
        body = urllib.parse.urlencode({name: html.unescape(value) for name, value in hidden} | fields)
        return self.get(to, "POST", body, **LOGIN, Origin=f"http://127.0.0.1:{self.port}",
                        **{"Content-Type": "application/x-www-form-urlencoded"})
