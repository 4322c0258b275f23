"""keys.py - draws a change of one configuration key. The keys come from --help-config, so a new key is covered at once
if its type gives another value. For any other, a test fails until the key has a line in VALUES or in LEFT_OUT."""
import json
import os
import random
import re
import subprocess
from collections.abc import Iterator
from typing import Any, NamedTuple

from operations import configs
from operations.configs import INSERT, Config

QUEUE, HANDLER = "consumer.queues[].", "consumer.queues[].handler."
SERVERS = ("mysql", "rabbitmq")
WITH_TLS = {"enabled": True, "ca_file": "@TLS@/ca.pem"}
HTTPS = {"kind": "http", "url": "https://localhost:@SERVICE@/", "tls": {"ca_file": "@TLS@/ca.pem"}}
UNITS_MS = {"ms": 1, "s": 1000, "m": 60_000, "h": 3_600_000, "d": 86_400_000}

# Patterns of the keys that no drawn deploy changes, with the reason.
LEFT_OUT = {
    r"defaults": "changes no setting",
    r"(mysql|rabbitmq)\.(hosts?|port|socket|user|password_file|database|vhost|management_url)":
        "says where the servers are, which only the rig knows",
    r".*\.tls\.\w+_file": "names a file, which only the rig knows",
    r"(checks|reconcile|serve|services|probes)\b.*|alerts\.(?!window|growing_interval|installation).*":
        "is not on the way of a message",
    r"(consumer|dlx)\.queues(\[\]\.queue)?": "names queues, which the scenes queue/* change",
    r"sagas(\[\]\.(name|queue|undo|done|steps(\[\]\.(command|undo))?))?|.*\.undoes": "would make another saga",
    r"broker|.*\.bindings(\[\]\..*)?": "changes where messages go, which the scenes broker/* and queue/* do",
    r"publisher\.exchanges": "changes only what setup creates and prints",
    r"publisher\.unroutable\..*": "needs events without a subscriber, which the scenes message/events-* write",
    r".*\.for_each": "needs an array, which the messages lack",
    r".*\.handler\.verdict": "needs a service that answers with a verdict, which ./dev languages has",
    r".*\.when\[\]\..*": "changes with handler.when",
}
# The values that a type does not give, or where most values would break the application itself.
VALUES: dict[str, list[Any]] = {
    "rabbitmq.server_name": ["localhost"],
    **{f"{server}.tls.min_version": ["1.3"] for server in SERVERS},
    "rabbitmq.heartbeat": ["2s", "12s"],
    "publisher.retry_delays": [["100ms"], ["1s", "3s", "9s"]],
    "publisher.default_content_type": ["", "application/json"],
    "publisher.rate_limit": [300],
    "consumer.prefetch": [50, 1500],
    "consumer.memory": [0, 1000],
    "consumer.renew_after": ["0s", "2s"],
    "consumer.spill_directory": ["@FOLDER@"],
    QUEUE + "name": ["orders.renamed"],
    QUEUE + "id_from": ["payload.n", "random", "cloudevent"],
    QUEUE + "once_per": ["payload.n"],
    QUEUE + "compare": [[]],
    QUEUE + "key_from": ["payload.n", "routing_key"],
    QUEUE + "isolation": ["read committed", "server", "repeatable read", "serializable"],
    QUEUE + "time_zone": ["UTC", "server", "+08:00"],
    QUEUE + "batch_max": [0, 1, 20, 500],
    QUEUE + "max_attempts": [4, 20],
    QUEUE + "concurrency": [0, 5, 50, 400],
    QUEUE + "rate": [0, 300],
    QUEUE + "partitions": [1, 2, 5],
    HANDLER + "kind": list(configs.HANDLERS.values()),  # its other keys change with it
    HANDLER + "statements": [["DO 1", INSERT]],
    HANDLER + "statements[].sql": [INSERT.replace("INSERT", "REPLACE")],
    HANDLER + "when": [[{"type": "", "statements": [{"sql": INSERT, "changes": "required"}]}]],
    HANDLER + "type_from": ["payload.n"],
    HANDLER + "path": ["@BUILD@/tests/./fault/scene_plugin.so"],
    HANDLER + "argument": ["another"],
    HANDLER + "url": ["http://127.0.0.1:@SERVICE@/v2"],
    HANDLER + "tls.min_version": ["1.3"],
    HANDLER + "headers_file": [os.devnull],
    HANDLER + "cloudevents_source": ["/shop"],
    HANDLER + "command": [["env", *configs.HANDLERS["exec"]["command"]]],
    HANDLER + "directory": ["/"],
    "sagas[].steps[].name": ["charge"],
    "sagas[].steps[].within": ["5m"],
    **{entry + "tiers": [["400ms"], ["300ms", "1s", "3s"]] for entry in (QUEUE, "dlx.queues[].")},
    "alerts.installation": ["staging"],
    "log.level": ["debug"],  # the rig reads the lines of `info`
}
# What a key needs beside it, before and after the change.
BESIDE: dict[str, dict[str, Any]] = {
    **{f"{HANDLER}statements[].{key}": {HANDLER + "statements": [{"sql": INSERT}]} for key in ("sql", "changes")},
    # The servers' certificate has a name, and no address.
    **{f"{server}.tls.enabled": {f"{server}.host": "localhost"} for server in SERVERS},
    **{f"{server}.tls.{key}": {f"{server}.host": "localhost", f"{server}.tls": WITH_TLS}
       for server in SERVERS for key in ("verify", "any_name", "min_version")},
    "rabbitmq.server_name": {"rabbitmq.host": "localhost", "rabbitmq.tls": WITH_TLS},
    **{f"{HANDLER}tls.{key}": {QUEUE + "handler": HTTPS} for key in ("verify", "any_name", "min_version")},
    # The queue's own entry describes its ladder, and dlx.queues only that of the other queue.
    **{QUEUE + key: {"dlx.queues": [{"queue": "mails", "tiers": configs.TIERS}], QUEUE + "tiers": ["500ms"]}
       for key in ("tiers", "work_queue")},
}


class Key(NamedTuple):
    path: str
    default: str
    help: str  # ends with the type and the range


def read_table(build: str) -> list[Key]:
    text = subprocess.check_output([os.path.join(build, "relmq-consumer"), "--help-config"], text=True)
    return [Key(*found) for found in re.findall(r"^(\S+) (?:= )?(.*)\n +(.*)$", text, re.M)]


def is_left_out(key: Key) -> bool:
    return any(re.fullmatch(pattern, key.path) for pattern in LEFT_OUT)


def milliseconds(duration: str) -> int:
    digits = duration.rstrip("mshd")
    return int(digits) * UNITS_MS[duration[len(digits):]]


def scaled(now: int, low: int, high: int) -> list[int]:
    return [n for n in (max(now // 4, low, 1), min(now * 4, high)) if now and n != now]


def other_values(key: Key, config: Config) -> list[Any]:
    """A quarter and four times the present value, or each choice. Empty if the type gives none."""
    kind = key.help.rpartition("; ")[2]
    now = configs.value_of(config, key.path, None if key.default[0] in "([" else json.loads(key.default))
    if key.path in VALUES:
        values = VALUES[key.path]
    elif found := re.match(r"a whole number from (\d+) to (\d+)", kind):
        values = scaled(now, *map(int, found.groups()))
    elif found := re.match(r'a duration .* from "(\w+)" to "(\w+)"', kind):
        values = [f"{ms}ms" for ms in scaled(*map(milliseconds, (now, *found.groups())))]
    else:
        values = [True, False] if kind == "true or false" else re.findall(r'"(\w+)"', kind)
    return [value for value in values if value != now]


def draw_queue(chance: random.Random, handlers: tuple[str, ...] = tuple(configs.HANDLERS), **keys: object) -> Config:
    """A queue as a team might have it. A key with its default is left out."""
    handler = chance.choice(handlers)
    drawn = {"on_retry": chance.choice((None, None, "pass")), "partitions": chance.choice((None, None, 3)),
             "concurrency": chance.choice((None, 10)) if handler in configs.EXTERNAL else None}
    return configs.queue(handler, **{key: value for key, value in (drawn | keys).items() if value})


def draw_config(key: Key, chance: random.Random) -> Config:
    """A configuration in which the key has a meaning. A key's help begins with the kinds of handler that it is for."""
    if key.path.startswith("sagas"):
        return configs.coordinator("10m")
    named = ["sql"] if "statements" in key.path else key.help.partition(":")[0].split(", ")
    handlers = tuple(kind for kind in configs.HANDLERS if kind in named) or tuple(configs.HANDLERS)
    return configs.changed(configs.shop(draw_queue(chance, handlers)), BESIDE.get(key.path, {}))


def draw_changes(key: Key, chance: random.Random) -> Iterator[tuple[Config, Config]]:
    """Configurations before and after, in either direction. The caller takes the first pair that relmq accepts."""
    for _ in range(100):
        config = draw_config(key, chance)
        change = {key.path.removesuffix(".kind"): chance.choice(other_values(key, config))}
        if key.path.endswith("tls.enabled"):
            change[key.path.replace("enabled", "ca_file")] = "@TLS@/ca.pem"
        other = configs.changed(config, change)
        if other != config:
            yield (config, other) if chance.random() < 0.5 else (other, config)


def describe(queue: Config) -> str:
    handler = next((name for name, each in configs.HANDLERS.items() if each == queue["handler"]), None)
    keys = [f"{key} {value}" for key, value in queue.items() if key not in ("queue", "handler")]
    return ", ".join([handler or queue["handler"]["kind"], *keys])
