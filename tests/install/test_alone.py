"""relmq as the top project: its options, and the folders that an installation may have."""

import shutil

from tests.rig import SOURCE

from .project import PROGRAMS, PROGRAMS_NEED, Project, copy_source, doc, files


class Alone(Project):
    def install(self, prefix, libdir, includedir, *options):
        """Installs through DESTDIR, as a package does, and returns the staged root."""
        self.tool("cmake", "relmq/build/library", f"-DCMAKE_INSTALL_PREFIX={prefix}",
                  f"-DCMAKE_INSTALL_LIBDIR:PATH={libdir}", f"-DCMAKE_INSTALL_INCLUDEDIR:PATH={includedir}", *options)
        self.tool("cmake", "--install", "relmq/build/library", DESTDIR=self.folder / "stage")
        return self.folder / "stage"

    def test_library_in_each_layout(self):
        copy_source(self.folder / "relmq")
        self.tool("sh", "-ec", "cd relmq\n" + doc("Installing only the library"))
        self.host(doc("find_package"))
        root = self.folder / "root"
        for libdir, includedir in (("lib/x86_64-linux-gnu", "include"), (root / "elsewhere/lib64", "include"),
                                   ("lib", root / "headers"), (root / "usr/lib", root / "dev/include")):
            with self.subTest(libdir=libdir, includedir=includedir):
                shutil.rmtree(root, ignore_errors=True)
                (self.install(root / "usr", libdir, includedir) / root.relative_to("/")).rename(root)
                for name in files(root):
                    self.assertRegex(name, r"/librelmq\.|\.(h|hpp|pc|cmake|3)$")
                self.link_by_pkg_config(root / "usr" / libdir)
                self.build(f"-Drelmq_DIR={root / 'usr' / libdir}/cmake/relmq")
                self.runs("build/app", shared=True)
        with self.subTest("a system's package names no system folder"):
            stage = self.install("/usr", "lib64", "include", "-DRELMQ_RELOCATABLE=OFF")
            flags = self.tool("pkg-config", "--cflags", "--libs", stage / "usr/lib64/pkgconfig/relmq.pc")
            self.assertNotRegex(flags, r"pkgconfig|-I/usr/include ")

    def test_another_system_is_refused_in_one_line(self):
        said = self.tool("cmake", "-S", SOURCE, "-B", "build", "-DCMAKE_SYSTEM_NAME=FreeBSD", status=1)
        self.assertIn("\n  relmq needs Linux, and this build is for FreeBSD.\n", said)
        self.assertEqual(said.count("CMake Error"), 1, said)

    def test_options_and_targets_of_the_first_release(self):
        self.provide(*PROGRAMS_NEED)
        self.cmake("-S", SOURCE, "-DBUILD_TESTING=OFF")
        self.assertLessEqual({*PROGRAMS, "relmq_shared", "relmq_static", "shop", "bench-relay"}, self.targets())
        self.assertEqual(self.ctest_entries(), [])
        self.cmake("-S", SOURCE, "-DBUILD_TESTING=ON", "-DRELMQ_TESTS=OFF",
                   "-DRELMQ_BUILD_EXAMPLES=OFF", "-DRELMQ_BUILD_BENCH=OFF")
        self.assertEqual([name for name in self.targets() if not name.startswith("relmq")], [])
        self.assertEqual(self.ctest_entries(), [])
        refusal = self.tool("cmake", "build", "-DRELMQ_TESTS=ON", "-DRELMQ_PROGRAMS=OFF", status=1)
        self.assertIn("set RELMQ_PROGRAMS=ON", refusal)
