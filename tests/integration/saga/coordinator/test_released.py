"""Sagas that today's programs share with a coordinator of version 0.2.0."""

from pathlib import Path
from unittest.mock import patch

from tests.rig import ENV

from . import test_way_out
from .sagas import step
from .test_way_out import TENANT, config


class Released(test_way_out.Shop):
    defaults = None  # 0.2.0 has no such key

    def released(self):
        return patch.object(self, "programs", Path(ENV["RELEASED_DIR"], "build"))

    def test_the_old_coordinator_hands_on_what_todays_has_kept_and_follows_a_skip(self):
        today = self.consumer({"sagas": config(step("typo"))["sagas"]})
        own = TENANT | {"rate": 1.5, "roles": ["a", None], "empty": ""}
        self.until_handled(self.send(self.saga, own))
        self.stop(today)
        with self.released():
            self.consumer(config(step("typo")))
        self.until_state("RUNNING typo")
        self.get_stuck("typo", 2)
        self.assertEqual(self.headers(), [own] * 3)
        self.operate("skip")
        self.until_released()
        with self.released():
            self.assertIn("an operator ran saga skip (the broker has refused", self.operate("show"))

    def test_a_saga_that_the_old_skip_left_stuck_goes_on(self):
        with self.released():
            old = self.consumer({"sagas": config(step("typo"))["sagas"]})
            self.until_handled(self.send(self.saga, TENANT | {"tenant": "acme"}))
            self.answer("stock", "done")
            self.until_state("RUNNING typo")
            self.get_stuck("typo", 2)
            self.operate("skip")
            self.expire()
            self.until_state("STUCK typo")
        self.stop(old)
        self.consumer({"sagas": config(step("typo"))["sagas"]})
        self.operate("skip")
        self.answer("stock", "undone")
        self.until_state("UNDONE")
        self.assertEqual(self.headers(), [{"tenant": "acme"}] * 2)
