"""Values that were written for the release's chart give the same objects with today's. No cluster is asked."""

import json
import unittest

import yaml

from tests.rig import SOURCE, run

from .comparing import leaves
from .old_and_new import HERE, OLD_SOURCE, blocks

OLD_CHART = OLD_SOURCE / "packaging/helm"
PAGE = "packaging/helm/README.md"
PARTS = ("common", "relay", "consumer", "serve", "watch", "setup", "checks")


def part(name):
    """Each key that all parts take, with a value that tells the parts apart."""
    return {"image": f"relmq:{name}", "existingSecret": name, "resources": {"limits": {"memory": f"{len(name)}Gi"}},
            "env": {name.upper(): 1, "NODE": {"valueFrom": {"fieldRef": {"fieldPath": "spec.nodeName"}}}},
            "volumes": [{"name": name, "emptyDir": {}}], "volumeMounts": [{"name": name, "mountPath": f"/{name}"}],
            "labels": {name: "label"}, "annotations": {name: "annotation"},
            "container": {"workingDir": f"/{name}"}, "pod": {"nodeSelector": {name: "node"}}}


COMMON = {
    "common": part("common") | {"existingSecret": ""}, "secrets": {"RELMQ_SERVE_PASSWORD": "a: 'b'"},
    "config": {"consumer": {"shutdown_timeout": "2m", "queues": [{"queue": "q"}]}, "checks": [{"name": "c"}],
               "serve": {"port": 1, "names": ["a.example"]}, "probes": {"port": 2}},
    "relay": {"replicas": 3}, "consumer": {"replicas": 4}, "serve": {"replicas": 5}, "watch": {"replicas": 6},
    "setup": {"enabled": True}, "checks": {"enabled": False, "schedule": "1 * * * *"},
    "autoscaling": {"enabled": True, "minReplicas": 1, "messagesPerReplica": 7, "pollingInterval": 8,
                    "cooldownPeriod": 9},
    "monitoring": {"serviceMonitor": True, "rules": True, "labels": {"team": "a"}}}
OWN = COMMON | {name: COMMON[name] | part(name) for name in PARTS}
LEAST = {"common": {"image": "relmq"}, "serve": {"replicas": 0}, "setup": {"enabled": False}, "global": {"a": 1}}


def by_name(value):
    """A variable, a port or a volume is found by its name, not its place."""
    if isinstance(value, list) and all(isinstance(each, dict) and "name" in each for each in value):
        value = {each["name"]: each for each in value}
    if not isinstance(value, dict):
        return value
    return {key: json.loads(member) if key == "relmq.json" else by_name(member) for key, member in value.items()}


def render(chart, values):
    # The first call fetches Helm, so only ctest limits the time.
    text = run(HERE / "helm.sh", "template", "main", chart, "--values", "-", input=json.dumps(values),
               timeout=None).stdout
    return {(each["kind"], each["metadata"]["name"]): by_name(each) for each in yaml.safe_load_all(text) if each}


class Chart(unittest.TestCase):
    def expect_alike(self, values):
        old, new = render(OLD_CHART, values), render(SOURCE / "packaging/helm", values)
        self.assertIn(("Deployment", "main-relmq-relay"), old)
        if watch := old.get(("Deployment", "main-relmq-watch")):  # relmq-dlx is gone
            watch["spec"]["template"]["spec"]["containers"]["watch"]["command"] = ["relmq", "parked", "watch"]

        have = leaves(new)
        for path, value in leaves(old).items():
            if value != {} and not {"checksum/inputs", "groups"} & set(path):  # the alerting rules may change
                self.assertEqual(have.get(path), value, path)
        for name in old:
            if name[0] == "Deployment":  # Kubernetes refuses an upgrade that extends the selector
                self.assertEqual(new[name]["spec"]["selector"], old[name]["spec"]["selector"])
        return new

    def test_the_values_of_the_manual(self):
        values, = (block for block in blocks(PAGE, "yaml") if "# values.yaml" in block)
        self.expect_alike(yaml.safe_load(values))

    def test_every_value(self):
        for name, keys in yaml.safe_load((OLD_CHART / "values.yaml").read_text()).items():
            self.assertLessEqual(set(keys), set(OWN[name]))
        self.expect_alike(COMMON)
        self.expect_alike(OWN)

    def test_parts_that_are_off_stay_off(self):
        self.assertEqual([name for kind, name in self.expect_alike(LEAST) if kind in ("Deployment", "Job", "CronJob")],
                         ["main-relmq-relay"])
