"""A change of a saga is refused while open sagas need the old queues."""

from tests.rig import Case, quick

from .sagas import STATE, step


def pair(command, undo=None):
    handler = {"kind": "sql", "statements": ["DO 1"]}
    return [{"queue": command, "handler": handler},
            {"queue": undo or f"{command}.undo", "undoes": command, "handler": handler}]


def shop(steps, queues):
    return {"sagas": [{"name": "order", "queue": "order.saga", "within": "1h", "steps": steps}],
            "consumer": {"queues": queues}}


def alone(queues):
    return {"consumer": {"queues": queues}}


MAIL = {"name": "mail", "command": "mail", "optional": True}
OLD = shop([MAIL, step("pay"), step("ship"), step("bill")], pair("mail")[:1] + pair("pay"))
RENAMED = step("pay", command="charge")


class Changed(Case):
    """Two sagas have paid, and wait for `ship`, which nobody consumes."""
    servers = ("mysql",)

    def setUp(self):
        super().setUp()
        self.without_broker()
        self.call("relmq", "setup", config=alone(pair("ship") + pair("bill") + pair("other")))
        self.call("relmq", "setup", config=OLD)
        self.sql("INSERT INTO message_outbox (routing_key, msg_id, headers, payload) VALUES"
                 """ ('order.saga', 'a', '{"tenant": "x"}', '{}'), ('order.saga', 'b', NULL, '{}')""")
        self.old = self.start("relmq", "run", config=OLD)
        self.until_states("RUNNING ship")

    def until_states(self, expected):
        self.until_sql(f"SELECT {STATE}, step, COUNT(*) FROM message_saga GROUP BY 1, 2", f"{expected} 2")

    def needed(self):
        queues = "order.saga", "mail", "pay", "pay.undo", "ship", "ship.undo", "bill", "bill.undo", "other"
        return " ".join(queue for queue in queues
                        if "open sagas still need" in self.call("relmq", "queue", "retire", queue, status=(0, 1)))

    def refused(self, config, text, status=2):
        self.assertIn(text, self.call("relmq", "setup", config=config, status=1))
        self.assertIn(text, self.call("relmq-consumer", config=config, status=status))

    def test_retiring_follows_the_plan_and_the_state_whatever_the_file(self):
        self.stop(self.old)
        self.assertEqual(self.needed(), "order.saga pay pay.undo ship ship.undo bill bill.undo")
        self.call("relmq", "queue", "retire", "pay.undo", "--to", "other", "--yes", status=1)
        self.sql("UPDATE message_saga SET state = 3, step = 'pay'")
        self.assertEqual(self.needed(), "order.saga pay pay.undo")
        self.sql("UPDATE message_saga SET state = 2, step = 'undo', plan = IF(id = 'a', 'damaged', plan)")
        self.assertEqual(self.needed(), "order.saga")
        self.sql("UPDATE message_saga SET state = 4, step = ''")
        self.assertIn("still names", self.call("relmq", "queue", "retire", "ship", config=OLD, status=1))
        self.call("relmq", "queue", "retire", "pay.undo", "--yes")

    def test_a_removed_or_renamed_step_is_refused_and_the_manuals_way_works(self):
        others = [step("ship"), step("bill")]
        self.refused(shop(others, []), "still need queue pay.undo", status=1)  # systemd tries again: pay may start
        for config in (shop([RENAMED, *others], pair("charge", "pay.undo")), shop([RENAMED, *others], []),
                       alone(pair("charge", "pay.undo"))):
            self.refused(config, "need pay.undo to undo pay")
        new = shop([step("charge"), *others], pair("charge") + pair("pay"))
        self.call("relmq", "setup", config=new)
        self.stop(self.old)
        self.start("relmq", "run", config=new)
        for saga in "ab":
            self.call("relmq", "saga", "undo", saga)
        self.start("relmq-consumer", config=alone(pair("ship") + pair("bill")))
        self.until_states("UNDONE ")
        self.call("relmq", "setup", config=shop(others, []))

    @quick
    def test_what_only_warns(self):
        config = shop([step("ship"), step("bill")], [])
        self.stop(self.old)
        payment = self.start("relmq-consumer", config=alone(pair("pay")))
        self.until_sql("SELECT COUNT(*) FROM relmq_consumer WHERE queue LIKE 'pay%'", "2")
        self.assertIn("still need queue pay", self.call("relmq", "setup", config=config))
        self.stop(payment)
        self.sql("UPDATE message_saga SET state = 3")
        self.call("relmq", "setup", config=config, status=1)
        self.until_logged(self.start("relmq-consumer", config=config), "consuming")
        self.sql("UPDATE message_saga SET state = 1, plan = IF(id = 'a', REPLACE(plan, %s, %s), plan)",
                 '"command":"pay"', '"command":"charge"')  # no configuration suits both
        self.assertIn("to undo charge", self.call("relmq", "setup", config=OLD))


class Retention(Case):
    """A saga's row must outlast its ids at the participants, or a repeated start undoes a saga that is done."""
    servers = ("mysql",)

    def set_up(self, retention, queues, status=0):
        config = shop([MAIL, step("pay")], queues)
        config["sagas"][0]["retention"] = retention
        return self.capture("relmq", "setup", config=config, status=status).stderr

    def test_setup_compares_it_with_the_file_and_with_other_services(self):
        self.without_broker()
        self.assertIn('set "retention": "30d"', self.set_up("7d", pair("pay"), status=1))
        for retention, queues in ("30d", pair("pay")), ("0s", pair("pay")), ("7d", pair("mail")[:1]):
            self.assertNotIn("its retention", self.set_up(retention, queues))
        self.assertIn("no consumer has recorded the inbox_retention of queue pay", self.set_up("7d", []))
        self.assertNotIn("inbox_retention", self.set_up("30d", []))

        self.start("relmq-consumer", config={"consumer": {"queues": pair("pay"), "inbox_retention": "0s"}})
        self.until_sql("SELECT inbox_retention_ms FROM relmq_layout WHERE queue = 'pay'", 0)
        self.assertIn('set "retention": "0s"', self.set_up("30d", [], status=1))

    def test_the_coordinator_follows_a_participant_that_raises_its_retention(self):
        self.without_broker()
        self.set_up("7d", [])
        self.start("relmq-consumer", config={"consumer": {"queues": pair("pay"), "inbox_retention": "20d"}})
        self.until_sql("SELECT inbox_retention_ms DIV 86400000 FROM relmq_layout WHERE queue = 'pay'", 20)
        for days in 10, 30:
            self.sql("INSERT INTO message_saga (id, name, state, state_at, plan, progress, history, payload)"
                     " VALUES (%s, 'order', 4, NOW() - INTERVAL %s DAY, '', '', '', '')", str(days), days)

        config = shop([MAIL, step("pay")], [])
        config["sagas"][0]["retention"] = "7d"
        self.start("relmq-consumer", config=config)
        self.until_sql("SELECT id FROM message_saga", 10)
