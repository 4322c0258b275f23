"""A side that fails is an error and never a list of findings. Every wait ends, and nothing is left behind."""

import json
import resource
from pathlib import Path

from tests.rig import ENV, SOON_S, quick

from .checks import Checks, shell

# 10^10 rows: no test reads to their end. Without the hint, MySQL may join 10^8 rows before it sends the first.
ENDLESS = "SELECT /*+ NO_BNL() */ v.n, REPEAT('x', 100) FROM a v, a w, a x, a y, a z"


def is_running(pid):
    try:
        return ") Z " not in Path(f"/proc/{pid}/stat").read_text()
    except (FileNotFoundError, ProcessLookupError):
        return False


class Failures(Checks):
    def hundred_rows(self):
        self.sql("CREATE TABLE a (n INT PRIMARY KEY);"
                 "INSERT INTO a VALUES " + ",".join(f"({n})" for n in range(100)))

    def sessions(self, condition):
        return self.rows("SELECT id FROM information_schema.processlist"
                         f" WHERE db = DATABASE() AND id <> CONNECTION_ID() AND {condition}")

    def start_waiting_run(self, **options):
        """Returns the run, and the pid of its command."""
        self.check([[1]], shell("echo '[1]'; echo $$ >new; mv new pid; exec tail -f /dev/null"))
        process = self.begin("reconcile", **options)
        self.until((self.folder / "pid").exists)
        return process, int((self.folder / "pid").read_text())

    def test_bad_commands(self):
        for found, why in [
                (shell("echo '[1]'; printf '[2'; exit 3"), r"sh ended with exit status 3 \(rows until then: 1\)"),
                (shell("echo '[1]'; kill -9 $$"), "sh died of signal 9"),
                (([], b"[1]\n[2"), "line 2 is no row"),
                ({"command": ["./absent"]}, ".*No such file"),
                (b"Connected.\n[1]", "line 1 is no row"),
                (b"[]", "line 1 must have one to three"),
                (b"[1, 2, 3, 4]", "line 1 must have one to three"),
                (b"[1, 2, 3]", "a third column"),
                (b"[1, {}]", "line 1 has an array or object"),
                (b"[1, 2]\n[2]", "the number of items changes from 2 to 1 in line 2"),
                (b"[1]\n[null]", "the key of row 2 is NULL"),
                ('["é"]'.encode("latin1"), "line 1 is in another encoding"),
                ("[1]\n".encode("utf-16"), "line 1 is in UTF-16"),
                ([["k" * 3073]], "the key of row 1 has over 3072"),
                ([[1, "v" * 65537]], "the value of row 1 has over 65536"),
                ([[1, 1, "m" * 256]], "the third column of row 1 has over 255"),
                (shell("cat /dev/zero"), "line 1 has over")]:
            with self.subTest(why):
                self.check([[1]], found)
                self.fails("found: " + why)

    def test_values_on_one_side_only(self):
        self.compare("SELECT 1, NULL, 'm1'", [[1]], {})
        self.check("SELECT 1, 2", [[1]])
        self.fails("found: has only keys")

    def test_the_largest_row_fits(self):
        self.compare([["\1" * 3072, "\1" * 65536, "\1" * 255]], [["\1" * 3072, "\2" * 65536]], {"different": 1})

    def test_bad_selects(self):
        self.hundred_rows()
        self.sql("CREATE TABLE b (flag BIT, weight FLOAT)")
        self.database.sql(f"CREATE FUNCTION {self.name}.wipe() RETURNS INT DETERMINISTIC"
                          " BEGIN DELETE FROM a; RETURN 1; END")
        for expected, why in [
                ("DELETE FROM a RETURNING n", "must begin with SELECT"),
                ("SELECT 1; DELETE FROM a", "several statements"),
                ("SELECT 1 INTO @n", "remove INTO"),
                ("SELECT wipe()", "READ ONLY"),
                ("SELECT absent FROM a", "Unknown column 'absent'"),
                ("SELECT 1, 2, 3, 4", "has 4 columns"),
                ("SELECT 1, flag FROM b", "column 2 is of type BIT"),
                ("SELECT 1, weight FROM b", "column 2 is a FLOAT"),
                ("WITH RECURSIVE t AS (SELECT 1 n UNION ALL SELECT n + 1 FROM t WHERE n < 5000) SELECT n FROM t",
                 "(cut the result|Recursive query aborted)"),
                ("SELECT 1, REPEAT('x', 2000000000)", "cut the result"),
                ("SELECT n, (SELECT 1 FROM a y WHERE y.n < x.n - 50) FROM a x", "more than 1 row"),
                (ENDLESS.replace("v.n", "NULL"), "the key of row 1 is NULL")]:
            with self.subTest(why):
                self.check(expected, shell("exec tail -f /dev/null"))
                self.fails("expected: .*" + why)
        self.assertEqual(self.rows("SELECT COUNT(*) FROM a"), [(100,)])

    def test_a_select_that_is_killed_half_way(self):
        self.hundred_rows()
        self.check([[1]], ENDLESS)
        for what in "QUERY", "CONNECTION":
            process = self.begin("reconcile", "--json")
            session = self.until(lambda: self.sessions("command = 'Query' AND info LIKE 'SELECT % v.n,%'"))[0][0]
            self.sql(f"KILL {what} {session}")
            self.assertRegex(json.loads(self.finish(process, 1))["error"], r"^found: .*error \d+")
            self.until(lambda: not self.sessions("TRUE"))

    def test_the_timeout_ends_both_kinds_of_side(self):
        self.check("SELECT SLEEP(600)", shell("exec tail -f /dev/null >/dev/null"), timeout="1s")
        self.fails("no end within 1s")
        self.until(lambda: not self.sessions("TRUE"))

    def test_a_select_may_be_silent_beyond_the_read_timeout(self):
        self.config["mysql"]["read_timeout"] = "2s"
        self.compare("SELECT SLEEP(2.2)", [[0]], {})

    def test_no_room_on_the_disk(self):
        def limit():
            resource.setrlimit(resource.RLIMIT_FSIZE, (100000, 100000))

        self.hundred_rows()
        self.check(ENDLESS, [])
        self.fails("expected: cannot write a temporary file.*spill_directory", preexec_fn=limit)
        self.check([[n] for n in range(4000)], [])  # the list fits, its findings do not
        self.fails("(?<!expected: )cannot write a temporary file", preexec_fn=limit)
        self.spill.rmdir()
        self.fails("cannot create a temporary file")

    def test_kill_9_leaves_no_file_no_command_and_no_lock(self):
        process, command = self.start_waiting_run(fail="program.dumpable=1")
        self.assertIn(self.spill, [fd.resolve().parent for fd in Path(f"/proc/{process.pid}/fd").iterdir()])
        process.kill()
        self.until(lambda: not is_running(command))
        self.assertEqual(list(self.spill.iterdir()), [])
        self.check([[1]], [[1]])
        self.until(lambda: self.begin("reconcile").communicate(timeout=SOON_S)[0])
        self.assertEqual(self.runs("outcome"), [(1,)])

    def test_one_run_at_a_time_and_a_signal_stops_that_run(self):
        process, command = self.start_waiting_run()
        self.reconcile(status=1)
        self.assertIn("another process is running this check", self.stderr)
        self.assertEqual(self.reconcile("--due", status=0), "")
        self.compare([], [], {}, name="other")
        process.terminate()
        self.finish(process, 3)
        self.assertFalse(is_running(command))
        self.assertEqual(self.runs("name, error"), [("other", ""), ("points", "a signal stopped the run")])

    @quick
    def test_a_run_that_lost_its_lock_fails(self):
        process, _ = self.start_waiting_run()
        self.sql(f"KILL {max(self.sessions('TRUE'))[0]}")
        self.finish(process, 1)
        self.assertIn("lock was lost", self.runs("error")[0][0])

    def test_another_server_has_its_own_password(self):
        server = {"name": "archive", "mysql": self.account("SELECT")}
        self.config["reconcile"]["servers"] = [server]
        self.compare(shell(f"env >seen; echo '[\"{server['mysql']['user']}@127.0.0.1\"]'"),
                     {"sql": "SELECT CURRENT_USER()", "server": "archive"}, {})
        shown = (self.folder / "seen").read_text() + self.finish(self.begin("--show-config"), 0)
        self.assertNotRegex(shown, "Tr0ub4dor|RELMQ_MYSQL_PASSWORD")
        (self.folder / "password").unlink()
        self.finish(self.begin("--check-config"), 0)
        self.fails("found: archive: mysql.password_file")
        server["mysql"] = self.server
        self.assertTrue(ENV["RELMQ_MYSQL_PASSWORD"])
        self.fails("found: .*using password: NO")
