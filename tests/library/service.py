"""The tables and files that examples/embedded needs, in either language."""

import json

from tests.rig import ENV, SOURCE, Case

EXAMPLE = SOURCE / "examples/embedded"


class ServiceCase(Case):
    def prepare(self):
        self.configure(**json.loads((EXAMPLE / "coupons.json").read_text()))
        self.sql((EXAMPLE / "coupons.sql").read_text())
        keys = self.config["mysql"] | {"password": ENV["RELMQ_MYSQL_PASSWORD"]}
        (self.folder / "client.cnf").write_text("[client]\n" + "".join(f"{k}={v}\n" for k, v in keys.items()))

    def start_service(self, program):
        return self.start(program, self.file, "client.cnf")

    def until_coupons(self, count):
        """Waits until the first orders have a coupon, and expects that no order has two."""
        self.until_sql(f"SELECT COUNT(DISTINCT order_id) FROM coupons WHERE order_id <= {count}", count)  # none lost
        self.assertEqual(self.rows("SELECT order_id FROM coupons GROUP BY 1 HAVING COUNT(*) > 1"), [])  # none doubled
