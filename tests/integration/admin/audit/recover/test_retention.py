"""A queue's own retention counts, whichever service's configuration a command runs with."""

from tests.rig import stack

from .shop import HANDLER, Shop

DAYS_AGO = "NOW() - INTERVAL %d DAY"
OF_0_4_0 = "UPDATE relmq_layout SET inbox_retention_ms = NULL, forgotten_until = NULL"


class Retention(Shop):
    def keep(self, retention, queue="orders", **keys):
        """Takes the configuration of a service with this queue."""
        self.configure(consumer={"inbox_retention": retention, "parking_age": "0s"})
        self.use(queue, **keys)

    def consume(self, retention, queue="orders", **keys):
        self.keep(retention, queue, **keys)
        self.consume_until(f"relmq_layout WHERE queue = '{queue}' AND inbox IS NOT NULL", 1)

    def were_sent(self, days, exchange=""):
        """One row of each age, which no table knows."""
        self.write(days)
        self.sql(f"UPDATE message_outbox SET status = 1, exchange = '{exchange}',"
                 " created_at = NOW() - INTERVAL SUBSTRING(msg_id, 2) DAY")

    def resent(self, *arguments):
        return [line for line in self.relmq("resend", *arguments).splitlines() if line.startswith("m")]

    def add_consumer(self, report):
        self.sql("INSERT INTO relmq_consumer"
                 f" SET id = UUID(), queue = 'orders', report = '{report}', reported_at = NOW(), expires_at = NOW()")

    def test_another_service_keeps_ids_for_less_or_more_time(self):
        self.consume("4d")
        self.were_sent([1, 2, 5])
        for retention in "30d", "1d", "0s":
            self.keep(retention, "shop")
            self.assertEqual(self.resent(), ["m1", "m2"])
            self.assertEqual(self.resent("--all", "--since", "1h"), ["m1", "m2"])
        self.assertIn("1 are left alone: the inbox may have forgotten", self.relmq("resend"))
        self.keep("30d", "shop")
        self.assertIn("ids are forgotten after 4d", self.relmq("trace", "nobody", status=1))

    def test_a_shorter_retention_of_the_past_counts(self):
        self.consume("2d")
        self.consume("30d")
        self.assertEqual(self.number("SELECT inbox_retention_ms DIV 86400000 FROM relmq_layout"), 30)
        self.were_sent([1, 3])
        self.assertEqual(self.resent(), ["m1"])

    def test_a_copy_through_an_exchange_must_be_young_enough_for_every_queue(self):
        self.consume("1d", "mails", bindings=[{"exchange": "other", "routing_key": "#"}])
        self.consume("4d", "billing", bindings=[{"exchange": "events", "routing_key": "#"}])
        self.consume("30d", bindings=[{"exchange": "events", "routing_key": "#"}])
        self.were_sent([1, 3, 5], "events")
        self.assertEqual(self.resent("--exchange", "events", "--queue", "orders"), ["m1", "m3", "m5"])
        self.assertEqual(self.resent("--all", "--since", "1h"), ["m1", "m3"])
        self.consume("2d", "bound-by-hand")
        self.assertEqual(self.resent("--all", "--since", "1h"), ["m1"])

    def test_beside_an_older_consumer_only_the_inbox_is_trusted(self):
        self.consume("30d")
        self.keep("30d", "shop")
        self.were_sent([1, 3])
        self.sql("UPDATE relmq_layout SET finished_at = NOW()")
        self.add_consumer("{}")  # as 0.2.0 to 0.4.0 begin
        self.assertIn("2 are left alone: no retention is recorded (consumer.inbox_retention of queue orders)",
                      self.relmq("resend", "--yes", status=1))
        self.assertEqual(self.count("message_outbox WHERE status = 0"), 0)
        self.sql(f"INSERT INTO message_inbox SET consumer = 'orders', msg_id = 'oldest', processed_at = {DAYS_AGO % 2}")
        self.assertEqual(self.resent(), ["m1"])
        self.sql("DELETE FROM relmq_consumer")
        self.assertEqual(self.resent(), ["m1", "m3"])
        self.sql("UPDATE relmq_layout SET retention_at = NOW() - INTERVAL 1 HOUR")  # it has finished messages since
        self.assertEqual(self.resent(), ["m1"])
        self.sql(OF_0_4_0)
        self.assertEqual(self.resent(), ["m1"])
        self.keep("30d")
        self.assertEqual(self.resent(), ["m1", "m3"])
        self.consume("30d")  # the first record cannot vouch for the time before the oldest id
        self.assertEqual(self.resent(), ["m1"])

    def test_a_consumer_that_has_not_reported_yet_is_not_taken_for_an_older_one(self):
        self.sql("CREATE TABLE first_reports (report TEXT)")
        self.sql("CREATE TRIGGER note_first AFTER INSERT ON relmq_consumer FOR EACH ROW"
                 " INSERT INTO first_reports VALUES (NEW.report)")
        self.consume("30d")
        self.until(lambda: self.count("first_reports") > 0)
        self.sql(f"INSERT INTO message_inbox SET consumer = 'orders', msg_id = 'oldest', processed_at = {DAYS_AGO % 2}")
        self.add_consumer(self.sql("SELECT report FROM first_reports LIMIT 1"))

        self.consume("30d")
        self.were_sent([1, 3])
        self.assertEqual(self.resent(), ["m1", "m3"])

    def finish_after_an_hour(self, finished_at):
        """The consumer finishes a message before it records its retention again, as it may after an outage of the
        database. Returns what a resend then takes of the rows of one and three days."""
        self.keep("30d")
        consumer = self.start("relmq-consumer", fail="agreement.round_ms=3600000")
        self.until_logged(consumer, "consuming")
        self.sql(f"INSERT INTO message_inbox SET consumer = 'orders', msg_id = 'oldest', processed_at = {DAYS_AGO % 2}")
        self.sql(f"UPDATE relmq_layout SET retention_at = NOW() - INTERVAL 1 HOUR, finished_at = {finished_at}")
        self.send([100])
        self.until_count("relmq_layout WHERE finished_at > NOW() - INTERVAL 10 MINUTE", 1)
        self.stop(consumer)

        self.consume("30d")
        self.sql("DELETE FROM message_outbox")
        self.were_sent([1, 3])
        return self.resent()

    def test_a_consumer_is_not_taken_for_an_older_one_after_an_outage(self):
        self.assertEqual(self.finish_after_an_hour("NOW() - INTERVAL 1 HOUR"), ["m1", "m3"])

    def test_a_consumer_is_not_taken_for_an_older_one_at_its_first_message(self):
        self.assertEqual(self.finish_after_an_hour("NULL"), ["m1", "m3"])

    def test_a_consumer_does_not_hide_that_an_older_one_has_worked_in_its_absence(self):
        self.assertEqual(self.finish_after_an_hour("NOW() - INTERVAL 59 MINUTE"), ["m1"])

    def rename(self):
        """The inbox's oldest id is younger than m3, and only the old queue's row tells that m5 is too old."""
        self.consume("4d")
        self.sql(f"INSERT INTO message_inbox SET consumer = 'orders', msg_id = 'oldest', processed_at = {DAYS_AGO % 2}")
        self.were_sent([1, 3, 5])
        self.keep("30d", "orders2", name="orders")
        self.relmq("queue", "retire", "orders", "--to", "orders2", "--yes")
        self.consume("30d", "orders2", name="orders")
        self.assertEqual(self.resent(), ["m1", "m3"])

    def test_a_renamed_queue_remembers_as_much_as_before(self):
        self.rename()

    def test_a_renamed_queue_without_a_broker_remembers_as_much_as_before(self):
        self.sql("DELETE FROM relmq_layout; DELETE FROM relmq_broker")
        self.without_broker()
        self.rename()

    def test_a_queue_that_an_unknown_consumer_may_have_had_inherits_no_retention(self):
        self.consume("4d")
        self.keep("4d", "orders2", name="orders")
        self.sql("DELETE FROM relmq_layout WHERE queue = 'orders2'")  # as releases before 0.4.0 leave a queue
        self.relmq("setup")
        self.assertEqual(self.sql("SELECT inbox, inbox_retention_ms IS NULL FROM relmq_layout WHERE queue = 'orders2'"),
                         "orders 1")

    def test_a_queue_purges_no_id_that_another_with_its_name_still_needs(self):
        self.consume("4d", name="shared")
        self.sql("INSERT INTO message_inbox (consumer, msg_id, processed_at)"
                 f" VALUES ('shared', 'a', {DAYS_AGO % 5}), ('shared', 'b', {DAYS_AGO % 3})")
        self.configure(consumer={"queues": [{"queue": "mails", "name": "shared", "handler": HANDLER}]})
        self.relmq("setup", "--share-name")
        self.keep("1d", "mails", name="shared")
        self.consume_until("message_inbox WHERE msg_id = 'a'", 0)
        self.assertEqual(self.sql("SELECT msg_id FROM message_inbox"), "b")

    def keeps_the_recorded_retention(self):
        """Returns the consumer, whose own retention would purge b, which `relmq resend` expects in the inbox."""
        self.sql("INSERT INTO message_inbox (consumer, msg_id, processed_at)"
                 f" VALUES ('orders', 'a', {DAYS_AGO % 5}), ('orders', 'b', {DAYS_AGO % 3})")
        consumer = self.start("relmq-consumer")
        self.until_count("message_inbox WHERE msg_id = 'a'", 0)
        self.assertEqual(self.sql("SELECT msg_id FROM message_inbox"), "b")
        return consumer

    def test_a_consumer_that_may_not_record_its_retention_keeps_the_recorded_one(self):
        self.consume("4d")
        self.keep("1d")
        self.sql("CREATE TRIGGER refuse BEFORE UPDATE ON relmq_layout FOR EACH ROW SET @missing = no_such_function()")
        self.keeps_the_recorded_retention()

    def test_a_consumer_keeps_the_recorded_retention_until_it_has_recorded_its_own(self):
        self.consume("4d")
        self.keep("1d")
        self.sql("CREATE TRIGGER conflict BEFORE UPDATE ON relmq_layout FOR EACH ROW"
                 " IF NEW.inbox_retention_ms <> OLD.inbox_retention_ms"
                 " THEN SIGNAL SQLSTATE '40001' SET MYSQL_ERRNO = 1205; END IF")
        consumer = self.keeps_the_recorded_retention()
        self.stop(consumer)
        self.sql("DROP TRIGGER conflict")
        self.consume_until("message_inbox", 0)

    def test_ids_that_are_purged_under_an_earlier_name_count_as_forgotten_for_that_queue(self):
        self.consume("30d", "mails")
        self.consume("30d", name="before")
        self.store_new_name("orders", "after")
        self.consume("30d", name="after")
        self.were_sent([1, 3])
        self.sql(f"INSERT INTO message_inbox SET consumer = 'before', msg_id = 'm3', processed_at = {DAYS_AGO % 2}")
        purge = "purge", "ids", "before", "--older-than", "1d"
        raised = "SELECT queue FROM relmq_layout WHERE forgotten_until > NOW() - INTERVAL 20 DAY"
        self.assertIn("give each queue that had this name", self.relmq(*purge))
        self.refused("no queue order: check --queue", *purge, "--queue", "order", "--yes")
        self.refused("takes no --queue", "purge", "sent", "--older-than", "1d", "--queue", "orders")
        self.assertIn("`relmq resend` leaves alone", self.relmq(*purge, "--queue", "orders"))
        self.assertEqual(self.sql(raised), "")
        self.assertIn("deleted 1 row(s)", self.relmq(*purge, "--queue", "orders", "--yes"))
        self.assertEqual(self.sql(raised), "orders")
        said = self.relmq("resend", status=(0, 1))
        self.assertIn("m1\n1 of 1 ", said)
        self.assertIn("1 are left alone: the inbox may have forgotten them (`relmq purge ids`, or", said)
        self.assertIn("--queue has no effect: if an earlier purge lacked --queue, `relmq resend` can repeat",
                      self.relmq(*purge, "--queue", "mails", "--yes"))
        self.assertEqual(self.sql(raised), "orders")

    def test_a_purge_of_a_name_that_two_queues_had_counts_for_both(self):
        for queue in "mails", "orders":
            self.consume("30d", queue, name=f"new-{queue}")
        self.sql(f"INSERT INTO message_inbox SET consumer = 'before', msg_id = 'm3', processed_at = {DAYS_AGO % 2}")
        purge = "purge", "ids", "before", "--older-than", "1d", "--yes"
        self.refused("no queue order: check --queue", *purge, "--queue", "order", "--queue", "mails")
        self.relmq(*purge, "--queue", "orders", "--queue", "mails")
        self.assertEqual(self.count("relmq_layout WHERE forgotten_until > NOW() - INTERVAL 20 DAY"), 2)

    def test_a_dry_run_asks_for_no_queue_if_resend_does_not_look_under_the_name(self):
        self.consume("30d", "mails")
        self.consume("30d")
        self.relmq("queue", "retire", "mails", "--yes")
        for name in "mails", "before/relmq-handler":
            self.sql(f"INSERT INTO message_inbox SET consumer = '{name}', msg_id = 'm', processed_at = {DAYS_AGO % 2}")
            self.assertRegex(self.relmq("purge", "ids", name, "--older-than", "1d"), r"\Awould delete 1 row")
        self.refused("leave out --queue", "purge", "ids", "before/relmq-handler", "--older-than", "1d", "--queue",
                     "orders", "--yes")

    def test_a_purge_that_ends_before_its_delete_has_recorded_the_time(self):
        self.consume("30d", name="before")
        self.store_new_name("orders", "after")
        self.consume("30d", name="after")
        self.sql(f"INSERT INTO message_inbox SET consumer = 'before', msg_id = 'm3', processed_at = {DAYS_AGO % 2}")
        self.sql("CREATE TRIGGER kept BEFORE DELETE ON message_inbox FOR EACH ROW "
                 "SIGNAL SQLSTATE '45000' SET MESSAGE_TEXT = 'not now'")
        purge = "purge", "ids", "before", "--older-than", "1d", "--queue", "orders", "--yes"
        self.refused("not now", *purge)
        self.assertEqual(self.count("relmq_layout JOIN message_inbox ON forgotten_until = processed_at"), 1)
        self.sql("DROP TRIGGER kept")
        self.assertIn("deleted 1 row(s)", self.relmq(*purge))

    def test_the_purged_ids_of_a_program_concern_no_queue(self):
        self.consume("30d")
        self.were_sent([1, 3])
        self.sql(f"INSERT INTO message_inbox SET consumer = 'hooks', msg_id = 'h', processed_at = {DAYS_AGO % 2}")
        self.assertEqual(self.relmq("purge", "ids", "hooks", "--older-than", "1d", "--yes").strip(),
                         "deleted 1 row(s) of message_inbox")
        self.assertEqual(self.resent(), ["m1", "m3"])

    def test_a_replay_goes_by_the_queues_retention(self):
        self.consume("2d")
        self.keep("30d")
        self.sql("INSERT INTO message_parked SET queue = 'orders', msg_id = 'a', payload = '', headers = '{}',"
                 " properties = JSON_OBJECT('timestamp', UNIX_TIMESTAMP() - 3 * 86400),"
                 f" published_at = {DAYS_AGO % 3}")
        self.assertIn("stays parked  a\n", self.relmq("parked", "replay", "--from", "table", "--yes", status=1))
        self.sql("UPDATE message_parked SET replay_at = NOW(6)")
        self.start("relmq", "parked", "watch")
        self.until_logged(self.start("relmq-consumer"), "its replay is refused")
        self.until(lambda: "the inbox may have forgotten" in self.relmq("trace", "a"))


class Replays(Shop):
    """A parked message stays if the inbox may have forgotten that a copy of it took effect."""
    consume, keep = Retention.consume, Retention.keep

    def setUp(self):
        super().setUp()

    def park(self, *days):
        for age in days:
            self.sql(f"INSERT INTO message_parked SET queue = 'orders', msg_id = 'm{age}',"
                     f" payload = JSON_OBJECT('n', {age}),"
                     " headers = JSON_OBJECT('x-relmq-exchange', 'events', 'x-relmq-routing-key', 'placed'),"
                     f" properties = JSON_OBJECT('timestamp', UNIX_TIMESTAMP() - {age} * 86400),"
                     f" published_at = {DAYS_AGO % age}")

    def parked(self):
        return self.sql("SELECT msg_id FROM message_parked WHERE replayed_at IS NULL ORDER BY id").split()

    def test_a_message_beyond_the_retention_needs_force(self):
        self.consume("2d")
        self.park(1, 3)
        said = self.relmq("parked", "replay", "--yes", status=1)
        self.assertIn("stays parked  m3\n", said)
        self.assertRegex(said, r"1 message\(s\) stay: the inbox may have forgotten .*--force replays them")
        self.assertEqual(self.parked(), ["m3"])

        self.relmq("parked", "replay", "--yes", "--force")
        self.consume_until("effects", 2)

    def park_in_the_queue(self, hours):
        self.sql("INSERT INTO message_outbox (routing_key, msg_id, payload, created_at)"
                 f" VALUES ('orders', 'old', 'no JSON', NOW() - INTERVAL {hours} HOUR)")
        self.send([1])
        self.consume_until("message_failure WHERE state = 2", 1)

    def test_a_database_that_is_down_needs_force(self):
        self.park_in_the_queue(0)
        down = {"mysql": {"port": self.dead_port}}
        replay = "relmq", "parked", "replay", "--from", "queue"
        self.assertIn("the inbox cannot be asked", self.call(*replay, "--yes", config=down, status=1))
        self.assertIn("1 of 1 ", self.call(*replay, "--yes", "--force", config=down))

    def test_without_a_recorded_retention_nine_tenths_of_the_configured_one_count(self):
        self.keep("10d")
        self.park_in_the_queue(228)
        self.sql(OF_0_4_0)
        self.refused("1 message(s) stay", "parked", "replay", "--yes")

    def test_without_a_recorded_retention_another_services_queue_is_trusted_back_to_its_oldest_id(self):
        self.consume("30d")
        self.keep("30d", "shop")
        self.configure(dlx={"queues": [{"queue": "orders", "tiers": ["1h"]}]})
        self.sql(f"INSERT INTO message_inbox SET consumer = 'orders', msg_id = 'oldest', processed_at = {DAYS_AGO % 2}")
        self.park(1, 3)
        self.sql(OF_0_4_0)
        replay = "parked", "replay", "--queue", "orders", "--yes"
        self.refused("1 message(s) stay because of queue orders: the queue's retention is not recorded", *replay)
        self.assertEqual(self.parked(), ["m3"])
        self.refused("1 message(s) stay because of queue orders", *replay, "--to", "origin")
        self.serve_actions()
        self.assertIn("account of that queue", self.page("/preview?do=replay&all=1&queue=orders"))

        self.keep("30d")  # the configuration of the queue's own service gives the retention
        self.relmq(*replay)
        self.assertEqual(self.parked(), [])

    def replay_as_another_service(self, *arguments):
        """Parks m1 and m3, and returns what their replay says."""
        self.consume("30d", "shop", bindings=[{"exchange": "events", "routing_key": "#"}])
        self.configure(dlx={"queues": [{"queue": "orders", "tiers": ["1h"]}]})
        self.park(1, 3)
        return self.relmq("parked", "replay", "--queue", "orders", "--yes", *arguments, status=(0, 1))

    def test_a_queue_without_a_row_is_trusted_back_to_its_oldest_id(self):
        self.sql("DELETE FROM relmq_layout")
        self.sql(f"INSERT INTO message_inbox SET consumer = 'orders', msg_id = 'oldest', processed_at = {DAYS_AGO % 2}")
        self.assertIn("stay because of queue orders", self.replay_as_another_service("--to", "origin"))
        self.refused("stay because of queue orders", "parked", "replay", "--yes")
        self.assertEqual(self.parked(), ["m3"])

    def test_an_empty_inbox_is_not_trusted_if_a_consumer_before_0_4_0_has_worked(self):
        self.sql("DELETE FROM relmq_layout")
        self.sql("INSERT INTO message_failure SET consumer = 'billing', queue = 'orders', msg_id = 'm1', state = 2")
        self.replay_as_another_service()
        self.assertEqual(self.parked(), ["m1", "m3"])

    def test_a_queue_that_this_database_does_not_know_is_not_in_doubt(self):
        self.sql("DELETE FROM relmq_layout")
        self.replay_as_another_service()
        self.assertEqual(self.parked(), [])

    def test_the_name_of_a_consumer_before_0_4_0_is_taken_from_its_failures(self):
        self.keep("30d", name="billing")
        self.park_in_the_queue(0)
        self.until_count("message_inbox WHERE msg_id = 'm1'", 1)
        self.sql(f"UPDATE message_inbox SET processed_at = {DAYS_AGO % 2} WHERE msg_id = 'm1'")
        self.sql(f"{OF_0_4_0}, retention_at = NULL, inbox = NULL, finished_at = NULL")
        self.replay_as_another_service("--from", "table")
        self.assertEqual(self.parked(), ["m3"])

    def test_a_refusal_names_the_unused_queue_that_causes_it(self):
        self.consume("30d", bindings=[{"exchange": "events", "routing_key": "#"}])
        self.sql("INSERT INTO relmq_layout SET queue = 'unused', inbox = 'unused', changed_at = NOW(),"
                 f" finished_at = {DAYS_AGO % 400}")
        self.park(1)
        self.refused("stay because of queue unused", "parked", "replay", "--to", "origin", "--yes")

    def test_a_long_replay_learns_of_a_shorter_retention(self):
        """The trigger records the retention when m1 has been replayed."""
        self.consume("30d")
        self.park(1, 3)
        self.sql("CREATE TRIGGER shorten AFTER UPDATE ON message_parked FOR EACH ROW"
                 " UPDATE relmq_layout SET inbox_retention_ms = 2 * 86400000")
        self.relmq("parked", "replay", "--yes", "--rate", "1", status=1, fail="replay.facts_ms=0")
        self.assertEqual(self.parked(), ["m3"])

    def test_a_replay_from_the_queue_outlasts_its_database_session(self):
        self.park_in_the_queue(0)
        gate = self.folder / "gate"
        gate.touch()
        replay = self.start("relmq", "parked", "replay", "--yes", fail=f"dlx.decided=hold:{gate}")
        self.until(lambda: gate.stat().st_size)

        idle = "SELECT id FROM information_schema.processlist WHERE db = DATABASE() AND time > 2"
        self.sql(f"KILL {self.until(lambda: self.sql(idle))}")  # relmq tests a session that has been idle for 2 s
        gate.unlink()

        self.ends(replay)
        self.assertIn("1 of 1 ", replay.log())

    def test_a_locked_table_is_named_although_the_broker_has_closed_the_connection_meanwhile(self):
        self.consume("30d")
        self.park(1, 3)
        self.relmq("parked", "export", "--save", self.folder / "saved")
        self.sql("DELETE FROM message_parked")
        self.relmq("parked", "import", "--yes", self.folder / "saved")
        gate = self.folder / "gate"
        gate.touch()
        replay = self.start("relmq", "parked", "replay", "--yes", fail=f"replay.facts_ms=0,dlx.decided=hold:{gate}@2")
        self.until(lambda: gate.stat().st_size)

        stack("ctl", "close_all_connections", "-p", self.name, "test")
        with self.session() as other:
            other.sql("LOCK TABLES relmq_layout WRITE")
            gate.unlink()
            self.ends(replay, 1)
        self.assertIn("the inbox cannot be asked", replay.log())

    def test_without_a_timestamp_the_time_of_parking_counts(self):
        self.consume("2d")
        for age in 1, 3:
            self.sql(f"INSERT INTO message_parked SET queue = 'orders', msg_id = 'm{age}', payload = '{{}}',"
                     f" properties = '{{}}', headers = '{{}}', parked_at = {DAYS_AGO % age}")
        self.refused("1 message(s) stay", "parked", "replay", "--yes")
        self.assertEqual(self.parked(), ["m3"])
        self.serve_actions()
        self.assertIn("relmq parked replay --force", self.page("/preview?do=replay&all=1&queue=orders"))

    def test_a_shorter_retention_of_the_past_counts(self):
        self.consume("2d")
        self.consume("30d")
        self.park(1, 3)
        self.refused("1 message(s) stay", "parked", "replay", "--yes")
        self.assertEqual(self.parked(), ["m3"])

    def test_a_change_of_the_name_counts(self):
        self.consume("30d", name="before")
        self.sql(f"INSERT INTO message_inbox SET consumer = 'before', msg_id = 'm3', processed_at = {DAYS_AGO % 2}")
        self.store_new_name("orders", "after")
        self.consume("30d", name="after")
        self.park(1, 3)
        self.refused("1 message(s) stay", "parked", "replay", "--yes")
        self.assertEqual(self.parked(), ["m3"])

    def test_the_queues_that_the_replay_reaches_count(self):
        events = [{"exchange": "events", "routing_key": "#"}]
        self.consume("2d", "mails", bindings=events)
        self.consume("30d", bindings=events)
        self.park(3)
        for destination in "origin", "exchange:events", "queue:mails":
            self.refused("1 message(s) stay", "parked", "replay", "--to", destination, "--yes")
        self.relmq("parked", "replay", "--yes")

    def test_an_origin_that_is_a_queue_goes_by_that_queue_alone(self):
        self.consume("2d", "mails")
        self.consume("30d")
        self.park(3, 4, 5)
        self.sql("UPDATE message_parked SET headers = JSON_OBJECT('x-relmq-exchange', '',"
                 " 'x-relmq-routing-key', 'orders') WHERE msg_id <> 'm4'")
        self.refused("1 message(s) stay", "parked", "replay", "--to", "origin", "--yes")
        self.assertEqual(self.parked(), ["m4"])

    def test_an_exchange_that_may_reach_other_services_needs_force(self):
        self.consume("30d", bindings=[{"exchange": "events", "routing_key": "#"}])
        self.park(1)
        self.configure(services=[{"name": "mails", "url": f"http://127.0.0.1:{self.dead_port}"}])
        self.refused("may reach `services`", "parked", "replay", "--to", "origin", "--yes")
        self.assertIn("1 of 1 ", self.relmq("parked", "replay"))
        self.assertIn("1 of 1 ", self.relmq("parked", "replay", "--to", "origin", "--yes", "--force"))

    def test_nothing_is_replayed_while_the_inbox_cannot_be_asked(self):
        self.consume("30d")
        self.park(1)
        with self.session() as other:
            other.sql("LOCK TABLES message_inbox WRITE")
            self.refused("the inbox cannot be asked", "parked", "replay", "--yes")
        self.assertEqual(self.parked(), ["m1"])

    def test_the_page_refuses_a_replay_but_no_drop(self):
        self.consume("2d")
        self.park(3)
        self.serve_actions()
        self.assertIn("relmq parked replay --force", self.page("/preview?do=replay&all=1&queue=orders"))
        self.assertNotIn("--force", self.page("/preview?do=drop&all=1&queue=orders"))


class Retired(Shop):
    """No command repeats what a retired queue has done. Here orders has done the event m1, and m2,
    which was sent to it by name."""
    EVENTS = [{"exchange": "events", "routing_key": "#"}]

    def setUp(self):
        super().setUp()
        self.use("orders", bindings=self.EVENTS)
        self.sql("""INSERT INTO message_outbox (exchange, routing_key, msg_id, payload)
                    VALUES ('events', 'placed', 'm1', '{"n": 1}')""")
        self.send([2])
        self.consume_until("effects", 2)

    def retire(self, *options):
        self.use("sales", bindings=self.EVENTS if options else [])
        self.relmq("queue", "retire", "orders", "--yes", *options)

    def nothing_is_resent(self):
        self.refused("are left alone", "resend", "--all", "--since", "1h", "--yes")
        self.assertEqual(self.count("message_outbox WHERE status <> 1"), 0)

    def park_a_copy(self, queue):
        self.sql(f"INSERT INTO message_parked SET queue = '{queue}', msg_id = 'm2', payload = '{{}}', headers = '{{}}',"
                 " properties = JSON_OBJECT('timestamp', UNIX_TIMESTAMP() - 60)")

    def test_a_heir_with_another_name_gets_no_earlier_message(self):
        self.park_a_copy("orders")
        self.retire("--to", "sales")
        self.refused("1 message(s) stay", "parked", "replay", "--yes")
        self.nothing_is_resent()

    def test_a_heir_with_the_same_name_still_knows_the_ids(self):
        self.park_a_copy("orders")
        self.use("sales", name="orders", bindings=self.EVENTS)
        self.relmq("queue", "retire", "orders", "--to", "sales", "--yes")
        self.assertIn("1 of 1 ", self.relmq("parked", "replay", "--yes"))

    def test_a_queue_that_returns_under_another_name_gets_no_earlier_message(self):
        self.retire()
        self.use("orders", name="new", bindings=self.EVENTS)
        self.nothing_is_resent()
        self.park_a_copy("orders")
        self.refused("1 message(s) stay", "parked", "replay", "--yes")

    def test_a_queue_that_returns_after_a_purge_of_its_ids_gets_no_earlier_message(self):
        self.retire()
        self.relmq("purge", "ids", "orders", "--older-than", "0s", "--yes")
        self.use("orders", bindings=self.EVENTS)
        self.nothing_is_resent()
