"""with_operations.py - what --with-operations adds to a fault run: rolling deploys, restart loops, pauses by hand, and
outages of the service. A restore loses messages by design, so only the scenes of operations/ have one."""
import collections
import random
import signal
from collections.abc import Callable
from pathlib import Path

from check_calls import CONCURRENCY
from faults import Fault
from rig.servers import wait_until
from world import World

CONSUMER_KEYS = {"workers": (1, 2, 3, 4), "batch_max": (50, 100, 300)}
CONCURRENCIES = (CONCURRENCY // 2, CONCURRENCY * 4 // 5, CONCURRENCY)  # the checker allows no more
RELAY_KEYS = {"window": (200, 1000, 2000)}
RESTARTS = 8  # of a restart loop
DEPLOYS, OUTAGES, PAUSES = "rolling deploys with changed keys", "outages of the service", "pauses by hand"


class Operations:
    def __init__(self, world: World, consumers: dict[str, list[str]], seed: int) -> None:
        """`consumers` names the programs of each queue."""
        self.world = world
        self.consumers = consumers
        self.chance = random.Random(f"{seed} keys")
        self.done: collections.Counter[str] = collections.Counter()

    def draw(self, keys: dict[str, tuple[int, ...]]) -> dict[str, int]:
        return {key: self.chance.choice(values) for key, values in keys.items()}

    def roll(self, names: list[str], change: Callable[[dict], None], seconds: float) -> None:
        for name in names:
            with self.world.configuration(name) as config:
                change(config)
            self.world.programs[name].strike(signal.SIGTERM)
            self.world.sleep(seconds / len(names))
        self.done[DEPLOYS] += 1

    def deploy_consumers(self, _world: World, queue: str, seconds: float) -> None:
        keys, concurrency = self.draw(CONSUMER_KEYS), self.chance.choice(CONCURRENCIES)

        def change(config: dict) -> None:
            config["consumer"] |= keys
            for each in config["consumer"]["queues"]:
                if "concurrency" in each:
                    each["concurrency"] = concurrency

        self.roll(self.consumers[queue], change, seconds)

    def deploy_relays(self, world: World, _target: str, seconds: float) -> None:
        keys = self.draw(RELAY_KEYS)
        self.roll(list(world.PUBLISHERS), lambda config: config["publisher"].update(keys), seconds)

    def restart_again_and_again(self, world: World, queue: str, seconds: float) -> None:
        for _ in range(RESTARTS):
            for name in self.consumers[queue]:
                world.programs[name].strike(signal.SIGTERM)
            world.sleep(seconds / RESTARTS)

    def pause(self, world: World, queue: str, seconds: float) -> None:
        """A command that fails may still have had its effect."""
        try:
            wait_until(lambda: world.tool("relmq", "queue", "pause", queue) is not None, 120, f"{queue} paused")
            world.sleep(seconds)
            self.done[PAUSES] += 1
        finally:
            wait_until(lambda: world.tool("relmq", "queue", "resume", queue) is not None, 120, f"{queue} resumed")

    def answer(self, world: World, status: str, seconds: float) -> None:
        outage = Path(world.path("outage"))
        outage.with_suffix(".new").write_text(status, encoding="ascii")
        outage.with_suffix(".new").rename(outage)
        world.sleep(seconds)
        outage.unlink()
        self.done[OUTAGES] += 1

    def evidence(self) -> dict[str, int]:
        return {kind: self.done[kind] for kind in (DEPLOYS, OUTAGES, PAUSES)}

    def tracks(self) -> list[tuple[str, tuple[float, float], list[Fault]]]:
        queues = list(self.consumers)
        deploys = [
            Fault("rolling deploy of", self.deploy_consumers, 5, (2, 10), lambda _: queues),
            Fault("rolling deploy of the relays", self.deploy_relays, 1, (2, 10)),
            Fault("restart loop of", self.restart_again_and_again, 2, (4, 10), lambda _: queues),
            Fault("pause by hand of", self.pause, 2, (2, 10), lambda _: queues),
        ]
        outages = [Fault("service overloaded:", self.answer, 3, (5, 40), lambda _: ["503", "429"]),
                   Fault("service restarts:", self.answer, 1, (1, 5), lambda _: ["404"])]
        return [("deploys", (5, 15), deploys), ("outages", (40, 100), outages)]
