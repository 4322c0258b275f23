#!/usr/bin/python3
"""test_folder.py - a fault run removes only the remains of a run that has ended."""
import tempfile
import unittest
from pathlib import Path

from fault import prepare_folder
from rig.servers import Failed


class Folder(unittest.TestCase):
    def setUp(self):
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.log = self.folder / "relay.log"

    def assert_refused(self, reason):
        self.log.touch()
        self.assertRaisesRegex(Failed, reason, prepare_folder, str(self.folder))
        self.assertTrue(self.log.exists())

    def test_of_a_run_that_has_ended(self):
        (self.folder / "of-a-fault-run").touch()
        self.log.touch()
        prepare_folder(str(self.folder))
        self.assertFalse(self.log.exists())

    def test_of_a_run_that_goes_on(self):
        prepare_folder(str(self.folder))
        self.assert_refused("another fault run uses")

    def test_of_something_else(self):
        self.assert_refused("neither empty nor of an earlier run")


if __name__ == "__main__":
    unittest.main()
