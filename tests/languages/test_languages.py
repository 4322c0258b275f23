"""The shops of examples/languages/, with their real frameworks, against races, copies, kills, outages and bad data."""
import contextlib
import json
import re
import shutil
import signal
import subprocess
import sys
import threading
from concurrent.futures import ThreadPoolExecutor
from unittest import mock
from urllib.parse import quote

from examples.languages.run import tour
from examples.languages.shops import COMMANDS, HERE, Shop
from examples.stage import BUILD, INSTALL, INSTALLED, PATIENCE_S, ROOT, STACK, open_stage, output_of
from tests.languages.database_proxy import DatabaseProxy
from tests.languages.proxy import Proxy
from tests.languages.tutorial import Tutorial
from tests.support.side_by_side import Staged, main

GATE = "HEX(CRC32(CONCAT(DATABASE(), %s, %s)))"  # as in gate.sql
LAST = 9999  # the price in the last message of an item
NO_PRICE = "a price needs an item and cents above 0"  # the reason of each shop's Reject


class Language:
    """The cases of every shop. A subclass has the name of the shop's folder."""

    careless = None  # the file of the shop that its namesake in careless/ replaces
    drops_connections = True  # whether the wrapper closes a connection to a read-only server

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
        cls.database = DatabaseProxy(stage, shop.config["mysql"]["port"])
        stage.env["DB_PORT"] = str(cls.database.port)
        cls.proxy = Proxy(shop)
        shop.deliver_to(cls.proxy.server_port)
        shop.config["consumer"].update(lease="2s", workers=1)
        shop.config["consumer"]["queues"][0]["max_attempts"] = 1000  # the proxy turns an outage into failed calls
        shop.config["dlx"] = {"queues": [{"queue": queue, "tiers": ["200ms"]} for queue in ("prices", "announcements")]}
        shop.file.write_text(json.dumps(shop.config))
        shop.tool("relmq-test-declare")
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

    def answer(self, item, body=None, type="", path="/messages/prices", headers=None):
        """Calls the handler as a consumer would, with the item as the id and the key. None leaves a header out."""
        message = {"X-Relmq-Id": quote(item), "X-Relmq-Key": quote(item), "X-Relmq-Type": quote(type, "+")}
        headers = self.shop.headers_of("test", quote(item)) | message | (headers or {})
        answer = self.shop.post(path, json.dumps({"item": item, "cents": 1}).encode() if body is None else body,
                                {name: value for name, value in headers.items() if value is not None})
        if answer.content_type.startswith("application/json") and '"verdict"' in answer.text:
            self.assertEqual(json.loads(answer.text)["inbox_id"], headers["X-Relmq-Inbox-Id"] or "")
        return answer

    def call(self, item, **options):
        """Returns the future answer."""
        return self.pool.submit(self.answer, item, **options)

    def assert_verdict(self, answer, status, verdict):
        """Returns the reason."""
        self.assertEqual((answer.status, answer.content_type.partition(";")[0]), (status, "application/json"),
                         answer.text)
        said = json.loads(answer.text)
        self.assertEqual(said["verdict"], verdict)
        return said["reason"]

    def assert_done(self, answer):
        self.assert_verdict(answer, 200, "done")

    def assert_fails(self, answer, status, reason):
        """`reason` is a regular expression. Returns the answer's reason."""
        text = self.assert_verdict(answer, status, "reject" if status == 422 else "retry")
        self.assertRegex(text, reason)
        self.assertRegex(text, r"\A.{1,500}\Z")
        self.assertNotRegex(text, "(?i)insert into")
        for secret in self.stage.env["DB_PASSWORD"], self.shop.token:
            self.assertNotIn(secret, text)
        return text

    def assert_nothing_left(self, item):
        """A locking read would wait for a transaction that is still open, so NOWAIT makes it fail."""
        claims = "SELECT 1 FROM message_inbox WHERE consumer = 'test' AND msg_id = %s FOR UPDATE NOWAIT"
        self.assertEqual(self.shop.sql(claims, quote(item)), [])
        self.assertEqual(self.shop.prices("price_history", item), [])

    def assert_unavailable(self, item, reason):
        """Each call gets 503. When the pool has no dead connections left, the answer has this reason."""
        def has_the_reason():
            text = self.assert_fails(self.answer(item), 503, r"\w")
            return re.match(f"cannot connect to the database: .*({reason})", text)

        self.stage.wait_for(f"the reason {reason}", has_the_reason)

    def assert_recovers(self, item):
        """Repeats the call as a consumer would. A pool may need some calls to find its dead connections."""
        self.stage.wait_for("another answer than 503", lambda: self.answer(item).status != 503)
        self.assertEqual(self.effects(item), [[1]])

    def send(self, item, payload):
        self.shop.sql("INSERT INTO message_outbox (msg_id, routing_key, business_key, content_type, payload)"
                      " VALUES (%s, 'prices', %s, 'application/json', %s)", item, item, payload)

    @contextlib.contextmanager
    def other_shop(self, source, built=None, **variables):
        self.stage.stop("shop")
        self.stage.wait_for("the end of the shop", lambda: not self.shop.listens())
        with mock.patch.dict(self.stage.env, variables):
            self.shop.open(source, built)
        yield
        self.stage.stop("shop")
        self.stage.wait_for("the end of the shop", lambda: not self.shop.listens())
        self.shop.open()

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
        self.session("info LIKE 'INSERT INTO message_inbox (consumer, msg_id) VALUES%'")
        return first, session, second

    def test_two_calls_at_once_take_effect_once(self):
        item = self.product("two calls")
        with self.gate("announcements", item):
            first, _, second = self.two_calls(item)
            self.assertFalse(first.done() or second.done())
        self.assert_done(first.result())
        self.assert_done(second.result())
        self.assertEqual(self.effects(item), [[1]])

    def test_a_failed_call_leaves_the_message_to_the_next(self):
        item = self.product("failed call")
        with self.gate("announcements", item):
            first, session, second = self.two_calls(item)
            self.shop.sql("KILL QUERY %s", session)
            self.assert_fails(first.result(), 500, "interrupted|makes this INSERT fail")
        self.assert_done(second.result())
        self.assertEqual(self.effects(item), [[1]])

    def test_a_relmq_that_would_take_any_2xx_for_done_is_refused(self):
        item = self.product("no headers")
        for name in "X-Relmq-Verdict", "X-Relmq-Inbox", "X-Relmq-Inbox-Id":
            self.assert_fails(self.answer(item, headers={name: None}), 503, f'lacks {name}: .*"verdict": "required"')
        self.assertEqual(self.effects(item), [[]])

    def test_only_a_request_with_the_token_reaches_the_database(self):
        """While the database is down, a wrapper that touched it would answer 503."""
        item, token = self.product("token"), self.shop.token
        with self.database.down():
            for wrong in None, "", ",", token[:-1], token + "0", token.upper(), f"Bearer {token}", "\xe4" * len(token):
                with self.subTest(wrong):
                    self.assert_fails(self.answer(item, headers={"Relmq-Token": wrong}), 401, "RELMQ_TOKEN")
        self.assert_nothing_left(item)
        self.assert_recovers(item)

    def test_a_service_without_a_token_refuses_everything(self):
        with self.other_shop(self.folder, RELMQ_TOKEN=" "):
            for offered in None, "", ",", self.shop.token:
                self.assert_fails(self.answer("no token", headers={"Relmq-Token": offered}), 401,
                                  "set its variable RELMQ_TOKEN")
        self.assert_nothing_left("no token")

    def test_a_renewal_of_the_token_fails_no_call(self):
        item, old, new = self.product("renewal"), self.shop.token, "new" + self.shop.token[::-1]
        self.addCleanup(self.shop.headers_file.write_text, self.shop.headers_file.read_text())
        self.shop.headers_file.write_text(f"Relmq-Token: {old}, {new}\n")
        self.set_price(item, 1)
        self.stage.wait_for("the call with both tokens", lambda: self.commits(item))

        with self.other_shop(self.folder, RELMQ_TOKEN=new + "\n"):
            self.assertEqual(self.effects(item), [[1]])
            self.assert_fails(self.answer("old token"), 401, "RELMQ_TOKEN")

    def test_a_copy_does_not_reach_the_function(self):
        item = self.product("copy")
        for body in (None, None, json.dumps({"item": item, "cents": -1}).encode(), b"not JSON"):
            self.assert_done(self.answer(item, body))
        self.assertEqual(self.effects(item), [[1]])

    def test_a_large_message_is_handled(self):
        """It is larger than what Express and Django accept by default."""
        item = self.product("large")
        body = json.dumps({"item": item, "cents": 1, "note": "x" * 3_000_000}).encode()
        self.assert_done(self.answer(item, body))
        self.assertEqual(self.effects(item), [[1]])

    def test_a_byte_order_mark_and_a_large_float_are_read(self):
        item = self.product("unusual")
        self.assert_done(self.answer(item, b'\xef\xbb\xbf{"item": "unusual", "cents": 1, "atoms": 6.02e23}'))
        self.assertEqual(self.effects(item), [[1]])

    def test_bad_data_is_rejected_and_parked_with_its_reason(self):
        cases = {
            "text": (b"not\nJSON", "cannot decode the body"),
            "empty": (b"", "cannot decode the body"),
            "two-values": (b'{"item": "two-values", "cents": 1} {}', "cannot decode the body"),
            "null": (b"null", f"cannot decode the body|{NO_PRICE}"),
            "array": (b"[1]", f"cannot decode the body|{NO_PRICE}"),
            "wrong-type": (b'{"item": "wrong-type", "cents": "many"}', f"cannot decode the body|{NO_PRICE}"),
            "fraction": (b'{"item": "fraction", "cents": 12.99}', f"cannot decode the body|{NO_PRICE}"),
            "missing": (b'{"cents": 1}', NO_PRICE),
            "negative": (b'{"item": "negative", "cents": -1}', NO_PRICE),
            "long": (b'{"item": "%s", "cents": 1}' % (b"x" * 101), "Data too long for column 'item'"),
        }
        for item, (body, reason) in cases.items():
            self.assert_fails(self.answer(item, body), 422, reason)
            self.assert_nothing_left(item)
            self.send(item, body)

        def parked():
            return self.shop.tool("relmq", "parked", "list", "--json")

        self.stage.wait_for("the parked messages", lambda: parked().count("HTTP 422") >= len(cases))
        for item, (_, reason) in cases.items():
            self.assertRegex(self.shop.tool("relmq", "parked", "show", item), f"HTTP 422: .*({reason})")

    def test_errors_of_the_server_have_their_status(self):
        statuses = {
            422: (1048, 1264, 1265, 1292, 1366, 1406, 3140, 3819, 4025),
            503: (1021, 1114, 1226, 1047, 1290, 1792, 1836, 3032, 3100, 1053, 1927, 3169, 4031),
            500: (1062, 1452, 1644, 1205, 1213, 1146, 1054, 1142, 1364),  # keys, SIGNAL, locks, a broken table
        }
        for status, numbers in statuses.items():
            for number in numbers:
                with self.subTest(number):
                    self.assert_fails(self.answer(f"error {number}"), status, r"\w")
                    self.assertEqual(self.shop.sql("SELECT 1 FROM message_inbox WHERE msg_id = %s FOR UPDATE",
                                                   quote(f"error {number}")), [])

    def test_a_read_only_server_loses_its_connection(self):
        """After a failover, only a new connection leads to the new primary."""
        reason = self.assert_fails(self.answer("error 1290"), 503, r"in session \d+")
        if self.drops_connections:
            session = re.search(r"in session (\d+)", reason)[1]
            query = "SELECT 1 FROM information_schema.processlist WHERE id = %s"
            self.stage.wait_for("the end of the session", lambda: not self.shop.sql(query, session))

    def test_a_database_that_is_down(self):
        """The consumer gets the same answer, shows its reason, and delivers the message later."""
        item, waiting = self.product("down"), self.product("waiting")
        with self.database.down():
            self.assert_unavailable(item, "refused|REFUSED|Can't connect|Communications link failure")
            self.send(waiting, json.dumps({"item": waiting, "cents": 1}))
            self.stage.wait_for("the reason", lambda: "HTTP 503: cannot connect to the database"
                                in self.shop.tool("relmq", "waiting", "list", "--json"))
        self.assert_recovers(item)
        self.assertEqual(self.effects(waiting), [[1]])

    def test_a_database_that_is_out_of_connections(self):
        item = self.product("full")
        with self.database.full():
            self.assert_unavailable(item, "Too many connections")
        self.assert_recovers(item)

    def test_a_database_that_goes_down_inside_the_transaction(self):
        item = self.product("down inside")
        with self.gate("announcements", item):
            call = self.call(item)
            self.session_at_gate()
            with self.database.down():
                self.assert_fails(call.result(), 503, r"\w")
        self.assert_recovers(item)

    def test_a_killed_session(self):
        item = self.product("killed session")
        with self.gate("announcements", item):
            call = self.call(item)
            self.shop.sql("KILL %s", self.session_at_gate())
            self.assert_fails(call.result(), 503, r"\w")
        self.assert_recovers(item)

    def test_a_connection_that_is_lost_at_the_commit(self):
        for moment, committed in (("before", []), ("after", [1])):
            item = self.product(f"lost {moment} the commit")
            self.database.at_commit = moment
            self.assert_fails(self.answer(item), 503, r"\w")
            self.assertEqual((self.database.at_commit, self.shop.prices("price_history", item)), (None, committed))
            self.assert_recovers(item)

    def test_a_careless_handler(self):
        """All checks share one start of the careless service."""
        folder = f"build/careless/{self.folder.name}"
        shutil.rmtree(ROOT / folder, ignore_errors=True)
        shutil.copytree(self.folder, ROOT / folder)
        replaced = ROOT / folder / self.careless
        shutil.copy(ROOT / "tests/languages/careless" / replaced.name, replaced)
        output_of(INSTALL, ROOT / folder)

        with (self.without("publisher", signal.SIGTERM),
              self.other_shop(ROOT / folder, INSTALLED / folder, **self.careless_variables())):
            for check in (name for name in dir(self) if name.startswith("check_")):
                with self.subTest(check):
                    getattr(self, check)()
            self.shop.sql("DELETE FROM message_outbox WHERE routing_key = 'route'")

    def careless_variables(self):
        return {}

    def check_a_copy_is_known_whatever_the_driver_counts(self):
        """Connector/J reports one row for an upsert here, and a hook of knex hides the count."""
        for _ in range(2):
            self.assert_done(self.answer("counted"))
        self.assertEqual(self.shop.prices("price_history", "counted"), [1])

    def check_a_body_that_a_middleware_has_read_is_no_bad_data(self):
        self.assert_fails(self.answer("drained", path="/drained"), 503, "a part of the body is missing")
        self.assert_nothing_left("drained")

    def assert_mistake_fails(self, mistake, status, reason, body=None):
        self.assert_fails(self.answer(mistake, body, type=mistake), status, reason)
        self.assert_nothing_left(mistake)

    def check_an_exception_gives_its_first_line_without_secrets(self):
        error = json.dumps("茶 at https://anna:secret@bank/pay or /pay?api-key=secret fails\n  at line 7").encode()
        self.assert_mistake_fails("throws", 500, r"茶 at https://\.\.\. or /pay\?api-key=\.\.\. fails$", error)

    def check_another_service_that_is_down(self):
        self.assert_mistake_fails("needs a service", 503, "^the bank is down$")

    def check_a_rollback_is_no_success(self):
        self.assert_mistake_fails("rolls back", 500, r"\w")

    def check_an_ignored_deadlock_commits_nothing(self):
        """The server ends the smaller transaction, so the test's own changes many rows first."""
        item = self.product("deadlock")
        self.shop.sql("START TRANSACTION")
        self.shop.sql("INSERT INTO products VALUES " + ", ".join(f"('weight {number}', 0)" for number in range(100)))
        self.shop.sql("UPDATE products SET cents = 2 WHERE item = %s", item)
        call = self.call(item, type="ignores an error")
        self.session("LOWER(info) LIKE 'update%products%'")
        self.shop.sql("SELECT 1 FROM message_inbox WHERE consumer = 'test' AND msg_id = %s FOR UPDATE", item)
        self.shop.sql("ROLLBACK")

        self.assert_fails(call.result(), 500, "relmq_claim")
        self.assert_nothing_left(item)

    def check_the_message_and_the_options_of_send(self):
        item, type = "50% + 茶", "sends 100% +"
        self.assert_done(self.answer(item, '["🍵"]'.encode(), type))
        [(*columns, payload)] = self.shop.sql("SELECT msg_id, business_key, type, exchange, content_type, payload"
                                              " FROM message_outbox WHERE business_key = %s", item)
        self.assertEqual([column.decode() for column in columns], [item, item, type, "events", "application/json"])
        self.assertEqual(json.loads(payload), ["🍵"])

    def sent(self, key):
        query = "SELECT payload FROM message_outbox WHERE business_key = %s"
        return [json.loads(payload) for payload, in self.shop.sql(query, key)]

    def check_a_large_id_is_not_rounded(self):
        self.assert_done(self.answer("large id", b"[9007199254740993]", "sends 100% +"))
        self.assertEqual(self.sent("large id"), [[9007199254740993]])

    def check_send_outside_a_transaction(self):
        self.assertEqual(self.answer("outside", path="/outside").status, 500)
        self.assertEqual(self.shop.sql("SELECT 1 FROM message_outbox WHERE business_key = 'outside'"), [])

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


class TurnsAutocommitOff:
    """For the wrappers whose driver leaves autocommit on during a transaction."""

    mistakes = ("no mistake", "needs a service")

    def check_other_requests_still_have_autocommit(self):
        calls = 20 * self.mistakes  # enough to meet each connection of a pool, or each process of PHP
        for number, mistake in enumerate(calls):
            self.answer(f"before plain {number}", type=mistake)
            self.answer("plain", path="/plain")
            # The next call's BEGIN would commit a row that was left open, so look now.
            self.assertEqual(len(self.shop.prices("price_history", "plain")), number + 1)


class InPython:
    def check_a_returned_failure_is_no_success(self):
        self.assert_mistake_fails("returns a failure", 500, "the function returned a")

    def check_a_coroutine_that_has_not_run_is_no_success(self):
        self.assert_fails(self.answer("async", path="/async"), 500, "returned a coroutine")
        self.assert_nothing_left("async")


class Spring(Language, Staged):
    careless = "src/main/java/shop/Prices.java"
    drops_connections = False

    def careless_variables(self):
        url = "jdbc:{DB_DRIVER}://127.0.0.1:{DB_PORT}/{DB_NAME}?compensateOnDuplicateKeyUpdateCounts=true"
        return {"SPRING_DATASOURCE_URL": url.format(**self.stage.env)}

    def check_send_only_in_a_transaction_that_will_commit_it(self):
        late = "comes after the end of the transaction"
        for case, refusal in [("@EventListener", None), ("BEFORE_COMMIT", None), ("AFTER_COMMIT", late),
                              ("AFTER_ROLLBACK", late), ("AFTER_COMPLETION", late), ("REQUIRES_NEW", late),
                              ("afterCommit()", late), ("readOnly", "remove readOnly"),
                              ("another DataSource", "No existing transaction")]:
            with self.subTest(case):
                self.assertRegex(self.answer(case, case.encode(), path="/sends").text, refusal or "^sent$")
                self.assertEqual(self.sent(case), [] if refusal else [1])

    def check_a_listener_that_could_send_after_the_commit_stops_the_start(self):
        folder = "build/careless/spring"
        command = [word.format(source=ROOT / folder, built=INSTALLED / folder) for word in COMMANDS["spring"]]
        start = subprocess.run(command, env=self.stage.env | {"LATE_LISTENERS": "on", "PORT": "0"},
                               capture_output=True, text=True, timeout=PATIENCE_S)
        self.assertEqual(start.returncode, 1)
        self.assertIn("transaction: [Late.afterRollback(), Late.inNewTransaction()]: use @EventListener", start.stdout)

    def check_null_leaves_an_option_out(self):
        self.assert_done(self.answer("null options", type="sends with null options"))
        self.assertEqual(self.sent("null options"), [1])


class Django(Language, InPython, Staged):
    careless = "shop/views.py"

    def check_a_database_without_autocommit_is_refused(self):
        for path in "/no-autocommit", "/autocommit-turned-off":
            self.assert_fails(self.answer("no autocommit", path=path), 500, "would not commit")
            self.assert_nothing_left("no autocommit")


class Sqlalchemy(Language, InPython, Staged):
    """Also has the controls: the same cases end wrong in a shop that lacks the lock or the claim."""

    careless = "shop.py"

    def check_a_commit_of_the_function_commits_nothing(self):
        self.assert_mistake_fails("commits and throws", 500, "OSError")
        self.assert_mistake_fails("commits the connection and throws", 500, "must not commit")

    def check_a_rollback_before_the_first_statement_is_no_success(self):
        for call in "rollback", "invalidate", "transaction.rollback", "transaction.close":
            self.assert_fails(self.answer(call, type=call, path="/early"), 500, "has rolled back")
            self.assert_nothing_left(call)
        self.assert_done(self.answer("commit", type="commit", path="/early"))
        self.assertEqual(self.shop.prices("price_history", "commit"), [1])

    def check_send_after_a_commit_needs_a_new_change(self):
        self.assertIn("comes after the commit", self.answer("reads", b"reads", path="/after-commit").text)
        for case in "changes", "executes", "locks", "begins":
            self.assertEqual(self.answer(case, case.encode(), path="/after-commit").text, "sent")
            self.assertEqual(self.sent(case), [True])

    def check_a_close_of_the_session_discards_nothing(self):
        for mistake in "closes the session", "resets the session":
            self.assert_done(self.answer(mistake, type=mistake))
            self.assertEqual(self.shop.prices("price_history", mistake), [1, 2])

    def check_send_takes_a_scoped_session(self):
        self.assertEqual(self.answer("scoped", path="/scoped").status, 204)
        self.assertEqual(self.sent("scoped"), [1])

    def check_an_engine_with_autocommit_is_refused(self):
        self.assert_fails(self.answer("autocommit", path="/autocommit"), 500, "without AUTOCOMMIT")
        self.assert_nothing_left("autocommit")

    def changed(self, *changes):
        copy = shutil.copytree(self.folder, self.stage.folder / "changed", dirs_exist_ok=True)
        for name, old, new in changes:
            source = (copy / name).read_text()
            self.assertIn(old, source)
            (copy / name).write_text(source.replace(old, new))
        return self.other_shop(copy)

    def test_without_the_lock_the_last_message_has_the_old_price(self):
        with self.changed(("shop.py", ", with_for_update=True", ""), ("relmq.py", "session.flush()", "")):
            self.assertEqual(self.overtaken(self.product("no lock")), (1, [1, 2]))

    def test_without_the_claim_a_kill_doubles_the_effect(self):
        with self.changed(("relmq.py", "return False", "return True")):
            self.assertGreaterEqual(self.killed_consumer(self.product("no claim")).count(1), 2)


class Knex(Language, TurnsAutocommitOff, Staged):
    careless = "shop.ts"

    def check_a_large_id_is_not_rounded(self):
        self.assert_mistake_fails("sends 100% +", 422, "send it as a string", b"[9007199254740993]")

    def check_send_refuses_what_it_would_change(self):
        self.assert_mistake_fails("sends a promise", 500, "cannot write total as JSON")
        self.assert_mistake_fails("sends without a key", 500, "got no key")

    def check_a_commit_of_the_function_commits_nothing(self):
        self.assert_mistake_fails("commits and throws", 500, "must not commit")

    def check_returned_queries_run(self):
        for result, prices in ("queries", [1, 2, 3]), ("a query", [1, 2]), ("rows", [1]):
            self.assert_done(self.answer(result, type=f"returns {result}"))
            self.assertEqual(self.shop.prices("price_history", result), prices)

    def check_a_returned_failure_or_unfinished_work_is_no_success(self):
        for result in "nested queries", "an object of queries", "a generator", "false", "an error":
            self.assert_mistake_fails(f"returns {result}", 500, "the function returned")

    def check_a_body_that_a_middleware_has_read_is_no_bad_data(self):
        self.assert_fails(self.answer("parsed", path="/parsed"), 500, "before express.json")
        self.assert_nothing_left("parsed")


class Go(Language, TurnsAutocommitOff, Staged):
    careless = "shop.go"

    def check_send_outside_a_transaction(self):
        """Send takes a *sql.Tx, so the compiler refuses such a call."""


class Php(Language, TurnsAutocommitOff, Staged):
    careless = "shop.php"
    mistakes = (*TurnsAutocommitOff.mistakes, "exits")

    def test_a_deploy_with_a_syntax_error_finishes_no_message(self):
        broken = shutil.copytree(self.folder, self.stage.folder / "broken")
        (broken / "shop.php").write_text("<?php function (")
        items = [self.product(f"broken deploy {number}") for number in range(20)]

        with self.other_shop(broken):
            self.assertEqual(self.answer("broken").status, 200)
            for item in items:
                self.send(item, json.dumps({"item": item, "cents": 1}))
            self.stage.wait_for("the reason", lambda: "HTTP 200 without the verdict"
                                in self.shop.tool("relmq", "waiting", "list", "--json"))
        self.assertEqual(self.effects(*items), [[1]] * len(items))

    def test_a_body_that_php_cannot_store_is_no_bad_data(self):
        item, missing = self.product("no temporary folder"), self.stage.folder / "missing"
        command = [word.replace("display_startup_errors=1", "display_startup_errors=0") for word in COMMANDS["php"]]
        with contextlib.ExitStack() as changed:
            with mock.patch.dict(COMMANDS, php=command):
                changed.enter_context(self.other_shop(self.folder, TMPDIR=str(missing)))
            body = json.dumps({"item": item, "cents": 1, "note": "x" * 100_000}).encode()
            self.assert_fails(self.answer(item, body), 503, "temporary folder")
        self.assert_nothing_left(item)

    def check_a_body_that_a_middleware_has_read_is_no_bad_data(self):
        """php://input can be read again."""

    def assert_has_no_verdict_done(self, mistake, body=None, path="/messages/prices"):
        text = self.answer(mistake, body, mistake, path).text
        self.assertNotIn('"done"', text)
        self.assert_nothing_left(mistake)
        return text

    def check_the_end_of_the_script_is_no_success(self):
        for mistake in "exits", "exits with 200", "runs out of memory":
            self.assert_has_no_verdict_done(mistake)

    def check_a_failure_stays_a_failure(self):
        self.assert_mistake_fails("returns a failure", 500, "returned false")
        self.assert_mistake_fails("sets 200 and throws", 500, "too late")
        self.assert_mistake_fails("silences errors and rolls back", 500, "relmq_claim")

    def check_a_failure_after_php_has_sent_200(self):
        """PHP prints a warning for a body above post_max_size."""
        text = self.assert_has_no_verdict_done("needs a service", json.dumps("x" * 9_000_000).encode())
        self.assertRegex(text, '(?s)Warning.*"verdict":"retry".*the bank is down')

    def check_earlier_output_in_a_buffer_is_dropped(self):
        self.assert_done(self.answer("buffered", path="/buffered"))

    def check_later_output_is_dropped(self):
        self.assert_done(self.answer("noisy", path="/noisy"))


if __name__ == "__main__":
    sys.exit(main("languages", __doc__, Spring, Django, Sqlalchemy, Knex, Go, Php, Tutorial))
