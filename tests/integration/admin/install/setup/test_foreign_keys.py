"""A foreign key to the outbox would stop the relay, which deletes the rows that it has sent."""

from tests.rig import Case


class ForeignKeys(Case):
    servers = ("mysql",)

    def test_setup_names_a_key_that_restricts(self):
        self.without_broker()
        self.call("relmq", "setup")
        key = "CONSTRAINT sent_as FOREIGN KEY (message) REFERENCES message_outbox (id)"
        self.sql(f"CREATE TABLE orders (message BIGINT UNSIGNED, {key})")
        self.assertIn("foreign key sent_as of table orders", self.call("relmq", "setup", status=1))

        self.sql(f"DROP TABLE orders; CREATE TABLE orders (message BIGINT UNSIGNED, {key} ON DELETE SET NULL)")
        self.call("relmq", "setup")

        other = self.create_database(self.name + "_shop")
        other.sql(f"CREATE TABLE carts (message BIGINT UNSIGNED, {key.replace('message_', self.name + '.message_')})")
        self.assertIn("of table carts", self.call("relmq", "setup", status=1))
        other.sql("DROP TABLE carts")
