"""With musl, the library and the programs build without a warning, and the library moves messages.

Debian has relmq's dependencies only for glibc. musl loads those of the library with the help of musl/glibc_names.c.
It cannot load libcurl and libmicrohttpd, so the programs are only linked.
"""

import re
import tempfile
import unittest
from functools import cache
from pathlib import Path

from tests.rig import SOURCE, Case, run

from .project import HERE, LIBRARY_NEEDS, PROGRAMS

ARCH = run("gcc", "-print-multiarch").stdout.strip()
LIBS = Path("/usr/lib", ARCH)
MUSL = Path("/usr/lib", ARCH.replace("gnu", "musl"), "libc.so")
HEADERS = "amqp*.h", "rabbitmq-c/*", "curl/*", "jansson*.h", "microhttpd.h", "openssl/*", "zconf.h", "zlib.h"
LINK = "-Wl,--allow-shlib-undefined"  # for the dependencies' calls of glibc


def provide(folder, *patterns):
    """Shows these headers to the compiler, without those of glibc beside them."""
    for root in Path("/usr/include"), Path("/usr/include", ARCH):
        for header in (path for pattern in patterns for path in root.glob(pattern)):
            link = folder / "include" / header.relative_to(root)
            link.parent.mkdir(parents=True, exist_ok=True)
            link.symlink_to(header)


def configure(folder, status=0):
    """pkg-config must not name the folders of glibc's headers, although newer versions of CMake ask for them."""
    return run("env", f"PKG_CONFIG_SYSTEM_INCLUDE_PATH=/usr/include:/usr/include/{ARCH}",
               "PKG_CONFIG=/usr/bin/env -u PKG_CONFIG_ALLOW_SYSTEM_CFLAGS pkg-config",
               "cmake", "-S", SOURCE, "-B", folder, "-G", "Ninja", "-DCMAKE_C_COMPILER=musl-gcc",
               f"-DCMAKE_LIBRARY_ARCHITECTURE={ARCH}", f"-DCMAKE_C_FLAGS=-O2 -isystem {folder}/include",
               f"-DCMAKE_EXE_LINKER_FLAGS={LINK}", "-DRELMQ_WERROR=ON", "-DRELMQ_TESTS=OFF", status=status, timeout=300)


@cache
def built():
    folder = Path(unittest.enterModuleContext(tempfile.TemporaryDirectory()))
    provide(folder, *HEADERS, "sys/queue.h")
    # musl before 1.2.5 declares basename() in two ways, which contradict each other in C23.
    (folder / "include/libgen.h").write_text("char *dirname(char *);\n")
    configure(folder)
    run("cmake", "--build", folder, "--target", "relmq_shared", *PROGRAMS, timeout=1000)
    run("musl-gcc", "-shared", "-fPIC", "-fno-builtin", "-o", folder / "names.so", HERE / "musl/glibc_names.c")
    run("musl-gcc", "-o", folder / "service", HERE / "musl/service.c", f"-I{SOURCE}/include", "-I/usr/include/mariadb",
        LINK, f"-Wl,--no-as-needed,-rpath,{folder}:{LIBS}", folder / "names.so", folder / "librelmq.so",
        LIBS / "libmariadb.so")
    return folder


def symbols(kinds, *files):
    return set(re.findall(rf"(?m) [{kinds}] (\w+)", run("nm", "-D", *files).stdout))


class Build(Case):
    servers = ()

    def test_musl_has_every_symbol_that_no_dependency_has(self):
        flags = run("pkg-config", "--libs-only-l", *LIBRARY_NEEDS).stdout.split()
        needed = symbols("U", built() / "librelmq.so")
        self.assertIn("pthread_create", needed)
        self.assertEqual(needed - symbols("BDRTVW", MUSL, *(LIBS / f"lib{flag[2:]}.so" for flag in flags)), set())
        for name in "librelmq.so", *PROGRAMS:
            self.assertNotIn("GLIBC", run("nm", "-D", built() / name).stdout, name)

    def test_cmake_names_the_package_of_the_missing_header(self):
        self.assertIn("install bsd-compat-headers", configure(self.folder, status=1).stderr)
        provide(self.folder, "sys/queue.h")
        configure(self.folder)


class Service(Case):
    def check_effects(self):
        self.sql("CREATE TABLE effects (id SERIAL PRIMARY KEY)")
        service = self.start(built() / "service", env={"LD_PRELOAD": ""})  # CI preloads a library that needs glibc
        self.until_logged(service, "the service is set up")
        self.sql("INSERT INTO message_outbox (routing_key, business_key, payload) VALUES "
                 + ", ".join(f"('orders', 'key {n}', REPEAT('x', {n ** 4}))" for n in range(30)))
        self.until_sql("SELECT COUNT(*) FROM effects", "30")
        self.assertNotIn("libc.so.6", Path(f"/proc/{service.pid}/maps").read_text())
        self.stop(service)
        self.assertEqual(self.number("SELECT COUNT(*) FROM effects"), 30)

    def test_with_a_broker(self):
        self.check_effects()

    def test_without_a_broker(self):
        self.without_broker()
        self.check_effects()
