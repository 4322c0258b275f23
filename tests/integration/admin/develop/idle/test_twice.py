"""`relmq run --until-idle --twice` and `relmq try --call --twice` repeat each call, and judge the service's claim."""

import json
import sys

from tests.rig import SOURCE, quick

from . import claiming
from .suite import Suite, queue

UNCLAIMED = r"unclaimed: the handler of orders answered with a success, but had committed no claim in this database"


class Service(Suite):
    servers = ("mysql",)
    queue_keys = {}

    def prepare(self):
        super().prepare()
        self.sql("CREATE TABLE calls (id SERIAL PRIMARY KEY, n INT)")

    def handler(self):
        server = self.http_server(claiming.OverHttp)
        server.database = self.database
        return {"kind": "http", "url": server.url}

    def open_service(self, sections=None, **keys):
        orders = {"queue": "orders", "handler": self.handler()} | self.queue_keys | keys
        self.set_up(orders, queue(name="next"), **sections or {})

    def send(self, n, key="", to="orders", **body):
        self.sql("INSERT INTO message_outbox (msg_id, routing_key, business_key, payload) VALUES (%s, %s, %s, %s)",
                 f"m {n}", to, key, json.dumps({"n": n} | body))

    def column(self, table):
        return [n for n, in self.rows(f"SELECT n FROM {table} ORDER BY id")]


class Program(Service):
    def handler(self):
        self.env["PYTHONPATH"] = str(SOURCE)
        (login := self.folder / "login.json").write_text(json.dumps(self.database.login))
        return {"kind": "exec", "command": [sys.executable, "-B", "-m", claiming.__name__, str(login)]}


class Run:
    def test_a_service_that_claims_gets_each_message_twice_and_in_order(self):
        self.open_service()
        for n in range(1, 21):
            self.send(n, "anna")

        self.assertEqual(self.expect_effects(20, "--twice"), "")
        self.assertEqual(self.column("effects"), list(range(1, 21)))
        self.assertEqual(self.column("calls"), sorted([*range(1, 21)] * 2))

    def test_a_forgotten_claim_doubles_the_effect_and_is_named(self):
        self.open_service()
        self.send(1, "anna", fault="no claim")
        self.send(2, "anna", fault="no claim")
        self.send(3, "anna")

        left = self.expect_effects(5, "--twice", status=8)
        self.assertRegex(left, rf"\A{UNCLAIMED}, 2 times, first for message m 1; .* commit before you answer\n\Z")

    def test_emitted_messages_are_sent_once(self):
        self.open_service()
        self.send(1, next=2)
        self.assertEqual(self.expect_effects(2, "--twice"), "")

    def test_an_emit_that_the_repeated_answer_lacks_is_lost(self):
        self.open_service()
        self.send(1, next=2, fault="forgets its answer")
        self.send(3, fault="no claim")

        left = self.expect_effects(3, "--twice", status=7)
        self.assertRegex(left, rf"\Aunsafe: .* other messages in emit, for message m 1; .*\n{UNCLAIMED}.*\n\Z")

    def test_a_refused_copy_is_parked(self):
        self.open_service()
        self.send(1, fault="refuses the copy")

        left = self.expect_effects(1, "--twice", status=4)
        self.assertRegex(left, r"\Aparked: .*\nunsafe: .* not accept a repeated call, .* m 1 \(.*duplicate key")
        self.assertIn("run 'relmq uninstall'", self.call("relmq", "trace", "m 1"))  # and not as relmq's own advice
        self.assertNotIn("relmq uninstall --config", self.call("relmq", "status", status=(0, 1)))

    def test_a_body_that_waits_in_the_file_is_repeated_too(self):
        self.configure(consumer={"memory": 0})
        self.open_service()
        self.send(1, "anna", padding="x" * 5000)
        self.send(2, "anna", padding="x" * 5000, fault="no claim")
        self.send(3, "anna", padding="x" * 5000)

        self.assertRegex(self.expect_effects(4, "--twice", status=8), rf"\A{UNCLAIMED}, for message m 2; ")
        self.assertEqual(self.column("calls"), [1, 1, 2, 2, 3, 3])

    def test_a_call_is_judged_and_repeated_after_the_consumer_has_lost_its_session(self):
        self.open_service()
        self.send(1, "anna", fault="ends the consumer's sessions")
        self.send(2, "anna")

        self.assertEqual(self.expect_effects(2, "--twice"), "")
        self.assertEqual(self.column("effects"), [1, 2])
        self.assertGreaterEqual(self.column("calls").count(1), 2)

    def test_a_claim_that_is_committed_with_a_failure_loses_the_effect(self):
        self.open_service()
        self.send(1, fault="commits a failure")

        left = self.expect_effects(0, "--twice", "--due-within=30s", status=7)
        self.assertRegex(left, r"\Aunsafe: .* committed its claim, but answered with a failure, .*out of stock.*\n\Z")

    def test_failures_without_a_claim_are_no_fault_and_keep_the_order(self):
        self.open_service(on_error="attempt", on_retry="hold_key", tiers=["100ms"])
        self.send(1, "anna")
        self.send(2, "anna", fault="fails at call 1")
        self.send(3, "anna")
        self.send(4, "ben", fault="rejects")

        self.assertRegex(self.expect_effects(3, "--twice", "--due-within=30s", status=4), r"\Aparked: .* m 4 .*\n\Z")
        self.assertEqual([n for n in self.column("calls") if n != 4], [1, 1, 2, 2, 2, 3, 3])

    def test_once_per(self):
        self.open_service(once_per="payload.order", compare=[], rate=5)  # the rate would let another message in between
        for n in range(1, 9):
            self.send(n, f"key {n}", order=n % 2)

        self.assertEqual(self.expect_effects(2, "--twice"), "")
        self.assertEqual(sorted(self.column("calls")), sorted(self.column("effects") * 2))

    def test_a_repeated_call_may_fail_once(self):
        self.open_service(on_error="attempt", tiers=["100ms"])
        self.send(1, fault="fails at call 2")

        self.assertEqual(self.expect_effects(1, "--twice", "--due-within=30s"), "")
        self.assertEqual(self.column("calls"), [1, 1, 1])

    def test_a_failure_is_not_blamed_for_the_claim_of_an_earlier_call(self):
        self.open_service(on_error="attempt", tiers=["100ms"])
        self.call("relmq", "try", "orders", '{"n": 1}', "--call", "--id", "m 1")
        self.send(1, fault="fails at call 2")
        self.assertEqual(self.expect_effects(1, "--twice", "--due-within=30s"), "")

    def test_a_saga_needs_the_reply_again(self):
        saga = {"name": "trip", "queue": "trip", "within": "1h",
                "steps": [{"name": "hotel", "command": "orders", "optional": True}]}
        self.open_service({"sagas": [saga]})
        self.send(1, to="trip")
        self.assertEqual(self.expect_effects(1, "--twice"), "")

        self.send(2, to="trip", fault="forgets its answer")
        self.assertRegex(self.expect_effects(2, "--twice", status=7), r"\Aunsafe: .* without its reply, .*\n\Z")


class RunHttp(Run, Service):
    def test_without_the_option_nothing_is_repeated(self):
        self.open_service()
        self.send(1, fault="no claim")
        self.assertEqual(self.expect_effects(1), "")

    def test_a_claim_that_is_committed_with_a_503_loses_the_effect(self):
        self.open_service()
        self.send(1, fault="commits an outage")
        self.assertRegex(self.expect_effects(0, "--twice", "--due-within=30s", status=7), "committed its claim.*503")

    def test_a_daemon_refuses_the_option(self):
        self.open_service()
        self.assertIn("needs --until-idle", self.call("relmq", "run", "--twice", status=2))


class RunHttpAtOnceWithBroker(Run, Service):
    servers = ("mysql", "rabbitmq")
    queue_keys = {"concurrency": 8}


class RunExecWithBroker(Run, Program):
    servers = ("mysql", "rabbitmq")

    def test_a_crash_at_the_repeated_call_is_named(self):
        self.open_service()
        self.send(1, fault="crashes at the copy")
        self.assertRegex(self.expect_effects(1, "--twice", status=5), r"\nunsafe: .* not accept a repeated call, ")


class Try:
    def twice(self, *words, status=0, **body):
        """Returns the lines from the first call on."""
        said = self.call("relmq", "try", "orders", json.dumps({"n": 1} | body), "--call", "--twice", *words,
                         status=status)
        lines = said[said.find("first call"):].splitlines() if "first call" in said else said.splitlines()
        return [line for line in lines if not line.startswith("answer: HTTP")]

    def test_a_forgotten_claim(self):
        self.open_service()
        lines = self.twice(fault="no claim", status=8)

        self.assertEqual((lines[1], lines[3]), ("claim: not committed", "claim: not committed"))
        self.assertRegex(lines[-1], UNCLAIMED)
        self.assertEqual(self.column("effects"), [1, 1])

    def test_unsafe_answers(self):
        self.open_service()
        self.assertIn("not accept a repeated call", self.twice(fault="refuses the copy", status=4)[-1])
        self.assertIn("committed its claim, but", self.twice(fault="commits a failure", status=4)[-1])
        self.assertIn("other messages in emit", self.twice(fault="changes its answer", next=2, status=7)[-1])
        self.assertIn("other messages in emit", self.twice(fault="forgets its answer", next=2, status=7)[-1])

    def test_a_failed_call_is_not_repeated(self):
        self.open_service()
        self.assertRegex(self.twice(fault="rejects", status=4)[-1], "^outcome: parked: .*not this one")
        self.assertEqual(self.column("calls"), [1])

    def test_an_id_that_is_claimed_tests_nothing(self):
        self.open_service()
        self.twice("--id", "m 1")
        self.assertIn("has claimed this message before", self.twice("--id", "m 1", status=1)[-1])
        self.assertEqual(self.column("calls"), [1, 1])


class TryHttp(Try, Service):
    @quick
    def test_a_service_that_claims(self):
        self.open_service()
        lines = self.twice()

        self.assertEqual(lines[:-1], ["first call", "claim: committed", "second call, as if a crash had lost the first"
                                      " answer", "claim: committed", "outcome: done"])
        self.assertRegex(lines[-1], "^passed: ")
        self.assertEqual((self.column("calls"), self.column("effects")), ([1, 1], [1]))

    def test_misuse(self):
        self.open_service()
        self.assertIn("needs --call", self.call("relmq", "try", "orders", "{}", "--twice", status=2))
        self.assertIn("makes the claim itself", self.call("relmq", "try", "next", "{}", "--call", "--twice", status=2))
        self.assertEqual(self.column("calls"), [])


class TryExec(Try, Program):
    pass
