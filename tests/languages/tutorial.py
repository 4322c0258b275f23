"""The two services of examples/shop: `./dev example shop`, and the second part of docs/TUTORIAL.md as it is written."""
import contextlib
import os
import re
import shutil
import signal
import socket
import subprocess
import unittest

import pika
import pymysql

from examples.shop.run import Shop, tour
from examples.shop.services import HERE, reserve_port
from examples.stage import BUILD, INSTALL, INSTALLED, ROOT, STACK, open_stage, output_of

FIXED_PORTS = "8081", "8082", "9481", "9482"
NAMES = "orders", "coupons"
DEV = """#!/bin/sh
case "$*" in
up) tests/support/readme_config.sh .stack/dev .stack/dev ;;
"example shop" | down) ;;
*) exit 2 ;;
esac
"""


def written_steps():
    """The lines that a reader pastes, cut at each `sleep`."""
    part = (ROOT / "docs/TUTORIAL.md").read_text().split("\n## Two services\n")[1].split("\n## ")[0]
    return re.split(r"(?m)^sleep \d+\n", "".join(re.findall(r"(?ms)^```sh\n(.*?)^```", part)))


class Reader:
    """A Bash in a folder that looks like a clone. The test replaces `./dev`, the fixed ports and `sleep`."""

    def __init__(self, stage):
        self.stage = stage
        self.ports = {fixed: str(reserve_port(stage)) for fixed in FIXED_PORTS}
        self.make_clone(clone := stage.folder / "clone")
        stage.cleanup.callback(self.remove_what_the_steps_made)

        self.log, self.pasted = stage.folder / "reader.log", 0
        env = {"HOME": str(stage.folder), "PATH": os.environ["PATH"]}
        with self.log.open("wb") as log:
            self.shell = stage.programs["reader"] = subprocess.Popen(
                ["bash", "-eu"], stdin=subprocess.PIPE, stdout=log, stderr=log, cwd=clone, env=env,
                start_new_session=True)
        stage.cleanup.callback(self.kill_the_shells_programs)

    def with_free_ports(self, text):
        return re.sub("|".join(FIXED_PORTS), lambda found: self.ports[found[0]], text)

    def make_clone(self, clone):
        links = {"tests": ROOT / "tests", "build/dev": BUILD, "build/installed": INSTALLED}
        for name, target in links.items():
            (clone / name).parent.mkdir(parents=True, exist_ok=True)
            (clone / name).symlink_to(target)
        (clone / ".stack").mkdir()
        (clone / ".stack/dev").symlink_to(self.stage.servers)
        (clone / "dev").write_text(DEV)
        (clone / "dev").chmod(0o755)

        for name in NAMES:
            config = shutil.copytree(HERE / name, clone / "examples/shop" / name) / "relmq.json"
            config.write_text(self.with_free_ports(config.read_text()))

    def kill_the_shells_programs(self):
        with contextlib.suppress(ProcessLookupError):
            os.killpg(self.shell.pid, signal.SIGKILL)
        self.shell.stdin.close()

    def remove_what_the_steps_made(self):
        for name in NAMES:
            self.sql(f"DROP DATABASE IF EXISTS shop_{name}; DROP USER IF EXISTS {name}_app, {name}_relmq")
        for path in "vhosts/shop", *(f"users/{name}_relmq" for name in NAMES):
            with contextlib.suppress(OSError):
                self.stage.api("DELETE", path)
        for file in "relmq.json", "mysql.password", "rabbitmq.password":
            (self.stage.servers / file).unlink(missing_ok=True)

    def paste(self, lines):
        """Returns all that the shell and its programs have printed meanwhile."""
        begin = self.log.stat().st_size
        self.pasted += 1
        (part := self.stage.folder / f"part-{self.pasted}").write_text(self.with_free_ports(lines))
        # rabbitmqctl reads all of its input, which must therefore not be that of the shell.
        self.shell.stdin.write(f". '{part}' </dev/null; echo 'end of part {self.pasted}'\n".encode())
        self.shell.stdin.flush()

        self.stage.wait_for("the shell", lambda: f"end of part {self.pasted}\n" in self.log.read_text())
        return self.log.read_bytes()[begin:].decode()

    def sql(self, script):
        return output_of(STACK, "sql", self.stage.servers, "-N", "-B", text=script).splitlines()

    def await_rows(self, query, *rows):
        self.stage.wait_for(f"{rows} from {query}", lambda: self.sql(query) == list(rows))

    def listens(self, fixed_port):
        with socket.socket() as probe:
            return probe.connect_ex(("127.0.0.1", int(self.ports[fixed_port]))) == 0


class Tutorial(unittest.TestCase):
    folder = HERE / "orders"

    @classmethod
    def setUpClass(cls):
        output_of(INSTALL, "--lint", HERE / "coupons")

    def test_the_example_and_its_rights(self):
        with open_stage("shop") as self.stage:
            self.stage.say = self.stage.scene = self.stage.show_command = lambda *_: None
            self.play_the_example()

    def test_the_written_steps(self):
        with open_stage("tutorial") as self.stage:
            self.follow_the_steps()

    def play_the_example(self):
        shop = Shop(self.stage)
        tour(shop)  # it checks the effects

        for service, other in (shop.orders, shop.coupons), (shop.coupons, shop.orders):
            with self.assertRaisesRegex(pymysql.MySQLError, "denied"):
                service.sql(f"SELECT * FROM {other.database}.message_outbox")

            login = pika.PlainCredentials(f"{service.name}_relmq", service.relmq_password)
            address = pika.ConnectionParameters("127.0.0.1", int(self.stage.env["RELMQ_AMQP_PORT"]), self.stage.vhost,
                                                login)
            with pika.BlockingConnection(address) as broker:
                with self.assertRaisesRegex(pika.exceptions.ChannelClosedByBroker, "403"):
                    broker.channel().basic_get(f"{other.name}.events")

    def follow_the_steps(self):
        reader = Reader(self.stage)
        start, pay, look_and_fail, replay, look_and_stop = written_steps()

        said = reader.paste(start)
        self.assertNotRegex(said, "(?i)warn|error")
        self.stage.wait_for("the four programs", lambda: all(map(reader.listens, FIXED_PORTS)))

        self.assertIn("not allowed: order 1 is paid", reader.paste(pay))
        reader.await_rows("SELECT COUNT(duplicate_of) FROM shop_coupons.message_inbox", "1")
        reader.await_rows("SELECT id FROM shop_orders.orders WHERE coupon IS NOT NULL", "1")
        [code] = reader.sql("SELECT code FROM shop_coupons.coupons")

        said = reader.paste(look_and_fail)
        self.assertRegex(said, r"(?s) done .* duplicate ")
        self.assertIn(f"1\tDE\tpaid\t{code}\n", said)
        reader.await_rows("SELECT COUNT(*) FROM shop_coupons.message_parked", "1")

        said = reader.paste(replay)
        self.assertRegex(said, r"order-2 +order.paid +2 .* HTTP 500: LookupError: no campaign for FR")
        self.assertRegex(said, r"(?m)^QUEUE {11}ID .*\ncoupons\.events  \w.* order-2 ")
        self.assertIn("1 of 1 parked message(s) replayed", said)
        reader.await_rows("SELECT percent, is_valid FROM shop_coupons.coupons WHERE order_id = 2", "15\t0")

        said = reader.paste(look_and_stop)
        self.assertRegex(said, r"(?s)claim: committed.*\npassed: ")
        self.assertEqual(reader.sql("SELECT order_id FROM shop_coupons.coupons ORDER BY 1"), ["1", "2", "9"])
        self.stage.wait_for("the end of the four programs", lambda: not any(map(reader.listens, FIXED_PORTS)))
