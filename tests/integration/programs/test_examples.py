"""Each example of a help or a man page runs in a shell against real servers, and does what its text says.

A new example needs a method in Examples, with @example(ITS COMMAND LINE) above it. The method prepares what the example
assumes, runs it by self.run_example() or self.start_example(), and checks the result.
"""

import functools
import http.server
import json
import re
import unittest
from urllib.parse import quote

from tests.rig import BUILD, ENV, SOURCE, manage, quick, run

from .orders import HANDLER, Orders

CHECKED = set()
OTHER_PROGRAMS = "relmq-publisher", "relmq-consumer"


def example(line):
    def decorate(method):
        @functools.wraps(method)
        def with_line(self):
            self.line = line
            method(self)
        return with_line

    CHECKED.add(line)
    return decorate


def examples_of_help(text):
    section = re.search(r"(?ms)^examples:\n(.*?)^$", text)
    return set(re.findall(r"(?m)^  (\S.*)", section[1])) if section else set()


def examples_of_man_page(program):
    section = re.search(r"(?ms)^\.SH EXAMPLES\n(.*?)^\.SH", run(BUILD / program, "--man-page").stdout)[1]
    blocks = re.findall(r"(?ms)^\.EX\n(.*?)\n\.EE", section)
    return {block.replace("\\-", "-").replace("\\&", "") for block in blocks}


class Completeness(unittest.TestCase):
    @quick
    def test_each_example_has_a_check_and_each_check_an_example(self):
        shown = examples_of_help(run(BUILD / "relmq", "help", "all").stdout)
        self.assertEqual(shown, examples_of_man_page("relmq"))
        for program in OTHER_PROGRAMS:
            shown |= examples_of_help(run(BUILD / program, "--help").stdout) | examples_of_man_page(program)
        self.assertEqual(shown, CHECKED)

    @quick
    def test_the_policy_scripts_have_no_example(self):
        scripts = list((SOURCE / "rabbit-policies").glob("*.sh"))
        self.assertTrue(scripts)
        for script in scripts:
            self.assertNotRegex(run(script, "--help").stdout, "(?i)example", "let this module check it")


class Service(http.server.BaseHTTPRequestHandler):
    """Answers each POST with server.status, and keeps the bodies that it has accepted in server.accepted."""

    def do_POST(self):
        body = self.rfile.read(int(self.headers["Content-Length"]))
        status = self.server.status
        if status == 200:
            self.server.accepted.append(json.loads(body))
        self.send_response(status)
        self.send_header("Content-Length", "0")
        self.end_headers()

    def log_message(self, *_):
        pass


class Examples(Orders):
    line = ""

    def run_example(self, **options):
        return self.call("bash", "-ec", self.line, **options)

    def start_example(self):
        return self.start("bash", "-c", f"exec {self.line}")

    def adapt(self, there, here):
        """Puts the test's server or database in place of the one that the example names."""
        self.assertIn(there, self.line)
        self.line = self.line.replace(there, here)

    def service(self, status):
        server = self.http_server(Service)
        server.status, server.accepted = status, []
        return server

    def service_without_claim(self):
        service = self.service(200)
        self.set_up(consumer={"queues": [{"queue": "orders", "handler": {"kind": "http", "url": service.url}}]})
        return service

    def write(self, name, n):
        (self.folder / name).write_text(json.dumps({"n": n}))

    def broker_queues(self):
        return {queue["name"] for queue in manage("GET", f"queues/{self.name}?columns=name")}

    def outbox_indexes(self):
        return {row[2] for row in self.rows("SHOW INDEX FROM message_outbox")}

    # Install

    @example("relmq init mysql://app@127.0.0.1/shop")
    def test_init(self):
        self.file.unlink()
        self.env = {name: value for name, value in self.env.items()
                    if not name.startswith("RELMQ_") or name == "RELMQ_MYSQL_PASSWORD"}
        login = quote(ENV["RELMQ_MYSQL_USER"])
        self.adapt("app@127.0.0.1/shop", f"{login}@127.0.0.1:{ENV['RELMQ_MYSQL_PORT']}/{self.name}")
        self.run_example()
        self.assertEqual(json.loads(self.file.read_text())["broker"], "none")
        self.call("relmq", "setup", "--config", "relmq.json")
        self.assertEqual(self.number("SELECT COUNT(*) FROM message_outbox"), 0)

    @example("relmq setup --config relmq.json")
    def test_setup(self):
        self.run_example()
        self.assertEqual(self.number("SELECT COUNT(*) FROM message_outbox"), 0)
        self.assertLessEqual({"orders", "orders.parked"}, self.broker_queues())
        self.assertTrue(manage("GET", f"policies/{self.name}"))

    @example("relmq migrate --indexes needed")
    def test_migrate(self):
        self.call("relmq", "migrate", "--indexes", "all")
        before = self.outbox_indexes()
        self.run_example()
        self.assertLess(self.outbox_indexes(), before)

    @example("relmq adopt shop.outbox --by reading --queue orders")
    def test_adopt(self):
        self.set_up()
        self.sql("CREATE TABLE outbox (id SERIAL PRIMARY KEY, event_id CHAR(36) NOT NULL DEFAULT 'e1' UNIQUE,"
                 " payload JSON NOT NULL, sent_at DATETIME NULL);"
                 " INSERT INTO outbox (payload) VALUES ('{\"n\": 4711}')")
        self.adapt("shop.", f"{self.name}.")
        self.assertRegex(self.run_example(), "(?s)orders.*4711")
        self.assertEqual(self.rows("SHOW TRIGGERS"), [])
        self.assertEqual(self.number("SELECT COUNT(*) FROM message_outbox"), 0)

    @example("relmq purge ids payments --older-than 90d")
    def test_purge(self):
        self.set_up()
        for days in 89, 91, 92:
            self.sql("INSERT INTO message_inbox (consumer, msg_id, state, processed_at)"
                     " VALUES ('payments', %s, 1, NOW() - INTERVAL %s DAY)", f"p-{days}", days)
        self.assertRegex(self.run_example(), r"\b2 ")
        self.assertEqual(self.number("SELECT COUNT(*) FROM message_inbox"), 3)

    @example("relmq uninstall --config relmq.json")
    def test_uninstall(self):
        self.set_up()
        before = self.broker_queues(), self.sql("SHOW TABLES")
        said = self.run_example()
        self.assertIn("orders.parked", said)
        self.assertIn("message_outbox", said)
        self.assertEqual((self.broker_queues(), self.sql("SHOW TABLES")), before)

    # Run

    @example("relmq run --config relmq.json")
    def test_run(self):
        self.set_up()
        process = self.await_page(self.start_example())
        self.send("order-17", 17)
        self.send("order-18", "bad")
        self.until(self.effects, ["17"])
        self.until(lambda: "Messages of orders are parked" in self.get("/").text)
        self.stop(process)

    @example("relmq run --until-idle --timeout 10s")
    def test_run_until_idle(self):
        self.set_up()
        self.send("order-17", 17)
        self.run_example()
        self.assertEqual(self.effects(), ["17"])

    @example("relmq run --until-idle --twice")
    def test_run_twice(self):
        service = self.service_without_claim()
        self.send("order-17", 17)
        self.assertIn("unclaimed: ", self.run_example(status=8))
        self.assertEqual(service.accepted, [{"n": 17}] * 2)

    @example("relmq serve --config relmq.json")
    def test_serve(self):
        self.set_up()
        self.send("order-17", 17)
        process = self.await_page(self.start_example())
        self.until(lambda: "No relay is running" in self.get("/").text)
        self.stop(process)
        self.assertEqual(self.effects(), [])

    @example("relmq test-alert --close")
    def test_test_alert(self):
        receiver = self.service(200)
        self.set_up(alerts={"url": receiver.url})
        self.call("relmq", "test-alert")
        self.run_example()
        opened, closed = receiver.accepted
        self.assertEqual(opened["key"], closed["key"])
        self.assertEqual((opened["event"], closed["event"]), ("opened", "closed"))

    @example("relmq-publisher --config relmq.json")
    def test_publisher(self):
        self.set_up()
        process = self.start_example()
        self.send("order-17", 17)
        self.until_sql("SELECT COUNT(*) FROM message_outbox", 0)
        self.stop(process)
        self.handle_all()
        self.assertEqual(self.effects(), ["17"])

    @example("relmq-consumer --config relmq.json")
    def test_consumer(self):
        self.set_up()
        self.start("relmq-publisher")
        process = self.start_example()
        self.send("order-17", 17)
        self.until(self.effects, ["17"])
        self.stop(process)

    @example("relmq-consumer --config relmq.json --check-config")
    def test_consumer_check_config(self):
        self.dead.listen()
        self.dead.setblocking(False)
        self.configure(mysql={"port": self.dead_port}, rabbitmq={"port": self.dead_port})
        self.env.pop("RELMQ_MYSQL_PORT", None)
        self.assertIn("relmq.json: ok", self.run_example())
        self.configure(consumer={"queues": [{"queue": "orders", "handler": HANDLER | {"statements": ["DO ':"]}}]})
        self.assertIn("a quote or comment does not end", self.run_example(status=2))
        self.assertRaises(BlockingIOError, self.dead.accept)

    def check_unit(self):
        """Needs systemd, so it is not run here. tests/packaging/ starts the units in a system that has it."""
        name = self.line.split()[-1]
        units = SOURCE / "packaging/systemd"
        self.assertRegex((units / "services.cmake").read_text(), rf"relmq_service\({name} .*daemon.*\s+COMMAND {name} ")
        self.assertIn("WantedBy=multi-user.target", (units / "daemon.service.in").read_text())

    test_publisher_unit = example("systemctl enable --now relmq-publisher")(check_unit)
    test_consumer_unit = example("systemctl enable --now relmq-consumer")(check_unit)

    # Develop

    @example("relmq try orders --parked order-17 fixed.json")
    def test_try(self):
        self.set_up()
        self.park(order_17="bad")
        self.write("fixed.json", 4711)
        self.assertIn("4711", self.run_example())
        self.assertEqual((self.effects(), self.parked()), ([], ["order-17"]))

    @example("relmq try orders order.json --call --twice")
    def test_try_twice(self):
        service = self.service_without_claim()
        self.write("order.json", 17)
        self.assertIn("claim: not committed", self.run_example(status=8))
        self.assertEqual(service.accepted, [{"n": 17}] * 2)

    @example("relmq send --wait orders order.json")
    def test_send(self):
        self.set_up()
        self.start("relmq", "run")
        self.write("order.json", 17)
        self.assertIn("done", self.run_example())
        self.assertEqual(self.effects(), ["17"])

    @example("relmq tail --since 10m orders")
    def test_tail(self):
        self.set_up()
        for minutes in 9, 11:
            self.sql("INSERT INTO message_inbox (consumer, msg_id, state, processed_at)"
                     " VALUES ('orders', %s, 1, NOW(6) - INTERVAL %s MINUTE)", f"before-{minutes}", minutes)
        process = self.start_example()
        self.until_logged(process, "before-9")
        self.send("order-17", 17)
        self.handle_all()
        self.until_logged(process, "order-17")
        self.assertNotIn("before-11", process.log())

    # Watch

    @example("relmq status --problems no-relay no-consumer")
    def test_status(self):
        self.set_up()
        relay, consumer = self.start("relmq-publisher"), self.start("relmq-consumer")
        self.send("order-17", "bad")
        self.until(self.problems, ["parked"])
        self.run_example()

        self.stop(relay)
        self.send("order-18", 18)
        self.assertIn("no-relay", self.run_example(status=1))
        self.stop(consumer)
        self.start("relmq-publisher")
        self.until(self.problems, ["no-consumer", "parked"])
        self.assertIn("no-consumer", self.run_example(status=1))

    @example("relmq trace order-17")
    def test_trace(self):
        self.set_up()
        self.park(order_17="bad")
        self.assertRegex(self.run_example(), "(?s)no number.*parked")

    @example("relmq reconcile --due")
    def test_reconcile(self):
        side = {"sql": "SELECT id, n FROM effects"}
        self.set_up(checks=[{"name": name, "grace": "0s", "expected": side, "found": side}
                            for name in ("has_run", "is_due")])
        self.call("relmq", "reconcile", "has_run")
        self.run_example()
        self.assertEqual(self.sql("SELECT name, COUNT(*) FROM message_check GROUP BY 1 ORDER BY 1"),
                         "has_run 1\nis_due 1")

    @example("relmq audit --config relmq.json")
    def test_audit(self):
        self.set_up(audit=True)
        self.start("relmq-publisher")
        self.start("relmq-consumer")
        self.send("order-17", 17)
        self.until(self.effects, ["17"])
        self.assertIn("all accounted for", self.run_example(timeout=300))

    # Repair

    @example("relmq parked list --by reason --queue orders")
    def test_parked_list(self):
        self.set_up()
        self.sql("ALTER TABLE effects ADD CONSTRAINT timeout CHECK (n <> 17)")
        self.park(order_17=17, order_18="bad", order_19="bad")
        self.assertRegex(self.run_example(), r"(?m)^ *2 .*is no number\n *1 .*timeout")

    @example("relmq parked replay order-17 --edit fixed.json --yes")
    def test_parked_replay(self):
        self.set_up()
        self.park(order_17="bad", order_18="bad")
        self.write("fixed.json", 17)
        self.run_example()
        self.handle_all()
        self.assertEqual((self.effects(), self.parked()), (["17"], ["order-18"]))

    def fail_at_service(self):
        """Leaves order-17 waiting for its retry after HTTP 500, and order-18 behind it.

        Until the failure has cost an attempt, the consumer would call the service again by itself."""
        service = self.service(500)
        handler = {"kind": "http", "url": service.url}
        self.set_up(consumer={"queues": [{"queue": "orders", "handler": handler, "tiers": ["1h"]}]})
        self.start("relmq", "run")
        self.send("order-17", 17, key="anna")
        self.send("order-18", 18, key="anna")
        self.until(lambda: re.search("(?s)order-17 +retrying .*500.*order-18 ", self.call("relmq", "waiting", "list")))
        return service

    @example("relmq waiting retry --reason 500 --yes")
    def test_waiting_retry(self):
        service = self.fail_at_service()
        service.status = 200
        self.run_example()
        self.until(lambda: service.accepted, [{"n": 17}, {"n": 18}])  # effects, in order

    @example("relmq waiting park order-17 --yes")
    def test_waiting_park(self):
        service = self.fail_at_service()
        service.status = 200
        self.run_example()
        self.until(lambda: service.accepted, [{"n": 18}])  # effects
        self.assertEqual(self.parked(), ["order-17"])

    @example("relmq outbox retry --all --status abandoned --yes")
    def test_outbox_retry(self):
        self.set_up(publisher={"max_attempts": 1, "unroutable": {"default": "set_aside"}})
        self.send("order-17", 17, queue="late")
        self.send("order-18", 18, queue="late")
        self.handle_all()
        self.assertEqual(self.call("relmq", "outbox", "list", "--status", "abandoned").count("order-1"), 2)

        self.set_up(consumer={"queues": [{"queue": name, "handler": HANDLER} for name in ("orders", "late")]})
        self.run_example()
        self.handle_all()
        self.assertEqual(sorted(self.effects()), ["17", "18"])

    @example("relmq saga undo order-17 --why cancelled")
    def test_saga_undo(self):
        steps = [{"name": name, "command": name, "undo": f"{name}.undo"} for name in ("stock", "pay")]
        undo = HANDLER | {"statements": ["INSERT INTO effects (n) VALUES (-:payload.n)"]}
        self.set_up(sagas=[{"name": "order", "queue": "order.saga", "steps": steps}], consumer={"queues": [
            queue for step in steps for queue in (
                {"queue": step["command"], "handler": HANDLER},
                {"queue": step["undo"], "undoes": step["command"], "handler": undo})]})
        self.call("relmq", "queue", "pause", "pay", "--wait", "0s")
        self.start("relmq", "run")
        self.send("order-17", 17, queue="order.saga")
        self.until(self.effects, ["17"])
        self.run_example()
        self.until(lambda: "order-17" in self.call("relmq", "saga", "list", "--state", "undone"))
        self.assertEqual(self.effects(), ["17", "-17"])

    @example("relmq queue pause orders --why maintenance")
    def test_queue_pause(self):
        self.set_up()
        process = self.start("relmq", "run")
        self.send("order-17", 17)
        self.until(self.effects, ["17"])
        self.run_example()
        self.send("order-18", 18)
        self.until_sql("SELECT COUNT(*) FROM message_outbox", 0)
        self.stop(process)
        self.assertIn("maintenance", self.call("relmq", "status"))
        self.assertEqual(self.effects(), ["17"])

    @example("relmq erase --key customer-17")
    def test_erase(self):
        self.set_up()
        self.send("order-17", 17, key="customer-17")
        self.send("order-18", 18, key="customer-18")
        said = self.run_example()
        self.assertIn("order-17", said)
        self.assertNotIn("order-18", said)
        self.assertEqual(self.number("SELECT COUNT(*) FROM message_outbox"), 2)

    # Recover

    @example("relmq restored --age 6h")
    def test_restored(self):
        self.set_up()
        self.run_example()
        self.assertIn("database-went-back", self.problems())
        since = re.search(r"between (\S+ \S+) and", self.call("relmq", "status"))[1]
        self.assertAlmostEqual(self.number("SELECT TIMESTAMPDIFF(MINUTE, %s, UTC_TIMESTAMP())", since), 360, delta=30)

    @example("relmq resend --queue orders --since 6h")
    def test_resend(self):
        self.set_up(publisher={"keep_sent": True})
        relay = self.start("relmq-publisher")
        self.send("order-17", 17)
        self.until(lambda: "order-17" in self.call("relmq", "outbox", "list", "--status", "sent"))
        self.stop(relay)
        manage("DELETE", f"queues/{self.name}/orders/contents")
        before = self.rows("SELECT * FROM message_outbox")
        self.assertIn("order-17", self.run_example())
        self.assertEqual(self.rows("SELECT * FROM message_outbox"), before)

    @example("relmq acknowledge --why resent")
    def test_acknowledge(self):
        self.set_up()
        self.call("relmq", "restored", "--age", "1h")
        self.assertIn("database-went-back", self.problems())
        self.run_example()
        self.assertNotIn("database-went-back", self.problems())
