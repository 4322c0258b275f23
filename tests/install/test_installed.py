"""Projects use an installation of this build, which was moved after `cmake --install`."""

import json
import re

from tests.rig import BUILD, SOURCE

from .project import HERE, LIBRARY_NEEDS, PROGRAMS, VERSION, Project, doc

SOURCES = "admin", "common", "consumer", "dlx", "publisher"


class Installed(Project):
    def setUp(self):
        super().setUp()
        self.tool("cmake", "--install", BUILD, "--prefix", "/first", DESTDIR=self.folder)
        self.prefix = (self.folder / "first").rename(self.folder / "moved")
        self.libdir = next(self.prefix.rglob("librelmq.a")).parent
        self.env["CMAKE_PREFIX_PATH"] = self.prefix

    def test_pkg_config(self):
        self.link_by_pkg_config(self.libdir)
        self.env["PKG_CONFIG_PATH"] = self.libdir / "pkgconfig"
        self.tool("sh", "-ec", doc("pkg-config, static"))
        self.runs("app", shared=False)
        self.tool("sh", "-ec", "cc -std=c11 -Wall -Wextra -Werror -fsyntax-only app.c $(pkg-config --cflags relmq)")

    def test_find_package(self):
        self.host(doc("find_package"))
        self.build()
        self.runs("build/app", shared=True)

    def test_find_package_static_from_cxx(self):
        self.cxx_host(doc("find_package").replace("relmq::relmq", "relmq::relmq_static"))
        self.build()
        self.runs("build/app", shared=False)

    def test_project_made_for_the_first_release(self):
        self.build("-S", HERE / "consumer")
        self.runs("build/app_shared", shared=True)
        self.runs("build/app_static", shared=False)

    def test_optional_package_is_not_found(self):
        report = '\nmessage("found: ${relmq_FOUND}")'
        self.host("find_package(relmq 0.999)" + report)
        self.assertIn("found: 0", self.tool("cmake", "-B", "build"))
        (self.modules / "librabbitmq.pc").unlink()
        self.host("find_package(relmq)" + report)
        self.assertRegex(self.tool("cmake", "-B", "build"), "(?s)does not find librabbitmq.*found: 0")

    def test_versions_and_names(self):
        library = self.libdir / "librelmq.so"
        self.assertEqual(library.resolve().name, f"librelmq.so.{VERSION}")
        self.assertEqual(self.tool("pkg-config", "--modversion", self.libdir / "pkgconfig/relmq.pc"), f"{VERSION}\n")
        for program in PROGRAMS:
            self.assertIn(VERSION, self.tool(self.prefix / "bin" / program, "--version"))
        dynamic = self.tool("readelf", "-d", library)
        self.assertIn("soname: [librelmq.so.0]", dynamic)
        self.assertNotRegex(dynamic, "curl|microhttpd")
        asked_for = re.findall(r"-rpath,(\S+)", self.tool("pkg-config", "--libs", *LIBRARY_NEEDS))
        self.assertEqual(re.findall(r"RUNPATH.*\[(.*)\]", dynamic), asked_for, "relmq adds no run path of its own")
        symbols = re.findall(r" \w (\S+)", self.tool("nm", "-g", "--defined-only", self.libdir / "librelmq.a"))
        self.assertIn("relmq_version", symbols)
        self.assertEqual([name for name in symbols if not name.startswith("relmq_")], [])

    def test_each_file_that_a_message_names_is_installed(self):
        sources = (path.read_text() for folder in SOURCES for path in (SOURCE / folder).rglob("*.c"))
        names = {name for text in sources for name in re.findall(r'relmq__shipped\(\s*"([^"#]+)', text)}
        self.assertIn("rabbit-policies/apply.sh", names)
        for name in names:
            self.assertTrue(any((self.prefix / "share" / top / name).is_file() for top in ("relmq", "doc/relmq")), name)

    def test_a_message_names_the_installed_script(self):
        closed = {"host": "127.0.0.1", "port": 1}
        (self.folder / "relmq.json").write_text(json.dumps(
            {"mysql": closed, "rabbitmq": closed, "dlx": {"queues": [{"queue": "orders"}]}}))
        said = self.tool("sh", "-c", '"$0" status --json --config relmq.json || :', self.prefix / "bin/relmq")
        self.assertIn(f"run {self.prefix.resolve()}/share/relmq/rabbit-policies/verify.sh", said)
