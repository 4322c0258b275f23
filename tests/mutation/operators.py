"""Finds the one-line mutations of a C file. It reads text, and relies on the layout that clang-format gives."""

import hashlib
import re
from collections import Counter
from collections.abc import Callable, Iterator
from dataclasses import dataclass

# Calls that only log, count, word an error, or get and free memory.
UNIMPORTANT_CALL = (r"\b(?:LOG_\w+|RELMQ_FAIL_\w+|assert|abort|free|[mc]alloc|\w+_free(?:_\w+)?|\w+_trim|\w+_log"
                    r"|log_\w+|relmq_delivery_reason|relmq__(?:fail|tally|histogram|span|outage_over|loop"
                    r"|ended_name|row_end_span)(?:_\w+)?)\(")
UNIMPORTANT_STATEMENT = re.compile(
    rf"(?:^|[)}}]\s|\belse\s)\s*(?:\(void\) )?{UNIMPORTANT_CALL}|\bstats(?:\.|->)|_nomem\(|\bsnprintf\(\s*\S*reason"
    r"|\b(?:sql|singles|rows|line)(?:\.|->)failed\b|^\s*\*err = ")
COMMENT_OR_TEXT = re.compile(r'''/\*.*?\*/|"(?:\\.|[^"\\])*"|'(?:\\.|[^'\\])*\'''', re.S)
DEFINITION = re.compile(r"^#define (\w+)((?:.*\\\n)*.*)|^\w[^;{}(\n]*?(\w+)\([^;{}]*\)\n\{(\n(?:.*\n)*?)\}", re.M)

OTHER_CONSTANT = {
    "true": "false", "false": "true", "RELMQ_RETRY": "RELMQ_DONE",
    "RELMQ__CONFIRMED": "RELMQ__UNKNOWN", "RELMQ__UNKNOWN": "RELMQ__CONFIRMED", "RELMQ__REFUSED": "RELMQ__CONFIRMED",
    "RELMQ__DROP": "RELMQ__KEEP", "RELMQ__KEEP": "RELMQ__DROP", "RELMQ__ENOUGH": "RELMQ__DROP",
    "RELMQ__CLAIM_OURS": "RELMQ__CLAIM_OTHERS", "RELMQ__CLAIM_OTHERS": "RELMQ__CLAIM_OURS",
    "RELMQ__CLAIM_DONE": "RELMQ__CLAIM_OURS", "RELMQ__INBOX_DONE": "RELMQ__INBOX_PROCESSING",
    "RELMQ__INBOX_PROCESSING": "RELMQ__INBOX_DONE", "RELMQ__INBOX_EXTERNAL": "RELMQ__INBOX_DONE",
    **{f"RELMQ__DELIVERY_{state}": "RELMQ__DELIVERY_DROPPED"  # no ack where one is due
       for state in ("COMMITTED", "DUPLICATE", "DEFERRED", "FORWARDED", "ROUTED", "ANSWERED", "DEAD_LETTERED")},
    **{f"RELMQ__DELIVERY_{state}": "RELMQ__DELIVERY_DUPLICATE"  # an ack where none is due
       for state in ("QUEUED", "CLAIMED", "FOR_PARTITION", "DROPPED", "RETRY", "REJECT", "REQUEUED")},
}
OTHER_COMPARISON = {"==": "!=", "!=": "==", "<": "<=", "<=": "<", ">": ">=", ">=": ">"}

Edit = tuple[int, int, str]  # replaces the characters from start to end


@dataclass(frozen=True)
class Mutation:
    id: str  # stays the same while the function keeps this line of code
    file: str
    function: str  # or a macro
    operator: str
    line: int
    before: str
    after: str
    edit: Edit

    def apply(self, source: str) -> str:
        start, end, text = self.edit
        return source[:start] + text + source[end:]


def blank(text: str) -> str:
    return re.sub(r"[^\n]", " ", text)


def closing(code: str, opening: int) -> int:
    """The position of the parenthesis that closes the one at `opening`."""
    depth = 0
    for at in range(opening, len(code)):
        depth += {"(": 1, ")": -1}.get(code[at], 0)
        if depth == 0:
            return at
    return len(code)


# An operator gets a statement twice, with equal positions: `code` has blanks for string literals, and `text` has them.


def negate(code: str, text: str) -> Iterator[Edit]:
    for m in re.finditer(r"\bif \(", code):
        end = closing(code, m.end() - 1)
        yield m.end(), end, f"!({text[m.end():end]})"


def logic(code: str, text: str) -> Iterator[Edit]:
    for m in re.finditer(r"&&|\|\|", code):
        yield m.start(), m.end(), "||" if m[0] == "&&" else "&&"


def compare(code: str, text: str) -> Iterator[Edit]:
    """Leaves out an index that overruns its array, and a time that is off by a millisecond."""
    for m in re.finditer(r"(\S+) ([=!]=|[<>]=?) (?=(\S+))", code):
        in_loop_head = re.search(r"\bfor \([^\n]*$", code[:m.start(2)])
        if m[2] in ("==", "!=") or not (in_loop_head or (re.search(r"(?i)_ms\b", m[0] + m[3]) and m[3][0] != "0")):
            yield m.start(2), m.end(2), OTHER_COMPARISON[m[2]]


def drop(code: str, text: str) -> Iterator[Edit]:
    """Drops a call, or an assignment to a member. Leaves out the values in SQL: any test notices a syntax error."""
    m = re.search(r"^\t+((?:\(void\) !?|code = )?[\w>-]+\(.*\)|\w\S*(?:->|\.)\S+(?: [-+]?= .*|\+\+|--));\Z", code, re.M)
    if m and m[1].count("(") == m[1].count(")") and not re.match(r"relmq__(list|sql)_", m[1]):
        yield m.start(1), m.end(1), "(void) 0"


def constant(code: str, text: str) -> Iterator[Edit]:
    for m in re.finditer(r"(?<![=!]= )(?<!case )\b\w+", code):
        if m[0] in OTHER_CONSTANT:
            yield m.start(), m.end(), OTHER_CONSTANT[m[0]]
    for m in re.finditer(r"\breturn (code);", code):
        yield m.start(1), m.end(1), "RELMQ_OK"


def sql(code: str, text: str) -> Iterator[Edit]:
    """Drops a condition or a lock. `NOT NULL <=>` holds for any value, which a later call may still append."""
    for m in re.finditer(r"\b(?:WHERE|AND|ON) \(?([\w.]+(?:\([\w.]+\))? (?:[<>=]+|IS (?:NOT )?NULL))", text):
        yield m.start(1), m.end(1), "TRUE" if m[1].endswith("NULL") else "NOT NULL <=>"
    for m in re.finditer(r" FOR UPDATE(?: SKIP LOCKED| NOWAIT)?| LOCK IN SHARE MODE", text):
        yield m.start(), m.end(), ""


OPERATORS: list[Callable[[str, str], Iterator[Edit]]] = [negate, logic, compare, drop, constant, sql]


def split(source: str) -> tuple[str, str]:
    """The source with blanks for comments and literals, and with blanks for comments only."""
    return (COMMENT_OR_TEXT.sub(lambda m: blank(m[0]), source),
            COMMENT_OR_TEXT.sub(lambda m: blank(m[0]) if m[0][0] == "/" else m[0], source))


def definitions(source: str) -> dict[str, tuple[int, int]]:
    """Where the body of each function and macro starts and ends."""
    return {m[1] or m[3]: m.span(2 if m[1] else 4) for m in DEFINITION.finditer(split(source)[0])}


def statements(code: str, start: int, end: int) -> Iterator[tuple[int, int]]:
    """An `if` or a loop without braces is one statement with its body."""
    for m in re.compile(r"[;{](?= *\n)|\Z").finditer(code, start, end):
        yield start, m.end()
        start = m.end()


def edits(code: str, text: str) -> Iterator[tuple[str, Edit]]:
    if UNIMPORTANT_STATEMENT.search(code):
        return
    arguments = [(m.end(), closing(code, m.end() - 1)) for m in re.finditer(UNIMPORTANT_CALL, code)]
    for operator in OPERATORS:
        for start, end, new in operator(code, text):
            if "\n" not in text[start:end] and not any(first <= start < last for first, last in arguments):
                yield operator.__name__, (start, end, new)


def mutations(file: str, source: str) -> Iterator[Mutation]:
    code, text = split(source)
    seen: Counter[str] = Counter()
    for function, body in definitions(source).items():
        for first, last in statements(code, *body):
            for operator, (start, end, new) in edits(code[first:last], text[first:last]):
                start, end = first + start, first + end
                left, right = text[text.rfind("\n", 0, start) + 1:start], text[end:text.index("\n", end)]
                before, after = (" ".join((left + middle + right).split()) for middle in (text[start:end], new))
                name = "\n".join((file, function, before, after))
                seen[name] += 1
                digest = hashlib.sha256(f"{name}\n{seen[name]}".encode()).hexdigest()[:8]
                yield Mutation(digest, file, function, operator, text.count("\n", 0, start) + 1, before, after,
                               (start, end, new))
