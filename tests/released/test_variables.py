"""The release's variables and URLs give the same settings today, and a container's commands work without a file."""

import json
import re

from tests.rig import ENV, free_port

from .old_and_new import NEW, OLD, OldAndNew
from .test_config import GONE, QUEUES, QUICK, TLS, WRITTEN, edge_values, settings

UNTRIED = "defaults", "publisher.indexes", "alerts.ids_reused"
FILES = "{}={ca_file}&{}={cert_file}&{}={key_file}"
MYSQL_URLS = [
    *(f"{scheme}://u%40:p%2F@127.0.0.2:1/d" for scheme in ("mysql", "mariadb", "mysql2", "mysql+pymysql")),
    *(f"jdbc:{scheme}://127.0.0.2:1,[::1]:2/d?user=u&password=p@&unknown=1" for scheme in ("mysql", "mariadb")),
    *(f"mysql://127.0.0.2/d?{query}" for query in (
        "socket=/s", "unix_socket=/s", "ssl=true", "useSSL=false", "requireSSL=true", "tls=skip-verify",
        "ssl-mode=REQUIRED", "ssl_mode=PREFERRED", "sslMode=VERIFY_CA", "ssl-mode=DISABLED", "sslaccept=strict",
        "verifyServerCertificate=false", "trustServerCertificate=true",
        FILES.format("ssl-ca", "ssl-cert", "ssl-key", **TLS))),
    *(f"{scheme}://u:p@127.0.0.2/d" for scheme in ("trilogy", "mysqli", "r2dbc:mysql", "pdo-mysql")),
    *("mysql://127.0.0.2/d?" + query.format(**TLS) for query in (
        "sslcert={ca_file}", "serverSslCert={ca_file}&sslMode=verify-full", "ssl-ca={ca_file}&ssl-mode=VERIFY_CA",
        "ssl-ca={ca_file}&ssl_check_hostname=false", "ssl=true&enabledTLSProtocols=TLSv1.3", "sslMode=trust"))]
RABBITMQ_URLS = ["amqp://u:p@127.0.0.2", "amqp://127.0.0.2:1,[::1]/%2Fv", "amqps://127.0.0.2/v?verify=verify_none",
                 "amqps://127.0.0.2?" + FILES.format("cacertfile", "certfile", "keyfile", **TLS),
                 "pyamqp://u:p@127.0.0.2//", "rabbitmq://127.0.0.2/v",
                 "amqps://127.0.0.2?server_name_indication=mq.example&password=passphrase"]


def variables_of(value, name="RELMQ"):
    if not isinstance(value, dict):
        return {name.upper().replace(".", "_"): value if isinstance(value, str) else json.dumps(value)}
    return {at: text for key, member in value.items() for at, text in variables_of(member, f"{name}_{key}").items()}


class Variables(OldAndNew):
    def use(self, variables):
        self.env = {"PATH": ENV["PATH"], "RELMQ_CONFIG": "", "RELMQ_DEFAULTS": "0.7"} | variables

    def is_taken_alike(self, variables):
        """False if the release refuses them."""
        self.use(variables)
        old = self.capture(OLD / QUICK, "--show-config", status=(0, 2))
        if old.returncode == 0:
            with self.subTest(variables):
                self.expect_superset(settings(old.stdout), json.loads(self.output(NEW / QUICK, "--show-config")))
        return old.returncode == 0

    def test_every_key(self):
        (self.folder / "headers").write_text("X-Test: 1\n")
        (self.folder / "url").write_text("https://127.0.0.1/\n")
        tried = set()
        for variables in map(variables_of, [QUEUES, *WRITTEN]):
            self.assertTrue(self.is_taken_alike(variables), variables)
            tried |= set(variables)
        keys = re.findall(r"^([\w.]+) = (.*)\n +(.*)", self.output(OLD / "relmq", "--help-config"), re.M)
        self.assertGreater(len(keys), 80)
        for key, default, description in keys:
            if key not in UNTRIED and not set(variables_of({key: ""})) <= tried:
                values = (value for value in edge_values(description)
                          if json.dumps(value) != default and value not in GONE.get(key, ()))
                beside = {"rabbitmq.tls": TLS | {"enabled": True}} if key.startswith("rabbitmq.tls.") else {}
                self.assertTrue(any(self.is_taken_alike(variables_of(beside | {key: value})) for value in values), key)

    def test_urls_and_precedence(self):
        del self.config["mysql"]["host"]
        file = {"RELMQ_CONFIG": "relmq.json"}
        own = variables_of({"mysql": {"host": "::1", "port": 3, "socket": "/s", "user": "v", "database": "e"},
                            "rabbitmq": {"port": 4, "user": "w\n"}, "publisher": {"retry_delays": "10s,5m"},
                            "serve": {"port": "tcp://127.0.0.2:80", "password": "p"}, "log": {"level": ""}})
        urls = {"RELMQ_MYSQL_URL": MYSQL_URLS[0], "RELMQ_RABBITMQ_URL": RABBITMQ_URLS[0]}
        for variables in (own, file | own, file | urls, file | urls | own,
                          *({"RELMQ_MYSQL_URL": url} for url in MYSQL_URLS),
                          *({"RELMQ_RABBITMQ_URL": url} for url in RABBITMQ_URLS)):
            self.assertTrue(self.is_taken_alike(variables), variables)

    def test_setup_and_run_without_a_file(self):
        self.port = free_port()
        database = "mysql://{RELMQ_MYSQL_USER}:{RELMQ_MYSQL_PASSWORD}@127.0.0.1:{RELMQ_MYSQL_PORT}/".format(**ENV)
        self.use(variables_of({
            "mysql": {"url": database + self.name}, "consumer": {"queues": [self.gated("work")]},
            "rabbitmq": {"url": self.env["RELMQ_AMQP_URI"],
                         "management_url": f"http://127.0.0.1:{ENV['RELMQ_MGMT_PORT']}"},
            "serve": {"port": 0}, "probes": {"port": self.port},
            "alerts": {"command": ["sh", "-c", "cat >>alerts"]}}))
        for programs, *words in ((OLD,), (NEW, "--dry-run"), (NEW,), (NEW, "--force")):
            self.call(programs / "relmq", "setup", *words)
        self.call(NEW / "relmq", "test-alert", "--close")
        self.assertEqual(json.loads((self.folder / "alerts").read_text())["event"], "closed")
        run = self.start(NEW / "relmq", "run")
        self.send("work", "a", '"done"')
        self.until(lambda: len(self.handled("done")), 1)
        self.until(lambda: (self.get("/live").status, self.get("/ready").status), (200, 200))
        self.stop(run)
