"""Runs the examples of docs/guides/IDEMPOTENCY.md. service.py runs its claim."""

import json
import shlex

from tests.rig import BUILD, ENV, SOURCE, Case
from tests.support.manual import blocks

PAGE = "docs/guides/IDEMPOTENCY.md"
COUPONS = json.loads(*blocks(PAGE, "Once per order"))
PLUGIN = """#include <relmq/plugin.h>
RELMQ_API const relmq_plugin *relmq_plugin_entry(void)
{
    static const relmq_plugin plugin = { .abi = RELMQ_PLUGIN_ABI, .handle = on_order };
    return &plugin;
}
"""


class Guide(Case):
    servers = ("mysql",)

    def use(self, queue):
        self.without_broker()
        self.configure(consumer={"queues": [queue]})
        self.call("relmq", "setup")
        self.queue = queue["queue"]

    def run_all(self, *messages, status=0):
        """Each message is its id, its type and its order."""
        for msg_id, step, order in messages:
            self.sql("INSERT INTO message_outbox (routing_key, msg_id, type, business_key, payload)"
                     " VALUES (%s, %s, %s, %s, %s)", self.queue, msg_id, step, f"order-{order}",
                     json.dumps({"order_id": order}))
        self.call("relmq", "run", "--until-idle", status=status)


class InSql(Guide):
    def prepare(self):
        self.sql("CREATE TABLE coupons (order_id INT); CREATE TABLE credits (order_id INT);"
                 "CREATE TABLE orders (id INT PRIMARY KEY, state VARCHAR(10))")

    def test_the_message_id(self):
        self.use({name: value for name, value in COUPONS.items() if name != "once_per"})
        for _ in range(2):
            self.sql(*blocks(PAGE, "The message id"))
            self.run_all()
        self.assertEqual(self.sql("SELECT * FROM coupons"), "42")  # effects

    def test_once_per_order(self):
        self.use(COUPONS)
        self.run_all(("a", "placed", 42), ("b", "placed", 42), ("c", "placed", 43), ("d", "cancelled", 43),
                     ("e", "placed", 43))
        self.assertEqual(self.sql("SELECT * FROM coupons"), "42")  # effects

        trace, attempt = (self.call(*shlex.split(line, comments=True))
                          for line in blocks(PAGE, "See what was dropped")[0].splitlines())
        self.assertRegex(trace, r"UTC +done +a \(coupons\)")
        self.assertRegex(trace, r"UTC +step .* placed")
        self.assertRegex(trace, r"UTC +duplicate +b \(coupons\) .*\ba\b")
        self.assertIn("outcome: duplicate: message a has done this step", attempt)

    def test_earlier_orders_are_entered(self):
        self.use(COUPONS)
        self.sql("INSERT INTO orders VALUES (41, 'cancelled'), (42, 'placed'); INSERT INTO coupons VALUES (42)")
        self.sql(*blocks(PAGE, "Add or remove the key"))
        self.run_all(("a", "placed", 41), ("b", "placed", 42), ("c", "placed", 43))
        self.assertEqual(self.sql("SELECT * FROM coupons ORDER BY 1"), "42\n43")  # effects

    def test_they_are_also_entered_after_a_change_of_the_text(self):
        self.use(COUPONS)
        self.sql("INSERT INTO orders VALUES (42, 'placed')")
        self.run_all(("a", "placed", 42))

        self.use(COUPONS | {"once_per": "payload.order_id, payload.order"})
        self.sql(*blocks(PAGE, "Add or remove the key"))
        self.run_all(("b", "placed", "42"), status=4)  # a conflict, because the row knows the first payload
        self.assertEqual(self.sql("SELECT * FROM coupons"), "42")  # effects

    def test_conflicts_and_compare(self):
        self.sql("CREATE TABLE refunds (tenant VARCHAR(9), order_id INT, amount INT)")
        self.use(json.loads(*blocks(PAGE, "Compare only some values")))
        for n, amount in enumerate([10, 5, 10], 1):
            self.sql("INSERT INTO message_outbox (routing_key, msg_id, business_key, payload)"
                     " VALUES ('refunds', %s, 'k', %s)", f"refund-{n}",
                     json.dumps({"tenant": "acme", "order_id": 42, "amount": amount, "at": n}))
        self.run_all(status=4)

        listing, replay, drop = (shlex.split(line, comments=True) for line in blocks(PAGE, "Conflicts")[0].splitlines())
        self.assertIn("conflict with message refund-1, which has done", self.call(*listing, "--json"))
        self.call(*replay)
        self.assertIn("no parked message has id refund-2", self.call(*drop, status=1))
        self.run_all()
        self.assertEqual(self.sql("SELECT amount FROM refunds ORDER BY 1"), "5\n10")  # effects

    def test_the_state_machine(self):
        self.use(json.loads(*blocks(PAGE, "A state machine in SQL")) | {"max_attempts": 1})
        self.sql("INSERT INTO orders VALUES (1, 'placed'), (2, 'placed')")
        self.run_all(("a", "paid", 1), ("b", "paid", 1), ("c", "cancelled", 2), ("d", "paid", 2), status=4)
        self.assertEqual(self.sql("SELECT state FROM orders ORDER BY id; SELECT * FROM credits"), "paid\ncancelled\n1")
        self.assertEqual(self.sql("SELECT msg_id FROM message_parked"), "d")


class InC(Guide):
    def test_the_steps(self):
        (self.folder / "steps.c").write_text(blocks(PAGE, "Steps in C")[0] + PLUGIN)
        self.call(ENV["RELMQ_CC"], "-Wall", "-Wextra", "-Werror", "-shared", "-fPIC", "-o", "steps.so", "steps.c",
                  f"-I{SOURCE}/include", *ENV["RELMQ_CLIENT_FLAGS"].split(), f"-L{BUILD}", timeout=300)
        self.sql("CREATE TABLE stock (n INT); INSERT INTO stock VALUES (10)")
        self.use({"queue": "orders", "max_attempts": 1, "handler": {"kind": "plugin", "path": "./steps.so"}})
        self.run_all(("a", "placed", 42), status=4)  # the second step lacks its table

        self.sql("CREATE TABLE campaign (issued INT); INSERT INTO campaign VALUES (0)")
        self.run_all(("b", "placed", 42), ("c", "placed", 42), status=4)  # "a" stays parked
        self.assertEqual(self.sql("SELECT n, issued FROM stock, campaign"), "9 1")  # effects
