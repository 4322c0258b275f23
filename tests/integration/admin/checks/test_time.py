"""The frozen clock, time zones, and which checks are due. The server knows only the zones that a test gives it."""

from datetime import datetime

from .checks import Checks, shell


def seconds(time):
    return int(datetime.fromisoformat(time).timestamp())


class Time(Checks):
    def setUp(self):
        super().setUp()
        self.config["mysql"] = self.account("ALL")
        self.addCleanup(self.database.sql, "SET GLOBAL init_connect = ''")

    def set_clock(self, time):
        """Sets the server's clock for the sessions of this test's account."""
        self.database.sql(f"SET GLOBAL init_connect = \"SET timestamp ="
                          f" IF(USER() LIKE '{self.config['mysql']['user']}@%', {seconds(time)}, 0)\"")

    def orders(self, *times):
        self.sql("CREATE TABLE a (id INT, placed_at TIMESTAMP NULL); INSERT INTO a VALUES "
                 + ",".join(f"({n}, FROM_UNIXTIME({seconds(time)}))" for n, time in enumerate(times)))
        return "SELECT id, placed_at FROM a WHERE placed_at >= CURDATE() - INTERVAL 1 DAY AND placed_at < CURDATE()"

    def test_a_run_at_0230_in_shanghai_compares_the_days_that_its_author_meant(self):
        self.assertEqual(self.rows("SELECT CONVERT_TZ(NOW(), '+00:00', 'Asia/Shanghai')"), [(None,)])
        self.set_clock("2026-03-02T02:30+08:00")  # still 1 March in UTC
        yesterday = self.orders("2026-02-28T23:59:59+08:00", "2026-03-01T00:00+08:00", "2026-03-01T23:59:59+08:00",
                                "2026-03-02T00:00+08:00")
        told = shell('echo "$RELMQ_NOW $RELMQ_TODAY $RELMQ_TIME_ZONE $(date +%z) $RELMQ_CHECK" >told$RELMQ_LOOK')
        for zone in "Asia/Shanghai", "+08:00":
            result = self.compare(yesterday, told, {"missing": 2}, time_zone=zone)
            self.assertEqual([finding["expected"] for finding in result["findings"]],
                             ["2026-03-01 00:00:00", "2026-03-01 23:59:59"])
            self.assertEqual([file.read_text() for file in self.folder.glob("told?")],
                             [f"2026-03-02T02:30:00+08:00 2026-03-02 {zone} +0800 points\n"] * 2)
        self.assertEqual(self.runs("started_at")[0], (datetime(2026, 3, 1, 18, 30),))

    def test_the_clock_stands_still_for_both_sides_and_both_looks(self):
        self.compare("SELECT NOW(6), 1", shell(r'echo "[\"$RELMQ_NOW\", 2]"'), {"different": 1}, time_zone="-03:30")

    def test_one_instant_in_two_zones_is_equal(self):
        self.set_clock("2026-07-01T12:00Z")
        self.orders("2026-01-01T10:00Z")
        for expected in "SELECT * FROM a", "SELECT 0, TIMESTAMP '2026-01-01 11:00:00.000'":
            self.compare(expected, [[0, "2026-01-01T18:00:00+08:00"]], {}, time_zone="Europe/Berlin")
            self.compare(expected, [[0, "2026-01-01T11:00:00Z"]], {"different": 1}, time_zone="Europe/Berlin")

    def test_a_day_of_23_hours(self):
        self.set_clock("2026-03-30T02:30+02:00")
        yesterday = self.orders("2026-03-28T23:30+01:00", "2026-03-29T00:00+01:00")
        found = [[1, "2026-03-28T23:00:00Z"]]
        self.compare(yesterday, found, {"missing": 1}, time_zone="Europe/Berlin")
        self.assertIn("load its time zone tables", self.stderr)
        for table in "time_zone", "time_zone_name", "time_zone_transition_type", "time_zone_transition":
            self.addCleanup(self.database.sql, f"DELETE FROM mysql.{table} WHERE time_zone_id = 900")
        self.database.sql(f"""USE mysql; REPLACE time_zone VALUES (900, 'N');
            REPLACE time_zone_name VALUES ('Europe/Vienna', 900);
            REPLACE time_zone_transition_type VALUES (900, 0, 3600, 0, 'CET'), (900, 1, 7200, 1, 'CEST');
            REPLACE time_zone_transition VALUES (900, {seconds("2026-03-29T01:00Z")}, 1)""")
        self.compare(yesterday, found, {}, time_zone="Europe/Vienna")
        self.assertEqual(self.stderr, "")

    def test_a_check_is_due_once_in_each_period(self):
        for time, every, found, status, runs in [
                ("02T02:30:09", "0s", [], 0, 0),
                ("02T02:30:09", "1d", [], 0, 1),
                ("02T23:59:59", "1d", [], 0, 1),
                ("03T02:30:01", "1d", b"?", 1, 2),  # the timer comes a little earlier than yesterday
                ("03T02:35:00", "1d", [[1]], 1, 3),  # the failed run did not count
                ("03T02:40:00", "1d", [[1]], 0, 3),
                ("08T23:59:59", "7d", [], 0, 3),
                ("09T00:00:00", "7d", [], 0, 4)]:  # a Monday
            self.set_clock(f"2026-03-{time}+08:00")
            self.check([], found, every=every, time_zone="Asia/Shanghai")
            self.reconcile("--due", status=status)
            self.assertEqual(len(self.runs("id")), runs, time)

    def test_a_scheduled_run_prints_no_key(self):
        self.check([["anna@example.com"]], [], every="1h")
        said = self.reconcile("--due", status=1)
        self.assertIn("1 missing", said)
        self.assertNotIn("anna", said)
        self.assertIn("anna", self.reconcile(status=1))

    def test_an_hourly_check_is_due_in_the_repeated_hour(self):
        self.check([], [], every="1h", time_zone="Europe/Berlin")
        for offset in "+02:00", "+01:00":
            self.set_clock("2026-10-25T02:00" + offset)
            self.assertIn("no findings", self.reconcile("--due", status=0))
