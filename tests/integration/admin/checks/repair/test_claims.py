"""The consumer's side of a repair. Each message goes to every kind of handler, with the original's id as its body."""

import http.server
import json
import secrets
import time
import uuid

from tests.integration.relayed import Relayed
from tests.rig import BUILD, literal

from . import sink

KINDS = ("sql", "passing", "plugin", "exec", "http")


class Service(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        self.rfile.read(int(self.headers["Content-Length"]))
        done = sink.book(self.server.folder, "http", self.headers.get("X-Relmq-Repairs", self.headers["X-Relmq-Id"]))
        self.send_response_only(204 if done else 500)
        self.end_headers()


def queues(port):
    handlers = {kind: {"kind": "sql", "statements": [f"INSERT INTO by_{kind} (body) VALUES (:payload)"]}
                for kind in ("sql", "passing")}
    handlers["plugin"] = {"kind": "plugin", "path": str(BUILD / "tests/test_plugin.so"), "argument": "by_plugin"}
    handlers["exec"] = {"kind": "exec", "command": ["/usr/bin/python3", sink.__file__]}
    handlers["http"] = {"kind": "http", "url": f"http://127.0.0.1:{port}/"}
    more = {"passing": {"on_retry": "pass"}}  # a retry holds no key
    return [{"queue": kind, "max_attempts": 2, "handler": handler} | more.get(kind, {})
            for kind, handler in handlers.items()]


class Claims(Relayed):
    def prepare(self):
        super().prepare()
        server = self.http_server(Service)
        server.folder = self.folder
        self.sql("".join(f"CREATE TABLE by_{kind} (id BLOB, `key` BLOB, body BLOB, attempt INT);"
                         for kind in KINDS[:3]))
        self.sections = {"consumer": {"queues": queues(server.server_port)},
                         "dlx": {"queues": [{"queue": kind, "tiers": ["100ms"]} for kind in KINDS]}}
        self.call("relmq-test-declare", config=self.sections)
        self.addCleanup(self.stop, self.start("relmq-consumer", config=self.sections))

    def setUp(self):
        super().setUp()
        self.original = self.unique

    def put(self, msg_id, headers=None, body=None):
        rows = [f"('{kind}', '{msg_id}', 'k', {literal(json.dumps(headers or {}))}, '{body or msg_id}')"
                for kind in KINDS]
        self.sql("INSERT INTO message_outbox (routing_key, msg_id, business_key, headers, payload) VALUES"
                 + ",".join(rows))
        return msg_id

    def put_repair(self, msg_id=None, **more):
        msg_id = msg_id or str(uuid.uuid4())
        values = {"id": msg_id, "settled-us": int(time.time() - 3600) * 10**6} | more
        headers = {f"x-relmq-repair-{name}": value for name, value in values.items()}
        return self.put(msg_id, headers | {"x-relmq-repairs": self.original}, self.original)

    def until_all(self, table, msg_id, state):
        self.until_sql(f"SELECT COUNT(*) FROM {table} WHERE msg_id = '{msg_id}' AND state = {state}", len(KINDS))

    def expect_effects(self, count):
        self.until_all("message_inbox", self.put(secrets.token_hex(4)), 1)  # the last of the key
        counts = [self.sql(f"SELECT body FROM by_{kind}").split().count(self.original) for kind in KINDS[:3]]
        counts += [(self.folder / f"{kind}.effects").read_text().split().count(self.original) for kind in KINDS[3:]]
        self.assertEqual(dict(zip(KINDS, counts)), dict.fromkeys(KINDS, count))

    def park(self, put):
        (self.folder / "broken").touch()
        self.sql("".join(f"CREATE TRIGGER no_{kind} BEFORE INSERT ON by_{kind} FOR EACH ROW SIGNAL SQLSTATE '45000';"
                         for kind in KINDS[:3]))
        try:
            msg_id = put()
            self.until_all("message_failure", msg_id, 2)
        finally:
            self.sql("".join(f"DROP TRIGGER no_{kind};" for kind in KINDS[:3]))
            (self.folder / "broken").unlink()
        return msg_id

    def replay(self, msg_id, *flags):
        for kind in KINDS:
            self.call("relmq", "parked", "replay", "--yes", "--queue", kind, *flags, msg_id, config=self.sections)
        self.until_sql(f"SELECT COUNT(*) FROM message_failure WHERE msg_id = '{msg_id}' AND state = 2", 0)

    def age_original(self):
        self.sql("UPDATE message_inbox SET processed_at = NOW() - INTERVAL 1 DAY, lease_until = NULL"
                 f" WHERE msg_id = '{self.original}'")

    def test_a_repair_absorbs_its_copy_an_earlier_repair_and_the_original(self):
        earlier = [str(uuid.uuid4()) for _ in range(16)]
        self.put_repair(self.put_repair(earlier=" ".join(earlier)))
        self.put_repair(earlier[-1])
        self.put(self.original)
        self.expect_effects(1)

    def test_a_repair_gives_way_to_a_recent_original_and_keeps_its_id_free(self):
        self.put(self.original)
        repair = self.put_repair()
        self.expect_effects(1)
        self.age_original()
        self.put_repair(repair)
        self.expect_effects(2)

    def test_a_repair_keeps_its_claim_through_retry_parking_and_replay(self):
        self.expect_effects(0)
        repair = self.park(self.put_repair)
        self.put(self.original)
        self.expect_effects(0)
        self.sql(f"DELETE FROM message_inbox WHERE msg_id = '{self.original}'")  # so that the replay must claim anew
        self.replay(repair, "--out-of-order")  # expect_effects() has sent later messages of the key
        self.expect_effects(1)
        self.put(self.original)
        self.expect_effects(1)

    def test_an_original_that_is_replayed_after_its_repair_is_a_duplicate(self):
        self.expect_effects(0)
        self.park(lambda: self.put(self.original))
        self.age_original()
        self.put_repair()
        self.expect_effects(1)
        self.replay(self.original)
        self.expect_effects(1)

    def test_a_repair_gives_way_to_a_lease_a_recent_start_and_a_sagas_undo(self):
        old = "NOW() - INTERVAL 1 DAY"
        for row in (f"2, {old}, NOW() + INTERVAL 1 HOUR, 'w'", "2, NOW(), NULL, ''", f"1, {old}, NULL, 'preempted'"):
            self.sql("REPLACE INTO message_inbox (consumer, msg_id, state, processed_at, lease_until, lease_owner)"
                     " VALUES " + ",".join(f"('{kind}', '{self.original}', {row})" for kind in KINDS))
            self.put_repair()
            self.expect_effects(0)

    def test_a_repair_that_gives_way_to_one_rival_claims_no_other(self):
        self.put_repair(earlier=self.put(str(uuid.uuid4())))
        self.expect_effects(0)
        self.put(self.original)
        self.expect_effects(1)

    def test_inherited_headers_claim_nothing_and_damaged_ones_park_the_repair(self):
        self.put_repair(id=str(uuid.uuid4()))
        self.until_all("message_failure", self.put_repair(earlier="cut"), 2)
        self.put(self.original)
        self.expect_effects(2)
