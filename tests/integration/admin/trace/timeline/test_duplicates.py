"""The trace of a message that once_per has dropped, and of a service's claim under an idempotency key."""

import json

from tests.integration.admin.show.serve import test_services as services
from tests.rig import quick

from .tracing import Tracing


class Duplicates(Tracing):
    @quick
    def test_a_duplicate_names_the_message_that_came_first(self):
        self.insert("inbox", msg_id="second", duplicate_of="-the first")
        self.insert("failure", msg_id="second", queue="orders", state=3, failures=0)  # says "done" too

        trace = self.trace("second")
        (place,), (event,) = trace["now"], trace["events"]
        self.assertEqual((event["event"], place["state"]), ("duplicate", "duplicate"))
        self.assertEqual(place["duplicate_of"], "-the first")
        self.assertIn("as a duplicate of -the first", place["text"])
        self.assertEqual(place["command"], f"relmq trace --config {self.file} -- '-the first'")

    def test_the_first_message_may_be_unknown(self):
        self.insert("inbox", msg_id="second", duplicate_of="")
        (place,) = self.trace("second")["now"]
        self.assertEqual((place["state"], place["duplicate_of"], place["command"]), ("duplicate", None, None))
        self.assertIn("as a duplicate of an earlier message", place["text"])

    def test_another_consumer_has_done_the_same_message(self):
        self.insert("inbox", msg_id="m", duplicate_of="first")
        self.insert("inbox", msg_id="m", consumer="post")
        self.assertEqual([(p["consumer"], p["state"], "duplicate_of" in p) for p in self.trace("m")["now"]],
                         [("orders", "duplicate", True), ("post", "done", False)])

    def test_the_page_links_to_the_first_message(self):
        self.insert("inbox", msg_id="second", duplicate_of="<u>first")
        self.serve()
        page = self.get("/trace?id=second").text
        self.assertIn("<b>duplicate</b>", page)
        self.assertIn("came first: <a href='trace?id=%3Cu%3Efirst'>", page)
        self.assertNotIn("<u>", page)

    def test_a_claim_is_found_under_the_idempotency_key(self):
        self.insert("inbox", msg_id="m", consumer="my hooks", state=2, idempotency_key="order 7")
        self.assertEqual(self.events("m"), [("started", "m")])

        self.insert("inbox", msg_id="order%207", consumer="my%20hooks/relmq-handler")
        self.assertEqual(self.events("m"), [("started", "m"), ("claimed", "m")])

    def test_a_key_that_equals_the_id_gives_one_claim(self):
        self.insert("inbox", msg_id="m", consumer="orders/relmq-handler")
        self.insert("inbox", msg_id="m", idempotency_key="m")
        self.assertEqual(self.events("m"), [("claimed", "m"), ("done", "m")])


class AtAnotherService(services.Pair):
    def test_its_duplicate_proposes_the_trace_of_the_first_message(self):
        self.stock.sql("INSERT INTO message_inbox (consumer, msg_id, duplicate_of) VALUES ('stock', 'second', 'first')")
        (place,) = json.loads(self.relmq("trace", "--json", "second"))["now"]
        self.assertEqual([place[name] for name in ("service", "state", "duplicate_of", "command")],
                         ["stock", "duplicate", "first", "relmq trace first"])
