"""The manual as it is written: relmq's tables in a database of their own, with the manual's grants and no more."""

import json
import re

from pymysql import IntegrityError

from tests.rig import ENV, Case, literal, quick, stack
from tests.support import manual

OWN_DATABASE = "docs/reference/SEPARATION.md", "Give relmq its own database"
MANY_TENANTS = "docs/reference/SEPARATION.md", "Serve many tenants"
VIEWS = "examples/recipes/README.md", "Views for code that cannot name the database"
PROCEDURE = "examples/recipes/README.md", "A procedure for many tenants"
CLAIM = "docs/guides/HANDLERS.md", "Make an external effect happen once"
ORDER = '{"order_id": %d, "at": "2026-03-01T12:00:00+02:00"}'
TENANTS = ["acme", "bolt", "c`ory"]


class Databases(Case):
    shared = True

    def named(self, text):
        """The manual's databases and accounts, under the names of this run."""
        return re.sub(r"\b(relmq|shop)(?=[.']|;)", lambda name: self.shop if name[1] == "shop" else self.name, text)

    def blocks(self, language, *sections):
        return [self.named(block) for section in sections for block in manual.blocks(*section, language)]

    def as_shop(self, script):
        return self.database.using(self.shop, user=self.shop, password=ENV["RELMQ_MYSQL_PASSWORD"]).sql(script)

    def create(self, database):
        self.create_database(database).sql(
            "CREATE TABLE orders (id BIGINT); CREATE TABLE shipments (order_id BIGINT, placed_at DATETIME);"
            "CREATE PROCEDURE ship (id BIGINT, at DATETIME) INSERT INTO shipments VALUES (id, at)")

    def prepare(self):
        self.shop = self.name + "_shop"
        own, grants, self.views, self.write, procedure = self.blocks("sql", OWN_DATABASE, VIEWS, MANY_TENANTS,
                                                                     PROCEDURE)
        for account in self.name, self.shop:
            self.sql(f"CREATE USER {account} IDENTIFIED BY '{ENV['RELMQ_MYSQL_PASSWORD']}'")
            self.addCleanup(self.sql, f"DROP USER {account}")
        self.create(self.shop)
        self.sql(f"GRANT ALL ON {self.shop}.* TO {self.shop};" + own.split(";", 1)[1])
        queues = self.blocks("json", OWN_DATABASE, PROCEDURE)
        stock = {"kind": "sql", "statements": [
            {"sql": self.named("INSERT INTO shop.shipments SELECT id, :payload.at::datetime FROM shop.orders"
                               " WHERE id = :payload.order_id"), "changes": "required"}]}
        self.sections = {
            "mysql": {"user": self.name},
            "consumer": {"queues": [*(json.loads(block) | {"max_attempts": 1} for block in queues),
                                    {"queue": "stock", "handler": stock}]},
            "sagas": [{"name": "order", "queue": "order.saga",
                       "steps": [{"name": "stock", "command": "stock", "optional": True}]}],
            "checks": [{"name": "shipped", "grace": "0s", "repair": {"settle": "0s", "sql": [self.named(
                "INSERT INTO message_outbox (msg_id, routing_key, payload) SELECT :repair_id, 'orders',"
                " JSON_OBJECT('order_id', id, 'at', '2026-03-01 10:00:00') FROM shop.orders WHERE id = :key")]},
                "expected": {"sql": self.named("SELECT id, 1, CONCAT('lost-', id) FROM shop.orders WHERE id > 900")},
                "found": {"sql": self.named("SELECT order_id, 1 FROM shop.shipments WHERE order_id > 900")}}]}
        self.call("relmq", "setup", config=self.sections)
        stack("sql", self.name,
              input=f"REVOKE ALL ON {self.name}.* FROM {self.name};"
              f"GRANT SELECT, INSERT, UPDATE, DELETE ON {self.name}.* TO {self.name}; {grants}\n{procedure}")
        for tenant in TENANTS:
            self.create(f"{self.name}_{tenant}")
            self.as_shop(f"INSERT INTO tenants VALUES ('{tenant}', '{self.name}_{tenant}')")
        self.addCleanup(self.stop, self.start("relmq", "run", config=self.sections))

    def order(self, number, queue="orders", table="relmq.message_outbox", end="COMMIT"):
        self.as_shop(self.named(f"BEGIN; INSERT INTO orders VALUES ({number}); INSERT INTO {table}"
                                f" (routing_key, payload) VALUES ('{queue}', '{ORDER % number}'); {end}"))

    def until_shipped(self, number):
        self.until_sql(f"SELECT placed_at FROM {self.shop}.shipments WHERE order_id = {number}", "2026-03-01 10:00:00")

    @quick
    def test_one_transaction_spans_both_databases(self):
        self.order(1, end="ROLLBACK")
        self.order(2)
        self.until_shipped(2)
        self.assertEqual(self.as_shop("SELECT COUNT(*) FROM shipments WHERE order_id = 1"), "0")
        self.call("relmq", "status", config=self.sections)

    def test_a_saga_works_on_the_other_database(self):
        self.order(3, "order.saga")
        self.until_sql("SELECT state FROM message_saga", 4)
        self.until_shipped(3)

    def test_a_check_repairs_the_other_database(self):
        self.as_shop("INSERT INTO orders VALUES (901)")
        self.assertIn("1 missing", self.call("relmq", "reconcile", "--repair", "--yes", config=self.sections, status=1))
        self.until_shipped(901)
        self.call("relmq", "reconcile", config=self.sections)  # nothing is lost

    def test_a_handler_claims_by_name_and_through_a_view(self):
        claim = re.search(r"(?m)^INSERT INTO message_inbox .*", manual.section(*CLAIM))[0]
        claim = claim.replace("?, ?", "'web', 'm'") + "; SELECT ROW_COUNT()"
        self.assertEqual(self.as_shop(claim.replace("INTO ", f"INTO {self.name}.")), "1")
        self.sql(self.views)
        with self.assertRaisesRegex(IntegrityError, "1062"):  # only once
            self.as_shop(claim)
        self.assertEqual(self.as_shop(claim.replace("'m'", "'n'")), "1")
        self.order(4, table="message_outbox")
        self.until_shipped(4)

    def test_each_message_reaches_its_tenant_and_no_text_of_it_becomes_sql(self):
        unknown = ["ACME", "acme ", self.shop, f"{self.shop}`.ship(1, NOW()) -- ", "'); DROP TABLE tenants; --", None]
        messages = [(tenant, 100 + n) for n, tenant in enumerate(TENANTS * 10 + unknown + TENANTS * 10)]
        self.as_shop("BEGIN;" + "".join(
            self.write.replace("4711", str(number)).replace("'{\"tenant\": \"acme\"}'",
                                                            literal(json.dumps({"tenant": tenant} if tenant else {})))
            for tenant, number in messages) + "COMMIT")
        for name in TENANTS:
            tenant_database = self.database.using(f"{self.name}_{name}")
            self.until(lambda: tenant_database.sql("SELECT order_id FROM shipments"
                                                   " WHERE placed_at = '2026-03-01 10:00:00' ORDER BY 1").split(),
                       [str(number) for tenant, number in messages if tenant == name])
        self.until_sql("SELECT SUM(reason LIKE '%unknown tenant%'), SUM(reason LIKE '%is missing%')"
                       " FROM message_failure", f"{len(unknown) - 1} 1")
