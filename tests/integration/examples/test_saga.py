"""examples/saga runs to its end, and so passes its own checks."""

import sys
import unittest

from tests.rig import SOURCE, run


class Saga(unittest.TestCase):
    def test_the_example_passes(self):
        run(sys.executable, "-B", "-m", "examples.saga.run", cwd=SOURCE, timeout=590)  # it checks the effects
