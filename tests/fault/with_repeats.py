"""with_repeats.py - what --repeats adds to a fault run: queues with once_per, and the evidence that it had work to do.

application/repeats.py writes the repeats, and check_repeats.py judges them."""
import check_repeats
from rig.servers import ERRORS
from world import World

ONCE_PER = "payload.request"
CONSUMERS = "orders-1", "orders-2"  # with --batches, the second runs its `sql` handler in another way
DROPPED = "is a duplicate by once_per"  # in a consumer's log
FAIL_POINT = "consumer.duplicate_recorded"  # a duplicate's id is DONE, and its message is not yet settled


class Repeats:
    def __init__(self, world: World) -> None:
        self.world = world
        self.ahead = dict.fromkeys([check_repeats.AHEAD], 0)  # as last counted
        if world.kills_at:
            world.kills_at[FAIL_POINT] = 0

    def evidence(self) -> dict[str, int]:
        try:
            self.ahead = check_repeats.ahead(self.world.database, self.world.QUEUES)
        except ERRORS:
            pass  # the database is away

        return self.ahead | {f"lines about drops in the log of {name}": self.world.count_in_logs([name], DROPPED)
                             for name in CONSUMERS}
