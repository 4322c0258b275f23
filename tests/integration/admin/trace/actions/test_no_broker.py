"""The cases of test_parked and test_rows with "broker": "none", and the rights that relmq prints for that."""

from tests.integration.admin.rights import grants_by_table
from tests.integration.dlx.parking import CONFIG
from tests.integration.dlx.rows import NoBroker
from tests.rig import quick

from . import test_parked, test_rows
from .actions import Actions


class Parked(test_parked.Cases, NoBroker, Actions):
    put = Actions.in_table

    @quick
    def test_refused_messages_stay_parked(self):
        self.put("large", "small", body="@")
        self.sql("UPDATE message_parked SET payload = REPEAT('x', @@max_allowed_packet / 2) WHERE msg_id = 'large'")
        self.assertIn("max_allowed_packet; it stays parked", self.confirm(self.replay_all(), "failed", 1)["result"])
        self.assertEqual((self.take(), self.parked()), ([b"small"], ["large"]))

    def test_a_replay_is_refused_if_the_outbox_uses_another_broker(self):
        self.put("a")
        request = self.replay_all()
        other = self.answers(self.begin(request, config=CONFIG | {"broker": "rabbitmq"}))[0]
        self.assertRegex(other["result"], "through no broker")
        self.sql("UPDATE relmq_broker SET broker = 'rabbitmq'")
        self.assertIn("go through RabbitMQ", self.confirm(request, "failed", 0)["result"])
        self.assertIn("go through RabbitMQ", self.ask("preview", kind="replay", queue="orders")["error"])
        self.assertEqual((self.take(), self.parked()), ([], ["a"]))

    def test_the_printed_rights_are_enough(self):
        grants = grants_by_table(self, "serve", config=CONFIG | {"serve": {"actions": True}},
                                 env={"RELMQ_SERVE_PASSWORD": self.page_password})
        config = self.account(*(f"{rights} ON {table}" for rights, table in grants))
        for _ in "the first replay", "and a copy of it":
            self.put("a")
            answer = self.answers(self.begin(self.replay_all(), config=config))[0]
            self.assertEqual((answer["state"], answer["done"]), ("done", 1), answer)


class Rows(NoBroker, test_rows.Rows):
    pass
