"""What a person reads: an error is whole and comes once, and a reader that leaves early causes none."""

import contextlib
import json
import os

from tests.rig import quick

from .orders import HANDLER, Orders

PRINTING = ["--help", "help all", "parked --help", "--version", "--help-config", "--show-config", "--config-schema",
            "--check-config", "status", "status --json", "trace order-17", "trace --json order-17", "tail --once",
            "parked list", "parked show order-17", "waiting list", "outbox list", "saga list", "setup --dry-run",
            "setup --print sql --from-nothing", "migrate", "erase --key anna", 'try orders {"n":1}']


@contextlib.contextmanager
def closed_pipe():
    reader, writer = os.pipe()
    os.close(reader)
    with open(writer, "wb") as pipe:
        yield pipe


class Texts(Orders):
    @quick
    def test_an_error_keeps_the_longest_names_and_its_advice(self):
        """The names are ASCII, because RabbitMQ 4.3.6 crashes when it shortens a refusal that has other characters."""
        vhost = "orders-" * 36
        said = self.call("relmq", "parked", "list", config={"rabbitmq": {"vhost": vhost}}, status=1)
        self.assertIn(f"vhost {vhost}: log in as ", said)
        self.assertIn("530 NOT_ALLOWED", said)

        self.set_up()
        queue = "orders." * 28
        config = {"consumer": {"queues": [{"queue": queue, "handler": HANDLER}]}}
        said = self.call("relmq", "parked", "list", config=config, status=1)
        self.assertRegex(said, f"queue {queue}.parked does not exist in vhost {self.name}: run `relmq setup .*`\n")

    @quick
    def test_an_unknown_key_is_told_with_the_whole_path_and_all_allowed_keys(self):
        file = self.folder / ("deep-" * 30) / "relmq.json"
        file.parent.mkdir()
        file.write_text(json.dumps(self.config | {"consumer": {"wrokers": 1}}))
        said = self.call("relmq", "--check-config", "--config", file, status=2)
        self.assertRegex(said, f'^relmq: {file}: .*did you mean "workers"\\? Allowed here: workers, .*, queues\n$')

    @quick
    def test_status_says_a_cause_and_a_command_once(self):
        self.assertEqual(self.call("relmq", "status", "database-down", status=1).count("relmq setup"), 1)

        down = {"config": {"mysql": {"port": self.dead_port}}, "env": {"RELMQ_MYSQL_PORT": str(self.dead_port)}}
        cause = "check that the database listens there"
        self.assertEqual(self.call("relmq", "status", status=1, **down).count(cause), 1)
        self.assertIn(cause, self.capture("relmq", "status", status=1, **down).stderr, "for a script's log")

    def test_uninstall_proposes_a_command_that_lists_the_unsent_rows(self):
        self.set_up()
        self.send("order-17", 17)
        command = self.call("relmq", "uninstall", status=1).split("`")[1]
        self.assertIn("order-17", self.call("bash", "-c", command))


class ClosedPipe(Orders):
    def unread(self, command, **options):
        """Runs a command whose reader has left, and returns its stderr."""
        with closed_pipe() as pipe:
            return self.capture("relmq", *command.split(), stdout=pipe, **options).stderr

    @quick
    def test_is_no_error_but_a_full_disk_is(self):
        self.set_up()
        self.park(order_17="bad")
        for command in PRINTING:
            with self.subTest(command), open("/dev/full", "wb") as full:
                self.assertEqual(self.unread(command), "")
                said = self.capture("relmq", *command.split(), stdout=full, status=1).stderr
                self.assertEqual(said.count("cannot write"), 1, said)

        self.assertEqual(self.unread("status --problems", status=1), "", "the status still tells of the problems")
        for program in "relmq-publisher", "relmq-consumer":
            with closed_pipe() as pipe:
                self.assertEqual(self.capture(program, "--help", stdout=pipe).stderr, "")

    def test_ends_tail(self):
        self.set_up()
        self.park(order_17="bad", order_18="bad")
        said = self.call("bash", "-c", "set -o pipefail; relmq tail | head -1")
        self.assertRegex(said, r"\A.* order-1[78] .*\n\Z")

    def test_stops_no_change_and_hides_no_failure(self):
        self.assertEqual(self.unread("setup"), "")
        self.park(order_17=[], order_18=[])
        self.assertIn("no parked message has id order-19", self.unread("parked replay order-19 --yes", status=1))

        self.assertEqual(self.unread("parked drop --all --yes 2 --save dropped.jsonl"), "")
        self.assertEqual(self.parked(), [])
        self.assertEqual(self.unread("parked import --yes dropped.jsonl"), "")
        self.assertEqual(self.parked(), ["order-17", "order-18"])

    def test_lets_no_script_drop_what_it_has_not_exported(self):
        self.set_up()
        self.park(order_17="bad")
        self.assertEqual(self.unread("parked export", status=3), "")

        self.assertIn("/dev/stdout", self.unread("parked drop --all --yes 1 --save /dev/stdout", status=1))
        self.assertEqual(self.parked(), ["order-17"])
