"""What teams have or do, and what once gave a wrong result under the default settings."""

import json

from tests.rig import ENV, gate, quick

from .shop import KINDS, Shop

EFFECTS = "SELECT GROUP_CONCAT(n ORDER BY n) FROM effects"
STORE = "INSERT INTO effects (n) VALUES (:payload.n)"
PARKED = "SELECT COUNT(*) FROM message_parked"


class Defaults(Shop):
    servers = ("mysql",)

    def prepare(self):
        super().prepare()
        self.sql("CREATE TABLE effects (n INT)")

    def send(self, payload, key=""):
        self.sql("INSERT INTO message_outbox (routing_key, business_key, payload) VALUES ('q', %s, %s)", key, payload)


class Procedures(Defaults):
    def verdict_on(self, body):
        """What setup says of a handler that reaches this code through two procedures."""
        self.sql("DROP PROCEDURE IF EXISTS `credit`")
        self.session().cursor().execute(f"{self.create} `credit` () {body}")
        return self.use(STORE, "CALL book()")

    def prepare(self):
        super().prepare()
        self.create = f"CREATE DEFINER = {self.config['mysql']['user']} PROCEDURE"  # so that relmq may read it
        self.sql(f"{self.create} book () IF FALSE THEN CALL book(); ELSE CALL `{self.name}`.Credit; END IF")

    @quick
    def test_a_procedure_with_its_own_commit_is_refused_at_the_start(self):
        refusal = "statement 2: COMMIT in procedure Credit would end the transaction"
        self.assertIn(refusal, self.verdict_on("BEGIN INSERT INTO effects VALUES (100); COMMIT; END"))
        self.assertIn(refusal, self.call("relmq-consumer", status=2))

    def test_each_way_to_end_the_transaction(self):
        for body in ("commit", "START TRANSACTION", "ROLLBACK WORK AND NO CHAIN", "TRUNCATE effects",
                     "CREATE TABLE t (n INT)", "BEGIN DO 0; /* now */ DROP TABLE IF EXISTS t; END",
                     "BEGIN DECLARE EXIT HANDLER FOR SQLEXCEPTION ROLLBACK; DO 0; END",
                     "BEGIN DECLARE EXIT HANDLER FOR 1062 ROLLBACK; DO 0; END",
                     "again: LOOP ANALYZE TABLE effects; END LOOP"):
            self.assertIn("would end the transaction", self.verdict_on(body), body)

    def test_code_that_only_looks_so(self):
        self.sql(f"CREATE TABLE builds (commit INT, start INT); {self.create} effects () COMMIT")
        for body in ("BEGIN SAVEPOINT s; ROLLBACK TO s; ROLLBACK WORK TO SAVEPOINT s; END", "DO 'COMMIT;'",
                     "BEGIN CREATE TEMPORARY TABLE t (n INT); DROP TEMPORARY TABLE t; END", "DO TRUNCATE(1.5, 0)",
                     "BEGIN PREPARE s FROM 'DO 0'; DROP PREPARE s; END", "BEGIN DO 0; -- COMMIT;\n END",
                     "BEGIN UPDATE builds SET start = CASE WHEN 1 THEN commit ELSE start END ORDER BY commit; END"):
            self.assertNotIn("would end", self.verdict_on(body), body)

    def test_ignore_is_refused_where_it_would_hide_a_cut_value(self):
        for body in ("BEGIN INSERT IGNORE INTO effects VALUES (1e20); UPDATE stops SET passed = ROW_COUNT(); END",
                     "update low_priority ignore effects SET n = 1e20"):
            self.assertIn("in procedure Credit would cut a value", self.verdict_on(body))
            self.assertIn("would cut a value", self.call("relmq-consumer", status=2))
        self.assertNotIn("would cut", self.verdict_on("INSERT INTO effects VALUES (1) ON DUPLICATE KEY UPDATE n = n"))

    def test_ignore_is_refused_in_all_code_that_a_statement_runs(self):
        cut = "INSERT IGNORE INTO effects VALUES (1e20)"
        self.sql(f"CREATE TABLE orders (n INT); {self.create} cuts () {cut};"
                 f"{self.create.replace('PROCEDURE', 'FUNCTION')} cut () RETURNS INT DETERMINISTIC"
                 f" BEGIN {cut}; RETURN 1; END;"
                 f"CREATE TRIGGER placed AFTER INSERT ON orders FOR EACH ROW {cut};"
                 "CREATE TRIGGER changed AFTER UPDATE ON orders FOR EACH ROW CALL cuts()")

        for statement, place in (("INSERT INTO orders VALUES (:payload.n)", "a trigger of orders"),
                                 ("UPDATE orders SET n = :payload.n", "procedure cuts"), ("DO cut()", "function cut")):
            for said in self.use(statement), self.call("relmq-consumer", status=2):
                self.assertIn(f"statement 1: INSERT IGNORE in {place} would cut a value", said)
        self.assertNotIn("would cut", self.use("DELETE FROM orders"))

    def test_messages_wait_while_a_new_trigger_has_ignore(self):
        self.sql("CREATE TABLE small (n TINYINT); INSERT INTO small VALUES (0)")
        self.use(STORE, max_attempts=2, tiers=["100ms"])
        self.write(1)
        self.start("relmq", "run", fail="worker.schema_ms=0,breaker.refusal_ms=1")
        self.until_sql(EFFECTS, 1)

        self.sql("CREATE TRIGGER copies AFTER INSERT ON effects FOR EACH ROW UPDATE IGNORE small SET n = NEW.n")
        self.write(300)
        self.until(lambda: self.sql(EFFECTS) != "1" or
                   "a trigger of effects" in self.capture("relmq", "status", "--json", status=(0, 3)).stdout)
        self.assertEqual(self.sql("SELECT n FROM small"), "0")

        self.sql("DROP TRIGGER copies")
        self.until_sql(EFFECTS, "1,300")


class HiddenProcedures(Defaults):
    """relmq's account may call the procedure, but not read it."""

    def credit(self, body, **keys):
        self.sql("DELETE FROM effects; DELETE FROM message_parked; DROP PROCEDURE IF EXISTS credit;"
                 f"CREATE PROCEDURE credit (n INT) BEGIN {body}; END")
        self.assertNotIn("warning", self.use("CALL credit(:payload.n)", tiers=["100ms"], **keys))

    def prepare(self):
        super().prepare()
        self.use("DO 0")

    def test_a_failure_after_the_end_of_the_transaction_repeats_nothing(self):
        fails = "IF n = 3 THEN SIGNAL SQLSTATE '45000'; END IF"
        for body in (f"START TRANSACTION; INSERT INTO effects VALUES (n); COMMIT; {fails}",
                     f"IF n = 3 THEN ROLLBACK; END IF; INSERT INTO effects VALUES (n); {fails}",
                     "INSERT INTO effects VALUES (n); IF n = 3 THEN COMMIT; DELETE FROM missing; END IF"):
            for batch_max in 1, 10:
                self.credit(body, batch_max=batch_max, workers=1)
                self.write(*range(6))
                process = self.start("relmq", "run")
                self.until_sql(PARKED, 1)
                self.until_sql(EFFECTS, "0,1,2,3,4,5")
                self.stop(process)
                self.assertIn("may be committed", self.call("relmq", "parked", "list", "--json"))

    def test_a_kill_after_its_commit_parks_the_message_until_a_replay_is_forced(self):
        self.credit("INSERT INTO effects VALUES (n); COMMIT")
        self.write(100)
        self.call("relmq", "run", fail="consumer.handler_ended=kill", status=-9)
        process = self.start("relmq", "run")
        self.until_sql(PARKED, 1)

        self.assertIn("may be committed", self.call("relmq", "parked", "replay", "--yes", status=1))
        self.start("relmq", "parked", "watch")
        self.sql("UPDATE message_parked SET replay_at = NOW(6)")
        self.until(lambda: process.log().count("is not run again"), 2)
        self.until_sql(PARKED + " WHERE replayed_at IS NULL", 1)
        self.assertEqual(self.sql(EFFECTS), "100")

        self.call("relmq", "parked", "replay", "--yes", "--force")
        self.until_done(1)
        self.assertEqual(self.sql(EFFECTS), "100,100")

    def test_the_grant_that_the_manual_names_shows_it(self):
        self.credit("COMMIT")
        right = "SELECT ON mysql.proc" if "MariaDB" in self.sql("SELECT VERSION()") else "SHOW_ROUTINE ON *.*"
        self.sql(f"CREATE USER {self.name} IDENTIFIED BY %s; GRANT ALL ON {self.name}.* TO {self.name};"
                 f"GRANT {right} TO {self.name}", ENV["RELMQ_MYSQL_PASSWORD"])
        self.addCleanup(self.sql, f"DROP USER {self.name}")
        self.assertIn("COMMIT in procedure credit",
                      self.call("relmq-consumer", config={"mysql": {"user": self.name}}, status=2))


class Engines(Defaults):
    def prepare(self):
        super().prepare()
        self.allow_tables_without_transactions()
        self.sql(f"CREATE DATABASE {self.name}_b; CREATE TABLE {self.name}_b.log (n INT) ENGINE = MEMORY")
        self.addCleanup(self.sql, f"DROP DATABASE {self.name}_b")

        own = f"CREATE DEFINER = {self.config['mysql']['user']}"
        self.sql("CREATE TABLE log (n INT) ENGINE = MyISAM; CREATE TABLE front (n INT);"
                 "CREATE VIEW seen AS SELECT n FROM log; CREATE VIEW shown AS SELECT n FROM effects;"
                 f"{own} PROCEDURE write_down () IF TRUE THEN DO 0; INSERT INTO seen VALUES (1); END IF;"
                 f"{own} PROCEDURE {self.name}_b.far () DELETE FROM log;"
                 f"{own} PROCEDURE prepares () BEGIN PREPARE s FROM 'UPDATE log SET n = 1'; EXECUTE s; END;"
                 f"{own} FUNCTION noted () RETURNS INT DETERMINISTIC BEGIN REPLACE log SET n = 1; RETURN 1; END;"
                 "CREATE TRIGGER notes AFTER UPDATE ON front FOR EACH ROW CALL write_down()")

    def test_a_write_that_no_rollback_undoes_is_refused(self):
        for statement in ("INSERT IGNORE `log` (n) VALUES (:payload.n)", f"UPDATE {self.name}_b.log SET n = 1",
                          "UPDATE effects e JOIN log l USING (n) SET e.n = 1, l.n = 1", "DELETE FROM log",
                          "DELETE l FROM effects JOIN log AS l USING (n)", "DELETE FROM log USING effects, log",
                          "UPDATE seen SET n = 1", "CALL write_down()", f"CALL {self.name}_b.far", "CALL prepares()",
                          "SELECT noted()", "INSERT INTO front VALUES (1) ON DUPLICATE KEY UPDATE n = 2"):
            self.assertRegex(self.use(STORE, statement), r"statement 2: it writes to \w+\.log, a M\w+ table", statement)
        self.assertIn("each retry would repeat it", self.call("relmq-consumer", status=2))

    def test_a_read_is_not(self):
        self.assertNotIn("warning", self.use(
            "INSERT INTO effects SELECT n FROM log FOR UPDATE", "UPDATE effects e, log SET e.n = log.n",
            "DELETE e FROM effects e JOIN log USING (n)", "DELETE FROM shown WHERE n IN (SELECT n FROM seen)",
            "INSERT INTO front VALUES (REPLACE('1', 'log', ''))", isolation="read committed"))

    def test_messages_wait_while_a_table_has_lost_its_transactions(self):
        self.use(STORE, max_attempts=2, tiers=["100ms"])
        self.write(1)
        self.start("relmq", "run", fail="worker.schema_ms=0,breaker.refusal_ms=1")
        self.until_sql(EFFECTS, 1)

        self.sql("ALTER TABLE effects ENGINE = MyISAM")
        self.write(2)
        self.until(lambda: "a MyISAM table" in self.capture("relmq", "status", "--json", status=(0, 3)).stdout)
        self.assertEqual(self.sql(EFFECTS), "1")

        self.sql("ALTER TABLE effects ENGINE = InnoDB")
        self.until_sql(EFFECTS, "1,2")


class Results(Defaults):
    @gate
    def test_a_c_handler_that_rolls_back_and_begins_anew_is_not_done(self):
        self.use(STORE, "ROLLBACK", "BEGIN", kind="plugin", max_attempts=2, tiers=["100ms"])
        self.write(*range(10))
        self.start("relmq", "run")
        self.until_sql(PARKED, 10)
        self.assertEqual(self.number("SELECT COUNT(*) FROM message_inbox WHERE state = 1"), 0)

    @gate
    def test_a_payment_that_comes_before_its_order_is_retried(self):
        pay = {"sql": "UPDATE effects SET n = -n WHERE n = :payload.n", "changes": "required"}
        self.use(pay, tiers=["100ms", "1h"])
        self.write(7)
        self.start("relmq", "run")
        self.until_sql("SELECT attempts FROM message_deferred", 2)
        self.sql("INSERT INTO effects VALUES (7); UPDATE message_deferred SET next_attempt_at = NOW()")
        self.until_sql(EFFECTS, "-7")

    @gate
    def test_json_with_a_byte_order_mark(self):
        self.sql("CREATE TABLE documents (doc JSON, raw BLOB)")
        body = b"\xef\xbb\xbf" + json.dumps({"n": 7}).encode()

        self.use(STORE, key_from="payload.n", once_per="payload.n")
        self.send(body)
        process = self.start("relmq", "run")
        self.until_sql(EFFECTS, 7)
        self.stop(process)

        self.use("INSERT INTO documents VALUES (:payload, :payload)")
        self.send(body)
        self.start("relmq", "run")
        self.until_sql("SELECT JSON_EXTRACT(doc, '$.n'), HEX(raw) FROM documents", f"7 {body.hex().upper()}")

    def test_a_time_finds_the_row_that_it_has_stored(self):
        self.sql("CREATE TABLE bookings (at DATETIME, clock TIME(1), n INT DEFAULT 0)")
        self.use("INSERT INTO bookings (at, clock) VALUES (:payload.at, :payload.clock)",
                 "UPDATE bookings SET n = n + 1 WHERE at = :payload.at AND clock IN (:payload.clock)",
                 "UPDATE bookings SET n = n + 10 WHERE at < :payload.at")
        self.send(json.dumps({"at": "2027-05-06T12:00:00.567Z", "clock": "12:00:00.567"}))
        self.start("relmq", "run")
        self.until_sql("SELECT n FROM bookings", 11)

    def test_an_auto_increment_column_that_runs_out_costs_no_attempt(self):
        for kind in KINDS:
            self.sql("DROP TABLE effects;"
                     "CREATE TABLE effects (id TINYINT AUTO_INCREMENT, n INT PRIMARY KEY, UNIQUE KEY serial (id));"
                     "INSERT INTO effects VALUES (127, 0)")
            self.use(STORE, kind=kind, max_attempts=2, tiers=["100ms"])
            self.write(1)
            process = self.start("relmq", "run", fail="breaker.refusal_ms=1")
            self.until(lambda: self.number("SELECT COALESCE(MAX(attempts + (judged_at IS NOT NULL)), 0)"
                                           " FROM message_deferred"))
            self.until(lambda: "statement-fails" in self.capture("relmq", "status", "--json", status=(0, 3)).stdout)

            self.sql("ALTER TABLE effects MODIFY id INT AUTO_INCREMENT")
            self.until_sql(EFFECTS, "0,1")
            self.stop(process)
            self.assertEqual(self.number(PARKED), 0, kind)

    def test_a_message_that_repeats_the_highest_value_of_a_type_is_parked(self):
        self.sql("DROP TABLE effects; CREATE TABLE effects (id TINYINT AUTO_INCREMENT UNIQUE, n TINYINT PRIMARY KEY);"
                 "INSERT INTO effects (n) VALUES (127)")
        self.sql(f"CREATE DATABASE {self.name}_b; CREATE TABLE {self.name}_b.effects (n TINYINT AUTO_INCREMENT KEY)")
        self.addCleanup(self.sql, f"DROP DATABASE {self.name}_b")  # its table of the same name must not answer
        self.use(STORE, max_attempts=2, tiers=["100ms"])
        self.write(127, 127, 127)
        self.start("relmq", "run")
        self.until_sql(PARKED, 3)


class Values(Defaults):
    def test_a_cut_value_is_parked_although_row_count_follows(self):
        self.sql("CREATE TABLE codes (code VARCHAR(8) PRIMARY KEY)")
        for last, keys in ((), {}), ((), {"batch_max": 10}), (("DO 0",), {}):
            self.use("INSERT IGNORE INTO codes VALUES (:payload.n)", "INSERT INTO effects VALUES (row_count ( ))",
                     "SELECT 1 FROM codes WHERE code <> :payload.n", "UPDATE stops SET passed = FOUND_ROWS()",
                     *last, workers=1, **keys)
            self.sql("DELETE FROM codes; DELETE FROM effects; DELETE FROM message_parked")
            for code in "a", "b", "a", "SUMMER-2026", "SUMMER-2027", "c", "b":
                self.send(json.dumps({"n": code}))

            process = self.start("relmq", "run")
            self.until_sql(EFFECTS, "0,0,1,1,1")
            self.until_sql(PARKED, 2)
            self.stop(process)
            self.assertEqual(self.sql("SELECT GROUP_CONCAT(code ORDER BY code), MAX(passed) FROM codes, stops"),
                             "a,b,c 2")

    def test_a_number_that_only_a_procedure_reads_is_parked_until_it_has_a_type(self):
        self.sql("CREATE TABLE coupons (code VARCHAR(9)); INSERT INTO coupons VALUES ('42'), ('0042');"
                 "CREATE PROCEDURE redeem() DELETE FROM coupons WHERE code = @code")
        self.use("SET @code = :payload.n", "CALL redeem()")
        self.write(42)
        process = self.start("relmq", "run")
        self.until_sql(PARKED, 1)
        self.stop(process)
        self.assertIn("write ::text", self.call("relmq", "parked", "list", "--json"))

        self.use("SET @code = :payload.n::text", "CALL redeem()")
        self.write(42)
        self.start("relmq", "run")
        self.until_sql("SELECT code FROM coupons", "0042")

    def test_a_number_is_not_ordered_against_a_text_column(self):
        self.sql("CREATE TABLE coupons (code VARCHAR(9))")
        self.assertNotIn("ordered", self.use("DELETE FROM coupons WHERE CAST(code AS DECIMAL) < :payload.n::number"))
        self.use("DELETE FROM coupons WHERE code BETWEEN '1' AND :payload.n::integer")
        self.assertIn("ordered against a text column", self.call("relmq-consumer", status=2))


class Variables(Defaults):
    """A query that finds no row leaves its variable as it was: with the value of another customer's message."""

    FIND = "SELECT n INTO @discount FROM discounts WHERE n = {}"

    def expect_one_discount(self, *statements, **keys):
        self.use(*statements, workers=1, **keys)
        self.sql("DELETE FROM effects; DELETE FROM message_inbox")
        self.write(*range(10))
        process = self.start("relmq", "run")
        self.until_done(10)
        self.stop(process)
        self.assertEqual(self.sql("SELECT COUNT(*), COUNT(n) FROM effects"), "10 1", (statements, keys))

    def prepare(self):
        super().prepare()
        self.sql("CREATE TABLE discounts (n INT); INSERT INTO discounts VALUES (3)")

    def test_a_procedure_that_relmq_may_not_read(self):
        self.sql(f"CREATE PROCEDURE bill (m INT) BEGIN {self.FIND.format('m')};"
                 " INSERT INTO effects VALUES (@discount); END")
        for batch_max in 1, 10:
            self.expect_one_discount("CALL bill(:payload.n)", batch_max=batch_max)

    def test_a_trigger_in_another_database(self):
        other = f"{self.name}_b"
        self.sql(f"CREATE DATABASE {other}; CREATE TABLE {other}.bills (n INT);"
                 f"CREATE TRIGGER {other}.bills BEFORE INSERT ON {other}.bills FOR EACH ROW BEGIN"
                 f" SELECT n INTO @discount FROM {self.name}.discounts WHERE n = NEW.n;"
                 f" INSERT INTO {self.name}.effects VALUES (@discount); END")
        self.addCleanup(self.sql, f"DROP DATABASE {other}")
        self.expect_one_discount(f"INSERT INTO {other}.bills VALUES (:payload.n)", batch_max=10)

    def test_a_c_handler_on_mariadb(self):
        if "MariaDB" not in self.sql("SELECT VERSION()"):
            return  # MySQL shows an ordinary account no user variables
        for kind, batch_max in ("plugin", 1), ("plugin", 10), ("step", 1):
            self.expect_one_discount(self.FIND.format(":payload.n"), "INSERT INTO effects VALUES (@discount)",
                                     kind=kind, batch_max=batch_max)


class Servers(Defaults):
    def test_a_table_that_is_missing_at_the_start_stops_no_other_queue(self):
        self.assertIn("its messages wait", self.use("INSERT INTO late VALUES (:payload.n)", max_attempts=2))
        other = {"queue": "other", "handler": {"kind": "sql", "statements": [STORE]}}
        self.configure(consumer={"queues": [*self.config["consumer"]["queues"], other]})
        self.call("relmq", "setup")
        self.write(1)
        self.sql("INSERT INTO message_outbox (routing_key, payload) VALUES ('other', %s)", self.body(2))

        self.start("relmq", "run", fail="breaker.refusal_ms=1")
        self.until_sql(EFFECTS, 2)
        self.until(lambda: "statement-fails" in self.capture("relmq", "status", "--json", status=(0, 3)).stdout)
        self.sql("CREATE TABLE late (n INT)")
        self.until_sql("SELECT n FROM late", 1)

    def test_the_settings_that_a_session_inherits(self):
        self.keep_session()  # the test's own session inherits nothing
        for name, value in (("sql_safe_updates", 1), ("sql_select_limit", 1), ("max_join_size", 1),
                            ("completion_type", "RELEASE"), ("sql_auto_is_null", 1), ("max_error_count", 0),
                            ("sql_quote_show_create", 0)):
            self.set_global(name, value)

        self.use("INSERT IGNORE INTO effects (n) SELECT CONCAT(:payload.n, '')", "UPDATE stops SET passed = passed + 1")
        self.write(*range(20), "no number")
        self.start("relmq", "run")
        self.until_sql("SELECT COUNT(*), SUM(n) FROM effects", "20 190")
        self.until_sql(PARKED, 1)

        self.call("relmq", "parked", "drop", "--all", "--yes", "1", "--save", self.folder / "dropped")
        self.until_sql("SELECT COUNT(*) FROM message_outbox", 0)
        self.call("relmq", "status")
