"""An operator can move every saga on, and the headers of the start reach every participant."""

import base64
import gzip
import json

from tests.rig import manage

from .sagas import STATE, Sagas, step

BOOK = {"kind": "sql", "statements": ["INSERT INTO effect (msg_id, tenant, shop) VALUES"
                                      " (:msg_id, :header.x-tenant-id, :header.shop)"]}
STOCK = [{"queue": "stock", "handler": BOOK}, {"queue": "stock.undo", "undoes": "stock", "handler": BOOK}]
TENANT = {"x-tenant-id": "acme", "shop": 7}


def config(second, **keys):
    """The queues `nobody`, `nobody.undo` and `spare.undo` have no consumer, and those of `typo` do not exist."""
    saga = {"name": "order", "queue": "order.saga", "steps": [step("stock"), second]} | keys
    return {"sagas": [saga], "consumer": {"queues": STOCK}}


class Shop(Sagas):
    def prepare(self):
        super().prepare()
        self.sql("CREATE TABLE effect (n SERIAL, msg_id VARCHAR(255), tenant VARCHAR(9), shop INT)")
        self.call("relmq-test-declare", config=config(step("nobody")))
        for queue in "nobody", "nobody.undo", "spare.undo":
            manage("PUT", f"queues/{self.name}/{queue}", {"durable": True})

    def reach(self, second, headers=TENANT):
        self.send(self.saga, headers)
        self.until_state(f"RUNNING {second}")

    def get_stuck(self, second, refused):
        self.expire()
        self.expire()
        self.assertEqual(self.row(f"{STATE}, step"), f"STUCK {second}")
        self.until(lambda: self.written("status").count("2"), refused)

    def operate(self, *words, status=0):
        return self.call("relmq", "saga", *words, self.saga, status=status)

    def until_released(self):
        self.until_state("UNDONE")
        self.assertEqual(self.sql(f"SELECT SUBSTRING(msg_id, 16), tenant, shop FROM effect WHERE msg_id LIKE"
                                  f" '{self.saga}%' ORDER BY n").splitlines(), ["stock acme 7", "stock/undo acme 7"])

    def headers(self):
        return [{name: value for name, value in json.loads(line).items() if not name.startswith("saga-")}
                for line in self.written("headers")]


class WayOut(Shop):
    def test_skip_passes_a_step_whose_queues_do_not_exist_and_frees_the_key(self):
        for command, undo, refused in ("typo", "typo.undo", 2), ("typo", "spare.undo", 1), ("nobody", "typo.undo", 1):
            with self.subTest(command=command, undo=undo):
                self.setUp()
                coordinator = self.consumer(config({"name": "ship", "command": command, "undo": undo}))
                self.reach("ship")
                behind = self.send(f"behind-{self.saga}", queue="nobody")
                self.get_stuck("ship", refused)
                self.assertIn("the undo of step ship is skipped (the broker has refused", self.operate("skip"))
                self.until_released()
                self.until(lambda: set(self.written("status")), {"1"})
                self.until_sql(f"SELECT status FROM message_outbox WHERE msg_id = '{behind}'", 1)
                self.stop(coordinator)

    def test_skip_passes_a_step_whose_destination_is_paused(self):
        self.consumer(config(step("paused")))
        self.addCleanup(self.sql, "DELETE FROM message_outbox WHERE routing_key LIKE 'paused%'")
        for queue in ["paused", "paused.undo"] * 10:
            self.sql(f"INSERT INTO message_outbox (routing_key, payload) VALUES ('{queue}', '')")
        self.until_sql("SELECT MAX(JSON_LENGTH(report, '$.breakers')) FROM outbox_relay", 2)
        self.reach("paused")
        self.get_stuck("paused", 0)
        self.operate("skip")
        self.until_released()

    def test_skip_passes_a_step_that_was_never_commanded_and_whose_inbox_is_shorter_than_the_wait(self):
        """After a restore the step may have run, and the inbox may have forgotten it."""
        self.consumer(config(step("nobody"), steps=[step("nobody", within="40d"), step("stock")]))
        self.reach("nobody")
        self.sql("UPDATE message_saga SET progress = JSON_SET(progress, '$.steps[0].command_us',"
                 f" (UNIX_TIMESTAMP() - 40 * 86400) * 1000000) WHERE id = '{self.saga}'")
        self.expire()
        self.until_state("STUCK stock")
        self.assertIn("too old for inbox_retention", self.row("reason"))
        self.operate("skip")
        self.until_state("UNDOING nobody")

    def test_skip_passes_the_sagas_own_undo(self):
        self.consumer(config(step("nobody", undo="", optional=True), undo="typo"))
        self.reach("nobody")
        self.operate("undo")
        self.until_state("UNDOING undo")
        self.expire()
        self.until(lambda: self.written("status")[-1], "2")
        self.assertEqual(json.loads(self.operate("skip", "--json")), {
            "id": self.saga, "saga": "order", "before": "stuck", "state": "undone", "step": None,
            "unconfirmed": "undo"})
        self.until_released()

    def test_a_participant_that_is_gone_or_refuses_the_skip_needs_force(self):
        self.consumer(config(step("nobody")))
        for ending in self.expire, lambda: self.until_handled(self.answer("nobody", "undo-failed")):
            self.setUp()
            self.reach("nobody")
            self.get_stuck("nobody", 0)
            self.assertIn("is sent as a skip", self.operate("skip"))
            ending()
            self.assertRegex(self.operate("show"), f"add --force\\s+relmq saga skip --saga order {self.saga}")
            self.operate("skip", "--force")
            self.until_released()
            self.assertIn("ran saga skip (forced, without the participant's confirmation); undo sent to stock.undo",
                          self.operate("show"))
        late = self.answer("nobody", "done")
        self.until_sql(f"SELECT state, reason LIKE '%undo the step by hand%' FROM message_failure"
                       f" WHERE msg_id = '{late}'", "2 1")

    def test_a_saga_ends_without_a_coordinator_or_a_participant(self):
        coordinator = self.consumer(config(step("nobody"), undo="typo"))
        self.reach("nobody")
        self.stop(coordinator)
        self.assertIn("is RUNNING", self.operate("skip", "--force", status=1))
        self.operate("undo", "--force", status=2)
        self.operate("undo")
        self.assertIn("with --force", self.operate("skip", status=1))
        for after in "UNDOING stock", "UNDOING undo", "UNDONE":
            self.operate("skip", "--force")
            self.assertEqual(self.row(f"{STATE}, step"), after)
        self.assertEqual(self.timeouts(), 0)
        self.assertIn("nothing was changed", self.operate("skip", "--force", status=1))

    def test_a_packed_start_names_its_encoding(self):
        unpack = {"kind": "sql", "statements": ["INSERT INTO effect (msg_id, tenant, shop) VALUES"
                                                " (:msg_id, :content_encoding, :payload.shop)"]}
        self.consumer(config(step("nobody")) | {"consumer": {"queues": [{"queue": "stock", "handler": unpack}]}})
        manage("POST", f"exchanges/{self.name}/amq.default/publish", {
            "routing_key": "order.saga", "payload": base64.b64encode(gzip.compress(b'{"shop":8}')).decode(),
            "payload_encoding": "base64",
            "properties": {"message_id": self.saga, "content_encoding": "gzip", "headers": TENANT}})
        self.until_state("RUNNING nobody")
        self.assertEqual([json.loads(line)["saga-content-encoding"] for line in self.written("headers")], ["gzip"] * 2)
        self.assertEqual(self.sql(f"SELECT tenant, shop FROM effect WHERE msg_id LIKE '{self.saga}/%'"), "gzip 8")

    def test_every_kind_of_header_is_handed_on(self):
        own = TENANT | {"empty": "", "test": True, "none": None, "rate": 0.1, "big": -2**63, "x-b3-traceid": "Ж'\"\\",
                        "roles": ["a", 1], "user": {"id": 1.5}}
        self.consumer(config(step("nobody"), done="nobody"))
        self.reach("nobody", own | {"CC": [], "x-delay": 1, "x-relmq-attempt": 1})
        self.operate("undo")
        self.answer("nobody", "undone")
        self.until_released()
        self.assertEqual(self.headers(), [own] * 4)

    def test_a_start_whose_header_cannot_be_handed_on_is_parked(self):
        manage("DELETE", f"queues/{self.name}/order.saga.parked/contents")  # the other cases share this queue
        self.consumer(config(step("nobody"), done="nobody"))
        for name, value in ("x-trace", "t" * 9000), ("deep", json.loads("[" * 20 + "]" * 20)), ("nul", "a\0b"):
            manage("POST", f"exchanges/{self.name}/amq.default/publish", {
                "routing_key": "order.saga", "payload": "{}", "payload_encoding": "string",
                "properties": {"message_id": self.saga, "headers": TENANT | {name: value}}})
            parked, = self.until(lambda: manage("POST", f"queues/{self.name}/order.saga.parked/get",
                                                {"count": 1, "ackmode": "ack_requeue_false", "encoding": "auto"}))
            self.assertRegex(parked["properties"]["headers"]["x-relmq-reason"], f"cannot hand on .*: {name}$")
        self.assertEqual(self.number("SELECT COUNT(*) FROM message_saga WHERE id = %s", self.saga), 0)
