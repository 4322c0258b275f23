"""The release's README and examples, its binaries and plugins too, with today's programs and library."""

import contextlib
import json
import re
import shutil
import sqlite3
import subprocess
from pathlib import Path

from rig import ENV, FIRST, NEW, OLD, SOURCE, VERSION, Case, blocks


class Examples(Case):
    def copy(self, example):
        shutil.copytree(SOURCE / "examples" / example, self.folder, dirs_exist_ok=True)

    def text(self, file):
        return (self.folder / file).read_text()

    def serve(self, config):
        self.configure(config)
        self.migrate(NEW)
        self.call(NEW / "relmq-dlx", "declare")
        self.daemons(NEW)

    def serve_plugin(self, path):
        handler = {"kind": "plugin", "path": str(OLD / "examples" / path)}
        self.serve({"consumer": {"queues": [{"queue": "work", "handler": handler}]}})

    def test_readme(self):
        for server in ("mysql", "rabbitmq"):
            (self.folder / f"{server}.password").write_text(self.env.pop(f"RELMQ_{server.upper()}_PASSWORD"))
        readme = (SOURCE / "README.md").read_text()
        tables, message = re.findall(r"<<'SQL'\n(.*?)^SQL", readme, re.M | re.S) or blocks("README.md", "sql")
        config, = blocks("README.md", "json")[:1] or re.findall(r"<<JSON\n(.*?)^JSON", readme, re.M | re.S)
        self.sql(tables)
        config = config.replace("$MANAGEMENT_PORT", ENV["RELMQ_MGMT_PORT"])
        self.call(SOURCE / "rabbit-policies/apply.sh", "--vhost", self.name, "orders")
        self.serve(json.loads(re.sub(r"\$\w+_PORT", "0", config)))
        self.call(Path(ENV["TODAY_POLICIES"]) / "verify.sh", "--vhost", self.name, "orders")
        self.sql(message)
        self.until_sql("SELECT * FROM shipments", "4711 anna")
        self.send("orders", "ID" if FIRST else "order-4712", "no JSON")
        self.until(self.parked, 1)
        (self.folder / "build").mkdir()
        (self.folder / "build/order.json").write_text('{"order_id": 4712}')
        lines = re.findall(r"^ *(relmq (?:status(?! --problems)|outbox|trace)[^#\n]*|relmq-dlx [^#\n]*)", readme, re.M)
        self.assertEqual(len(lines), 7 if VERSION == (0, 2, 0) else 6)
        for program, *words in map(str.split, lines):
            self.call(NEW / program, *words)

    def test_sql_of_the_manual(self):
        self.migrate(NEW)
        self.sql("CREATE TABLE customers (id INT); CREATE TABLE orders (id INT, state TEXT)")
        if FIRST:
            page = (SOURCE / "docs/OPERATING.md").read_text()
            operating = re.findall(r"^    (?:SELECT|UPDATE|DELETE) [^;]*;", page, re.M)
        else:
            pages = ("HELD_KEYS", "RETRIES", "monitoring/ALERTS", "checks/REPAIR")
            operating = [block for page in pages for block in blocks(f"docs/{page}.md", "sql")]
        self.assertEqual(len(operating), 6 if FIRST else 4)
        for script in operating + blocks("docs/WRITING.md", "sql") + blocks("docs/INBOX.md", "sql"):
            self.sql(script.replace("(?, ?)", "('name', 'id')").replace("'service'@", f"'{self.name}'@"))

    def test_sql(self):
        self.copy("sql")
        self.sql(self.text("schema.sql"))
        self.serve(json.loads(self.text("relmq.json")))
        self.sql(self.text("message.sql"))
        self.until_sql("SELECT customer, i.total FROM reservations JOIN invoices i USING (order_id)", "Zoë 19.90")

    def stored(self, file, query):
        self.until_sql("SELECT state FROM message_inbox", 1)
        with contextlib.closing(sqlite3.connect(self.folder / file)) as store:
            return store.execute(query).fetchall()

    def test_exec(self):
        self.copy("exec")
        self.serve(json.loads(self.text("relmq.json")))
        self.send("documents", "a", "hello")
        self.assertEqual(self.stored("documents.db", "SELECT * FROM documents"), [("a", "placed", "hello")])

    def test_http(self):
        self.copy("http")
        receiver = self.start("/usr/bin/python3", "receiver.py", "0", "store", stdout=subprocess.PIPE, text=True)
        port = receiver.stdout.readline().split()[-1]
        self.serve(json.loads(self.text("relmq.json.in").replace("@HTTP_PORT@", port).replace("@", '"')))
        self.send("paid", "a", '{"order_id": 4711, "customer": "anna"}')
        self.assertEqual(self.stored("store", "SELECT idempotency_key, order_id FROM answers, shipments"),
                         [("a", 4711)])

    def test_plugin(self):
        self.sql("CREATE TABLE message_counts (business_key VARBINARY(255) PRIMARY KEY, messages BIGINT)")
        self.serve_plugin("plugin/count_plugin.so")
        self.send("work", "anna")
        self.until_sql("SELECT * FROM message_counts", "anna 1")

    def test_steps(self):
        self.copy("steps")
        self.sql(self.text("schema.sql") + "INSERT INTO stock VALUES ('tea', 5)")
        self.serve_plugin("steps/order_steps.so")
        self.send("work", "anna", "tea")
        self.until_sql("SELECT customer, pieces FROM coupons, stock", "anna 4")

    def test_inbox(self):
        self.sql("CREATE TABLE accounts (id VARCHAR(64), cents BIGINT); INSERT INTO accounts VALUES ('anna', 100)")
        for programs, answer in ((OLD, "paid\n"), (NEW, "was paid before\n")):
            self.migrate(programs)
            self.assertEqual(self.call(OLD / "examples/inbox/pay", "request", "anna", "30"), answer)
        self.assertEqual(self.sql("SELECT cents FROM accounts"), "70")

    def test_dlx(self):
        self.serve({"consumer": {"queues": [self.gated("work")]}})
        self.send("work", "a", '"reject"')
        self.until(self.parked, 1)
        (self.folder / "open").touch()
        self.assertEqual(self.call(OLD / "examples/dlx/tidy", "work", "saved"), "1 replayed, 0 dropped, 0 stay\n")
        self.until_sql("SELECT state FROM message_inbox", 1)
