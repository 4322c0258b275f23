"""What `replay --edit` takes as the new body of a message, and the limits of that and of `import`."""

import gzip
import json
import subprocess
import zlib

from tests.rig import quick

from .parking import Parking

OLD, NEW, BROKEN = b'{"order_id": 6}', '{"order_id": 7, "to": "é"}'.encode(), b'{"order_id": 7,}'
BOM = b"\xef\xbb\xbf"
JSON, TEXT = {"content_type": "application/json"}, {"content_type": "text/plain"}
GZIP = JSON | {"content_encoding": "gzip"}
PACKED = gzip.compress(NEW)


class Edits(Parking):
    def edit(self, file, *words, status=0):
        (self.folder / "body").write_bytes(file)
        return self.dlx("replay", "--yes", "--edit", self.folder / "body", *words, "order", status=status)

    @quick
    def test_input_past_a_limit_is_refused_with_the_limit(self):
        huge = self.folder / "huge"
        for start, reason in ((b"", "NUL byte"), (b'{"body": "', "768 MiB"), (b"x" * 2**21, "more than 1 MiB"),
                              (b"x\n" * 20000, "at least 10000 line")):
            with huge.open("wb") as file:
                file.write(start)
                file.truncate(4 << 30)  # takes no room
            self.assertIn(reason, self.dlx("import", huge, status=1))
        self.assertIn("NUL byte", self.dlx("import", "/dev/zero", status=1))
        self.assertIn("512 MiB", self.dlx("replay", "--edit", huge, "order", status=1))
        for end, reason in (b"0]}", "more than 16 MiB beside"), (b"", "is no JSON"):
            huge.write_bytes(b'{"body": "", "a": [' + b"0," * 2**23 + end)
            self.assertIn(reason, self.dlx("import", huge, status=1))

    def test_an_endless_pipe_is_refused(self):
        for start, rest, reason in (("", "x", "more than 1 MiB"), ("", " ", "more than 1 MiB"), ("", "\n", "16 MiB"),
                                    ('{"body": "', "x", "more than 768 MiB")):
            source = self.start("sh", "-c", 'printf %s "$0"; exec tr "\\0" "$1" </dev/zero', start, rest,
                                stdout=subprocess.PIPE)
            self.assertIn(reason, self.dlx("import", "-", stdin=source.stdout, status=1))

    def test_a_long_record_with_escapes_comes_whole_through_a_pipe(self):
        body = 'a\\"\n}\\\\"bc' * 200_001
        lines = [json.dumps({"queue": "orders", "id": f"long{n}", "body": body[n:]}) for n in range(2)]
        self.dlx("import", "--yes", "-", input="\n".join(lines))
        self.assertTrue(self.take("orders.parked") == [body[n:].encode() for n in range(2)])

    def test_refused_unless_forced(self):
        ends_in_newline = zlib.compress(next(body for n in range(9999)
                                             if zlib.compress(body := NEW + b"\t" * n).endswith(b"\n")))
        for old, properties, files in [
                (OLD, JSON, {b"": "is empty", b" \r\n": "is empty", BOM: "is empty", NEW + NEW: "is no JSON",
                             NEW.decode().encode("utf-16"): "is UTF-16 text", NEW.decode().encode("utf-32"): "UTF-32",
                             NEW.decode().encode("utf-16-be"): "is UTF-16 text",
                             NEW.decode().encode("cp1252"): "is no UTF-8", BROKEN: "is no JSON"}),
                (b"\xff", {"content_type": "Application/Problem+JSON; charset=UTF-8"}, {BROKEN: "is no JSON"}),
                (OLD, TEXT, {BROKEN: "is no JSON"}),
                (b'{"order_id": 6', {"content_type": "application/octet-stream"}, {BROKEN: "is no JSON"}),
                (b"six", {}, {"seven".encode("utf-16"): "is UTF-16 text"}),
                (b"s\xe9", {"content_type": "text/plain; charset=iso-8859-1"}, {b"t\xe9": "is no UTF-8"}),
                (b"\x08\x06", {}, {b"": "is empty", b"\x08\xff\n": "is no UTF-8"}),
                (gzip.compress(OLD), GZIP, dict.fromkeys([NEW, PACKED], "is compressed: compress it with gzip")),
                (zlib.compress(OLD), {"content_encoding": "deflate"}, {ends_in_newline: "with deflate"})]:
            with self.subTest(old=old, **properties):
                self.park("order", old, **properties)
                for file, why in files.items():
                    self.assertRegex(self.edit(file, status=1), f"body .*{why}.*--force")
                self.edit(list(files)[-1], "--force")
                self.assertEqual(self.take(), [list(files)[-1]])

    def test_taken(self):
        for old, properties, file, body in [
                (OLD, JSON, BOM + NEW + b"\r\n", NEW),
                (BOM + OLD, JSON, BOM + OLD, OLD),
                (b"", JSON, NEW + b"\n", NEW),
                (OLD.decode().encode("utf-16"), JSON, BOM + NEW + b"\n", NEW),
                (b"[info] six\n", TEXT, BOM + b"[info] seven\n", b"[info] seven\n"),
                (BOM + b"a;6", {"content_type": "text/csv"}, BOM + b"a;7\n", BOM + b"a;7"),
                (b"\x0bMSH|A\x1c\r", {}, b"\x0bMSH|B\x1c\r", None),
                (OLD + b"\n" + OLD, {"content_type": "application/x-ndjson"}, NEW + b"\n" + NEW, None)]:
            with self.subTest(old=old, file=file):
                self.park("order", old, **properties)
                self.edit(file)
                self.assertEqual(self.take(), [body or file])

    def test_a_forced_text_in_another_character_set_loses_the_editors_newline(self):
        self.park("order", b"caf\xe9", content_type="text/plain; charset=iso-8859-1")
        self.edit(b"caf\xe8\n", "--force")
        self.assertEqual(self.take(), [b"caf\xe8"])

    def test_a_header_of_a_broken_message_can_be_changed(self):
        self.park("order", BROKEN, **JSON)
        self.dlx("replay", "--yes", "--header", "shop=8", "order")
        self.assertEqual(self.take(), [BROKEN])
