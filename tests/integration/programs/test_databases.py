"""The manual as it is written: relmq's tables in a database of their own, with the manual's grants and no more."""

import json
import re

import manual
from rig import ENV, Case, literal

OWN_DATABASE = "docs/guides/PRODUCTION.md", "Give relmq its own database"
MANY_TENANTS = "docs/guides/PRODUCTION.md", "Serve many tenants"
VIEWS = "common/db/README.md", "Views for code that cannot name the database"
PROCEDURE = "common/db/README.md", "A procedure for many tenants"
CLAIM = "docs/guides/HANDLERS.md", "Make an external effect happen once"
ORDER = '{"order_id": %d, "at": "2026-03-01T12:00:00+02:00"}'
TENANTS = ["acme", "bolt", "c`ory"]


class Databases(Case):
    @classmethod
    def named(cls, text):
        """The manual's databases and accounts, under the names of this run."""
        return re.sub(r"\b(relmq|shop)(?=[.']|;)", lambda name: cls.shop if name[1] == "shop" else cls.name, text)

    @classmethod
    def blocks(cls, language, *sections):
        return [cls.named(block) for section in sections for block in manual.blocks(*section, language)]

    @classmethod
    def as_shop(cls, script):
        return cls.sql(script, cls.shop, [f"--user={cls.shop}", f"--password={ENV['RELMQ_MYSQL_PASSWORD']}"])

    @classmethod
    def create(cls, database):
        quoted = f"`{database.replace('`', '``')}`"
        cls.sql(f"CREATE DATABASE {quoted}")
        cls.addClassCleanup(cls.sql, f"DROP DATABASE {quoted}")
        cls.sql("CREATE TABLE orders (id BIGINT); CREATE TABLE shipments (order_id BIGINT, placed_at DATETIME);"
                "CREATE PROCEDURE ship (id BIGINT, at DATETIME) INSERT INTO shipments VALUES (id, at)", database)

    @classmethod
    def setUpClass(cls):
        cls.open_servers()
        cls.shop = cls.name + "_shop"
        own, grants, cls.views, cls.write, procedure = cls.blocks("sql", OWN_DATABASE, VIEWS, MANY_TENANTS, PROCEDURE)
        for account in cls.name, cls.shop:
            cls.sql(f"CREATE USER {account} IDENTIFIED BY '{ENV['RELMQ_MYSQL_PASSWORD']}'")
            cls.addClassCleanup(cls.sql, f"DROP USER {account}")
        cls.create(cls.shop)
        cls.sql(f"GRANT ALL ON {cls.shop}.* TO {cls.shop};" + own.split(";", 1)[1])
        queues = cls.blocks("json", OWN_DATABASE, PROCEDURE)
        stock = {"kind": "sql", "statements": [
            {"sql": cls.named("INSERT INTO shop.shipments SELECT id, :payload.at::datetime FROM shop.orders"
                              " WHERE id = :payload.order_id"), "changes": "required"}]}
        cls.config = {
            "mysql": {"user": cls.name}, "serve": {"port": 0},
            "consumer": {"queues": [*(json.loads(block) | {"max_attempts": 1} for block in queues),
                                    {"queue": "stock", "handler": stock}]},
            "sagas": [{"name": "order", "queue": "order.saga",
                       "steps": [{"name": "stock", "command": "stock", "optional": True}]}],
            "checks": [{"name": "shipped", "grace": "0s", "repair": {"settle": "0s", "sql": [cls.named(
                "INSERT INTO message_outbox (msg_id, routing_key, payload) SELECT :repair_id, 'orders',"
                " JSON_OBJECT('order_id', id, 'at', '2026-03-01 10:00:00') FROM shop.orders WHERE id = :key")]},
                "expected": {"sql": cls.named("SELECT id, 1, CONCAT('lost-', id) FROM shop.orders WHERE id > 900")},
                "found": {"sql": cls.named("SELECT order_id, 1 FROM shop.shipments WHERE order_id > 900")}}]}
        cls.call(cls.config, "relmq", "setup")
        cls.sql(f"REVOKE ALL ON {cls.name}.* FROM {cls.name};"
                f"GRANT SELECT, INSERT, UPDATE, DELETE ON {cls.name}.* TO {cls.name}; {grants}\n{procedure}")
        for tenant in TENANTS:
            cls.create(f"{cls.name}_{tenant}")
            cls.as_shop(f"INSERT INTO tenants VALUES ('{tenant}', '{cls.name}_{tenant}')")
        cls.addClassCleanup(cls.stop, cls.spawn(cls.config, "relmq", "run"))

    def order(self, number, queue="orders", table="relmq.message_outbox", end="COMMIT"):
        self.as_shop(self.named(f"BEGIN; INSERT INTO orders VALUES ({number}); INSERT INTO {table}"
                                f" (routing_key, payload) VALUES ('{queue}', '{ORDER % number}'); {end}"))

    def until_shipped(self, number):
        self.until_sql(f"SELECT placed_at FROM {self.shop}.shipments WHERE order_id = {number}", "2026-03-01 10:00:00")

    def test_one_transaction_spans_both_databases(self):
        self.order(1, end="ROLLBACK")
        self.order(2)
        self.until_shipped(2)
        self.assertEqual(self.as_shop("SELECT COUNT(*) FROM shipments WHERE order_id = 1"), "0")
        self.call(self.config, "relmq", "status")

    def test_a_saga_works_on_the_other_database(self):
        self.order(3, "order.saga")
        self.until_sql("SELECT state FROM message_saga", 4)
        self.until_shipped(3)

    def test_a_check_repairs_the_other_database(self):
        self.as_shop("INSERT INTO orders VALUES (901)")
        self.assertIn("1 missing", self.call(self.config, "relmq", "reconcile", "--repair", "--yes", status=1))
        self.until_shipped(901)
        self.call(self.config, "relmq", "reconcile")

    def test_a_handler_claims_by_name_and_through_a_view(self):
        claim = re.search(r"(?m)^INSERT INTO message_inbox .*", manual.section(*CLAIM))[0]
        claim = claim.replace("?, ?", "'web', 'm'") + "; SELECT ROW_COUNT()"
        self.assertEqual(self.as_shop(claim.replace("INTO ", f"INTO {self.name}.")), "1")
        self.sql(self.views)
        self.assertEqual([self.as_shop(claim), self.as_shop(claim.replace("'m'", "'n'"))], ["2", "1"])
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
            self.until(lambda: self.sql("SELECT order_id FROM shipments WHERE placed_at = '2026-03-01 10:00:00'"
                                        " ORDER BY 1", f"{self.name}_{name}").split(),
                       [str(number) for tenant, number in messages if tenant == name])
        self.until_sql("SELECT COUNT(*) FROM message_failure WHERE reason LIKE '%unknown tenant%'", len(unknown))
