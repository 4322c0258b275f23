"""The SQL about relmq's tables that the manual, the examples and the commands of `relmq status` give to users."""

import re
from collections.abc import Iterator

from .manual import ROOT

TABLES = re.findall(r"^### `(\w+)`$", (ROOT / "common/schema/TABLES.md").read_text("utf-8"), re.M)
USE = re.compile(rf"\b(?:INTO|FROM|JOIN|UPDATE|TABLES?|TRUNCATE)\s+(?:/\*.*?\*/\s*)?"
                 rf"`?(?:\w+`?\.`?)?(?:{'|'.join(TABLES)})\b")
BLOCK = re.compile(r"^ *```sql\n(.*?)^ *```", re.M | re.S)
INLINE = re.compile(r"`((?:SELECT [^`\n]+ FROM|DELETE FROM|UPDATE \w+ SET) [^`\n]+)`")
LOCKING = re.compile(r"\b(?:DELETE|UPDATE|INSERT|REPLACE|ALTER|DROP|TRUNCATE|LOCK|FOR SHARE|SET @)")
SUFFIXES = {".md", ".sql", ".json", ".in", ".py", ".sh", ".c", ".go", ".java", ".php", ".ts"}


def sources() -> Iterator[tuple[str, str]]:
    """The path from the top of the tree, and the text. Of the rules of status, only the commands for `mysql`."""
    for path in [ROOT / "README.md", *sorted((ROOT / "docs").rglob("*")), *sorted((ROOT / "examples").rglob("*"))]:
        if path.suffix in SUFFIXES and "node_modules" not in path.parts:
            yield str(path.relative_to(ROOT)), path.read_text("utf-8")
    for path in sorted((ROOT / "admin/health").rglob("*.[ch]")):
        commands = re.findall(r"mysql -e '(.*?)'", path.read_text("utf-8"))
        yield str(path.relative_to(ROOT)), "".join(f"```sql\n{sql}\n```\n" for sql in commands if "@" not in sql)


def blocks() -> Iterator[tuple[str, list[str]]]:
    """For each block of SQL, its path and those of its statements that use one of relmq's tables. A whole statement
    between backticks counts as a block. Creating a view touches no row, so it is left out."""
    for path, text in sources():
        for block in BLOCK.findall(text) + INLINE.findall(text):
            statements = [each.strip() for each in re.split(r";[ \t]*(?:--.*)?\n", block)
                          if USE.search(each) and not each.startswith("CREATE VIEW")]
            if statements:
                yield path, statements


def others(text: str) -> Iterator[str]:
    """The statements outside blocks of SQL, as in a program. Each is cut out roughly, from its verb to
    the next `;`, empty line or other verb, and loses its quotes."""
    text = re.sub(r"[\"`\\]", " ", INLINE.sub(";", BLOCK.sub(";", text)))
    for part in re.split(r";|\n\s*\n|(?=\b(?:INSERT|REPLACE|DELETE|SET @))|(?<!KEY )(?<!FOR )(?=\bUPDATE\b)", text):
        if USE.search(part):
            yield " ".join(part.split())


def only_reads(statement: str) -> bool:
    return not LOCKING.search(statement)


def only_adds_messages(statement: str) -> bool:
    """An INSERT into the outbox that uses no other table of relmq."""
    return (bool(re.match(r"INSERT INTO (\w+\.)?message_outbox\b", statement)) and len(USE.findall(statement)) == 1
            and "ON DUPLICATE" not in statement)
