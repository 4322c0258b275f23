"""The page is current or plainly looks stale, and its rates are true or a gap."""

import contextlib
import re
import signal

from tests.integration.interceptor import Methods
from tests.rig import ENV, stack

from .system import System

QUEUE = {"queue": "orders", "handler": {"kind": "sql", "statements": ["DO 1"]}}
IS_GREY = "return getComputedStyle(document.querySelector('main')).filter != 'none'"
LATER = "const now = Date.now; Date.now = () => now() + 60000"
HIDE = """Object.defineProperty(document, 'hidden', {value: arguments[0], configurable: true});
    document.dispatchEvent(new Event('visibilitychange'))"""
A_MINUTE_LATER = "document.getAnimations().forEach(animation => animation.currentTime += 60000)"
OLD_PAGE_NOTICE = """const style = getComputedStyle(document.body, '::after');
    return style.visibility == 'visible' && style.content != 'none' ? style.content : ''"""


class Orders(System):
    def prepare(self):
        self.script = self.open_browser("page_stale").driver.execute_script
        self.configure(consumer={"queues": [QUEUE], "report_interval": "100ms"}, publisher={"lease": "1s"})
        self.call("relmq", "setup")

    @contextlib.contextmanager
    def frozen(self, *processes):
        for process in processes:
            process.send_signal(signal.SIGSTOP)
        try:
            yield
        finally:
            for process in processes:
                process.send_signal(signal.SIGCONT)


class Stale(Orders):
    def until_shown(self, selector, text):
        self.until(lambda: self.script("document.dispatchEvent(new Event('visibilitychange'))")
                   or text in " ".join(self.browser.texts(selector)))

    def until_current(self):
        self.until(lambda: (self.script(IS_GREY), self.browser.texts("#notice")), (False, [""]))

    def until_stale(self, words):
        self.until(lambda: words in self.browser.texts("#notice")[0])
        self.assertTrue(self.script(IS_GREY))
        self.assertEqual(self.browser.driver.title, "Out of date · relmq")

    def test_the_page_goes_on_around_typed_text_and_a_chosen_command(self):
        browser = self.browser
        self.sql("INSERT INTO message_outbox (routing_key, payload, status) VALUES ('lost', '', 3)")
        with Methods(int(ENV["RELMQ_AMQP_PORT"])) as broker:
            browser.open(self.page({"rabbitmq": {"port": broker.port}}))
            browser.find("#trace input").send_keys("half typ")
            self.sql("INSERT INTO message_inbox (consumer, msg_id) VALUES ('orders', 'meanwhile')")
            self.until_shown("#successes a", "meanwhile")
            self.assertTrue(self.script("return document.activeElement.matches('#trace input')"))

            command = browser.copy(".problem:last-of-type .command")
            self.assertIn("relmq outbox", command)

        self.until_shown(".problem .tone", "broker-down")  # which comes first, and so moves the command
        self.assertEqual(self.script("return getSelection().toString()"), command)
        self.assertEqual(browser.find("#trace input").get_property("value"), "half typ")
        self.until_current()

        self.sql("DELETE FROM message_outbox")
        self.until(lambda: command not in browser.texts(".command"))
        self.assertEqual(self.script("return getSelection().toString()"), "", "no other text takes its place")

    def test_whatever_stops_the_updates_turns_the_page_grey(self):
        hold = self.folder / "hold"
        self.env.pop("RELMQ_FAIL_PATIENT", None)
        self.env["RELMQ_FAIL"] = f"inspection.counted_empty=hold:{hold}@0,page.late_ms=2500"
        url = self.page({})
        self.browser.open(url)
        self.until_current()

        with self.frozen(self.server):
            self.script(LATER)
            self.until_stale("its last update was at")
        self.until_current()

        self.script(HIDE, True)
        self.until(lambda: self.script(f"{LATER}; {IS_GREY}"))  # a request may still be in flight
        self.until_stale("its last update was at")
        self.script(HIDE, False)
        self.until_current()

        hold.touch()
        self.until_stale("slow to answer")
        hold.unlink()
        self.until_current()

        self.script(A_MINUTE_LATER)
        self.assertEqual(self.script(OLD_PAGE_NOTICE), "", "a page that is updated does not grow old")
        for page in "waiting", "trace?id=m", "":
            if not page:
                self.browser.driver.execute_cdp_cmd("Emulation.setScriptExecutionDisabled", {"value": True})
            self.browser.open(url + page)
            self.assertEqual(self.script(OLD_PAGE_NOTICE), "")
            self.script(A_MINUTE_LATER)
            self.assertIn("over a minute old", self.script(OLD_PAGE_NOTICE))
            self.assertTrue(self.script(IS_GREY))


class Rates(Orders):
    """A minute of the charts lasts a second here."""

    def send(self, count):
        done = "SELECT COUNT(*) FROM message_inbox"
        before = self.number(done)
        self.insert("INSERT INTO message_outbox (routing_key, payload) VALUES (%s, %s)", [("orders", "")] * count)
        self.until_count(done, before + count)

    def until_totals(self, condition):
        """Waits for six more rows with such a total, which the outbox and the queue get in three minutes."""
        after = self.number("SELECT COALESCE(MAX(minute), 0) FROM relmq_minute")
        self.until(lambda: self.number(
            f"SELECT COUNT(*) FROM relmq_minute WHERE minute > {after} AND {condition}") >= 6)

    def peaks(self):
        """Of the outbox's chart "Sent / min", and the queue's "Done / min"."""
        found = []
        for page, title in ("", "Sent / min"), ("queue?name=orders", "Done / min"):
            self.browser.open(self.url + page)
            figure, = (text for text in self.browser.texts("figure") if text.startswith(title))
            found += re.findall(r"peak ([\d,]+)", figure)
        return [int(peak.replace(",", "")) for peak in found]

    def test_work_of_earlier_minutes_is_no_rate(self):
        relay, consumer = self.start("relmq-publisher"), self.start("relmq-consumer")
        self.send(200)
        self.until(lambda: re.search("(?s)200 confirmed.*in all: 200 done", self.call("relmq", "status", "--all")))
        self.env["RELMQ_FAIL"] = "serve.minute_ms=1000"
        self.url = self.page({"alerts": {"interval": "200ms"}})
        self.until_totals("done = 200")

        # relmq serve finds the database again before the others do, and a restore has lowered the consumer's count.
        with self.frozen(relay, consumer):
            stack("restart-db")
            self.sql("UPDATE relmq_consumer SET expires_at = NOW(6), report = JSON_SET(report, '$.total.done', 0)")
            self.until_totals("done = 0")
        self.until_totals("done = 200")
        self.assertEqual(self.peaks(), [0, 0])

        # A relay that takes another's place, and a new relmq serve, are no work either. A new consumer's is.
        self.stop(relay, consumer, self.server)
        self.start("relmq-publisher")
        self.start("relmq-consumer")
        self.url = self.page({"alerts": {"interval": "200ms"}})
        self.until_totals("done IS NOT NULL")

        def shows_new_work():
            self.send(3)
            return [peak > 0 for peak in self.peaks()] == [True, True]

        self.until(shows_new_work)
        self.assertLess(max(self.peaks()), 100)
