"""What the Helm chart makes for KEDA and Prometheus. No cluster is asked."""

import json
import unittest

import yaml

from tests.rig import SOURCE, run

VALUES = {"common": {"image": "relmq"}, "secrets": {"RELMQ_SERVE_PASSWORD": "p"}, "consumer": {"replicas": 4},
          "config": {"consumer": {"queues": [{"queue": "q"}]}, "alerts": {"after": "2m"}}}
ON = {"autoscaling": {"enabled": True}}


def helm(values, status=0):
    # The first call fetches Helm, so only ctest limits the time.
    return run(SOURCE / "tests/released/helm.sh", "template", "main", SOURCE / "packaging/helm", "--namespace", "shop",
               "--values", "-", input=json.dumps(VALUES | values), timeout=None, status=status)


def render(values):
    return {(each["kind"], each["metadata"]["name"].removeprefix("main-relmq")): each
            for each in yaml.safe_load_all(helm(values).stdout) if each}


def config_of(objects):
    return json.loads(objects["ConfigMap", ""]["data"]["relmq.json"])


class Chart(unittest.TestCase):
    def test_off_by_default(self):
        for values in {}, {"autoscaling": None}:  # --reuse-values brings no defaults of a newer chart
            objects = render(values)
            self.assertFalse({"ScaledObject", "TriggerAuthentication"} & {kind for kind, _ in objects})
            self.assertEqual(objects["Deployment", "-consumer"]["spec"]["replicas"], 4)
            self.assertEqual(config_of(objects)["alerts"], {"after": "2m"})

    def test_keda_scales_only_the_consumers_by_the_metric_of_serve(self):
        objects = render(ON)
        spec = objects["ScaledObject", "-consumer"]["spec"]
        self.assertEqual((spec["scaleTargetRef"]["name"], spec["minReplicaCount"], spec["maxReplicaCount"],
                          spec["fallback"]["replicas"]), ("main-relmq-consumer", 0, 4, 1))
        self.assertEqual({name: each["spec"].get("replicas") for (kind, name), each in objects.items()
                          if kind == "Deployment"}, {"-consumer": None, "-relay": 2, "-serve": 1})

        trigger, = spec["triggers"]
        port = objects["Service", "-serve"]["spec"]["ports"][0]["port"]
        self.assertIn(trigger["metadata"]["url"],
                      [f"http://{name}:{port}/metrics" for name in config_of(objects)["serve"]["names"]])
        self.assertIn(f"| `{trigger['metadata']['valueLocation']}` |", (SOURCE / "monitoring/README.md").read_text())

        self.assertEqual(trigger["authenticationRef"]["name"], "main-relmq-serve")
        for secret in objects["TriggerAuthentication", "-serve"]["spec"]["secretTargetRef"]:
            self.assertIn(secret["key"], objects["Secret", secret["name"].removeprefix("main-relmq")]["data"])

    def test_the_fallback_stops_no_consumer(self):
        self.assertEqual(render(ON)["ScaledObject", "-consumer"]["spec"]["fallback"],
                         {"failureThreshold": 3, "replicas": 1, "behavior": "currentReplicasIfHigher"})

    def test_no_scraper_gets_a_password_that_allows_actions(self):
        scraped = ON | {"monitoring": {"serviceMonitor": True}}
        for actions in ({"config": VALUES["config"] | {"serve": {"actions": True}}},
                        {"serve": {"env": {"RELMQ_SERVE_ACTIONS": "True"}}}):
            render(actions)
            self.assertIn("RELMQ_SERVE_SECRET", helm(scraped | actions, status=1).stderr)

            for name, secret in (("main-relmq", {"secrets": VALUES["secrets"] | {"RELMQ_SERVE_SECRET": "s"}}),
                                 ("own", {"common": VALUES["common"] | {"existingSecret": "own"}})):
                objects, key = render(scraped | actions | secret), {"name": name, "key": "RELMQ_SERVE_SECRET"}
                endpoint, = objects["ServiceMonitor", ""]["spec"]["endpoints"]
                self.assertEqual((endpoint["authorization"], endpoint.get("basicAuth")), ({"credentials": key}, None))
                self.assertEqual(objects["TriggerAuthentication", "-serve"]["spec"]["secretTargetRef"],
                                 [{"parameter": "token"} | key])
                trigger, = objects["ScaledObject", "-consumer"]["spec"]["triggers"]
                self.assertEqual(trigger["metadata"]["authMode"], "bearer")
                serve, = objects["Deployment", "-serve"]["spec"]["template"]["spec"]["containers"]
                self.assertIn({"name": "RELMQ_SERVE_SECRET", "valueFrom": {"secretKeyRef": key}}, serve["env"])

    def test_values_of_an_earlier_chart_get_the_same_defaults(self):
        lacking = dict.fromkeys(("minReplicas", "messagesPerReplica", "pollingInterval", "cooldownPeriod"))
        self.assertEqual(render({"autoscaling": {"enabled": True} | lacking}), render(ON))

        objects = render({"autoscaling": {"enabled": True, "cooldownPeriod": 0}})
        self.assertEqual(objects["ScaledObject", "-consumer"]["spec"]["cooldownPeriod"], 0)

    def test_idle_queues_need_no_consumer_only_with_a_minimum_of_zero(self):
        self.assertEqual(config_of(render(ON))["alerts"], {"after": "2m", "scaled_to_zero": True})
        self.assertEqual(config_of(render({"autoscaling": {"enabled": True, "minReplicas": 1}}))["alerts"],
                         {"after": "2m"})

    def test_the_grace_period_reads_a_duration_as_relmq_does(self):
        for timeout, seconds in ("1m30s", 90), ("1.5 min", 90), ("2500ms", 2):
            values = {"config": {"publisher": {"shutdown_timeout": timeout}}}
            self.assertIn(f"terminationGracePeriodSeconds: {seconds + 15}\n", helm(values).stdout)
        for timeout in "30", "5x":
            values = {"config": {"publisher": {"shutdown_timeout": timeout}}}
            self.assertIn("no duration", helm(values, status=1).stderr)

    def test_mistakes_are_named(self):
        for mistake, text in (({"serve": {"replicas": 0}}, "serve.replicas"), ({"config": {}}, "needs consumers"),
                              ({"autoscaling": {"enabled": True, "minReplicas": 5}}, "minReplicas"),
                              ({"autoscaling": {"maxReplicas": 5}}, "maxReplicas")):
            self.assertIn(text, helm(ON | mistake, status=1).stderr)
