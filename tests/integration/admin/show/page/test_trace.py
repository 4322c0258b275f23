"""The trace in Chromium, as an operator on call uses it. The screenshots stay in the build's folder `page_trace`."""

from selenium.webdriver import Keys

from .person import Person, Shop
from .system import System


class Trace(System):
    def setUp(self):
        super().setUp()
        self.person = Person(self.open_browser("page_trace"), "desktop")
        self.shop = Shop(self)
        self.person.log_in(self.shop.serve(), "anna")

    def trace(self, text):
        self.person.type("#trace input", text)
        self.person.leave(lambda: self.person.keys(Keys.ENTER))
        return self.person.texts("#verdict")[0]

    def test_the_copy_on_the_card_is_the_one_that_is_dropped(self):
        person, shop = self.person, self.shop
        shop.send([(queue, "m1", "closed", "{}") for queue in ("orders", "mail")],
                  "SELECT COUNT(*) = 2 FROM message_failure")
        self.assertEqual(person.texts("#trace button"), ["Trace"])

        for queue, other, left in ("mail", "orders", ["m1"]), ("orders", "mail", []):
            self.assertRegex(self.trace(" m1 "), r"^m1 has failed: (2 )?parked in ")
            person.check("trace")
            card = [queue in text for text in person.texts("#now .head small")].index(True) + 1
            person.press("Open the message", f"#now article:nth-of-type({card})")
            person.press("Drop")
            person.confirm("Drop 1 message")

            self.assertEqual(self.number("SELECT state FROM message_failure WHERE queue = %s", queue), 5)
            listed = self.shell(shop.sections, f"relmq parked list --queue {other}").split()
            self.assertEqual([word for word in listed if word == "m1"], left)
            person.press("Trace", "nav")

    def test_a_held_message_names_the_one_before_it(self):
        person, shop = self.person, self.shop
        self.sql("INSERT INTO message_outbox (routing_key, msg_id, business_key, type, payload)"
                 " VALUES ('stock.count', 'first', 'anna', 'closed', ''), ('stock.count', 'second', 'anna', '', '')")
        shop.send([("stock.count", "first-of-another", "closed", "")],
                  "SELECT COUNT(*) = 3 AND SUM(attempts) = 2 FROM message_deferred")

        self.assertEqual(self.trace("anna"), "anna is not finished: retrying in stock.count; held in stock.count.")
        self.assertEqual(self.trace("second"), "second is not finished: held in stock.count.")
        self.assertEqual(person.texts("#now .button"), [])
        person.press("first", "#now")
        person.press("Retry or park")
        listed = person.texts("main")[0]
        self.assertIn("first", listed)
        self.assertNotIn("first-of-another", listed)
