"""Finds C code that writes one of relmq's tables, although the page of tables does not name it as an owner."""

import re
from collections.abc import Iterator
from itertools import groupby

SOURCES = ("admin/", "common/", "consumer/", "dlx/", "publisher/")
TABLES_PAGE = "common/schema/TABLES.md"
# A word such as UPDATE in these files begins no write of relmq's tables: they read other people's SQL, speak HTTP, or
# mark the rows of an adopted table.
WRITES_NOTHING = ("common/sql/", "common/schema/ddl.c", "common/schema/fit.c", "consumer/handlers/sql/", "common/http/",
                  "admin/adopt/sent.c", "common/needs/")
KNOWS_NO_TABLE = "common/db/"  # writes the table that its caller names
# Files that only print a statement, and its table.
PRINTS = {"admin/trace/timeline/": "message_parked", "admin/adopt/print.c": "message_outbox"}

C_TOKEN = re.compile(r"""(?s)/\*.*?\*/|//[^\n]*|"(?:\\.|[^"\\])*"|'(?:\\.|[^'\\])*'|\w+|[^\s\\]""")
C_MACRO = re.compile(r"(?m)^#\s*define (\w+)(?:\(([^)]*)\))?((?:.*\\\n)*.*)")
Token = tuple[int, str]  # offset, text
Macros = dict[str, tuple[list[str], list[Token]]]  # name -> parameters, body


def c_tokens(text: str) -> list[Token]:
    return [(found.start(), found[0]) for found in C_TOKEN.finditer(text) if found[0][:2] not in ("/*", "//")]


def c_macros(text: str) -> Macros:
    return {name: (re.findall(r"\w+", names), c_tokens(body)) for name, names, body in C_MACRO.findall(text)}


def take_arguments(rest: list[Token]) -> list[list[str]]:
    """Takes a macro's arguments, if any follow, from the end of `rest`, which holds the tokens backwards."""
    arguments: list[list[str]] = []
    depth = 0
    while rest and (depth > 0 or not arguments and rest[-1][1] == "("):
        token = rest.pop()[1]
        depth += (token == "(") - (token == ")")
        if depth == 1 and token in "(,":
            arguments.append([])
        elif depth > 0:
            arguments[-1].append(token)
    return arguments


def expand(tokens: list[Token], macros: Macros, active: tuple[str, ...] = ()) -> Iterator[Token]:
    rest = tokens[::-1]
    while rest:
        at, token = rest.pop()
        if token not in macros or token in active:
            yield at, token
            continue
        names, body = macros[token]
        values = dict(zip(names, take_arguments(rest) if names else []))
        yield from expand([(at, part) for _, word in body for part in values.get(word, [word])], macros,
                          (*active, token))


def c_strings(text: str, macros: Macros) -> Iterator[tuple[int, str]]:
    """Each string of a C file, with its line. Macros are expanded, neighbours are joined, and %s becomes %."""
    code = C_MACRO.sub(lambda found: "\n" * found[0].count("\n"), text)
    for is_string, group in groupby(expand(c_tokens(code), macros | c_macros(text)), lambda token: token[1][0] == '"'):
        if is_string:
            parts = list(group)
            joined = "".join(part[1:-1] for _, part in parts).replace("\\n", " ").replace("`", "")
            yield code.count("\n", 0, parts[0][0]) + 1, re.sub(r"%[.*]*s(:name)?", "%", joined)


# A verb after a word in small letters is part of a sentence.
VERB = (r"(?<![a-z,:] )\b(?:(?:INSERT|REPLACE)(?: IGNORE)?(?: INTO)?|UPDATE(?: IGNORE)?|DELETE(?:(?: \w+)? FROM)?"
        r"|TRUNCATE(?: TABLE)?)")
NAMED_WRITE = re.compile(rf"(?=({VERB}|^(?i:{VERB})) +(?:[\w%]+\.)?(\w+)(.*))")
UNNAMED_WRITE = re.compile(rf"(?<!KEY )(?<!FOR )(?<!ON ){VERB}(?: *$| \(SELECT| %(?!\.\w))|^%? ?INTO %")
JOINED = re.compile(r"(?<!LEFT )JOIN (\w+) ?(\w*)")  # a table and its alias


def named_writes(text: str) -> Iterator[str]:
    for verb, table, rest in NAMED_WRITE.findall(text):
        yield table
        if verb.startswith(("UPDATE", "DELETE")):
            yield from (name for name, _ in JOINED.findall(re.split(" SET | WHERE ", rest)[0]))


def passed_tables(strings: list[tuple[int, str]]) -> dict[str, int]:
    """The names, with a line, that a file may add to a statement: those that are a string of their own, and those that
    it joins. If the file sets or deletes the alias of a joined table, it only reads the others."""
    aliases = {name for _, sql in strings for name in re.findall(r"(?:DELETE|SET|,) (\w+)(?: FROM|\.\w+ = )", sql)}
    joined = [(name, alias, number) for number, sql in strings for name, alias in JOINED.findall(sql)]
    return {name: number for name, _, number in [each for each in joined if each[1] in aliases] or joined} | {
        sql.removeprefix("%."): number for number, sql in strings}


def table_owners(tree: dict[str, str]) -> dict[str, tuple[str, ...]]:
    rows = re.findall(r"(?m)^\| \[`(\w+)`\]\(#\w+\) \|(.*)", tree.get(TABLES_PAGE, ""))
    return {table: tuple(re.findall(r"`(\w+/[\w/.]*)`", row)) for table, row in rows}


def check_owners(tree: dict[str, str]) -> Iterator[str]:
    """Only the owners that the page of tables names write a table. A statement that gets its table later, from a list's
    join or from an argument, counts for each table that its file joins or has as a string of its own."""
    owners = table_owners(tree)
    sources = {path: text for path, text in tree.items()
               if path.startswith(SOURCES) and path.endswith((".c", ".h"))}
    macros = {name: macro for path in sources if path.endswith(".h") for name, macro in c_macros(tree[path]).items()}
    strings = {path: list(c_strings(text, macros)) for path, text in sources.items()}
    unnamed = {path: next((number for number, text in strings[path] if UNNAMED_WRITE.search(text)), 0)
               for path in sources if not path.startswith(WRITES_NOTHING)}
    helpers = {name for path, number in unnamed.items() if number and path.startswith(KNOWS_NO_TABLE)
               for name in re.findall(r"(?m)^\w.*?\b(relmq__\w+)\(", tree[path])}
    idle = {(table, owner) for table in owners for owner in owners[table]}
    for path, text in sources.items():
        written = {table: number for number, sql in strings[path] for table in named_writes(sql) if table in owners}
        passed = {table: number for table, number in passed_tables(strings[path]).items() if table in owners}
        owned = {(table, owner) for table in owners for owner in owners[table] if path.startswith(owner)}
        if unnamed.get(path) or passed and any(f"{name}(" in text for name in helpers):
            written = passed | written
        if unnamed.get(path) and not passed and not owned and not path.startswith((KNOWS_NO_TABLE, *PRINTS)):
            yield f"{path}:{unnamed[path]}: writes a table, but owns none: call the owner that {TABLES_PAGE} names"
        idle -= {(table, owner) for table, owner in owned if table in written or unnamed.get(path)}
        for table, number in written.items():
            printed = any(path.startswith(start) and table == name for start, name in PRINTS.items())
            if not path.startswith(owners[table]) and not printed:
                yield f"{path}:{number}: writes {table}: call its owner, {' or '.join(owners[table])}"
    for table, owner in sorted(idle):
        yield f"{TABLES_PAGE}: {owner} does not write {table}: take it out of the owners"
