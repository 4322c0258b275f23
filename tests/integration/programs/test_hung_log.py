"""A daemon goes on while nobody reads its standard error, drops whole lines only, and says how many."""

import contextlib
import json
import os
import pty
import re
import select
import socket
import tty

from tests.rig import Case

LINES = 1500  # of about 1000 bytes for each message: more than the kernel and the daemon buffer together
TALKS = r"""while read -r line; do
    seq -f "line %g $(printf '%0900d' 0) end" "$LINES" >&2
    echo "$line" | jq -c '{id, verdict: "done"}'
done"""
TEXT_LINE = r"\A\d{4}-\d\d-\d\dT[\d:.]{12}Z (error|warn|info|debug) [\w/-]+: (?!.*Z (info|warn) )"
GAP = r"\b(\d+) log line\(s\) were dropped here"


class HungLog(Case):
    servers = ("mysql",)

    def prepare(self):
        self.without_broker()
        self.configure(publisher={"lease": "3s"}, alerts={"interval": "200ms"}, serve={"cache": "0s"}, consumer={
            "workers": 1, "report_interval": "200ms",
            "queues": [{"queue": "orders", "handler": {"kind": "exec", "command": ["sh", "-c", TALKS]}}]})
        self.call("relmq", "setup")
        self.read = b""

    def open(self, kind):
        """Sets self.reader and self.writer."""
        if kind == "socket":
            self.reader, self.writer = (end.detach() for end in socket.socketpair())
        elif kind == "terminal":
            self.reader, self.writer = pty.openpty()
            tty.setraw(self.writer)
        else:
            self.reader, self.writer = os.pipe()
        for end in self.reader, self.writer:
            self.addCleanup(os.close, end)

    def start_logging(self, *command, lines=LINES, **options):
        return self.start(*command, stdout=self.writer, stderr=self.writer, env={"LINES": str(lines)}, **options)

    def take(self, most=1 << 30):
        """Reads what has come, and returns all that was ever read."""
        end = len(self.read) + most
        with contextlib.suppress(BlockingIOError):
            while len(self.read) < end and select.select([self.reader], [], [], 0.05)[0]:
                self.read += os.read(self.reader, min(most, 65536))
        return self.read.decode()

    def work(self, count):
        done = self.number("SELECT COUNT(*) FROM message_inbox")
        self.sql("INSERT INTO message_outbox (routing_key, payload) VALUES " + ",".join(["('orders', '{}')"] * count))
        self.until_sql("SELECT COUNT(*) FROM message_inbox WHERE state = 1", done + count)

    def dropped(self):
        processes = json.loads(self.capture("relmq", "status", "--json").stdout)["processes"]
        return {process["role"]: process["log_lines_dropped"] for process in processes}

    def expect_one_gap(self, kind, form):
        self.open(kind)
        daemon = self.start_logging("relmq", "run", config={"log": {"format": form}})
        self.port = int(self.until(lambda: re.search(r"127.0.0.1:(\d+)/", self.take()))[1])
        self.work(3)
        self.assertTrue(os.get_blocking(self.writer), "other processes share this flag")
        self.until(lambda: [role for role, count in self.dropped().items() if count], ["consumer", "relay", "serve"])
        self.assertRegex(self.call("relmq", "status"), r"consumer .*, \d+ log lines dropped")
        self.assertGreater(self.metrics()['log_dropped_lines{role="consumer"}'], 0)
        self.assertRegex(self.get("/").text, r"has dropped [\d,]+ log lines")

        count = int(self.until(lambda: re.search(GAP, self.take()))[1])
        self.until(self.dropped, {"consumer": count, "relay": count, "serve": count})
        daemon.terminate()
        self.until(lambda: self.take() and daemon.poll() is not None)
        self.ends(daemon)
        lines = self.take().split("\n")
        self.assertEqual(lines.pop(), "")
        for line in lines:
            self.assertTrue(json.loads(line)["time"] if form == "json" else re.match(TEXT_LINE, line), line)
        self.assertEqual(len(re.findall(GAP, self.take())), 1)
        self.assertIn("stopping", self.take().split("dropped here")[1])
        kept = [int(n) for n in re.findall(r"line (\d+) 0{900} end", self.take())]
        self.assertEqual(kept, [n % LINES + 1 for n in range(len(kept))])
        self.assertIn(len(kept) + count - 3 * LINES, range(10), "only a few of the daemon's own lines are dropped too")

    def test_a_pipe(self):
        self.expect_one_gap("pipe", "text")

    def test_a_socket_as_journald_gives_it(self):
        self.expect_one_gap("socket", "json")

    def test_a_terminal(self):
        self.expect_one_gap("terminal", "text")

    def fill(self):
        """Leaves no room in the pipe."""
        with open(os.open(f"/proc/self/fd/{self.writer}", os.O_WRONLY | os.O_NONBLOCK), "wb", 0) as own:
            while own.write(b"\n" * 4096):
                pass

    def test_the_other_daemons_work_and_stop(self):
        self.open("pipe")
        self.fill()
        daemons = [self.start_logging(*command, config={"log": {"level": "debug"}})
                   for command in (["relmq-publisher"], ["relmq-consumer"], ["relmq", "serve"])]
        self.work(2)
        self.until(lambda: sorted(self.dropped()), ["consumer", "relay", "serve"])
        self.stop(*daemons)

    def test_a_daemon_that_cannot_start_ends(self):
        self.open("pipe")
        self.fill()
        for command in ["relmq", "run"], ["relmq", "parked", "watch"]:
            self.ends(self.start_logging(*command, config={"no_such_key": 1}), 2)

    def test_a_slow_reader_gets_every_line_before_the_end(self):
        self.open("pipe")
        os.set_blocking(self.writer, False)  # as Node.js leaves a pipe
        daemon = self.start_logging("relmq", "run", lines=300)
        self.work(1)
        daemon.terminate()
        self.until(lambda: self.take(16384) and daemon.poll() is not None)
        self.assertEqual(re.findall(r"line (\d+) 0{900} end\n", self.take()), [str(n) for n in range(1, 301)])
        self.assertNotRegex(self.take(), GAP)

    def test_a_fifo_gets_a_new_reader(self):
        os.mkfifo(fifo := self.folder / "log")
        first = os.open(fifo, os.O_RDONLY | os.O_NONBLOCK)
        self.writer = os.open(fifo, os.O_WRONLY)
        self.addCleanup(os.close, self.writer)
        os.close(first)
        daemon = self.start_logging("relmq", "run", lines=5)
        self.work(1)
        self.until(lambda: self.dropped().get("consumer", 0) >= 5)
        self.reader = os.open(fifo, os.O_RDONLY | os.O_NONBLOCK)
        self.addCleanup(os.close, self.reader)
        self.stop(daemon)
        self.assertRegex(self.take(), rf"\A\S+ warn log: {GAP}.*\n.*stopping")

    def test_a_command_waits_for_its_reader(self):
        self.open("pipe")
        self.fill()
        side = {"command": ["sh", "-c", "seq -f \"line %g $(printf '%0900d' 0) end\" $LINES >&2"]}
        command = self.start_logging("relmq", "reconcile", config={
            "checks": [{"name": "a", "expected": side, "found": {"sql": "SELECT 1 LIMIT 0"}}]})  # no second look
        self.until(lambda: self.take(65536) and command.poll() is not None)
        self.assertIn(f"line {LINES} 0", self.take())
        self.assertNotRegex(self.take(), GAP)
