"""The scenes. A scene is a function that starts an installation, does one thing to it, and repairs what it broke."""
import fnmatch
import functools
from collections.abc import Callable

from operations import keys
from operations.installation import Installation
from operations.scenes import (adoption, broker, deploy, healthy, locks, losses, message, orchestrator, outage, pace,
                               queue, restore, services, trying)

Scene = Callable[[Installation], None]

WITH_OWN_SERVERS = {  # their folders
    "restore/broker": "stack-2", "restore/replica": "stack-3", "restore/open-calls": "stack-4",
    "restore/new-address": "stack-5", "losses/replica": "stack-6"}
ON_REQUEST = ("healthy/ten-minutes", "outage/an-hour")  # too long for a pattern to choose them
# The scenes that a run with --no-broker leaves out.
NEED_A_BROKER = ("broker/*", "*-broker-*", "*/broker", "*brokers-limit", "*partitions", "orchestrator/owner-*",
                 "key/rabbitmq.*", "key/*.queues.retry", "key/*.queues.work_queue", "queue/moved", "services/*",
                 "restore/running", "restore/stopped", "restore/replica", "restore/new-address", "restore/coordinator",
                 "restore/chmod", "losses/*", "message/reordered", "pace/hot-key")


def all_scenes(build: str, with_broker: bool = True) -> dict[str, Scene]:
    """Each scene by its name, which is GROUP/WHAT. The group `key` has a deploy for each key of the configuration."""
    scenes = {f"{module.__name__.rpartition('.')[2]}/{name}": scene
              for module in (healthy, deploy, queue, pace, outage, orchestrator, message, restore, adoption, broker,
                             trying, losses, services, locks)
              for name, scene in module.SCENES.items()}
    scenes |= {"key/" + key.path.replace("[]", ""): functools.partial(deploy.change_key, key=key)
               for key in keys.read_table(build) if not keys.is_left_out(key)}
    return {name: scene for name, scene in scenes.items()
            if with_broker or not any(fnmatch.fnmatchcase(name, pattern) for pattern in NEED_A_BROKER)}
