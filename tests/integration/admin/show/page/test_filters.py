"""A group, a key or a button on the page selects what it says, and leads to something. In Chromium; the screenshots
of the last case stay in the build's folder `page_filters`."""

import json

from .person import Person, Shop
from .system import System

ROWS = "INSERT INTO message_outbox (routing_key, msg_id, business_key, type, payload) VALUES (%s, %s, %s, %s, '{}')"
TOO_LONG = "statement 1: error 1406: Data too long for column '%s' at row %s"


class Filters(System):
    def setUp(self):
        super().setUp()
        self.shop, browser = Shop(self), self.open_browser("page_filters")
        self.person = Person(browser, "finger")
        self.orders, self.mail, self.stock = self.shop.sections["consumer"]["queues"]

    def start_both(self):
        return [self.start(name, config=self.shop.sections) for name in ("relmq-publisher", "relmq-consumer")]

    def groups(self):
        return list(zip(self.person.texts(".reasons li > b"), self.person.texts(".reasons p > span")))

    def reload_until(self, read, expected):
        self.until(lambda: self.person.driver.refresh() or read(), expected)

    def test_a_group_has_one_cause_and_its_action_records_it(self):
        shop, person = self.shop, self.person
        self.sql("CREATE TABLE people (address1 VARCHAR(3), phone2 VARCHAR(3))")
        self.mail |= {"max_attempts": 1, "handler": {"kind": "sql", "statements": [
            "INSERT INTO people VALUES (:payload.address, :payload.phone)"]}}
        shop.park([("mail", f"address-{n}", "", json.dumps({"address": "long" * n, "phone": ""}))
                   for n in range(1, 5)] +
                  [("mail", f"phone-{n}", "", json.dumps({"address": "", "phone": "long" * n})) for n in (1, 2)] +
                  [("orders", f"c{n}", f"order {4700 + n} has no customer", "{}") for n in range(20)] +
                  [("orders", f"p{n}", f"order {4700 + n} has no price", "{}") for n in range(10)])
        url = shop.serve()
        person.log_in(url, "anna")

        orders = [("20", "order * has no customer"), ("10", "order * has no price")]
        person.browser.open(url + "queue?name=orders")
        self.reload_until(self.groups, orders)
        person.press("Parked", "nav")
        self.reload_until(self.groups, orders + [("4", TOO_LONG % ("address1", 1)), ("2", TOO_LONG % ("phone2", 1))])

        person.press("Drop", "#reasons li:nth-child(3)")
        self.assertIn(TOO_LONG % ("address1", "*"), person.texts("#filter")[0])
        person.browser.check("preview")
        self.assertEqual(person.confirm("Drop 4 messages"), "4 of 4")
        self.assertIn(f'all parked messages with the reason "{TOO_LONG % ("address1", "*")}"', person.texts("dd"))
        self.assertEqual(shop.ids("mail.parked"), ["phone-1", "phone-2"])

        person.press("Parked", "nav")
        person.type("[name=search]", "order 470")
        person.press("Search")
        person.press("order * has no customer")
        person.press("Replay all")
        person.confirm("Replay 10 messages")
        self.assertIn('with the reason "order * has no customer", whose id, key, type, reason or body contains'
                      ' "order 470"', " ".join(person.texts("dd")))
        self.assertEqual(shop.ids("orders"), [f"c{n}" for n in range(10)])

    def test_a_key_is_one_key_and_a_held_message_names_the_one_before_it(self):
        shop, person = self.shop, self.person
        shop.sections["alerts"] = {"keys_held": "0s"}
        self.insert(ROWS, [("stock.count", f"{key}.{n}", key, "error 1644: the scales are off")
                           for key in ("44", "45", "144", "46") for n in (1, 2)])
        self.start_both()
        self.until_sql("SELECT COUNT(*), SUM(attempts) FROM message_deferred", "8 4")
        url = shop.serve()
        person.log_in(url, "anna")

        self.reload_until(lambda: "Retry or park" in person.texts("#problems .button"), True)
        person.press("Retry or park", "#problems")
        self.assertEqual(len(person.texts(".choice li")), 8)
        person.browser.check("waiting")
        person.leave(person.browser.find("a[href$='key=44']").click)
        self.assertEqual(person.texts(".choice .head > a"), ["44.1", "44.2"])
        person.press("Park all")
        person.confirm("Park 2 messages")
        self.assertIn('all waiting messages with the key "44"', person.texts("dd"))
        self.assertEqual(self.sql("SELECT msg_id FROM message_parked ORDER BY id").split(), ["44.1", "44.2"])

        for field, text, count in ("key", "4", 0), ("key", "144", 2), ("reason", "1644", 3), ("reason", "%", 0):
            person.press("Waiting", "nav")
            person.type(f"[name={field}]", text)
            person.press("Search")
            self.assertEqual(len(person.texts(".choice li")), count, (field, text))

        person.browser.open(url + "waiting?queue=stock.count&id=45.2")
        self.assertIn("waits for message 45.1", person.texts(".choice small")[0])
        self.assertEqual(person.texts("main .buttons > :is(a, button)"), ["Park all…", "Park…"])
        person.press("45.1")
        person.press("Retry all")
        self.assertEqual(person.texts("#touched b"), ["45.1"])

        person.browser.open(url + "waiting?queue=stock.count&id=44.1")
        self.assertEqual(person.texts("#none a"), ["44.1"])
        person.browser.open(url + "waiting?queue=stok")
        self.assertIn("no queue stok", person.texts("#error")[0])

    def test_no_button_leads_to_an_empty_page(self):
        shop, person = self.shop, self.person
        self.stock |= {"tiers": ["100ms"], "max_attempts": 2}
        self.orders |= {"on_retry": "hold_key", "on_park": "hold_key"}
        self.insert(ROWS, [("stock.count", f"s{n}", "", "the scales are off") for n in range(12)] +
                    [("orders", f"o{n}", "anna", "no stock") for n in (1, 2)])
        processes = self.start_both()
        self.until_sql("SELECT COUNT(*) FROM message_failure WHERE queue = 'stock.count' AND attempt = 2", 12)
        self.until_sql("SELECT COUNT(*), COUNT(parked_id) FROM message_deferred", "2 1")
        url = shop.serve()
        person.log_in(url, "anna")

        person.browser.open(url + "queue?name=stock.count")
        self.reload_until(lambda: {"parked", "retrying"} <= set(person.texts(".problem .tone")), True)
        self.assertEqual(person.texts("main a[href^=waiting]"), [])
        self.assertEqual(person.texts("#problems .button"), ["Replay or drop"] * 2)
        person.press("Replay or drop", "#problems")
        self.assertEqual(len(person.texts("#messages li")), 12)

        person.browser.open(url + "queue?name=orders")
        person.press("Waiting messages and open calls")
        self.assertIn("waits for parked message o1", person.texts(".choice small")[0])
        self.assertNotIn("Retry all…", person.texts(".button"))
        person.press("o1")
        self.assertEqual(person.texts("#reason p"), ["no stock"])

        self.stop(*processes)
        self.insert(ROWS, [("nowhere", "pending", "", "")])
        person.browser.open(url + "outbox?exchange=&routing_key=nowhere")
        self.assertEqual(person.texts("#all .button"), ["Redirect all…", "Skip all…"])
