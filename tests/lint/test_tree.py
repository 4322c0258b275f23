"""Each check of tree.py passes a clean tree and reports the one mistake that is put into it."""

import sys
import tempfile
import unittest
from pathlib import Path

from tests.rig import run

TABLES = ("### `relmq_a`\n`relmq_a.x` `relmq_add()` `x`\n### `relmq_b`\n### `relmq_c`\n"
          "| [`relmq_a`](#relmq_a) | `common/records/` | the purge: `consumer/purge.c` |\n"
          "| [`relmq_c`](#relmq_c) | `common/schema/lock.c` | |\n")
CLEAN = {
    "README.md": "# Set-up, once\n[a](#set-up-once) [b](docs/0.md) `base/a.h` planes\n|" + "x" * 130,
    "common/base/a.h": "/* base/a.h */\n" + "x" * 120,
    "common/base/a.c": '#include "base/a.h"',
    "common/base/b.h": '#include "a.h"',
    "consumer/c.h": '#include "base/b.h"',
    "consumer/worker/w.h": '#include "consumer/queue/q.h"',
    "consumer/queue/q.h": "",
    "admin/show/serve/s.h": "typedef struct relmq__route {",
    "admin/adopt/print.h": "",
    "docs/README.md": "",
    "docs/0.md": "",
    "packaging/released_paths.txt": "# Pages\nREADME.md#set-up-once\ndocs/0.md\n",
    "examples/languages/go/README.md": "```go\nlock()\n\nsend()\n```\n```sh\ngo run .\n```\n",
    "docs/guides/LANGUAGES.md": "```json\n{}\n```\n",
    "examples/languages/shop.json": "{}\n",
    "examples/languages/clients/README.md": "```sql\nSELECT 1\n```\n",
    "examples/languages/go/a.go": "{\n\tlock()\n\n\tsend()\n}\n",
    "common/schema/1.sql": "-- CREATE TABLE gone (\nCREATE TABLE IF NOT EXISTS relmq_a (\nPRIMARY KEY (x));\n"
                           "CREATE OR REPLACE SQL SECURITY INVOKER VIEW relmq_b AS\nSELECT 1;",
    "common/schema/lock.c": '"CREATE TABLE IF NOT EXISTS relmq_c (x INT PRIMARY KEY)"; "SHOW CREATE TABLE %s";\n'
                            '"UPDATE relmq_c SET x = 1"',
    "common/schema/TABLES.md": TABLES,
    "common/db/list.h": '#define BY_ID(table, alias) \\\n" STRAIGHT_JOIN " table " " alias " ON x"\n'
                        '#define A "relmq_a"\n#define ERASE "DELETE FROM " A',
    "common/db/purger.c": 'void relmq__purge(char *table) { run("DELETE FROM %s", table); }',
    "common/records/a.c": 'join("UPDATE", BY_ID("relmq_a", "a") " JOIN relmq_c c"); add(" SET a.x = c.x");',
    "consumer/purge.c": 'relmq__purge("relmq_a");',
    "consumer/reads.c": 'join("SELECT 1 FROM", BY_ID(A, "a") " FOR UPDATE"); has("relmq_a"); /* "UPDATE relmq_a" */\n'
                        'say("must begin with INSERT INTO relmq_a"); run("INSERT INTO mine SELECT * FROM relmq_a");',
    "common/base/q.h": '#define OWNED(column) \\\n column " = %s:text"\n#define QUOTE \'"\' /* "SELECT \'%s\'" */',
    "dlx/good.c": """relmq__sql_addf(b, "WHERE a = %s:text AND b LIKE 'x%%s' AND c = '" NAME(x, "'") "' %s", a, more);
                     relmq__db_runf(db, NULL, err, "DO " OWNED("a") ", '%d'", a, 1);
                     relmq__fail(err, 1, 0, "the DELETE FROM '%s' didn't end", name);
                     snprintf(hint, size, "the relay's %s; try `%s %s`", a, b, c);
                     relmq__fit_text(hint, size, "there is no queue %s", a);
                     snprintf(member, size, "'%s'", value); /* not SQL */""",
    "common/db/times.h": '#define AGE(time) "TIMESTAMPDIFF(MICROSECOND, " time ", NOW(6))"',
    "dlx/times.c": '"NOW(6) - INTERVAL 1 DAY < t + INTERVAL 5 MICROSECOND"; "UNIX_TIMESTAMP(t) > 1";\n'
                   '"FROM_UNIXTIME(1)"; /* "NOW(6) + INTERVAL 1 MICROSECOND" */',
    "tests/times.c": '"NOW(6) + INTERVAL 1 MICROSECOND"',
    "admin/show/page/p.c": 'html(out, "<a href=\'%s\'>");',
}
MISTAKES = [
    ("consumer/d.h", "typedef enum relmq__route {", "admin/show/serve/s.h has a type of this name"),
    ("consumer/d.h", "typedef int relmq__route(void);", "admin/show/serve/s.h has a type of this name"),
    ("consumer/d.c", "pthread_create(&t, NULL, run, NULL);", "gets no name"),
    ("consumer/d.c", "int relmq__lane_of;", '"lane" is retired'),
    ("consumer/d.py", "class KeyKeeper:", '"keeper" is retired'),
    ("consumer/d.c", "UNDER_WAY", '"under way" is retired'),
    ("consumer/intake.c", "", '"intake" is retired'),
    ("consumer/d.c", "\n/* (P07) */", "d.c:2: P07"),
    ("consumer/d.c", "\t" + "x" * 117, "121 columns"),
    ("common/base/a.c", '#include "base/b.h"', "include circle"),
    ("common/base/d.c", '#include "consumer/c.h"', "consumer lies above common/base"),
    ("consumer/queue/d.c", '#include "consumer/worker/w.h"', "consumer/worker lies above consumer/queue"),
    ("consumer/worker/d.c", '#include "consumer/c.h"', "consumer lies above consumer/worker"),
    ("admin/d.c", '#include "consumer/c.h"', "of another program"),
    ("admin/show/page/d.c", '#include "admin/show/serve/s.h"', "admin/show/serve lies above admin/show/page"),
    ("admin/adopt/sent.c", '#include "admin/adopt/print.h"', "admin/adopt/print lies above admin/adopt/sent"),
    ("admin/shell.c", '#include "admin/show/serve/s.h"', "admin/show/serve lies above admin/shell"),
    ("consumer/d.c", "/* consumer/d.c - see c.h. */", "say the file's job"),
    ("new/d.c", '#include "base/a.h"', "in no layer"),
    ("docs/0.md", "[a](consumer/c.h)", "docs/consumer/c.h, which does not exist"),
    ("docs/0.md", "[a](../README.md#gone)", "no heading #gone"),
    ("docs/0.md", "[a](../common/schema/TABLES.md)", "which is for developers"),
    ("packaging/released_paths.txt", "docs/1.md", "a release names docs/1.md"),
    ("packaging/released_paths.txt", "docs/0.md#gone", "a release names docs/0.md#gone"),
    ("dlx/d.c", '\nsay("run rabbit-policies/apply.sh");', "d.c:2: a message names rabbit-policies/apply.sh"),
    ("dlx/d.c", '\nrelmq__fail(e, c, 0, "there is no queue %.40s", q);', "d.c:2: %.40s cuts a name"),
    ("dlx/d.c", 'snprintf(why, n, "queue %s is gone, so declare it", q);', "d.c:1: snprintf() cuts off the end"),
    ("dlx/d.c", 'relmq__fail(e, c, 0, "%s"\n"' + 'is far too long "\n"' * 14 + '", q);', "leaves no room"),
    ("docs/0.md", "See `consumer/gone/`.", "consumer/gone/ does not exist"),
    ("consumer/d.c", "/* See base/c.h. */", "base/c.h does not exist"),
    ("examples/languages/go/a.go", "\tsend()\n\n\tlock()\n", "README.md:1: no file of examples/languages/go/"),
    ("examples/languages/go/a.go", "\tunlock()\n\n\tsend()\n", "README.md:1: no file"),
    ("examples/languages/go/a.go", "lock()\n\n\tsend()\n", "README.md:1: no file"),
    ("examples/languages/php/README.md", "\n```php\nlock()\n```\n", "php/README.md:2: no file"),
    ("docs/guides/LANGUAGES.md", "```go\ngo run .\n```\n", "LANGUAGES.md:1: no file of examples/languages/ "),
    ("docs/0.md", "\nCREATE TABLE a (x INT);\nCREATE TABLE b (x INT, -- a; b\nPRIMARY KEY (x));", "2: the table a "),
    ("examples/a.sql", "create table if not exists a ( -- no PRIMARY KEY\nx INT)", "a has no primary key"),
    ("common/schema/additions/2.sql", "CREATE TABLE `d` (x INT PRIMARY KEY);", "TABLES.md lacks d:"),
    ("common/schema/2.sql", "CREATE VIEW relmq_d AS SELECT 1;", "2.sql: common/schema/TABLES.md lacks relmq_d:"),
    ("common/schema/TABLES.md", TABLES.replace("### `relmq_b`", "`relmq_b`"), "lacks relmq_b:"),
    ("common/schema/TABLES.md", TABLES + "### `d`\n", "TABLES.md:7: there is no table or view d"),
    ("common/schema/TABLES.md", TABLES + "See `message_d.x`.\n", "no table or view message_d"),
    ("dlx/d.c", '\nrelmq__db_runf(db, NULL, err, "KILL \'%s\'", a);', "d.c:2: text is pasted"),
    ("dlx/d.c", 'snprintf(b, n, "SELECT 1 WHERE a = \'" PREFIX "%s.%u\'", a, 1);', "d.c:1: text is pasted"),
    ("dlx/d.c", 'relmq__buf_addf(b, "(X\'%.*s\')", n, a);', "d.c:1: text is pasted"),
    ("dlx/d.c", 'relmq__buf_addf(b, ".`%s`", a);', "d.c:1: text is pasted"),
    ("dlx/d.c", 'relmq__buf_addf(&x->sql, ",\'$.\\"%s\\"\'", a);', "d.c:1: text is pasted"),
    ("dlx/d.c", 'relmq__buf_adds(sql, ", \'");', "d.c:1: text is pasted"),
    ("dlx/d.h", '#define LOCK \\\n "CONCAT(DATABASE(), \'/%s\')"', "d.h:2: text is pasted"),
    ("dlx/d.c", 'snprintf(b, n, "a = %s:bytes", a);', "snprintf() does not quote"),
    ("dlx/d.c", 'relmq__buf_addf(b, "WHERE " OWNED("a"), a);', "relmq__buf_addf() does not quote"),
    ("dlx/d.c", '\n"TIMESTAMPDIFF(MICROSECOND, t, NOW(6))";', "d.c:2: a conversion of time is spelled out"),
    ("dlx/d.c", '"TIMESTAMP \'1970-01-01 00:00:00\' + INTERVAL %lld MICROSECOND";', "write RELMQ__TIME_AT()"),
    ("dlx/d.h", '#define US(t) "CAST(UNIX_TIMESTAMP(" t ") * 1000000 AS SIGNED)"', "write RELMQ__TIMESTAMP_US()"),
    ("dlx/d.c", '"UNIX_TIMESTAMP(NOW(6)) * 1000000";', "write RELMQ__TIMESTAMP_US()"),
    ("dlx/d.c", '"FROM_UNIXTIME(%lld.%06lld)";', "or relmq__sql_time()"),
    ("dlx/d.c", '"t < NOW(6) - INTERVAL"\n" %lld MICROSECOND";', "or RELMQ__NOW_MINUS()"),
    ("dlx/d.h", '#define US(t) "TIMESTAMPDIFF(MICROSECOND, 0, " t ")"', "write RELMQ__EPOCH_US()"),
    ("common/schema/TABLES.md", TABLES[:TABLES.index("| [`relmq_c")], "names no owner of relmq_c"),
    ("consumer/purge.c", "", "consumer/purge.c does not write relmq_a"),
    ("consumer/purge.c", 'relmq__purge("relmq_a"); relmq__purge("relmq_c");', "purge.c:1: writes relmq_c"),
    ("common/records/a.c", 'join("DELETE c FROM", BY_ID("relmq_c", "c")); "UPDATE relmq_a";', "a.c:1: writes relmq_c"),
    ("consumer/d.c", 'other_file("UPDATE", " SET d.x = 1");', "d.c:1: writes a table, but owns none"),
    ("consumer/d.c", 'add("INSERT INTO "); add(name);', "d.c:1: writes a table, but owns none"),
] + [("consumer/d.c", "\n" + code, "d.c:2: writes relmq_a: call its owner, common/records/ or") for code in [
    '"INSERT INTO relmq_a"', '"INSERT IGNORE INTO `relmq_a` SET"', '"REPLACE relmq_a"', '"TRUNCATE TABLE relmq_a"',
    '"update relmq_a set x = 1"', '"UPDATE" /* a */\n" relmq_a"', '"DELETE a FROM relmq_a a"',
    '"DELETE FROM %s:name.relmq_a"', '"SET STATEMENT x = 0 FOR UPDATE relmq_a"', '"UPDATE mine JOIN relmq_a a SET"',
    '"UPDATE (SELECT 1) j STRAIGHT_JOIN relmq_a a"', 'run(ERASE " WHERE x");', 'run("UPDATE " A);',
    'run("DELETE " FROM_A);\n#define FROM_A "FROM relmq_a"', 'join("UPDATE", BY_ID("relmq_a", "a"));',
    'join("DELETE a FROM" DERIVED, BY_ID(A, "a"));', 'tables = { "relmq_a" };\nrun("UPDATE %s SET x", tables[i]);',
    'relmq__purge("relmq_a");',
]]


def lint(files):
    with tempfile.TemporaryDirectory() as root:
        for path, text in files.items():
            Path(root, path).parent.mkdir(parents=True, exist_ok=True)
            Path(root, path).write_text(text)
        done = run(sys.executable, Path(__file__).with_name("tree.py"), "--root", root, status=(0, 1), timeout=60)
    return done.returncode, done.stdout.splitlines()


class Checks(unittest.TestCase):
    def test_clean_tree_passes(self):
        self.assertEqual(lint(CLEAN), (0, []))

    def test_each_mistake_is_reported_once(self):
        for path, text, expected in MISTAKES:
            with self.subTest(expected, text=text):
                status, findings = lint({**CLEAN, path: text})
                self.assertEqual((status, len(findings)), (1, 1), findings)
                self.assertIn(expected, findings[0])
