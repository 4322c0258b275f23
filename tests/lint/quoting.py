"""Finds text that C code pastes into SQL between quotes, where a quote or a backslash in it would break the literal.

A bare %s is not judged: it stands for a piece of SQL. The comment /* not SQL */ excuses a line.
"""

import re
from collections.abc import Iterator
from typing import NamedTuple

SOURCES = ("admin/", "common/", "consumer/", "dlx/", "publisher/")
EXEMPT = ("admin/show/page/", "common/db/literal.", "common/db/list.")  # HTML; the code that writes the quotes

QUOTING = re.compile(r"relmq__(sql_addf|db_(runf|askf|number|in_pages)|adopt_(run|ask|number|value))")
NOT_QUOTING = re.compile(r"\w*printf|relmq__buf_add[sf]|relmq__(multi_query_say|list_\w+)")
FOR_PEOPLE = re.compile(r"f?printf|LOG_\w+|SAY|\w*(fail|refuse|misuse|say|evaluation_yes)\w*")
KEYWORD = re.compile(r"\b(SELECT|INSERT|UPDATE|DELETE|FROM|WHERE|VALUES|JOIN|SET|AND|LIKE|CONCAT|IN|USE|DROP|SHOW)\b")
QUOTED_ARGUMENT = re.compile(r"%(\.\*)?s:(text|bytes|name)")
ARGUMENT = re.compile(r"%[-\d.*]*[sc]")
NOT_SQL = "/* not SQL */"

TOKEN = re.compile(r"""(?s)/\*.*?\*/|//[^\n]*|\\\n|"(?:\\.|[^"\\])*"|'(?:\\.|[^'\\])*'|\n#|\w+|\S""")


class Text(NamedTuple):
    """String literals that the compiler joins. A macro between them stands as its name."""
    line: int
    text: str
    function: str  # of the innermost call, or ""
    target: str  # that call's first argument


def texts(source: str) -> Iterator[Text]:
    source = re.sub(r"(?m)^(#define (?:.*\\\n)*.*)", r"\1;", source)
    calls: list[tuple[str, int]] = []  # each open bracket: the name before it, and its place
    joined, start, depth, before = None, 0, 0, ""
    for found in TOKEN.finditer(source):
        token = found[0]
        if token.startswith(("/*", "//", "\\\n")):
            continue
        in_macro = joined is not None and (len(calls) > depth or token == "(" and before.isupper())
        if token[0] == '"' and joined is None:
            joined, start, depth = token[1:-1], found.start(), len(calls)
            joined = f"{before} {joined}" if before.isupper() else joined
        elif joined is not None and not in_macro:
            if token[0] == '"' or token[0].isupper():
                joined += token[1:-1] if token[0] == '"' else f" {token} "
            else:
                function, at = next((call for call in reversed(calls) if call[0]), ("", start))
                yield Text(source.count("\n", 0, start) + 1, joined, function, source[at:start].split(",")[0])
                joined = None
        if token == "(":
            calls.append((before if before.isidentifier() else "", found.end()))
        elif token == ")" and calls:
            calls.pop()
        before = token


def is_sql(each: Text) -> bool:
    """By the call that takes the text, or else by the text's words."""
    if QUOTING.fullmatch(each.function) or NOT_QUOTING.fullmatch(each.function) and re.search(r"sql\b", each.target):
        return True
    if FOR_PEOPLE.fullmatch(each.function) or each.text.startswith("mysql "):  # a message, or a command for a shell
        return False
    return bool(KEYWORD.search(each.text) or re.search(r"'%[.*]*s'|^[.(,]?`%[.*]*s`[.),]?$", each.text))


def pastes(text: str) -> bool:
    """Whether an argument stands between quotes, or a quote stays open for what is appended next."""
    return any(ARGUMENT.search(inside) or not end
               for _, inside, end in re.findall(r"(['`])(.*?)(\1|$)", text.replace("%%", "")))


def check_quoting(tree: dict[str, str]) -> Iterator[str]:
    files = {path: source for path, source in tree.items()
             if path.startswith(SOURCES) and path.endswith((".c", ".h")) and not path.startswith(EXEMPT)}
    macros = {name for source in files.values() for name, body in re.findall(r"#define (\w+)((?:.*\\\n)*.*)", source)
              if QUOTED_ARGUMENT.search(body)}
    for path, source in files.items():
        lines = source.split("\n")
        for each in texts(source):
            if NOT_QUOTING.fullmatch(each.function) and (
                    QUOTED_ARGUMENT.search(each.text) or macros & set(each.text.split())):
                yield f"{path}:{each.line}: {each.function}() does not quote: use relmq__sql_addf()"
            elif is_sql(each) and pastes(each.text) and NOT_SQL not in lines[each.line - 1]:
                yield f"{path}:{each.line}: text is pasted between quotes: write %s:text, %s:bytes or %s:name"
