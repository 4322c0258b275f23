"""relmq parked and relmq/dlx.h with "broker": "none". No consumer runs, so a replayed message stays in its list."""

import json
import secrets
import signal

from tests.rig import BUILD, KILLED, SOON_S, gate, quick

from .parking import CONFIG
from .rows import NoBroker, Rows

TIDY = BUILD / "tests/integration/test_tidy"
HANDLER = {"kind": "sql", "statements": ["DO 1"]}
TWO = {"consumer": {"queues": [
    {"queue": queue, "name": name, "handler": HANDLER, "bindings": [{"exchange": "shop", "routing_key": "order.*"}]}
    for queue, name in (("orders", "orders"), ("mail", "mailer"))]}}
LEASED = "UPDATE message_parked SET digest = NULL, replay_at = NOW() + INTERVAL 50 SECOND WHERE msg_id = 'b'"


def bodies(ids):
    return [i.encode() for i in ids]


class Commands(Rows, NoBroker):
    def new_file(self, text=None):
        path = self.folder / secrets.token_hex(4)
        if text is not None:
            path.write_text(text)
        return path

    @quick
    def test_reading_changes_nothing(self):
        self.put("a", "b", "gone")
        self.put("c", reason="no stock", key="other")
        self.put("m", queue="mail")
        self.sql(f"UPDATE message_parked SET replayed_at = NOW() WHERE msg_id = 'gone'; {LEASED}")
        before = self.sql("CHECKSUM TABLE message_parked")
        self.assertRegex(self.dlx("list"), r"(?s)\na +k .*\nb +k .*\nc +other .*no stock\n3 parked message\(s\)\n"
                         r"relmq: warning: 1 row\(s\) [^\n]* their queue is not configured\n$")
        self.assertEqual([json.loads(line)["id"] for line in self.dlx("list", "--json", config=TWO).splitlines()],
                         list("abcm"))  # in order
        self.assertIn("1 of 4 parked", self.dlx("list", "--limit", "1", config=TWO))
        self.assertRegex(self.dlx("list", "--by", "reason"), r"(?s)2 .*timeout.*1 .*no stock")
        self.assertRegex(self.dlx("show", "c"), r"parked in +row \d+ of message_parked\npublished to +exchange shop")
        self.assertEqual(self.dlx("show", "--body", "raw", "--key", "other"), "c")
        self.assertIn("no parked message has id gone", self.dlx("show", "a", "gone", status=1))
        self.assertIn("1 of 3 parked message(s) would be replayed", self.dlx("replay", "a"))
        self.assertIn("add --yes 3", self.dlx("drop", "--all"))
        self.assertIn("needs a broker", self.dlx("list", "--from", "queue", status=2))
        self.assertEqual(self.dlx("list", "--from", "both"), self.dlx("list"))
        self.assertEqual((self.sql("CHECKSUM TABLE message_parked"), self.take()), (before, []))

    @gate
    def test_a_replay_goes_in_order_and_in_batches_to_its_own_queue_alone(self):
        ids = [f"m{n}" for n in range(1200)]
        self.put(*ids, queue="mail")
        self.put("kept", reason="other", queue="mail")
        # Three appends are enough, and a busy machine may need some more.
        self.assertIn("1200 of 1201", self.dlx("replay", "--yes", "--reason", "timeout", "--why", "mended", config=TWO,
                                               fail="append.committed=kill@12"))
        self.assertEqual(self.sql("SELECT COUNT(*), COUNT(next_attempt_at), MAX(attempts) FROM message_deferred"
                                  " WHERE business_key = 'k' AND headers LIKE '%x-relmq-replayed%'"), "1200 1 0")
        self.assertEqual((self.take("mailer"), self.take(), self.waiting()), (bodies(ids), [], ["kept"]))
        self.assertEqual(self.sql("SELECT COUNT(*), MAX(why), MAX(done) FROM message_action"), "1201 mended 1200")

    @quick
    def test_other_destinations_and_an_edit(self):
        self.put(*"abcd")
        self.dlx("replay", "--yes", "--to", "origin", "a", config=TWO)
        self.dlx("replay", "--yes", "--to", "queue:mail", "b", config=TWO)
        self.assertRegex(self.dlx("replay", "--yes", "--to", "exchange:shop", "--routing-key", "x", "c", config=TWO,
                                  status=1), "1 refused\n.*no binding .*; it stays parked\n$")
        self.dlx("replay", "--yes", "--edit", self.new_file("new"), "--header", "x=1", "d")
        self.assertEqual((self.take(), self.take("mailer"), self.waiting()), ([b"a", b"new"], bodies("ab"), ["c"]))

    @quick
    def test_bad_rows_stay_and_the_others_go(self):
        self.put("a", "damaged", "x" * 256, "large", "z")
        self.sql("UPDATE message_parked SET headers = '{' WHERE msg_id = 'damaged';"
                 "UPDATE message_parked SET payload = REPEAT('x', @@max_allowed_packet / 2) WHERE msg_id = 'large'")
        self.assertRegex(self.dlx("list", status=1), r"(?s)row \d+ is left out: headers is no JSON.*1 row\(s\) of")
        self.dlx("show", "a")
        self.assertRegex(self.dlx("replay", "--yes", status=1), "2 refused\n.*more than 255 bytes")
        self.assertIn("larger max_allowed_packet", self.dlx("replay", "--yes", "large", status=1))
        self.assertEqual((self.take(), self.waiting()), (bodies("az"), ["damaged", "x" * 256, "large"]))

    @quick
    def test_a_row_that_watch_has_is_left_to_it(self):
        self.put(*"abc")
        self.sql(LEASED)
        self.assertIn("1 message(s) were not seen", self.dlx("replay", "--yes", status=1))
        self.assertEqual((self.take(), self.waiting()), (bodies("ac"), ["b"]))

    @gate
    def test_a_kill_leaves_each_message_parked_and_a_second_replay_joins_its_copy(self):
        for point, appended in ("append.locked", 0), ("append.committed", 3), ("dlx.replayed", 3):
            with self.subTest(point):
                self.put(*"abc")
                self.dlx("replay", "--yes", fail=f"{point}=kill", status=KILLED)
                self.assertEqual((self.waiting(), self.sql("SELECT COUNT(*) FROM message_deferred")),
                                 (list("abc"), str(appended)))
                self.dlx("replay", "--yes")
                self.assertEqual((self.take(), self.waiting()), (bodies("abc"), []))

    @gate
    def test_a_message_that_is_parked_again_before_the_mark_gets_a_row_of_its_own(self):
        saved = self.new_file(json.dumps({"id": "a", "queue": "orders", "body": "a"}) + "\n")
        self.dlx("import", "--yes", saved)
        self.dlx("replay", "--yes", fail="append.committed=kill", status=KILLED)
        self.dlx("import", "--yes", self.new_file(2 * saved.read_text()))
        self.assertEqual(self.waiting(), ["a", "a"])

    def test_a_slow_replay_keeps_other_actions_away_and_stops(self):
        ids = [f"m{n}" for n in range(200)]
        self.put(*ids)
        slow = self.start("relmq", "parked", "replay", "--yes", "--rate", "5", config=CONFIG)
        self.until(lambda: len(self.waiting()) < 200)
        self.assertIn("another action is at work on queue orders",
                      self.dlx("drop", "--yes", "1", "--save", self.new_file(), "m199", fail="dlx.turn_s=0", status=1))
        slow.send_signal(signal.SIGINT)
        self.assertEqual(slow.wait(SOON_S), 3, slow.log())
        self.assertEqual(self.take() + bodies(self.waiting()), bodies(ids))

    @gate
    def test_drop_export_and_import(self):
        ids = [f"m{n}" for n in range(700)]
        self.put(*ids)
        exported, saved = self.dlx("export"), self.new_file()
        self.dlx("drop", "--all", "--yes", "700", "--save", self.new_file(), fail="dlx.saved=kill", status=KILLED)
        self.assertEqual(self.waiting(), ids)
        self.dlx("drop", "--all", "--yes", "700", "--save", saved)
        self.assertEqual((self.sql("SELECT COUNT(*) FROM message_parked"), saved.read_text()), ("0", exported))
        self.assertIn("700 message(s) would be imported", self.dlx("import", saved))
        self.dlx("import", "--yes", self.new_file(exported[:exported.index("\n")]))
        self.assertIn("699 message(s) imported, 1 were parked already", self.dlx("import", "--yes", saved))
        self.assertEqual(self.dlx("export").replace('"delivery_mode":2', ""), exported)  # nothing is lost

    def test_import_leaves_out_only_a_message_that_is_too_large(self):
        large = "x" * (self.number("SELECT @@max_allowed_packet") // 2)
        lines = "\n".join(json.dumps({"id": body[0], "queue": "orders", "body": body}) for body in ("a", large, "z"))
        self.assertRegex(self.dlx("import", "--yes", self.new_file(lines), status=1),
                         "line 2 is not imported: .*packet")
        self.assertEqual(self.waiting(), ["a", "z"])

    @quick
    def test_watch_replays_what_is_due_and_ends_when_the_outbox_goes_to_rabbitmq(self):
        self.put(*"abc")
        watch = self.start("relmq", "parked", "watch", config=CONFIG)
        self.sql("UPDATE message_parked SET replay_at = NOW(6) WHERE msg_id <> 'b'")
        self.until(self.waiting, ["b"])
        self.assertEqual(self.take(), bodies("ac"))
        self.choose("rabbitmq")
        self.assertEqual(watch.wait(SOON_S), 1)
        self.assertIn("go through RabbitMQ", watch.log())

    def test_a_configuration_that_disagrees_with_the_outbox_is_refused(self):
        self.put("a")
        saved = self.new_file(self.dlx("export"))
        sends = ("replay",), ("replay", "--yes"), ("replay", "--yes", "--from", "table"), ("import", "--yes", saved)
        for words in sends:
            self.assertRegex(self.dlx(*words, config=CONFIG | {"broker": "rabbitmq"}, status=1),
                             '^[^\n]*through no broker.*set "broker": "none".*\n$')
        self.choose("rabbitmq")
        for words in *sends, ("list",), ("drop", "--yes", "1", "a"):
            self.assertRegex(self.dlx(*words, status=1), "^[^\n]*go through RabbitMQ.*\n$")
        self.assertIn("go through RabbitMQ", self.call(TIDY, "orders", self.new_file(), config=CONFIG,
                                                       status=1))
        self.assertEqual((self.take(), self.waiting()), ([], ["a"]))

    def test_a_database_without_the_tables(self):
        self.sql("RENAME TABLE message_parked TO away")
        self.addCleanup(self.sql, "RENAME TABLE away TO message_parked")
        self.assertRegex(self.dlx("list", status=1), "^[^\n]*run `relmq setup --config .*`\n$")

    @quick
    def test_a_program_decides(self):
        self.put("a", reason="503")
        self.put("kept", "price")
        self.sql("""UPDATE message_parked SET properties = '{"type": "price", "timestamp": 1}'"""
                 " WHERE msg_id = 'price'")
        saved = self.new_file()
        self.assertEqual(self.call(TIDY, "orders", saved, config=CONFIG),
                         "1 replayed, 1 dropped, 1 stay\n")
        self.assertEqual((self.take(), self.waiting(), saved.read_text()), ([b"a"], ["kept"], "price price\n"))
