"""Runs the code of docs/guides/TESTING.md."""

import json
import sys

from tests.rig import BUILD, ENV, SOURCE, Case
from tests.support.manual import blocks

PAGE = "docs/guides/TESTING.md"


class WithPytest(Case):
    servers = ("mysql",)

    def test_the_suite_passes_twice(self):
        config, suite = blocks(PAGE, "With pytest")
        (self.folder / "relmq.test.json").write_text(json.dumps(json.loads(config) | {"mysql": self.config["mysql"]}))
        (self.folder / "test_orders.py").write_text(suite)
        self.sql("CREATE TABLE tree (id INT PRIMARY KEY, parent INT, FOREIGN KEY (parent) REFERENCES tree (id));"
                 " INSERT INTO tree VALUES (1, NULL), (2, 1)")
        for _ in range(2):
            said = self.call(sys.executable, "-m", "pytest", "test_orders.py", env={"PATH": f"{BUILD}:{ENV['PATH']}"})
            self.assertIn("2 passed", said)


class InC(Case):
    servers = ()

    def test_the_unit_test_passes(self):
        (self.folder / "test_orders.c").write_text(*blocks(PAGE, "Unit-test a C handler"))
        self.call(ENV["RELMQ_CC"], "-Wall", "-Wextra", "-Werror", "-o", "test_orders", "test_orders.c",
                  f"-I{SOURCE}/include", *ENV["RELMQ_CLIENT_CFLAGS"].split(), f"-L{BUILD}", "-lrelmq",
                  f"-Wl,-rpath,{BUILD}")
        self.call("./test_orders")
