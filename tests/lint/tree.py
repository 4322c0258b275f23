#!/usr/bin/python3
"""Checks the words and the layout of the source tree. Needs no build.

Prints one line for each finding, and exits with 1 if there is any.
"""

import argparse
import os
import re
import subprocess
import sys
import textwrap
from collections.abc import Callable, Iterator
from graphlib import CycleError, TopologicalSorter
from pathlib import Path
from posixpath import basename, dirname, join, normpath, splitext

sys.dont_write_bytecode = True
from owners import TABLES_PAGE, check_owners, table_owners
from quoting import SOURCES, check_quoting, texts

Tree = dict[str, str]  # path -> text
Findings = Iterator[str]

MAX_COLUMNS = 120  # a tab counts as four here; clang-format is stricter with C code
ERROR_WORDS_BYTES = 210  # of the 231 that a relmq_error holds

# Retired word -> the word to use. Only words without another use belong here.
RETIRED = {
    r"sweep(s|ing)?|swept|survey(s|ed|ing)?": "scan",
    r"lanes?": "worker queue",
    r"keepers?": "key scheduler",
    r"intakes?": "receiver",
    r"outlets?": "failure publisher",
    r"rungs?": "delay",
    r"suspects?|(an?|the|no) closer(?! look)|closers": "isolated",
    r"outside handlers?": "external handler",
    r"under ?way": "in flight",
    r"worn": "often redelivered",
    r"guilty|suspicion": "failure score",
    r"setbacks?": "database failure",
    r"hindrances?": "error",
    r"tempo": "schedule",
}

# From the bottom up: a file includes only files of its own layer and of the layers before it. A layer is a
# folder, or a .c file with its header.
LAYERS = ["include", "common/base", "common/json", "common/settings", "common/http", "common/sql", "common/db",
          "common/mq", "common/spans", "common/schema", "common/needs", "common/outbox",
          *(f"common/records/{part}" for part in ("message", "actions", "queues", "reports", "losses", "homes",
                                                  "routes", "waiting", "saga")),
          "common/child", "common/program", "publisher", "dlx",
          "consumer/delivery", "consumer/queue", "consumer/report", "consumer/threads", "consumer/failure",
          "consumer/inbox", "consumer/admission", "consumer/external", "consumer/transaction", "consumer/handlers",
          "consumer/worker", "consumer/held_keys", "consumer/partitions", "consumer/receive", "consumer/engine",
          "consumer/api", "consumer",
          "admin/admin", "admin/shell", "admin/lookup", "admin/broker/policy", "admin/broker/verify",
          "admin/messages/outbox", "admin/messages/waiting", "admin/messages/pause", "admin/checks",
          "admin/health/inspect", "admin/health/rules", "admin/health/alerts",
          "admin/audit/services", "admin/audit/rounds", "admin/audit/recover",
          "admin/trace/timeline", "admin/trace/saga", "admin/trace/actions",
          "admin/show/status", "admin/show/page", "admin/show/serve",
          *(f"admin/adopt/{part}" for part in ("adopt", "session", "table", "expression", "mapping", "sent",
                                               "receivers", "questions", "record", "triggers", "renamed", "takeover",
                                               "reading", "print")),
          "admin/adopt", "admin/install/erase", "admin/install/remove", "admin/install/handover",
          "admin/install/setup", "admin/install/init",
          "admin/install", "admin/develop/trying", "admin/develop/idle", "admin/usage", "admin", "examples", "tests"]
# A program's parts are its own. These are the only headers of a program that another program may include.
PROGRAMS = ("publisher/", "dlx/", "consumer/", "admin/")
DOORS = {
    "admin/": ("consumer/handlers/saga/operate.h", "consumer/daemon.h", "publisher/daemon.h",
               "consumer/trial/trial.h", "dlx/commands/commands.h", "dlx/ladder/ladder.h", "dlx/operate/operate.h",
               "dlx/operate/same_id.h", "consumer/inbox/preempt.h", "dlx/table/parked_json.h"),
    "consumer/": ("dlx/ladder/", "dlx/risk/", "dlx/table/"),  # it parks messages, and judges their replays
}
REVIEW = "consumer/review.h"  # each program's main.c, and relmq, check the whole configuration through it
INCLUDE_ROOTS = ["", "common", "include", "tests"]

DATA = re.compile(r"^tests/fuzz/(corpus|found)/|/recorded/|/go\.sum$|(?<!languages/shop)\.(json|json\.in|png|svg)$")
QUOTES_MISTAKES = "tests/lint/"
NAMES_RELEASED_TREE = "tests/released/"
FOR_USERS = ("README.md", "CHANGELOG.md", "docs", "examples", "include", "monitoring", "rabbit-policies",
             "packaging/helm", "packaging/systemd")
RELEASED_PATHS = "packaging/released_paths.txt"

# A conversion of time, as SQL spells it -> what to write. Only common/db/times.h and relmq__sql_time() spell them out.
CONVERSIONS = {
    r"TIMESTAMPDIFF\( ?MICROSECOND": "RELMQ__EPOCH_US(), RELMQ__AGE_US(), RELMQ__UNTIL_US() or RELMQ__BETWEEN_US()",
    r"TIMESTAMP '1970-01-01|'1970-01-01[ 0:]*' ?\+": "RELMQ__TIME_AT(), RELMQ__MOMENT or RELMQ__EPOCH",
    r"UNIX_TIMESTAMP\((?!\))(?:[^()]|\([^()]*\))*\) ?\* ?(1000000|1e6)\b": "RELMQ__TIMESTAMP_US()",
    r"FROM_UNIXTIME\( ?[^ ()]+( ?\* ?0\.000001| ?/ ?1000000|\.%06)": "RELMQ__TIMESTAMP_AT() or relmq__sql_time()",
    r"NOW\(6\) ?[+-] ?INTERVAL (?:(?!INTERVAL).)* MICROSECOND": "RELMQ__NOW_PLUS() or RELMQ__NOW_MINUS()",
}
SPELLS_CONVERSIONS = ("common/db/times.h", "common/db/literal.c")


def list_files(root: Path) -> list[str]:
    """The files that git tracks or would add; in an unpacked archive, all but the build output."""
    if (root / ".git").exists():
        command = ["git", "-C", str(root), "ls-files", "-z", "--cached", "--others", "--exclude-standard"]
        return subprocess.check_output(command, text=True).split("\0")
    paths = []
    for folder, folders, names in os.walk(root):
        folders[:] = set(folders) - {"build", ".stack", "__pycache__"}
        paths += [os.path.relpath(join(folder, name), root) for name in names]
    return paths


def read_tree(root: Path) -> Tree:
    return {path: "" if DATA.search(path) else (root / path).read_text(encoding="utf-8", errors="replace")
            for path in sorted(list_files(root)) if (root / path).is_file()}


def lines(tree: Tree, *skipped: str) -> Iterator[tuple[str, int, str]]:
    for path, text in tree.items():
        if not path.startswith(skipped):
            for number, line in enumerate(text.split("\n"), 1):
                yield path, number, line


def check_words(tree: Tree) -> Findings:
    """Retired words, also inside identifiers and file names, and ids of cases that the tree does not hold."""
    retired = re.compile(r"\b(%s)\b" % "|".join(RETIRED))
    separator = re.compile(r"[_\d-]+|(?<=[a-z])(?=[A-Z])")
    case_id = re.compile(r"(?<![\w%\\])(?!C11|C23)[CDKOP][0-3]\d\b")  # C11 and C23 are the language
    for path, number, line in lines(tree, QUOTES_MISTAKES):
        text = f"{basename(path)} {line}" if number == 1 else line
        if found := retired.search(separator.sub(" ", text).lower()):
            word = next(new for old, new in RETIRED.items() if re.fullmatch(old, found[0]))
            yield f'{path}:{number}: "{found[0]}" is retired: write "{word}"'
        if found := case_id.search(line):
            yield f"{path}:{number}: {found[0]} is a case id: describe the case instead"


def check_names(tree: Tree) -> Findings:
    """A type that files share has a name of its own, and so has each thread."""
    defined: dict[str, str] = {}
    for path, number, line in lines(tree, "tests/", "examples/", "docs/", "include/", "common/base/thread."):
        found = re.match(r"typedef (?:(?:struct|enum|union) (relmq__\w+) \{|[\w *]+?\b(relmq__\w+)\()", line)
        if found and (other := defined.setdefault(found[1] or found[2], path)) != path:
            yield f"{path}:{number}: {other} has a type of this name too: rename one"
        if path.endswith(".c") and "pthread_create(" in line:
            yield f"{path}:{number}: this thread gets no name: call relmq__thread_start()"


def check_headings(tree: Tree) -> Findings:
    for path, text in tree.items():
        if path.startswith((*PROGRAMS, "common/")) and re.match(r"/\* \S+ - see \S+\.h\b", text):
            yield f"{path}:1: the first comment points to a header: say the file's job"


def check_width(tree: Tree) -> Findings:
    for path, number, line in lines(tree):
        width = len(line.expandtabs(4))
        if width > MAX_COLUMNS and not (path.endswith(".md") and line.lstrip().startswith("|")):
            yield f"{path}:{number}: {width} columns: wrap at {MAX_COLUMNS}"


def includes(tree: Tree) -> Iterator[tuple[str, int, str]]:
    """Each include of a file of the tree: the including file, its line, the included file."""
    for path, number, line in lines(tree):
        if path.endswith((".c", ".h", ".cpp", ".hpp")) and (found := re.match(r'#\s*include ["<](.+?)[">]', line)):
            candidates = (normpath(join(root, found[1])) for root in [dirname(path), *INCLUDE_ROOTS])
            if target := next((candidate for candidate in candidates if candidate in tree), None):
                yield path, number, target


def layer(path: str) -> int | None:
    return next((index for index, name in enumerate(LAYERS) if path.startswith((name + "/", name + "."))), None)


def is_private(path: str, target: str) -> bool:
    program = path.split("/")[0] + "/"
    return program in PROGRAMS and target.startswith(PROGRAMS) and not target.startswith(
        (program, *DOORS.get(program, ())))


def check_includes(tree: Tree) -> Findings:
    """Includes that run upwards or into another program, and circles. x.c and x.h count as one."""
    users: dict[str, list[str]] = {}
    for path, number, target in includes(tree):
        own, other = layer(path), layer(target)
        if own is None or other is None:
            yield f"{path}:{number}: {path if own is None else target} is in no layer: see LAYERS in tests/lint/tree.py"
        elif target == REVIEW and (path.endswith("/main.c") or path.startswith("admin/")):
            pass
        elif other > own:
            yield f"{path}:{number}: includes {target}, but {LAYERS[other]} lies above {LAYERS[own]}"
        elif is_private(path, target):
            yield f"{path}:{number}: includes {target} of another program: move what both need to common/"
        if splitext(path)[0] != splitext(target)[0]:
            users.setdefault(splitext(target)[0], []).append(splitext(path)[0])
    while True:
        try:
            TopologicalSorter(users).prepare()
            return
        except CycleError as error:
            circle = error.args[1]
            yield f"{circle[0]}: include circle: {' -> '.join(circle)}"
            users[circle[1]] = [user for user in users[circle[1]] if user != circle[0]]


def anchors(page: str) -> set[str]:
    return {re.sub(r"[^\w -]", "", title.lower()).replace(" ", "-") for title in re.findall(r"(?m)^#+ (.*)", page)}


def with_folders(tree: Tree) -> set[str]:
    return set(tree) | {str(folder) for path in tree for folder in Path(path).parents}


def check_links(tree: Tree) -> Findings:
    known = with_folders(tree)
    for path, number, line in lines({path: text for path, text in tree.items() if path.endswith(".md")}):
        for name, anchor in re.findall(r"\]\(([^):#\s]*)(?:#([^)\s]+))?\)", line):
            target = normpath(join(dirname(path), name)) if name else path
            if target not in known:
                yield f"{path}:{number}: the link leads to {target}, which does not exist"
            elif anchor and target.endswith(".md") and anchor not in anchors(tree[target]):
                yield f"{path}:{number}: {target} has no heading #{anchor}"
            elif path.startswith("docs/") and not target.startswith(FOR_USERS):
                yield f"{path}:{number}: the manual links to {target}, which is for developers: give the fact in place"


def check_released(tree: Tree) -> Findings:
    """The pages that a release names must still exist."""
    for path, number, line in lines({RELEASED_PATHS: tree.get(RELEASED_PATHS, "")}):
        page, _, anchor = ("" if line.startswith("#") else line).partition("#")
        if page and (page not in tree or anchor and anchor not in anchors(tree[page])):
            yield f"{path}:{number}: a release names {line}: keep that page"


def check_paths(tree: Tree) -> Findings:
    """Paths in docs and comments. A path may leave out its first folders, as an include does."""
    known = {path.split("/", depth)[-1] for path in with_folders(tree) for depth in range(path.count("/") + 1)}
    folders = {name for path in tree for name in path.split("/")[:-1]}
    comment = re.compile(r'(/\*|^\s*\* |(^|\s)(//|#|--) |""").*')
    named = re.compile(r"(?<![\w/.$}*<>-])(?:[\w-]+/)*[\w-]+"
                       r"(?:\.(?:[ch]|[ch]pp|md|py|sh|pml|cmake|sql)|/)(?![\w/*{<$-]|\.\w)")
    for path, number, line in lines(tree, QUOTES_MISTAKES, NAMES_RELEASED_TREE):
        if not path.endswith(".md"):
            line = found[0] if (found := comment.search(line)) else ""
        for name in named.findall(line):
            first, _, rest = name.partition("/")
            # A bare name may be a file of the reader or of a library, unless it is a page or a model.
            in_tree = first in folders if rest else name.endswith((".md", ".pml"))
            if in_tree and name.rstrip("/") not in known:
                yield f"{path}:{number}: {name} does not exist"


def is_excerpt(block: str, text: str) -> bool:
    """Whether the text has these whole lines in a row, perhaps all indented further."""
    margins = set(re.findall(r"(?m)^[ \t]*", text))
    return any(f"\n{textwrap.indent(block, margin)}" in f"\n{text}" for margin in margins)


def check_excerpts(tree: Tree) -> Findings:
    """Each block of code in the guide to languages, or in a shop's README, stands in an example that the tests run."""
    shop = re.compile(r"(examples/languages/(?!clients/)\w+/)README\.md")  # ./dev neighbours runs the clients' blocks
    for path, page in tree.items():
        if (found := shop.fullmatch(path)) or path == "docs/guides/LANGUAGES.md":
            folder = found[1] if found else "examples/languages/"
            sources = [text for name, text in tree.items() if name.startswith(folder) and not name.endswith(".md")]
            for block in re.finditer(r"(?ms)^```(\w*)\n(.*?)^```", page):
                if block[1] != "sh" and not any(is_excerpt(block[2], text) for text in sources):
                    number = page.count("\n", 0, block.start()) + 1
                    yield f"{path}:{number}: no file of {folder} has these lines: copy them from the example"


def check_keys(tree: Tree) -> Findings:
    """Tables without a primary key, which hosted servers and Group Replication refuse. Only tests may have them."""
    table = re.compile(r"(?is)CREATE (?:TEMPORARY )?TABLE (?:IF NOT EXISTS )?([\w.`]+)\s*\((.*?)(?=;|CREATE |```|\Z)")
    for path, text in tree.items():
        sql = "" if path.startswith("tests/") else re.sub(r"-- .*|COMMENT '.*?'", "", text)
        for found in table.finditer(sql):
            if "PRIMARY KEY" not in found[2].upper():
                number = sql.count("\n", 0, found.start()) + 1
                yield f"{path}:{number}: the table {found[1]} has no primary key: add one"


def check_tables(tree: Tree) -> Findings:
    """Each table and view that common/schema creates has a heading on the page of tables, which names no other. A table
    also has an owner there."""
    create = re.compile(r"CREATE (?:TABLE|(?:[A-Z]+ )*VIEW) (?:IF NOT EXISTS )?`?([a-z]\w*)`?\s*(?:\(|AS\b)")
    created = {name: path for path, text in tree.items()
               if path.startswith(dirname(TABLES_PAGE) + "/") and path.endswith((".sql", ".c"))
               for name in create.findall(re.sub(r"-- .*", "", text))}
    page = tree.get(TABLES_PAGE, "")
    heading = re.compile(r"(?m)^#+ `(\w+)`$")
    for name in sorted(created.keys() - set(heading.findall(page))):
        yield f"{created[name]}: {TABLES_PAGE} lacks {name}: describe it under the heading `{name}`"
    for name in sorted(created.keys() - table_owners(tree).keys()):
        if re.search(rf"TABLE (IF NOT EXISTS )?`?{name}\b", tree[created[name]]) and name in heading.findall(page):
            yield f"{created[name]}: {TABLES_PAGE} names no owner of {name}: add a row to its first table"
    for path, number, line in lines({TABLES_PAGE: page}):
        named = heading.findall(line) or re.findall(r"`((?:message|outbox|relmq)_\w+)(?:\.\w+)?`", line)
        for name in sorted(set(named) - created.keys()):
            yield f"{path}:{number}: there is no table or view {name}"


def check_times(tree: Tree) -> Findings:
    """SQL in the product's C that converts between a time and microseconds without the shared macros."""
    for path, source in tree.items():
        if path.startswith(SOURCES) and path.endswith((".c", ".h")) and path not in SPELLS_CONVERSIONS:
            # A macro's parameter between two literals would end the text, unless it is in capitals.
            for each in texts(re.sub(r'(?<=" )[a-z_]+(?= ")', lambda name: name[0].upper(), source)):
                for spelled, wanted in CONVERSIONS.items():
                    if re.search(spelled, each.text, re.IGNORECASE):
                        yield f"{path}:{each.line}: a conversion of time is spelled out: write {wanted}"


def check_shipped(tree: Tree) -> Findings:
    """A message that names a script or a page by its path in the source, which an installation does not have."""
    for path, source in tree.items():
        if path.startswith(SOURCES) and path.endswith((".c", ".h")) and not path.startswith("common/program/manual/"):
            for each in texts(re.sub(r'(relmq__shipped\(\s*|#embed )"[^"]*"', r"\1", source)):
                if named := re.search(r"[\w/.-]*\w\.(sh|md)\b", each.text):
                    yield f"{path}:{each.line}: a message names {named[0]}: write relmq__shipped()"


def check_cuts(tree: Tree) -> Findings:
    """A sentence in the product's C that can lose its end or the end of a name, without a sign of that."""
    for path, source in tree.items():
        if not path.startswith(SOURCES) or not path.endswith((".c", ".h")):
            continue
        for each in texts(source):
            if not re.search(r"[a-z]{2,} [a-z]{2,} [a-z]{2,}", each.text):
                continue
            if cut := re.search(r"%\.\d+s", each.text):
                yield f"{path}:{each.line}: {cut[0]} cuts a name in a sentence: write %s"
            elif each.function == "snprintf" and "%s" in each.text:
                yield f"{path}:{each.line}: snprintf() cuts off the end of a sentence: write relmq__fit_text()"
            elif each.function.startswith("relmq__fail") and len(each.text) > ERROR_WORDS_BYTES:
                yield f"{path}:{each.line}: the sentence leaves no room for its values in a relmq_error: shorten it"


CHECKS: dict[str, Callable[[Tree], Findings]] = {
    "words": check_words, "headings": check_headings, "width": check_width, "keys": check_keys,
    "includes": check_includes, "links": check_links, "paths": check_paths, "excerpts": check_excerpts,
    "released": check_released, "tables": check_tables, "owners": check_owners, "quoting": check_quoting,
    "names": check_names, "times": check_times, "shipped": check_shipped, "cuts": check_cuts,
}


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("checks", nargs="*", metavar="CHECK", help=f"{', '.join(CHECKS)} (default: all)")
    parser.add_argument("--root", type=Path, default=Path(__file__).resolve().parents[2], help="the tree to check")
    options = parser.parse_args()
    if unknown := set(options.checks) - set(CHECKS):
        parser.error(f"no check '{min(unknown)}'; there are: {', '.join(CHECKS)}")
    tree = read_tree(options.root)
    if not tree:
        parser.error(f"no files in {options.root}")
    findings = [finding for name in options.checks or CHECKS for finding in CHECKS[name](tree)]
    for finding in findings:
        print(finding)
    return 1 if findings else 0


if __name__ == "__main__":
    sys.exit(main())
