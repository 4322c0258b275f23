#!/usr/bin/python3
"""Writes the list of tables in docs/reference/DATABASE.md from tables.sql, and keeps the text above that list."""

import argparse
import re
import sys
import textwrap
from collections.abc import Iterator
from pathlib import Path

SQL = Path(__file__).resolve().with_name("tables.sql")
PAGE = SQL.parents[2] / "docs/reference/DATABASE.md"
MARKER = "<!-- common/schema/tables_page.py writes the rest of this page from tables.sql. -->\n"
LABELS = ("Written by", "Size", "Deleted")
WIDTH = 120

# A line that begins a group of tables, or a statement that creates a table or a view, with the comment above it.
PART = re.compile(r"^-- --- (?P<group>.*?) -+$"
                  r"|(?P<comment>(?:^-- .*\n)*)^CREATE (?:TABLE IF NOT EXISTS (?P<table>\w+) \(\n(?P<body>(?s:.*?))^\)"
                  r"|[A-Z ]+ VIEW (?P<view>\w+))", re.M)
COLUMN = re.compile(r"(?P<name>\w+) (?P<type>[A-Z]+(?:\(\d+\))?(?: UNSIGNED)?)(?P<rest>.*)")
KEY = re.compile(r"(?P<kind>PRIMARY |UNIQUE |)KEY (?:`?(?P<name>\w+)`? )?(?P<columns>\(.*\))")


class Mistake(Exception):
    """tables.sql has something that the page cannot show."""


def paragraph(text: str, bullet: str = "") -> str:
    """Wrapped text, in which no line ends between two backticks."""
    glued = re.sub(r"`[^`]*`", lambda code: code[0].replace(" ", "\0"), text)
    wrapped = textwrap.fill(glued, WIDTH, initial_indent=bullet, subsequent_indent=" " * len(bullet),
                            break_long_words=False, break_on_hyphens=False)
    return wrapped.replace("\0", " ") + "\n"


def text_of(comment: str) -> str:
    return " ".join(line.removeprefix("-- ") for line in comment.splitlines())


def elements(body: str) -> list[str]:
    """The columns, keys and constraints of a table, each on one line. In tables.sql each begins after one tab."""
    code = re.sub(r"(?m)^\t+--.*\n", "", body)
    return [" ".join(element.split()).removesuffix(",") for element in re.split(r"(?m)^\t(?=\S)", code)[1:]]


def default_of(definition: str) -> str:
    if "AUTO_INCREMENT" in definition:
        return "AUTO_INCREMENT"
    if "GENERATED ALWAYS" in definition:
        return "a stored generated column"
    if "DEFAULT (" in definition:
        return "an expression"

    found = re.search(r"DEFAULT ('[^']*'|\S+(?: ON UPDATE \S+)?)", definition)
    return f"`{found[1]}`" if found and found[1] != "NULL" else ""


def column_row(table: str, element: str) -> str:
    column = COLUMN.fullmatch(element)
    if not column:
        raise Mistake(f"{table} has a line that is no column, key or constraint: {element}")

    definition = re.sub(r" COMMENT '.*'", "", column["rest"])
    kind = column["type"]
    if "NOT NULL" in definition:
        kind += " NOT NULL"
    if "INVISIBLE" in definition:
        kind += " INVISIBLE"
    return f"| `{column['name']}` | {kind} | {default_of(definition)} |\n"


def key_text(key: re.Match[str]) -> str:
    if key["kind"] == "PRIMARY ":
        return f"primary `{key['columns']}`"
    return f"{key['kind'].lower()}`{key['name']} {key['columns']}`"


def table_section(table: str, comment: str, body: str) -> str:
    purpose, *labelled = re.split(f" ({'|'.join(LABELS)}): ", text_of(comment))
    facts = list(zip(labelled[::2], labelled[1::2]))
    if tuple(label for label, _ in facts) != LABELS:
        raise Mistake(f"the comment above {table} needs a purpose, and then the parts {', '.join(LABELS)}")

    keys, rows = [], []
    for element in elements(body):
        if key := KEY.fullmatch(element):
            keys.append(key_text(key))
        elif not element.startswith("CONSTRAINT "):
            rows.append(column_row(table, element))
    facts.append(("Keys", ", ".join(keys)))

    bullets = "".join(paragraph(f"**{label}:** {text}", "- ") for label, text in facts)
    columns = "| Column | Type | Default |\n|---|---|---|\n" + "".join(rows)
    return f"### `{table}`\n\n{paragraph(purpose)}\n{bullets}\n{columns}"


def sections(sql: str) -> Iterator[str]:
    for part in PART.finditer(sql):
        if part["group"]:
            yield f"## {part['group']}\n"
        elif part["view"]:
            yield f"### `{part['view']}`\n\n{paragraph(text_of(part['comment']))}"
        else:
            yield table_section(part["table"], part["comment"], part["body"])


def updated(page: str, sql: str) -> str:
    """The page with a new list of tables below its marker."""
    introduction, marker, _ = page.partition(MARKER)
    if not marker:
        raise Mistake(f"{PAGE.name} lacks the line {MARKER.strip()}")
    return "\n".join([introduction + marker, *sections(sql)])


def main() -> None:
    argparse.ArgumentParser(description=__doc__).parse_args()
    try:
        PAGE.write_text(updated(PAGE.read_text("utf-8"), SQL.read_text("utf-8")), "utf-8")
    except Mistake as mistake:
        sys.exit(f"tables_page.py: {mistake}")


if __name__ == "__main__":
    main()
