"""The logic of ./dev mutate, and the names in its tables. Compiles nothing."""

import tempfile
import unittest
from collections import Counter
from pathlib import Path

from tests.mutation import table
from tests.mutation.operators import Mutation, mutations
from tests.mutation.verdict import first_to_notice
from tests.mutation.workspace import copy_tree, output_of

ROOT = Path(__file__).resolve().parents[2]


def function(body: str) -> str:
    return f"static bool settle(\n    row *r)\n{{\n\t{body}\n}}\n"


def changed(body: str, operator: str | None = None) -> list[str]:
    return [m.after for m in mutations("a.c", function(body)) if operator in (None, m.operator)]


def write(root: Path, files: dict[str, str]) -> None:
    for name, text in files.items():
        (root / name).parent.mkdir(parents=True, exist_ok=True)
        (root / name).write_text(text)


class Operators(unittest.TestCase):
    def test_each_changes_one_thing(self) -> None:
        for operator, body, expected in [
            ("negate", 'if (is(r, ")"))\n\t\treturn;', ['if (!(is(r, ")")))']),
            ("logic", "return a && b || c;", ["return a || b || c;", "return a && b && c;"]),
            ("compare", "return r->n > 0 ? a == b : a << 1;", ["return r->n >= 0 ? a == b : a << 1;",
                                                               "return r->n > 0 ? a != b : a << 1;"]),
            ("compare", "for (i = 0; i < n; i++)\n\t\tlate = now_ms >= r->end_ms;", []),
            ("drop", "if (a)\n\t\tcode = ack(r);\n\tr->n++;\n\treturn ack(r);", ["(void) 0;", "(void) 0;"]),
            ("drop", "ack(r,\n\t    tag(r));", []),
            ("constant", "return o == RELMQ__REFUSED ? RELMQ__DROP : 0;",
             ["return o == RELMQ__REFUSED ? RELMQ__KEEP : 0;"]),
            ("constant", "return code;", ["return RELMQ_OK;"]),
            ("sql", 'run("SET a = 1 WHERE b IS NULL AND t.c = %d FOR UPDATE");',
             ['run("SET a = 1 WHERE TRUE AND t.c = %d FOR UPDATE");',
              'run("SET a = 1 WHERE b IS NULL AND NOT NULL <=> %d FOR UPDATE");',
              'run("SET a = 1 WHERE b IS NULL AND t.c = %d");']),
        ]:
            with self.subTest(body):
                self.assertEqual(changed(body, operator), expected)

    def test_logs_counts_errors_and_memory_are_left_out(self) -> None:
        for body in ['if (a && b)\n\t\tLOG_WARN("x",\n\t\t    "%d", a > b);', "r->stats.gone += a > b;", "free(r);",
                     "if (r == NULL)\n\t\treturn relmq__fail_nomem(err);", 'return relmq__fail(err, a == b, "x");',
                     'return "a && b"; /* if (a == b) true */', 'RELMQ_FAIL_POINT("x");',
                     "for (;;) {\n\t}\n\tfree(r);"]:
            with self.subTest(body):
                self.assertEqual(changed(body), [])

    def test_a_mutation_edits_only_its_place(self) -> None:
        source = '/* true */\n#define JOIN " ON a = b" \\\n\t" AND c = d"\n' + function("return true; /* true */")
        self.assertEqual([(m.function, m.line, m.apply(source)) for m in mutations("a.c", source)],
                         [("JOIN", 2, source.replace("a =", "NOT NULL <=>")),
                          ("JOIN", 3, source.replace("c =", "NOT NULL <=>")),
                          ("settle", 7, source.replace("true;", "false;"))])

    def test_ids_tell_equal_lines_apart_and_outlast_comments(self) -> None:
        plain, commented = ([m.id for m in mutations("a.c", source)] for source in (
            function("ack(r);\n\tack(r);"), "/* a\n * b */\n" + function("ack(r); /* c */\n\t/* d */\n\tack(r);")))
        self.assertEqual(len(set(plain)), 2)
        self.assertEqual(plain, commented)


class Tables(unittest.TestCase):
    pool: dict[str, table.Candidate]

    @classmethod
    def setUpClass(cls) -> None:
        cls.pool = table.candidates(ROOT)  # fails if code.toml names a file, function or test that is gone

    def test_each_harmless_mutation_exists(self) -> None:
        self.assertEqual(table.harmless(ROOT).keys() - self.pool.keys(), set(), "remove these from harmless.toml")

    def test_each_function_that_claims_or_leads_to_an_ack_is_listed(self) -> None:
        self.assertEqual(table.unlisted(ROOT), [], "add these to code.toml, and run their mutations")

    def test_a_function_that_is_missing_from_the_table_is_noticed(self) -> None:
        root = Path(self.enterContext(tempfile.TemporaryDirectory()))
        write(root, {table.STATES: "X(KEPT, NONE, ACK, FINAL) X(SENT_BACK, RETRY, NACK, FINAL) X(OPEN, NONE, NOTHING,)",
                     "tests/mutation/code.toml": '[[ack]]\nfile = "dlx/listed.c"\nfunctions = "settle"',
                     "dlx/listed.c": function("relmq__acks_done(a, tag, now_ms);")})
        for body, is_decisive in [
            ("relmq__delivery_move(d, RELMQ__DELIVERY_KEPT);", True),
            ("relmq__delivery_move(d, ok ? RELMQ__DELIVERY_OPEN : RELMQ__DELIVERY_SENT_BACK);", True),
            ("relmq__delivery_move(d, RELMQ__DELIVERY_OPEN);", False),
            ("r->outcome = RELMQ__CONFIRMED;", True),
            ("return r->outcome == RELMQ__CONFIRMED;", False),
            ("relmq__opening_add(d, db, multi, sql);", True),
            ("return true; /* relmq__acks_done() comes later */", False),
        ]:
            write(root, {"consumer/new.c": function(body)})
            with self.subTest(body):
                self.assertEqual(table.unlisted(root), ["consumer/new.c:settle"] if is_decisive else [])

    def test_the_seed_alone_decides_and_the_verbs_take_turns(self) -> None:
        pool = list(self.pool.values())
        drawn = table.draw(pool, 1)
        self.assertEqual(len(drawn), len(pool))
        self.assertEqual(drawn, table.draw(reversed(pool), 1))
        self.assertNotEqual(drawn[:20], table.draw(pool, 2)[:20])
        self.assertEqual(Counter(c.verb for c in drawn[:20]), dict.fromkeys(table.VERBS, 4))
        self.assertEqual(len({(c.verb, c.mutation.operator) for c in drawn[:20]}), 20)

    def test_a_name_that_is_gone_is_noticed(self) -> None:
        row = '[[ack]]\nfile = "a.c"\nfunctions = "settle"\ntests = "acks/b* acks/* lists/grow lists/Long.grow"'
        root = Path(self.enterContext(tempfile.TemporaryDirectory()))
        write(root, {"a.c": function("return true;"), "tests/mutation/code.toml": row,
                     "tests/unit/tests.cmake": "test(acks) test(lists)",
                     "tests/unit/test_acks.c": "Test(s, a1)\nParameterizedTest(int *n, s, b1)\n",
                     "tests/integration/test_lists.py": "class Long:\n    def test_grow(self):"})
        (only,) = table.candidates(root).values()
        self.assertEqual(list(map(str, only.tests)), ["acks/b1", "acks/a1", "lists/grow", "lists/Long.grow"])
        self.assertEqual([test.python_suffix() for test in only.tests[2:]], [".test_grow", ".Long.test_grow"])
        for name, gone in [("a.c", "b.c"), ("settle", "set"), ("acks/b*", "acks/c*"), ("lists/grow", "lists/gro"),
                           ("lists/grow", "rows/grow"), ("Long.", "Short."), ("[ack]", "[nack]")]:
            write(root, {"tests/mutation/code.toml": row.replace(name, gone)})
            with self.subTest(gone), self.assertRaises(table.TableError) as raised:
                table.candidates(root)
            self.assertIn(gone.strip("[]"), str(raised.exception))


class Script:
    """Stands in for the workspace. Each word is a call: PROGRAM, + or - for the mutation, and the test's result."""

    def __init__(self, calls: str) -> None:
        self.left = calls.split()

    def passes(self, test: table.Test, mutation: Mutation | None) -> bool:
        call = self.left.pop(0)
        assert call[:2] == test.program + ("+" if mutation else "-"), call
        return call[2:] == "pass"

    def renew_servers(self) -> None:
        assert self.left.pop(0) == "renew"


class Verdict(unittest.TestCase):
    def test_only_a_repeated_failure_of_a_sound_test_counts(self) -> None:
        (mutation,) = mutations("a.c", function("return true;"))
        for calls, program, warning_count in [
            ("a+pass b+pass", None, 0),
            ("a+fail a+fail a-pass", "a", 0),
            ("a+fail a+pass b+fail b+fail b-pass", "b", 1),
            ("a+fail a+fail a-fail renew a+pass b+pass", None, 0),
            ("a+fail a+fail a-fail renew a+fail a+fail a-pass", "a", 0),
            ("a+fail a+fail a-fail renew a+fail a+fail a-fail b+pass", None, 1),
        ]:
            with self.subTest(calls):
                script = Script(calls)
                warnings: list[str] = []
                test = first_to_notice(script, [table.Test(name, "x") for name in "ab"], mutation, warnings.append)
                self.assertEqual((test and test.program, len(warnings), script.left), (program, warning_count, []))


class Copy(unittest.TestCase):
    def test_it_follows_the_tree_and_rewrites_only_what_differs(self) -> None:
        root = Path(self.enterContext(tempfile.TemporaryDirectory()))
        copy = root / "build/copy"
        output_of("git", "init", "-q", root)
        write(root, {".gitignore": "/build/", "same.c": "1", "dir/mutated.c": "2", "gone.c": "3"})
        copy_tree(root, copy)
        written = (copy / "same.c").stat().st_mtime_ns
        (copy / "dir/mutated.c").write_text("9")
        (root / "gone.c").unlink()
        copy_tree(root, copy)
        self.assertEqual({path.name: path.read_text() for path in copy.rglob("*.c")}, {"same.c": "1", "mutated.c": "2"})
        self.assertEqual((copy / "same.c").stat().st_mtime_ns, written)
