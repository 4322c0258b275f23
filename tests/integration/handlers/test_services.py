"""relmq-consumer with packed bodies, and with a web service that follows the manual."""

import base64
import collections
import gzip
import hashlib
import http.server
import json
import re
import zlib

from tests.integration.relayed import Relayed
from tests.rig import literal, manage, quick, stack
from tests.support import manual

EXEC = ("import json, sys\n"
        "for line in sys.stdin:\n"
        "    open('seen', 'a').write(line)\n"
        "    print(json.dumps({'id': json.loads(line)['id'], 'verdict': 'done'}), flush=True)\n")


MANUAL = manual.section("docs/guides/HANDLERS.md", "Make an external effect happen once")
LONG_NAME = "ä" * 127


def ship(database, name, msg_id):
    """The manual's statement, as a procedure that has only the manual's rights."""
    database.sql(f"CALL ship({literal(name)}, {literal(msg_id)})")


def create_ship(database):
    claim = re.search(r"(?m)^INSERT INTO message_inbox .*", MANUAL)[0].replace("?, ?", "name, id")
    grant = re.search(r"(?m)^GRANT .*", MANUAL)[0].replace("service", database)
    return (f"CREATE USER {database} ACCOUNT LOCK; {grant}; GRANT INSERT ON shipments TO {database};\nDELIMITER //\n"
            f"CREATE DEFINER = {database} PROCEDURE ship(name TEXT, id TEXT) BEGIN"
            " DECLARE EXIT HANDLER FOR 1062 ROLLBACK;"
            f" START TRANSACTION; {claim}; INSERT INTO shipments VALUES (id); COMMIT; END//"
            f"GRANT EXECUTE ON PROCEDURE ship TO {database}//")


class Service(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        body, key = self.rfile.read(int(self.headers["Content-Length"])), self.headers["Idempotency-Key"]
        repeated = key in Services.seen
        Services.seen[key] = (self.headers, body)
        status = 204
        if self.path == "/orders":
            ship(self.server.database, self.headers["X-Relmq-Inbox"], self.headers["X-Relmq-Inbox-Id"])
            status = 204 if repeated else 500
            Services.claims.append(self.headers["X-Relmq-Inbox-Id"])
        elif self.path == "/token" and self.headers["Authorization"] != "Bearer new":
            status = 401
        self.send_response_only(status)
        self.send_header("Content-Length", "0")
        self.end_headers()


class Services(Relayed):
    seen, claims = {}, []

    def prepare(self):
        super().prepare()
        server = self.http_server(Service)
        server.database = self.database
        self.sql("CREATE TABLE shipments (id TEXT); CREATE TABLE docs (id TEXT, n INT, body TEXT);"
                 "CREATE TABLE archive (encoding TEXT, bytes BLOB, text TEXT, n TEXT)")
        stack("sql", self.name, input=create_ship(self.name))
        self.addCleanup(self.sql, f"DROP USER {self.name}")
        (self.folder / "empty").write_text("# none\n")
        (self.folder / "token").write_text("Authorization: Bearer old\nContent-Encoding: gzip\n")
        url = server.url
        handlers = {
            "docs": {"kind": "sql", "statements": ["INSERT INTO docs VALUES (:msg_id, :payload.n, :payload)"]},
            "archive": {"kind": "sql", "statements": [
                "INSERT INTO archive VALUES (:content_encoding, :payload, :payload, JSON_EXTRACT(:payload, '$.n'))"]},
            "exec": {"kind": "exec", "command": ["/usr/bin/python3", "-c", EXEC]},
            "web": {"kind": "http", "url": url, "headers_file": "empty"},
            "token": {"kind": "http", "url": f"{url}/token", "headers_file": "token"},
            "orders": {"kind": "http", "url": f"{url}/orders"}}
        queues = [{"queue": name, "id_from": "payload.n", "handler": handler} for name, handler in handlers.items()]
        queues.append({"queue": "long", "name": LONG_NAME, "handler": handlers["orders"]})
        config = {"consumer": {"queues": queues},
                  "dlx": {"queues": [{"queue": name, "tiers": ["100ms"]} for name in [*handlers, "long"]]}}
        self.call("relmq-test-declare", config=config)
        self.process = self.start("relmq-consumer", config=config)
        self.addCleanup(self.stop, self.process)

    def publish(self, queue, msg_id, encoding, body):
        properties = {"content_encoding": encoding} | ({"message_id": msg_id} if msg_id else {})
        manage("POST", f"exchanges/{self.name}/amq.default/publish",
               {"routing_key": queue, "properties": properties, "payload": base64.b64encode(body).decode(),
                "payload_encoding": "base64"})

    def until_done(self, queue, msg_id):
        self.until_sql(f"SELECT state FROM message_inbox WHERE consumer = '{queue}' AND msg_id = '{msg_id}'", 1)

    @quick
    def test_sql_reads_packed_json(self):
        body = b'{"n":7}'
        forms = [("gzip", gzip.compress(body)), ("X-GZIP", gzip.compress(body[:3]) + gzip.compress(body[3:])),
                 ("gzip:UTF-8", gzip.compress(body)), ("deflate", zlib.compress(body)),
                 ("deflate", zlib.compress(body, wbits=-15)), ("utf-8", body)]
        for i, (encoding, packed) in enumerate(forms):
            self.publish("docs", f"form-{i}", encoding, packed)
        self.publish("docs", "", "gzip", gzip.compress(body))
        self.until_sql(f"SELECT COUNT(*), SUM(id = '7') FROM docs WHERE n = 7 AND body = '{body.decode()}'",
                       f"{len(forms) + 1} 1")

    def test_sql_says_why_it_cannot_unpack(self):
        packed = gzip.compress(b'{"n":7}')
        for msg_id, encoding, body, reason in [
                ("cut", "gzip", packed[:-3], "gzip is damaged"), ("tail", "gzip", packed + b"x", "gzip is damaged"),
                ("empty", "gzip", b"", "gzip is damaged"), ("br", "br", b"\x8b\x03\x80", "br cannot be decompressed"),
                ("plain", "gzip", b'{"n":7}', "or not compressed"),
                ("bomb", "gzip", gzip.compress(b" " * 2**20) * 1024, "more than 32 MiB")]:
            self.publish("docs", msg_id, encoding, body)
            self.until(lambda: reason in self.sql(f"SELECT reason FROM message_failure WHERE msg_id = '{msg_id}'"))

    def test_a_binary_column_keeps_the_bytes_that_came(self):
        packed = gzip.compress(b'{"n":7}')
        self.publish("archive", "a", "gzip", packed)
        self.until_sql("SELECT encoding, HEX(bytes), text, n FROM archive", f'gzip {packed.hex().upper()} {{"n":7}} 7')

    def test_external_handlers_are_told(self):
        packed = gzip.compress(b"hello")
        for encoding, header in [("gzip", "gzip"), ("gzip:UTF-8", "gzip"), ("br, gzip", "br, gzip"), ("utf-8", None)]:
            self.publish("web", encoding, encoding, packed)
            self.until_done("web", encoding)
            headers, body = self.seen[encoding.replace(" ", "%20")]
            self.assertEqual((headers["Content-Encoding"], body), (header, packed))
            self.assertEqual(headers["X-Relmq-Content-Encoding"], encoding.replace(" ", "%20"))
        self.publish("exec", "e", "gzip", packed)
        self.until_done("exec", "e")
        message = json.loads((self.folder / "seen").read_text())
        self.assertEqual((message["content_encoding"], base64.b64decode(message["body_base64"])), ("gzip", packed))

    def test_an_empty_headers_file_is_named(self):
        self.until_logged(self.process, "empty has no header")

    def test_a_refused_token_is_read_again(self):
        self.until_logged(self.process, "consuming")
        (self.folder / "token").write_text("Authorization: Bearer new\nContent-Encoding: gzip\n")
        self.publish("token", "t", "gzip", gzip.compress(b"hello"))
        self.until_done("token", "t")
        self.assertEqual(self.seen["t"][0].get_all("Content-Encoding"), ["gzip"])

    def test_the_inbox_recipe_ships_once_though_each_first_answer_is_lost(self):
        ids = ["order-1", "a b", "a%20b", "ö" * 127, "ö" * 126 + "ü", "x" * 255, "x" * 253 + " "]
        for msg_id in ids:
            self.send(msg_id, queue="orders")
        self.send("order-2", queue="long")
        self.until_sql(f"SELECT COUNT(*) FROM message_inbox WHERE state = 1 AND consumer IN ('orders', '{LONG_NAME}')",
                       len(ids) + 1)
        self.assertEqual(self.sql("SELECT COUNT(*), COUNT(DISTINCT id) FROM shipments"), "8 8")
        self.assertEqual(list(collections.Counter(self.claims).values()), [2] * 8)
        # Handlers store these forms.
        hashed = sorted(f"%%{hashlib.sha256(ids[i].encode()).hexdigest()}" for i in (3, 4, 6))
        self.assertEqual(self.sql("SELECT msg_id FROM message_inbox WHERE consumer = 'orders/relmq-handler'"
                                  " AND LENGTH(msg_id) < 99 ORDER BY 1").splitlines(),
                         [*hashed, "a%20b", "a%2520b", "order-1"])
        trace = json.loads(self.call("relmq", "trace", "--json", "order-1"))
        self.assertIn(("orders", "claimed"), [(event["consumer"], event["event"]) for event in trace["events"]])
        self.assertEqual([(now["consumer"], now["state"]) for now in trace["now"]], [("orders", "done")])
