"""trying.py - an operator tries, sends and watches beside the traffic, which must not suffer."""
import json
import signal

from operations import configs
from operations.installation import Installation
from rig.servers import wait_until


def before_replay(it: Installation) -> None:
    """A parked message is tried before and after the fix. A trial that left an effect would show as a doubled one."""
    it.start(configs.shop(configs.queue(it.chance.choice(("sql", "call")), max_attempts=3)))
    numbers = it.traffic.write(3, says="fails")
    wait_until(lambda: it.parked() == len(numbers), 60, "the parked messages")
    trial = "relmq", "try", "orders", "--parked", f"m{it.chance.choice(numbers)}"
    it.shop.tool(*trial, good=(4,))
    it.database.ask("INSERT INTO mended VALUES (1)")
    it.shop.tool(*trial, good=(0,))
    it.findings["wrong effects"] += len(numbers) - it.without_effect(numbers)
    it.shop.tool("relmq", "parked", "replay", "--yes")
    it.await_effects(numbers)


def send_and_tail(it: Installation) -> None:
    """`send --wait` ends only after the effect, also around a kill of a consumer, and `tail` has each effect once."""
    it.start(configs.shop(configs.queue()))
    for says in "", "late", "":
        with it.traffic.pause:
            n = it.traffic.count
            it.traffic.count += 1
            it.database.ask(f"INSERT INTO written VALUES ({n}, 'orders', 'sent', '{says}')")
        it.shop.tool("relmq", "send", "--timeout", "1m", "--id", f"m{n}", "--key", "sent", "orders",
                     json.dumps({"n": n, "says": says, "ms": 0}))
        it.findings["failed steps"] += it.without_effect(range(n, n + 1))
        if says == "late":
            it.consumers[0].restart(signal.SIGKILL)
    effects = [f"m{n}" for n, in it.database.ask("SELECT n FROM effects")]
    lines = it.shop.tool("relmq", "tail", "--once", "--json", "--since", "1h").splitlines()
    done = [line["msg_id"] for line in map(json.loads, lines) if line["outcome"] == "done"]
    it.report("failed steps", [f"tail shows {name} {done.count(name)} times" for name in effects
                               if done.count(name) != 1])


SCENES = {"before-replay": before_replay, "send-and-tail": send_and_tail}
