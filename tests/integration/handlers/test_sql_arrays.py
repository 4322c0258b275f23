"""The sql handler's for_each, optional values, and the refusal of JSON_TABLE."""

import base64
import gzip
import json
import re

from tests.rig import Case, manage, quick

ORDER = "INSERT INTO orders (id) VALUES (:payload.id)"
LINE = "INSERT INTO effects VALUES (NULL, :payload.id, :index, :item.qty, :item.price, :item.note?)"
GOOD = {"qty": 2, "price": "9.99"}


def each(sql, array="payload.lines", **keys):
    return {"for_each": array, "sql": sql} | keys


class Orders(Case):
    def prepare(self):
        self.sql("CREATE TABLE orders (id INT AUTO_INCREMENT PRIMARY KEY) AUTO_INCREMENT 70000;"
                 "CREATE TABLE effects (id SERIAL, o INT, i INT, qty INT, price DECIMAL(6,2), note VARCHAR(9))")
        if "rabbitmq" not in self.servers:
            self.without_broker()

    def set_up(self, *statements, queue=None, **keys):
        handler = {"kind": "sql", "statements": statements} | keys
        entry = {"queue": "q", "handler": handler, "max_attempts": 2, "on_error": "attempt"} | (queue or {})
        self.configure(dlx={"queues": [{"queue": "q", "tiers": ["100ms"]}]},
                       consumer={"queues": [entry]})
        return self.call("relmq", "setup")

    def consume(self, *bodies):
        """Returns the reasons of the parked messages in their order, once all have ended."""
        with self.session() as db:
            for n, body in enumerate(bodies):
                db.sql("INSERT INTO message_outbox (msg_id, routing_key, payload) VALUES (%s, 'q', %s)",
                       f"m{n:03}", json.dumps(body))
        self.daemon = self.start("relmq", "run")
        if "rabbitmq" in self.servers:
            self.start("relmq", "parked", "watch")
        self.until_sql("SELECT COUNT(*) FROM (SELECT msg_id FROM message_inbox WHERE state = 1"
                       " UNION SELECT msg_id FROM message_parked) AS effects", str(len(bodies)))
        return self.sql("SELECT reason FROM message_parked ORDER BY msg_id").splitlines()

    def expect_reasons(self, reasons, *parts):
        self.assertEqual(len(reasons), len(parts), reasons)
        for reason, part in zip(reasons, parts):
            self.assertIn(part, reason)

    def effects(self, columns):
        return self.sql(f"SELECT {columns} FROM effects ORDER BY o, id").splitlines()

    def check_bad_lines(self):
        self.set_up(ORDER, each(LINE))
        arrays = [[GOOD, GOOD | {"note": "it's"}], [], [GOOD, GOOD | {"qty": 1.5}], [GOOD | {"price": "9,99"}, GOOD],
                  [GOOD, GOOD, {"quantity": 1, "price": 1}], [GOOD, GOOD | {"price": 9.999}], [7], GOOD, None, "[]",
                  [GOOD, GOOD | {"note": "much too long"}, GOOD], [GOOD]]
        self.expect_reasons(
            self.consume(*({"id": n, "lines": lines} for n, lines in enumerate(arrays, 1)), {"id": 99}),
            "statement 2 for payload.lines[1]: :item.qty ", "[0]: :item.price is no number",
            "[2]: :item.qty is missing; if it is optional, write ?", "[1]: :item.price ", "[0]: :item.qty is missing",
            *["statement 2: payload.lines is no array"] * 3, "lines[1]: error 1406", "payload.lines is missing; if")
        self.assertEqual(self.effects("o, i, qty, price, note"),
                         ["1 0 2 9.99 NULL", "1 1 2 9.99 it's", "12 0 2 9.99 NULL"])
        self.assertEqual(self.sql("SELECT id FROM orders").split(), ["1", "2", "12"])

    def check_optional_values(self):
        self.set_up("INSERT INTO effects VALUES (NULL, :payload.id, :payload.a.b?::integer, COALESCE(:payload.qty?, 0),"
                    " :payload.price::number?, :header.note?)")
        self.expect_reasons(
            self.consume({"id": 1}, {"id": 2, "a": {"b": "3"}, "qty": "4", "price": 5}, {"id": 3, "qty": 1.5},
                         {"id": 4, "a": {"b": "x"}}, {}),
            ":payload.qty? ", ":payload.a.b?::integer is no number", ":payload.id is missing")
        self.assertEqual(self.effects("o, i, qty, price, note"), ["1 NULL 0 NULL NULL", "2 3 4 5.00 NULL"])


class WithBroker(Orders):
    def test_no_line_of_a_refused_order_is_stored(self):
        self.check_bad_lines()

    def test_an_optional_value_may_be_missing_but_must_fit(self):
        self.check_optional_values()

    def test_a_compressed_body_is_the_array(self):
        insert = "INSERT INTO effects (o, note, qty) VALUES (:index + 1, :item::text, :item[0]?)"
        self.set_up("DO 0", when=[{"type": "t", "statements": [each(insert, "payload")]}])
        body = gzip.compress(json.dumps(['a"]', 1.5, True, None, [7], ""]).encode())
        manage("POST", f"exchanges/{self.name}/amq.default/publish", {
            "routing_key": "q", "payload": base64.b64encode(body).decode(), "payload_encoding": "base64",
            "properties": {"message_id": "m", "type": "t", "content_encoding": "gzip"}})
        self.start("relmq", "run")
        self.until(lambda: self.effects("id"))
        self.assertEqual(self.effects("o, note, qty"),
                         ['1 a"] NULL', "2 1.5 NULL", "3 true NULL", "4 NULL NULL", "5 [7] 7", "6  NULL"])


class WithoutBroker(Orders):
    servers = ("mysql",)

    @quick
    def test_no_line_of_a_refused_order_is_stored(self):
        self.check_bad_lines()

    def test_an_optional_value_may_be_missing_but_must_fit(self):
        self.check_optional_values()

    def test_only_a_question_mark_makes_an_array_optional(self):
        self.set_up(each(LINE, "payload.more?"), each(LINE), missing="null")
        self.expect_reasons(self.consume({"id": 1, "lines": [{"qty": 1, "prise": 2, "notes": 3}]},
                                         {"more": None, "lines": []}, {"more": 1, "lines": []}, {}),
                            "payload.more is no array", "payload.lines is missing")
        self.assertEqual(self.effects("o, qty, price"), ["1 1 NULL"])
        self.assertEqual(re.findall("did you mean (.*)", self.daemon.log()), [":item.prise?"])

    def test_each_element_must_change_a_row(self):
        self.sql("INSERT INTO effects (note, qty) VALUES ('42', 90), ('0042', 90)")
        self.set_up(each("UPDATE effects SET qty = qty - 1 WHERE note = :item", "payload", changes="required"),
                    queue={"batch_max": 100})
        self.expect_reasons(self.consume(*[[42, 42]] * 10, [42, 7, 42, 8], [], *[[42]] * 10),
                            "statement 1 for payload[1] changed no row")
        self.assertEqual(self.effects("qty"), ["60", "90"])

    def test_a_cut_value_is_found_behind_many_other_warnings(self):
        self.set_up(each("INSERT IGNORE INTO effects (id, note) VALUES (1, :item)", "payload"))
        self.expect_reasons(self.consume(["a"] * 1100 + ["much too long"]), "payload[1100]: the server changed a value")
        self.assertEqual(self.effects("id"), [])

    def test_every_line_gets_the_id_of_its_order(self):
        self.sql("CREATE PROCEDURE add_line (n INT) INSERT INTO effects (o, qty) VALUES (LAST_INSERT_ID(), n)")
        self.set_up("INSERT INTO orders VALUES ()",
                    each("INSERT INTO effects (o, qty) VALUES (LAST_INSERT_ID(), :item)"),
                    each("CALL add_line(:item)", "payload.more"),
                    "INSERT INTO effects (o, qty) VALUES (LAST_INSERT_ID(), 5)", queue={"batch_max": 100})
        self.expect_reasons(self.consume(*[{"lines": [1] * 1100, "more": [2, 3]}] * 9, {"lines": [], "more": [1, 1.5]}),
                            "statement 3 for payload.more[1]: :item ")
        self.assertEqual(self.sql("SELECT SUM(qty) FROM effects JOIN orders ON orders.id = o GROUP BY o").split(),
                         ["1110"] * 9)
        self.assertNotIn("changes its session", self.daemon.log())

    def test_many_elements_share_few_statements(self):
        self.sql("CREATE TABLE times (o INT, i INT PRIMARY KEY, n INT, at DATETIME(6))")
        self.set_up(each("INSERT INTO times VALUES (:payload.id, :index, :item.n, NOW(6))"),
                    each("UPDATE times SET n = n + :payload.id WHERE i = :item.n"))
        self.assertEqual(self.consume({"lines": [{"n": n} for n in range(30000)], "id": 1}), [])
        self.assertEqual(self.sql("SELECT SUM(n = i + 1), COUNT(DISTINCT at) FROM times AS effects"), "30000 30")

    def test_a_large_body_in_each_element_may_exceed_a_packet_in_all(self):
        self.set_up(each("INSERT INTO effects (o, qty) VALUES (:payload.id, LENGTH(:payload))"))
        bodies = [{"id": 1, "lines": [0] * 500, "x": "x" * 100000}, {"id": 2, "lines": [0] * 3, "x": "x" * 2000000}]
        self.assertEqual(self.consume(*bodies), [])
        self.assertEqual(self.rows("SELECT qty, COUNT(*) FROM effects GROUP BY qty ORDER BY qty"),
                         [(len(json.dumps(body)), len(body["lines"])) for body in bodies])

    def test_try_shows_the_first_elements_and_the_refused_one(self):
        self.set_up(each(LINE, "payload.more?"), each(LINE))
        said = self.call("relmq", "try", "q", json.dumps({"id": 1, "lines": [GOOD] * 20 + [{"qti": 1}]}), status=4)
        self.assertIn("not run: payload.more has no elements", said)
        self.assertEqual(re.findall(r"^  for payload.lines\[(\d+)]:$", said, re.M), [*"0123456789", "20"])
        self.assertEqual(said.count("changed 1 row"), 10)
        self.assertIn(":item.qty is missing  <- the element has no such path; the nearest is :item.qti", said)

    def test_json_table_on_a_parameter_is_refused(self):
        table = "INSERT INTO effects (o) SELECT n FROM JSON_TABLE({}, '$[*]' COLUMNS (n INT PATH '$')) j WHERE :attempt"
        self.set_up(table.format("'[1]'"), "DO ':item'")
        self.config["consumer"]["queues"][0]["handler"]["statements"] = [table.format("COALESCE(NULL, :payload)")]
        self.assertRegex(self.call("relmq-consumer", status=2), r"statement 1: JSON_TABLE on a parameter.*for_each")


class Mistakes(Case):
    servers = ()

    def test_check_config_names_them(self):
        paths = "lines", ":payload.a", "payloads", "payload.a[*]", "payload.a??", "header.a"
        for *statements, words in (("DO :item.a", ":item needs an array"), ("DO :index", '{"for_each": '),
                                   ("DO :type?", ":type is never missing"), ("DO :payload.a?.b", "malformed"),
                                   (each("DO :items.a"), "did you mean :item?"), (each("DO :index.a"), "malformed"),
                                   (each("DO ROW_COUNT()"), "statement 1: ROW_COUNT()"),
                                   (each("DO 1"), "DO ROW_COUNT()", "statement 2: ROW_COUNT()"),
                                   *((each("DO 1", path), "for_each must be") for path in paths)):
            queue = {"queue": "q", "handler": {"kind": "sql", "statements": statements}}
            self.assertIn(words, self.call("relmq-consumer", "--check-config", status=2,
                                           config={"consumer": {"queues": [queue]}}))
