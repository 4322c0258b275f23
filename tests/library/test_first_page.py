"""The three ways to use relmq, as README.md writes them. Only the servers' addresses and accounts are replaced."""

import json
import re
import shlex

from tests.rig import BUILD, ENV, SOON_S, SOURCE, Case, stack_command
from tests.support import manual

PROGRAMS, POLICIES, LIBRARY = "Run the programs", "Apply the quorum policies", "Link the library"


def block(heading, language):
    found, = manual.blocks("README.md", heading, language)
    return found


def commands(heading):
    return [shlex.split(line, comments=True) for line in block(heading, "sh").splitlines()]


class FirstPage(Case):
    def prepare(self):
        servers, self.config = self.config, json.loads(block(PROGRAMS, "json"))
        self.configure(**servers)
        self.configure(rabbitmq={"management_url": f"http://127.0.0.1:{ENV['RELMQ_MGMT_PORT']}"})
        for server in "mysql", "rabbitmq":
            (self.folder / f"{server}.password").write_text(self.env.pop(f"RELMQ_{server.upper()}_PASSWORD"))

    def test_the_programs_ship_an_order(self):
        self.sql("CREATE TABLE shipments (id SERIAL PRIMARY KEY, order_id INT)")
        for command in commands(PROGRAMS):
            if command[-1] == "&":
                self.start(*command[:-1])
            else:
                self.call(*command)

        self.sql(block(PROGRAMS, "sql") * 2)
        self.until_sql("SELECT COUNT(duplicate_of) FROM message_inbox", "1")
        self.assertEqual(self.rows("SELECT order_id FROM shipments"), [(4711,)])  # the effects

        self.sql(block(PROGRAMS, "sql").replace("4711", '"no number"'))
        [list_parked] = [command for command in commands(PROGRAMS) if "parked" in command]
        self.until(lambda: "1 parked message" in self.call(*list_parked))

    def test_the_scripts_set_the_policies(self):
        def script(path, *arguments, status=0):
            return self.call(SOURCE / path, *arguments, status=status, timeout=10 * SOON_S,
                             env={"RABBITMQCTL": " ".join(stack_command("ctl"))})

        del self.config["rabbitmq"]["management_url"]
        self.call("relmq", "setup")
        apply, verify = commands(POLICIES)
        self.assertIn("orders: policy: none applies", script(*verify, status=1))
        script(*apply)
        script(*verify)

    def test_the_library_handles_an_order(self):
        handler, build = re.findall(r"`((?:\{|c\+\+) .*?)`", manual.section("README.md", LIBRARY))
        self.config["consumer"]["queues"][0]["handler"] = json.loads(handler)
        self.call("cmake", "--install", BUILD, "--prefix", self.folder / "prefix")
        libdir = next(self.folder.rglob("librelmq.so")).parent
        paths = {"PKG_CONFIG_PATH": f"{libdir}/pkgconfig:{ENV.get('PKG_CONFIG_PATH', '')}"}
        (self.folder / "app.cpp").write_text(block(LIBRARY, "cpp"))
        self.call("sh", "-c", build, env=paths, timeout=300)
        self.sql("CREATE TABLE stock (id SERIAL PRIMARY KEY, n INT); INSERT INTO stock (n) VALUES (5)")
        self.call("relmq", "setup")

        password = self.folder / "mysql.password"
        right = password.read_text()
        password.write_text("wrong")
        program = self.start("./a.out", env={"LD_LIBRARY_PATH": str(libdir)})
        self.until_logged(program, "Access denied")
        password.write_text(right)

        self.start("relmq-publisher")
        self.sql(block(PROGRAMS, "sql"))
        self.until_sql("SELECT n FROM stock", "4")  # the effects
