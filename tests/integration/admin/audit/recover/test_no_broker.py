"""The operator's commands with "broker": "none". None of them connects to a broker, or speaks of one."""

from tests.rig import KILLED

from tests.integration.admin.rights import DML, grants_by_table
from .shop import HANDLER, Shop

EVENTS = [{"exchange": "shop"}]
FOR_BINDINGS = "relmq_binding", "relmq_binding_guard"


class NoBroker(Shop):
    servers = ("mysql",)

    def use(self, queue, **keys):
        self.without_broker()
        super().use(queue, **keys)

    def relmq(self, *arguments, **how):
        said = super().relmq(*arguments, **how)
        self.assertNotRegex(said, "(?i)rabbit|amqp|vhost")
        return said

    def effects(self):
        return [int(n) for n in self.sql("SELECT n FROM effects ORDER BY id").split()]

    def test_a_renamed_queue_keeps_its_messages_and_their_order_through_a_kill(self):
        self.use("orders", bindings=EVENTS)
        self.send([1], body="no JSON")
        self.consume_until("message_parked", 1)
        self.send(range(2, 122), key="k")
        self.write([122], key="k")
        self.use("sales")
        retire = ("queue", "retire", "orders", "--to", "sales")
        self.assertIn("would move 122 message(s)", self.relmq(*retire))
        self.assertEqual(self.count("message_deferred WHERE consumer = 'orders'"), 120)
        self.relmq(*retire, "--yes", fail="transfer.confirmed=kill@2", status=KILLED)
        self.refused("sales has got messages with a key", *retire, "--yes")
        self.relmq(*retire, "--yes", "--force")
        self.assertEqual(self.sql("SELECT queue FROM relmq_layout; SELECT queue FROM message_parked;"
                                  " SELECT queue FROM relmq_binding").split(), ["sales", "sales"])
        process = self.start("relmq", "run")
        self.until_count("effects", 121)
        self.stop(process)
        self.assertEqual(self.effects(), list(range(2, 123)))

    def test_a_table_is_adopted_either_way(self):
        trust = "log_bin_trust_function_creators"
        self.addCleanup(self.sql, f"SET GLOBAL {trust} = {self.number(f'SELECT @@{trust}')}")
        self.sql(f"SET GLOBAL {trust} = 1")
        process = self.start("relmq", "run")
        for first, way in (1, "reading"), (3, "triggers"):
            insert = f"INSERT INTO by_{way} (payload) VALUES (JSON_OBJECT('n', %d))"
            self.sql(f"CREATE TABLE by_{way} (id BIGINT AUTO_INCREMENT PRIMARY KEY, payload JSON NOT NULL,"
                     f" sent_at DATETIME(6)); {insert % first}")
            adopt = ("adopt", f"{self.name}.by_{way}", "--by", way)
            ids = ("--map", "msg_id=id") if way == "reading" else ()
            self.relmq(*adopt, *ids, "--queue", "orders")
            self.relmq(*adopt, *ids, "--queue", "orders", "--wait", "200ms", "--yes")
            self.sql(insert % (first + 1))
            self.until(lambda: sorted(self.effects()) == list(range(1, first + 2)))
            self.relmq(*adopt, "--undo", "--yes")
        self.stop(process)

    def test_a_row_is_redirected_and_a_check_repairs(self):
        self.configure(checks=[{
            "name": "effects", "grace": "0s", "expected": {"sql": "SELECT 1, 1, 'm1' UNION SELECT 2, 2, 'm2'"},
            "found": {"sql": "SELECT n, n FROM effects"},
            "repair": {"sql": "INSERT INTO message_outbox (msg_id, routing_key, payload)"
                              " VALUES (:repair_id, 'orders', CONCAT('{\"n\": ', :key, '}'))"}}])
        process = self.start("relmq", "run")
        self.sql("""INSERT INTO message_outbox (msg_id, routing_key, payload) VALUES ('m1', 'ordres', '{"n": 1}')""")
        self.assertIn('did you mean "orders"?', self.problem("rows-failed")["sentence"])
        self.assertIn("312 NO_ROUTE", self.relmq("outbox", "list") + self.relmq("outbox", "show", "m1"))
        self.relmq("outbox", "retry", "m1", "--to-queue", "orders", "--yes")
        self.until_count("effects", 1)
        self.relmq("reconcile", "--repair", "--yes", status=1)
        self.until_count("effects", 2)
        self.relmq("reconcile")
        self.stop(process)

    def test_a_saga_is_undone_by_hand(self):
        """The second step fails, and waits an hour."""
        undo = {"kind": "sql", "statements": ["DELETE FROM effects"]}
        steps = {"pay": "refund", "ship": "recall"}
        queues = [{"queue": step, "handler": HANDLER} for step in steps]
        queues += [{"queue": queue, "undoes": step, "handler": undo} for step, queue in steps.items()]
        self.configure(
            sagas=[{"name": "order", "queue": "order.saga",
                    "steps": [{"name": step, "command": step, "undo": queue} for step, queue in steps.items()]}],
            consumer={"queues": queues},
            dlx={"queues": [{"queue": name, "tiers": ["1h"]} for name in ("order.saga", *steps, *steps.values())]})
        self.relmq("setup")
        process = self.start("relmq", "run")
        self.relmq("send", "--id", "s1", "order.saga", '{"n": 1}')
        self.until_count("message_deferred WHERE consumer = 'ship' AND attempts > 0", 1)
        self.assertIn("s1", self.relmq("saga", "list", "--state", "running"))
        self.assertIn("ship", self.relmq("saga", "show", "s1"))
        self.relmq("saga", "undo", "s1")
        self.until(lambda: "s1" in self.relmq("saga", "list", "--state", "undone"))  # no step is lost
        self.assertEqual(self.effects(), [])
        self.stop(process)

    def test_the_metrics_count_the_lists(self):
        self.send([1, 2, 3])
        self.serve()
        self.assertEqual([value for name, value in self.metrics().items() if name.startswith("queue_ready")], [3])
        self.call("promtool", "check", "metrics", input=self.get("/metrics").text)

    def account(self, role, tables):
        """Has what relmq prints for the role, and DML on `tables`."""
        user = f"{role}_{self.name[-8:]}"
        grants = grants_by_table(self, role) + [(DML, table) for table in tables]
        self.sql(f"CREATE USER {user} IDENTIFIED BY '{self.env['RELMQ_MYSQL_PASSWORD']}'")
        self.addCleanup(self.sql, f"DROP USER {user}")
        self.sql(";".join(f"GRANT {rights} ON {self.name}.{table} TO {user}" for rights, table in grants))
        return {"RELMQ_MYSQL_USER": user}

    def test_the_rights_of_the_manual_are_enough(self):
        self.use("orders", bindings=EVENTS, max_attempts=2)
        del self.config["mysql"]["user"]
        self.configure(dlx={"queues": [{"queue": "orders", "tiers": ["100ms"]}]})
        usual, processes = self.env, []
        for program, role, tables in (("relmq-publisher", "relay", []),
                                      ("relmq-consumer", "consumer", ["effects", *FOR_BINDINGS])):
            self.env = usual | self.account(role, tables)
            processes.append(self.start(program))
        self.env = usual
        self.sql("INSERT INTO effects (n) VALUES (2); INSERT INTO message_outbox (exchange, routing_key, payload)"
                 """ VALUES ('shop', 'a', '{"n": 1}'), ('shop', 'b', '{"n": 2}')""")
        self.until(lambda: [self.count(t) for t in ("effects", "message_parked", "message_deferred")] == [2, 1, 0])
        for process in processes:
            self.stop(process)
