"""The page of `relmq serve` in Chromium. The screenshots stay in the build's folder `page`."""

import json
import re
import math
import time

from tests.rig import gate, until

from .browser import ACTIVE, SCREENS
from .system import System

CHINESE = "订单 'a' <u>"
LONG = "warehouse" * 22
SCRIPT = "<script>window.ran=1</script><img src=x onerror='window.ran=1'> &amp; %s"
ODD_ID = "a&b=c #1+%41 '\"><u>订"
PAYLOAD = "the-private-payload"
REPORT_INTERVAL = "2s"  # a report expires after four of them, and the page then shows other problems
# Each message tells the handler what to answer.
HANDLER = {"kind": "exec", "command": ["jq", "-c", "--unbuffered", "{id} + (.body | fromjson | .answer)"]}


def queues(*names):
    return {"report_interval": REPORT_INTERVAL, "queues": [{"queue": name, "handler": HANDLER} for name in names]}


def send(system, queue, msg_id, key="", **answer):
    system.insert("INSERT INTO message_outbox (routing_key, msg_id, business_key, payload) VALUES (%s, %s, %s, %s)",
                  [(queue, msg_id, key, json.dumps({"answer": answer, "secret": PAYLOAD}))])


def write_history(system, *names):
    """Three hours of made-up numbers, with a quarter of an hour in which no server watched."""
    now, rows = int(time.time()) // 60, []
    for n, queue in enumerate(names):
        done = 0
        for ago in range(179, -1, -1):  # also this minute, which may end before the server starts
            done += int(900 + 400 * math.sin(ago / (17 + 5 * n) + n) + ago * 37 % 90) // (1 + n * n)
            ready = max(0, 1200 - 80 * abs(ago - 40))
            if not 100 < ago <= 115:
                rows.append((now - ago, queue, (now - ago) * 60000, ready, done, 10 + ready * 2))
    system.insert("REPLACE INTO relmq_minute (minute, queue, taken_ms, ready, done, latency_ms, parked, retried)"
                  " VALUES (%s, %s, %s, %s, %s, %s, 0, 0)", rows)


def reload_until(browser, url, selector, expected):
    until(lambda: browser.open(url) or sorted(browser.texts(selector)), sorted(expected))


def no_data(system, browser):
    config = {}
    system.shell(config, "relmq migrate --indexes all")  # "took" of a success needs the index msg_id
    browser.open(system.page(config))
    browser.check("empty")
    assert browser.texts("h1") == ["No problems"]
    assert not browser.texts(".problem, #sagas, #checks")


def checks(system, browser):
    for table, rows in ("orders", 1500), ("points", 266):
        system.sql(f"CREATE TABLE {table} (k TEXT, v TEXT)")
        system.insert(f"INSERT INTO {table} VALUES (%s, %s)", [(f"{PAYLOAD}{n}", PAYLOAD) for n in range(rows)])
    found = {"points": "points", "invoices": "orders", "search_index_" + "w" * 51: PAYLOAD}
    config = dict(checks=[
        {"name": name, "grace": "0s", "expected": {"sql": "SELECT * FROM orders"},
         "found": {"sql": f"SELECT * FROM `{table}`"}} for name, table in found.items()])
    system.shell(config, "! relmq reconcile 2>&1")
    page = system.page(config)
    browser.open(page)
    browser.check("checks")
    assert browser.texts(".problem .tone") == ["check-differs", "check-late"]
    assert browser.texts("#checks figure")[:2] == ["Missing1,234", "Different0"]
    assert PAYLOAD not in browser.driver.page_source
    assert PAYLOAD in system.shell(config, browser.copy("#checks .command"))
    system.sql("INSERT INTO points SELECT * FROM orders WHERE k NOT IN (SELECT k FROM points)")
    system.shell(config, browser.copy(".problem .command"))
    reload_until(browser, page, ".problem .tone", ["check-late"])
    browser.check_requests()


def one_problem(system, browser):
    running = dict(consumer=queues("orders", CHINESE),
                   publisher={"keep_sent": True, "max_attempts": 1})
    system.shell(dict(consumer=queues("orders", CHINESE, LONG)), "relmq-test-declare")
    system.start("relmq-publisher", config=running, fail="publisher.late_ms=3600000")
    system.start("relmq-consumer", config=running)
    write_history(system, "orders", "")
    send(system, "orders", "order-1", "anna", verdict="done")
    send(system, "orders", "order-2", "anna", verdict="reject", reason="the address has no postcode")
    for n in (3, 4, 5):
        send(system, "orders", f"order-{n}", "ben", verdict="reject", reason=f"no article 420001{n}")
    url = system.page(dict(consumer=queues("orders"), publisher={"keep_sent": True}))
    reload_until(browser, url, "h1, #queues td.warn", ["1 problem", "4"])
    assert len(browser.texts("#relays li")) == 1
    browser.follow(".problem h3 a")
    reload_until(browser, browser.driver.current_url, ".reasons b", ["3", "1"])
    until(lambda: browser.open(browser.driver.current_url) or "took" in "".join(browser.texts("#successes small")))
    browser.check("queue")
    assert browser.texts(".problem .tone") == ["parked"]
    assert browser.texts("#successes a") == ["order-1"]
    assert all(fact in browser.texts("#successes small")[0] for fact in ("key anna", "took", "at attempt 1"))
    assert browser.texts(".axis span")[0].endswith(" UTC") and browser.texts(".axis span")[2] == "now"
    assert PAYLOAD not in browser.driver.page_source
    assert browser.texts(".reasons p")[0].startswith("no article *"), "the largest group is first"
    assert browser.texts("figure small")[0] == "peak 1,200"
    assert browser.texts("figure small")[-1] == "peak 4", "a chart ends at the current value"
    assert browser.find("figure path").get_attribute("d").count("M") >= 2, "unwatched minutes are a gap"
    system.sql("INSERT INTO relmq_minute (minute, queue, taken_ms, ready)"
               " VALUES (UNIX_TIMESTAMP() DIV 60 - 1000, 'orders', 0, 5000)")
    assert browser.texts(".ranges a") == ["1 hour", "3 hours", "24 hours", "2 days"]
    browser.follow("a[href$='24h']")
    assert browser.texts("[aria-current=page], figure:first-child small") == ["24 hours", "peak 5,000"]
    browser.follow("a[href$='1h']")
    assert browser.find("figure path").get_attribute("d").count("M") == 1, "the gap is over an hour old"
    browser.check_requests()


def eight_queues(system, browser):
    others = ["invoices.create", "mail.send", "payments.capture", "refunds.pay", "search.update", "shipping.label",
              "stock.count"]
    consumer = {"report_interval": REPORT_INTERVAL, "workers": 1,
                "queues": [{"queue": name, "handler": {"kind": "sql", "statements": ["DO 1"]}} for name in others]}
    config = dict(consumer=consumer)
    system.shell(config, "relmq-test-declare")
    process = system.start("relmq-consumer", config=config)
    write_history(system, "orders", *others)
    for n, name in enumerate(others):
        send(system, name, f"{name.split('.')[0]}-{4711 + n}")
    url = system.page(dict(consumer=queues("orders", *others)))
    reload_until(browser, url, "#queues th small", ["1 consumer"] * 8)
    until(lambda: system.rows("SELECT COUNT(*) > 7 FROM message_inbox WHERE state = 1")[0][0])
    until(lambda: browser.open(url) or len(browser.texts("#successes li")), 5)
    reload_until(browser, url, ".problem .tone", ["parked"])
    browser.check("eight-queues")
    assert "Retrying or held" in " ".join(browser.find("#queues thead").text.split()), "also on a phone"
    browser.show_on(*SCREENS[0])
    height = browser.driver.execute_script("return document.body.scrollHeight")
    print("height with eight queues:", height)
    assert height < 1600
    assert len(browser.texts("#successes li")) == 5
    keeps_current(system, browser, url)
    system.stop(process)


def keeps_current(system, browser, url):
    script = browser.driver.execute_script
    odd_id = ODD_ID + "!"

    def succeed(msg_id):
        system.insert("INSERT INTO message_inbox (consumer, msg_id) VALUES ('orders', %s)", [(msg_id,)])

    def shows(selector, text):
        until(lambda: browser.texts(selector)[0].startswith(text))

    browser.find("#trace input").send_keys("half typ")
    script("window.stayed = document.querySelector('#trace'); document.querySelector('#queues a').focus()")
    succeed(odd_id)
    shows("#successes a", odd_id)
    assert script("return document.activeElement.matches('#queues a')"), "the focus stays"
    assert script("return window.stayed.isConnected"), "so does the form, whose buttons can have the focus too"
    assert not script(ACTIVE) and browser.texts("#notice") == [""]

    browser.driver.execute_cdp_cmd("Emulation.setScriptExecutionDisabled", {"value": True})
    browser.open(url)
    succeed("without-script")
    # The server may answer with an inspection that began before the INSERT.
    until(lambda: browser.open(url) or browser.texts("#successes a")[0], "without-script")
    browser.follow("#queues a")
    assert browser.texts("#successes a")[0] == "without-script"
    browser.driver.execute_cdp_cmd("Emulation.setScriptExecutionDisabled", {"value": False})

    browser.open(url)
    system.stop(system.server)
    shows("#notice", "relmq serve does not answer")
    assert browser.driver.title == "Out of date · relmq"
    browser.check_requests()


def ten_problems(system, browser):
    missing = ["invoices", "mail", "refunds", "search.index", "stock", "发货通知"]
    send(system, CHINESE, ODD_ID, verdict="reject", reason=SCRIPT)
    send(system, "orders", "x" * 255, verdict="reject", reason="right\u202eleft " + "W" * 600)
    send(system, "ordres", "mistyped")
    config = dict(consumer=queues(CHINESE, "orders", LONG, *missing))
    url = system.page(config)
    reload_until(browser, url, ".problem .tone, #queues td.warn",
                 ["queue-missing", "no-consumer", "rows-abandoned", "parked", "5", "1"])
    browser.check("ten-problems")
    assert "`" not in browser.texts("main")[0]
    assert browser.texts("h1") == ["10 problems, messages stand still"]
    assert not browser.texts(".problem.warn ~ .problem.stop"), "what stops messages is first"
    assert browser.texts(".problem h3")[0] == "queue-missing 6 times"
    assert len(browser.texts(".problem .one")) == 10
    assert len(browser.texts(".problem .command")) == 5, "a command that serves six problems stands once"
    assert browser.find("#trace").location["y"] < browser.find(".problem").location["y"]
    assert not browser.texts(".button, form[method], nav a[href=actions]"), "the page is read-only"
    assert browser.texts("#queues a")[:3] == [CHINESE, "orders", LONG]
    assert browser.texts("#queues th small")[2:4] == ["no consumer", "missing"]
    reload_until(browser, url + "queue?name=orders", ".reasons b", ["3", "1", "1"])
    browser.check("queue-odd-reason")
    assert "\u202e" not in browser.driver.page_source
    browser.open(url)
    browser.follow("#queues a")
    browser.check("queue-odd-name")
    assert browser.texts(".problem .tone") == ["parked"], "the problems of other queues stay out"
    assert browser.texts(".reasons p")[0].startswith(SCRIPT)
    assert PAYLOAD not in browser.driver.page_source
    assert SCRIPT in system.shell(config, browser.copy("#parked .command")), "a copied command runs as it is"


def traces(_, browser):
    browser.follow(".reasons a")
    browser.check("trace")
    assert browser.find("#trace input").get_attribute("value") == ODD_ID
    assert browser.texts("#now h3") == ["parked"]
    assert "relmq parked" in browser.texts("#now .command")[0]
    assert browser.texts("#timeline b")[0] == "written"
    assert SCRIPT in browser.texts("#timeline")[0]
    assert PAYLOAD not in browser.driver.page_source

    browser.search("anna")
    browser.check("trace-key")
    assert sorted(browser.texts("#now h3")) == ["done", "parked"]
    browser.search(SCRIPT)
    browser.check("trace-unknown")
    assert browser.texts("#now h3") == ["unknown"]
    browser.open(browser.driver.current_url + "%ff" * 200)
    browser.check("trace-refused")
    assert "255" in browser.texts("#error")[0]
    assert browser.texts("h1")[0].endswith("\\xff")


def sagas(system, browser):
    """An undo gets the body of the start, so a start that the handler rejects leaves its saga stuck."""
    kinds = [{"name": "order", "queue": "order.saga",
              "steps": [{"name": "stock", "command": "stock.reserve", "undo": "stock.release"}]}]
    consumer = queues("stock.reserve", "stock.release")
    consumer["queues"][1]["undoes"] = "stock.reserve"
    config = dict(sagas=kinds, consumer=consumer)
    system.shell(config, "relmq-test-declare")
    system.start("relmq-consumer", config=config)
    send(system, "order.saga", ODD_ID + "7", "carl", verdict="reject", reason=SCRIPT)
    until(lambda: system.rows("SELECT 1 FROM message_saga WHERE state = 3"))
    send(system, "order.saga", "order-8", "dora", verdict="reject", reason="the warehouse is closed")
    send(system, "order.saga", "order-9", "emil", verdict="done")
    reload_until(browser, system.page(dict(sagas=kinds)), "#sagas figure",
                 ["Running0", "Undoing0", "Stuck2", "Done, 1 h1", "Undone, 1 h0"])
    browser.check("sagas")
    assert "saga-stuck" in browser.texts(".problem .tone")
    assert SCRIPT in browser.texts("#sagas li")[0]
    browser.follow("#sagas a")
    browser.check("trace-saga")
    assert browser.texts("#now h3")[0] == "stuck"
    assert PAYLOAD not in browser.driver.page_source
    assert "is now UNDOING" in system.shell(config, browser.copy("#now .command"))


def servers_down(system, browser):
    port = {"port": system.dead_port}
    config = dict(consumer=queues("orders"), mysql=port,
                  rabbitmq=port)
    browser.open(system.page(config))
    browser.check("down")
    assert browser.texts(".problem .tone") == ["database-down", "broker-down"]
    assert "no-consumer" in browser.texts("#not-known")[0]
    assert set(browser.texts("figure b, td:not(.line)")) == {"–"}, "what is not known is never shown as 0"
    browser.follow("#queues a")
    assert browser.texts(".problem .tone") == ["database-down", "broker-down"]
    assert set(browser.texts("figure b")) == {"–"}
    assert "Not known" in browser.texts("#parked")[0]


class Messages(System):
    """A read-only page, and an outbox that keeps no sent rows."""

    def prepare(self):
        self.browser = self.open_browser("page_messages")
        consumer = queues("orders")
        consumer["queues"][0] |= {"on_error": "attempt", "tiers": ["1h"]}
        self.configure(consumer=consumer, publisher={"max_attempts": 1}, alerts={"keys_held": "1s"})
        self.call("relmq", "migrate")
        self.call("relmq-test-declare")
        self.daemons = self.start("relmq-publisher"), self.start("relmq-consumer")
        self.url = self.page({})

    def follow(self, problem, link):
        self.browser.open(self.url)
        path = f"//article[.//h3/span = '{problem}']//p[@class = 'messages']/a[{link}]"
        self.browser.open(self.browser.driver.find_element("xpath", path).get_attribute("href"))

    def test_problems_link_to_their_messages_and_successes_show_key_and_type(self):
        browser = self.browser
        self.insert("INSERT INTO message_outbox (routing_key, msg_id, business_key, type, payload)"
                    " VALUES ('orders', %s, %s, %s, '{\"answer\": {\"verdict\": \"done\"}}')",
                    [(f"order-{n}", f"<u>anna{n}", f"<u>placed{n}") for n in range(30)])
        send(self, "orders", "order-parked", "ben", verdict="reject", reason="the address has no postcode")
        send(self, "orders", ODD_ID, "carl", verdict="retry", reason="the warehouse is closed")
        send(self, "ordres", "mistyped")
        reload_until(browser, self.url, ".problem .tone", ["rows-abandoned", "parked", "keys-held"])

        def successes_with_facts():
            browser.open(self.url + "queue?name=orders")
            return sum(bool(re.match(r"order-(\d+)type <u>placed\1 · key <u>anna\1 ", entry))
                       for entry in browser.texts("#successes li"))

        until(successes_with_facts, 10)
        browser.check("queue")
        browser.open(self.url)
        browser.check("overview")

        self.follow("rows-abandoned", 1)
        self.assertEqual(browser.texts("#now h3"), ["abandoned"])
        self.follow("parked", 1)
        browser.follow("#parked a")
        self.assertIn("order-parked", browser.texts("h1")[0])
        self.follow("keys-held", 1)
        self.assertIn(ODD_ID, browser.texts("main li a"))
        self.follow("keys-held", 2)
        self.assertIn("the warehouse is closed", browser.texts("#timeline")[0])

        # A success that no report has yet, as there always is in a busy queue, does not take the place of the others.
        self.stop(*self.daemons)
        self.sql("INSERT INTO message_inbox (consumer, msg_id, state, processed_at) SELECT 'orders', 'newer', 1,"
                 " MAX(processed_at) + INTERVAL 1 MICROSECOND FROM message_inbox WHERE state = 1")
        self.assertEqual(successes_with_facts(), 10)
        browser.check_requests()


class Page(System):
    @gate
    def test_each_state_of_an_installation(self):
        """Each step builds on the one before."""
        browser = self.open_browser("page")
        for step in (no_data, checks, one_problem, eight_queues, ten_problems, traces, sagas, servers_down):
            step(self, browser)
            print("passed:", step.__name__, flush=True)
