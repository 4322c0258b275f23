"""A person who uses the page's actions, and the two other servers that the person's browser meets."""

import base64
import http.client
import http.server
import re
import threading
import urllib.parse

import pika
from selenium.webdriver import ActionChains, Keys
from selenium.webdriver.common.by import By

from tests.integration.admin.rights import grants_by_table
from tests.rig import ENV, SOON_S, manage, stack, until

from .browser import SCREENS

PASSWORD = "sesame"
# The handler rejects each message, and gives its type as the reason.
HANDLER = {"kind": "exec", "command": ["jq", "-c", "--unbuffered", '{id, verdict: "reject", reason: .type}']}
RETRIES = {"kind": "exec", "command": [word.replace("reject", "retry") for word in HANDLER["command"]]}
# The focus has an outline, and the start of its element is in view and under no other element.
FOCUS = """const e = document.activeElement, box = e.getClientRects()[0];
    return e === arguments[0] && [getComputedStyle(e).outlineStyle, e.contains(
        document.elementFromPoint(box.left + box.width / 2, Math.max(box.top, 0) + Math.min(box.height / 2, 8)))]"""
# How many presses of Tab seem to be needed. Sending them together saves most of the test's time.
TABS = """const stops = [...document.querySelectorAll('a[href], button, summary, textarea, input')]
    .filter(e => e.checkVisibility());
    return stops.indexOf(arguments[0]) - stops.indexOf(document.activeElement)"""


def basic(user, password):
    return "Basic " + base64.b64encode(f"{user}:{password}".encode()).decode()


class Shop:
    """The queues orders, mail and stock.count, whose consumer runs only to let messages fail."""

    def __init__(self, system):
        self.system = system
        (system.folder / "password").write_text(PASSWORD)
        self.sections = {
            "consumer": {"queues": [{"queue": name, "handler": HANDLER} for name in ("orders", "mail")] + [
                {"queue": "stock.count", "handler": RETRIES, "on_error": "attempt", "tiers": ["1h"]}]},
            "sagas": [{"name": "order", "queue": "order.saga",
                       "steps": [{"name": "stock", "command": "stock.reserve", "undo": "stock.release"}]}]}
        system.shell(self.sections, "relmq migrate && relmq-test-declare")
        self.accounts = self.create_accounts()

    def create_accounts(self):
        """relmq serve gets only the rights on tables that relmq prints."""
        system, user = self.system, "relmq_serve"
        grants = grants_by_table(system, "serve", config=self.sections | {"serve": {"actions": True}})
        system.sql(f"CREATE USER IF NOT EXISTS {user} IDENTIFIED BY '{ENV['RELMQ_MYSQL_PASSWORD']}';" +
                   "".join(f"GRANT {rights} ON {table} TO {user};" for rights, table in grants))
        system.addCleanup(system.sql, f"DROP USER {user}")
        manage("PUT", f"users/{user}", {"password": ENV["RELMQ_AMQP_PASSWORD"], "tags": ""})
        system.addCleanup(manage, "DELETE", f"users/{user}")
        queues = "^(order|mail|stock)"
        stack("ctl", "set_permissions", "-p", system.name, user, queues, r"^amq\.default$", queues)
        return {"mysql": {"user": user}, "rabbitmq": {"user": user}}

    def serve(self, **keys):
        keys = {"port": 0, "cache": "0s", "actions": True, "password_file": "password"} | keys
        return self.system.page(dict(serve=keys, **self.sections, **self.accounts))

    def send(self, rows, query):
        """Runs relay and consumer until a query gives a true value. Rows: queue, id, type, body."""
        self.system.insert("INSERT INTO message_outbox (routing_key, msg_id, type, payload) VALUES (%s, %s, %s, %s)",
                           rows)
        processes = [self.system.start(name, config=self.sections) for name in ("relmq-publisher", "relmq-consumer")]
        self.system.until(lambda: self.system.number(query))
        self.system.stop(*processes)

    def park(self, rows):
        count = "SELECT COUNT(DISTINCT msg_id) FROM message_failure"
        self.send(rows, f"SELECT ({count}) >= {self.system.number(count) + len(rows)}")

    def take(self, queue):
        """Empties a queue, and returns the id and the body of each message."""
        broker = self.system.config["rabbitmq"]
        login = pika.PlainCredentials(broker["user"], ENV["RELMQ_AMQP_PASSWORD"])
        with pika.BlockingConnection(pika.ConnectionParameters(broker["host"], broker["port"], broker["vhost"],
                                                               login)) as connection:
            channel, messages = connection.channel(), []
            channel.confirm_delivery()
            channel.basic_publish("", queue, b"", pika.BasicProperties(message_id="end"))
            for delivery, properties, body in channel.consume(queue, inactivity_timeout=SOON_S):
                channel.basic_ack(delivery.delivery_tag)
                if properties.message_id == "end":
                    return messages
                messages.append((properties.message_id, body))

    def ids(self, queue):
        return sorted(msg_id for msg_id, _ in self.take(queue))


class Person:
    """Has only a keyboard, at the "desktop" or on the "phone"; or only a "finger", on the phone."""

    def __init__(self, browser, screen):
        self.browser, self.driver, self.texts = browser, browser.driver, browser.texts
        self.screen = next(entry for entry in SCREENS if entry[0] == screen.replace("finger", "phone"))
        self.keyboard = screen != "finger"
        browser.show_on(*self.screen)

    def log_in(self, url, user):
        self.browser.open(url.replace("//", f"//{user}:{PASSWORD}@") + "style.css")
        self.browser.open(url)
        self.driver.get_log("performance")

    def check(self, name):
        if self.screen[0] == "desktop":  # one round of screenshots is enough
            self.browser.check(name)
            self.browser.show_on(*self.screen)
        elif self.keyboard:  # what is in view, with the focus
            self.driver.save_screenshot(str(self.browser.folder / f"{name}-keyboard.png"))

    def keys(self, *keys):
        ActionChains(self.driver, duration=0).send_keys(*keys).perform()

    def reach(self, element):
        for _ in range(10):
            if seen := self.driver.execute_script(FOCUS, element):
                assert seen == ["solid", True], f"the focus cannot be seen: {element.get_attribute('outerHTML')}"
                return
            tabs = self.driver.execute_script(TABS, element)
            if tabs < 0:
                ActionChains(self.driver, duration=0).key_down(Keys.SHIFT).send_keys(Keys.TAB * -tabs).key_up(
                    Keys.SHIFT).perform()
            else:
                self.keys(Keys.TAB * tabs)
        raise AssertionError(f"Tab does not reach {element.get_attribute('outerHTML')}")

    def use(self, element, key):
        if self.keyboard:
            self.reach(element)
            self.keys(key)
        else:
            self.driver.execute_script("arguments[0].scrollIntoView({block: 'center'})", element)
            element.click()

    def named(self, text, within="main"):
        found = [e for e in self.browser.find(within).find_elements(
            By.XPATH, f".//*[self::a or self::button or self::summary][starts-with(., '{text}')]")]
        assert found, (text, self.texts("main"))
        return found[0]

    def leave(self, action):
        self.driver.execute_script("window.left = true")
        action()
        until(lambda: self.driver.execute_script("return !window.left && document.readyState == 'complete'"))

    def press(self, text, within="main"):
        self.leave(lambda: self.use(self.named(text, within), Keys.ENTER))

    def tick(self, *names):
        for name in names:
            self.use(self.browser.find(f"[aria-label='Choose {name}']"), Keys.SPACE)

    def type(self, selector, text):
        """Replaces the text of a field."""
        self.use(self.browser.find(selector), "")
        ActionChains(self.driver, duration=0).key_down(Keys.CONTROL).send_keys("a").key_up(Keys.CONTROL).perform()
        self.driver.execute_cdp_cmd("Input.insertText", {"text": text})

    def begin(self, title, why="the cause is mended", rate=None):
        self.type("#why", why)
        if rate:
            self.type("#rate", str(rate))
        self.press(title, "#confirm")

    def outcome(self):
        """Waits while the page reloads by itself."""
        return until(lambda: (seen := self.texts("#state .head > *")) and seen[0] != "running" and seen)

    def confirm(self, title, **fields):
        self.begin(title, **fields)
        state, count = self.outcome()
        has_arrived = re.search("1 ended|1 took effect, 0 failed", self.texts("#state")[0])  # if a consumer runs
        expected = "done" if re.match(r"Drop|Park|Skip.* row", title) else "sent"
        assert state == expected or has_arrived, self.texts("main")
        return count


class Neighbour(http.server.ThreadingHTTPServer):
    """Another port of loopback. /relmq/ is a proxy to `page` that has logged in carl; all else gives `html`."""

    class Handler(http.server.BaseHTTPRequestHandler):
        def do_GET(self):
            status, headers, body = 200, [("Content-Type", "text/html")], self.server.html.encode()
            if self.path.startswith("/relmq/"):
                page = http.client.HTTPConnection(urllib.parse.urlsplit(self.server.page).netloc, timeout=SOON_S)
                # Without Sec-Fetch-Site, as from a browser that has no TLS.
                kept = {name: value for name, value in self.headers.items() if name in ("Origin", "Content-Type")}
                page.request(self.command, self.path.removeprefix("/relmq"),
                             self.rfile.read(int(self.headers.get("Content-Length", 0))),
                             kept | {"Authorization": basic("proxy", PASSWORD), "X-Forwarded-User": "carl"})
                answer = page.getresponse()
                status, headers, body = answer.status, answer.getheaders(), answer.read()
            self.send_response_only(status)
            for name, value in headers:
                self.send_header(name, value)
            self.end_headers()
            self.wfile.write(body)

        do_POST = do_GET

    def __init__(self, case):
        super().__init__(("127.0.0.1", 0), self.Handler)
        self.html, self.page, self.name = "", "", f"127.0.0.1:{self.server_port}"
        threading.Thread(target=self.serve_forever, daemon=True).start()
        case.addCleanup(self.shutdown)
