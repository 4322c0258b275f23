"""A queue's time_zone: a DATETIME gets local time, and a TIMESTAMP keeps its instant."""

import json

from tests.integration.interceptor import Recorder
from tests.rig import gate

from .shop import KINDS, Shop

STORE = "INSERT INTO times (n, local, instant) VALUES (:payload.n, :payload.at, :payload.at)"
NOON = "2027-05-06T12:00:00.25Z"
NOON_S = "1809604800.25"


class TimeZone(Shop):
    servers = ("mysql",)

    def prepare(self):
        super().prepare()
        self.set_global("time_zone", "+08:00")
        self.sql("CREATE TABLE times (n INT, local DATETIME(2), instant TIMESTAMP(2) NULL, day DATE, doc JSON)")

    def run_with(self, *values, parked=0):
        """Handles a message for each value of `at`."""
        self.sql("DELETE FROM times; DELETE FROM message_inbox; DELETE FROM message_parked")
        for n, at in enumerate(values):
            self.sql("INSERT INTO message_outbox (routing_key, payload) VALUES ('q', %s)",
                     json.dumps({"n": n, "at": at}))

        process = self.start("relmq", "run")
        self.until_done(len(values) - parked)
        self.until_count("SELECT COUNT(*) FROM message_parked", parked)
        self.stop(process)

    def column(self, expression):
        return self.sql(f"SELECT {expression} FROM times ORDER BY n").splitlines()

    @gate
    def test_a_time_keeps_its_instant_however_it_is_written(self):
        self.assertNotIn("time zone", self.use(STORE, time_zone="server"))
        self.run_with(NOON, "2027-05-06T07:00:00.25-05:00", "2027-05-06 20:00:00.25")

        self.assertEqual(self.column("CAST(local AS CHAR)"), ["2027-05-06 20:00:00.25"] * 3)
        self.assertEqual(self.column("UNIX_TIMESTAMP(instant)"), [NOON_S] * 3)

    def test_a_named_type_is_local_time_too(self):
        self.use("SET @at = :payload.at::epoch_ms",
                 "INSERT INTO times (n, local, instant, doc) VALUES (1, @at, :payload.at::epoch_ms, JSON_ARRAY(@at))",
                 time_zone="-03:30")
        self.run_with(1809604800250)

        self.assertEqual(self.column("CAST(local AS CHAR)"), ["2027-05-06 08:30:00.25"])
        self.assertEqual(self.column("UNIX_TIMESTAMP(instant)"), [NOON_S])
        self.assertEqual(json.loads(self.column("doc")[0]), ["2027-05-06 08:30:00.250"])

    def test_a_time_beyond_the_range_of_a_timestamp_is_converted(self):
        self.use("INSERT INTO times (n, local) VALUES (:payload.n, :payload.at)", time_zone="server")
        self.run_with("1960-02-29T20:00:00Z", "9000-12-31T20:00:00Z")
        self.assertEqual(self.column("CAST(local AS CHAR)"), ["1960-03-01 04:00:00.00", "9001-01-01 04:00:00.00"])

    def new_zone(self, summer_from_s, summer_until_s):
        """The zone is an hour ahead of UTC, and two in its one summer."""
        zone = self.number("INSERT INTO mysql.time_zone (Use_leap_seconds) VALUES ('N'); SELECT LAST_INSERT_ID()")
        for table in "time_zone", "time_zone_name", "time_zone_transition", "time_zone_transition_type":
            self.addCleanup(self.sql, f"DELETE FROM mysql.{table} WHERE Time_zone_id = {zone}")
        self.sql(f"INSERT INTO mysql.time_zone_name VALUES ('Test/{self.name}', {zone});"
                 f"INSERT INTO mysql.time_zone_transition_type VALUES ({zone}, 0, 3600, 0, 'W'),"
                 f" ({zone}, 1, 7200, 1, 'S');"
                 f"INSERT INTO mysql.time_zone_transition VALUES ({zone}, {summer_from_s}, 1),"
                 f" ({zone}, {summer_until_s}, 0)")
        return f"Test/{self.name}"

    def test_the_inbox_has_the_right_time_in_the_repeated_hour(self):
        zone = self.new_zone(1000, self.number("SELECT UNIX_TIMESTAMP()") - 600)
        self.sql("CREATE PROCEDURE nothing() DO 0")

        for statement in "DO 0", "INSERT INTO stops VALUES (1)", "CALL nothing()":
            for batch_max in 1, 10:
                self.assertNotIn("WARN", self.use(statement, time_zone=zone, batch_max=batch_max, workers=1))
                self.run_with(*range(5))
                self.assertLess(self.number("SELECT MAX(UNIX_TIMESTAMP() - FLOOR(UNIX_TIMESTAMP(processed_at)))"
                                            " FROM message_inbox"), 600, (statement, batch_max))

    def test_a_reminder_across_a_change_of_the_clocks(self):
        now_s = self.number("SELECT UNIX_TIMESTAMP()")
        zone = self.new_zone(now_s + 1800, now_s + 200 * 86400)
        remind = " INTO message_outbox (routing_key, payload, next_retry_at) VALUES ('q', '', NOW(6) + INTERVAL 2 HOUR)"
        self.assertIn("sets next_retry_at in a zone with summer time", self.use("INSERT" + remind, time_zone=zone))
        self.assertIn("summer time", self.call("relmq-consumer", status=2))
        self.assertNotIn("summer time", self.use("INSERT" + remind, time_zone="+01:00"))

        is_mariadb = "MariaDB" in self.sql("SELECT VERSION()")
        insert = "SET STATEMENT time_zone = '+00:00' FOR INSERT" if is_mariadb else \
            "INSERT /*+ SET_VAR(time_zone = '+00:00') */"
        self.assertNotIn("summer time", self.use(insert + remind, time_zone=zone))
        self.run_with(0)
        due_s = self.number("SELECT FLOOR(UNIX_TIMESTAMP(next_retry_at)) FROM message_outbox")
        self.assertAlmostEqual(due_s, now_s + 7200, delta=600)

    def test_a_named_zone_has_summer_time(self):
        self.use(STORE, time_zone=self.new_zone(1806537600, 1822348800))  # April to October 2027
        self.run_with("2027-02-06T12:00:00Z", NOON)
        self.assertEqual(self.column("CAST(local AS CHAR)"), ["2027-02-06 13:00:00.00", "2027-05-06 14:00:00.25"])
        self.assertEqual(self.column("UNIX_TIMESTAMP(instant)"), ["1801915200.00", NOON_S])

    def test_a_date_is_a_midnight_as_written(self):
        self.use("INSERT INTO times (n, day) VALUES (:payload.n, :payload.at)", time_zone="server")
        self.run_with("2027-05-06", "2027-05-06T00:00:00+08:00", "2027-05-06T00:00:00Z", "2027-05-05T16:00:00Z",
                      parked=1)
        self.assertEqual(self.column("day"), ["2027-05-06"] * 3)

        self.use("INSERT INTO times (n, day) VALUES (:payload.n, DATE(:payload.at))", time_zone="server")
        self.run_with("2027-05-05T16:00:00Z")
        self.assertEqual(self.column("day"), ["2027-05-06"])

    def test_a_date_is_found_by_the_value_that_has_stored_it(self):
        self.use("INSERT INTO times (day) VALUES (:payload.at)",
                 "UPDATE times SET n = :payload.n WHERE day = :payload.at", time_zone="server")
        self.run_with("2027-05-06T00:00:00Z", "2027-05-07T00:00:00+08:00", "2027-05-08")
        self.assertEqual(self.column("n"), ["0", "1", "2"])

    def test_the_first_and_the_last_day_stay_as_they_are(self):
        for zone in "+08:00", "-05:00":
            self.use("INSERT INTO times (n, local) VALUES (:payload.n, :payload.at)", time_zone=zone)
            self.run_with("0001-01-01T00:00:00Z", "9999-12-31T23:59:59Z")
            self.assertEqual(self.column("CAST(local AS CHAR)"), ["0001-01-01 00:00:00.00", "9999-12-31 23:59:59.00"])

    def test_a_time_that_would_be_converted_twice_is_refused(self):
        convert = "INSERT INTO times (instant) SELECT CONVERT_TZ({}, '+00:00', @@time_zone)"
        for statements in (["SET @at = :payload.at::datetime", convert.format("@at")],
                           [convert.format("m.at") + " FROM (SELECT :payload.at::datetime AS at) m"]):
            self.assertIn("convert it twice", self.use(*statements, time_zone="server"))
            self.assertIn("convert it twice", self.call("relmq-consumer", status=2))
            self.assertNotIn("convert it twice", self.use(*statements, time_zone="UTC"))

        back = "INSERT INTO times (local) SELECT CONVERT_TZ(@at, @@session.time_zone, '+00:00')"
        for statements in (["SET @at = :payload.at::datetime", back],
                           ["SET @at = UTC_TIMESTAMP()", convert.format("@at")]):
            self.assertNotIn("convert it twice", self.use(*statements, time_zone="server"))

        for argument in ":payload.at::datetime", "UTC_TIMESTAMP()":
            self.assertNotIn("convert it twice", self.use(convert.format(argument), time_zone="server"))

    def test_a_comparison_finds_the_instant(self):
        self.sql(f"CREATE TABLE due (at TIMESTAMP(2) PRIMARY KEY); INSERT INTO due VALUES (FROM_UNIXTIME({NOON_S}))")
        self.use("INSERT INTO times (n) SELECT :payload.n FROM due WHERE at = :payload.at", time_zone="server")
        self.run_with("2027-05-06T20:00:00.25Z", NOON)
        self.assertEqual(self.column("n"), ["1"])

    def test_a_handler_that_converts_by_itself_stays_right(self):
        convert = "INSERT INTO times (instant) VALUES (CONVERT_TZ(:payload.at::datetime, '+00:00', @@time_zone))"
        for statements, zone in (("SET time_zone = '+08:00'", convert), "+01:00"), ((convert,), "server"):
            self.use(*statements, time_zone=zone)
            self.run_with(NOON)
            self.assertEqual(self.column("UNIX_TIMESTAMP(instant)"), [NOON_S])

    def test_a_reminder_is_due_at_its_instant(self):
        self.use("INSERT INTO message_outbox (routing_key, payload, next_retry_at, status)"
                 " VALUES ('q', '', :payload.at, 4)", time_zone="server")
        self.run_with("2037-05-06T12:00:00+02:00")
        self.assertEqual(self.number("SELECT FLOOR(UNIX_TIMESTAMP(next_retry_at)) FROM message_outbox"), 2125216800)

    def test_a_set_is_refused_in_a_queue_in_utc(self):
        for each in "time_zone = '+08:00'", "@a = 1, SESSION time_zone = 'SYSTEM'", "@@session.time_zone := '+08:00'":
            for said in (self.use("SET " + each, "DO 0", time_zone="UTC"), self.call("relmq-consumer", status=2),
                         self.call("relmq", "try", "q", "{}", status=2)):
                self.assertRegex(said, 'queue q: statement 1: it sets time_zone.* the key "time_zone"')
        for each in "@time_zone = @@time_zone", "time_zone = '+00:00'":
            self.assertNotIn("it sets", self.use("SET " + each, time_zone="UTC"))

    def test_a_queue_must_choose_if_the_server_is_not_in_utc(self):
        for kind in KINDS:
            for said in self.use("DO 0", kind=kind), self.call("relmq-consumer", status=2):
                self.assertRegex(said, r'queue q: the server.s time zone \+08:00 .*"server".*"UTC"')

        self.use("INSERT INTO times (n) VALUES (TIMESTAMPDIFF(HOUR, UTC_TIMESTAMP(), NOW()))", time_zone="UTC")
        self.run_with(NOON)
        self.assertEqual(self.column("n"), ["0"])

    def test_a_queue_with_concurrency_does_not_keep_another_from_being_checked(self):
        """Its worker may be the first that has a session."""
        calls = {"queue": "calls", "concurrency": 2, "handler": {"kind": "exec", "command": ["cat"]}}
        self.set_global("sql_mode", "ANSI_QUOTES")
        for keys, refusal in ({}, "is not UTC"), ({"time_zone": "UTC"}, "something else"):
            self.use('DO "a"', workers=1, **keys)
            self.configure(consumer={"queues": [*self.config["consumer"]["queues"], calls]})
            self.call("relmq", "setup")
            for _ in range(10):
                self.assertIn(refusal, self.call("relmq-consumer", status=2))

    def test_a_time_of_the_repeated_hour_gets_its_instant_or_is_parked(self):
        back_s = 1824944400  # 2027-10-31T01:00:00Z
        keys = {"time_zone": self.new_zone(1806537600, back_s), "max_attempts": 1}
        times = [f"2027-10-{day_and_hour}:30:00Z" for day_and_hour in ("30T23", "31T00", "31T01", "31T02")]
        wrong = f"SELECT COUNT(*) FROM times WHERE NOT UNIX_TIMESTAMP(instant) <=> {back_s} - 5400 + 3600 * n"
        is_mariadb = "MariaDB" in self.sql("SELECT VERSION()")
        store = " INTO times (n, instant) VALUES (:payload.n, :payload.at::datetime)"
        in_utc = "SET STATEMENT time_zone = '+00:00' FOR INSERT" if is_mariadb else \
            "INSERT /*+ SET_VAR(time_zone = '+00:00') */"
        by_variable = "SET @at = :payload.at::datetime", "INSERT INTO times (n, instant) VALUES (:payload.n, @at)"

        for statements, parked in ((STORE,), int(is_mariadb)), ((in_utc + store,), 0), (by_variable, 1):
            self.use(*statements, **keys)
            self.run_with(*times, parked=parked)
            self.assertEqual(self.number(wrong), 0, statements)
        self.assertIn("repeated hour", self.call("relmq", "parked", "list", "--json"))

        self.use("INSERT INTO times (n, local) VALUES (:payload.n, :payload.at)", **keys)
        self.run_with(*times)
        self.assertEqual(self.column("HOUR(local)"), ["1", "2", "2", "3"])

        self.sql(f"CREATE TABLE due (at TIMESTAMP); INSERT INTO due VALUES (FROM_UNIXTIME({back_s} + 1800))")
        self.use("INSERT INTO times (n) SELECT :payload.n FROM due WHERE at <= :payload.at", **keys)
        self.run_with(*times, parked=2)
        self.assertEqual(self.column("n"), ["3"])

    def test_a_zone_that_the_server_lacks_stops_the_start(self):
        self.assertIn('knows no zone "Mars/Tharsis"', self.use(STORE, time_zone="Mars/Tharsis"))
        self.assertIn('knows no zone "Mars/Tharsis"', self.call("relmq-consumer", status=2))

    def test_each_kind_of_handler_gets_the_zone_and_the_next_queue_does_not(self):
        now = "INSERT INTO times (n, local) VALUES (:payload.n, '2000-01-01' + INTERVAL" \
              " TIMESTAMPDIFF(HOUR, UTC_TIMESTAMP(), NOW()) HOUR)"
        for kind in KINDS:
            self.use(now, kind=kind, workers=1, time_zone="server")
            self.sql("DELETE FROM times; DELETE FROM message_inbox")
            local, = self.config["consumer"]["queues"]
            self.configure(consumer={"queues": [local, local | {"queue": "utc", "time_zone": "UTC"}]})
            self.call("relmq", "setup")

            process = self.start("relmq", "run")
            for n in range(4):
                self.sql("INSERT INTO message_outbox (routing_key, payload) VALUES (%s, %s)",
                         ("q", "utc")[n % 2], self.body(n))
                self.until_done(n + 1)
            self.stop(process)
            self.assertEqual(self.column("HOUR(local)"), ["8", "0", "8", "0"], kind)
            self.assertNotIn("changes its session", process.log())

    def test_a_retry_waits_for_its_delay_and_not_for_the_offset(self):
        self.use("INSERT INTO stops VALUES (IF(:attempt < 3, 'no number', 1))", time_zone="server", tiers=["100ms"],
                 on_error="attempt")
        self.run_with(NOON)
        self.assertLess(self.number("SELECT ABS(TIMESTAMPDIFF(MINUTE, processed_at, NOW())) FROM message_inbox"), 10)

    def test_a_backlog_needs_no_set_for_each_message(self):
        self.use("DO :payload.n", workers=1, time_zone="server", batch_max=1)
        self.write(*range(200))
        self.relay()

        proxy = self.enterContext(Recorder(self.config["mysql"]["port"]))
        self.start("relmq-consumer", config={"mysql": {"port": proxy.port}})
        self.until_done(200)
        self.assertLess(len(proxy.positions("SET time_zone")), 50)
