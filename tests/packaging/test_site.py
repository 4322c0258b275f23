"""The site's configuration and hooks, on a small manual: each mistake in a page fails the build."""

import re
import shutil
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

from scratch import ROOT, main

PAGES = {
    "README.md": "# relmq\n\n[a](docs/guides/WRITING.md#a--b_c-d) [b](docs/guides/WRITING.md#twice-1) [c](debian)",
    "CHANGELOG.md": "# Changes\n\n1. [`a[].b`](docs/CONCEPTS.md)\n\n   ```yaml\n   - c\n     d\n   ```\n2. e\n",
    "docs/guides/WRITING.md": "# Writing\n\n## A & `b_c <d>`\n\n## Twice\n\n## Twice\n\n[a](../../README.md#relmq)",
}
MISTAKES = [
    ("docs/CONCEPTS.md", "[a](GONE.md)", "GONE.md"),
    ("docs/CONCEPTS.md", "[a](../gone.c)", "gone.c"),
    ("docs/CONCEPTS.md", "[a](gone)", "gone is no file"),
    ("docs/CONCEPTS.md", "[a](../README.md#gone)", "#gone leads to no heading"),
    ("docs/CONCEPTS.md", "[a](#gone)", "#gone leads to no heading"),
    ("docs/CONCEPTS.md", "![a](https://example.invalid/a.png)", "a.png is no file"),
    ("docs/NEW.md", "# New", "NEW.md is in no part"),
    ("include/relmq/new.h", "/** @file\nNew. */\nvoid relmq_new(void);\n", "relmq_new has no text"),
]


class Site(unittest.TestCase):
    def build(self, pages):
        root = Path(self.enterContext(tempfile.TemporaryDirectory()))
        for folder in ("debian", "include", "packaging"):
            shutil.copytree(ROOT / folder, root / folder)
        config = root / "packaging/site/mkdocs.yml"
        empty = {f"docs/{name}": "" for name in re.findall(r"(?m)- (\S+\.md)$", config.read_text())
                 if name not in PAGES}
        for name, text in (empty | PAGES | pages).items():
            (root / name).parent.mkdir(parents=True, exist_ok=True)
            (root / name).write_text(text)
        self.site = root / "build/docs"
        return subprocess.run([sys.executable, "-B", "-m", "mkdocs", "build", "-f", config], text=True, timeout=120,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT)

    def test_links_with_the_anchors_of_github_work(self):
        run = self.build({})
        self.assertEqual(run.returncode, 0, run.stdout)
        self.assertIn("c (<code>debian</code> in the source)", (self.site / "index.html").read_text())
        self.assertIn('"guides/WRITING.html#twice-1"', (self.site / "sections.js").read_text())
        changes = (self.site / "CHANGELOG.html").read_text()
        self.assertIn('<span class="p p-Indicator">-</span>', changes)  # highlighted as YAML
        self.assertRegex(re.sub(r"</?span[^>]*>", "", changes),
                         r"<pre><code>- c\n  d\n</code></pre></div>\s*</li>\s*<li>\s*<p>e")

    def test_linked_pages_are_carried(self):
        run = self.build({"docs/CONCEPTS.md": "[a](../a/README.md#deep) [b](../b) [t](../tests/README.md)",
                          "a/README.md": "# A\n\n## Deep\n\n[c](../c/README.md) [back](../docs/CONCEPTS.md)",
                          "b/README.md": "# B", "c/README.md": "# C", "tests/README.md": "# T"})
        self.assertEqual(run.returncode, 0, run.stdout)
        self.assertRegex((self.site / "index.html").read_text(), r'(?s)Details.*"a/index.html".*"b/index.html"')
        self.assertIn('"a/index.html#deep"', (self.site / "sections.js").read_text())
        self.assertEqual([name for name in ("c", "tests") if (self.site / name).exists()], [])

    def test_the_reference_is_listed_linked_and_searched(self):
        run = self.build({"docs/CONCEPTS.md": "[a](../include/relmq/outbox.h) [b](../include/relmq)"})
        self.assertEqual(run.returncode, 0, run.stdout)
        for link in 'outbox.h.html">relmq/outbox.h<', 'outbox.h.html">a<', 'index.html">b<':
            self.assertIn(f'href="api/{link}', (self.site / "CONCEPTS.html").read_text())
        self.assertIn('"api/outbox.h.html#relmq_outbox_add"', (self.site / "sections.js").read_text())
        self.assertIn('"error.h.html#relmq_code">RELMQ_ENOTX<', (self.site / "api/outbox.h.html").read_text())

    def test_each_mistake_fails_the_build(self):
        for name, text, expected in MISTAKES:
            with self.subTest(text):
                run = self.build({name: text})
                self.assertNotEqual(run.returncode, 0, run.stdout)
                self.assertIn(expected, " ".join(run.stdout.split()))


if __name__ == "__main__":
    main()
