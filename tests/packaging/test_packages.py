"""Makes a release without root and looks into its packages. Leaves them in build/packaging, and installs nothing."""

import os
import re
import shutil
import unittest

from scratch import ROOT, TAG, VERSION, Clone, main

PACKAGES = ("relmq", "librelmq0", "librelmq-dev")
PROGRAMS = ("relmq", "relmq-publisher", "relmq-consumer")
HTTP = re.compile("libcurl|libmicrohttpd")


def keep(folder, name):
    target = ROOT / "build/packaging" / name
    shutil.rmtree(target, ignore_errors=True)
    shutil.copytree(folder, target)


class Packages(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.clone = Clone(cls)
        cls.call = cls.clone.call
        cls.clone.edit("publisher/main.c", r"\Z", "#error this line is not in the tag\n")
        cls.clone.give_up_root()
        # Git must not find the clone from inside the unpacked archive.
        cls.clone.env |= {"GIT_CEILING_DIRECTORIES": cls.clone.path / "build", "DEB_CFLAGS_APPEND": "-g0"}
        cls.call("./dev", "release", TAG, DEB_BUILD_OPTIONS=os.environ.get("DEB_BUILD_OPTIONS", ""))
        cls.release = cls.clone.path / f"build/relmq-{VERSION}"
        keep(cls.release, "new")
        cls.debs = {name: next(cls.release.glob(f"{name}_{VERSION}_*.deb")) for name in PACKAGES}
        for name, deb in cls.debs.items():
            cls.call("dpkg-deb", "--raw-extract", deb, cls.clone.folder / name)
        cls.usr = cls.clone.folder / "relmq/usr"
        cls.library = next(cls.clone.folder.glob(f"librelmq0/usr/lib/*/librelmq.so.{VERSION}"))

    def test_the_checksums_cover_the_archive_and_three_packages(self):
        names = [f"relmq-{VERSION}.tar.gz", *(deb.name for deb in self.debs.values())]
        self.assertCountEqual([path.name for path in self.release.iterdir()], [*names, "SHA256SUMS"])
        self.assertCountEqual(self.call("env", "-C", self.release, "sha256sum", "-c", "SHA256SUMS").split("\n"),
                              [f"{name}: OK" for name in names])

    def test_only_the_build_folder_is_written(self):
        self.assertEqual(self.clone.git("status", "--porcelain", "--ignored"), "M publisher/main.c\n!! build/")
        self.assertEqual(list(self.clone.home.iterdir()), [])

    def test_programs_and_library_have_the_version_of_the_tag(self):
        for name in PROGRAMS:
            self.assertIn(VERSION, self.call(self.usr / "bin" / name, "--version").split())
        self.assertIn(f"soname: [librelmq.so.{VERSION.split('.')[0]}]", self.call("readelf", "-d", self.library))

    def test_http_libraries_are_loaded_only_where_needed(self):
        needs = {"relmq": {"libcurl", "libmicrohttpd"}, "relmq-consumer": {"libcurl"},
                 "relmq-publisher": {"libcurl"}}
        for path in [self.library, *(self.usr / "bin" / name for name in PROGRAMS)]:
            self.assertEqual(set(HTTP.findall(self.call("ldd", path))), needs.get(path.name, set()), path)
        for name, deb in self.debs.items():
            fields = self.call("dpkg-deb", "--field", deb, "Depends", "Recommends")
            self.assertEqual(set(HTTP.findall(fields)), needs.get(name, set()), name)

    def test_each_part_is_in_its_package(self):
        each = ("share/man/man1/%s.1.gz", "share/bash-completion/completions/%s")
        parts = {"relmq": ["share/man/man5/relmq.json.5.gz", "share/zsh/vendor-completions/_relmq",
                           "share/relmq/rabbit-policies/apply.sh", "share/relmq/monitoring/relmq.rules.yml",
                           "**/systemd/system/relmq-consumer@.service", "share/doc/relmq/docs/guides/INSTALLING.md",
                           "**/systemd/system/relmq-run.service", "share/relmq/relmq.schema.json",
                           *(path % name for path in each for name in PROGRAMS)],
                 "librelmq-dev": ["include/relmq/outbox.h", "lib/*/librelmq.a", "lib/*/pkgconfig/relmq.pc",
                                  "lib/*/cmake/relmq/relmq-config.cmake", "share/man/man3/relmq_outbox_add.3.gz"]}
        for name, patterns in parts.items():
            for pattern in patterns:
                self.assertTrue(any((self.clone.folder / name).glob(f"*/{pattern}")), f"{name} lacks {pattern}")

    def test_dpkg_owns_no_configuration_that_it_could_ask_about(self):
        self.assertNotIn(" ./etc/", self.call("dpkg-deb", "--contents", self.debs["relmq"]))

    def test_every_link_of_the_manual_works(self):
        self.assertIn("](docs/guides/WRITING.md)", (self.usr / "share/doc/relmq/README.md").read_text())
        for name in "examples/adoption/README.md", "monitoring/README.md":
            self.assertTrue((self.usr / "share/doc/relmq" / name).is_file(), name)
        self.call("tests/lint/tree.py", "--root", self.usr / "share", "links")

    def test_the_site_is_shipped_as_dev_docs_builds_it(self):
        site = self.usr / "share/doc/relmq/html"
        self.assertIn('href="guides/WRITING.html"', (site / "index.html").read_text())
        self.assertIn('"guides/WRITING.html#order"', (site / "sections.js").read_text())
        # Another folder and another time give the same bytes, and debhelper has compressed or renamed nothing.
        self.call("./dev", "docs")
        self.call("diff", "-r", site, self.clone.path / "build/docs")

    def test_the_first_release_can_be_packaged(self):
        self.call("./dev", "package", "--commit", "d681088", DEB_BUILD_OPTIONS="noopt")
        folder = self.clone.path / "build/package-d681088"
        keep(folder, "old")
        self.call("dpkg-deb", "--extract", next(folder.glob("relmq_0.1.0_*.deb")), self.clone.folder / "old")
        self.assertIn("0.1.0", self.call(self.clone.folder / "old/usr/bin/relmq", "--version").split())


if __name__ == "__main__":
    main()
