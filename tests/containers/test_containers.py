"""The image, compose.yaml and the chart, against real servers. run.sh builds the images, and starts this."""

import base64
import functools
import graphlib
import json
import os
import re
import subprocess
import tempfile
import time
import unittest
import urllib.error
import urllib.request
from pathlib import Path
from urllib.parse import quote

from examples.stage import PATIENCE_S, ROOT, STACK, output_of
from tests.containers.cluster import NAMESPACE, Cluster
from tests.containers.engine import Container, Image
from tests.packaging.scratch import VERSION, main

SERVERS = ROOT / "build/containers/stack"
CHART = ROOT / "packaging/helm"
SHOP = ROOT / "examples/shop"
stack = {}
image = functools.cache(Image)


def setUpModule():
    os.environ |= {"RELMQ_STACK_SYNC": "no", "no_proxy": "*"}
    output_of(STACK, "wipe", SERVERS)
    unittest.addModuleCleanup(output_of, STACK, "wipe", SERVERS)
    unittest.addModuleCleanup(output_of, "buildah", "rm", "--all")
    output_of(STACK, "up", SERVERS)
    stack.update(line.split("=", 1) for line in (SERVERS / "env").read_text().splitlines())
    for usual, name in (3306, "MYSQL"), (5672, "AMQP"), (15672, "MGMT"):
        forwarder = subprocess.Popen(["socat", "-lf/dev/null", f"TCP-LISTEN:{usual},bind=127.0.0.1,fork,nodelay",
                                      f"TCP:127.0.0.1:{stack[f'RELMQ_{name}_PORT']},nodelay"])
        unittest.addModuleCleanup(forwarder.wait)
        unittest.addModuleCleanup(forwarder.kill)


def ask(url, login="", method="GET", body=None, **headers):
    """The status and the text. Without a connection the status is 0."""
    if login:
        headers["Authorization"] = "Basic " + base64.b64encode(login.encode()).decode()
    request = urllib.request.Request(url, body and json.dumps(body).encode(), headers, method=method)
    try:
        with urllib.request.urlopen(request, timeout=PATIENCE_S) as answer:
            return answer.status, answer.read().decode()
    except urllib.error.URLError as error:
        return getattr(error, "code", 0), ""


class Case(unittest.TestCase):
    def setUp(self):
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory(prefix="relmq-containers-")))
        self.containers = []

    def until(self, read):
        deadline = time.monotonic() + PATIENCE_S
        while not (seen := read()):
            if time.monotonic() > deadline or any(container.process.poll() for container in self.containers):
                self.fail("\n".join(["waited in vain", *(f"{c.name}:\n{c.log()[-2000:]}" for c in self.containers)]))
            time.sleep(0.1)
        return seen

    def sql(self, script):
        return output_of(STACK, "sql", SERVERS, "-BN", self.database, text=script).split()

    def make_database(self, name, user, password, schema=SHOP / "schema.sql"):
        """As MySQL's image does."""
        self.database = name
        output_of(STACK, "sql", SERVERS, text=f"CREATE DATABASE {name}; CREATE USER {user} IDENTIFIED BY '{password}';"
                  f"GRANT ALL ON {name}.* TO {user}; USE {name}; {schema.read_text()}")

    def make_vhost(self, name, user, password, tag):
        for path, body in ((f"vhosts/{name}", None), (f"users/{user}", {"password": password, "tags": tag}),
                           (f"permissions/{name}/{user}", {"configure": ".*", "write": ".*", "read": ".*"})):
            status, _ = ask(f"http://127.0.0.1:{stack['RELMQ_MGMT_PORT']}/api/{path}",
                            f"relmq:{stack['RELMQ_AMQP_PASSWORD']}", "PUT", body)
            self.assertIn(status, (201, 204))

    def make_accounts(self, name):
        """Returns the variables that lead to them."""
        password = "p@ss/word: #1"
        self.make_database(name, name, password)
        self.make_vhost(name, name, password, "policymaker")
        login = f"{name}:{quote(password, safe='')}"
        return {"RELMQ_MYSQL_URL": f"mysql://{login}@mysql/{name}",
                "RELMQ_RABBITMQ_URL": f"amqp://{login}@rabbitmq/{name}"}

    def succeeds(self, container):
        self.assertEqual(container.wait(), 0, container.log())
        return container.log()

    def stops(self, container):
        self.assertEqual(container.stop(), 0, container.log())


class TheImage(Case):
    def test_has_what_relmq_needs_and_no_more(self):
        relmq = image("relmq")
        said = output_of("buildah", "run", "--isolation", "chroot", relmq.container, "sh", "-ec",
                         "id -u; for p in '' -publisher -consumer; do relmq$p --version; done").split()
        self.assertEqual(said[::2], ["10472"] + 3 * [VERSION])
        for path in "etc/ssl/certs/ca-certificates.crt", "usr/local/share/relmq/rabbit-policies/work.json":
            self.assertGreater((relmq.root / path).stat().st_size, 0)
        for path in "usr/bin/cc", "src", "usr/local/bin/shop":
            self.assertFalse(os.path.lexists(relmq.root / path))
        base, whole = (int(output_of("du", "-sm", image(name).root).split()[0]) for name in ("base", "relmq"))
        print(f"{whole - base} MiB on a base of {base} ... ", end="", flush=True)
        self.assertLess(whole - base, 40)

    def test_a_row_takes_effect_without_a_file_and_orphans_are_reaped(self):
        script = """while read -r m; do
            (sleep 600 & echo $! >/tmp/orphan); echo '{"id": "m-1", "verdict": "done"}'; done"""
        handler = {"kind": "exec", "command": ["sh", "-c", script]}
        env = self.make_accounts("plain") | {
            "RELMQ_CONSUMER_QUEUES": json.dumps([{"queue": "orders", "handler": handler}]),
            "RELMQ_CONSUMER_MEMORY": "0"}  # so the payload needs a temporary file
        self.succeeds(Container(self, image("relmq"), ["relmq", "setup"], env, {}))
        self.sql("INSERT INTO message_outbox (msg_id, routing_key, payload) VALUES ('m-1', 'orders', SPACE(9999))")
        relmq = Container(self, image("relmq"), None, env, {})
        self.until(lambda: self.sql("SELECT state FROM message_inbox") == ["1"])  # done
        orphan = (relmq.mounts["/tmp"] / "orphan").read_text().strip()
        self.assertIn("PPid:\t1\n", relmq.execute("cat", f"/proc/{orphan}/status").stdout)
        relmq.execute("sh", "-c", f"kill {orphan}")
        self.until(lambda: relmq.execute("test", "-e", f"/proc/{orphan}").returncode == 1)
        self.stops(relmq)
        self.assertNotRegex(relmq.log(), "(?i)read-only|denied| error ")


class Compose(Case):
    def start_server(self, name, service):
        """The private servers stand in for the two images."""
        env = service["environment"]
        if name == "mysql":
            schema, = (Path(v["source"]) for v in service["volumes"] if "initdb.d/" in v["target"])
            self.make_database(env["MYSQL_DATABASE"], env["MYSQL_USER"], env["MYSQL_PASSWORD"], schema)
        else:
            self.assertRegex(service["image"], "-management$")
            self.make_vhost(*(env[f"RABBITMQ_DEFAULT_{key}"] for key in ("VHOST", "USER", "PASS")), "administrator")
            output_of(*service["healthcheck"]["test"][1:])

    def test_orders_are_shipped_and_the_page_answers(self):
        services = json.loads(output_of("docker-compose", "-f", ROOT / "compose.yaml", "config", "--format", "json"))
        services, running = services["services"], {}
        order = graphlib.TopologicalSorter({name: s.get("depends_on", {}) for name, s in services.items()})
        for name in order.static_order():
            service = services[name]
            if "build" not in service:
                self.start_server(name, service)
                continue
            for other in running.keys() & service["depends_on"]:
                if service["depends_on"][other]["condition"] == "service_healthy":
                    check = services[other]["healthcheck"]["test"][1:]
                    self.until(lambda: running[other].execute(*check).returncode == 0)
                else:
                    self.assertIn("policy relmq.work.orders: created", self.succeeds(running[other]))
            mounts = {volume["target"]: Path(volume["source"]) for volume in service.get("volumes", [])}
            running[name] = Container(self, image(service["build"]["target"]), service["command"],
                                      service["environment"], mounts)
        self.until(lambda: int(self.sql("SELECT COUNT(*) FROM shipments")[0]) >= 10)
        relmq, (port,) = running["relmq"], services["relmq"]["ports"]
        page = f"http://127.0.2.1:{port['target']}/"  # the engine forwards to the container's address
        self.assertEqual(ask(page, Host=f"localhost:{port['published']}")[0], 401)
        self.assertIn("orders", ask(page, "me:tryout", Host=f"localhost:{port['published']}")[1])
        self.until(lambda: relmq.execute("relmq", "status", "--problems").returncode == 0)
        self.assertEqual(relmq.execute("relmq-probe", "other").returncode, 1)
        self.stops(relmq)


class Chart(Case):
    def release(self, values):
        """Installs or upgrades. Returns the hook's output."""
        cluster, file = self.cluster, self.folder / "values.json"
        file.write_text(json.dumps(values))
        output_of("helm", "lint", "--strict", CHART, "-f", file)
        old = [job["metadata"]["uid"] for job in cluster.all("jobs").values()]
        helm, log = cluster.start("helm", "upgrade", "--install", "main", CHART, "-f", file), self.folder / "helm.log"

        def new_job():
            self.assertIsNone(helm.poll(), log.read_text())
            return [job for job in cluster.all("jobs").values() if job["metadata"]["uid"] not in old]

        job, = self.until(new_job)
        said = self.succeeds(cluster.run(job["spec"]["template"], image("relmq")))
        cluster.complete(job)
        self.assertEqual(helm.wait(PATIENCE_S), 0, log.read_text())
        self.assertNotRegex(log.read_text(), "(?i)warning|violate")
        self.assertNotIn("main-relmq-setup", cluster.all("secrets") | cluster.all("configmaps"))
        return said

    def start_pods(self):
        deployments = [deployment["spec"] for deployment in self.cluster.all("deployments").values()]
        pods = [self.cluster.run(d["template"], image("relmq")) for d in deployments for _ in range(d["replicas"])]
        for pod in pods:
            for probe in pod.spec["livenessProbe"]["httpGet"], pod.spec["readinessProbe"]["httpGet"]:
                self.until(lambda: ask(pod.urls[probe["port"]] + probe["path"])[0] == 200)
        return pods

    def pod_values(self, read):
        return {name.removeprefix("main-relmq-"): read(deployment["spec"]["template"])
                for name, deployment in self.cluster.all("deployments").items()}

    def check_monitoring(self, pods):
        cluster = self.cluster
        (service,), (monitor,), (rules,) = (cluster.all(kind).values()
                                            for kind in ("services", "servicemonitors", "prometheusrules"))
        self.assertLessEqual(monitor["spec"]["selector"]["matchLabels"].items(), service["metadata"]["labels"].items())
        serve, = (pod for pod in pods if service["spec"]["selector"].items() <= pod.labels.items())
        endpoint, = monitor["spec"]["endpoints"]
        url, = (serve.urls[port["targetPort"]] for port in service["spec"]["ports"] if port["name"] == endpoint["port"])
        login = ":".join(cluster.secret(at["name"])[at["key"]] for at in map(endpoint["basicAuth"].get,
                                                                             ("username", "password")))
        self.assertIn("relmq_build_info", ask(url + endpoint["path"], login)[1])
        self.assertRegex(endpoint["relabelings"][0]["replacement"], "^relmq")
        self.assertEqual(ask(f"{url}/health")[0], 401)
        self.until(lambda: ask(f"{url}/health", login, Host=f"{service['metadata']['name']}.{NAMESPACE}")[0] == 200)
        (self.folder / "rules.json").write_text(json.dumps(rules["spec"]))
        found = (output_of("promtool", "check", "rules", file).split()[-3:]
                 for file in (self.folder / "rules.json", ROOT / "monitoring/relmq.rules.yml"))
        self.assertEqual(*found)

    def test_install_and_upgrade(self):
        self.cluster = cluster = Cluster(self)
        secrets = self.make_accounts("chart") | {"RELMQ_SERVE_PASSWORD": "a: 'b'"}
        config = json.loads((SHOP / "container.json").read_text())
        config["rabbitmq"] = {"management_url": "http://rabbitmq:15672"}
        config["consumer"]["queues"][0]["partitions"] = 2
        config["consumer"]["memory"] = 33554432  # Helm holds it as a float
        config["checks"] = [{"name": "shipped", "time_zone": "Asia/Shanghai",
                             "expected": {"sql": "SELECT id FROM orders WHERE id <> 0"},
                             "found": {"sql": "SELECT order_id FROM shipments"}}]
        values = {"common": {"image": "relmq"}, "config": config, "secrets": secrets, "watch": {"replicas": 1},
                  "monitoring": {"serviceMonitor": True, "rules": True}}
        self.assertIn("policy relmq.work.orders: created", self.release(values))
        pods = self.start_pods()
        self.assertEqual(len(pods), 6)
        owner = re.compile(r"orders\.p\d .* on (container-\d+)")  # both consumers work
        self.until(lambda: len(set(owner.findall(pods[0].execute("relmq", "status", "--all").stdout))) == 2)
        shop = {"HOST": "mysql", "USER": "chart", "DATABASE": "chart", "PASSWORD": "p@ss/word: #1"}
        self.succeeds(Container(self, image("shop"), ["shop", "200", "1000"],
                                {f"RELMQ_MYSQL_{key}": value for key, value in shop.items()}, {}))
        self.until(lambda: self.sql("SELECT COUNT(*), COUNT(DISTINCT order_id) FROM shipments") == ["200", "200"])
        checks, = cluster.all("cronjobs").values()
        self.assertIn("no findings (rows: 200 expected, 200 found)",
                      self.succeeds(cluster.run(checks["spec"]["jobTemplate"]["spec"]["template"], image("relmq"))))
        self.check_monitoring(pods)
        for pod in pods:
            self.stops(pod)
            self.assertTrue([json.loads(line) for line in pod.log().splitlines()])

        before = self.pod_values(lambda pod: pod["metadata"]["annotations"]["checksum/inputs"])
        cluster.call("POST", cluster.path("secrets"), {"metadata": {"name": "mine"}, "stringData": secrets})
        config["consumer"]["queues"].append({"queue": "more", "handler": {"kind": "sql", "statements": ["DO 1"]}})
        config["consumer"]["shutdown_timeout"] = "2m"
        anybody = {"securityContext": {"runAsUser": 1000123000}}  # as OpenShift chooses one
        values |= {"secrets": {}, "common": {"image": "relmq", "existingSecret": "mine", "pod": anybody},
                   "relay": {"replicas": 1, "env": {"RELMQ_PUBLISHER_SHUTDOWN_TIMEOUT": "5000ms",
                                                    "RELMQ_PUBLISHER_WINDOW_BYTES": 16777216}}}
        self.assertIn("queue more: created", self.release(values))
        self.assertEqual(self.pod_values(lambda pod: pod["spec"]["terminationGracePeriodSeconds"]),
                         {"relay": 20, "consumer": 135, "serve": 45, "watch": 45})
        after = self.pod_values(lambda pod: pod["metadata"]["annotations"]["checksum/inputs"])
        self.assertFalse(before.items() & after.items())
        self.check_monitoring(self.start_pods())

    def test_without_a_broker(self):
        self.cluster = Cluster(self)
        self.make_database("alone", "alone", "secret")
        config = json.loads((SHOP / "container.json").read_text()) | {"broker": "none", "rabbitmq": {}}
        secrets = {"RELMQ_MYSQL_URL": "mysql://alone:secret@mysql/alone", "RELMQ_SERVE_PASSWORD": "page"}
        self.assertIn("ready, without a broker", self.release(
            {"common": {"image": "relmq"}, "config": config, "secrets": secrets, "watch": {"replicas": 1}}))
        pods = self.start_pods()
        shop = {"HOST": "mysql", "USER": "alone", "DATABASE": "alone", "PASSWORD": "secret"}
        self.succeeds(Container(self, image("shop"), ["shop", "200", "1000"],
                                {f"RELMQ_MYSQL_{key}": value for key, value in shop.items()}, {}))
        self.until(lambda: self.sql("SELECT COUNT(*), COUNT(DISTINCT order_id) FROM shipments") == ["200", "200"])
        self.until(lambda: pods[0].execute("relmq", "status", "--problems").returncode == 0)
        for pod in pods:
            self.stops(pod)
            self.assertNotRegex(pod.log(), r"(?i)rabbitmq|amqp|\b5672\b")

    def test_mistakes_are_named_before_anything_is_installed(self):
        good = ["helm", "template", CHART, "--set", "common.image=relmq,common.existingSecret=mine"]
        for mistake, text in (("common.image=", "common.image"), ("common.existingSecret=", "RELMQ_SERVE_PASSWORD"),
                              ("relay.replica=3", "replica"), ("relays.replicas=3", "relays"),
                              ("relay.enabled=false", "enabled"),
                              ("config.publisher.shutdown_timeout=30", "no duration")):
            self.assertIn(text, output_of(*good, "--set", mistake, status=1))

    def test_a_package_has_the_version_and_the_rules(self):
        output_of("helm", "package", CHART, "--destination", self.folder)
        package = self.folder / f"relmq-{VERSION}.tgz"
        self.assertIn(f"appVersion: {VERSION}\n", output_of("helm", "show", "chart", package))
        self.assertEqual(output_of("tar", "-xOf", package, "relmq/rules.yml"),
                         (ROOT / "monitoring/relmq.rules.yml").read_text())


if __name__ == "__main__":
    main()
