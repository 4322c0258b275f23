"""A queue keeps its `name` while a message or a saga may need its ids."""

from tests.rig import Case, manage, quick

HANDLER = {"kind": "sql", "statements": ["INSERT INTO effects VALUES (:payload.n)"]}


def queue(name, /, **keys):
    return {"queue": name, "handler": HANDLER} | keys


def consumer(*queues):
    return {"consumer": {"queues": list(queues)}}


class Names(Case):
    def prepare(self):
        self.sql("CREATE TABLE effects (n INT)")
        if "rabbitmq" not in self.servers:
            self.without_broker()

    def run_until(self, config, routing_key, payload, read):
        self.call("relmq", "setup", config=config)
        self.sql("INSERT INTO message_outbox (routing_key, payload) VALUES (%s, %s)", routing_key, payload)
        daemon = self.start("relmq", "run", config=config)
        self.until(read)
        self.stop(daemon)

    def refused(self, config, text):
        self.assertIn(text, self.call("relmq", "setup", config=config, status=1))
        self.assertIn(text, self.call("relmq-consumer", config=config, status=2))

    def accepted(self, config):
        self.call("relmq", "setup", config=config)
        self.until_logged(self.start("relmq-consumer", config=config), "consuming")
        self.until_sql("SELECT COUNT(*) FROM relmq_layout WHERE inbox = 'new'", 1)


class Parked(Names):
    OLD, NEW = consumer(queue("orders")), consumer(queue("orders", name="new"))

    def setUp(self):
        super().setUp()
        self.run_until(self.OLD, "orders", "no JSON", lambda: self.sql("SELECT 1 FROM message_failure"))
        self.until(lambda: self.capture("relmq", "parked", "export", config=self.OLD).stdout)

    def finish_one(self):
        self.run_until(self.OLD, "orders", '{"n": 1}', lambda: self.sql("SELECT 1 FROM effects"))

    def test_a_name_without_ids_can_be_given_up(self):
        self.accepted(self.NEW)

    def test_the_name_changes_when_nothing_is_parked(self):
        self.finish_one()
        self.refused(self.NEW, "a parked message could take effect twice")
        self.call("relmq", "parked", "drop", "--queue", "orders", "--all", "--yes", "1", config=self.OLD)
        self.accepted(self.NEW)


class ParkedWithoutBroker(Parked):
    servers = ("mysql",)


class Copies(Names):
    """The queue has done one message under its old name."""

    def setUp(self):
        super().setUp()
        self.configure(publisher={"keep_sent": True})
        self.run_until(Parked.OLD, "orders", '{"n": 1}', lambda: self.sql(
            "SELECT 1 FROM effects JOIN message_outbox ON status = 1"))

    def test_the_name_stays_until_a_resent_copy_is_dropped(self):
        self.call("relmq", "resend", "--all", "--since", "1h", "--yes", config=Parked.OLD)
        self.refused(Parked.NEW, "row 1 of the outbox could take effect twice")

        relay = self.start("relmq-publisher", config=Parked.OLD)
        self.until_sql("SELECT status FROM message_outbox", 1)
        self.stop(relay)
        self.refused(Parked.NEW, "a waiting message could take effect twice")

        self.run_until(Parked.OLD, "orders", '{"n": 2}', lambda: self.sql("SELECT 1 FROM effects WHERE n = 2"))
        self.accepted(Parked.NEW)
        self.assertEqual(self.sql("SELECT n FROM effects ORDER BY n").split(), ["1", "2"])

    def test_the_name_stays_while_a_retry_tier_has_a_message(self):
        slow = {"dlx": {"queues": [{"queue": "orders", "tiers": ["1h"]}]}}
        self.call("relmq", "setup", config=Parked.OLD | slow)
        manage("POST", f"exchanges/{self.name}/amq.default/publish",
               {"routing_key": "orders.retry.1h", "properties": {}, "payload": "{}", "payload_encoding": "string"})
        self.refused(Parked.NEW, "a waiting message could take effect twice")

    def test_only_an_abandoned_row_that_has_taken_effect_keeps_the_name(self):
        self.sql("UPDATE message_outbox SET status = 3")
        self.refused(Parked.NEW, "row 1 of the outbox could take effect twice")
        self.sql("UPDATE message_outbox SET msg_id = 'another'")
        self.accepted(Parked.NEW)

    def test_the_name_stays_while_the_messages_cannot_be_counted(self):
        said = self.call("relmq-consumer", config=Parked.NEW | {"rabbitmq": {"port": self.dead_port}}, status=1)
        self.assertIn("cannot tell whether messages wait", said)
        self.assertEqual(self.sql("SELECT inbox FROM relmq_layout"), "orders")

    def test_the_consumer_starts_only_when_the_new_name_is_recorded(self):
        self.sql("CREATE TRIGGER locked BEFORE UPDATE ON relmq_layout FOR EACH ROW"
                 " SIGNAL SQLSTATE '40001' SET MYSQL_ERRNO = 1205, MESSAGE_TEXT = 'the row is locked'")
        daemon = self.start("relmq-consumer", config=Parked.NEW)
        self.until_logged(daemon, "the row is locked")
        self.assertNotIn("consuming", daemon.log())

        self.sql("DROP TRIGGER locked")
        self.until_logged(daemon, "consuming")
        self.assertEqual(self.sql("SELECT inbox, forgotten_until >= processed_at FROM relmq_layout, message_inbox"),
                         "new 1")


class Sagas(Names):
    servers = ("mysql",)

    @quick
    def test_a_participant_that_cannot_see_the_sagas_keeps_both_names(self):
        command, undo = queue("pay"), queue("refund", undoes="pay")
        for effects, routing_key in enumerate(("pay", "refund"), 1):
            self.run_until(consumer(command, undo), routing_key, '{"n": 1}',
                           lambda: self.number("SELECT COUNT(*) FROM effects") == effects)
        self.refused(consumer(command | {"name": "new"}, undo), "a saga's undo could be lost")
        self.refused(consumer(command, undo | {"name": "new"}), "a saga's undo could be lost")

    def test_the_queue_of_a_sagas_own_undo_keeps_its_name_until_the_saga_has_ended(self):
        sagas = {"sagas": [{"name": "order", "queue": "order.saga", "undo": "cancel",
                            "steps": [{"name": "pay", "command": "pay", "undo": "refund"}]}]}
        self.call("relmq", "setup", config=consumer(queue("pay"), queue("refund", undoes="pay")))
        self.run_until(sagas | consumer(queue("cancel")), "order.saga", "{}",
                       lambda: self.sql("SELECT 1 FROM message_saga"))
        self.run_until(sagas | consumer(queue("cancel")), "cancel", '{"n": 1}',
                       lambda: self.sql("SELECT 1 FROM effects"))
        renamed = sagas | consumer(queue("cancel", name="new"))
        self.refused(renamed, "a message of an open saga could take effect twice")
        self.sql("UPDATE message_saga SET state = 4, step = ''")
        self.accepted(renamed)
