"""What a check finds, what is equal, and how findings are shown."""

import json
import time

from tests.rig import quick

from .checks import Checks, shell

EXPECTED = [[5, 50, "m5"], [1, 10, "m1"], [2, 20, "m2"], [3, 30, "m3"]]
FOUND = [[5, 50], [4, 40], [3, 31], [5, 50], [1, 10]]


class Findings(Checks):
    @quick
    def test_each_kind_is_printed_and_recorded(self):
        self.check(EXPECTED, FOUND)
        self.assertEqual(self.reconcile(status=1).splitlines(), [
            "points: 1 missing, 1 different, 1 extra, 1 twice (rows: 4 expected, 5 found)",
            "  missing    2: expected 20, found no row; message m2",
            "  different  3: expected 30, found 31; message m3",
            "  extra      4: expected no row, found 40",
            "  twice      5: expected 50, found 2 rows; message m5"])
        self.assertEqual(self.runs("outcome, expected_rows, found_rows, missing, different, extra, twice, moving"),
                         [(2, 4, 5, 1, 1, 1, 1, 0)])
        self.assertEqual(json.loads(self.runs("examples")[0][0])[1],
                         {"kind": "different", "key": "3", "expected": "30", "found": "31", "msg_id": "m3"})

    def test_only(self):
        for only, kinds in [("missing", "missing"), ("extra", "extra"), ("twice", "twice"),
                            ("different", "different twice"), ("expected", "missing different twice")]:
            self.compare(EXPECTED, FOUND, dict.fromkeys(kinds.split(), 1), only=only)
        self.compare([[1], [1]], [], {"twice": 1}, only="missing")

    def test_equal_sides_are_read_once(self):
        self.compare("SELECT 1, 2;", ([[1, 2]], b"no row"), {}, grace="1d")
        self.compare([], "WITH t AS (SELECT 1 n) SELECT n FROM t WHERE n = 0", {})

    def test_a_row_that_arrives_within_grace_is_moving(self):
        began = time.monotonic()
        self.compare([[1]], ([], [[1]]), {"moving": 1}, grace="400ms")
        self.assertGreaterEqual(time.monotonic() - began, 0.4)

    def test_lists_larger_than_the_memory(self):
        self.sql("CREATE TABLE a (n INT); INSERT INTO a VALUES " + ",".join(f"({n})" for n in range(100)))
        rows = "SELECT 100 * x.n + y.n, REPEAT(y.n, 1000) FROM a x, a y"
        result = self.compare(rows, rows + " WHERE (x.n, y.n) <> (77, 7) ORDER BY y.n DESC", {"missing": 1})
        self.assertEqual(result["findings"], [{"kind": "missing", "key": "7707", "expected": "7" * 1000}])

    def test_numbers_are_equal_by_value_where_a_column_or_the_check_says_so(self):
        self.compare("SELECT 1.50, 1.00 UNION ALL SELECT 2, 1", b'["1.500", "1.0"]\n[2e0, true]', {})
        self.compare("SELECT 1, 1e20", "SELECT '1', '100000000000000000000'", {})
        self.compare("SELECT 1, 9007199254740993", [[1, 9007199254740992]], {"different": 1})
        self.compare("SELECT 1, 0", [[1, ""]], {"different": 1})
        self.compare("SELECT 1, '007'", [[1, 7]], {"different": 1})
        for numbers, wanted in [("auto", {"missing": 1, "extra": 1}), ("keys", {"different": 1}), ("both", {})]:
            self.compare([["01", "1.0"]], [["1", "1"]], wanted, numbers=numbers)

    def test_text_is_equal_by_its_bytes_in_utf8(self):
        self.sql("CREATE TABLE a (k VARCHAR(9) CHARACTER SET latin1, v VARCHAR(9) CHARACTER SET gbk);"
                 r"INSERT INTO a VALUES ('é', '订单'), ('', ''), ('a\tb\n\0', '\"\\'), ('a', NULL), ('A', 'x')")
        rows = [["é", "订单"], ["", ""], ["a\tb\n\0", '"\\'], ["a", None], ["A", "x"]]
        self.compare("SELECT * FROM a", rows, {})
        self.compare("SELECT * FROM a", rows[:3] + [["a", "NULL"], ["A", "x "]], {"different": 2})

    def test_output_from_windows(self):
        self.compare([[1, "é"], [2, None]], '\ufeff[ 1 , "é" ]\r\n\r\n\t[2,null] '.encode(), {})

    def test_a_command_reads_an_empty_input(self):
        self.compare([], shell("cat"), {})

    def test_any_bytes_stay_in_their_line(self):
        result = self.compare("SELECT X'ff1b0a', CONCAT(REPEAT('x', 300), 1)", "SELECT X'ff1b0a', REPEAT('x', 301)",
                              {"different": 1})
        self.assertEqual(result["findings"][0]["key"].lower(), "0xff1b0a")
        self.assertRegex(self.reconcile(status=1), r'(?i)"\\xff\\x1b\\x0a": .*x"\.\.\. \(differ from byte 301\)\n$')

    def test_limit(self):
        self.check([[n] for n in range(25)], [])
        self.assertIn("and 15 more", self.reconcile(status=1))
        self.assertEqual(len(self.reconcile("--limit", "all", status=1).splitlines()), 26)
        self.assertEqual(len(self.reconcile("--limit", "0", status=1).splitlines()), 1)

    def test_limits_of_the_server_cut_no_list(self):
        self.addCleanup(self.database.sql,
                        "SET GLOBAL sql_select_limit = DEFAULT, GLOBAL group_concat_max_len = DEFAULT")
        self.database.sql("SET GLOBAL sql_select_limit = 1, GLOBAL group_concat_max_len = 4")
        self.compare("SELECT 1, GROUP_CONCAT('abcdef') UNION ALL SELECT 2, ''", [[1, "abcdef"], [2, ""]], {})
