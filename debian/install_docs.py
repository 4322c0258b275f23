"""install_docs.py SHARE - copies the manual, the pages that it links to, and the examples to SHARE/doc/relmq.

Every link works there. Run it at the top of the source, after CMake has installed SHARE/relmq.
"""

import os
import re
import shutil
import sys
from functools import partial
from pathlib import Path

LINK = re.compile(r"\[((?:[^\[\]]|\[\w*\](?!\())*)\]\(([^):#\s]+)(#[^)\s]*)?\)")
TOP_PAGES = ("README.md", "CHANGELOG.md")


def page_at(target: Path) -> Path:
    """What a link shows: for a folder, its README."""
    return target / "README.md" if target.is_dir() else target


def linked_pages(root: Path) -> list[str]:
    """The other pages outside tests/ that the manual links to. The package and the site carry them too."""
    manual = {*root.glob("docs/**/*.md"), *(root / name for name in TOP_PAGES)}
    targets = {page_at(page.parent / link[2]).resolve()
               for page in manual for link in LINK.finditer(page.read_text("utf-8"))}
    names = (os.path.relpath(path, root) for path in targets - manual if path.suffix == ".md" and path.is_file())
    return sorted(name for name in names if not name.startswith(("tests/", "../")))


def copy_pages(manual: Path, data: Path) -> None:
    for folder in ("docs", "examples"):
        shutil.copytree(folder, manual / folder, ignore=shutil.ignore_patterns(".*", "__pycache__"), dirs_exist_ok=True)
    for name in (*TOP_PAGES, *linked_pages(Path.cwd())):
        (manual / name).parent.mkdir(parents=True, exist_ok=True)
        shutil.copy(name, manual / name)
    for page in list(data.rglob("*.md")):
        os.renames(page, manual / page.relative_to(data))


def without_link(text: str, target: str) -> str:
    """Text that says where a file of the source is. The site uses it too."""
    if target.startswith("include/"):
        return f"{text} (in the package librelmq-dev)"
    return f"{text} (in the source)" if text.strip("`/") == target else f"{text} (`{target}` in the source)"


def relink(manual: Path, data: Path, page: Path, link: re.Match[str]) -> str:
    """A link to the installed file. If the package lacks the file, text that says where the file is."""
    text, name, anchor = link.groups("")
    target = os.path.relpath(page.parent / name, manual)
    for folder in (data, manual):
        if (folder / target).exists():
            return f"[{text}]({os.path.relpath(folder / target, page.parent)}{anchor})"
    return without_link(text, target) if Path(target).exists() else link[0]


def main(share: Path) -> None:
    manual, data = share / "doc/relmq", share / "relmq"
    copy_pages(manual, data)
    for page in manual.rglob("*.md"):
        page.write_text(LINK.sub(partial(relink, manual, data, page), page.read_text("utf-8")), "utf-8")


if __name__ == "__main__":
    main(Path(sys.argv[1]))
