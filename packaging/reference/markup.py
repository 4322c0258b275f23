"""Turns the paragraphs of Doxygen's XML into text. A subclass says how its format writes each element."""

from __future__ import annotations

import re
import textwrap
from abc import ABC, abstractmethod
from collections import defaultdict
from itertools import groupby
from xml.etree.ElementTree import Element

from headers import Entry, plain

TITLES = {"param": "Parameters", "templateparam": "Parameters", "return": "Return value", "retval": "Return value",
          "exception": "Exceptions"}
ORDER = "Description", "Parameters", "Return value", "Exceptions", "Notes"
SIGNS = {"ndash": "--", "mdash": "---", "sp": " ", "linebreak": " ", "lsquo": "`", "rsquo": "'"}
BLOCKS = "verbatim", "programlisting", "itemizedlist", "orderedlist", "parameterlist", "simplesect"


def characters(node: Element) -> str:
    return SIGNS.get(node.tag, node.text or "") + "".join(characters(child) + (child.tail or "") for child in node)


def summary(entry: Entry) -> str:
    """The first sentence, without its full stop."""
    return re.split(r"\.(?: |$)", " ".join("".join(map(characters, entry.text[:1])).split()))[0]


def is_constant(entry: Entry) -> bool:
    return entry.kind in ("define", "enumvalue")


class Markup(ABC):
    @abstractmethod
    def words(self, text: str) -> str:
        """Escapes plain text, and marks the names of the API in it."""

    @abstractmethod
    def literal(self, text: str) -> str: ...

    @abstractmethod
    def paragraph(self, marked: str) -> str: ...

    @abstractmethod
    def label(self, text: str) -> str: ...

    @abstractmethod
    def code(self, text: str) -> str: ...

    @abstractmethod
    def bullets(self, items: list[str]) -> str: ...

    @abstractmethod
    def term(self, text: str, meaning: str) -> str: ...

    def block(self, node: Element) -> str:
        if node.tag == "parameterlist":
            return "".join(self.term(", ".join(plain(name) + " (output)" * (name.get("direction") == "out")
                                               for name in item.iter("parametername")),
                                     self.text(item.findall("parameterdescription/para"))) for item in node)
        if node.tag == "simplesect":
            title, text = plain(node.find("title")), self.text(node.findall("para"))
            return self.term(title.capitalize(), text) if title else text
        if node.tag in ("itemizedlist", "orderedlist"):
            return self.bullets([self.text(list(item)) for item in node])
        return self.code(textwrap.dedent(characters(node)).strip("\n").rstrip())

    def sections(self, paragraphs: list[Element]) -> dict[str, str]:
        """The text under each title of ORDER. In the XML, lists and code lie within a paragraph."""
        found: dict[str, str] = defaultdict(str)

        def end(line: str) -> None:
            if line.strip():
                found["Description"] += self.paragraph(" ".join(line.split()))

        for para in paragraphs:
            line = self.words(para.text or "")
            for node in para:
                if node.tag in BLOCKS:
                    end(line)
                    kind, line = node.get("kind", "par"), ""
                    found["Description" if kind == "par" else TITLES.get(kind, "Notes")] += self.block(node)
                else:
                    line += (self.literal if node.tag == "computeroutput" else self.words)(characters(node))
                line += self.words(node.tail or "")
            end(line)
        return {title: found[title] for title in ORDER if title in found}

    def text(self, paragraphs: list[Element]) -> str:
        return "".join(text if title == "Description" else self.label(title) + text
                       for title, text in self.sections(paragraphs).items())

    def members(self, entries: list[Entry]) -> str:
        out = ""
        for group, members in groupby(entries, lambda each: each.group):
            out += self.label(group.name) + self.text(group.text) if group else ""
            for _, sharing in groupby(members, lambda each: each.text):
                out += self.member(*sharing)
        return out

    def member(self, entry: Entry, *with_its_text: Entry) -> str:
        declarations = "; ".join(each.declaration for each in (entry, *with_its_text))
        return self.term(declarations, self.text(entry.text) + self.members(entry.members))
