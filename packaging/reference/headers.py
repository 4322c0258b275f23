"""Runs Doxygen, and returns what it has found in the public headers. Knows no output format."""

from __future__ import annotations

import re
import subprocess
import tempfile
import textwrap
from collections.abc import Iterator
from dataclasses import dataclass, field
from pathlib import Path
from xml.etree.ElementTree import Element, parse

HERE = Path(__file__).resolve().parent
ROOT = HERE.parents[1]
COLUMNS = 70  # of a declaration, so that a man page fits into 80


@dataclass
class Entry:
    """A header, a name that it declares, a member of a type, or a group of those (@name)."""

    kind: str  # as Doxygen calls it
    name: str
    text: list[Element]  # the paragraphs
    declaration: str = ""
    file: str = ""
    line: int = 0
    group: Entry | None = None
    members: list[Entry] = field(default_factory=list)


def plain(node: Element | None) -> str:
    return "" if node is None else " ".join("".join(node.itertext()).split())


def declaration(node: Element, name: str) -> str:
    kind, value = node.get("kind", node.tag), plain(node.find("initializer"))
    if kind == "define":
        parameters = ", ".join(map(plain, node.findall("param")))
        is_shown = not value.startswith("{") and name != "RELMQ_CODE_MAP"  # those only repeat their types
        head = f"{name}({parameters})" if parameters else name
        return f"{head} {value}".replace("\\ ", "") if is_shown else head
    if kind == "enumvalue":
        return name if "(" in value else f"{name} {value}"
    if kind in ("struct", "class", "enum"):
        bases = ", ".join(f"{base.get('prot')} {base.text}" for base in node.findall("basecompoundref"))
        text = f"{kind} {name}{' : ' if bases else ''}{bases}"
    elif plain(node.find("definition")).startswith("using "):
        text = f"using {name} = {plain(node.find('type'))}"
    else:
        words = [word for word in ("typedef", "static", "explicit") if word == kind or node.get(word) == "yes"]
        text = " ".join([*words, plain(node.find("type")), name + plain(node.find("argsstring")), value])
    if parameters := ", ".join(" ".join(map(plain, each)) for each in node.findall("templateparamlist/param")):
        text = f"template <{parameters}> {text}"
    text = re.sub(r"(?<=[*&<]) | (?=[> ])|(?<!=) {}$", "", text).replace("(*", " (*")
    return re.sub(" ?= ?(?![(=])", " = ", text)


def wrapped(code: str) -> str:
    """Breaks a declaration only between its parameters."""
    joined = re.sub("(?<!,) ", "\0", code)
    return textwrap.fill(joined, COLUMNS, subsequent_indent="    ", break_long_words=False).replace("\0", " ")


def entry(node: Element, scope: str = "") -> Entry:
    name = node.findtext("compoundname") or scope + node.findtext("name", "")
    text = [para for part in ("brief", "detailed") for para in node.findall(f"{part}description/para")]
    place: dict[str, str] = next((each.attrib for each in node.findall("location")), {})
    return Entry(node.get("kind", node.tag), name, text, declaration(node, name).strip(),
                 Path(place.get("file", "")).name, int(place.get("line", 0)),
                 members=[entry(value) for value in node.findall("enumvalue")])


def members(compound: Element, scope: str = "") -> Iterator[Entry]:
    for section in compound.findall("sectiondef"):
        title = plain(section.find("header"))
        group = Entry("group", title, section.findall("description/para")) if title else None
        for node in section.findall("memberdef[@prot='public']"):
            member = entry(node, scope)
            is_nameless = member.name[:1] in ("@", "")  # an enum that only defines constants
            for each in member.members if is_nameless else [member]:
                each.file, each.line, each.group = member.file, member.line, group
                if each.text or not each.declaration.endswith(("= delete", "= default")):
                    yield each


def in_order(entries: list[Entry]) -> list[Entry]:
    """Sorts as the header does. The names of one line share their text, and so do overloads."""
    entries = sorted(entries, key=lambda each: each.line)
    for before, each in zip(entries, entries[1:]):
        if not each.text and (each.line == before.line or each.name == before.name):
            each.text = before.text
    return entries


def describe_codes(compounds: list[Element]) -> None:
    """A macro's line cannot have a comment, so each value of relmq_code gets its text in RELMQ_CODE_MAP."""
    table = "".join(plain(each.find(".//memberdef[name='RELMQ_CODE_MAP']/initializer")) for each in compounds)
    for name, text in re.findall(r'X\((\w+), \d+, "(.*?)"\)', table):
        for compound in compounds:
            for brief in compound.findall(f".//enumvalue[name='RELMQ_{name}']/briefdescription"):
                brief.append(Element("para"))
                brief[-1].text = text


def undocumented(header: Entry, entries: list[Entry]) -> Iterator[str]:
    for each in entries:
        if not each.text:
            yield f"include/relmq/{header.name}: {each.name} has no text: give it a /** comment */"
        yield from undocumented(header, each.members)


def read(doxygen: str = "doxygen") -> tuple[list[Entry], list[str]]:
    """The headers, and the mistakes in their comments."""
    with tempfile.TemporaryDirectory() as folder:
        settings = (HERE / "Doxyfile").read_text("utf-8") + f'XML_OUTPUT = "{folder}"\n'
        run = subprocess.run([doxygen, "-"], input=settings, cwd=ROOT, text=True, stderr=subprocess.PIPE)
        if run.returncode != 0:
            raise SystemExit(f"{doxygen} has failed: {run.stderr}")
        compounds = [node for path in sorted(Path(folder).glob("*.xml")) for node in parse(path).findall("compounddef")]
    describe_codes(compounds)
    headers: list[Entry] = []
    names: list[Entry] = []
    for node in compounds:
        compound = entry(node)
        if compound.kind == "file":
            headers.append(compound)
            names += members(node)
        elif compound.kind == "namespace":
            names += members(node, f"{compound.name}::")
        elif node.get("prot") == "public":
            compound.members = in_order(list(members(node)))
            names.append(compound)
    for header in headers:
        for first in header.text[:1]:  # in the header, it follows the file's name
            first.text = re.sub("^(?!relmq).", lambda letter: letter[0].upper(), first.text or "")
        header.members = in_order([each for each in names if each.file == header.name])
    return headers, run.stderr.splitlines() + [line for each in headers for line in undocumented(each, [each])]
