"""Each configuration key of the release keeps its default, its range and its choices, or is refused with a step."""

import copy
import json
import re

from tests.rig import ENV

from .comparing import leaves
from .old_and_new import NEW, OLD, OldAndNew

QUICK = "relmq-publisher"  # all programs share the table of keys, and this one starts fastest
# The values that the upgrade steps name; publisher.indexes and alerts.ids_reused are gone altogether.
GONE = {"defaults": ("0.4", "0.5"), "publisher.indexes": ("all", "needed"), "publisher.keyed_priority": ("warn",),
        "consumer.queues[].on_error": ("outage",), "consumer.queues[].retry": ("ladder",),
        "dlx.queues[].retry": ("ladder",), "alerts.ids_reused": ("0s",)}
TLS = {"verify": True} | {key: f"{ENV['RELMQ_TLS_DIR']}/{file}" for key, file in
                          (("ca_file", "ca.pem"), ("cert_file", "client.pem"), ("key_file", "client.key"))}
HANDLERS = [
    {"kind": "sql", "statements": ["DO 1"], "when": [{"type": "t", "statements": ["DO 2"]}], "missing": "reject"},
    {"kind": "plugin", "path": str(OLD / "examples/plugin/count_plugin.so"), "argument": "a"},
    {"kind": "http", "url": "https://127.0.0.1/", "headers_file": "headers", "tls": TLS},
    {"kind": "exec", "command": ["cat"], "directory": "."},
]
SERVER = {"hosts": ["127.0.0.1:1", "[::1]"], "user": "u", "password_file": "owner.password",
          "tls": TLS | {"enabled": True}}
STATEMENTS = [{"sql": "DELETE FROM t", "changes": "required"}]
SAGA = {"name": "s", "queue": "s", "steps": [{"name": "a", "command": "a", "undo": "u"}]}
REPAIR = "INSERT INTO message_outbox (msg_id, business_key) SELECT :repair_id, :key"
CHECK = {"name": "c", "expected": {"sql": "SELECT 1"}, "found": {"sql": "SELECT 1"}, "repair": {"sql": REPAIR}}
HANDLER = {"kind": "sql", "statements": STATEMENTS, "when": [{"type": "t", "statements": STATEMENTS}]}
WHEN = [{"exchange": "a", "routing_key": "b.*", "statements": ["DO 2"]}]
EACH = [{"sql": "DO :item, :index", "for_each": "payload.lines?"}]
QUEUES = {"consumer": {"queues": [{"queue": "q", "handler": HANDLER}]}, "sagas": [SAGA], "checks": [CHECK],
          "dlx": {"queues": [{"queue": "q", "tiers": ["7s"]}, {"queue": "s"}]},
          "reconcile": {"servers": [{"name": "other", "mysql": {"host": "::1"}}]},
          "publisher": {"unroutable": {"events": [{"exchange": "a", "then": "drop"}]}},
          "services": [{"name": "s", "url": "http://127.0.0.1:1", "secret_file": "owner.password"}]}
# Texts and lists. Numbers, durations and choices are taken from the release's --help-config.
WRITTEN = [
    {},
    {"mysql": SERVER | {"database": "d"}, "rabbitmq": SERVER | {"vhost": "v"}},
    {"mysql": {"host": "::1", "socket": "socket"}, "rabbitmq": {"host": "::1"},
     "publisher": {"retry_delays": ["1ms", "30d"]}, "consumer": {"spill_directory": "/tmp"}},
    *({"consumer": {"queues": [{"queue": "q", "name": "n", "id_from": "header.id", "handler": handler}]}}
      for handler in HANDLERS),
    {"rabbitmq": {"management_url": "http://127.0.0.1:1"}, "publisher": {"default_content_type": "text/plain"},
     "sagas": [SAGA | {"undo": "cancel", "done": "d"}],
     "consumer": {"queues": [{"queue": "a", "handler": HANDLER | {"type_from": "payload.type"}},
                             {"queue": "u", "undoes": "a", "handler": HANDLER}]},
     "alerts": {"command": ["cat"], "directory": ".", "url": "https://127.0.0.1/", "ca_file": TLS["ca_file"]},
     "serve": {"host": "::1", "names": ["a.example"], "password_file": "owner.password"}},
    {"alerts": {"url_file": "url"}},
    {"checks": [CHECK | {side: {"command": ["cat"], "directory": "."} for side in ("expected", "found")}]},
    *({"checks": [CHECK | {side: {"sql": ["SELECT", "1"], "server": "other"} for side in ("expected", "found")}
                  | {"time_zone": "+08:00", "repair": {"sql": REPAIR, "extra_sql": REPAIR, "repeatable": True}}],
       "reconcile": {"spill_directory": "/tmp", "servers": [{"name": "other", "mysql": server}]}}
      for server in (SERVER | {"database": "d"}, {"host": "::1", "socket": "socket"})),
    {"consumer": {"queues": [{"queue": "q", "concurrency": 10000,
                              "handler": HANDLERS[2] | {"cloudevents_source": "/shop"}}]},
     "alerts": {"secret_file": "owner.password"}, "probes": {"host": "::1"},
     "serve": {"actions": True, "password_file": "owner.password", "user_header": "X-User"}},
    {"consumer": {"queues": [{"queue": "q", "rate": 0.125, "handler": HANDLERS[0],
                              "bindings": [{"exchange": "a"}, {"exchange": "b", "routing_key": "c.*"}]}]},
     "rabbitmq": SERVER | {"server_name": "mq.example"}, "alerts": {"installation": "staging"}},
    {"$schema": "relmq.schema.json", "rabbitmq": {"management_url": "http://127.0.0.1:1/api"}},
    {"consumer": {"queues": [{"queue": "q", "tiers": ["7s"], "bindings": [{"exchange": "a"}],
                              "handler": HANDLERS[0] | {"when": WHEN}},
                             {"queue": "f", "work_queue": "foreign", "handler": HANDLERS[0]}]},
     "publisher": {"unroutable": {"events": [{"exchange": "a", "routing_key": "*.b", "then": "wait"}]}},
     "services": [{"name": "s", "url": "https://127.0.0.1:1", "ca_file": TLS["ca_file"]}],
     "serve": {"secret_file": "owner.password"}},
    {"consumer": {"queues": [{"queue": "q", "key_from": "payload.table,payload.row",
                              "handler": {"kind": "sql", "statements": EACH,
                                          "when": [{"type": "t", "statements": EACH}]}},
                             {"queue": "e", "once_per": "payload.id", "time_zone": "+08:00",
                              "handler": {"kind": "embedded"}}]}},
]


def edge_values(description):
    rule = description.rsplit("; ", 1)[-1]
    if bounds := re.search(r'from (\d+|"\w+") to (\d+|"\w+")', rule):
        return map(json.loads, bounds.groups())
    return map(json.loads, re.findall(r'"[\w.]+"|true|false', rule))


def settings(shown):
    """What the release's --show-config prints, without the keys that are gone, and without the defaults of TLS: today
    the host decides."""
    config = json.loads(shown)
    for server in config, *config["reconcile"]["servers"]:
        for tls in (server[name]["tls"] for name in ("mysql", "rabbitmq") if name in server):
            if not tls["enabled"]:
                del tls["enabled"], tls["verify"]
    del config["publisher"]["indexes"], config["alerts"]["ids_reused"]
    return config


def with_key(key, value):
    config = section = copy.deepcopy(QUEUES)
    *parents, last = key.split(".")
    for name in parents:
        section = section[name[:-2]][0] if name.endswith("[]") else section.setdefault(name, {})
    section[last] = value
    if key.startswith("rabbitmq.tls."):  # the changelog's step: the other keys of TLS need this one
        section.setdefault("enabled", True)
    return config


class Config(OldAndNew):
    def test_every_key(self):
        for key in ("HOST", "PORT", "SOCKET", "USER", "DATABASE"):  # these now replace the defaults
            del self.env[f"RELMQ_MYSQL_{key}"]
        (self.folder / "headers").write_text("X-Test: 1\n")
        (self.folder / "url").write_text("https://127.0.0.1/\n")
        keys = dict(re.findall(r"^(\S+) .*\n +(.*)", self.output(OLD / "relmq", "--help-config"), re.M))
        self.assertGreater(len(keys), 80)
        untried = set(keys) - {"defaults", "publisher.indexes", "consumer.queues[].retry", "dlx.queues[].retry",
                               "alerts.ids_reused"}
        edges = [with_key(key, value) for key in sorted(untried) for value in edge_values(keys[key])
                 if value not in GONE.get(key, ())]
        for config in WRITTEN + edges:
            self.config = config | {"defaults": "0.7"}
            program = "relmq" if config in WRITTEN else QUICK
            old = self.capture(OLD / program, "--show-config", status=(0, 2))
            if old.returncode != 0:
                self.assertNotIn(config, WRITTEN, old.stderr)
                continue  # the value does not go with the other keys
            with self.subTest(config=config):
                self.expect_superset(settings(old.stdout), json.loads(self.output(NEW / program, "--show-config")))
            untried -= {re.sub(r"\.\d+", "[]", ".".join(map(str, path[:n + 1])))
                        for path in leaves(config) for n in range(len(path))}
        self.assertEqual(untried, set())

    def test_what_is_gone_is_refused_with_a_step(self):
        for key, values in GONE.items():
            for value in values:
                with self.subTest(key=key, value=value):
                    self.config = with_key(key, value)
                    self.call(OLD / QUICK, "--show-config")
                    self.assertRegex(self.call(NEW / QUICK, "--show-config", status=2), r"is gone: \w+")
