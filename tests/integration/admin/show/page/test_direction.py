"""Text from right to left moves none of its neighbours, on any page, and a copied command stays the command."""

import json
import shlex

from .person import Person, Shop
from .system import System

QUEUE, ID, KEY, PHRASE = "orders.הזמנות", "הזמנה-12 34", "عميل", "אין לקוח"
REASON = f"{PHRASE}: 7 (מחיר, 50)"
BODY = json.dumps({"שם": "דנה", "n": ["סל", 50, 5]}, ensure_ascii=False)
MARKS = "\u061c\u200e\u200f\u202a\u202b\u202c\u202d\u202e\u2066\u2067\u2068\u2069"
# Within a line, each word from right to left and each other character must lie to the right of the one before it.
# Only the two words of PHRASE are read together.
MOVED = r"""const words = new RegExp(arguments[0] + '|[\u0590-\u06ff]+|\\S', 'gu'), moved = [];
    const walker = document.createTreeWalker(document.querySelector('main'), NodeFilter.SHOW_TEXT);
    let before = null, seen = 0;
    for (let node; node = walker.nextNode();) {
        let block = node.parentElement;
        while (getComputedStyle(block).display == 'inline') block = block.parentElement;
        for (const word of node.data.matchAll(words)) {
            const range = new Range();
            range.setStart(node, word.index);
            range.setEnd(node, word.index + word[0].length);
            const boxes = [...range.getClientRects()], box = boxes[0];
            if (!box) continue;
            seen += word[0] >= '\u0590' && word[0] < '\u0700';
            if (before?.block == block && box.top < before.box.bottom - 6 && box.left < before.box.left)
                moved.push(`${word[0]} in ${block.textContent}`);
            before = {block, box: boxes.at(-1)};
        }
    }
    return [seen, moved]"""
FIRST_WORD_IS_RIGHT = """const node = [...document.querySelectorAll('main *')].flatMap(e => [...e.childNodes])
        .find(n => n.data?.includes(arguments[0])), from = node.data.indexOf(arguments[0]);
    const left = at => {
        const range = new Range();
        range.setStart(node, from + at);
        range.setEnd(node, from + at + 1);
        return range.getBoundingClientRect().left;
    };
    return left(0) > left(arguments[0].length - 1)"""


class Direction(System):
    def prepare(self):
        self.script = self.open_browser("page_direction").driver.execute_script
        self.shop = Shop(self)
        self.shop.sections["consumer"]["queues"][0]["queue"] = QUEUE
        self.shell(self.shop.sections, "relmq-test-declare")

    def expect_in_order(self, name):
        self.script("document.querySelectorAll('details').forEach(e => e.open = true)")
        seen, moved = self.script(MOVED, PHRASE)
        self.assertEqual((seen > 0, moved), (True, []), name)
        self.assertNotRegex(self.browser.driver.page_source, f"[{MARKS}]|&lt;/?bdi|<bdi[^>]")

    def test_nothing_moves_on_any_page(self):
        browser, person = self.browser, Person(self.browser, "desktop")
        self.insert("INSERT INTO message_outbox (routing_key, msg_id, business_key, type, payload)"
                    " VALUES (%s, %s, %s, %s, %s)",
                    [(QUEUE, ID, KEY, REASON, BODY), ("stock.count", "מלאי 5", KEY, REASON, BODY)])
        self.shop.send([("mail", "marks", f"a{MARKS}b", MARKS)],
                       "SELECT COUNT(DISTINCT msg_id) = 3 FROM message_failure")
        url = self.shop.serve()
        person.log_in(url, "anna")

        for name, page in [("overview", ""), ("waiting", "waiting"), ("parked", "parked"),
                           ("queue", f"queue?name={QUEUE}"), ("trace", f"trace?id={ID}")]:
            browser.open(url + page)
            self.expect_in_order(name)
        self.assertEqual(browser.find("#trace input").get_property("value"), ID)
        self.assertTrue(self.script(FIRST_WORD_IS_RIGHT, PHRASE), "a phrase is still read from the right")

        self.script("document.querySelectorAll('bdi').forEach(e => e.replaceWith(...e.childNodes))")
        self.assertTrue(self.script(MOVED, PHRASE)[1], "the measurement notices a move")

        browser.open(f"{url}parked?queue={QUEUE}")
        person.press(ID)
        self.expect_in_order("message")
        person.press("Edit")
        self.assertEqual(json.loads(browser.find("textarea").get_property("value")), json.loads(BODY))
        person.type("textarea", BODY.replace("דנה", "רון"))
        person.leave(browser.find("textarea ~ * button, textarea ~ button").click)
        self.assertIn("רון", " ".join(browser.texts("ins")))
        self.expect_in_order("difference")
        browser.check("difference")

        escaped = "".join(f"\\x{byte:02x}" for byte in MARKS.encode())
        browser.open(url + "trace?id=marks")
        self.assertIn(escaped, browser.texts("main")[0])
        for command in "status", "parked list", "parked show marks", "trace marks":
            said = self.shell(self.shop.sections, f"relmq {command}")
            self.assertNotRegex(said, f"[{MARKS}]")
            self.assertIn(escaped[:8], said, command)

        url = self.shop.serve(actions=False)
        person.log_in(url, "anna")
        browser.open(f"{url}queue?name={QUEUE}")
        self.assertEqual(self.script(MOVED, PHRASE)[1], [])
        self.assertEqual(browser.driver.title, f"{QUEUE} · relmq")
        command = browser.copy("#parked .command")
        self.assertIn(QUEUE, shlex.split(command))
        self.assertIn(PHRASE, self.shell(self.shop.sections, command))
