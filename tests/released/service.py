"""The release's example of a service that embeds relmq, in C or in C++."""

import json

from .old_and_new import NEW, OLD, OLD_SOURCE, OldAndNew

EXAMPLE = OLD_SOURCE / "examples/embedded"


class Service(OldAndNew):
    def prepare(self):
        """The service creates relmq's tables, so it gets the owner's account."""
        super().prepare()
        self.configure(**json.loads((EXAMPLE / "coupons.json").read_text()))
        self.sql((EXAMPLE / "coupons.sql").read_text())

        password = (self.folder / "owner.password").read_text()
        self.configure(mysql={"user": self.owner["user"]})
        self.env |= {"RELMQ_MYSQL_USER": self.owner["user"], "RELMQ_MYSQL_PASSWORD": password}
        client = self.config["mysql"] | {"password": password}
        lines = [f"{key}={value}\n" for key, value in client.items()]
        (self.folder / "client.cnf").write_text("[client]\n" + "".join(lines))

    def build(self, source, compiler="cc"):
        """Builds ./service with the release's headers and library. It runs with today's library."""
        mysql = self.output("pkg-config", "--libs", self.env["MYSQL_PACKAGE"]).split()
        self.compile(OLD_SOURCE / "include", EXAMPLE / source, f"-L{OLD}", "-lrelmq", *mysql, "-pthread",
                     "-o", "service", compiler=compiler)
        self.assertIn(f"{NEW}/librelmq.so.0", self.output("ldd", "service"))

    def start_service(self, library):
        return self.start("./service", self.file, "client.cnf", env={"LD_LIBRARY_PATH": str(library)})

    def until_coupons(self, count):
        """Waits until the first orders have a coupon, and expects that no order has two."""
        self.until_sql(f"SELECT COUNT(DISTINCT order_id) FROM coupons WHERE order_id <= {count}", count)  # none lost
        self.assertEqual(self.rows("SELECT order_id FROM coupons GROUP BY 1 HAVING COUNT(*) > 1"), [])  # none doubled

    def until_more_coupons(self):
        """Waits for the coupons of all orders so far, and of the next ten."""
        self.until_coupons(self.number("SELECT COUNT(*) FROM orders") + 10)
