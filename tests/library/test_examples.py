"""Compiles every example of the public headers and of docs/C_LIBRARY.md, and runs those that write a message.

In a header's comment, an example is a block that follows an empty line and is indented by at least four columns. Each
example is a complete source file, except that it need not include its own header.
"""

import re
import textwrap

from tests.rig import ENV, SOURCE, Case, quick

from .compiler import CLIENT_LIBS, HERE, RELMQ_LIBS, cc

HEADERS = sorted(SOURCE.glob("include/relmq/*.h"))
MANUAL = SOURCE / "docs/C_LIBRARY.md"
EXAMPLE = re.compile(r"^\t* \*\n((?:\t* \* {5}.*\n)(?:\t* \*(?: {5}.*)?\n)*)", re.M)
CODE_IN_COMMENT = re.compile(r"^\t*(?: \* |/\*).*(?:\w\(.*\);| = .*;|\) \{)(?: +//.*| \*/)?$", re.M)


def examples(path, language="c"):
    """The compiler's messages name the example's place in `path`."""
    text = path.read_text()
    in_manual = path == MANUAL
    for found in re.finditer(rf"(?ms)^```{language}\n(.*?)^```" if in_manual else EXAMPLE, text):
        code = found[1] if in_manual else textwrap.dedent(re.sub(r"(?m)^\t* \*", "", found[1]))
        line = text.count("\n", 0, found.start(1)) + 1
        yield ("" if in_manual else f"#include <relmq/{path.name}>\n") + f'#line {line} "{path}"\n{code}'


class Compiled(Case):
    servers = ()

    def compile_all(self, paths):
        sources = [example for path in paths for example in examples(path)]
        self.assertTrue(sources, "no example was found")
        for number, source in enumerate(sources):
            (self.folder / f"{number}.c").write_text(source)
        # gcc reports an ignored result only when it makes code, and an uninitialized value only when it optimizes.
        cc(self.folder, "-O2", "-c", *sorted(self.folder.glob("*.c")))

    @quick
    def test_examples_of_the_headers(self):
        self.compile_all(HEADERS)

    def test_examples_of_the_manual(self):
        self.compile_all([MANUAL])

    def test_no_code_in_a_comment_escapes_the_compiler(self):
        for header in HEADERS:
            self.assertEqual(CODE_IN_COMMENT.findall(EXAMPLE.sub("", header.read_text())), [], header)


class Run(Case):
    servers = ("mysql",)

    def check_first_example(self, path):
        (self.folder / "example.c").write_text(next(examples(path)))
        cc(self.folder, "-o", "order", HERE / "order.c", "example.c", *RELMQ_LIBS, *CLIENT_LIBS)
        cc(self.folder, "-o", "calls", HERE / "calls.c", *RELMQ_LIBS, *CLIENT_LIBS)
        self.assertIn("OK", self.call("./calls", "migrate"))
        self.sql("CREATE TABLE orders (id SERIAL PRIMARY KEY, item TEXT)")
        order = ["./order", ENV["RELMQ_MYSQL_PORT"], ENV["RELMQ_MYSQL_USER"], self.name]
        stored = "SELECT COUNT(*) FROM orders; SELECT payload FROM message_outbox"

        self.assertEqual(self.call(*order), "")
        self.assertEqual(self.sql(stored), '1\n{"item":"book"}')  # written once

        # This error ends only the add's own statement, so a COMMIT would store the order without its message.
        self.sql("CREATE TRIGGER refuses BEFORE INSERT ON message_outbox FOR EACH ROW"
                 " SIGNAL SQLSTATE '45000' SET MESSAGE_TEXT = 'no more messages'")
        self.assertEqual(self.call(*order, status=1), "outbox: no more messages\n")
        self.assertEqual(self.sql(stored), '1\n{"item":"book"}')

        self.sql("DROP TRIGGER refuses; RENAME TABLE orders TO old_orders")
        self.assertIn("orders' doesn't exist", self.call(*order, status=1))
        self.assertEqual(self.number("SELECT COUNT(*) FROM message_outbox"), 1)

    def test_outbox_h_commits_both_or_neither(self):
        self.check_first_example(SOURCE / "include/relmq/outbox.h")

    def test_the_manual_commits_both_or_neither(self):
        self.check_first_example(MANUAL)
