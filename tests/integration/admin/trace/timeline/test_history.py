"""relmq trace --key finds finished messages and steps, within a bound that --since extends."""

import json
import re
import shlex

from tests.integration.admin.show.serve import test_services as services
from tests.rig import ENV, quick

from .tracing import Tracing, hash_of

ANNA = hash_of("anna")
BOUND = "trace.bound_rows=5000"
NUMBERS = ("WITH RECURSIVE d (n) AS (SELECT 0 UNION ALL SELECT n + 1 FROM d WHERE n < 199),"
           " numbers (n) AS (SELECT a.n * 200 + b.n FROM d a, d b)")


class History(Tracing):
    def fill(self, count, consumer="orders", age="n MINUTE", key_hash=1):
        """The ids are m0, m1 and so on."""
        self.sql(f"INSERT INTO message_inbox (consumer, msg_id, processed_at, business_key_hash) {NUMBERS}"
                 f" SELECT '{consumer}', CONCAT('m', n), NOW(6) - INTERVAL {age}, {key_hash} FROM numbers"
                 f" WHERE n < {count}")

    def give_to_anna(self, *ids, consumer="orders"):
        for msg_id in ids:
            self.sql("UPDATE message_inbox SET business_key_hash = %s WHERE consumer = %s AND msg_id = %s",
                     ANNA, consumer, msg_id)


class Finding(History):
    @quick
    def test_a_key_finds_its_finished_messages_and_their_steps(self):
        self.insert("step", entity="placed", step="charge", business_key_hash=ANNA)
        self.insert("inbox", msg_id="placed", business_key_hash=ANNA)
        self.insert("step", entity="4711", step="paid", msg_id="paid", business_key_hash=ANNA)
        self.insert("inbox", msg_id="paid", business_key_hash=ANNA)
        self.insert("step", entity="4711", step="sold", msg_id="bobs", business_key_hash=hash_of("bob"))
        self.insert("inbox", msg_id="bobs", business_key_hash=hash_of("bob"))

        trace = self.trace("--key", "anna")
        self.assertEqual([(e["event"], e["msg_id"], e["text"]) for e in trace["events"]],
                         [("step", "placed", "step charge for placed is done"),
                          ("done", "placed", "the handler succeeded"),
                          ("step", "paid", "step paid for 4711 is done"),
                          ("done", "paid", "the handler succeeded")])
        self.assertEqual((trace["messages"], trace["notes"]), (2, []))

        self.assertEqual(self.states("--key", "4711"), {"paid": "done", "bobs": "done"})
        self.assertEqual(self.events("placed"), [("step", "placed"), ("done", "placed")])
        self.assertEqual(self.states("--key", "carl", status=1), {"carl": "unknown"})

    def test_a_step_is_done_only_with_its_message(self):
        rows = {"done": {}, "same": {"payload_hash": 1}, "edited": {"payload_hash": 2}, "open": {"state": 2},
                "erased": {"lease_owner": "preempted"}, "forgotten": None}
        for name, row in rows.items():
            self.insert("step", entity="anna", step=name, msg_id=name, payload_hash=1)
            if row is not None:
                self.insert("inbox", msg_id=name, **row)
        self.insert("step", entity="anna", step="relmq running 17")

        self.assertEqual([event for event in self.events("--key", "anna") if event[0] in ("step", "begun")],
                         [("step", "done"), ("step", "same"), ("begun", "edited"), ("begun", "open"),
                          ("begun", "erased"), ("begun", "forgotten"), ("begun", "anna")])

    def test_a_step_alone_counts_as_found(self):
        self.insert("step", consumer="a program without ids", entity="anna", step="charge")
        for question in ["anna"], ["--key", "anna"]:
            self.assertEqual(self.events(*question), [("step", "anna")])
            self.assertEqual(self.states(*question), {"anna": "unknown"})

    def test_the_newest_messages_of_all_queues_are_shown(self):
        self.fill(3000, age="n + 1 MINUTE", key_hash=ANNA)
        self.insert("inbox", consumer="post", msg_id="newest", business_key_hash=ANNA)

        trace = self.trace("--key", "anna")
        self.assertEqual({place["msg_id"] for place in trace["now"]}, {"newest", *(f"m{n}" for n in range(99))})
        self.assertEqual(trace["notes"], ["only 100 messages are shown: trace one id"])

    def test_the_steps_are_cut(self):
        self.sql(f"INSERT INTO message_step (consumer, entity, step) {NUMBERS}"
                 " SELECT 'orders', 'anna', n FROM numbers WHERE n < 201")
        trace = self.trace("--key", "anna")
        self.assertEqual(len(trace["events"]), 200)
        self.assertIn("only 200 steps are shown", trace["notes"][0])

    def test_the_page_searches_too(self):
        self.insert("step", entity="m", step="<u>charge", business_key_hash=ANNA)
        self.insert("inbox", msg_id="m", business_key_hash=ANNA)
        self.serve()
        page = self.get("/trace?key=anna").text
        self.assertRegex(services.text_of(page, "timeline"), "step <u>charge for m is done.* the handler succeeded")
        self.assertNotIn("<u>", page)


class Bounds(History):
    def setUp(self):
        super().setUp()
        self.env["RELMQ_FAIL_PATIENT"] = "1"  # only the bound of rows ends these searches

    def rows_read(self):
        return sum(int(count) for _, count in self.rows("SHOW GLOBAL STATUS LIKE 'Handler_read_prev'"))

    @quick
    def test_the_note_of_a_bounded_search_leads_further(self):
        key = "-it's anna"
        self.fill(12000)
        self.sql("UPDATE message_inbox SET business_key_hash = %s WHERE msg_id IN ('m10', 'm11999')", hash_of(key))

        trace = self.trace("--key", key, fail=BOUND)
        self.assertEqual([place["msg_id"] for place in trace["now"]], ["m10"])
        (note,) = trace["notes"]
        self.assertRegex(note, r"searched back to [-\d]+ [:.\d]+ UTC, 3d ago")

        further = shlex.split(re.search("`relmq trace (.*)`", note)[1])
        trace = self.trace(*further, fail=BOUND)
        self.assertEqual(([place["msg_id"] for place in trace["now"]], trace["notes"]), (["m10", "m11999"], []))

    def test_since_goes_back_as_far_as_it_says(self):
        self.fill(20000)
        self.give_to_anna("m9000", "m19000")

        trace = self.trace("--key", "anna", "--since", "7d", fail=BOUND)
        self.assertEqual([place["msg_id"] for place in trace["now"]], ["m9000"])
        self.assertRegex(trace["notes"][0], "[78]d ago")
        self.assertEqual(len(self.states("--key", "anna", "--since", "99999999999d", fail=BOUND)), 2)

    def test_a_busy_queue_hides_no_quiet_one_and_claims_cost_nothing(self):
        self.fill(30000, consumer="busy", age="n MICROSECOND")
        self.fill(30000, consumer="busy/relmq-handler")
        self.fill(4000, consumer="quiet", age="n HOUR")
        self.give_to_anna("m3999", consumer="quiet")
        self.assertEqual(self.states("--key", "anna", fail="trace.bound_rows=10500"), {"m3999": "done"})

    def test_an_entity_is_found_beyond_the_bound(self):
        self.fill(12000)
        self.insert("step", entity="anna", step="placed", msg_id="m11999", created_at="2001-01-01")
        self.assertEqual(self.events("--key", "anna", fail=BOUND), [("step", "m11999"), ("done", "m11999")])

    def test_no_row_is_missed_where_pages_meet_or_times_are_equal(self):
        for age in "n MINUTE", "n DIV 7 MINUTE", "n DIV 9000 MINUTE":
            self.sql("DELETE FROM message_inbox")
            self.fill(12000, age=age)
            ids = [f"m{page + n}" for page in range(2000, 12000, 2000) for n in range(-12, 4)]
            self.give_to_anna(*ids)

            trace = self.trace("--key", "anna", "--since", "30d", fail=BOUND)
            self.assertEqual(({place["msg_id"] for place in trace["now"]}, trace["notes"]), (set(ids), []), age)

    def test_the_server_reads_little_more_than_the_bound(self):
        for age in "n MINUTE", "0 MINUTE":
            self.sql("DELETE FROM message_inbox")
            self.fill(40000, age=age)

            before = self.rows_read()
            (note,) = self.trace("--key", "anna", fail="trace.bound_rows=20000", status=1)["notes"]
            self.assertIn("older ones may be missing", note)
            self.assertAlmostEqual(self.rows_read() - before, 20000, delta=1000, msg=age)

    def test_since_needs_an_age(self):
        self.relmq("trace", "--key", "anna", "--since", "0s", status=2)


class Lacking(History):
    def setUp(self):
        super().setUp()
        self.insert("step", entity="m", step="charge", business_key_hash=ANNA)
        self.insert("inbox", msg_id="m", business_key_hash=ANNA)

    def test_a_database_without_the_columns(self):
        self.sql("ALTER TABLE message_inbox DROP business_key_hash, DROP duplicate_of, DROP idempotency_key;"
                 "ALTER TABLE message_step DROP business_key_hash, DROP msg_id, DROP payload_hash,"
                 " DROP idempotency_key")

        (note,) = self.trace("--key", "anna", status=1)["notes"]
        self.assertRegex(note, "finished messages were not searched .* run `relmq migrate")
        self.assertEqual(self.events("--key", "m"), [("step", "m")])
        self.assertEqual(self.events("m"), [("step", "m"), ("done", "m")])
        self.assertEqual(self.trace("m")["not_searched"], ["finished messages"])

    def test_an_account_that_may_not_read_the_steps(self):
        self.sql(f"CREATE USER {self.name} IDENTIFIED BY %s", ENV["RELMQ_MYSQL_PASSWORD"])
        self.addCleanup(self.sql, f"DROP USER {self.name}")
        for table in set(self.sql("SHOW TABLES").split()) - {"message_step"}:
            self.sql(f"GRANT SELECT ON {table} TO {self.name}")
        self.configure(mysql={"user": self.name})

        for question in ["m"], ["--key", "anna"]:
            self.assertEqual(self.events(*question), [("done", "m")])
            (note,) = self.trace(*question)["notes"]
            self.assertIn("steps were not searched", note)


class AtAnotherService(services.Pair):
    def test_its_step_counts_as_found(self):
        self.stock.sql("INSERT INTO message_step (consumer, entity, step, business_key_hash)"
                       f" VALUES ('stock', 'm', 'reserve', {ANNA})")
        (event,) = json.loads(self.relmq("trace", "--json", "--key", "anna"))["events"]
        self.assertEqual((event["service"], event["event"]), ("stock", "step"))
