"""`relmq resend` sends each lost message to the queue that lacks it, and nothing else to anybody."""

import json

from tests.integration.admin.audit.rounds.test_audit import EVENTS, MISSING, Audited
from tests.rig import ENV, manage

from .shop import Shop

NOTE = {"kind": "sql", "statements": ["INSERT INTO got VALUES (:queue, :payload.n, :exchange, :routing_key)"]}


class Subscribers(Audited):
    """The queues orders and mails subscribe to the same events. A number in `got` makes its message fail there."""
    audits = False

    def setUp(self):
        (Audited if self.audits else Shop).setUp(self)
        self.configure(publisher={"unroutable": {"default": "wait"}})
        self.sql("CREATE TABLE got (queue VARCHAR(20), n INT, exchange VARCHAR(20), routing_key VARBINARY(255),"
                 " PRIMARY KEY (queue, n))")
        self.subscribe("orders", "mails")

    def subscribe(self, *names):
        self.queues(*({"queue": name, "handler": NOTE, "bindings": EVENTS, "max_attempts": 1} for name in names))

    def relay_all(self):
        relay = None if self.audits else self.start("relmq-publisher")
        self.until_sent()
        if relay is not None:
            self.until(lambda: "connected to" in relay.log())  # with nothing to send, it may not catch signals yet
            self.stop(relay)

    def publish(self, numbers, key="order.placed", exchange="shop", headers="{}"):
        self.sql("INSERT INTO message_outbox (exchange, routing_key, business_key, msg_id, headers, payload) VALUES " +
                 ",".join(f"""('{exchange}', '{key}', 'k', 'm{n}', '{headers}', '{{"n": {n}}}')""" for n in numbers))
        self.relay_all()

    def deliver(self, rows):
        """Runs the programs until `got` has so many rows."""
        self.relay_all()
        self.consume_until("got", rows)

    def got(self, queue):
        return [int(n) for n in self.sql(f"SELECT n FROM got WHERE queue = '{queue}' ORDER BY n").split()]

    def plain_client(self, pattern="#"):
        manage("PUT", f"queues/{self.name}/plain", {"durable": True})
        manage("POST", f"bindings/{self.name}/e/shop/q/plain", {"routing_key": pattern})

    def take(self, queue="plain"):
        return manage("POST", f"queues/{self.name}/{queue}/get",
                      {"count": 100, "ackmode": "ack_requeue_false", "encoding": "auto"})

    def replace_broker(self):
        manage("DELETE", f"vhosts/{self.name}")
        manage("PUT", f"vhosts/{self.name}")
        self.relmq("setup")


class Events(Subscribers):
    def test_only_the_queue_that_lost_an_event_gets_it(self):
        """mails has dropped an event, the plain client has no inbox, and late has subscribed afterwards."""
        self.plain_client()
        self.sql("INSERT INTO got (queue, n) VALUES ('mails', 0)")
        self.publish(range(20))
        self.publish([20], "user.added")
        self.purge()
        self.consume_until("got", 20)
        self.consume_until("message_failure WHERE state = 2", 1)
        self.until(lambda: self.status_of("mails")["parked"], 1)
        self.relmq("parked", "drop", "m0", "--yes", "1", "--save", str(self.folder / "dropped"))
        self.sql("DELETE FROM got WHERE n = 0")
        self.subscribe("orders", "mails", "late")
        self.assertEqual(len(self.take()), 21)
        self.assertIn("--yes sends 20 message(s) again, 20 to orders\n", self.relmq("resend"))
        self.assertRegex(self.relmq("resend", "--all", "--since", "1h"), "\n1 are left alone: their exchange would")
        self.relmq("resend", "--queue", "orders", "--exchange", "shop", "--yes")
        self.assertIn("20 are in the outbox again", self.relmq("resend", "--queue", "orders", "--yes"))
        self.deliver(39)
        self.assertEqual((self.got("orders"), self.got("mails")), (list(range(20)), list(range(1, 20))))
        self.assertEqual(self.sql("SELECT DISTINCT exchange, routing_key FROM got"), "shop order.placed")
        self.assertEqual((self.take(), self.status_of("late")["ready"], self.got("late")), ([], 0, []))
        self.assertIn("1 were not compared", self.relmq("resend", "--yes", status=1))  # m20, of the plain client

    def test_a_new_broker_gets_the_events_back_in_their_order(self):
        self.sql("CREATE TABLE turn (id SERIAL, n INT); CREATE TRIGGER turn AFTER INSERT ON got FOR EACH ROW"
                 " INSERT INTO turn (n) SELECT NEW.n FROM DUAL WHERE NEW.queue = 'orders'")
        self.publish([0, 1], "orders", "")
        self.publish(range(2, 22))
        self.publish([22], "orders", "")
        self.replace_broker()
        self.assertIn("43 message(s) again, 23 to orders, 20 to mails", self.relmq("resend", "--yes"))
        self.relmq("acknowledge", "--why", "new broker, and sent again")
        self.deliver(43)
        self.assertEqual(self.sql("SELECT n FROM turn ORDER BY id").split(), [str(n) for n in range(23)])
        self.assertIn("0 of ", self.relmq("resend", "--yes"))

    def test_a_copy_that_is_lost_too_is_sent_once_more(self):
        self.publish([1])
        for _ in range(2):
            self.purge()
            self.assertIn("sends 1 message(s) again", self.relmq("resend", "--queue", "orders", "--yes"))
            self.relay_all()
        self.assertEqual(self.count("message_outbox"), 3)
        self.consume_until("got", 2)
        self.assertEqual(self.sql("SELECT DISTINCT exchange, routing_key FROM got"), "shop order.placed")

    def test_a_plain_client_gets_what_the_operator_says_that_it_is_bound_to(self):
        self.plain_client("order.*")
        self.publish([1])
        self.publish([2], "order.zurückgegeben")
        self.queues({"queue": "orders", "handler": NOTE, "bindings": [{"exchange": "shop", "routing_key": "#"}]})
        self.publish([4], "user.added")
        self.take()
        to_plain = "resend", "--all", "--since", "1h", "--queue", "plain", "--exchange", "shop", "--yes"
        self.refused("pattern with --routing-key", *to_plain)
        self.relmq(*to_plain, "--routing-key", "order.*")
        self.relay_all()
        self.assertEqual([m["properties"]["headers"]["x-relmq-routing-key"] for m in self.take()],
                         ["order.placed", "order.zurückgegeben"])

    def test_a_copy_goes_to_no_queue_that_a_header_names(self):
        self.plain_client()
        self.publish([1], "orders", "", headers=json.dumps({"CC": ["plain"]}))
        self.purge()
        self.assertIn("1 were not compared", self.relmq("resend", "--yes", status=1))
        self.deliver(1)
        self.assertEqual(len(self.take()), 1)
        self.assertIn("1 were not compared", self.relmq("resend"))
        self.relmq("resend", "--all", "--since", "1h", "--routing-key", "orders", "--yes")
        self.relay_all()
        self.assertEqual(len(self.take()), 1)

    def test_no_copy_is_written_for_a_queue_that_does_not_exist(self):
        """The refused copy would hold up the application's later rows of its key."""
        self.publish([1])
        self.refused("the broker has no queue plian",
                     "resend", "--all", "--since", "1h", "--queue", "plian", "--exchange", "shop", "--yes")
        self.assertEqual(self.count("message_outbox"), 1)

    def test_erase_finds_a_copy_by_the_key_from_of_another_subscriber(self):
        self.queues({"queue": "orders", "handler": NOTE, "bindings": EVENTS, "key_from": "payload.who"},
                    {"queue": "mails", "handler": NOTE, "bindings": EVENTS})
        self.sql("INSERT INTO message_outbox (exchange, routing_key, payload)"
                 " VALUES ('shop', 'order.placed', JSON_OBJECT('who', 'anna'))")
        self.relay_all()
        self.purge("mails")
        self.assertIn("sends 1 ", self.relmq("resend", "--queue", "mails", "--yes"))
        self.refused("queue orders may still have", "erase", "--key", "anna", "--all-queues", "--yes", "--wait", "0s")
        self.assertEqual(self.count("message_outbox"), 0)

    def test_a_guess_at_an_exchange_sends_nothing(self):
        self.publish([1])
        self.purge()
        self.sql("UPDATE relmq_exchange SET type = ''")
        self.assertIn("1 were not compared", self.relmq("resend", "--queue", "orders", "--yes", status=1))
        self.assertIn("sends 1 ", self.relmq("resend", "--queue", "orders", "--exchange", "shop", "--yes"))

    def test_an_account_without_insert_still_sends_what_needs_no_new_row(self):
        self.publish([1])
        self.publish([2], "orders", "")
        self.purge()
        self.sql(f"CREATE USER {self.name} IDENTIFIED BY '{ENV['RELMQ_MYSQL_PASSWORD']}';"
                 f"GRANT SELECT, UPDATE ON {self.name}.* TO {self.name}")
        self.addCleanup(self.sql, f"DROP USER {self.name}")
        said = self.call("relmq", "resend", "--queue", "orders", "--yes", config={"mysql": {"user": self.name}},
                         status=1)
        self.assertIn("2 of 2 sent message(s) have not taken effect", said)
        self.assertRegex(said, "1 are left alone: .* needs INSERT on message_outbox\nthe relay sends 1 ")

    def test_without_a_broker(self):
        self.sql("DELETE FROM relmq_layout; DELETE FROM relmq_broker")
        self.without_broker()
        self.relmq("setup")
        self.publish([1, 2])
        self.sql("DELETE FROM message_deferred WHERE consumer = 'orders'")
        self.assertIn("sends 2 message(s) again, 2 to orders", self.relmq("resend", "--yes"))
        self.relay_all()
        self.assertEqual(self.count("message_deferred"), 4)
        self.consume_until("got", 4)
        self.assertEqual(self.sql("SELECT DISTINCT exchange, routing_key FROM got"), "shop order.placed")


class Losses(Subscribers):
    def test_an_acknowledged_loss_is_on_no_later_list(self):
        self.publish(range(200))
        self.replace_broker()
        self.assertIn("this gives up the lost messages",
                      self.relmq("acknowledge", "--queue", "mails", "--why", "the mailing is outdated"))
        self.publish(range(200, 205))
        self.replace_broker()
        self.assertRegex(self.relmq("resend", "--queue", "mails", "--yes"),
                         "200 are left alone: `relmq acknowledge` has given them up.*\nthe relay sends 5 ")
        self.assertIn("sends 0 ", self.relmq("resend", "--queue", "mails", "--all", "--since", "1h", "--yes"))
        self.assertIn("sends 205 ", self.relmq("resend", "--queue", "orders"))
        self.assertIn("sends 200 ", self.relmq("resend", "--queue", "mails", "--given-up"))
        self.deliver(5)
        self.assertEqual(self.got("mails"), list(range(200, 205)))

    def test_parked_messages_are_not_lost_with_the_work_queue_alone(self):
        self.sql("INSERT INTO got (queue, n) VALUES ('orders', 1)")
        self.publish([1], "orders", "")
        self.consume_until("message_failure WHERE state = 2", 1)
        manage("DELETE", f"queues/{self.name}/orders")
        self.assertNotIn("has lost", self.relmq("setup"))
        self.publish([2], "orders", "")  # after the last count
        manage("DELETE", f"queues/{self.name}/orders")
        self.assertIn("has lost queue orders", self.relmq("setup"))
        self.assertIn("m2\n1 of 2 ", self.relmq("resend"))

    def test_a_parked_message_is_given_up_only_with_the_loss_that_took_it(self):
        self.sql("INSERT INTO got (queue, n) VALUES ('orders', 1)")
        self.publish([1], "orders", "")
        self.consume_until("message_failure WHERE state = 2", 1)
        self.relmq("restored")
        self.relmq("acknowledge")
        self.replace_broker()
        self.assertIn("sends 1 ", self.relmq("resend"))
        self.relmq("acknowledge")
        self.replace_broker()
        self.assertIn("1 are left alone: `relmq acknowledge` has given", self.relmq("resend"))

    def test_an_event_that_a_retired_subscriber_has_done_is_still_sent_to_another(self):
        self.publish([1])
        self.purge("mails")
        self.consume_until("got", 1)
        self.subscribe("mails")
        self.relmq("queue", "retire", "orders", "--yes")
        self.assertIn("sends 1 message(s) again, 1 to mails", self.relmq("resend", "--yes"))

    def test_a_queue_that_comes_back_gets_nothing_from_before_its_retirement(self):
        self.publish([1], "orders", "")
        self.purge()
        self.subscribe("mails")
        self.relmq("queue", "retire", "orders", "--yes")
        self.subscribe("orders", "mails")
        self.publish([2], "orders", "")
        self.purge()
        self.assertIn("m2\n1 of 1 ", self.relmq("resend", "--queue", "orders"))

    def test_a_renamed_queue_gets_what_was_lost_under_its_old_name(self):
        self.publish([1])
        self.publish([2], "orders", "")
        self.consume_until("got", 3)
        self.publish([3])
        self.publish([4], "orders", "")
        self.purge()
        self.queues({"queue": "sales", "name": "orders", "handler": NOTE, "bindings": EVENTS})
        self.relmq("queue", "retire", "orders", "--to", "sales", "--yes")
        self.assertIn("m3\nm4\n2 of 4 ", self.relmq("resend", "--queue", "sales", "--yes"))
        self.deliver(5)
        self.assertEqual(self.got("sales"), [3, 4])
        self.store_new_name("sales", "sales")
        self.queues({"queue": "sales", "handler": NOTE, "bindings": EVENTS})
        self.consume_until("relmq_layout WHERE inbox = 'sales'", 1)
        self.assertIn("sends 0 ", self.relmq("resend", "--queue", "sales", "--yes"))

    def change_name(self, *renamed):
        for queue in renamed:
            self.store_new_name(queue, f"{queue}-2")
        self.queues(*({"queue": queue, "name": queue + "-2" * (queue in renamed), "handler": NOTE, "bindings": EVENTS}
                      for queue in ("orders", "mails")))
        self.consume_until("relmq_layout WHERE inbox LIKE '%-2'", len(renamed))

    def test_what_took_effect_under_an_earlier_name_fails_no_repair(self):
        self.publish([1])
        self.publish([2], "orders", "")
        self.consume_until("got", 3)
        self.change_name("orders")
        self.publish([3])
        self.purge()
        self.consume_until("got", 4)
        self.assertRegex(self.relmq("resend", "--yes"), "2 have taken effect under a name(.*\n)+the relay sends 1 ")
        self.deliver(5)

        self.change_name("orders", "mails")
        self.assertIn("4 have taken effect under a name", self.relmq("resend", "--yes"))

    def test_the_earlier_name_of_a_former_subscriber_hides_no_loss(self):
        self.publish([1])
        self.purge("mails")
        self.publish([2])
        self.consume_until("got", 3)
        self.change_name("orders")
        self.config["consumer"]["queues"][0]["bindings"] = []
        self.relmq("setup", "--prune")
        self.assertIn("1 message(s) may be lost", self.relmq("resend", "--yes", status=1))

    def test_the_earlier_name_of_one_queue_hides_no_loss_of_another(self):
        """Both queues expect m1, an event, and m2, which the writer has sent to each."""
        self.publish([1])
        self.publish([2], "orders", "")
        self.publish([2], "mails", "")
        self.purge("mails")
        self.consume_until("got", 2)
        self.change_name("orders")
        self.assertIn("2 are left alone: the inbox has them under a name",
                      self.relmq("resend", "--queue", "mails", "--yes", status=1))

    def test_a_message_that_is_dropped_sent_anew_and_lost(self):
        self.sql("INSERT INTO got (queue, n) VALUES ('orders', 1)")
        self.publish([1], "orders", "")
        self.consume_until("message_failure WHERE state = 2", 1)
        self.until(lambda: self.status_of("orders")["parked"], 1)
        self.relmq("parked", "drop", "m1", "--yes", "1", "--save", str(self.folder / "dropped"))
        self.assertIn("0 of 1 ", self.relmq("resend"))
        self.publish([1], "orders", "")
        self.purge()
        self.assertIn("m1\n1 of 2 ", self.relmq("resend"))


class EarlierNames(Subscribers):
    """orders has done m1 under the name "before", and has the name "after" now. It has lost m2 since."""

    def give_name(self, queue, name):
        """Each queue has a file of its own, because one file cannot give two queues the same name."""
        self.store_new_name(queue, name)
        self.configure(consumer={"queues": [{"queue": queue, "name": name, "handler": NOTE}]}, dlx={"queues": []})
        self.relmq("setup", "--share-name")
        self.consume_until(f"relmq_layout WHERE queue = '{queue}' AND inbox = '{name}'", 1)

    def change_name(self):
        self.give_name("orders", "before")
        self.publish([1], "orders", "")
        self.consume_until("got", 1)
        self.give_name("orders", "after")
        self.publish([2], "orders", "")
        self.purge()

    def only_the_loss_is_sent(self, *options):
        self.assertRegex(self.relmq("resend", "--queue", "orders", "--yes", *options, status=1),
                         "m2\n(.*\n)*1 are left alone: .*name in it has changed.*\nthe relay sends 1 ")
        self.assertEqual(self.sql("SELECT msg_id FROM message_outbox WHERE status = 0"), "m2")

    def test_another_queue_still_has_the_name(self):
        self.give_name("mails", "before")
        self.change_name()
        self.only_the_loss_is_sent()

    def test_another_queue_takes_the_name_later(self):
        self.change_name()
        self.give_name("mails", "before")
        self.only_the_loss_is_sent()

    def test_the_ids_are_purged_without_naming_the_queue(self):
        self.change_name()
        self.assertIn("deleted 1 row", self.relmq("purge", "ids", "before", "--older-than", "0s", "--yes"))
        self.only_the_loss_is_sent()

    def test_all_does_not_send_it_either(self):
        self.change_name()
        self.only_the_loss_is_sent("--all", "--since", "1h")

    def test_without_a_broker(self):
        self.sql("DELETE FROM relmq_layout; DELETE FROM relmq_broker")
        self.without_broker()
        self.relmq("setup")
        self.publish([1], "orders", "")
        self.consume_until("got", 1)

        self.store_new_name("orders", "after")
        self.queues({"queue": "orders", "name": "after", "handler": NOTE})
        self.relmq("purge", "ids", "orders", "--older-than", "0s", "--yes")
        self.publish([2], "orders", "")
        self.sql("DELETE FROM message_deferred")
        self.only_the_loss_is_sent()


class WithTheAudit(Subscribers):
    audits = True

    def setUp(self):
        super().setUp()
        self.sql("UPDATE relmq_binding SET recorded_at = NOW() - INTERVAL 1 MINUTE")
        self.configure(publisher={"lease": "10s"})  # a lost lease could send copies after a purge
        self.run_all()

    def lose(self, numbers, missing):
        self.stop(self.consumer)
        if numbers:
            self.publish(numbers)
        self.until_sent()
        self.purge("mails")
        self.consumer = self.start("relmq-consumer")
        self.until_audited()
        self.until_sql("SELECT SUM(missing) FROM relmq_audit", missing)

    def test_what_was_given_up_is_not_sent_with_a_later_loss(self):
        self.lose(range(200), 200)
        self.assertIn("200 message(s)", self.relmq("acknowledge", "--queue", "mails"))
        self.lose(range(200, 205), 5)
        self.assertRegex(self.relmq("resend"), "\n200 are left alone: `relmq ack(.*\n)*.*--yes sends 5 ")
        self.stop(self.consumer)
        self.publish([205])  # waits in its queues
        self.assertRegex(self.relmq("resend", "--missing", "--queue", "mails", "--yes"),
                         "\n200 are left alone: `relmq ack(.*\n)*the relay sends 5 ")
        self.start("relmq-consumer")
        self.until_sql("SELECT SUM(missing) FROM relmq_audit", 0)
        self.until(lambda: self.got("mails"), list(range(200, 206)))
        self.until_sql("SELECT COUNT(*) FROM message_sought", 200)
        self.sql("DELETE FROM message_outbox WHERE id <= 200")
        self.until_sql("SELECT COUNT(*) FROM message_sought", 0)

    def test_a_message_that_is_sent_after_it_was_given_up_is_audited_again(self):
        self.lose([1], 1)
        self.relmq("acknowledge")
        self.stop(self.consumer)
        self.relmq("resend", "--given-up", "--yes")
        self.lose([], 1)
        self.relmq("acknowledge")
        self.assertIn("sends 0 ", self.relmq("resend", "--yes"))

    def test_the_audit_does_not_name_what_was_given_up_with_a_lost_queue(self):
        self.stop(self.consumer)
        self.publish([1])
        manage("DELETE", f"queues/{self.name}/mails")
        manage("DELETE", f"queues/{self.name}/mails.parked")
        self.relmq("setup")
        self.assertIn("acknowledged: queue mails", self.relmq("acknowledge", "--queue", "mails"))
        self.consumer = self.start("relmq-consumer")
        self.until_audited()
        self.lose([2], 1)
        self.assertEqual(self.sql(MISSING), "m2")

    def test_an_event_for_others_is_not_sent_in_place_of_one_with_its_id(self):
        self.plain_client()
        self.stop(self.consumer)
        self.sql("INSERT INTO message_outbox (exchange, routing_key, msg_id, payload) VALUES"
                 " ('shop', 'user.added', '17', JSON_OBJECT('n', 1)),"
                 " ('shop', 'order.placed', '17', JSON_OBJECT('n', 2))")
        self.lose([], 1)
        self.assertIn("sends 1 ", self.relmq("resend", "--missing", "--queue", "mails", "--yes"))
        self.until_count("got", 2)
        self.assertEqual(self.got("mails"), [2])

    def test_a_parked_message_is_audited_after_a_loss_of_the_work_queue_alone(self):
        self.sql("INSERT INTO got (queue, n) VALUES ('mails', 1)")
        self.publish([1])
        self.until_count("message_sought WHERE state = 0", 1)
        self.stop(self.consumer)
        self.publish([2])
        manage("DELETE", f"queues/{self.name}/mails")
        self.relmq("setup")
        self.assertIn("acknowledged: queue mails", self.relmq("acknowledge", "--queue", "mails"))
        self.start("relmq-consumer")
        self.purge("mails.parked")
        self.until_sql(MISSING, "m1")

    def test_a_missing_message_without_its_row_fails_the_repair(self):
        self.lose([1, 2], 2)
        self.sql("DELETE FROM message_outbox WHERE msg_id = 'm1'")
        self.assertIn("1 that the audit names are left out", self.relmq("resend", "--missing", "--since", "1h"))
        self.assertRegex(self.relmq("resend", "--missing", "--yes", status=1),
                         "1 that the audit names are no longer in the outbox(.*\n)*the relay sends 1 ")

    def test_an_expired_message_in_parking_hides_no_loss(self):
        self.stop(self.consumer)
        self.sql("INSERT INTO message_outbox (routing_key, msg_id, payload, properties)"
                 " VALUES ('mails', 'expired', '{}', JSON_OBJECT('expiration', 1))")
        self.until(lambda: self.status_of("mails")["parked"], 1)
        self.publish(range(20))
        self.purge("mails")
        self.start("relmq-consumer")
        self.until_sql("SELECT missing, unjudged FROM relmq_audit WHERE queue = 'mails'", "20 1")
        self.assertIn("sends 20 ", self.relmq("resend", "--missing", "--yes"))

    def test_a_replay_to_another_queue_hides_no_other_loss(self):
        self.plain_client("none")
        self.sql("INSERT INTO got (queue, n) VALUES ('mails', 1), ('mails', 2)")
        self.publish([1, 2])
        self.until(lambda: self.status_of("mails")["parked"], 2)
        self.until_count("message_sought WHERE state = 0", 2)
        self.relmq("parked", "replay", "m1", "--to", "queue:plain", "--yes")
        self.purge("mails.parked")
        self.until_sql("SELECT msg_id, state FROM message_sought", "m2 4")

    def park(self, numbers, parked):
        self.sql("INSERT INTO got (queue, n) VALUES " + ",".join(f"('mails', {n})" for n in numbers))
        self.publish(numbers)
        self.until(lambda: self.status_of("mails")["parked"], parked)

    def test_a_purge_of_the_parking_queue_is_a_problem_although_others_are_parked_next(self):
        self.park([1, 2], 2)
        self.until_count("message_sought WHERE state = 0", 2)
        with self.session() as rounds:  # so that no round sees the queue empty
            rounds.sql("SELECT GET_LOCK(LEFT(CONCAT('relmq.audit.', SHA2(DATABASE(), 256)), 64), 40)")
            self.purge("mails.parked")
            self.park([3], 1)
        # The management API may still count m3 as unacknowledged, and the problem then names that obstacle first.
        self.until(lambda: "parked messages are gone" in self.problem("audit-stalled")["sentence"])
        self.relmq("parked", "drop", "m3", "--yes", "1", "--save", str(self.folder / "dropped"))
        self.until_sql(MISSING, "m1\nm2")
        self.until(lambda: "audit-stalled" not in self.problems())

    def test_rows_of_message_parked_hide_no_purge(self):
        """A row that SQL has deleted is counted, but not proposed for a resend."""
        self.park([1], 1)
        watch = self.start("relmq", "parked", "watch")
        self.until_count("message_parked", 1)
        self.stop(watch)
        self.until_sql("SELECT may_vanish FROM message_sought", 1)
        self.park([2], 1)
        self.purge("mails.parked")
        self.until_sql(MISSING, "m2")
        self.sql("DELETE FROM message_parked")
        self.until_sql("SELECT missing, unjudged FROM relmq_audit WHERE queue = 'mails'", "1 1")


class UnknownSubscribers(Subscribers):
    def test_no_success_while_a_queue_was_not_compared(self):
        self.plain_client("order.paid")
        self.publish([1])
        self.deliver(2)
        self.relmq("resend", "--yes")

        self.publish([2], "order.paid")
        self.deliver(4)
        self.assertRegex(self.relmq("resend", "--yes", status=1), "1 were not compared for a subscriber .* queue plain")
        self.relmq("resend", "--queue", "orders", "--yes")

        silent = {"rabbitmq": {"management_url": f"http://127.0.0.1:{self.dead_port}"}}
        self.assertIn("2 may have further subscribers", self.call("relmq", "resend", "--yes", config=silent, status=1))
