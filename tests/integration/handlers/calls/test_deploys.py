"""What the consumers of a queue agree on through its row, and what status says meanwhile."""

from tests.rig import manage

from .calls import QUICK, Calls, done, ids

ROUNDS = QUICK.partition(",")[0]  # and no message leaves the prefetch


class Deploys(Calls):
    def row(self, column):
        return self.column(f"SELECT {column} FROM relmq_layout WHERE queue = 'work'")

    def unacked(self):
        return sorted(each["wants"]["in_hand"] for each in self.reports())

    def start_with(self, prefetch=10, **keys):
        count = len(self.reports())
        self.use(1, {"prefetch": prefetch, "report_interval": "500ms"}, **keys)
        process = self.launch(ROUNDS)
        self.until(self.subscribed, [True] * (count + 1))
        return process

    def kill_and_forget(self):
        self.kill_process()
        self.sql("DELETE FROM relmq_consumer")

    def until_said(self, words):
        self.until(lambda: words in self.call("relmq", "status", config=self.sections))

    def test_a_lower_prefetch_waits_for_the_end_of_the_backlog(self):
        self.put(messages := ids([0], range(40)))
        for prefetch in 30, 10:
            self.start_with(prefetch)
            self.until(self.unacked, [30])
            self.kill_and_forget()
        self.start_with(10)
        self.until_said("its prefetch falls from 30 to 10 when the queue has no backlog")
        self.service.follow(done)
        self.until(lambda: self.row("prefetch"), [10])
        self.until_logged(self.process, "subscribes anew with prefetch 10")
        self.service.follow(lambda _: None)
        self.put(more := ids([1], range(40)))
        self.until(self.unacked, [10])
        self.finish(messages + more)
        self.assertEqual(self.disorder(), "")

    def test_a_lower_prefetch_waits_for_the_end_of_a_resize(self):
        """Meanwhile no process subscribes to the work queue, so none can see what an earlier one has returned."""
        self.start_with(30, partitions=2)
        self.until(lambda: self.row("partitions"), [2])
        self.put(messages := ids([0]))
        self.until_open(1)
        self.kill_and_forget()
        self.sql("UPDATE relmq_layout SET wanted = 1")
        self.use(1, {"prefetch": 10, "report_interval": "500ms"})
        self.launch(ROUNDS)
        self.until_said("its prefetch falls from 30 to 10")
        times = set()
        self.until(lambda: times.update(self.column("SELECT reported_at FROM relmq_consumer")) or len(times) > 5)
        self.assertEqual((self.row("partitions"), self.row("prefetch")), ([2], [30]))
        self.service.follow(done)
        self.until(lambda: self.row("prefetch"), [10])
        self.finish(messages)

    def test_a_higher_prefetch_holds_for_all_at_once(self):
        old = self.start_with(10)
        self.start_with(30)
        self.until_logged(old, "subscribes anew with prefetch 30")
        self.until_said("its prefetch falls from 30 to 10 when all consumers want that")
        self.put(messages := ids([0], range(40)))
        self.until(self.unacked, [0, 30])
        self.finish(messages)
        self.stop(old)

    def return_the_first_ten_last(self):
        for prefetch in 30, 10:
            self.start_with(prefetch)
            self.until(self.unacked, [prefetch])
            self.kill_and_forget()
            self.sql("DELETE FROM relmq_layout")  # as an older consumer, which reads no row

    def let_the_broker_reorder(self, headers=None, rest_written="DEFAULT"):
        messages = ids([0], range(30))
        self.put(messages[:10], headers=headers)
        self.addCleanup(self.sql, "SET timestamp = DEFAULT")
        self.sql(f"SET timestamp = {rest_written}")
        self.put(messages[10:], headers=headers)
        return self.consume_the_first_ten_last(messages)

    def consume_the_first_ten_last(self, messages):
        self.return_the_first_ten_last()
        self.service.follow(done)
        self.start_with(10)
        self.until(self.marked, messages)
        self.stop(self.process)
        self.assertEqual(self.service.ids(200), messages[10:] + messages[:10])
        return messages

    def test_retries_have_no_order(self):
        self.let_the_broker_reorder({"x-relmq-attempt": 2})
        self.assertEqual(self.disorder(), "")

    def let_the_broker_reorder_without_a_relay(self, headers):
        for msg_id in (messages := ids([0], range(30))):
            manage("POST", f"exchanges/{self.name}/amq.default/publish", {
                "routing_key": "work", "payload": "xx", "payload_encoding": "string",
                "properties": {"message_id": msg_id, "delivery_mode": 2, "headers": headers | {
                    "x-relmq-key": "k0000", "x-relmq-created-us": 1 + messages.index(msg_id)}}})
        return self.consume_the_first_ten_last(messages)

    def test_replays_have_no_order(self):
        self.let_the_broker_reorder_without_a_relay(
            {"x-relmq-replayed": 1, "x-relmq-replay-force": 1, "x-relmq-replay-out-of-order": 1})
        self.assertEqual(self.disorder(), "")

    def test_a_message_that_was_written_later_is_not_overtaken(self):
        """A consumer sees such counts when a queue serves it again after a network partition."""
        self.let_the_broker_reorder(rest_written="UNIX_TIMESTAMP() - 600")
        self.assertEqual(self.disorder(), "")

    def test_the_copy_of_a_held_message_is_not_overtaken(self):
        self.put(messages := ids([0], range(30)))
        self.return_the_first_ten_last()
        for msg_id in messages:
            self.sql("INSERT INTO message_deferred (consumer, business_key, msg_id, properties, headers, payload,"
                     " attempts, next_attempt_at) VALUES (%s, %s, %s, '', '', 'xx', 1, NOW() + INTERVAL 1 HOUR)",
                     self.inbox, msg_id.split(".")[0], msg_id)
        self.start_with(10, on_retry="hold_key")
        self.until(lambda: self.column("SELECT COUNT(*) FROM message_deferred WHERE copies > 0"), [30])
        self.stop(self.process)
        self.assertEqual(self.disorder(), "")

    def test_status_sees_when_the_broker_has_changed_the_order(self):
        messages = self.let_the_broker_reorder()
        self.assertIn(f"the broker delivered {messages[9]} after a later message", self.disorder())
        self.sql("DELETE FROM relmq_consumer_sum")

    def test_without_a_relays_numbers_the_delivery_counts_tell(self):
        messages = self.let_the_broker_reorder_without_a_relay({})
        self.assertIn(f"the broker delivered {messages[9]} after a later message", self.disorder())
        self.sql("DELETE FROM relmq_consumer_sum")

    def test_hold_key_holds_in_the_old_process_too(self):
        old = self.start_with(on_retry="pass", on_error="attempt")
        new = self.start_with(on_error="attempt")
        self.until_said('its on_retry becomes "pass" when all consumers want that')
        self.service.follow(lambda call: 500 if call.id == "a.0" and call.attempt < 3 else 200)
        self.put(["a.0", "a.1"])
        self.until(lambda: self.service.ids(200), ["a.0", "a.1"])
        self.stop(new)
        self.until(lambda: self.row("holds_keys"), [0])
        self.stop(old)

    def test_status_names_the_retries_from_before_hold_key(self):
        self.dlx = {"queues": [{"queue": "work", "tiers": ["1h"]}]}
        self.call("relmq-test-declare", config={"dlx": self.dlx})
        self.service.follow(lambda _: 500)
        self.put(["a.0", ".keyless"])
        self.start_with(on_retry="pass", on_error="attempt")
        self.until(lambda: self.reports()[0]["total"]["retried"], 2)
        self.assertEqual(self.disorder(), "")
        self.stop(self.process)
        self.start_with()
        self.until(lambda: "such as a.0" in self.disorder())
        self.sql("DELETE FROM message_deferred WHERE msg_id = 'a.0'")
        self.assertEqual(self.disorder(), "")
        self.stop(self.process)

    def test_beside_the_row_of_another_virtual_host_the_running_consumers_give_the_name(self):
        self.sql("INSERT INTO relmq_layout (queue, changed_at, vhost, inbox)"
                 " VALUES ('work', NOW(), 'staging', 'other')")
        self.start_with()
        self.until(lambda: any(report["subscribed"] for report in self.reports()))
        self.use(1, name="third")
        self.assertIn('its running consumers have another "name"',
                      self.call("relmq-consumer", config=self.sections, status=2))

    def test_the_row_of_another_virtual_host_is_left_alone(self):
        self.sql("INSERT INTO relmq_layout (queue, changed_at, vhost, inbox, prefetch)"
                 " VALUES ('work', NOW(), 'staging', 'other', 30)")
        self.put(messages := ids([0], range(40)))
        self.start_with(10)
        self.until(self.unacked, [10])
        self.finish(messages)
        self.assertEqual(self.row("CONCAT(inbox, prefetch)"), ["other30"])
