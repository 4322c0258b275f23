"""Statements that the server reports as a success, although a message's effect is lost or wrong."""

import json

from .shop import Shop

DONE = "SELECT COUNT(*) FROM message_inbox WHERE state = 1"
PARKED = "SELECT COUNT(*) FROM message_parked"


class Silent(Shop):
    servers = ("mysql",)

    def send(self, payload):
        self.sql("INSERT INTO message_outbox (routing_key, business_key, payload) VALUES ('q', UUID(), %s)", payload)

    def create(self, definition):
        """relmq may read what its own account has defined."""
        self.session().cursor().execute(f"CREATE DEFINER = {self.config['mysql']['user']} {definition}")

    def is_mariadb(self):
        return "MariaDB" in self.sql("SELECT VERSION()")

    def until_parked_for(self, reason):
        self.until(lambda: reason in self.capture("relmq", "parked", "list", "--json").stdout)

    def expect_to_wait(self, statement, repair):
        """Three messages wait as the database's fault, and are done after the repair."""
        self.use(statement, max_attempts=2, tiers=["100ms"])
        self.write(1, 2, 3)
        self.start("relmq", "run", fail="breaker.refusal_ms=1,worker.schema_ms=100")
        self.until(lambda: "statement-fails" in self.capture("relmq", "status", "--json", status=(0, 3)).stdout)
        self.assertEqual(self.number(DONE), 0)

        self.sql(repair)
        self.until_done(3)
        self.assertEqual(self.number(PARKED), 0)


class Ignore(Silent):
    def test_a_missing_foreign_key_is_retried_and_a_duplicate_is_skipped(self):
        self.sql("CREATE TABLE orders (id INT PRIMARY KEY); INSERT INTO orders VALUES (1);"
                 "CREATE TABLE paid (id INT PRIMARY KEY, FOREIGN KEY (id) REFERENCES orders (id))")
        self.use("INSERT IGNORE INTO paid VALUES (:payload.n)", max_attempts=2, tiers=["100ms"])
        self.write(1, 2, 1)
        self.start("relmq", "run")
        self.until_parked_for("error 1452")
        self.until_done(2)
        self.assertEqual(self.number(PARKED), 1)

    def test_a_check_fails_the_message(self):
        self.sql("CREATE TABLE paid (id INT CHECK (id > 0))")
        self.use("INSERT IGNORE INTO paid VALUES (:payload.n)", max_attempts=1)
        self.write(-1)
        self.start("relmq", "run")
        self.until_sql(PARKED, 1)

    def test_messages_wait_for_a_partition(self):
        self.sql("CREATE TABLE paid (id INT) PARTITION BY RANGE (id) (PARTITION p VALUES LESS THAN (1))")
        self.expect_to_wait("INSERT IGNORE INTO paid VALUES (:payload.n)", "ALTER TABLE paid REMOVE PARTITIONING")
        self.assertEqual(self.number("SELECT SUM(id) FROM paid"), 6)

    def test_messages_wait_for_the_default_of_a_column(self):
        self.sql("CREATE TABLE paid (id INT, tenant INT NOT NULL)")
        self.expect_to_wait("INSERT IGNORE INTO paid (id) VALUES (:payload.n)",
                            "ALTER TABLE paid ALTER tenant SET DEFAULT 7")
        self.assertEqual(self.number("SELECT SUM(tenant) FROM paid"), 21)

    def test_many_duplicates_hide_no_other_warning(self):
        self.sql("CREATE TABLE staged (n INT, code TEXT); CREATE TABLE codes (n INT PRIMARY KEY, code CHAR(2));"
                 "INSERT INTO staged VALUES " + ",".join(f"({n}, 'a')" for n in range(1100)) + ";"
                 "INSERT INTO codes SELECT * FROM staged; INSERT INTO staged VALUES (2000, 'summer')")
        self.use("INSERT IGNORE INTO codes SELECT * FROM staged WHERE n < :payload.n ORDER BY n")
        self.write(1000, 3000)
        self.start("relmq", "run")
        self.until_parked_for("the server changed a value" if self.is_mariadb() else "more warnings than the server")
        self.until_done(1)

    def test_a_statement_without_a_parameter_cuts_no_value(self):
        self.sql("CREATE TABLE staged (code TEXT); CREATE TABLE codes (code CHAR(2))")
        self.use("INSERT INTO staged VALUES (:payload.n)", "INSERT IGNORE INTO codes SELECT code FROM staged",
                 "DELETE FROM staged", isolation="read committed")
        self.write("summer")
        self.start("relmq", "run")
        self.until_parked_for("the server changed a value")


class Times(Silent):
    def prepare(self):
        super().prepare()
        self.sql("CREATE TABLE bookings (at DATETIME, who TEXT)")

    def cancel(self, condition):
        self.use(f"DELETE FROM bookings WHERE {condition}")
        self.write("2027-05-06T12:00:00.567Z")
        self.start("relmq", "run")

    def test_a_time_that_the_server_rounds_up_finds_no_other_row(self):
        self.sql("INSERT INTO bookings VALUES ('2027-05-06 12:00:00.567', 'mine'), ('2027-05-06 12:00:00', 'other')")
        self.cancel("at = :payload.n")
        if self.is_mariadb():
            self.until_sql("SELECT COUNT(*) FROM bookings", 0)
        else:
            self.until_parked_for("the server rounds up")
            self.assertEqual(self.number("SELECT COUNT(*) FROM bookings"), 2)

    def test_cast_finds_the_row_of_the_application(self):
        self.sql("INSERT INTO bookings VALUES ('2027-05-06 12:00:00.567', 'mine')")
        self.cancel("at = CAST(:payload.n AS DATETIME)")
        self.until_sql("SELECT COUNT(*) FROM bookings", 0)

    def test_date_format_finds_the_row_of_a_handler(self):
        self.sql("INSERT INTO bookings VALUES ('2027-05-06 12:00:00', 'mine'), ('2027-05-06 12:00:01', 'other')")
        self.cancel("at = DATE_FORMAT(:payload.n, '%Y-%m-%d %T')")
        self.until_sql("SELECT GROUP_CONCAT(who) FROM bookings", "other")


class Documents(Silent):
    def test_a_variable_loses_its_byte_order_mark_only_if_it_is_read_as_json(self):
        self.sql("CREATE TABLE documents (n INT, raw BLOB)")
        self.use("SET @doc = :payload, @raw = :payload", "INSERT INTO documents VALUES (JSON_VALUE(@doc, '$.n'), @raw)")
        body = b"\xef\xbb\xbf" + json.dumps({"n": 7}).encode()
        self.send(body)
        self.start("relmq", "run")
        self.until_sql("SELECT n, HEX(raw) FROM documents", f"7 {body.hex().upper()}")

    def test_json_table_on_a_variable_with_a_parameter_is_refused(self):
        read = "SELECT SUM(n) FROM JSON_TABLE(@doc, '$[*]' COLUMNS (n INT PATH '$')) j"
        self.assertIn("statement 2: JSON_TABLE on a variable", self.use("SET @doc = :payload.lines", read))
        self.assertNotIn("JSON_TABLE", self.use("SET @doc = JSON_ARRAY(1, 2)", read))


class LastId(Silent):
    STORE = "INTO accounts (customer, cents) VALUES (:payload.n, 100)"

    def expect_no_harm(self, statement, key="id"):
        self.sql("CREATE TABLE accounts (id INT AUTO_INCREMENT, day DATE DEFAULT '2027-01-01', customer INT UNIQUE,"
                 f" cents INT, PRIMARY KEY ({key}));"
                 "INSERT INTO accounts (id, customer, cents) VALUES (2147483647, 0, 0)")
        self.expect_to_wait(statement, "ALTER TABLE accounts MODIFY id INT UNSIGNED AUTO_INCREMENT")
        self.until_sql("SELECT GROUP_CONCAT(cents ORDER BY customer) FROM accounts", "0,100,100,100")

    def test_an_upsert(self):
        self.expect_no_harm(f"INSERT {self.STORE} ON DUPLICATE KEY UPDATE cents = cents + 100")

    def test_an_upsert_that_changes_nothing(self):
        self.expect_no_harm(f"INSERT {self.STORE} ON DUPLICATE KEY UPDATE id = id")

    def test_ignore(self):
        self.expect_no_harm(f"INSERT IGNORE {self.STORE}")

    def test_replace(self):
        self.expect_no_harm(f"REPLACE {self.STORE}")

    def test_a_procedure_that_skips_duplicates(self):
        self.create("PROCEDURE store (n INT) BEGIN DECLARE CONTINUE HANDLER FOR 1062 DO 0;"
                    " INSERT INTO accounts (customer, cents) VALUES (n, 100); END")
        self.expect_no_harm("CALL store(:payload.n)")

    def test_a_null_for_the_id(self):
        self.expect_no_harm("REPLACE INTO accounts (id, customer, cents) VALUES (NULL, :payload.n, 100)")

    def test_an_upsert_with_its_own_ids_does_not_wait(self):
        self.sql("CREATE TABLE mirror (n INT, id INT AUTO_INCREMENT PRIMARY KEY)")
        self.use("INSERT INTO mirror (n, `ID`) VALUES (1, :payload.n) ON DUPLICATE KEY UPDATE n = NULL")
        self.write(2147483647, 1, 1)
        self.start("relmq", "run")
        self.until_done(3)

    def test_a_key_of_two_columns(self):
        self.expect_no_harm(f"INSERT {self.STORE}", key="id, day")


class Apostrophes(Silent):
    GUARD = "IF @n < 0 THEN SIGNAL SQLSTATE '45000' SET MESSAGE_TEXT = 'It doesn''t exist; create it first'; END IF"

    def prepare(self):
        super().prepare()
        self.sql("CREATE TABLE effects (n INT); CREATE TABLE log (n INT) ENGINE = MyISAM")

    def verdict_on(self, statement):
        self.sql("DROP PROCEDURE IF EXISTS book")
        self.create(f"PROCEDURE book (n DECIMAL(9, 2)) COMMENT 'don''t; commit' BEGIN {self.GUARD}; {statement}; END")
        return self.use("CALL book(:payload.n)")

    def test_the_code_behind_one_is_checked(self):
        self.assertIn("COMMIT in procedure book", self.verdict_on("COMMIT"))
        self.assertIn("INSERT IGNORE in procedure book", self.verdict_on("INSERT IGNORE INTO effects VALUES (n)"))
        self.assertIn("a MyISAM table", self.verdict_on("INSERT INTO log VALUES (n)"))

    def test_the_code_behind_a_backslash_is_checked(self):
        for mode, backslash in ("", r"'\\'"), ("NO_BACKSLASH_ESCAPES", r"'\'"):
            self.sql("DROP PROCEDURE IF EXISTS book")
            cursor = self.session().cursor()
            cursor.execute(f"SET sql_mode = '{mode}'")
            cursor.execute(f"CREATE DEFINER = {self.config['mysql']['user']} PROCEDURE book (path TEXT)"
                           f" BEGIN DO REPLACE(path, {backslash}, '/'); COMMIT; END")
            self.assertIn("COMMIT in procedure book", self.use("CALL book(:payload.n)"), mode)

    def test_a_string_is_no_code(self):
        self.assertNotIn("procedure book", self.verdict_on("INSERT INTO effects VALUES (n)"))
        self.write(1)
        self.start("relmq", "run")
        self.until_done(1)

    def test_in_a_trigger_and_a_function(self):
        self.create(f"FUNCTION note (n INT) RETURNS CHAR(1) DETERMINISTIC BEGIN {self.GUARD};"
                    " INSERT INTO log VALUES (n); RETURN ''; END")
        self.create(f"TRIGGER notes AFTER INSERT ON effects FOR EACH ROW BEGIN {self.GUARD}; DO note(NEW.n); END")
        self.sql(f"GRANT TRIGGER ON {self.name}.effects TO {self.config['mysql']['user']}")
        self.assertIn("a MyISAM table", self.use("INSERT INTO effects VALUES (:payload.n)"))


class Variants(Silent):
    def test_a_prepared_ignore_is_refused(self):
        self.create("PROCEDURE book () BEGIN PREPARE s FROM 'UPDATE IGNORE stops SET passed = 1e20'; EXECUTE s; END")
        self.assertIn("UPDATE IGNORE in procedure book", self.use("CALL book()"))

    def test_words_in_a_string_that_nothing_runs_are_no_code(self):
        self.create("PROCEDURE book (prepared_by INT) DO 'Could not update ignore list; retry immediately'")
        self.assertNotIn("IGNORE", self.use("CALL book(:payload.n)").upper())

    def test_a_hint_for_another_zone_is_refused_where_it_is_obeyed(self):
        update = "UPDATE /*+ SET_VAR(time_zone = '{}') */ stops SET passed = :payload.n"
        self.assertEqual("it sets time_zone" in self.use(update.format("+08:00")), not self.is_mariadb())
        self.assertNotIn("it sets time_zone", self.use(update.format("+00:00")))
