"""Which tags make a release, what its archive holds, and how the versions of packages sort. Compiles nothing."""

import unittest
from itertools import pairwise

from scratch import TAG, VERSION, Clone, main

HEADER = "include/relmq/version.h"
EXPORTS = "tests/install/exports.txt"
MAJOR, MINOR, PATCH = map(int, VERSION.split("."))
NEXT_PATCH, NEXT_MINOR, NEXT_MAJOR = f"{MAJOR}.{MINOR}.{PATCH + 1}", f"{MAJOR}.{MINOR + 1}.0", f"{MAJOR + 1}.0.0"
SYMBOLS = f"debian/librelmq{MAJOR}.symbols"


class Versions(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.clone = Clone(cls)

    def setUp(self):
        self.clone.git("reset", "--hard", TAG)
        self.clone.git("clean", "-fdx")

    def set_version(self, version):
        self.clone.edit(HEADER, r'(RELMQ_VERSION +)".*"', rf'\1"{version}"')
        for name, number in zip(("MAJOR", "MINOR", "PATCH"), version.split(".")):
            self.clone.edit(HEADER, rf"{name} \d+", f"{name} {number}")
        self.clone.edit("CHANGELOG.md", "^## .*", f"## {version}")

    def release(self, tag, status=0, **env):
        return self.clone.call("packaging/release.sh", "--source-only", tag, status=status, **env)

    def tag_and_release(self, version, status):
        self.clone.commit()
        self.clone.git("tag", f"v{version}")
        try:
            return self.release(f"v{version}", status)
        finally:
            self.clone.git("tag", "-d", f"v{version}")

    def accepts(self, version):
        self.set_version(version)
        self.assertIn(f"relmq-{version}.tar.gz", self.tag_and_release(version, 0))

    def refuses(self, version, reason):
        self.set_version(version)
        self.assertIn(reason, self.tag_and_release(version, 1))
        self.assertFalse((self.clone.path / f"build/relmq-{version}").exists())

    def test_the_archive_depends_only_on_the_tag(self):
        archive = self.clone.path / f"build/relmq-{VERSION}/relmq-{VERSION}.tar.gz"
        self.release(TAG)
        first = archive.read_bytes()
        self.set_version(NEXT_MINOR)
        self.clone.commit()
        (self.clone.path / "untracked").touch()
        self.release(TAG, TZ="EAST-9", GIT_CONFIG_PARAMETERS="'tar.umask=077' 'core.autocrlf=true'")
        self.assertTrue(archive.read_bytes() == first)
        self.assertEqual(first[4:8], bytes(4), "gzip has stored a time")

    def test_only_an_existing_tag_of_three_numbers_is_released(self):
        for name in (VERSION, "HEAD", "v1.2", "v01.2.3", f"{TAG}-rc1", ""):
            self.assertIn("write vMAJOR.MINOR.PATCH", self.release(name, 1))
        self.clone.git("branch", "v99.0.0")
        self.assertIn("there is no tag v99.0.0", self.release("v99.0.0", 1))

    def test_the_tag_must_agree_with_the_header_and_the_changes(self):
        for name, pattern, text, reason in ((HEADER, f'"{NEXT_PATCH}"', '"9.9.9"', "version.h says 9.9.9"),
                                            (HEADER, r"PATCH \d+", "PATCH 99", f"version.h says {MAJOR}.{MINOR}.99"),
                                            ("CHANGELOG.md", "^## .*", "## Later", "begins with '## Later'")):
            self.set_version(NEXT_PATCH)
            self.clone.edit(name, pattern, text)
            self.assertIn(reason, self.tag_and_release(NEXT_PATCH, 1))

    def test_the_version_must_rise(self):
        self.refuses("0.1.99", "take a higher version")
        self.accepts(NEXT_PATCH)

    def test_a_new_function_needs_a_minor_version_and_its_symbol(self):
        self.clone.edit(EXPORTS, r"\Z", "relmq_young\n")
        self.refuses(NEXT_PATCH, f"adds the function relmq_young to {VERSION}: release {NEXT_MINOR}")
        self.clone.edit(SYMBOLS, r"\Z", f" relmq_young@Base {VERSION}~\n")
        self.refuses(NEXT_MINOR, "lacks the line")
        self.clone.edit(SYMBOLS, "young@Base .*", f"young@Base {NEXT_MINOR}~")
        self.accepts(NEXT_MINOR)

    def test_a_new_migration_or_key_needs_a_minor_version(self):
        (self.clone.path / "common/schema/additions/0999_young.sql").touch()
        self.refuses(NEXT_PATCH, "adds the migration 0999_young.sql")
        self.clone.edit("docs/CONFIGURATION.md", r"^\| `socket`<br>", "| `young` |\n| `socket`<br>")
        self.refuses(NEXT_PATCH, "adds the key mysql.young")
        self.accepts(NEXT_MINOR)

    def test_a_removal_needs_a_major_version_and_a_new_package(self):
        self.clone.edit(EXPORTS, "^relmq_version\n", "")
        self.refuses(NEXT_MINOR, "lacks the function relmq_version")
        self.refuses(NEXT_MAJOR, "after its soname")
        self.clone.git("mv", SYMBOLS, f"debian/librelmq{MAJOR + 1}.symbols")
        self.accepts(NEXT_MAJOR)

    def test_a_key_may_go_only_with_its_upgrade_step(self):
        self.clone.edit("docs/CONFIGURATION.md", r"^\| `frame_max`.*\n", "")
        self.refuses(NEXT_MINOR, "lacks the key rabbitmq.frame_max")
        self.clone.edit("CHANGELOG.md", "^### Removed$", "### Removed\n\nRemove `rabbitmq.frame_max`.")
        self.accepts(NEXT_MINOR)

    def test_the_versions_of_packages_follow_the_history(self):
        def version(*words):
            return self.clone.call("packaging/package.sh", "--print-version", *words)

        released = ("d681088", "b3bc83a", "79f4b5a", "3591330", "89ca597", "6963f41", "8dbfce2")
        versions = [version("--commit", commit) for commit in released] + [version()]
        self.assertEqual(versions, ["0.1.0", "0.2.0", "0.3.0", "0.4.0", "0.5.0", "0.6.0", "0.7.0", VERSION])
        for change in ((self.clone.path / "one").touch, (self.clone.path / "two").touch,
                       lambda: self.set_version(NEXT_PATCH)):
            change()
            versions.append(version())
            self.clone.commit()
            versions.append(version())
        for lower, higher in pairwise([*versions, NEXT_PATCH]):
            self.clone.call("dpkg", "--compare-versions", lower, "lt", higher)

    def test_a_repository_without_a_commit_is_told_to_make_one(self):
        empty = {"GIT_DIR": self.clone.folder / "empty.git", "GIT_WORK_TREE": self.clone.path}
        self.clone.call("git", "init", **empty)
        for words in ((), ("--print-version",)):
            self.assertRegex(self.clone.call("packaging/package.sh", *words, status=1, **empty),
                             r"\Apackage: .* has no commit yet.*git commit\Z")
        self.assertFalse((self.clone.path / "build").exists())
        self.clone.call("git", "add", "-A", **empty)
        self.clone.call("git", "-c", "user.name=test", "-c", "user.email=test@example.com", "commit", "-m1", **empty)
        self.assertRegex(self.clone.call("packaging/package.sh", "--print-version", **empty),
                         rf"\A{VERSION}~git1\.\w+\Z")


if __name__ == "__main__":
    main()
