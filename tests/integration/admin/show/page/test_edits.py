"""In Chromium: an action does what its page has shown, to the copy that was opened, and its record stays true."""

import http.server
import json
import threading
import urllib.parse

from selenium.webdriver import Keys

from tests.rig import SOON_S

from .person import Person, Shop
from .system import System

# Fails while its article is missing.
SHIP = {"kind": "sql", "statements": [
    {"sql": "INSERT INTO shipped SELECT :msg_id, :payload.quantity FROM articles WHERE name = :payload.article",
     "changes": "required"}]}


class Edits(System):
    shared = True

    def prepare(self):
        self.sql("CREATE TABLE shipped (msg_id VARCHAR(40), quantity INT); CREATE TABLE articles (name VARCHAR(40))")
        self.shop = Shop(self)
        self.shop.sections["consumer"]["queues"][0] |= {"handler": SHIP, "max_attempts": 1,
                                                        "once_per": "payload.order"}
        self.open_browser("page_edits")
        self.url = self.shop.serve()
        self.person = Person(self.browser, "finger")
        self.person.log_in(self.url, "anna")

    def consumer(self, **sections):
        self.start("relmq-publisher", config=self.shop.sections)
        return self.start("relmq-consumer", config=self.shop.sections | sections, fail="agreement.round_ms=200")

    def order(self, msg_id, article, order=None):
        body = json.dumps({"order": order or msg_id, "article": article, "quantity": 1})
        self.sql("INSERT INTO message_outbox (routing_key, msg_id, payload) VALUES ('orders', %s, %s)", msg_id, body)

    def until_parked(self, msg_id, failures=1):
        self.until_sql(f"SELECT state, failures FROM message_failure WHERE msg_id = '{msg_id}'", f"2 {failures}")
        self.until(lambda: self.open("message", id=msg_id) or self.person.texts("#reason"))

    def open(self, page, **fields):
        self.browser.open(f"{self.url}{page}?{urllib.parse.urlencode(fields)}")

    def replay(self):
        """Replays the open message, and returns the address of the record."""
        self.person.press("Replay")
        self.person.begin("Replay 1 message")
        return self.browser.driver.current_url

    def until_record(self, url, word, sentence=""):
        self.until(lambda: self.browser.open(url) or self.person.texts("#state h3"), [word])
        self.assertIn(sentence, self.person.texts("#state")[0])

    def park_in_broker(self, *messages):
        """Each message is a queue, an id and a body."""
        file = self.folder / "import"
        file.write_text("\n".join(json.dumps({"id": msg_id, "queue": queue, "body": body})
                                  for queue, msg_id, body in messages))
        self.call("relmq", "parked", "import", "--yes", file, config=self.shop.sections)

    def test_what_is_sent_was_last_typed_and_was_shown(self):
        person = self.person
        self.park_in_broker(("mail", "e1", '{"quantity":500}'), ("mail", "e2", "quantity 500"))
        self.open("message", queue="mail", id="e1")
        person.press("Edit and replay")
        person.type("#text", '{"quantity": 50}')
        person.press("Show the difference")
        self.assertEqual(person.texts("ins"), ['"quantity": 50'])
        self.assertEqual(person.texts("textarea"), [], "a confirmation would ignore this field")

        person.type("#why", "a typo")
        person.press("Edit further")
        self.assertEqual(self.browser.find("#text").get_property("value"), '{\n  "quantity": 50\n}')
        self.assertEqual(person.texts("#confirm"), [])
        person.type("#text", '{"quantity": 5}')
        person.press("Show the difference")
        self.assertEqual(person.texts("ins"), ['"quantity": 5'])
        person.leave(lambda: self.browser.find("#why").send_keys(Keys.ENTER))
        self.assertEqual(person.outcome(), ["sent", "1 of 1"])
        self.assertEqual(person.texts("dd")[1], "a typo")
        self.assertEqual(self.shop.take("mail"), [("e1", b'{"quantity":5}')])

        self.open("message", queue="mail", id="e2")
        person.press("Edit and replay")
        person.type("#text", "quantity 5\n")
        person.press("Show the difference")
        person.confirm("Edit and replay 1 message")
        self.assertEqual(self.shop.take("mail"), [("e2", b"quantity 5\n")])

    def test_a_second_confirmation_and_a_tick_are_not_ignored_in_silence(self):
        person = self.person
        self.park_in_broker(("mail", "t1", "{}"), ("mail", "t2", "{}"))
        self.open("parked", queue="mail")
        person.tick("t1", "t2")
        self.call("relmq", "parked", "replay", "--yes", "t1", config=self.shop.sections)
        person.press("Replay", ".chosen")
        self.assertIn("Left out: 1 of the 2", person.texts("#scope")[0])

        form = self.browser.find("#confirm").get_attribute("outerHTML")
        person.confirm("Replay 1 message", why="first")
        self.assertEqual(person.texts("#repeated"), [])
        self.browser.driver.execute_script("document.querySelector('main').innerHTML = arguments[0]", form)  # as Back
        person.begin("Replay 1 message", why="second")
        self.assertIn("nothing new has begun", person.texts("#repeated")[0])
        self.assertEqual(self.shop.ids("mail"), ["t1", "t2"])

    def test_an_action_is_for_the_copy_that_was_opened(self):
        person = self.person
        self.park_in_broker(("stock.count", "c", "same"), *[("mail", "c", "same")] * 3, ("mail", "c", "other"))
        self.sql("INSERT INTO message_parked (queue, msg_id, properties, headers, payload, digest)"
                 " VALUES ('mail', 'c', '{}', '{}', 'row', 'c')")
        self.open("message", id="c")
        self.assertEqual(sorted(person.texts("#copies a")), ["Queue mail"] * 5 + ["Queue stock.count"])
        self.browser.check("copies")
        self.browser.show_on(*person.screen)

        self.open("message", id="c", queue="mail")
        self.assertEqual(len(person.texts("#copies a")), 5)
        person.leave(self.browser.find("#copies li:nth-child(3) a").click)
        self.assertEqual(person.texts("#body pre"), ["same"])
        item = urllib.parse.parse_qs(urllib.parse.urlsplit(self.browser.driver.current_url).query)["item"][0]
        person.press("Drop")
        self.assertEqual(person.confirm("Drop 1 message"), "1 of 1")

        self.open("message", item=item)
        self.assertEqual(sorted(person.texts("#copies a")), ["Queue mail"] * 2 + ["Queue stock.count"])

        self.open("parked", queue="mail")
        for n in 2, 4:  # one of the two equal copies, and the message behind them
            person.use(self.browser.find(f"#messages li:nth-child({n}) input"), Keys.SPACE)
        person.press("Replay", ".chosen")
        person.confirm("Replay 2 messages")
        self.assertEqual(self.shop.take("mail"), [("c", b"same"), ("c", b"other")])
        self.assertEqual(self.shop.take("mail.parked"), [("c", b"same")])
        self.assertEqual(self.shop.take("stock.count.parked"), [("c", b"same")])
        self.assertEqual(self.sql("SELECT payload FROM message_parked WHERE replayed_at IS NULL"), "row")
        self.sql("DELETE FROM message_parked")

    def test_each_replay_keeps_its_own_result(self):
        consumer = self.consumer()
        self.order("r1", "bolt")
        self.until_parked("r1")
        first = self.replay()
        self.until_parked("r1", failures=2)
        self.sql("UPDATE message_action SET outcome = NULL")  # as if nobody had seen the failure
        self.sql("INSERT INTO articles VALUES ('bolt')")
        second = self.replay()
        self.until_record(second, "done", "1 took effect, 0 failed again.")
        self.until_record(first, "failed again", "0 took effect, 1 failed again.")

        self.order("d1", "screw", order="twice")
        self.until_parked("d1")
        self.sql("INSERT INTO articles VALUES ('screw')")
        self.order("d2", "screw", order="twice")
        self.until_sql("SELECT COUNT(*) FROM shipped WHERE msg_id = 'd2'", "1")
        duplicate = self.replay()
        self.until_record(duplicate, "no effect", "0 took effect, 0 failed again, 1 dropped as a duplicate")
        self.stop(consumer)

        self.sql("DELETE FROM message_inbox; DELETE FROM message_failure")
        self.open("actions")
        self.assertEqual(self.person.texts("#actions .tone")[:3], ["no effect", "done", "failed again"])
        self.assertEqual(self.sql("SELECT msg_id FROM shipped ORDER BY 1").split(), ["d2", "r1"])

    def test_a_queue_is_pausing_until_its_handler_has_ended(self):
        person, called, may_answer = self.person, threading.Event(), threading.Event()

        class Service(http.server.BaseHTTPRequestHandler):
            def do_POST(self):
                self.rfile.read(int(self.headers["Content-Length"]))
                called.set()
                may_answer.wait(2 * SOON_S)
                self.send_response(204)
                self.end_headers()

        handler = {"kind": "http", "url": f"http://127.0.0.1:{self.http_server(Service).server_port}/"}
        self.addCleanup(may_answer.set)
        consumer = self.consumer(consumer={"queues": [{"queue": "mail", "handler": handler, "handler_timeout": "5m"}]})
        self.sql("INSERT INTO message_outbox (routing_key, msg_id, payload) VALUES ('mail', 'p1', '{}')")
        self.until(called.is_set)
        self.until_sql("SELECT COUNT(*) FROM relmq_consumer WHERE queue = 'mail' AND expires_at > NOW(6)", "1")

        self.open("queue", name="mail")
        person.press("Pause")
        person.begin("Pause consumers")
        pause = self.browser.driver.current_url
        self.until_logged(consumer, "queue mail is paused by hand")
        self.until_record(pause, "pausing", f"waits for process {consumer.pid}")
        self.open("queue", name="mail")
        self.assertEqual(person.texts("#now .tone"), ["pausing"])
        self.assertIn("pausing", self.relmq("status"))
        self.assertNotIn("is paused", self.relmq("queue", "pause", "--wait", "1ms", "mail"))

        self.browser.open(pause)
        may_answer.set()
        self.until(lambda: person.texts("#state h3"), ["paused"])  # the page loads itself again
        self.open("queue", name="mail")
        self.assertEqual(person.texts("#now .tone"), ["paused by hand"])
        self.assertNotIn("pausing", self.relmq("status"))
        self.assertIn("queue mail is paused by hand: 1 consumer", self.relmq("queue", "pause", "mail"))

        person.press("Resume")
        person.begin("Resume consumers")
        resume = self.browser.driver.current_url
        self.until_record(resume, "resumed")
        self.until_record(pause, "ended", "resumed since")
        self.stop(consumer)
        self.until_record(resume, "resumed", "No consumer runs")

    def relmq(self, *words):
        return self.call("relmq", *words, config=self.shop.sections, status=(0, 1))
