"""configs.py - the configurations of the scenes. Delays and thresholds are short, so an hour takes half a minute."""
import copy
import os
from typing import Any

from observer import thresholds
from world import PYTHON

Config = dict[str, Any]

HERE = os.path.dirname(os.path.abspath(__file__))
HOUR_S = 30
THRESHOLD_S = 5
TIERS = ["300ms", "1s"]

VALUES = "(:payload.n, :payload.says, :attempt, :payload.ms)"
INSERT = f"INSERT INTO effects (n, says, attempt, ms) VALUES {VALUES}"


def sql(*statements: str) -> Config:
    return {"kind": "sql", "statements": list(statements)}


def only_count(queue_name: str) -> Config:
    return sql(f"INSERT INTO counted (queue) VALUES ('{queue_name}')")


def call(procedure: str) -> Config:
    return sql(f"CALL {procedure}{VALUES}")


# A deployment fills in the words between @ signs.
HANDLERS = {
    "sql": sql(INSERT),
    "call": call("take_effect"),
    "plugin": {"kind": "plugin", "path": "@BUILD@/tests/fault/scene_plugin.so"},
    "http": {"kind": "http", "url": "http://127.0.0.1:@SERVICE@/"},
    "exec": {"kind": "exec", "command": [PYTHON, os.path.join(HERE, "effect.py")]},
}
EXTERNAL = ("http", "exec")


def queue(handler: str | Config = "sql", name: str = "orders", **keys: object) -> Config:
    return {"queue": name, "handler": HANDLERS[handler] if isinstance(handler, str) else handler, **keys}


def of_queues(*queues: Config, **consumer: object) -> Config:
    return copy.deepcopy({
        "mysql": {"connect_timeout": "2s"},
        "rabbitmq": {"connect_timeout": "15s", "heartbeat": "3s"},
        "publisher": {"lease": "3s", "poll_max": "200ms", "retry_delays": ["500ms", "2s"], "max_attempts": 100,
                      "breaker_pause": "500ms", "breaker_pause_max": "2s"},
        "consumer": {"lease": "3s", "shutdown_timeout": "10s", "report_interval": "1s", "queues": list(queues),
                     **consumer},
        "dlx": {"queues": [{"queue": each["queue"], "tiers": TIERS} for each in queues]},
        **thresholds(THRESHOLD_S),
    })


def shop(*queues: Config, **consumer: object) -> Config:
    """These queues, and `mails`, which no scene touches and which must not suffer."""
    return of_queues(*queues, queue(name="mails"), **consumer)


STEPS = ("pay", "ship")


def coordinator(within: str) -> Config:
    """Each message of `orders` starts a saga, whose end is the message's effect."""
    ends = [queue(sql(INSERT.replace(":payload.says", f"'{end}'")), f"orders.{end}") for end in ("done", "undone")]
    steps = [{"name": step, "command": f"orders.{step}", "undo": f"orders.un{step}"} for step in STEPS]
    saga = {"name": "orders", "queue": "orders", "within": within, "done": "orders.done", "undo": "orders.undone"}
    return shop(queue({"kind": "saga"}), *ends) | {"sagas": [saga | {"steps": steps}]}


def participants() -> Config:
    def handler(step: str, sign: int) -> Config:
        return sql(f"INSERT INTO steps (n, step, sign) VALUES (:payload.n, '{step}', {sign})")

    return of_queues(*(queue(handler(step, 1), f"orders.{step}") for step in STEPS),
                     *(queue(handler(step, -1), f"orders.un{step}", undoes=f"orders.{step}") for step in STEPS))


def with_participants(config: Config) -> Config:
    """Without a broker, a saga's participants have the coordinator's database."""
    config = copy.deepcopy(config)
    for section in ("consumer", "dlx") if "sagas" in config else ():
        config[section]["queues"] += participants()[section]["queues"]
    return config


def _section(config: Config, path: str) -> tuple[Config, str]:
    """A path is written as in --help-config. `[]` stands for the first entry of a list."""
    *sections, key = path.split(".")
    for name in sections:
        config = config[name[:-2]][0] if name.endswith("[]") else config.setdefault(name, {})
    return config, key


def value_of(config: Config, path: str, default: Any) -> Any:
    section, key = _section(copy.deepcopy(config), path)
    return section.get(key, default)


def changed(config: Config, values: dict[str, Any]) -> Config:
    """A copy with these values at these paths."""
    config = copy.deepcopy(config)
    for path, value in values.items():
        section, key = _section(config, path)
        section[key] = copy.deepcopy(value)
    return config
