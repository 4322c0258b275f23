"""What a consumer has concluded from the schema or a server's variable changes while the consumer runs."""

from .shop import KINDS, Shop

AT_ONCE = "worker.schema_ms=1,session.globals_ms=1"


class Changes(Shop):
    servers = ("mysql",)

    def prepare(self):
        super().prepare()
        self.sql("CREATE TABLE seen (id SERIAL, n INT, value TEXT); CREATE TABLE prices (n INT PRIMARY KEY, price INT)")
        self.written = 0

    def handle(self, *numbers):
        self.write(*numbers)
        self.written += len(numbers)
        self.until_done(self.written)

    def run_queue(self, statement, **keys):
        self.use(statement, workers=1, **keys)
        self.process = self.start("relmq", "run", fail=AT_ONCE)
        self.handle(0)

    def last_value(self):
        return self.rows("SELECT value FROM seen ORDER BY id DESC LIMIT 1")[0][0]

    def test_a_new_trigger_does_not_see_the_variable_of_the_message_before(self):
        self.run_queue("INSERT INTO seen (n) VALUES (:payload.n)")
        self.sql("INSERT INTO prices VALUES (1, 99)")
        self.sql("CREATE TRIGGER priced BEFORE INSERT ON seen FOR EACH ROW BEGIN"
                 " SELECT price INTO @price FROM prices WHERE n = NEW.n; SET NEW.value = @price; END")

        self.handle(1)
        self.assertEqual(self.last_value(), "99")
        self.handle(2)
        self.assertIsNone(self.last_value())

    def test_a_new_foreign_key_ends_the_automatic_batches(self):
        def transactions():
            """Of 50 messages. A message's claim has the time of its transaction's first statement."""
            self.sql("DELETE FROM message_inbox")
            self.written = 0
            self.handle(*[0] * 50)
            return self.number("SELECT COUNT(DISTINCT created_at) FROM message_inbox")

        self.run_queue("INSERT INTO seen (n) VALUES (:payload.n)")
        self.assertLess(transactions(), 50)
        self.sql("INSERT INTO prices VALUES (0, 0); ALTER TABLE seen ADD FOREIGN KEY (n) REFERENCES prices (n)")
        self.assertEqual(transactions(), 50)

    def test_a_handler_follows_the_servers_new_time_zone_and_level(self):
        level = self.level_variable()
        self.run_queue(f"INSERT INTO seen (value) VALUES (CONCAT(@@time_zone, ' ', @@{level}))", time_zone="server")

        self.set_global("time_zone", "+05:00")
        self.set_global(level, "READ-COMMITTED")
        self.handle(1)
        self.assertEqual(self.last_value(), "+05:00 READ-COMMITTED")
        self.assertNotIn("cannot be used", self.process.log())

    def test_a_handler_without_a_time_zone_waits_while_the_server_is_not_in_utc(self):
        hours_off = "TIMESTAMPDIFF(HOUR, UTC_TIMESTAMP(), NOW())"
        self.set_global("time_zone", "+00:00")
        for kind in KINDS:
            self.run_queue(f"INSERT INTO seen (n, value) VALUES (:payload.n, {hours_off})", kind=kind, max_attempts=1)
            self.sql("SET GLOBAL time_zone = '+05:00'")
            self.write(1)
            self.until(lambda: "time zone +05:00 is not UTC" in self.process.log() or
                       self.number("SELECT SUM(n) FROM seen"))
            self.assertEqual(self.number("SELECT SUM(n) FROM seen"), 0, kind)
            self.until(lambda: "all messages wait" in self.call("relmq", "status", status=(0, 3)))

            self.sql("SET GLOBAL time_zone = '+00:00'")
            self.written += 1
            self.until_done(self.written)
            self.stop(self.process)
            self.sql("DELETE FROM seen")
