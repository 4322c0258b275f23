"""What a server does to a SELECT: cuts, a clock that cannot be set, and the precision of columns."""

import json

from tests.rig import ENV, quick, stack

from .checks import Checks, shell

WARNS = "CONCAT(x.n, 'x', y.n) + 0 >= 0"  # a harmless warning for each row


class Cuts(Checks):
    def setUp(self):
        super().setUp()
        self.sql("CREATE TABLE a (n INT); INSERT INTO a VALUES " + ",".join(f"({n})" for n in range(300)))

    def warnings(self, count):
        return f"SELECT -1, COUNT(*) FROM a x, a y WHERE x.n * 300 + y.n < {count} AND IF(x.n * 300 + y.n < {count}," \
               f" {WARNS}, 0)"

    def test_no_number_of_warnings_hides_a_cut(self):
        for count in 0, 100, 2000, 70000:
            for cut in ["(WITH RECURSIVE t AS (SELECT 1 k UNION ALL SELECT k + 1 FROM t WHERE k < 5000)"
                        " SELECT MAX(k) FROM t)",
                        "LENGTH(GROUP_CONCAT(REPEAT('x', 60000 + n)))",
                        "MAX(LENGTH(REPEAT('x', 2000000000 + n)))",
                        "MAX(CAST(n AS DECIMAL(3, 1)))"]:
                with self.subTest(cut, warnings=count):
                    self.check(f"{self.warnings(count)} UNION ALL SELECT 1, {cut} FROM a", [])
                    self.fails("expected: .*(cut the result|Recursive query aborted)")

    @quick
    def test_a_recursion_that_warns_on_its_way(self):
        self.check("WITH RECURSIVE t AS (SELECT 1 n UNION ALL SELECT n + 1 FROM t WHERE CONCAT(n, 'x') < 1500)"
                   " SELECT n FROM t", [[n] for n in range(1, 1501)])
        self.fails("expected: .*(cut the result|Recursive query aborted|Truncated incorrect)")

    def test_harmless_warnings_pass_while_the_server_keeps_them_all(self):
        self.compare(self.warnings(1000), [[-1, 1000]], {})
        self.assertIn("the server warns about a SELECT", self.stderr)
        self.check(self.warnings(70000), [[-1, 70000]])
        self.fails(r"may have cut the result.* remove their cause \(Truncated incorrect")

    def test_a_server_that_keeps_no_warnings(self):
        self.addCleanup(self.database.sql, "SET GLOBAL max_error_count = DEFAULT")
        self.database.sql("SET GLOBAL max_error_count = 0")
        self.check("SELECT 1, REPEAT('x', 2000000000)", [[1, None]])
        self.fails("cut the result")


class Precision(Checks):
    def tables(self, a, b, *rows):
        """Each row has a value for the type `a`, and one for the type `b`."""
        self.sql(f"DROP TABLE IF EXISTS a, b; CREATE TABLE a (n INT, v {a}); CREATE TABLE b (n INT, v {b})")
        with self.db.cursor() as cursor:
            for table, column in ("a", 0), ("b", 1):
                cursor.executemany(f"INSERT INTO {table} VALUES (%s, %s)", list(enumerate(r[column] for r in rows)))

    def test_only_the_last_pair_of_each_type_differs(self):
        at = "2026-03-01 10:00:00"
        for a, b, *rows in [
                ("DECIMAL(12,2)", "DECIMAL(14,4)", ("12.5", "12.5"), ("0", "0"), (None, None), ("100", "100.0001")),
                ("BIGINT", "DECIMAL(22,2)", (100, 100), (2**53 + 1, 2**53)),
                ("DOUBLE", "DECIMAL(30,4)", ("0.1", "0.1"), ("1e20", "1e20"), ("10", "1")),
                ("DATETIME", "DATETIME(6)", (at, at), (at[:-1] + "1", at[:-1] + "1.000001")),
                ("TIMESTAMP(3) NULL", "DATETIME(6)", (at + ".12", at + ".12"), (at + ".1", at + ".01")),
                ("DATE", "DATETIME(3)", (at[:10], at[:10]), ("2026-03-02", "2026-03-02 00:00:00.001")),
                ("TIME", "TIME(6)", ("10:00:00", "10:00:00"), ("-100:00:10", "-100:00:10"), ("1:00:01", "1:00:01.1")),
                ("VARCHAR(9)", "TEXT", ('é"\\/\n', 'é"\\/\n'), ("1.50", "1.5"))]:
            self.tables(a, b, *rows)
            for value in "v", "JSON_ARRAY(n, v)", "JSON_OBJECT('v', JSON_ARRAY(v))":
                with self.subTest(a=a, b=b, value=value):
                    result = self.compare(f"SELECT n, {value} FROM a", f"SELECT n, {value} FROM b", {"different": 1})
                    self.assertEqual(result["findings"][0]["key"], str(len(rows) - 1))
            for key in "v", "JSON_ARRAY(v)":
                with self.subTest(a=a, b=b, key=key):
                    sides = (f"SELECT {key} FROM {table} WHERE v IS NOT NULL" for table in "ab")
                    self.compare(*sides, {"missing": 1, "extra": 1})

    def test_json_against_a_command_and_against_text(self):
        row = "SELECT 1, JSON_ARRAY(1.50, TIMESTAMP '2026-03-01 10:00:00', 'é', TRUE)"
        self.compare(row, [[1, '[1.5,"2026-03-01T02:00:00Z","\\u00e9",1]']], {}, time_zone="+08:00")
        self.compare(row, [[1, '["1.5","2026-03-01 10:00:00","é",1]']], {"different": 1})
        self.compare("SELECT 1, '[1.0]'", "SELECT 1, '[1]'", {"different": 1})
        self.compare("SELECT 1, '10:00:00.0'", "SELECT 1, '10:00:00'", {"different": 1})

    @quick
    def test_a_repair_gets_a_joined_key_as_the_server_spells_it(self):
        self.tables("DECIMAL(12,2)", "DECIMAL(14,4)", ("1.5", "1.5"), ("2.5", "2.5"))
        self.check("SELECT JSON_ARRAY(n, v) FROM a", "SELECT JSON_ARRAY(n, v) FROM b WHERE n = 0", repair={
            "repeatable": True, "sql": "INSERT INTO message_outbox (msg_id, routing_key, payload)"
            " SELECT :repair_id, 'q', v FROM a WHERE CONCAT(JSON_ARRAY(n, v)) = :key"})
        result = json.loads(self.reconcile("--json", "--repair", "--yes", status=1))
        self.assertEqual([finding["key"] for finding in result["findings"]], ["[1, 2.50]"])
        self.assertEqual(self.rows("SELECT payload FROM message_outbox"), [(b"2.50",)])


class SecureTimestamp(Checks):
    """MySQL has no such option, and shows that both ways to stop the clock give the same."""

    @staticmethod
    def restart(options):
        stack("restart-db", env=ENV | {"RELMQ_STACK_DB_OPTIONS": options})

    @classmethod
    def setUpClass(cls):
        cls.addClassCleanup(cls.restart, "")
        cls.restart("loose-secure-timestamp = SUPER")
        super().setUpClass()

    def test_the_clock_stands_still(self):
        self.assertIn(self.rows("SHOW VARIABLES LIKE 'secure_timestamp'"), ([("secure_timestamp", "SUPER")], []))
        self.sql("CREATE TABLE a (now INT, `current_date` INT); INSERT INTO a VALUES (1, 2)")
        calls = {"%F %T": ["NOW()", "now( 6 )", "CURRENT_TIMESTAMP", "LOCALTIME", "LOCALTIMESTAMP(3)",
                           "UTC_TIMESTAMP(6) + INTERVAL 8 HOUR", "TIMESTAMP(UTC_DATE, UTC_TIME()) + INTERVAL 8 HOUR"],
                 "%F": ["CURDATE()", "CURRENT_DATE"], "%T": ["CURTIME(6)", "CURRENT_TIME"], "%s": ["UNIX_TIMESTAMP()"],
                 "NOW()": ["CONCAT('NO', 'W()') /* NOW() */", "'NOW()'"], "3": ["now + a.current_date"],
                 "1": ["UNIX_TIMESTAMP('1970-01-01 08:00:01')"]}
        items = [(call, shape) for shape in calls for call in calls[shape]]
        shapes = json.dumps([1, json.dumps([shape for _, shape in items])])
        expected = "SELECT 1, JSON_ARRAY({}) FROM a".format(", ".join(f"CONCAT({call})" for call, _ in items))
        found = shell(f"date -d $RELMQ_NOW '+{shapes}'; [ $RELMQ_LOOK = 2 ] || echo '[2, 0]'")
        self.compare(expected, found, {"moving": 1}, time_zone="+08:00", grace="600ms")
