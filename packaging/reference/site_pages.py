"""A page of the site for each header, and an index. Headings are Markdown, so that MkDocs lists them; the rest is HTML,
so that no sign in a comment is taken for markup."""

import html
import re
from itertools import groupby

from headers import Entry, wrapped
from markup import Markup, is_constant, summary

CONSTANTS = "Constants and macros"
NAME = re.compile(r"\b(?:(?:relmq|RELMQ)(?:_|::)\w+|(?:relmq/)?\w+\.h(?:pp)?\b|docs/([\w/]+)\.md)")
INTRODUCTION = """# API reference

These pages are made from the headers. [The C library](../C_LIBRARY.md) explains how to link and use the library.
The package `librelmq-dev` has the same text as man pages: begin with `man librelmq`, or name a function or a type.

"""


def anchor(heading: str) -> str:
    return re.sub(r"[^\w -]", "", heading.lower()).replace(" ", "-")


class Html(Markup):
    def __init__(self, headers: list[Entry]) -> None:
        self.links = {}
        for header in headers:
            page = self.links[header.name] = self.links[f"relmq/{header.name}"] = f"{header.name}.html"
            for entry in header.members:
                for each in entry, *filter(is_constant, entry.members):
                    self.links[each.name] = f"{page}#{anchor(CONSTANTS if is_constant(entry) else entry.name)}"

    def link(self, name: re.Match[str]) -> str:
        target = f"../{name[1]}.html" if name[1] else self.links.get(name[0])
        return f'<a href="{target}">{name[0]}</a>' if target else name[0]

    def words(self, text: str) -> str:
        return NAME.sub(self.link, html.escape(text, quote=False))

    def literal(self, text: str) -> str:
        return f"<code>{self.words(text)}</code>"

    def paragraph(self, marked: str) -> str:
        return f"<p>{marked}</p>\n\n"

    def label(self, text: str) -> str:
        return self.paragraph(f"<b>{self.words(text)}</b>")

    def code(self, text: str) -> str:
        return f"```cpp\n{text}\n```\n\n"

    def bullets(self, items: list[str]) -> str:
        return "<ul>" + "".join(f"<li>{item}</li>" for item in items) + "</ul>\n\n"

    def term(self, text: str, meaning: str) -> str:
        return f"<dl><dt>{self.words(text)}</dt> <dd>\n{meaning}</dd></dl>\n\n"

    def of_header(self, header: Entry) -> str:
        out = f"# relmq/{header.name}\n\n{self.text(header.text)}"
        for group, entries in groupby((each for each in header.members if not is_constant(each)), lambda e: e.group):
            out += f"## {group.name}\n\n{self.text(group.text)}" if group else ""
            for each in entries:
                out += f"{'###' if group else '##'} {each.name}\n\n"
                out += f"<pre>{self.literal(wrapped(each.declaration))}</pre>\n\n"
                out += self.text(each.text) + self.members(each.members)
        constants = "".join(map(self.member, filter(is_constant, header.members)))
        return f"{out}## {CONSTANTS}\n\n{constants}" if constants else out

    def index(self, header: Entry) -> str:
        names = ", ".join(dict.fromkeys(each.name for each in header.members if not is_constant(each)))
        return self.term(f"relmq/{header.name}",
                         self.paragraph(self.words(f"{summary(header)}.")) + self.paragraph(self.words(names)))


def pages(headers: list[Entry]) -> dict[str, str]:
    """The text of each page, by its name without ".md"."""
    markup = Html(headers)
    return {"index": INTRODUCTION + "".join(map(markup.index, headers)),
            **{header.name: markup.of_header(header) for header in headers}}
