"""A database that goes back and a broker that forgets are named, repaired and acknowledged."""

import contextlib
import re
import signal

import pymysql

from tests.rig import ENV, gate, manage, stack

from .shop import HANDLER, Shop


class Losses(Shop):
    def dump(self):
        return stack("dump", "--single-transaction", "--loose-set-gtid-purged=OFF", self.name).stdout

    def load(self, dump):
        """The server keeps a table's age in whole seconds."""
        self.until_count("relmq_process WHERE COALESCE(expires_at, beat_at + INTERVAL 1 SECOND) > NOW(6)", 0)
        stack("sql", self.name, input=dump)

    def end_sessions(self):
        for session in self.sql("SELECT id FROM information_schema.processlist WHERE db = DATABASE()"
                                f" AND user = '{ENV['RELMQ_MYSQL_USER']}'").split():
            with contextlib.suppress(pymysql.OperationalError):  # it may have ended by itself
                self.sql(f"KILL {session}")

    def test_a_replica_has_every_heartbeat_but_not_the_last_effect(self):
        self.configure(consumer={"report_interval": "1m"})
        consumer = self.start("relmq-consumer")
        self.until_count("relmq_process", 1)
        self.send([1])
        self.until_count("effects", 1)
        consumer.send_signal(signal.SIGSTOP)
        self.sql("DELETE FROM message_inbox; DELETE FROM effects")
        self.end_sessions()
        consumer.send_signal(signal.SIGCONT)
        self.send([2])
        self.assertRegex(self.problem("database-went-back")["sentence"], r"between 2\S+ \S+ and 2\S+ \S+ UTC")
        self.until_logged(consumer, "may have gone back")

    @gate
    def test_a_loss_between_two_ended_sessions_and_two_heartbeats(self):
        """The first message is in the backup, and the third comes after the restore. A lock delays the heartbeat."""
        consumer = self.start("relmq-consumer", config={"consumer": {"workers": 1}})
        self.until_count("relmq_process", 1)
        row = self.sql("SELECT id FROM relmq_process")
        with self.session() as holder:
            holder.sql(f"BEGIN; SELECT 1 FROM relmq_process WHERE id = '{row}' FOR UPDATE")
            for n in 1, 2, 3:
                self.send([n])
                self.until_count(f"effects WHERE n = {n}", 1)
                if n == 2:
                    self.sql("DELETE FROM message_inbox WHERE msg_id = 'm2'")
                self.end_sessions()
        self.until_logged(consumer, "may have gone back")

    def crash_before_addition_22(self):
        """The table is older than the last heartbeat by more than the whole seconds of its age."""
        self.sql("ALTER TABLE relmq_process DROP COLUMN server; DELETE FROM relmq_schema_addition WHERE version >= 22")
        self.until_sql(f"SELECT NOW() > '{self.sql('SELECT NOW()')}' + INTERVAL 1 SECOND", 1)
        self.sql("INSERT INTO relmq_process (id, beats, beat_at, expires_at)"
                 " VALUES ('crashed', 3, NOW(6), NOW(6) + INTERVAL 3 SECOND)")
        self.until_count("relmq_process WHERE beat_at < NOW() - INTERVAL 1 SECOND", 1)

    def test_a_migration_after_a_crash_is_no_loss(self):
        self.crash_before_addition_22()
        self.relmq("migrate")
        self.consume_until("relmq_process", 2)
        self.assertEqual(self.sql("SELECT evidence FROM relmq_loss"), "")

    def test_a_migration_keeps_the_evidence_of_a_loaded_dump(self):
        self.crash_before_addition_22()
        self.load(self.dump())
        self.relmq("migrate")
        self.assertEqual(self.count("relmq_process WHERE expires_at >= beat_at"), 1)

    def test_another_server_shows_although_an_older_program_wrote_last(self):
        """Programs up to 0.4.0 name no server. The oldest row is of a process that had ended by then."""
        for server, losses in ("other", 1), (None, 0):
            with self.subTest(server=server):
                self.sql("DELETE FROM relmq_loss; DELETE FROM relmq_process")
                for row in ("a", "other", 60, 50), ("b", server, 31, 20), ("c", None, 30, 20):
                    self.sql("INSERT INTO relmq_process (id, beats, server, beat_at, expires_at)"
                             " VALUES (%s, 1, %s, NOW() - INTERVAL %s SECOND, NOW() - INTERVAL %s SECOND)", *row)
                self.consume_until("relmq_process", 4)
                self.assertEqual(self.count("relmq_loss WHERE evidence LIKE '%another server%'"), losses)

    def test_a_relay_notices_and_a_person_acknowledges(self):
        relay = self.start("relmq-publisher")
        self.until_count("relmq_process WHERE beats > 1", 1)
        self.sql("UPDATE relmq_process SET beats = 1, beat_at = '2001-02-03 04:05:06'")
        self.assertIn("between 2001-02-03 04:05:06 and", self.problem("database-went-back")["sentence"])
        self.stop(relay)
        self.assertIn("no loss", self.relmq("acknowledge", "--queue", "orders"))
        self.assertIn("acknowledged: database", self.relmq("acknowledge", "--why", "seen"))
        self.assertNotIn("database-went-back", self.problems())
        self.assertEqual(self.sql("SELECT who LIKE '%@%', why FROM relmq_loss").split(), ["1", "seen"])

    def test_only_a_dump_of_running_programs_is_a_loss(self):
        """MariaDB does not say when a table was created, so there only a dump from another server shows."""
        consumer = self.start("relmq-consumer")
        self.until_count("relmq_process", 1)
        running = self.dump()
        self.stop(consumer)
        self.load(self.dump())
        self.consume_until("relmq_process", 2)
        self.assertEqual(self.count("relmq_loss"), 0)
        self.load(running)
        if "MariaDB" in self.sql("SELECT VERSION()"):
            self.sql("UPDATE relmq_process SET server = 'another'")
        self.consume_until("relmq_loss", 1)

    def test_a_load_that_stops_at_a_definer_leaves_a_placeholder(self):
        dump, user = self.dump(), self.name
        self.sql(f"CREATE USER {user} IDENTIFIED BY '{ENV['RELMQ_MYSQL_ADMIN_PASSWORD']}';"
                 f"GRANT ALL ON {user}.* TO {user}")
        self.addCleanup(self.sql, f"DROP USER {user}")
        self.assertIn("1227", stack("sql", f"--user={user}", self.name, input=dump, status=1).stderr)
        self.assertEqual(self.count("message_parked_text"), 1)
        self.assertIn("placeholder", self.problems()["schema-differs"]["sentence"])
        self.relmq("migrate")
        self.assertEqual((self.count("message_parked_text"), self.count("message_outbox_text")), (0, 0))
        self.assertNotIn("schema-differs", self.problems())

    def test_a_new_broker(self):
        self.send([1, 2])
        self.send([3], body="bad")
        self.consume_until("(SELECT 1 FROM effects UNION ALL SELECT 1 FROM message_failure) AS both_kinds", 3)
        self.assertIn("0 of 3", self.relmq("resend"))  # none is lost
        self.send(range(10, 60))
        server = self.serve_actions()
        self.until_count("relmq_layout WHERE ready = 50 AND in_ladder = 1", 1)
        self.stop(server)
        manage("DELETE", f"vhosts/{self.name}")
        manage("PUT", f"vhosts/{self.name}")
        self.assertIn("has lost queue orders", self.relmq("setup"))
        self.relmq("setup")
        self.assertIn(": 51 message(s)", self.problems()["queue-lost"]["sentence"])
        self.assertIn("51 of 53", self.relmq("resend"))
        self.assertEqual(self.count("message_outbox WHERE status = 0"), 0)
        self.relmq("resend", "--yes")
        self.start("relmq-publisher")
        self.consume_until("effects", 52)

        self.serve_actions()
        link = "/" + re.search(r"href='(loss\?queue=orders)", self.page("/"))[1]
        self.assertEqual(self.submit(link, "/acknowledge", why="sent", token="wrong").status, 403)
        self.assertIn("queue-lost", self.problems())
        self.assertEqual(self.submit(link, "/acknowledge", why="sent").status, 303)
        self.assertNotIn("queue-lost", self.problems())
        self.assertEqual(self.sql("SELECT who, why FROM relmq_loss").split(), ["anna", "sent"])
        for queue in "orders.parked", "orders":
            manage("DELETE", f"queues/{self.name}/{queue}")
        self.assertIn("relmq serve", self.problem("queue-lost")["sentence"])

    def test_a_classic_queue_that_is_down_is_not_lost(self):
        manage("PUT", f"queues/{self.name}/old", {"durable": True, "arguments": {"x-queue-type": "classic"}})
        manage("POST", f"exchanges/{self.name}/amq.default/publish", {
            "routing_key": "old", "payload": "{}", "payload_encoding": "string", "properties": {}})
        without = {section: dict(self.config[section]) for section in ("consumer", "dlx")}
        self.configure(rabbitmq={"management_url": ""},
                       consumer={"queues": [{"queue": name, "handler": HANDLER} for name in ("old", "orders")]},
                       dlx={"queues": [{"queue": "old", "work_queue": "foreign"}, *without["dlx"]["queues"]]})
        self.relmq("setup")
        self.assertEqual(self.count("relmq_layout WHERE queue = 'old' AND ready = 1"), 1)
        stack("ctl", "eval", f'{{ok, Q}} = rabbit_amqqueue:lookup(rabbit_misc:r(<<"{self.name}">>, queue, <<"old">>)),'
                             " gen_server:stop(amqqueue:get_pid(Q), shutdown, 60000).")  # as its node does at a stop
        self.refused("try again when its node runs", "setup")
        self.call("relmq", "setup", config=without)
        self.assertIn("stopped by supervisor", self.call("relmq", "queue", "retire", "old", "--yes", config=without,
                                                         status=1))
        self.assertIn("old exists, but its node", self.problems()["queue-no-leader"]["sentence"])
        self.assertNotIn("queue-missing", self.problems())
        self.serve_actions()
        self.send([1])
        self.until_count("relmq_layout WHERE queue = 'orders' AND ready = 1", 1)
        self.consume_until("effects", 1)
        self.assertEqual(self.count("relmq_loss"), 0)
        manage("DELETE", f"queues/{self.name}/old")
        self.assertIn("lost queue old", self.problem("queue-lost")["sentence"])

    def test_resend_leaves_an_expired_message_alone(self):
        self.write(range(5))
        self.sql("UPDATE message_outbox SET status = 1, updated_at = NOW() - INTERVAL 1 HOUR, properties ="
                 " ELT(id, '{\"expiration\": 60000}', '{\"expiration\": \"0\"}', '{\"expiration\": 7200000}',"
                 " '{\"expiration\": null}')")
        self.assertRegex(self.relmq("resend", "--yes"), "3 of 3 .*\n2 are left alone: their expiration has passed")
        self.assertEqual(self.sql("SELECT msg_id FROM message_outbox WHERE status = 0 ORDER BY 1").split(),
                         ["m2", "m3", "m4"])

    def test_resend_does_not_propose_all_for_what_a_retired_queue_has_done(self):
        self.write(range(3))
        self.sql("UPDATE message_outbox SET status = 1, routing_key = 'retired';"
                 "INSERT INTO message_inbox (consumer, msg_id, state) VALUES ('retired', 'm0', 1), ('its', 'm1', 1)")
        self.assertRegex(self.relmq("resend", "--yes", status=1),
                         "0 of 1 .*\n1 were not compared.*\n1 have taken effect under a name.*\nthe relay sends 0 ")

    def test_what_resend_chooses(self):
        self.refused("no sent row", "resend")
        self.write(range(2500))
        self.sql("UPDATE message_outbox SET status = 1; UPDATE message_outbox SET exchange = 'events' WHERE id <= 5;"
                 "UPDATE message_outbox SET created_at = NOW() - INTERVAL 29 DAY WHERE id = 6;"
                 "INSERT INTO message_inbox (consumer, msg_id)"
                 " SELECT 'orders', msg_id FROM message_outbox WHERE id MOD 2")
        self.assertRegex(self.relmq("resend"), "1247 of 2494 .*\n1 are left alone.*\n5 were not compared")
        self.assertIn("2 of 5", self.relmq("resend", "--exchange", "events", "--queue", "orders"))
        self.refused("needs --since", "resend", "--all")
        self.assertIn("sends 2499", self.relmq("resend", "--all", "--since", "1h"))
        self.sql("INSERT INTO message_inbox (consumer, msg_id) VALUES ('earlier-name', 'm9')")
        self.assertIn("6 message(s) may be lost and are not sent again", self.relmq("resend", "--yes", status=1))
        self.assertEqual(self.sql("SELECT COUNT(*), SUM(id MOD 2) FROM message_outbox WHERE status = 0").split(),
                         ["1246", "0"])
        self.assertIn("an unknown time", self.relmq("restored"))
        self.assertIn("queue orders", self.relmq("restored", "--broker"))
