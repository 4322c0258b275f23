"""A company of four services, set up as docs/guides/SERVICES.md says. Each has a database and accounts of its own, and
all share a virtual host. The servers get only what relmq has printed, and the rights on the company's own tables."""

import http.server
import json
import re
import shutil

import pymysql

from tests.rig import ALL_RIGHTS, BUILD, ENV, SOON_S, SOURCE, Case, manage, stack_command
from tests.support import manual

GUIDE = "docs/guides/SERVICES.md"
PROGRAMS = {"relay": ["relmq-publisher"], "consumer": ["relmq-consumer"], "serve": ["relmq", "serve"]}
PAYMENTS = [{"exchange": "payments", "routing_key": "payment.*"}]
PLUGIN = {"kind": "plugin", "path": "./ledger.so"}  # examples/plugin, which counts the messages of each key
COUNTS = "CREATE TABLE message_counts (business_key VARBINARY(255) PRIMARY KEY, messages BIGINT UNSIGNED NOT NULL)"
CLAIM = "INSERT INTO message_inbox (consumer, msg_id) VALUES (%s, %s)"


def sql_handler(table):
    return {"kind": "sql", "statements": [f"INSERT INTO {table} VALUES (:payload.n)"]}


class Service:
    """One service's file, and the people who act on it."""

    def __init__(self, case, name, *, each_program, **sections):
        self.case, self.each_program = case, each_program
        self.name = f"{name}_{case.name[-8:]}"
        self.database = case.create_database(self.name)
        self.file = case.folder / f"{name}.json"
        self.processes, self.accounts = [], set()
        self.config = {
            "mysql": {"host": "127.0.0.1", "port": int(ENV["RELMQ_MYSQL_PORT"]), "database": self.name},
            "rabbitmq": {"host": "127.0.0.1", "port": int(ENV["RELMQ_AMQP_PORT"]), "vhost": case.vhost},
            "alerts": {"interval": "1s"},
            "serve": {"port": 0, "cache": "0s", "secret_file": "services.secret"}} | sections
        if not each_program:
            self.config["mysql"]["user"] = self.config["rabbitmq"]["user"] = self.name

    def account(self, role):
        return f"{self.name}-{role}" if self.each_program else self.name

    def options(self, role):
        self.file.write_text(json.dumps(self.config))
        return {"env": {"RELMQ_CONFIG": str(self.file), "RELMQ_MYSQL_USER": self.account(role),
                        "RELMQ_RABBITMQ_USER": self.account(role), "RELMQ_MYSQL_DATABASE": self.name}}

    def relmq(self, *words, **options):
        return self.case.call("relmq", *words, **self.options("admin"), **options)

    def printed(self, *words):
        accounts = ["--each-program"] if self.each_program and words[0] != "sql" else []
        return self.case.capture("relmq", "setup", "--print", *words, *accounts, **self.options("admin")).stdout

    def hand_over(self):
        case, server = self.case, self.database.using(None)
        self.database.sql(self.printed("sql"))

        grants = self.printed("grants")
        self.database.sql(grants)
        for account in set(re.findall(r"CREATE USER IF NOT EXISTS `(.*?)`", grants)) - self.accounts:
            self.accounts.add(account)
            case.addCleanup(server.sql, f"DROP USER `{account}`")
            case.addCleanup(case.delete_broker_account, account)
            server.sql(f"ALTER USER `{account}` IDENTIFIED BY %s ACCOUNT UNLOCK", ENV["RELMQ_MYSQL_PASSWORD"])

        case.run_on_broker(self.printed("broker"))
        self.relmq("setup")

    def own_table(self, create, rights):
        self.database.sql(f"{create}; GRANT {rights} ON {create.split()[2]} TO `{self.account('consumer')}`")

    def start(self):
        self.case.stop(*self.processes)
        programs = PROGRAMS.copy() if self.each_program else {"serve": ["relmq", "run"]}
        if "consumer" not in self.config:
            programs.pop("consumer", None)
        self.processes = [self.case.start(*words, **self.options(role)) for role, words in programs.items()]

        self.case.await_page(self.processes[-1])
        self.config["serve"]["port"] = self.case.port  # other services know this address
        return {"name": self.name, "url": f"http://127.0.0.1:{self.case.port}"}

    def until_sql(self, query, expected):
        self.case.until(lambda: self.database.sql(query), str(expected))

    def problems(self):
        """Resent events are late, and so is any message on a busy machine."""
        status = json.loads(self.relmq("status", "--json", status=(0, 1)))
        return [problem for problem in status["problems"] if problem["name"] != "latency"]

    def expect_healthy(self):
        self.case.until(self.problems, [])
        for process in self.processes:
            self.case.assertIsNone(process.poll(), process.log())
            self.case.assertNotRegex(process.log(), "(?i)denied|ACCESS_REFUSED|lacks")


class Company(Case):
    def prepare(self):
        self.vhost = f"{self.name}_wallet"
        self.addCleanup(manage, "DELETE", f"vhosts/{self.vhost}")
        self.env["RELMQ_SERVE_PASSWORD"] = self.page_password
        (self.folder / "services.secret").write_text("0123456789abcdef0123456789abcdef")
        self.rejects = True

    def build_plugin(self):
        source, prefix = self.folder / "plugin", self.folder / "prefix"
        source.mkdir()
        shutil.copy(SOURCE / "examples/plugin/count_plugin.c", source / "ledger.c")
        (source / "CMakeLists.txt").write_text(manual.blocks(GUIDE, "Build a plugin with CMake")[0])
        self.call("cmake", "--install", BUILD, "--prefix", prefix)
        self.call("cmake", "-S", source, "-B", source / "build", f"-DCMAKE_PREFIX_PATH={prefix}")
        self.call("cmake", "--build", source / "build")
        shutil.copy(source / "build/ledger.so", self.folder)

    def run_on_broker(self, script):
        (self.folder / "broker.sh").write_text(script)
        self.call("sh", "broker.sh", input=f"{ENV['RELMQ_AMQP_PASSWORD']}\n" * 4, timeout=10 * SOON_S,
                  env={"RABBITMQCTL": " ".join(stack_command("ctl"))})

    def delete_broker_account(self, account):
        if any(user["name"] == account for user in manage("GET", "users")):
            manage("DELETE", f"users/{account}")

    def loyalty_service(self):
        """Claims each message, and awards a point. It rejects payment 13 until somebody has mended it."""
        case = self

        class Points(http.server.BaseHTTPRequestHandler):
            def do_POST(self):
                n = json.loads(self.rfile.read(int(self.headers["Content-Length"])))["n"]
                self.send_response(422 if n == 13 and case.rejects else self.award(n))
                self.send_header("Content-Length", "0")
                self.end_headers()

            def award(self, n):
                with case.loyalty.database.session(autocommit=False) as session:
                    try:
                        session.sql(CLAIM, self.headers["X-Relmq-Inbox"], self.headers["X-Relmq-Inbox-Id"])
                    except pymysql.IntegrityError:
                        return 200
                    session.sql("INSERT INTO points VALUES (%s); COMMIT", n)
                return 200

            def log_message(self, *_):
                pass

        return {"kind": "http", "url": self.http_server(Points).url}

    def pay(self, *numbers):
        for n in numbers:
            self.gateway.database.sql(
                "INSERT INTO message_outbox (exchange, routing_key, business_key, payload)"
                " VALUES ('payments', 'payment.made', %s, %s)", f"customer-{n}", json.dumps({"n": n}))

    def found(self):
        self.build_plugin()
        self.gateway = Service(self, "gateway", each_program=True,
                               publisher={"exchanges": ["payments"], "keep_sent": True})
        self.ledger = Service(self, "ledger", each_program=True, consumer={"queues": [
            {"queue": "ledger.payments", "bindings": PAYMENTS, "handler": PLUGIN, "partitions": 2},
            {"queue": "ledger.refund", "handler": PLUGIN},
            {"queue": "ledger.unrefund", "undoes": "ledger.refund", "handler": PLUGIN}]})
        self.ledger.config["rabbitmq"]["management_url"] = f"http://127.0.0.1:{ENV['RELMQ_MGMT_PORT']}"
        points = self.loyalty_service()
        self.loyalty = Service(self, "loyalty", each_program=False, consumer={"queues": [
            {"queue": "loyalty.payments", "bindings": PAYMENTS, "handler": points},
            {"queue": "loyalty.apology", "handler": points}]})
        self.refunds = Service(self, "refunds", each_program=True, sagas=[{
            "name": "refund", "queue": "refunds.saga", "done": "refunds.done", "steps": [
                {"name": "book", "command": "ledger.refund", "undo": "ledger.unrefund"},
                {"name": "apologise", "command": "loyalty.apology", "optional": True}]}],
            consumer={"queues": [{"queue": "refunds.done", "handler": sql_handler("refunded")}]})

        self.services = self.ledger, self.loyalty, self.refunds, self.gateway
        for service in self.services:
            service.hand_over()
        self.ledger.own_table(COUNTS, "SELECT, INSERT, UPDATE")
        self.refunds.own_table("CREATE TABLE refunded (n INT)", "INSERT")
        self.loyalty.database.sql("CREATE TABLE points (n INT)")

        self.gateway.config["services"] = [service.start() for service in self.services[:-1]]
        self.gateway.start()

    def expect_totals(self, booked, points):
        self.ledger.until_sql("SELECT SUM(messages) FROM message_counts", booked)
        self.loyalty.until_sql("SELECT COUNT(*), COUNT(DISTINCT n) FROM points", f"{points} {points}")

    def audited(self):
        said = self.gateway.relmq("status", "--all", status=(0, 1))
        return " ".join(sorted(re.findall(r"(\w+\.payments).*: all accounted for", said))) or said

    def test_the_printed_scripts_are_all_that_it_needs(self):
        self.found()

        # Traffic, and a replay
        self.pay(*range(1, 21))
        self.refunds.database.sql("INSERT INTO message_outbox (routing_key, business_key, payload)"
                                  " VALUES ('refunds.saga', 'anna', %s)", '{"n": 500}')
        self.refunds.until_sql("SELECT n FROM refunded", 500)
        self.expect_totals(booked=21, points=20)
        self.until(lambda: "422" in self.loyalty.relmq("parked", "list"))
        self.rejects = False
        self.loyalty.relmq("parked", "replay", "--yes")
        self.expect_totals(booked=21, points=21)
        for service in self.services:
            service.expect_healthy()

        # A resend: the ledger's queue is purged while its consumer is down
        self.stop(self.ledger.processes.pop(1))
        self.pay(21, 22)
        self.expect_totals(booked=21, points=23)
        manage("PUT", f"permissions/{self.vhost}/{ENV['RELMQ_AMQP_USER']}", ALL_RIGHTS)
        for queue in "ledger.payments", "ledger.payments.p0", "ledger.payments.p1":
            manage("DELETE", f"queues/{self.vhost}/{queue}/contents")
        self.ledger.start()
        self.gateway.relmq("resend", "--queue", "ledger.payments", "--yes")
        self.expect_totals(booked=23, points=23)

        # Later features: the audit, actions, and a new subscriber, which gets the earlier events
        self.gateway.config["audit"] = self.ledger.config["serve"]["actions"] = True
        self.refunds.config["consumer"]["queues"].append(
            {"queue": "refunds.payments", "bindings": PAYMENTS, "handler": sql_handler("refundable")})
        self.refunds.own_table("CREATE TABLE refundable (n INT)", "INSERT")
        for service in self.ledger, self.refunds, self.gateway:
            service.hand_over()
            service.start()

        resend = manual.section(GUIDE, "Give a new subscriber yesterday's events")
        words = re.search("relmq (resend .*)", resend)[1].replace("loyalty", "refunds").split()
        self.gateway.relmq(*words, "--yes")
        self.pay(23)
        self.refunds.until_sql("SELECT COUNT(*), COUNT(DISTINCT n) FROM refundable", "23 23")
        self.expect_totals(booked=24, points=24)
        self.until(self.audited, "ledger.payments loyalty.payments refunds.payments")
        for service in self.services:
            service.expect_healthy()
        for service in self.services:
            self.stop(*service.processes)
