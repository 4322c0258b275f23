"""The shops of examples/languages/, with their real frameworks, against racing writers, repeated calls and kill -9."""
import contextlib
import json
import shutil
import signal
import sys
import threading
from concurrent.futures import ThreadPoolExecutor
from urllib.parse import quote

from examples.languages.run import tour
from examples.languages.shops import HERE, Shop
from examples.stage import BUILD, ROOT, STACK, open_stage, output_of
from tests.languages.proxy import Proxy
from tests.support.side_by_side import Staged, main

GATE = "HEX(CRC32(CONCAT(DATABASE(), %s, %s)))"  # as in gate.sql
LAST = 9999  # the price in the last message of an item


class Language:
    """The cases of every shop. A subclass has the name of the shop's folder."""

    def __init_subclass__(cls):
        super().__init_subclass__()
        cls.folder = HERE / cls.__name__.lower()

    @classmethod
    def setUpClass(cls):
        cls.pool = cls.enterClassContext(ThreadPoolExecutor(3))
        cls.stage = stage = cls.enterClassContext(open_stage(f"language-{cls.folder.name}"))
        stage.say = stage.scene = lambda *_: None
        cls.shop = shop = Shop(stage, cls.folder.name)
        [(account,)] = shop.sql("SELECT CURRENT_USER()")
        output_of(STACK, "sql", stage.servers, shop.config["mysql"]["database"],
                  text=(ROOT / "tests/languages/gate.sql").read_text().format(*account.split("@")))
        cls.proxy = Proxy(shop)
        shop.deliver_to(cls.proxy.server_port)
        shop.config["consumer"].update(lease="2s", workers=1)
        shop.config["consumer"]["queues"][0]["max_attempts"] = 1000  # the proxy turns an outage into failed calls
        shop.config["dlx"] = {"queues": [{"queue": queue, "tiers": ["200ms"]} for queue in ("prices", "announcements")]}
        shop.file.write_text(json.dumps(shop.config))
        shop.tool("relmq-dlx", "declare")
        shop.open()
        shop.start()

    @contextlib.contextmanager
    def without(self, daemon, how):
        name = f"{self.shop.name}-{daemon}"
        self.stage.stop(name, how)
        yield
        self.stage.start(name, BUILD / f"relmq-{daemon}", "--config", self.shop.file)

    @contextlib.contextmanager
    def gate(self, queue, item):
        self.assertEqual(self.shop.sql(f"SELECT GET_LOCK({GATE}, 10)", queue, item), [(1,)])
        yield
        self.shop.sql(f"DO RELEASE_LOCK({GATE})", queue, item)

    def session(self, condition):
        """Waits for another session in the shop's database, and returns its id."""
        query = ("SELECT id FROM information_schema.processlist"
                 f" WHERE db = DATABASE() AND id <> CONNECTION_ID() AND {condition}")
        return self.stage.wait_for(f"a session with {condition}", lambda: self.shop.sql(query))[0][0]

    def session_at_gate(self):
        return self.session("state = 'User lock'")

    def product(self, item):
        self.shop.sql("INSERT INTO products VALUES (%s, 0)", item)
        return item

    def price(self, item):
        return self.shop.sql("SELECT cents FROM products WHERE item = %s", item)[0][0]

    def set_price(self, item, cents):
        self.assertLess(self.shop.set_price(item, cents), 300)

    def call(self, item, **claim):
        """Calls the handler as a consumer would, with the item as the id. Returns the future status."""
        headers = claim or {"X-Relmq-Inbox": "test", "X-Relmq-Inbox-Id": item, "X-Relmq-Key": quote(item)}
        return self.pool.submit(self.shop.post, "/messages/prices", json.dumps({"item": item, "cents": 1}).encode(),
                                {"Content-Type": "application/json", **headers})

    def effects(self, *items):
        """The prices that each item's handlers saw. A last message of each key tells that no copy is still to come."""
        for item in items:
            self.set_price(item, LAST)
        seen = []
        for item in items:
            self.stage.wait_for(f"the last message of {item}",
                                lambda: LAST in self.shop.prices("announcements", item))
            history = self.shop.prices("price_history", item)
            self.assertEqual((self.shop.prices("announcements", item), history[-1]), (history, LAST))
            seen.append(history[:-1])
        return seen

    def overtaken(self, item):
        """The shop begins to set the price 1, but another writer commits the price 2 first.

        Returns the final price, and the prices in the order of their messages."""
        with self.without("publisher", signal.SIGTERM):  # a running relay could send the first commit alone
            self.shop.sql("START TRANSACTION")
            self.shop.sql("UPDATE products SET cents = 2 WHERE item = %s", item)
            writer = self.pool.submit(self.set_price, item, 1)
            self.session("LOWER(info) LIKE '%update%' AND info LIKE '%products%'")
            self.shop.sql("INSERT INTO message_outbox (routing_key, business_key, content_type, payload)"
                          " VALUES ('prices', %s, 'application/json', %s)",
                          item, json.dumps({"item": item, "cents": 2}))
            self.shop.sql("COMMIT")
            writer.result()
        return self.price(item), *self.effects(item)

    def commits(self, item):
        return self.proxy.accepted.count({"item": item, "cents": 1})

    @contextlib.contextmanager
    def committed_but_not_marked(self, item):
        """The handler has committed the price 1, and the consumer never learns that. The price 2 waits behind it."""
        drop = self.proxy.withheld[item] = threading.Event()
        self.set_price(item, 1)
        self.set_price(item, 2)
        self.stage.wait_for("the handler's answer", lambda: self.commits(item))
        self.assertEqual(self.shop.prices("price_history", item), [1])
        yield
        drop.set()

    def killed_consumer(self, item):
        with self.committed_but_not_marked(item), self.without("consumer", signal.SIGKILL):
            pass
        [effects] = self.effects(item)
        self.assertGreaterEqual(self.commits(item), 2)
        return effects

    def test_the_example(self):
        tour(self.shop)

    def test_three_racing_writers_end_right(self):
        items = [self.product(f"茶 '{number}' 🍵") for number in range(100)]
        for item in items:
            list(self.pool.map(self.set_price, [item] * 3, (1, 2, 3)))
        prices = [self.price(item) for item in items]
        effects = self.effects(*items)
        self.assertEqual([seen[-1] for seen in effects], prices)
        self.assertEqual([sorted(seen) for seen in effects], [[1, 2, 3]] * len(items))

    def test_an_overtaken_writer_ends_right(self):
        self.assertEqual(self.overtaken(self.product("overtaken")), (1, [2, 1]))

    def test_a_failed_write_changes_and_sends_nothing(self):
        item = self.product("failed write")
        with self.gate("prices", item):
            writer = self.pool.submit(self.shop.set_price, item, 1)
            self.shop.sql("KILL QUERY %s", self.session_at_gate())
            self.assertEqual(writer.result(), 500)
        self.assertEqual(self.shop.set_price("unknown", 1), 404)
        self.assertEqual((self.price(item), *self.effects(item)), (0, []))

    def two_calls(self, item):
        """Returns a call that stands at the gate, its session, and a second call that waits for the first's claim."""
        first = self.call(item)
        session = self.session_at_gate()
        second = self.call(item)
        self.session("info LIKE 'INSERT INTO message_inbox%ON DUPLICATE KEY UPDATE attempts = attempts + 1'")
        return first, session, second

    def test_two_calls_at_once_take_effect_once(self):
        item = self.product("two calls")
        with self.gate("announcements", item):
            first, _, second = self.two_calls(item)
            self.assertFalse(first.done() or second.done())
        self.assertLess(max(first.result(), second.result()), 300)
        self.assertEqual(self.effects(item), [[1]])

    def test_a_failed_call_leaves_the_message_to_the_next(self):
        item = self.product("failed call")
        with self.gate("announcements", item):
            first, session, second = self.two_calls(item)
            self.shop.sql("KILL QUERY %s", session)
            self.assertEqual(first.result(), 500)
        self.assertLess(second.result(), 300)
        self.assertEqual(self.effects(item), [[1]])

    def test_a_call_without_the_inbox_headers_fails(self):
        item = self.product("no headers")
        self.assertGreaterEqual(self.call(item, **{"Idempotency-Key": item}).result(), 400)
        self.assertEqual(self.effects(item), [[]])

    def test_kill_of_the_consumer(self):
        self.assertEqual(self.killed_consumer(self.product("killed consumer")), [1, 2])

    def test_kill_of_the_shop(self):
        """One kill meets two handlers: one after its commit, and one just before."""
        after, before = self.product("after the commit"), self.product("before the commit")
        with self.committed_but_not_marked(after), self.gate("announcements", before):
            self.set_price(before, 1)
            self.session_at_gate()
            self.stage.stop("shop", signal.SIGKILL)
            self.stage.wait_for("the end of the shop", lambda: not self.shop.listens())
        self.assertEqual(self.shop.prices("price_history", before), [])
        self.shop.open()
        self.assertEqual(self.effects(after, before), [[1, 2], [1]])
        self.assertGreaterEqual(self.commits(after), 2)


class Spring(Language, Staged):
    pass


class Django(Language, Staged):
    pass


class Sqlalchemy(Language, Staged):
    """Also has the controls: the same cases end wrong in a shop that lacks the lock or the claim."""

    @contextlib.contextmanager
    def changed(self, *changes):
        copy = shutil.copytree(self.folder, self.stage.folder / "changed", dirs_exist_ok=True)
        for name, old, new in changes:
            source = (copy / name).read_text()
            self.assertIn(old, source)
            (copy / name).write_text(source.replace(old, new))
        self.stage.stop("shop")
        self.shop.open(self.stage.folder / "changed")
        yield
        self.stage.stop("shop")
        self.shop.open()

    def test_without_the_lock_the_last_message_has_the_old_price(self):
        with self.changed(("shop.py", ", with_for_update=True", ""), ("relmq.py", "session.flush()", "")):
            self.assertEqual(self.overtaken(self.product("no lock")), (1, [1, 2]))

    def test_without_the_claim_a_kill_doubles_the_effect(self):
        with self.changed(("relmq.py", "rowcount == 1", "rowcount > 0")):
            self.assertGreaterEqual(self.killed_consumer(self.product("no claim")).count(1), 2)


class Knex(Language, Staged):
    pass


class Go(Language, Staged):
    pass


class Php(Language, Staged):
    pass


if __name__ == "__main__":
    sys.exit(main("languages", __doc__, Spring, Django, Sqlalchemy, Knex, Go, Php))
