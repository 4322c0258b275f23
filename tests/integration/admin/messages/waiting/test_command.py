"""`relmq waiting` beside a running consumer. Message N of key K has the id K.N, and a retry waits for an hour."""

import json

from tests.integration.handlers.calls.calls import QUICK, Calls, done, ids
from tests.rig import quick

A0, A1, A2, B0, B1 = *ids([1], range(3)), *ids([2], range(2))


class Commands:
    """The tests for both modes."""

    def begin(self, messages, rule, tier="1h", **keys):
        self.dlx = {"queues": [{"queue": "work", "tiers": [tier]}]}
        self.declare()
        self.sql("DELETE FROM message_action; DELETE FROM message_parked; DELETE FROM message_failure")
        self.service.follow(rule)
        self.use(4, **keys)
        self.put(messages)
        self.launch(QUICK)

    def fail_without_holding(self, messages, **keys):
        """Each message waits in a list of its own."""
        self.begin(messages, lambda _: 500, on_retry="pass", on_error="attempt", **keys)

    def hold(self):
        """Both keys wait behind their first message."""
        self.begin([A0, A1, A2, B0, B1], lambda _: 500, on_error="attempt")
        self.until(self.states, {A0: "retrying", A1: "held", A2: "held", B0: "retrying", B1: "held"})
        self.service.follow(done)

    def waiting(self, *words, **more):
        return self.call("relmq", "waiting", *words, config=self.sections, **more)

    def listed(self, *words):
        return {each["id"]: each for each in map(json.loads, self.waiting("list", "--json", *words).splitlines())}

    def states(self, *words):
        return {msg_id: each["state"] for msg_id, each in self.listed(*words).items()}

    def parked(self):
        return self.column("SELECT msg_id FROM message_parked WHERE replayed_at IS NULL ORDER BY id")

    def actions(self):
        return self.sql("SELECT kind, subject, state, done, why FROM message_action WHERE action_id IS NULL")

    def hint(self, msg_id):
        place = json.loads(self.call("relmq", "trace", "--json", msg_id, config=self.sections))["now"][0]
        return place["command"] and place["command"].split(" --config ")[0]

    def test_the_list_says_why_and_for_what_each_message_waits(self):
        self.hold()
        first, later = (self.listed()[msg_id] for msg_id in (A0, A2))
        self.assertEqual((first["key"], first["attempts"], first["holder"]), ("k0001", 1, None))
        self.assertTrue(first["due_at"] and "500" in first["reason"], first)
        self.assertEqual((later["holder"], later["attempts"], later["due_at"]), (A0, 0, None))
        self.assertEqual([sorted(self.states(*words)) for words in (("--key", "k0002"), ("--reason", "500"), (A1, B0),
                                                                    ("--state", "held", "--key", "k0001"))],
                         [[B0, B1], [A0, B0], [A1, B0], [A1, A2]])
        self.assertRegex(self.waiting("list"), rf"(?s){A0} +retrying +1 +in \d+m .*{A1} +held .* message {A0}")
        self.assertIn("2 message(s), and there are more", self.waiting("list", "--limit", "2"))
        self.assertRegex(self.waiting("show", A1), rf"(?s)waits for +message {A0}\n.*x-relmq-key.*2 bytes\nxx\n")
        self.assertEqual(self.waiting("show", "--payload", A0), "xx")
        self.assertIn("no waiting message typo", self.waiting("show", "typo", status=1))
        self.assertIn("no queue wrok", self.waiting("list", "--queue", "wrok", status=1))
        self.waiting("park", "--yes", status=2)
        self.assertEqual((self.hint(A0), self.hint(A1)),
                         (f"relmq waiting retry --queue work {A0}", "relmq waiting list --queue work --key k0001"))

    def test_status_and_metrics_count_held_keys(self):
        self.hold()
        counts = self.status()["queues"][0]["deferred" if self.has_broker else "lists"]
        self.assertEqual((counts["retrying"], counts["held"]), (2, 3))
        self.assertIn("2 retrying, 3 held", self.call("relmq", "status", config=self.sections))
        server = self.await_page(self.start("relmq", "serve", config=self.sections | {"serve": {"port": 0}}))
        self.addCleanup(self.stop, server)
        series = [f'queue_{name}_messages{{queue="work"}}' for name in ("delayed", "retrying")]
        self.until(lambda: list(map(self.metrics().get, series)), [5, 2])
        page = self.get("/waiting").text  # without serve.actions
        self.assertTrue(f"waits for message <a href='waiting?queue=work&amp;id={A0}'>" in page and
                        "Park" not in page, page)

    def test_a_retry_keeps_the_order_of_a_key(self):
        self.hold()
        self.assertIn("2 message(s) would be retried", self.waiting("retry", "--all"))
        self.assertIn(f"park that one, {A0}", self.waiting("retry", A1, "--yes", status=1))
        self.assertEqual((len(self.states()), self.actions()), (5, ""))
        self.assertIn("1 message(s) retried", self.waiting("retry", "--key", "k0001", "--yes", "--why", "mended"))
        self.until(self.marked, [A0, A1, A2])
        self.until(lambda: sorted(self.states()), [B0, B1])
        self.assertEqual(self.service.ids(200), [A0, A1, A2])
        self.assertEqual(self.actions(), "retry-now work 2 1 mended")

    def test_parking_lets_the_rest_of_a_key_go_on(self):
        self.hold()
        self.waiting("park", A1, "--yes")
        self.assertEqual(self.states("--key", "k0001"), {A0: "retrying", A2: "held"})
        self.waiting("park", A0, "--yes")
        self.until(self.marked, [A2])
        self.assertEqual(self.parked(), [A1, A0])
        self.assertIn("parked by hand: ", self.call("relmq", "parked", "show", A0, config=self.sections))
        self.assertIn("relmq parked replay", self.hint(A0))

    def test_a_key_is_parked_whole_or_not_at_all(self):
        self.hold()
        self.waiting("park", "--all", "--yes", fail="waiting.changed=kill", status=-9)
        self.assertEqual((len(self.states()), self.parked()), (5, []))
        self.until(lambda: "relmq waiting list --queue work" in self.call(
            "relmq", "status", "action-cut-short", config=self.sections, status=(0, 1)))
        self.waiting("park", "--key", "k0001", "--yes")
        self.assertEqual((self.parked(), self.service.ids(200)), ([A0, A1, A2], []))
        self.call("relmq", "parked", "replay", "--yes", config=self.sections)
        self.until(lambda: self.service.ids(200), [A0, A1, A2])

    def test_a_key_that_a_consumer_has_is_left_alone(self):
        self.hold()
        self.service.follow(lambda _: None)
        self.waiting("retry", A0, "--yes")
        self.until_open(1)
        self.assertTrue(self.listed("--state", "running")[A0]["started_at"])
        self.assertIn("3 left out", self.waiting("park", "--key", "k0001", "--yes", status=1))
        self.assertIn("1 left out", self.waiting("retry", A0, "--yes", status=1))
        self.service.follow(done)
        self.until(self.marked, [A0, A1, A2])
        self.assertEqual((self.parked(), self.service.ids(200)), ([], [A0, A1, A2]))

    def test_a_message_that_waits_for_its_service(self):
        self.begin([A0, B0], lambda _: 503)
        self.until(lambda: "service" in self.states().values())
        self.until(lambda: self.waiting("park", A0, "--yes", status=(0, 1)) and self.parked(), [A0])
        self.stop(self.process)
        self.sql("UPDATE message_deferred SET next_attempt_at = NOW(6) + INTERVAL 1 HOUR")
        self.assertIn("1 message(s) retried", self.waiting("retry", "--state", "service", "--yes"))
        self.assertEqual(self.states(), {B0: "waiting"})
        self.service.follow(done)
        self.launch(QUICK)
        self.until(self.marked, [B0])

    def test_a_retry_by_hand_does_not_make_a_key_held(self):
        self.begin([A0], lambda _: 503, on_retry="pass")
        self.until(lambda: self.column("SELECT msg_id FROM message_deferred WHERE strikes IS NOT NULL"), [A0])
        self.stop(self.process)
        self.assertIn("1 message(s) retried", self.waiting("retry", A0, "--yes"))
        self.service.follow(lambda call: 500 if call.id == A0 else 200)
        self.launch(QUICK)
        self.until(self.states, {A0: "retrying"})
        self.put([A1])
        self.until(self.marked, [A1])
        self.until(self.states, {A0: "retrying"})

    def test_retries_that_hold_no_key(self):
        self.fail_without_holding([A0, A1, B0])
        self.until(self.states, dict.fromkeys((A0, A1, B0), "retrying"))
        self.assertEqual(sorted(self.states("--key", "k0001")), [A0, A1])
        self.assertEqual(self.waiting("show", "--payload", B0), "xx")
        self.waiting("retry", A1, "--yes")
        self.until(lambda: self.listed().get(A1, {}).get("attempts"), 2)
        self.service.follow(done)
        self.waiting("park", A0, "--yes")
        self.assertEqual(self.sql("SELECT msg_id, attempts FROM message_parked"), f"{A0} 1")
        self.assertIn("2 message(s) retried", self.waiting("retry", "--reason", "500", "--yes"))
        self.until(self.marked, [A1, B0])
        self.assertEqual(self.states(), {})


class WithBroker(Commands, Calls):
    def test_a_key_is_found_in_the_one_list_of_a_whole_queue(self):
        self.begin([A0, B0, A1], lambda _: 500, on_error="attempt", key_from="queue")
        self.until(lambda: sorted(self.states().values()), ["held", "held", "retrying"])
        self.assertEqual({each["key"] for each in self.listed().values()}, {"k0001", "k0002"})
        self.assertEqual([sorted(self.states("--key", key)) for key in ("k0001", "k0002", "K0001", "k000")],
                         [[A0, A1], [B0], [], []])

    def test_an_open_call_is_listed_and_cannot_be_parked(self):
        self.begin([A0], lambda _: None)
        self.until(self.states, {A0: "running"})
        self.assertIn("is being handled", self.waiting("park", A0, "--yes", status=1))
        self.service.follow(done)
        self.until(self.states, {})

    def test_the_other_retries_keep_their_time(self):
        self.fail_without_holding([A0, A1, B0], tier="15s")
        self.until(self.states, dict.fromkeys((A0, A1, B0), "retrying"))
        self.service.follow(done)
        self.waiting("park", A1, "--yes")
        self.until(self.marked, [A0, B0])
        self.assertEqual(self.parked(), [A1])

    @quick
    def test_parking_needs_only_the_database(self):
        self.fail_without_holding([A0])
        self.until(self.states, {A0: "retrying"})
        said = self.call("relmq", "waiting", "park", A0, "--yes", status=1,
                         config=self.sections | {"mysql": {"port": self.dead_port}})
        self.assertTrue(str(self.dead_port) in said and "message(s)" not in said, said)
        self.call("relmq", "waiting", "park", A0, "--yes",
                  config=self.sections | {"rabbitmq": {"port": self.dead_port}})
        self.assertEqual(self.parked(), [A0])


class WithoutBroker(Commands, Calls):
    has_broker = False

    def test_messages_that_wait_for_their_turn(self):
        self.use(4)
        self.sql("DELETE FROM message_action")
        self.put(many := ids(range(120), range(2)))
        self.assertEqual(set(self.states("--limit", "300").values()), {"waiting"})
        self.assertIn("is due already", self.waiting("retry", many[0], "--yes", status=1))
        self.assertIn("240 message(s) parked", self.waiting("park", "--all", "--yes"))
        self.assertEqual(self.parked(), sorted(many))
        self.assertEqual(self.column("SELECT msg_id FROM message_action WHERE action_id ORDER BY id"), sorted(many))

    def test_a_list_says_what_it_leaves_out(self):
        self.use(4)
        self.put(ids(range(101)))
        self.assertIn("more than 100 messages match", self.waiting("list", "--json"))
        self.assertIn("--key takes one value", self.waiting("park", "--key", "k0001", "--key", "k0002", status=2))

        self.sql("INSERT INTO message_inbox (consumer, msg_id, state, processed_at, lease_until)"
                 " VALUES ('work', 'call', 2, NOW(6), NOW(6) + INTERVAL 1 HOUR)")
        self.assertEqual(self.states("--state", "running"), {"call": "running"})
        self.assertIn("1 open call(s) are left out", self.waiting("list", "--json", "--key", "k0001"))

        self.sql("INSERT INTO message_inbox (consumer, msg_id, state, processed_at)"
                 " WITH RECURSIVE t (n) AS (SELECT 0 UNION ALL SELECT n + 1 FROM t WHERE n < 149)"
                 " SELECT 'work', CONCAT(a.n, '-', b.n), 1, NOW(6) + INTERVAL 1 MINUTE FROM t a, t b")
        self.assertIn("began before the queue's newest 20000 messages", self.waiting("list", "--state", "running"))
        self.assertEqual(self.states("call"), {"call": "running"})

    def test_a_signal_ends_the_command_after_its_transaction(self):
        self.use(4)
        self.put(ids(range(120)))
        (gate := self.folder / self.unique).touch()
        command = self.start("relmq", "waiting", "park", "--all", "--yes", config=self.sections,
                             fail=f"waiting.changed=hold:{gate}")
        self.until(lambda: gate.stat().st_size)
        command.terminate()
        gate.unlink()
        self.ends(command, 3)
        self.assertEqual((len(self.parked()), len(self.states())), (100, 20))
        self.assertIn("100 message(s) parked", command.log())

    def test_the_key_of_a_killed_consumer_is_parked_as_the_hint_says(self):
        self.hold()
        self.service.follow(lambda _: None)
        self.waiting("retry", A0, "--yes")
        self.until_open(1)
        self.kill_process()
        self.assertIn("first pause the queue, and replace a consumer that was killed",
                      self.waiting("park", "--key", "k0001", "--yes", status=1))
        self.call("relmq", "queue", "pause", "work", "--wait", "0s", config=self.sections, status=(0, 1))
        self.launch(QUICK)
        self.until(lambda: self.waiting("park", "--key", "k0001", "--yes", status=(0, 1)) and self.parked(),
                   [A0, A1, A2])

    def test_a_failure_that_has_cost_an_attempt_waits_for_its_delay(self):
        """The row still says that the service was in doubt."""
        self.hold()
        self.sql("UPDATE message_deferred SET judged_at = NOW(6) WHERE msg_id = %s", A0)
        self.assertEqual(sorted(self.states("--state", "retrying")), [A0, B0])

    @quick
    def test_no_message_is_parked_before_an_earlier_one_whose_call_is_open(self):
        """A row that has moved into the table during its call has no lease of its own."""
        self.hold()
        self.stop(self.process)
        self.sql("UPDATE message_inbox SET lease_until = NOW(6) + INTERVAL 1 HOUR WHERE msg_id = %s", A0)
        self.assertIn("3 left out", self.waiting("park", "--all", "--yes", status=1))
        self.assertEqual(self.parked(), [B0, B1])
