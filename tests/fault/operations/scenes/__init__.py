"""The scenes. A scene is a function that starts an installation, does one thing to it, and repairs what it broke."""
import functools
from collections.abc import Callable

from operations import keys
from operations.installation import Installation
from operations.scenes import adoption, deploy, healthy, message, orchestrator, outage, queue, restore

Scene = Callable[[Installation], None]

WITH_OWN_SERVERS = {"restore/broker": "stack-2", "restore/replica": "stack-3"}  # their folders
ON_REQUEST = ("healthy/ten-minutes", "outage/an-hour")  # too long for a pattern to choose them


def all_scenes(build: str) -> dict[str, Scene]:
    """Each scene by its name, which is GROUP/WHAT. The group `key` has a deploy for each key of the configuration."""
    scenes = {f"{module.__name__.rpartition('.')[2]}/{name}": scene
              for module in (healthy, deploy, queue, outage, orchestrator, message, restore, adoption)
              for name, scene in module.SCENES.items()}
    return scenes | {"key/" + key.path.replace("[]", ""): functools.partial(deploy.change_key, key=key)
                     for key in keys.read_table(build) if not keys.is_left_out(key)}
