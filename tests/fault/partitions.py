"""partitions.py - what --partitions adds to a fault run: resizes, consumers that come and go, and the evidence that
both had an effect."""
import collections
import itertools
import signal
import time
from collections.abc import Callable

from faults import Fault, kill_leader, limit_queues
from rig.servers import ERRORS
from world import World

COUNTS = (4, 8, 3, 1)  # in turn, and then from the start
DETOUR = 6  # a count that is replaced while its resize runs
RESIZE_S = 90  # at most, before the next count is configured
RESIZES = ("resizes to more partitions", "resizes to fewer partitions", "resizes to no partitions")
HANDOVERS = "partitions handed over to a consumer that joined"
YIELDED = "goes to its owner"  # in a consumer's log


class Partitions:
    def __init__(self, world: World, consumers: dict[str, list[str]]) -> None:
        """`consumers` names the programs of each queue, which have been configured with the first count."""
        self.world = world
        self.queues = list(consumers)
        self.consumers = [name for names in itertools.zip_longest(*consumers.values()) for name in names if name]
        self.counts = itertools.cycle(COUNTS)
        self.wanted = next(self.counts)
        self.seen: dict[str, int] = {}
        self.resizes: collections.Counter[str] = collections.Counter()

    def unfinished(self) -> dict[str, int]:
        """The queues that do not have the configured count yet. Counts each resize that has ended since the last
        call, but not a queue's first."""
        rows = self.world.database.ask("SELECT queue, partitions, wanted FROM relmq_layout")
        counts = {queue.decode(): (count, wanted) for queue, count, wanted in rows}
        for queue, (count, _) in counts.items():
            before = self.seen.get(queue)
            if before and before != count:
                self.resizes[RESIZES[0 if count > before else 1 if count > 1 else 2]] += 1
            if before or count > 1:
                self.seen[queue] = count
        return {f"resize of {queue}": 1 for queue in self.queues if counts.get(queue) != (self.wanted, self.wanted)}

    def await_resize(self) -> None:
        deadline = time.monotonic() + RESIZE_S
        while time.monotonic() < deadline and not self.world.over.wait(0.5):
            try:
                if not self.unfinished():
                    return
            except ERRORS:
                continue  # the database is away

    def deploy(self, count: int, seconds: float) -> None:
        """Restarts the consumers one by one with this count."""
        if not self.seen:
            self.await_resize()
        self.wanted = count
        for name in self.consumers:
            with self.world.configuration(name) as config:
                config["consumer"]["queues"][0]["partitions"] = count
            self.world.programs[name].strike(signal.SIGTERM)
            self.world.sleep(seconds / len(self.consumers))

    def resize(self, _world: World, _target: str, seconds: float) -> str:
        self.deploy(next(self.counts), seconds)
        self.await_resize()
        return str(self.wanted)

    def resize_by_detour(self, world: World, target: str, seconds: float) -> str:
        self.deploy(DETOUR, 0)
        world.sleep(seconds)
        return self.resize(world, target, 0)

    def evidence(self) -> dict[str, int]:
        return {**{kind: self.resizes[kind] for kind in RESIZES},
                HANDOVERS: self.world.count_in_logs(self.consumers, YIELDED)}

    def tracks(self) -> list[tuple[str, tuple[float, float], list[Fault]]]:
        members = [
            Fault("SIGTERM and away:", leave(signal.SIGTERM), 3, (2, 8), lambda _: self.consumers),
            Fault("kill -9 and away:", leave(signal.SIGKILL), 3, (2, 8), lambda _: self.consumers),
            Fault("partitions full of", fill_partitions, 2, (1, 5), lambda _: self.queues),
        ]
        resizes = [Fault("resize", self.resize, 3, (0.5, 3)),
                   Fault("resize by a detour", self.resize_by_detour, 1, (1, 4))]
        return [("resizes", (4, 10), resizes), ("members", (1, 5), members)]

    def broker_faults(self) -> list[Fault]:
        """These belong to the broker's track, which takes only one node away at a time."""
        partitions = [f"{queue}.p{n}" for queue in self.queues for n in range(COUNTS[0])]
        return [Fault("leader killed of partition", kill_leader, 3, (0, 6), lambda _: partitions)]


def leave(number: int) -> Callable[[World, str, float], None]:
    def strike(world: World, target: str, seconds: float) -> None:
        world.programs[target].may_start.clear()
        world.programs[target].strike(number)
        world.sleep(seconds)
        world.programs[target].may_start.set()

    return strike


def fill_partitions(world: World, target: str, seconds: float) -> None:
    limit_queues(world, "full-partitions", rf"^{target}\.p[0-9]+$", seconds)
