"""The release's README and examples, its binaries and plugins too, with today's programs and library."""

import contextlib
import json
import re
import shutil
import sqlite3
import subprocess

from .old_and_new import NEW, OLD, OLD_SOURCE, OldAndNew, blocks


class Examples(OldAndNew):
    def copy(self, example):
        shutil.copytree(OLD_SOURCE / "examples" / example, self.folder, dirs_exist_ok=True)

    def text(self, file):
        return (self.folder / file).read_text()

    def run_with(self, config):
        self.configure_example(config)
        self.install()
        self.upgrade()
        self.daemons(NEW)

    def run_plugin(self, path):
        handler = {"kind": "plugin", "path": str(OLD / "examples" / path)}
        self.run_with({"consumer": {"queues": [{"queue": "work", "handler": handler}]}})

    def test_readme(self):
        """Its further steps are on the page that test_first_steps.py follows."""
        self.run_with({"consumer": {"queues": [self.gated("orders")]}})
        (self.folder / "open").touch()
        self.sql(*blocks("README.md", "sql"))
        self.until(lambda: [(message["key"], message["body"]) for message in self.handled("done")],
                   [("anna", '{"order_id": 4711}')])

    def test_sql_of_the_manual(self):
        self.set_up(NEW)
        self.sql("CREATE TABLE customers (id INT); CREATE TABLE orders (id INT, state TEXT)")
        scripts = [block for page in ("WRITING", "HANDLERS", "AMQP_CLIENTS")
                   for block in blocks(f"docs/guides/{page}.md", "sql")]
        self.assertGreater(len(scripts), 3)
        for script in scripts:
            script = re.sub(r":(msg_id|business_key|payload)\b", r"'\1'", script)  # a handler's parameters
            self.sql(script.replace("(?, ?)", "('name', 'id')").replace("'service'@", f"'{self.name}'@"))

    def test_sql(self):
        self.copy("sql")
        self.sql(self.text("schema.sql"))
        self.run_with(json.loads(self.text("relmq.json")))
        self.sql(self.text("message.sql"))
        self.until_sql("SELECT customer, i.total FROM reservations JOIN invoices i USING (order_id)", "Zoë 19.90")

    def stored(self, file, query):
        self.until_sql("SELECT state FROM message_inbox", 1)
        with contextlib.closing(sqlite3.connect(self.folder / file)) as store:
            return store.execute(query).fetchall()

    def test_exec(self):
        self.copy("exec")
        self.run_with(json.loads(self.text("relmq.json")))
        self.send("documents", "a", "hello")
        self.assertEqual(self.stored("documents.db", "SELECT * FROM documents"), [("a", "placed", "hello")])

    def test_http(self):
        self.copy("http")
        receiver = self.start("/usr/bin/python3", "receiver.py", "0", "store", stdout=subprocess.PIPE, text=True)
        port = receiver.stdout.readline().split()[-1]
        self.run_with(json.loads(self.text("relmq.json.in").replace("@HTTP_PORT@", port).replace("@", '"')))
        self.send("paid", "a", '{"order_id": 4711, "customer": "anna"}')
        self.assertEqual(self.stored("store", "SELECT idempotency_key, order_id FROM answers, shipments"),
                         [("a", 4711)])

    def test_plugin(self):
        self.sql("CREATE TABLE message_counts (business_key VARBINARY(255) PRIMARY KEY, messages BIGINT)")
        self.run_plugin("plugin/count_plugin.so")
        self.send("work", "anna")
        self.until_sql("SELECT * FROM message_counts", "anna 1")

    def test_steps(self):
        self.copy("steps")
        self.sql(self.text("schema.sql") + "INSERT INTO stock VALUES ('tea', 5)")
        self.run_plugin("steps/order_steps.so")
        self.send("work", "anna", "tea")
        self.until_sql("SELECT customer, pieces FROM coupons, stock", "anna 4")

    def test_inbox(self):
        self.sql("CREATE TABLE accounts (id VARCHAR(64), cents BIGINT); INSERT INTO accounts VALUES ('anna', 100)")
        for programs, answer in ((OLD, "paid\n"), (NEW, "was paid before\n")):
            self.set_up(programs)
            self.assertEqual(self.output(OLD / "examples/inbox/pay", "request", "anna", "30"), answer)
        self.assertEqual(self.sql("SELECT cents FROM accounts"), "70")

    def test_dlx(self):
        self.run_with({"consumer": {"queues": [self.gated("work")]}})
        self.send("work", "a", '"reject"')
        self.until(self.parked, 1)
        (self.folder / "open").touch()
        self.assertEqual(self.output(OLD / "examples/dlx/tidy", "work", "saved"), "1 replayed, 0 dropped, 0 stay\n")
        self.until_sql("SELECT state FROM message_inbox", 1)
