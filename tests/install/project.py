"""A user's folder and tools, and the lines that docs/C_LIBRARY.md tells the user to copy."""

import json
import re
import shutil
from pathlib import Path

from tests.rig import BUILD, ENV, SOURCE, Case, run

HERE = Path(__file__).resolve().parent
VERSION = re.search(r'define RELMQ_VERSION +"(.*)"', (SOURCE / "include/relmq/version.h").read_text())[1]
PROGRAMS = ["relmq", "relmq-consumer", "relmq-publisher"]
LIBRARY_NEEDS = [ENV.get("MYSQL_PACKAGE", "libmariadb"), "librabbitmq", "openssl", "jansson", "zlib"]
PROGRAMS_NEED = ["libcurl", "libmicrohttpd"]


def doc(heading):
    """The first block of code under a heading."""
    section = (SOURCE / "docs/C_LIBRARY.md").read_text().split(f"# {heading}\n")[1]
    return re.search(r"```\w+\n(.*?)```", section, re.S)[1]


def files(folder):
    return sorted(str(path.relative_to(folder)) for path in folder.rglob("*") if not path.is_dir())


def copy_source(to):
    """Copies the tree as it is, committed or not. Without tests/ and examples/, because nobody asked for them."""
    def left_out(folder, names):
        return [name for name in names if Path(folder) == SOURCE and (
            name in ("build", "tests", "examples") or name[0] == "." or (SOURCE / name / "CMakeCache.txt").exists())]
    shutil.copytree(SOURCE, to, ignore=left_out, symlinks=True)


class Project(Case):
    """pkg-config finds only what the library needs, and relmq's objects are reused, unless a test says otherwise."""

    servers = ()

    def setUp(self):
        super().setUp()
        self.modules = self.folder / "modules"
        self.modules.mkdir()
        self.env = {"PATH": ENV["PATH"], "RELMQ_BINARY_DIR": str(BUILD)} | {
            "PKG_CONFIG_LIBDIR": str(self.modules), "CMAKE_GENERATOR": "Ninja", "CMAKE_BUILD_PARALLEL_LEVEL": "2",
            "CMAKE_C_COMPILER_LAUNCHER": str(HERE / "reuse_object.sh"), "LDFLAGS": "-Wl,--strip-debug"}
        self.provide(*LIBRARY_NEEDS)
        shutil.copy(HERE / "consumer/app.c", self.folder)

    def provide(self, *modules):
        """Lets pkg-config find these modules of the machine, and those that they require."""
        for module in modules:
            if not (self.modules / f"{module}.pc").exists():
                path, required = (run("pkg-config", *flags, module).stdout
                                  for flags in (["--path"], ["--print-requires", "--print-requires-private"]))
                shutil.copy(path.splitlines()[0], self.modules / f"{module}.pc")
                self.provide(*(line.split()[0] for line in required.splitlines()))

    def tool(self, *words, status=0, **env):
        """A command that may build for long."""
        return self.call(*words, status=status, env=env, timeout=900)

    def host(self, lines):
        """Makes the folder the project of host/, with these lines in it."""
        shutil.copytree(HERE / "host", self.folder, dirs_exist_ok=True)
        (self.folder / "lines.cmake").write_text(lines)

    def cxx_host(self, lines):
        """Makes the folder a project that knows no C, and includes every public header."""
        includes = "".join(f"#include <relmq/{header.name}>\n" for header in SOURCE.glob("include/relmq/*.h"))
        (self.folder / "app.cpp").write_text(
            includes + "int main() { relmq_consumer_close(nullptr); return !relmq_version(); }\n")
        (self.folder / "CMakeLists.txt").write_text(
            f"cmake_minimum_required(VERSION 3.25)\nproject(host CXX)\nadd_executable(app app.cpp)\n{lines}")

    def cmake(self, *options):
        query = self.folder / "build/.cmake/api/v1/query"
        query.mkdir(parents=True, exist_ok=True)
        (query / "codemodel-v2").touch()
        self.assertNotIn("CMake Warning", self.tool("cmake", "-B", "build", *options))

    def build(self, *options):
        self.cmake(*options)
        self.tool("cmake", "--build", "build")

    def targets(self):
        """The targets that relmq has defined."""
        reply, = self.folder.glob("build/.cmake/api/v1/reply/codemodel-*")
        model = json.loads(reply.read_text())["configurations"][0]
        return {each["name"] for each in model["targets"] if model["projects"][each["projectIndex"]]["name"] == "relmq"}

    def ctest_entries(self):
        return re.findall(r"Test +#\d+: (\S+)", self.tool("ctest", "--test-dir", "build", "-N"))

    def runs(self, program, *, shared, **env):
        self.tool(self.folder / program, **env)
        self.assertEqual("[librelmq.so.0]" in self.tool("readelf", "-d", program), shared)

    def link_by_pkg_config(self, libdir):
        self.tool("sh", "-ec", doc("pkg-config"), PKG_CONFIG_PATH=libdir / "pkgconfig")
        self.runs("app", shared=True, LD_LIBRARY_PATH=libdir)
