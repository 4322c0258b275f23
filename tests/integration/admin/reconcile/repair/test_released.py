"""What docs/guides/UPGRADING.md says of a consumer of 0.1.0."""

from pathlib import Path
from unittest.mock import patch

from tests.rig import ENV

from .points import Points, announce, service


class Released(Points):
    defaults = None  # 0.1.0 has no such key

    def test_the_consumer_absorbs_a_repeated_repair_and_runs_a_late_original(self):
        self.orders(2)
        self.repair(new=2)
        self.repair(repeated=2)
        self.sql(announce("id = 2"))
        del self.config["serve"]  # 0.1.0 has no such section
        with patch.object(self, "programs", Path(ENV["RELEASED_DIR"], "build")):
            self.consumer(service())
        self.drain()
        self.assertEqual(self.booked(), ["1 10", "2 20"])
