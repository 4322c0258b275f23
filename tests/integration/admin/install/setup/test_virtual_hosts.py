"""One database has one outbox and one virtual host: a second relay, handlers that must answer, and a move."""

from tests.rig import ENV, manage, quick

from tests.integration.admin.rights import grants_by_table
from .two_hosts import NO_QUEUES, RECORD, ROWS, SAGAS, TwoHosts, queue

PARTICIPANT = {"consumer": {"queues": [queue("charge"), queue("refund", undoes="charge")]}}
LOSSES = "SELECT queue, messages FROM relmq_loss"
FAST = "agreement.round_ms=200"
NO_RECORD = "UPDATE outbox_lease SET vhost = NULL, vhost_pinned = NULL"  # as releases before 0.6.0 leave it


class SecondRelay(TwoHosts):
    @quick
    def test_it_refuses_even_if_it_starts_first(self):
        self.call("relmq", "setup")
        for command in ["relmq", "run"], ["relmq-publisher"]:
            self.assertRegex(self.call(*command, config=self.second, status=2), f"{self.name}:.*--move-outbox")
        self.assertEqual(self.sql("SELECT queue FROM relmq_layout; SELECT SUM(epoch) FROM outbox_lease"), "mail\n0")

    def test_the_setup_of_a_file_without_queues_records_too(self):
        self.configure(**NO_QUEUES)
        self.call("relmq", "setup", config={"rabbitmq": {"vhost": "/"}}, env={"RELMQ_RABBITMQ_PASSWORD": ""})
        self.call("relmq", "setup")
        self.call("relmq", "setup", config=self.second)
        self.call("relmq", "run", config=self.second, status=2)
        self.assertEqual(self.sql(RECORD), self.name)

    def test_the_consumer_of_run_waits_for_the_refusal_if_the_database_is_late(self):
        self.call("relmq", "setup")
        self.addCleanup(self.sql, f"DROP USER IF EXISTS {self.name}")
        wrong = self.start("relmq", "run", config=self.second | {"mysql": {"user": self.name}})
        self.until_logged(wrong, "trying again")  # MySQL refuses an unknown account with one of several errors
        self.sql(f"CREATE USER {self.name} IDENTIFIED BY %s; GRANT ALL ON * TO {self.name}",
                 ENV["RELMQ_MYSQL_PASSWORD"])
        self.ends(wrong, 2)
        self.assertEqual(self.sql(ROWS), self.name)

    def test_it_refuses_beside_the_right_one_and_while_that_is_down(self):
        self.call("relmq", "setup")
        self.add_wrong_queue()
        right = self.start("relmq", "run")
        self.write()
        self.until_effects(40)
        self.assertIn("the outbox sends to it", self.call("relmq", "setup", config=self.second))
        self.call("relmq", "run", config=self.second, status=2)

        self.stop(right)
        self.write()
        for config in self.second, self.edited:
            self.call("relmq", "run", config=config, status=2)
        self.start("relmq", "run")
        self.until_effects(80)

    def test_without_a_record_the_queues_rows_decide(self):
        self.call("relmq", "setup")
        self.sql(NO_RECORD)
        self.assertRegex(self.call("relmq-publisher", config=self.second, status=2),
                         f"no record .* queues are in {self.name}: .*--move-outbox")
        self.start("relmq-publisher")
        self.until_sql(RECORD, self.name)

    def test_without_a_record_rows_of_two_virtual_hosts_need_a_decision(self):
        self.call("relmq", "setup")
        self.call("relmq", "setup", config=self.second)
        self.sql(NO_RECORD)
        self.add_wrong_queue()
        self.write()
        for config in {}, self.second:
            for command, status in (["relmq-publisher"], 2), (["relmq", "setup"], 1):
                self.assertRegex(self.call(*command, config=config, status=status),
                                 "several virtual hosts.*--move-outbox")
        self.assertEqual(self.sql(RECORD), "NULL")

        self.call("relmq", "setup", "--move-outbox")
        self.start("relmq", "run")
        self.until_effects(40)
        self.call("relmq", "setup", config=self.second)
        self.assertEqual(self.sql(LOSSES), "")

    def test_the_relays_own_tables_are_enough(self):
        self.call("relmq", "migrate")
        self.sql(f"CREATE USER {self.name} IDENTIFIED BY %s", ENV["RELMQ_MYSQL_PASSWORD"])
        self.addCleanup(self.sql, f"DROP USER {self.name}")
        for rights, table in grants_by_table(self, "relay"):
            self.sql(f"GRANT {rights} ON {table} TO {self.name}")
        self.configure(mysql={"user": self.name})
        self.until_logged(self.start("relmq-publisher", config={"rabbitmq": {"vhost": "misspelt"}}), "owns 16")
        self.start("relmq-publisher")
        self.until_sql(RECORD, self.name)
        self.call("relmq-publisher", config=self.edited, status=2)


class Answers(TwoHosts):
    def test_setup_and_the_consumer_refuse(self):
        self.configure(audit=True)
        self.call("relmq", "setup")
        reply = {"kind": "sql",
                 "statements": ["INSERT INTO message_outbox (routing_key, payload) SELECT :reply_to, ''"]}
        for keys in PARTICIPANT, SAGAS, {"consumer": {"queues": [queue("ask", handler=reply)]}}:
            for command, status in (["relmq", "setup"], 1), (["relmq-consumer"], 2):
                self.assertRegex(self.call(*command, config=self.second | keys, status=status),
                                 "must answer.*second relmq database.*--move-outbox")
        self.assertEqual(manage("GET", f"queues/{self.other}"), [])
        self.assertEqual(self.sql("SELECT queue FROM relmq_layout UNION SELECT queue FROM relmq_audit"), "mail")

    def test_a_command_for_a_file_without_undoes_waits_for_a_consumer_that_can_answer(self):
        self.call("relmq", "setup")
        self.call("relmq", "setup", config=self.second)
        orders = self.start_saga()
        self.until_logged(self.start("relmq-consumer", config=self.second, fail=FAST), "is not run")
        self.until(lambda: "commands of a saga" in self.problems().get("vhost-differs", ""))
        self.assertEqual(self.number("SELECT COUNT(*) FROM effects"), 0)
        self.call("relmq", "setup", "--move-outbox", config=self.second)
        self.start("relmq-publisher", config=self.second)
        self.until(lambda: orders.sql("SELECT state FROM message_saga"), "4")
        self.until_effects(1)
        self.until(lambda: "commands of a saga" not in str(self.problems()))

    def test_a_command_waits_although_the_queues_have_the_same_names(self):
        self.configure(consumer={"queues": [queue("events")]})
        self.call("relmq", "setup")
        self.start("relmq", "run")
        self.until_sql("SELECT COUNT(report) FROM outbox_relay", 1)
        self.call("relmq", "setup", config=self.edited)
        self.start_saga()
        self.until_held(self.edited)

    def test_in_the_former_virtual_host_only_commands_from_before_the_move_run(self):
        self.call("relmq", "setup", config=self.second)
        self.start("relmq-publisher", config=self.second)
        self.until_sql(RECORD, self.other)
        orders = self.start_saga()
        self.call("relmq", "setup", "--move-outbox")
        orders.sql("INSERT INTO message_outbox (msg_id, routing_key, payload) VALUES ('o2', 'saga', '{}')")
        self.until_held(self.second, effects=1)


class Move(TwoHosts):
    def begin(self, **keys):
        self.configure(**keys)
        self.call("relmq", "setup")
        old = self.start("relmq", "run")
        self.write()
        self.until_effects(40)
        return old

    def works_there(self, effects):
        self.until_sql(f"{RECORD} UNION {ROWS}", self.other)
        self.write()
        self.until_effects(effects)
        for action in "pause", "resume":
            self.call("relmq", "queue", action, "mail", config=self.edited)
        self.until(lambda: self.problems(self.edited), {})

    def test_on_purpose(self):
        bound = queue("mail", bindings=[{"exchange": "shop", "routing_key": "#"}], partitions=2)
        old = self.begin(audit=True, consumer={"queues": [bound]})
        self.call("relmq", "setup", config=self.edited)
        self.assertIn("would change", self.call("relmq", "setup", "--move-outbox", "--dry-run", config=self.edited))
        self.assertEqual(self.sql(f"{RECORD} UNION {ROWS}"), self.name)
        self.call("relmq", "setup", "--move-outbox", config=self.edited)
        self.ends(old, 2)
        new = self.start("relmq", "run", config=self.edited)
        self.sql("INSERT INTO message_outbox (exchange, routing_key, payload) VALUES ('shop', 'paid', '{}')")
        self.works_there(81)
        self.until(lambda: "all accounted" in self.call("relmq", "audit", config=self.edited, status=(0, 1)))
        self.stop(new)
        self.call("relmq", "queue", "retire", "mail", "--yes", config=self.edited | {"consumer": {"queues": []}})
        self.assertEqual(self.sql(f"{LOSSES}; {ROWS}"), "")

    def test_a_queue_follows_when_its_old_consumer_has_stopped(self):
        self.call("relmq", "setup")
        relay, consumer = self.start("relmq-publisher"), self.start("relmq-consumer")
        self.write()
        self.until_effects(40)
        self.assertIn("still in use", self.call("relmq", "setup", "--move-outbox", config=self.edited))
        self.ends(relay, 2)
        self.write()
        self.assertIn("gets no messages", self.problems()["vhost-differs"])

        self.stop(consumer)
        self.assertNotIn("`", self.problems()["vhost-differs"])
        self.assertIn("queue mail is still in", self.problems(self.edited)["vhost-differs"])
        self.start("relmq", "run", config=self.edited)
        self.works_there(120)

    def leave_messages(self, audit=True):
        self.configure(audit=audit)
        self.call("relmq", "setup")
        relay = self.start("relmq-publisher")
        self.write(7)
        self.until_sent()
        self.stop(relay)

    def test_messages_that_are_left_are_a_loss_also_after_kills(self):
        self.leave_messages()
        for point in "setup.outbox_moved", "queue.moving":
            self.call("relmq", "setup", "--move-outbox", config=self.edited, fail=f"{point}=kill", status=-9)
            self.assertIn("vhost-differs", self.problems(self.edited))
        self.call("relmq", "setup", "--move-outbox", config=self.edited)
        self.assertEqual(self.sql(LOSSES), "mail 7")
        self.assertIn(f"were left in the virtual host {self.name}", self.problems(self.edited)["queue-lost"])
        self.call("relmq", "resend", "--queue", "mail", "--yes", config=self.edited)
        self.start("relmq", "run", config=self.edited)
        self.until_effects(7)

    def test_the_old_file_can_finish_what_is_left(self):
        self.configure(consumer={"queues": [queue("mail"), queue("recall", undoes="mail")]})
        self.leave_messages()
        self.call("relmq", "setup", "--move-outbox", config=self.edited)
        self.start("relmq-consumer")
        self.until_effects(7)
        self.assertEqual(self.sql(ROWS), self.other)
        self.call("relmq", "acknowledge", "--queue", "mail")
        self.assertEqual(self.number("SELECT COUNT(former_vhost) FROM outbox_lease"), 0)

    def test_without_access_to_the_old_one_the_last_count_is_the_loss(self):
        self.leave_messages()
        self.call("relmq", "setup")
        manage("DELETE", f"permissions/{self.name}/{ENV['RELMQ_AMQP_USER']}")
        self.assertIn("could not be counted", self.call("relmq", "setup", "--move-outbox", config=self.edited))
        self.assertEqual(self.sql(LOSSES), "mail 7")

    def test_another_services_queue_is_a_problem_until_it_may_stay(self):
        self.stop(self.begin())
        self.assertIn("mail: is still in the old", self.call("relmq", "setup", "--move-outbox", config=self.second))
        self.assertIn("vhost-differs", self.problems(self.second))
        self.call("relmq", "acknowledge", "--left-in", self.other, status=1)
        self.call("relmq", "acknowledge", "--left-in", self.name)
        self.assertNotIn("vhost-differs", self.problems(self.second))

    def test_a_copy_for_staging_has_no_virtual_host(self):
        self.leave_messages()
        self.call("relmq", "restored", "--copy", config=self.edited)
        self.call("relmq", "setup", config=self.edited)
        self.start("relmq-publisher", config=self.edited)
        self.until_sql(f"{RECORD} UNION {ROWS}", self.other)
        self.assertEqual(self.sql(LOSSES), "")

    def test_by_way_of_no_broker(self):
        self.stop(self.begin())
        self.call("relmq", "setup", config={"broker": "none"})
        self.sql("UPDATE outbox_lease SET vhost = %s, vhost_pinned = 1", self.name)  # as a setup of 0.5.0 leaves it
        self.call("relmq", "setup", config=self.edited)
        self.start("relmq", "run", config=self.edited)
        self.works_there(80)

    def test_the_setup_of_a_consumer_that_moves_alone_leaves_the_outbox(self):
        self.begin()
        self.call("relmq", "setup", config=self.edited)
        self.assertEqual(self.sql(RECORD), self.name)

    def test_a_namesake_keeps_its_row_while_its_consumer_is_down(self):
        self.call("relmq", "setup", config=NO_QUEUES)
        self.call("relmq", "setup", config=self.edited)
        self.call("relmq", "queue", "pause", "mail", config=self.edited)
        self.call("relmq", "setup")
        self.start("relmq", "run", fail=FAST)
        self.sql("INSERT INTO message_outbox (routing_key, payload, next_retry_at)"
                 " VALUES ('mail', '{}', NOW(6) + INTERVAL 3 SECOND)")
        self.until_effects(1)
        self.assertEqual(self.sql(ROWS), self.other)

    def test_a_queue_that_cannot_be_counted_is_a_loss_although_it_was_empty_before(self):
        self.leave_messages()
        manage("DELETE", f"permissions/{self.name}/{ENV['RELMQ_AMQP_USER']}")
        self.call("relmq", "setup", "--move-outbox", config=self.edited)
        self.assertIn("may be left", self.problems(self.edited)["queue-lost"])

    def test_a_bound_queue_that_follows_late_has_lost_events(self):
        early, late = ({"consumer": {"queues": [queue(name, bindings=[{"exchange": "shop", "routing_key": "#"}])]}}
                       for name in ("early", "late"))
        self.configure(audit=True)
        for keys in early, late:
            self.call("relmq", "setup", config=keys)
        self.stop(self.begin())
        for keys in {}, early:
            self.call("relmq", "setup", "--move-outbox", config=self.edited | keys)
        self.start("relmq-publisher", config=self.edited)
        self.sql("INSERT INTO message_outbox (exchange, routing_key, payload) VALUES ('shop', 'paid', '{}')")
        self.until_sent()
        self.call("relmq", "setup", config=self.edited | late)
        self.assertEqual(self.sql(LOSSES), "late 0")
        self.call("relmq", "resend", "--queue", "late", "--yes", config=self.edited | late)
        self.start("relmq-consumer", config=self.edited | late)
        self.until_effects(41)

    def test_a_dry_run_counts_what_is_left_and_no_resend_is_proposed_without_kept_rows(self):
        self.leave_messages(audit=False)
        self.assertIn("7 message(s)", self.call("relmq", "setup", "--move-outbox", "--dry-run", config=self.edited))
        self.call("relmq", "setup", "--move-outbox", config=self.edited)
        self.assertNotIn("relmq resend", self.problems(self.edited)["queue-lost"])


class MoveAndRename(TwoHosts):
    """The new file has another virtual host, and none of the old file's queues."""

    def begin(self):
        self.call("relmq", "setup")
        old = self.start("relmq", "run")
        self.write()
        self.until_effects(40)
        self.until_sent()  # or a kill would leave rows for a queue that the other virtual host lacks
        return old

    def test_a_rollback_after_a_kill(self):
        self.stop(self.begin())
        self.call("relmq", "setup", "--move-outbox", config=self.second)
        new = self.start("relmq", "run", config=self.second)
        self.sql("INSERT INTO message_outbox (routing_key, payload) VALUES ('events', '{}')")
        self.until_effects(41)
        self.until_sent()
        new.kill()

        self.call("relmq", "setup", "--move-outbox")
        self.start("relmq", "run")
        self.write()
        self.until_effects(81)

    def test_a_setup_after_which_nothing_is_sent_fails(self):
        self.stop(self.begin())
        for config in self.second, self.second, self.edited, self.edited | NO_QUEUES:
            self.assertRegex(self.call("relmq", "setup", config=config, status=1), "nothing could be.*--move-outbox")
        self.assertEqual(manage("GET", f"queues/{self.other}"), [])

        self.call("relmq", "setup", "--move-outbox", config=self.second)
        self.start("relmq", "run", config=self.second)
        self.sql("INSERT INTO message_outbox (routing_key, payload) VALUES ('events', '{}')")
        self.until_effects(41)

    def test_a_known_consumer_of_another_virtual_host_passes_setup(self):
        old = self.begin()
        self.call("relmq", "setup", config=self.second)
        self.stop(old)
        self.call("relmq", "setup", config=self.second)
        self.assertEqual(self.sql(RECORD), self.name)
