"""The last release has stored messages under a file without `defaults`. Today's programs would give them another
meaning, so they refuse that file. With "defaults": "0.7" and the key that keeps the old meaning, they finish them."""

import json

from tests.rig import manage

from .old_and_new import NEW, OLD, OldAndNew

FIVE_KEYS = "missing, isolation, on_retry, on_error and unroutable.default"
RELAY, CONSUMER, RUN = ("relmq-publisher",), ("relmq-consumer",), ("relmq", "run")


def queue(name, *statements, **keys):
    return {"queue": name, "handler": {"kind": "sql", "statements": list(statements)}} | keys


def bound(*routing_keys):
    return [{"exchange": "shop", "routing_key": key} for key in routing_keys]


class Unconfirmed(OldAndNew):
    defaults = None

    def expect_refusal(self, *commands, config=None, status=2):
        """A daemon's exit status is that of a wrong configuration, so that systemd does not try again."""
        for command in commands:
            said = self.refusal(*command, config=config, status=status)
            self.assertIn(FIVE_KEYS, said)
            self.assertIn('"defaults": "0.7"', said)

    def expect_refusal_by_setup(self, **sections):
        self.expect_refusal(("relmq", "setup"), config=self.as_owner(**sections), status=1)

    def expect_refusal_by_all(self):
        """The daemons refuse also after a setup with the key, because that may have had another file."""
        self.expect_refusal_by_setup()
        self.call(NEW / "relmq", "setup", config=self.as_owner(defaults="0.7"))
        self.expect_refusal(RELAY, CONSUMER, RUN)

    def relay_all(self):
        """The release's relay empties the outbox, and stops."""
        relay = self.start(OLD / "relmq-publisher")
        self.until_sql("SELECT COUNT(*) FROM message_outbox WHERE status <> 1", 0)
        self.stop(relay)

    def publish(self, routing_key, key, n):
        self.sql("INSERT INTO message_outbox (exchange, routing_key, business_key, payload)"
                 " VALUES ('shop', %s, %s, JSON_OBJECT('n', %s))", routing_key, key, n)


class Waiting(Unconfirmed):
    def test_orders_without_an_optional_field_are_not_cancelled(self):
        self.sql("CREATE TABLE reservations (id INT PRIMARY KEY, coupon VARCHAR(9))")
        reserve = queue("reserve", "INSERT INTO reservations VALUES (:payload.id, :payload.coupon)")
        release = queue("release", "DELETE FROM reservations WHERE id = :payload.id", undoes="reserve")
        saga = {"name": "order", "queue": "order",
                "steps": [{"name": "stock", "command": "reserve", "undo": "release"}]}
        self.configure(sagas=[saga], consumer={"queues": [reserve, release]})
        self.install()
        for n in range(20):
            self.send("order", f"order-{n}", json.dumps({"id": n} | ({} if n % 4 else {"coupon": "TEN"})))
        self.relay_all()

        self.expect_refusal_by_all()
        reserve["handler"]["missing"] = "null"
        self.upgrade()
        self.start(*RUN)
        self.until_sql("SELECT COUNT(*) FROM message_saga WHERE state > 2", 20)
        self.assertEqual(self.sql("SELECT ELT(state - 2, 'stuck', 'done', 'undone'), COUNT(*) FROM message_saga"
                                  " GROUP BY 1"), "done 20")
        self.assertEqual((self.sql("SELECT COUNT(*), COUNT(coupon) FROM reservations"), self.parked()), ("20 5", 0))

    def test_payments_overdraw_no_account(self):
        """The handler reads, waits for its lock, and reads again. Meanwhile the application books 60 of 100."""
        lock = "SELECT id FROM accounts WHERE id = "
        self.sql("CREATE TABLE accounts (id INT PRIMARY KEY); INSERT INTO accounts VALUES (1), (2), (3);"
                 "CREATE TABLE payments (id SERIAL PRIMARY KEY, account INT, amount INT)")
        pay = queue("pay", "SELECT COUNT(*) FROM payments", f"{lock}:payload.account FOR UPDATE",
                    "SELECT COALESCE(SUM(amount), 0) INTO @spent FROM payments WHERE account = :payload.account",
                    "INSERT INTO payments (account, amount) SELECT :payload.account, :payload.amount FROM DUAL"
                    " WHERE @spent + :payload.amount <= 100")
        self.configure(consumer={"queues": [pay]})
        self.install()
        for amount in (50, 30):
            for account in (1, 2, 3):
                self.send("pay", f"{account}-{amount}", json.dumps({"account": account, "amount": amount}),
                          str(account))
        self.relay_all()

        self.expect_refusal_by_all()
        pay["isolation"] = "read committed"
        self.upgrade()
        application = self.session()
        application.begin()
        application.sql("SELECT id FROM accounts FOR UPDATE")
        self.start(*RUN)
        self.until_sql("SELECT COUNT(*) > 0 FROM information_schema.processlist"
                       f" WHERE db = DATABASE() AND info LIKE '{lock}%'", 1)
        application.sql("INSERT INTO payments (account, amount) VALUES (1, 60), (2, 60), (3, 60)")
        application.commit()
        self.until_sql("SELECT COUNT(*) FROM message_inbox WHERE state = 1", 6)
        self.assertEqual(self.sql("SELECT SUM(amount) FROM payments GROUP BY account").split(), ["90"] * 3)

    def test_events_that_wait_for_a_subscriber_keep_their_order(self):
        keys = [f"key-{n}" for n in range(8)]
        self.sql("CREATE TABLE effects (id SERIAL PRIMARY KEY, business_key VARCHAR(9), n INT)")
        orders = queue("orders", "INSERT INTO effects (business_key, n) VALUES (:business_key, :payload.n)",
                       bindings=bound("paid"))
        self.configure(consumer={"queues": [orders]}, publisher={
            "retry_delays": ["200ms"], "max_attempts": 1000, "breaker_pause": "200ms", "breaker_pause_max": "200ms"})
        self.install()
        for key in keys:
            self.publish("placed", key, 1)
            self.publish("paid", key, 2)
        relay = self.start(OLD / "relmq-publisher")
        self.until_sql("SELECT COUNT(*) FROM message_outbox WHERE status = 2", len(keys))
        self.stop(relay)

        self.expect_refusal_by_all()
        self.configure(publisher={"unroutable": {"default": "wait"}})
        self.upgrade()
        tries = "SELECT SUM(retry_count) FROM message_outbox"
        before = self.number(tries)
        run = self.start(*RUN)
        self.until(lambda: self.number(tries) > before)
        self.stop(run)
        self.assertEqual(self.sql("SELECT COUNT(*), SUM(status = 3) FROM message_outbox"), f"{2 * len(keys)} 0")

        orders["bindings"] = bound("placed", "paid")
        self.set_up(NEW)
        self.start(*RUN)
        self.until_sql("SELECT COUNT(*) FROM effects", 2 * len(keys))
        self.assertEqual(self.rows("SELECT business_key, GROUP_CONCAT(n ORDER BY id) FROM effects"
                                   " GROUP BY 1 ORDER BY 1"), [(key, "1,2") for key in keys])

    def test_resent_rows_are_not_abandoned(self):
        """Without INSERT, the release's `relmq resend` asks the relay for copies. Today's relay makes none."""
        self.sql("CREATE TABLE effects (id SERIAL PRIMARY KEY, queue VARCHAR(9), n INT)")
        note = "INSERT INTO effects (queue, n) VALUES (:queue, :payload.n)"
        self.configure(publisher={"keep_sent": True},
                       consumer={"queues": [queue(name, note, bindings=bound("paid")) for name in ("lost", "whole")]})
        self.install()
        for n in (1, 2, 3):
            self.publish("paid", "anna", n)
        self.relay_all()
        manage("DELETE", f"queues/{self.name}/lost/contents")

        self.sql(f"REVOKE INSERT ON {self.name}.* FROM {self.name};"
                 f"GRANT INSERT ON {self.name}.message_action TO {self.name}")
        self.call(OLD / "relmq", "resend", "--queue", "lost", "--exchange", "shop", "--yes")
        self.sql(f"GRANT INSERT ON {self.name}.* TO {self.name}")
        self.assertEqual(self.number("SELECT COUNT(*) FROM message_outbox WHERE LOCATE('copy_to', properties)"), 3)

        self.expect_refusal_by_setup()
        self.configure(defaults="0.7")
        self.assertIn("was resent by 0.7.0", self.refusal("relmq", "setup", config=self.as_owner(), status=1))
        for command in RELAY, CONSUMER, RUN:
            self.assertIn("`relmq setup`", self.refusal(*command, status=1))

        self.call(NEW / "relmq", "migrate", config=self.as_owner())  # makes the tables without the checks of setup
        relay = self.start(NEW / "relmq-publisher")
        self.until_logged(relay, "was resent by 0.7.0")
        self.ends(relay, 1)

        self.relay_all()
        self.upgrade()
        self.start(*RUN)
        self.until_sql("SELECT queue, GROUP_CONCAT(n ORDER BY id) FROM effects GROUP BY 1 ORDER BY 1",
                       "lost 1,2,3\nwhole 1,2,3")
        self.assertEqual(self.sql("SELECT DISTINCT status FROM message_outbox"), "1")


class Once(Unconfirmed):
    """The database has two files with a queue each, and perhaps a third for the relay."""

    def prepare(self):
        super().prepare()
        self.other = {"consumer": {"queues": [self.gated("other")]}}
        self.call(OLD / "relmq", "setup", config=self.as_owner(**self.other))
        self.configure(consumer={"queues": [self.gated("work")]})
        self.install()
        self.call(NEW / "relmq", "setup", config=self.as_owner(defaults="0.7"))

    def expect_handled(self, name, msg_id):
        self.send(name, msg_id, '"done"')
        self.until(lambda: msg_id in [message["id"] for message in self.handled("done")])

    def test_a_file_needs_the_key_only_until_its_daemons_have_run(self):
        run = self.start(NEW / "relmq", "run", config={"defaults": "0.7"})
        self.expect_handled("work", "with-key")
        self.stop(run)
        self.expect_refusal(CONSUMER, config=self.other)
        self.expect_refusal_by_setup(**self.other)

        self.config["consumer"]["queues"].append(self.gated("further"))
        self.set_up(NEW)
        self.start(NEW / "relmq", "run")
        self.expect_handled("work", "without-key")
        self.expect_handled("further", "in-further-queue")

    def test_a_shared_queue_does_not_confirm_one_that_the_release_has_consumed(self):
        for program, config in (OLD, self.other), (NEW, {"defaults": "0.7"}):
            consumer = self.start(program / "relmq-consumer", config=config)
            self.until_logged(consumer, "consuming 1 queue")
            self.stop(consumer)

        self.config["consumer"]["queues"].append(self.gated("other"))
        self.expect_refusal(CONSUMER)
        self.expect_refusal_by_setup()

    def test_a_consumer_does_not_confirm_the_file_of_the_relay(self):
        consumer = self.start(NEW / "relmq-consumer", config={"defaults": "0.7"})
        self.until_logged(consumer, "consuming 1 queue")
        self.stop(consumer)

        no_queues = {"consumer": {"queues": []}}
        self.expect_refusal(RELAY, config=no_queues)
        self.expect_refusal_by_setup(**no_queues)
