"""The page's actions in Chromium. The screenshots stay in the build's folder `page_actions`."""

from tests.rig import until

from .person import Neighbour, Person, Shop
from .system import System

SCRIPT = "</textarea></pre><script>window.ran=1</script><img src=x onerror='window.ran=1'><u>"
ORDER = '{"order":9007199254740993,"total":10.50,"note":"%s","address":{"city":"Köln","postcode":""}}' % SCRIPT


def numbered(prefix, count, reason="the warehouse is closed"):
    return [("orders", f"{prefix}-{n:03}", reason, "{}") for n in range(count)]


def replay_and_drop(shop, person, tag):
    shop.park([("orders", f"{tag}-{n}", f"no article 420001{n}", f'{{"article":420001{n}}}') for n in range(7)] +
              [("orders", f"{tag}-closed", "the warehouse is closed", "needle"),
               ("mail", f"{tag}-picture", SCRIPT, b"\x89PNG\r\n\x1a\n" + bytes(range(40)))])
    person.press("relmq", "nav")
    person.check("overview")
    person.press("Parked", "nav")
    person.check("parked-all")
    assert person.texts("#reasons b") == ["7", "1", "1"]
    person.press(f"{tag}-picture")
    person.check("message-binary")
    assert person.texts("#body pre")[0].startswith("0000  89 50 4e 47 0d 0a 1a 0a 00")
    assert person.texts("#reason .button") == ["Replay…", "Drop…"]
    person.press("Drop")
    assert person.confirm("Drop 1 message", why=SCRIPT) == "1 of 1"
    person.use(person.named("Body"), " ")
    person.check("dropped")
    assert "89 50 4e 47" in person.texts("#touched pre")[0] and shop.ids("mail.parked") == shop.ids("mail") == []

    person.press("relmq", "nav")
    person.press("Replay or drop", "#problems")
    person.press("Replay", ".chosen")
    assert "nothing is chosen" in person.texts("#error")[0]
    person.driver.back()
    person.tick(f"{tag}-1", f"{tag}-3")
    person.check("parked")
    person.press("Replay", ".chosen")
    assert sorted(person.texts("#touched b")) == [f"{tag}-1", f"{tag}-3"] and shop.ids("orders") == []
    person.confirm("Replay 2 messages")
    assert shop.ids("orders") == [f"{tag}-1", f"{tag}-3"]

    person.press("See what is left")
    person.type("[name=search]", "needle")
    person.press("Search")
    person.press(f"{tag}-closed")
    person.press("Replay")
    person.confirm("Replay 1 message")
    assert shop.take("orders") == [(f"{tag}-closed", b"needle")]

    person.press("See what is left")
    person.press("Replay", "#reasons")
    person.check("preview")
    shop.park([("orders", f"{tag}-later", "no article 4200019", "")])
    assert person.confirm("Replay 5 messages") == "5 of 5"
    person.check("done")
    assert shop.ids("orders") == [f"{tag}-{n}" for n in (0, 2, 4, 5, 6)]
    person.press("See what is left")
    person.press("Drop all")
    assert person.texts("#touched b") == [f"{tag}-later"], "what was parked after the preview is left"
    person.confirm("Drop 1 message")


def edit(shop, person, tag):
    texts = {f"{tag}-lf": "\nname\tpostcode\n", f"{tag}-crlf": "name\r\npostcode\r\n", f"{tag}-json": ORDER}
    shop.park([("orders", msg_id, "the address has no postcode", body) for msg_id, body in texts.items()])
    for msg_id, body in texts.items():
        person.press("relmq", "nav")
        person.type("#trace input", msg_id)
        person.press("Trace", "#trace")
        person.press("Open the message")
        if body == ORDER:
            person.check("message")
            assert '"order": 9007199254740993,\n  "total": 10.50,' in person.texts("#body pre")[0]
            assert "parked" in person.texts("#timeline b")
        person.press("Edit and replay")
        old, new = ('""', '"50667"') if body == ORDER else ("postcode", "50667")
        typed = person.browser.find("#text").get_property("value").replace(old, new)
        if body == ORDER:
            person.type("#text", typed + ",")
            person.press("Show the difference")
            person.check("edit-refused")
            assert person.texts("#error") and person.browser.find("#text").get_property("value") == typed + ","
        person.type("#text", typed)
        person.press("Show the difference")
        assert [len(person.texts(lines)) for lines in ("del", "ins")] == [1, 1] and new in person.texts("ins")[0]
        if body == ORDER:
            person.check("edit")
        person.confirm("Edit and replay 1 message")
        assert shop.take("orders") == [(msg_id, body.replace(old, new).encode())]
    person.check("edited")
    assert person.texts("del") == ['"postcode": ""']


def waiting(shop, person, tag):
    """Two messages of one key and one without a key wait in message_deferred."""
    shop.system.insert("INSERT INTO message_outbox (routing_key, msg_id, business_key, type, payload)"
                       " VALUES ('stock.count', %s, 'anna', %s, '{}')", [(f"{tag}-w{n}", SCRIPT) for n in (0, 1)])
    shop.send([("stock.count", f"{tag}-w2", "the scales are off", "{}")],
              "SELECT COUNT(*) = 3 AND SUM(attempts) = 2 FROM message_deferred")
    person.press("Waiting", "nav")
    person.tick(f"{tag}-w1")
    person.check("waiting")
    assert person.texts(".choice .tone") == ["retrying", "retrying", "held"]
    person.press("Retry", ".chosen")
    assert f"retry or park that one, {tag}-w0" in person.texts("#error")[0]
    person.press("Waiting", "nav")
    person.press("Retry all")
    assert person.confirm("Retry 2 messages") == "2 of 2"
    assert shop.system.number("SELECT COUNT(*) FROM message_deferred WHERE next_attempt_at <= NOW(6)") == 2
    person.press("See what is left")
    person.press("Park all")
    assert person.confirm("Park 3 messages") == "3 of 3"
    parked = shop.system.sql("SELECT msg_id FROM message_parked ORDER BY business_key = 'anna' DESC, id").split()
    assert parked == [f"{tag}-w{n}" for n in range(3)]
    shop.system.sql("DELETE FROM message_parked")


def outbox(shop, person, tag):
    shop.system.insert(
        "INSERT INTO message_outbox (routing_key, msg_id, business_key, payload, status, retry_count, last_error,"
        " next_retry_at) VALUES (%s, %s, %s, %s, 2, 3, '312 NO_ROUTE', NOW() + INTERVAL 1 DAY)",
        [(queue, f"{tag}-row{n}", f"customer-{n}", ORDER) for n, queue in enumerate(["a", "b", "ordres", "ordres"])])
    person.press("relmq", "nav")
    person.press("Repair the rows", "#problems")
    assert person.texts("#all .button") == ["Retry all…", "Redirect all…", "Skip all…"], "not one destination"
    person.press("All destinations")
    person.use(person.named("Payload"), " ")
    person.tick(f"{tag}-row0")
    person.check("outbox")
    person.press("Skip", ".chosen")
    person.confirm("Skip 1 row")
    person.press("See what is left")
    person.press("queue ordres")
    person.press("Redirect all")
    person.type("#to-key", "orders")
    person.check("redirect-where")
    person.press("Show the rows")
    person.check("redirect")
    person.confirm("Redirect 2 rows")
    rows = "SELECT CAST(routing_key AS CHAR), status FROM message_outbox WHERE msg_id LIKE '%-row_' ORDER BY id"
    assert shop.system.rows(rows) == [("a", 3), ("b", 2), ("orders", 0), ("orders", 0)]
    person.press("See what is left")
    person.press("Retry all")
    person.confirm("Retry 2 rows")
    assert shop.system.rows(rows)[0] == ("a", 0) and not shop.system.rows(
        "SELECT 1 FROM message_outbox WHERE msg_id LIKE '%-row_' AND next_retry_at > NOW(6)")
    shop.system.sql("DELETE FROM message_outbox")


def sagas(shop, person, tag):
    """No participant answers, so each state lasts."""
    saga = f"{tag}-saga &<u>"
    shop.send([("order.saga", saga, "", "{}")], "SELECT COUNT(*) FROM message_saga WHERE state = 1")
    shop.system.sql("DELETE FROM message_outbox")  # after a refused command, a skip would not wait

    def expect(state, event):
        seen = shop.system.rows("SELECT state, JSON_UNQUOTE(JSON_EXTRACT(history, '$[last].event')) FROM message_saga"
                                f" WHERE id = '{saga}'")
        assert seen == [(state, event)], seen

    def stick():
        shop.system.sql("UPDATE message_saga SET state = 3, due_at = NULL, reason = 'the shelf is locked'"
                        " WHERE state = 2")
        person.press("relmq", "nav")
        person.press("Repair the sagas", "#problems")

    person.press("Sagas", "nav")
    person.press("running")
    person.press("Undo")
    person.confirm("Undo 1 saga")
    expect(2, "undo")
    stick()
    person.check("sagas")
    person.press("Retry")
    person.confirm("Retry the undo")
    expect(2, "retry")
    stick()
    person.press("Skip…")
    person.check("saga-skip")
    person.confirm("Skip the undo")
    expect(2, "skip")
    person.press("Sagas", "nav")
    person.press("undoing")
    person.press(tag)
    person.check("saga-trace")
    person.press("Skip by force")
    person.confirm("Skip the undo")
    expect(5, "skip")
    shop.system.sql("DELETE FROM message_outbox")


def recorded(shop):
    return shop.system.rows("SELECT COUNT(*) FROM message_action WHERE token IS NOT NULL")[0][0]


def preview_all(person):
    person.press("Parked", "nav")
    person.press("Replay all")


def double_click_and_back(shop, person, _):
    shop.park(numbered("twice", 6))
    before = recorded(shop)
    preview_all(person)
    person.type("#why", "twice")
    person.type("#rate", "2")  # the first answer takes a second, so the second click finds the same page
    person.leave(lambda: person.driver.execute_script(
        "const b = document.querySelector('#confirm button'); b.click(); setTimeout(() => b.click(), 300)"))
    assert person.outcome() == ["sent", "6 of 6"]
    person.driver.refresh()
    person.driver.back()
    if person.texts("#confirm"):  # the browser has kept the page
        person.confirm("Replay 6 messages")
    else:
        assert person.texts("#error")
        person.driver.forward()
    assert person.outcome() == ["sent", "6 of 6"]
    assert recorded(shop) == before + 1 and len(shop.ids("orders")) == 6


def two_people(shop, person, url):
    """Each has a tab, and a relmq serve."""
    shop.park(numbered("both", 12))
    preview_all(person)
    anna = person.driver.current_window_handle
    person.driver.switch_to.new_window("tab")
    ben = person.driver.current_window_handle
    person.log_in(shop.serve(), "ben")
    preview_all(person)
    person.begin("Replay 12 messages", rate=3)
    person.driver.switch_to.window(anna)
    person.begin("Replay 12 messages")
    counts = [person.outcome()[1]]
    person.driver.switch_to.window(ben)
    counts.append(person.outcome()[1])
    person.driver.close()
    person.driver.switch_to.window(anna)
    assert sum(int(count.split()[0]) for count in counts) == 12, counts
    assert shop.ids("orders") == [row[1] for row in numbered("both", 12)]
    person.log_in(url, "anna")
    person.press("Actions", "nav")
    assert person.texts("#actions b")[:2] == ["anna", "ben"]


def another_origin_and_a_proxy(shop, person, url):
    shop.park(numbered("forged", 1))
    before = recorded(shop)
    preview_all(person)
    neighbour = Neighbour(shop.system)
    neighbour.html = "<main>" + person.browser.find("#confirm").get_attribute("outerHTML").replace('"act"', url + "act")
    person.browser.open(f"http://{neighbour.name}/")
    person.browser.find("#why").send_keys("with the right token")
    person.leave(person.browser.find("button").click)
    assert "another site" in person.texts("body")[0] and recorded(shop) == before

    neighbour.page = shop.serve(names=[neighbour.name], user_header="X-Forwarded-User")
    person.browser.open(neighbour.page + "parked")
    assert "forged" not in person.driver.page_source, "without the password"
    person.browser.open(f"http://{neighbour.name}/relmq/")
    preview_all(person)
    person.confirm("Replay 1 message")
    assert person.texts("dd")[0] == "carl" and shop.ids("orders") == ["forged-000"]
    person.log_in(url, "anna")


def stopped_and_killed(shop, person, _):
    rows = numbered("long", 120)
    shop.park(rows)
    url = shop.serve()
    person.log_in(url, "anna")
    person.press("Parked", "nav")
    person.leave(person.named("Next").click)
    person.leave(person.named("Next").click)
    assert person.texts(".turn > *") == ["Previous", "101 to 120"] and len(person.texts("#messages li")) == 20

    preview_all(person)
    person.begin("Replay 120 messages", rate=2)
    until(lambda: person.texts("#state b")[0][0] != "0")
    person.browser.open(person.driver.current_url + "&stop=1")
    person.check("running")
    person.press("Stop and leave")
    assert person.outcome()[0] == "not completed" and "stopped by anna" in person.texts("#state")[0]
    replayed = shop.ids("orders")

    preview_all(person)
    person.begin("Replay", rate=2)
    page = person.driver.current_url
    person.browser.open("about:blank")
    for _ in range(2):
        replayed += until(lambda: shop.ids("orders"))
    shop.system.server.kill()
    shop.system.server.wait()
    person.log_in(shop.serve(port=int(url.split(":")[2][:-1])), "anna")
    person.browser.open(page)
    assert person.outcome()[0] == "cut short"
    person.check("cut-short")
    person.press("relmq", "nav")
    person.press("Actions", "nav")
    person.check("actions")
    person.press("relmq", "nav")
    person.press("See what is left", "#problems")
    person.press("Replay all")
    person.confirm("Replay", rate=1000)
    replayed += shop.ids("orders")
    assert set(replayed) == {row[1] for row in rows} and len(replayed) <= len(rows) + 2, replayed
    assert shop.ids("orders.parked") == []


class Actions(System):
    def test_parked_messages_that_hold_their_keys(self):
        """The second of each key's three messages names a gate that is missing."""
        shop, browser = Shop(self), self.open_browser("page_held_keys")
        self.sql("CREATE TABLE gates AS SELECT 'open' AS name; CREATE TABLE effects (seq SERIAL, msg_id VARCHAR(9))")
        effect = {"sql": "INSERT INTO effects (msg_id) SELECT :msg_id FROM gates WHERE name = :payload.gate",
                  "changes": "required"}
        shop.sections["consumer"]["queues"][0] |= {"on_retry": "hold_key", "on_park": "hold_key", "max_attempts": 1,
                                                   "handler": {"kind": "sql", "statements": [effect]}}
        self.insert("INSERT INTO message_outbox (routing_key, msg_id, business_key, payload)"
                    " VALUES ('orders', %s, %s, JSON_OBJECT('gate', %s))",
                    [(f"{key}{n}", key, f"of-{key}" if n == 2 else "open") for n in (1, 2, 3) for key in "abc"])
        for name in "relmq-publisher", "relmq-consumer":
            self.start(name, config=shop.sections)
        self.until_sql("SELECT COUNT(*), COUNT(parked_id) FROM message_deferred", "6 3")
        self.sql("INSERT INTO gates VALUES ('of-a'), ('of-c')")

        person = Person(browser, "desktop")
        person.log_in(shop.serve(), "anna")
        self.assertIn("3 message(s) wait behind", " ".join(person.texts("#problems")))
        person.press("Replay or drop")
        person.tick("a2")
        person.press("Replay", ".chosen")
        person.confirm("Replay 1 message")

        person.press("See what is left")
        person.press("b2")
        person.press("Edit and replay")
        person.type("#text", '{"gate": "open"}')
        person.press("Show the difference")
        person.confirm("Edit and replay 1 message")

        person.press("See what is left")
        person.press("Drop all")
        person.confirm("Drop 1 message")
        self.until_sql("SELECT GROUP_CONCAT(msg_id ORDER BY LEFT(msg_id, 1), seq) FROM effects",
                       "a1,a2,a3,b1,b2,b3,c1,c3")

    def test_each_action_on_each_screen(self):
        shop, browser = Shop(self), self.open_browser("page_actions")
        url = shop.serve()
        Person(browser, "desktop").log_in(url, "anna")
        steps = [(step, screen, screen) for screen in ("desktop", "phone", "finger")
                 for step in (replay_and_drop, edit, waiting, outbox, sagas)]
        steps += [(step, "desktop", url)
                  for step in (double_click_and_back, two_people, another_origin_and_a_proxy, stopped_and_killed)]
        for step, screen, argument in steps:
            try:
                step(shop, Person(browser, screen), argument)
            except Exception:
                browser.driver.save_screenshot(str(browser.folder / "failure.png"))
                raise
            print("passed:", step.__name__, screen, flush=True)
