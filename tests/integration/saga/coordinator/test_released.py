"""A saga that a coordinator of version 0.2.0 has left stuck by a fault of that version."""

from pathlib import Path
from unittest.mock import patch

from tests.rig import ENV

from . import test_way_out
from .sagas import step
from .test_way_out import TENANT, config


class Released(test_way_out.Shop):
    def released(self):
        return patch.object(self, "programs", Path(ENV["RELEASED_DIR"], "build"))

    def test_a_saga_that_the_old_skip_left_stuck_goes_on(self):
        with self.released():
            self.call("relmq-dlx", "declare", config={"dlx": {"queues": [{"queue": "order.saga"}]}})  # its retry tiers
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
