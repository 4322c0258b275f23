"""examples/embedded, as `./dev example embedded` runs it. tests/library/test_service.py has more cases."""

import sys

from tests.rig import SOURCE, Case


class Embedded(Case):
    def test_each_order_has_one_coupon_despite_a_kill(self):
        out = self.call(sys.executable, "-B", "-m", "examples.embedded.run", cwd=SOURCE, timeout=400)
        self.assertRegex(out, r"ends with status 0; the first (\d\d+) orders have \1 coupons")  # none lost or doubled
