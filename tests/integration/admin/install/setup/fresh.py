"""A virtual host and an account with the tag policymaker for each class; an empty database for each test."""

import json
import secrets
import urllib.parse

from tests.rig import ALL_RIGHTS, ENV, SOON_S, SOURCE, Case, manage, stack_command


class Fresh(Case):
    shared = True
    one_database = False  # True: the tests of the class share one

    def prepare(self):
        self.vhost = self.user = self.name
        self.api = f"http://127.0.0.1:{ENV['RELMQ_MGMT_PORT']}"
        manage("PUT", f"users/{self.user}", {"password": ENV["RELMQ_AMQP_PASSWORD"], "tags": "policymaker"})
        self.addCleanup(manage, "DELETE", f"users/{self.user}")
        manage("PUT", f"permissions/{self.vhost}/{self.user}", ALL_RIGHTS)

    def setUp(self):
        super().setUp()
        self.queue = "q" + secrets.token_hex(4)
        self.schema = self.name if self.one_database else self.new_database()
        self.database = self.database.using(self.schema)
        self.configure(mysql={"database": self.schema}, rabbitmq={"user": self.user, "management_url": self.api},
                       dlx={"queues": [{"queue": self.queue, "tiers": ["1s"]}]})

    def new_database(self):
        """Returns its name."""
        self.create_database(name := "relmq_" + secrets.token_hex(4))
        return name

    def relmq(self, *arguments, status=0, **env):
        ended = self.capture("relmq", *arguments, status=status, env=env, timeout=4 * SOON_S)
        self.stderr = ended.stderr
        return ended.stdout

    def setup(self, *arguments, **options):
        return self.relmq("setup", *arguments, **options)

    def refused(self, *texts, arguments=(), status=1):
        printed = self.setup(*arguments, status=status)
        for text in texts:
            self.assertIn(text, self.stderr)
        return printed

    def script(self, name, *arguments, ctl=None, status=0):
        """A script starts Erlang dozens of times."""
        env = {"RABBITMQCTL": " ".join(ctl or stack_command("ctl")), "PATH": f"{self.programs}:{ENV['PATH']}"}
        ended = self.capture(SOURCE / "rabbit-policies" / name, "--config", self.file, *arguments, status=status,
                             env=env, timeout=10 * SOON_S)
        self.stderr = ended.stderr
        return ended.stdout

    def planned_rights(self):
        """The permissions that relmq names for the account of `relmq setup`."""
        return json.loads(self.setup("--print", "plan"))["permissions"]["admin"]

    def listed(self, resource):
        """This test's entries, by name."""
        everything = manage("GET", f"{resource}/{self.vhost}?disable_stats=true")
        return {entry["name"]: entry for entry in everything if self.queue in entry["name"]}

    def put(self, resource, name, body):
        manage("PUT", f"{resource}/{self.vhost}/{urllib.parse.quote(name, safe='')}", body)

    def declare(self, name, **arguments):
        arguments = {"x-" + key.replace("_", "-"): value for key, value in arguments.items()}
        self.put("queues", name, {"durable": True, "arguments": arguments})

    def policy(self, priority, definition, resource="policies", pattern=None):
        self.put(resource, f"mine-{self.queue}", {"pattern": pattern or f"^{self.queue}", "priority": priority,
                                                  "apply-to": "queues", "definition": definition})
