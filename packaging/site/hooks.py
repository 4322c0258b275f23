"""Hooks of MkDocs that make a self-contained site from pages that are written to be read in the repository."""

import html
import json
import logging
import os
import re
import shutil
import sys
import tempfile
import textwrap
from collections import Counter
from collections.abc import Iterator
from functools import partial
from pathlib import Path
from urllib.parse import unquote, urlsplit

from mkdocs.config.defaults import MkDocsConfig
from mkdocs.structure.files import File, Files
from mkdocs.structure.nav import Navigation
from mkdocs.structure.pages import Page

ROOT = Path(__file__).resolve().parents[2]
sys.path[:0] = [str(ROOT / "debian"), str(ROOT / "packaging/reference")]
import headers
import site_pages
from install_docs import LINK, TOP_PAGES, linked_pages, page_at, without_link

FENCE = r"^```(.*)\n((?s:.*?))^```$"
FENCE_OR_ITEM = re.compile(FENCE + r"|^(?P<first>(?:[-*]|\d+\.) .*\n)(?P<rest>(?:\n*  .*\n)+)", re.M)

log = logging.getLogger("mkdocs.relmq")  # in strict mode, a warning fails the build
anchors_of_page: Counter[str] = Counter()
generated = tempfile.TemporaryDirectory()  # MkDocs reads each page from a file


def github_anchor(heading: str, separator: str) -> str:
    anchor = site_pages.anchor(html.unescape(heading))
    earlier = anchors_of_page[anchor]
    anchors_of_page[anchor] += 1
    return f"{anchor}-{earlier}" if earlier else anchor


def write_reference() -> Iterator[str]:
    found, mistakes = headers.read()
    for mistake in mistakes:
        log.warning("%s", mistake)
    Path(generated.name, "api").mkdir(exist_ok=True)
    for name, text in site_pages.pages(found).items():
        Path(generated.name, f"api/{name}.md").write_text(text, "utf-8")
        yield f"api/{name}.md"


def on_config(config: MkDocsConfig) -> None:
    config["mdx_configs"]["toc"]["slugify"] = github_anchor
    config["nav"].append({"API": list(write_reference())})
    if details := [{name.removesuffix("/README.md"): name} for name in linked_pages(ROOT)]:
        config["nav"].append({"Details": details})


def on_files(files: Files, config: MkDocsConfig) -> None:
    for name in (*TOP_PAGES, *linked_pages(ROOT)):
        files.append(File(name, str(ROOT), config["site_dir"], use_directory_urls=False))
    for path in sorted(Path(generated.name).glob("api/*.md")):
        files.append(File(f"api/{path.name}", generated.name, config["site_dir"], use_directory_urls=False))


def on_nav(nav: Navigation, files: Files, config: MkDocsConfig) -> None:
    listed = {page.file.src_uri for page in nav.pages}
    for file in files.documentation_pages():
        if file.src_uri not in listed:
            log.warning("docs/%s is in no part of the manual: list it in packaging/site/mkdocs.yml", file.src_uri)


def relink(page: File, files: Files, link: re.Match[str]) -> str:
    """A link within the site. If the site lacks the file, text that says where the file is."""
    text, name, anchor = link.groups("")
    target = (Path(page.abs_src_path).parent / name).resolve()
    shown = page_at(target)
    if target.is_relative_to(ROOT / "include"):
        shown = Path(generated.name, "api", "index.md" if target.is_dir() else f"{target.name}.md").resolve()
    for file in files:
        if Path(file.abs_src_path).resolve() == shown:
            return f"[{text}]({os.path.relpath(file.src_uri, Path(page.src_uri).parent)}{anchor})"
    is_image = link.string.endswith("!", 0, link.start())
    return without_link(text, os.path.relpath(target, ROOT)) if target.exists() and not is_image else link[0]


def indent_code(fence: re.Match[str]) -> str:
    return "\n" + textwrap.indent(f":::{fence[1] or 'text'}\n{fence[2]}", "    ")


def indent_item(found: re.Match[str]) -> str:
    """Within a list item MkDocs needs an indent of four spaces, and knows no fenced code."""
    if not found["first"]:
        return found[0]
    rest = re.sub(FENCE, indent_code, textwrap.dedent(found["rest"]), flags=re.M)
    return found["first"] + textwrap.indent(rest, "    ") + ("\n" if "\n\n" in f"\n{rest}" else "")


def on_page_markdown(markdown: str, page: Page, files: Files, config: MkDocsConfig) -> str:
    anchors_of_page.clear()
    if page.file.src_uri.startswith("api/"):
        return markdown
    return LINK.sub(partial(relink, page.file, files), FENCE_OR_ITEM.sub(indent_item, markdown))


def broken_links(site: Path) -> Iterator[str]:
    pages = {path: path.read_text("utf-8") for path in sorted(site.rglob("*.html"))}
    for path, text in pages.items():
        for attribute, value in re.findall(r'<\w[^<>]* (href|src)="([^"]*)"', text):
            url = urlsplit(html.unescape(value))
            target = (path.parent / unquote(url.path)).resolve() if url.path else path
            where = f"{path.relative_to(site)}: {value}"
            if url.scheme or url.netloc:
                if attribute == "src" or url.scheme not in ("http", "https", "mailto"):
                    yield f"{where} is no file of the site"
            elif not (target.is_file() and target.is_relative_to(site)):
                yield f"{where} is no file of the site"
            elif url.fragment and f' id="{unquote(url.fragment)}"' not in pages.get(target, ""):
                yield f"{where} leads to no heading"


def on_post_build(config: MkDocsConfig) -> None:
    site = Path(config["site_dir"]).resolve()
    # A page in the file system may load a script, but may not fetch JSON.
    entries = json.loads((site / "search/search_index.json").read_text("utf-8"))["docs"]
    sections = ",\n".join(json.dumps(entry) for entry in entries if "#" in entry["location"])
    (site / "sections.js").write_text(f"const sections = [\n{sections}\n];\n", "utf-8")
    shutil.rmtree(site / "search")
    for sitemap in site.glob("sitemap.xml*"):  # it has the time of the build, and the site has no address
        sitemap.unlink()
    for finding in broken_links(site):
        log.warning("%s", finding)
