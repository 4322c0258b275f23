"""The installed man pages of section 3 say all that the headers say, and a build needs no Doxygen."""

import re
import shutil
import sys
from pathlib import Path

from tests.rig import SOURCE, Case

from .project import HERE, Project, files

HEADERS = sorted(SOURCE.glob("include/relmq/*"))
MISTAKES = """/** @file
 * A header with mistakes. */
#define RELMQ_MACRO 1
typedef struct relmq_opaque relmq_opaque;
/** A struct. */
typedef struct relmq_struct {
	int described; /**< a member */
	int member; /* not for the reference */
} relmq_struct;
/** An enum. */
typedef enum relmq_enum { RELMQ_VALUE } relmq_enum;
enum { RELMQ_CONSTANT };
/** A function.
 * @param renamed a number */
RELMQ_API void relmq_described(int number);
RELMQ_API void relmq_function(void);
"""


def squeezed(text):
    return re.sub(r"[\s`]", "", text).lower()


def lines_of_comments(header):
    """Each line of the comments that are meant for the reference, without markup."""
    public = re.sub(r"(?s:@cond.*?@endcond)|.*\nnamespace relmq", "", header.read_text())
    for comment in re.findall(r"(?s)(?:\A/\*+ \S+ -|/\*\*<?)(.*?)\*/", public):
        for line in comment.splitlines():
            yield re.sub(r"^\s*\*( +- )?|@param\[\S+ +\w+|(?<= )@\w+", "", line)


class Installed(Project):
    def install(self, *options):
        self.build("-S", SOURCE, "-DRELMQ_PROGRAMS=OFF", *options)
        self.tool("cmake", "--install", "build", "--prefix", self.folder / "prefix")

    def man(self, *names):
        done = self.capture("man", "--warnings", "-M", self.folder / "prefix/share/man", "3", *names,
                            env={"LC_ALL": "C.UTF-8", "MANWIDTH": "80"}, timeout=300)
        self.assertEqual(done.stderr, "")
        return done.stdout

    def test_the_pages_have_each_function_and_each_line_of_its_comment(self):
        self.install()
        exported = (HERE / "exports.txt").read_text().split()
        code = squeezed("".join(header.read_text() for header in HEADERS))
        for name in exported:
            declaration = re.search(r"(?s)SYNOPSIS\s+#include <\S+>(.*?);", self.man(name))[1]
            self.assertIn(f"{name}(", declaration)
            self.assertTrue(squeezed(declaration) in code, declaration)
        shown = self.man(*(page.stem for page in self.folder.glob("prefix/share/man/man3/*")))
        self.assertEqual(re.findall(r".*(?:`| @[a-z]).*", shown), [], "markup was not understood")
        shown = squeezed(shown)
        lines = [line for header in HEADERS for line in lines_of_comments(header)]
        self.assertGreater(len(lines), 500)
        self.assertEqual([line for line in lines if squeezed(line) not in shown], [])
        self.assertRegex(self.man("relmq_code"), r"RELMQ_ENOTX = 3\s+connection has no open transaction")
        self.assertRegex(self.man("relmq_delivery_id"), r"Ownership\s+A result is borrowed")

    def test_without_doxygen_only_the_pages_are_missing(self):
        tools = self.folder / "tools"
        tools.mkdir()
        for program in Path("/usr/bin").iterdir():
            if program.name not in ("doxygen", "cc", "cmake"):
                (tools / program.name).symlink_to(program)
        for name in "cc", "cmake":  # those of the build, which may be newer than Debian's
            (tools / name).symlink_to(shutil.which(name))
        self.env["PATH"] = str(tools)
        self.install("-DCMAKE_IGNORE_PATH=/usr/bin;/bin;/usr/local/bin")
        self.assertIn("include/relmq/outbox.h", files(self.folder / "prefix"))
        self.assertFalse((self.folder / "prefix/share").exists())


class Mistakes(Case):
    servers = ()

    def mistakes(self, root):
        return self.call(sys.executable, "-B", root / "packaging/reference/man_pages.py", "doxygen", "0", "pages")

    def test_the_headers_have_none(self):
        self.assertEqual(self.mistakes(SOURCE), "")

    def test_each_kind_of_name_needs_a_text(self):
        root = self.folder / "a tree"
        shutil.copytree(SOURCE / "packaging/reference", root / "packaging/reference")
        (root / "include/relmq").mkdir(parents=True)
        (root / "include/relmq/new.h").write_text(MISTAKES)
        said = self.mistakes(root)
        self.assertCountEqual(re.findall(r"(\w+) has no text", said), [
            "RELMQ_MACRO", "relmq_opaque", "member", "RELMQ_VALUE", "RELMQ_CONSTANT", "relmq_function"])
        self.assertIn("'renamed'", said)
