"""The first part of the release's tutorial works with today's programs, and so do its command lines for trying and
for removing."""

import json
import re
import shlex

from tests.rig import ENV, SOON_S, manage

from .old_and_new import NEW, OLD, OldAndNew, blocks

MESSAGE = ("--key", "k", "--type", "t", "--header", "h=1", "--content-type", "text/plain", "--correlation-id", "c",
           "--reply-to", "r")


class FirstSteps(OldAndNew):
    def init(self, programs, *words, **options):
        database = f"mysql://{self.owner['user']}@127.0.0.1:{self.owner['port']}/{self.name}"
        self.env["RELMQ_CONFIG"] = str(self.folder / "first.json")
        self.call(programs / "relmq", "init", database, *words,
                  env={"RELMQ_MYSQL_PASSWORD": ENV["RELMQ_MYSQL_PASSWORD"]}, **options)

    def begin(self):
        self.configure(consumer={"queues": [self.gated("work", bindings=[{"exchange": "shop"}])]})
        self.install()
        self.upgrade()
        return self.daemons(NEW)

    def test_the_tutorial(self):
        """The release writes the configuration and the tables, and today's programs do the rest."""
        script = "".join(blocks("docs/TUTORIAL.md", "sh")).replace("~/tryout/", "").replace("tryout.", "")
        self.sql("".join(re.findall(r"^CREATE TABLE .*", script, re.M)))
        self.init(OLD, "--queue", "orders", "--sql", re.search(r"--sql '(.*)'", script)[1])
        self.call(OLD / "relmq", "setup")
        self.call(NEW / "relmq", "setup")
        run = self.start(NEW / "relmq", "run", env={"RELMQ_SERVE_PORT": "0"})
        self.sql(re.search(r"<<'SQL'\n(.*?)^SQL", script, re.M | re.S)[1])
        (self.folder / "order.json").write_text(re.search(r"echo '(.*)' >order.json", script)[1])
        lines = re.findall(r"^relmq (?:send|try|trace|status|parked)\b.*", script, re.M)
        del lines[lines.index("relmq status") + 1:]  # the second part needs two services
        self.assertEqual(len(lines), 6)
        for line in lines:
            if line == "relmq status":
                self.status(NEW)
            else:
                self.call(NEW / "relmq", *shlex.split(line, comments=True)[1:],
                          status=4 if "# parked:" in line else 0)
        self.until_sql("SELECT order_id, customer FROM shipments ORDER BY 1", "4711 anna\n4712 ben\n4713 cleo")
        self.stop(run)

    def test_init_keeps_its_options(self):
        broker = "amqp://{RELMQ_AMQP_USER}@127.0.0.1:{RELMQ_AMQP_PORT}/".format(**ENV) + self.name
        management, service = f"http://127.0.0.1:{ENV['RELMQ_MGMT_PORT']}", f"http://127.0.0.1:{self.dead_port}/"
        options = (broker, "--management-url", management, "--queue", "work", "--url", service, "--offline")
        self.init(OLD, *options)
        old = json.loads((self.folder / "first.json").read_text())
        self.init(NEW, *options, status=1)
        (self.folder / "first.json").write_text("{}")
        self.init(NEW, *options, "--force")
        new = json.loads((self.folder / "first.json").read_text())
        for section in ("mysql", "rabbitmq"):
            self.expect_superset(old[section], new[section])
        self.assertEqual([(queue["queue"], queue["handler"]["url"]) for queue in new["consumer"]["queues"]],
                         [("work", service)])

    def test_send_and_tail(self):
        self.begin()
        said = []
        for programs, msg_id in ((OLD, "old"), (NEW, "new")):
            said.append(json.loads(self.output(
                programs / "relmq", "send", "--json", "--wait", "--timeout", f"{SOON_S}s", "--delay", "1ms",
                "--id", msg_id, "--exchange", "shop", "--text", '"done"', *MESSAGE, "event")))
        self.expect_superset(*said, "msg_id|_ms$")
        self.expect_superset(*self.handled("done"), r"^(id|inbox_id|called_at)$|created|x-relmq-due")
        self.call(NEW / "relmq", "send", "--wait", "--text", '"reject"', "work", status=4)
        self.call(NEW / "relmq", "send", "--timeout", "1ms", "--delay", "1h", "work", "{}", status=3)
        self.call(NEW / "relmq", "send", "nowhere", "{}", status=2)
        self.call(NEW / "relmq", "send", "--force", "nowhere", "{}")
        tail = ("tail", "--json", "--once", "--since", "1h", "work")
        self.until(lambda: [line["outcome"] for line in self.compare(*tail)], ["done", "done", "parked"])

    def test_try(self):
        running = self.begin()
        self.send("work", "parked", '"reject"')
        self.until(self.parked, 1)
        self.stop(*running)
        for programs in (OLD, NEW):
            self.call(programs / "relmq", "try", "--call", "--id", "tried", "--text", '"done"', *MESSAGE, "work")
        self.expect_superset(*self.handled("done"), r"^(inbox_id|called_at)$|created|x-relmq-due")
        self.call(NEW / "relmq", "try", "--call", "--parked", "parked", "work", status=4)
        self.assertEqual((len(self.handled("reject")), self.parked()), (2, 1))

    def test_today_removes_what_the_release_has_made(self):
        def queues():
            return {queue["name"].split(".")[0] for queue in manage("GET", f"queues/{self.name}?disable_stats=true")}

        self.configure(consumer={"queues": [self.gated(queue) for queue in ("work", "retired", "kept")]})
        self.set_up(OLD)
        relay = self.start(OLD / "relmq-publisher")
        self.send("retired", "moved", '"done"')
        self.until_sql("SELECT COUNT(*) FROM message_outbox", 0)
        self.stop(relay)
        self.upgrade()
        self.configure(consumer={"queues": [self.gated("work")]}, mysql=self.owner,
                       rabbitmq={"management_url": f"http://127.0.0.1:{ENV['RELMQ_MGMT_PORT']}"})
        self.call(NEW / "relmq", "queue", "retire", "retired", "--to", "work", "--yes")
        self.call(NEW / "relmq", "queue", "retire", "kept", "--keep-queue", "--yes")
        self.assertEqual(queues(), {"work", "kept"})
        consumer = self.start(NEW / "relmq-consumer")
        self.until(lambda: [message["id"] for message in self.handled("done")], ["moved"])
        self.stop(consumer)
        self.call(NEW / "relmq", "uninstall", "--yes")
        self.assertEqual((queues(), self.sql("SHOW TABLES")), ({"kept"}, ""))
        self.assertEqual(manage("GET", f"policies/{self.name}"), [])
