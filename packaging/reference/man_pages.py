"""man_pages.py DOXYGEN VERSION FOLDER - writes librelmq(3), and a man page for each header, function and type.

Mistakes in the headers' comments are only printed, so that another version of Doxygen cannot fail a user's build.
"""

from __future__ import annotations

import re
import sys
from pathlib import Path

from headers import Entry, read, wrapped
from markup import Markup, is_constant, summary

ESCAPES = str.maketrans({"\\": r"\e", "-": r"\-", "'": r"\(aq", "`": r"\(ga", "~": r"\(ti", "^": r"\(ha"})
LIBRARY = "librelmq (pkg-config --cflags --libs relmq)"


def page_name(entry: Entry) -> str:
    return f"relmq_{entry.name}" if entry.kind == "file" and not entry.name.startswith("relmq") else entry.name


class Roff(Markup):
    def __init__(self, headers: list[Entry], version: str) -> None:
        self.version = version
        self.pages = {each.name for header in headers for each in header.members if not is_constant(each)}

    def words(self, text: str) -> str:
        return re.sub(r"\b(relmq|RELMQ)(_|::)\w+", r"\\fB\g<0>\\fR", text.translate(ESCAPES))

    def literal(self, text: str) -> str:
        return rf"\fI{text.translate(ESCAPES)}\fR"

    def paragraph(self, marked: str) -> str:
        return f".PP\n\\&{marked}\n"

    def label(self, text: str) -> str:
        return self.paragraph(self.literal(text))

    def code(self, text: str) -> str:
        lines = (line.replace(8 * " ", 4 * " ").translate(ESCAPES) for line in text.split("\n"))
        return ".PP\n.nf\n" + "".join(f"\\&{line}\n" for line in lines) + ".fi\n"

    def bullets(self, items: list[str]) -> str:
        return "".join(item.replace(".PP", r".IP \(bu 2", 1) for item in items)

    def term(self, text: str, meaning: str) -> str:
        return self.paragraph(rf"\fB{text.translate(ESCAPES)}\fR") + ".RS 4\n" + meaning.removeprefix(".PP\n") + ".RE\n"

    def page(self, name: str, purpose: str, sections: dict[str, str], related: list[str]) -> str:
        sections = {"Name": f"{name} - {purpose}\n".translate(ESCAPES), "Library": self.words(f"{LIBRARY}\n"),
                    **sections, "See also": ", ".join(rf"\fB{each}".replace("(", r"\fR(") for each in related) + "\n"}
        body = "".join(f".SH {title.upper()}\n" + text.removeprefix(".PP\n")
                       for title, text in sections.items() if text)
        unhyphenated = ".nr HY 0\n.ds AD l\n.nh\n.ad l"  # newer groff restores HY and AD at each paragraph
        return f'.TH {name} 3 "" "relmq {self.version}" "relmq manual"\n{unhyphenated}\n{body}'

    def index(self, entries: list[Entry]) -> str:
        return "".join(self.term(f"{page_name(each)}(3)", self.paragraph(self.words(summary(each))))
                       for each in entries)

    def of_header(self, header: Entry) -> str:
        named = [each for each in header.members if not is_constant(each)]
        return self.page(page_name(header), summary(header), {
            "Synopsis": self.code(f"#include <relmq/{header.name}>"), **self.sections(header.text),
            "Functions": self.index([each for each in named if each.kind == "function"]),
            "Types": self.index([each for each in named if each.kind != "function"]),
            "Constants and macros": "".join(map(self.member, filter(is_constant, header.members)))}, ["librelmq(3)"])

    def of_name(self, header: Entry, name: str) -> str:
        overloads = [each for each in header.members if each.name == name]
        entry, declarations = overloads[0], "\n".join(wrapped(f"{each.declaration};") for each in overloads)
        sections = {"Synopsis": self.code(f"#include <relmq/{header.name}>\n\n{declarations}"),
                    **self.sections(list(dict.fromkeys(para for each in overloads for para in each.text))),
                    "Values" if entry.kind == "enum" else "Members": self.members(entry.members)}
        if entry.group and entry.group.text:
            sections[entry.group.name] = self.text(entry.group.text)
        elif entry.kind == "function":
            facts = (node for para in header.text for node in para.findall("simplesect[@kind='par']"))
            sections["Rules of this header"] = "".join(map(self.block, facts))
        mentioned = self.pages.intersection(re.findall(r"relmq(?:_|::)\w+", "".join(sections.values()))) - {name}
        related = [f"{each}(3)" for each in (page_name(header), *sorted(mentioned), "librelmq")]
        return self.page(name, summary(entry), sections, related)


def main(doxygen: str, version: str, folder: str) -> None:
    headers, mistakes = read(doxygen)
    sys.stderr.writelines(f"{line}\n" for line in mistakes)
    roff = Roff(headers, version)
    pages = {page_name(header): roff.of_header(header) for header in headers}
    pages |= {each.name: roff.of_name(header, each.name)
              for header in headers for each in header.members if not is_constant(each)}
    pages["librelmq"] = roff.page("librelmq", "Reliable messages between MySQL and RabbitMQ, for C and C++",
                                  {"Headers": roff.index(headers)}, ["relmq(1)", "relmq.json(5)"])
    Path(folder).mkdir(parents=True, exist_ok=True)
    for name, text in pages.items():
        Path(folder, f"{name}.3").write_text(text, "utf-8")


if __name__ == "__main__":
    main(*sys.argv[1:])
