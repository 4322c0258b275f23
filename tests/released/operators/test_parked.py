"""Replaying, correcting, dropping, exporting and importing parked messages, by command and by SQL."""

from .harness import procedure
from .shop import MAIL, ORDERS, Shop, WithoutBroker, queue


class WithParkedMessages(Shop):
    def begin(self):
        """Two batches are parked, and would now succeed."""
        self.install()
        self.launch()
        self.park("first", 3)
        self.park("second", 2)
        self.mend_handlers()


class Commands(WithParkedMessages):
    @procedure
    def test_inspect_and_replay(self):
        self.begin()
        self.operate("relmq parked list --by reason")
        self.expect("body", self.operate("relmq parked show --body raw first-2"), '{"batch": "first", "n": 2}')
        self.operate("relmq parked replay")
        self.expect_parked("first 1-3, second 1-2")

        self.operate("relmq parked replay --key first --yes")
        self.expect_effects({ORDERS: "first 1-3"}, key="first")
        self.expect_parked("second 1-2")

    @procedure
    def test_correct_one_message_and_send_others_to_another_queue(self):
        self.consume(queue(ORDERS), queue(MAIL))
        self.begin()
        (self.folder / "edited.json").write_text('{"batch": "edited", "n": 7}')
        self.operate("relmq parked replay --edit edited.json --why corrected --yes first-2")
        self.expect_effects({ORDERS: "edited 7"}, key="first")

        self.operate(f"relmq parked replay --key second --to queue:{MAIL} --yes")
        self.expect_effects({ORDERS: "edited 7", MAIL: "second 1-2"}, key="second")
        self.expect_parked("first 1, first 3")

    @procedure
    def test_export_drop_and_import(self):
        self.begin()
        self.operate("relmq parked export --save all.jsonl")
        self.operate("relmq parked drop --key first --yes 2", 1)
        self.operate("relmq parked drop --key first --yes 3 --save dropped.jsonl")
        self.expect_parked("second 1-2")

        self.operate("relmq parked import --yes dropped.jsonl")
        self.operate("relmq parked import --yes all.jsonl")
        self.expect_parked("first 1-3, second 1-2")
        self.operate("relmq parked replay --key first --yes")
        self.expect_effects({ORDERS: "first 1-3"}, key="first")

    @procedure
    def test_drop_a_message_and_send_it_anew(self):
        self.begin()
        self.operate("relmq parked drop --key second --yes 2 --why 'sent anew'")
        self.write("second", 2, key="second")
        self.expect_effects({ORDERS: "second 1-2"}, key="second")

    @procedure
    def test_restore_what_an_action_has_dropped(self):
        self.begin()
        self.operate("relmq parked drop --key first --yes 3")
        dropped = self.sql("SELECT message FROM message_action WHERE action_id IS NOT NULL ORDER BY id")
        self.operate("relmq parked import --yes -", input=dropped)
        self.operate("relmq parked replay --key first --yes")
        self.expect_effects({ORDERS: "first 1-3"}, key="first")


class CommandsWithoutBroker(WithoutBroker, Commands):
    pass


class InTheTable(WithParkedMessages):
    @procedure
    def test_replay_by_sql(self):
        self.begin()
        self.launch("relmq parked watch")
        self.until_sql("SELECT COUNT(*) FROM message_parked", 5)

        account = self.account("person")
        person = self.database.using(self.name, user=account.name, password=account.password)
        self.expect("rows in the view", person.number("SELECT COUNT(*) FROM message_parked_text"), 5)
        person.sql("UPDATE message_parked SET replay_at = NOW(6)"
                   " WHERE queue = 'orders' AND business_key = 'first' AND replay_at IS NULL")
        self.until_sql("SELECT COUNT(replayed_at) FROM message_parked", 3)
        self.expect_effects({ORDERS: "first 1-3"}, key="first")

        self.operate("relmq purge unparked --older-than 0s --yes")
        self.expect("parked rows", self.number("SELECT COUNT(*) FROM message_parked"), 2)
