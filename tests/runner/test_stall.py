"""./dev test --stall freezes the servers, and leaves none frozen. A quick case cannot stop the shared servers."""

import re
import sys
from pathlib import Path

from tests.rig import ENV, SOURCE, Case, stack


class Servers(Case):
    def frozen(self):
        pids = re.findall(r"(?:mysqld|broker) running, pid (\d+)", stack("status").stdout)
        return sum("T (stopped)" in Path(f"/proc/{pid}/status").read_text() for pid in pids)

    def test_an_interrupted_run_lets_the_servers_go_on(self):
        (self.folder / "stack").symlink_to(self.env["RELMQ_STACK_DIR"])  # and not the servers of other tests
        stall = self.start(sys.executable, "-B", "-m", "tests.runner.stall", "1", self.folder / "stack",
                           "tail", "-f", "/dev/null", cwd=SOURCE)
        self.until(self.frozen)
        stall.terminate()
        self.ends(stall, 143)
        self.assertEqual(self.frozen(), 0)

    def test_shared_servers_are_not_restarted(self):
        refused = stack("restart-db", env=ENV | {"RELMQ_STACK_SHARED": "yes"}, status=1)
        self.assertIn("cannot be a quick one", refused.stderr)
