"""relmq/relmq.hpp against an installation of this build, with both compilers and under sanitizers.

Only g++ runs in a build that has sanitizers itself, and takes that build's: they then see inside the library too."""

import shlex

from tests.rig import BUILD, ENV, SOURCE

from .compiler import HERE
from .service import EXAMPLE, ServiceCase
from .test_examples import MANUAL, examples

WARNINGS = "-Wall -Wextra -Wpedantic -Wshadow -Wconversion -Wsign-conversion -Wold-style-cast -Wcast-qual -Werror"


class Gcc(ServiceCase):
    compiler = "g++"

    def prepare(self):
        super().prepare()
        self.env["LD_PRELOAD"] = ""  # CI preloads a library, and gcc's sanitizer must come first
        self.call("cmake", "--install", BUILD, "--prefix", self.folder / "prefix")
        libdir = next(self.folder.rglob("librelmq.so")).parent
        path = {"PKG_CONFIG_PATH": f"{libdir}/pkgconfig:{ENV.get('PKG_CONFIG_PATH', '')}"}
        cflags, libs = (shlex.split(self.call("pkg-config", ask, "relmq", env=path)) for ask in ("--cflags", "--libs"))
        self.cflags = [flag if str(self.folder) in flag else flag.replace("-I", "-isystem", 1) for flag in cflags]
        self.libs = libs + [f"-Wl,-rpath,{flag[2:]}" for flag in libs if flag.startswith("-L")]

    def compile(self, *arguments, status=0):
        return self.call(self.compiler, "-std=c++17", *WARNINGS.split(), *self.cflags, *arguments, status=status,
                         timeout=300)

    def build(self, source):
        self.compile(f"-fsanitize={ENV['RELMQ_SANITIZE'] or 'address,undefined'}", "-fno-sanitize-recover=all", "-g",
                     "-pthread", "-o", "program", source, *self.libs)

    def test_the_service(self):
        self.build(EXAMPLE / "service.cpp")
        service = self.start_service("./program")
        self.until_coupons(20)
        self.stop(service)
        self.assertIn("- consumer: stopped", service.log())

    def test_each_part_of_the_header(self):
        self.build(HERE / "wrappers.cpp")
        self.sql("CREATE TABLE effects (what VARCHAR(40))")
        self.configure(consumer={"workers": 1, "queues": [
            {"queue": queue, "max_attempts": 1, "handler": {"kind": "embedded"}} for queue in ("orders", "batches")]})
        self.assertEqual(self.call("./program", self.file, "./client.cnf"), "")
        self.assertEqual(self.call("./program", self.file, "./client.cnf", "outlast"), "")
        self.assertEqual(self.sql("SELECT what, COUNT(*) FROM effects GROUP BY 1 ORDER BY 1"),
                         "batched 50\nfirst step 1\ngood 1\nown step 1\nwritten 1")

    def test_the_examples_compile(self):
        sources = [*examples(SOURCE / "include/relmq/relmq.hpp"), *examples(MANUAL, "cpp")]
        self.assertGreaterEqual(len(sources), 2)
        (self.folder / "examples.cpp").write_text("\n".join(sources))
        for standard in ("17", "20", "2b"):  # Debian 12's clang knows C++23 only as 2b
            self.compile(f"-std=c++{standard}", "-O2", "-c", "examples.cpp")
        self.assertIn("needs C++17", self.compile("-std=c++14", "-E", "-o", "out", "examples.cpp", status=1))


class Clang(Gcc):
    compiler = "clang++"
