"""Stands in for the service manager: each daemon gets a socket, and all that it sends is kept."""

import secrets
import signal
import socket
import threading

from tests.rig import Case

DAEMONS = "relmq-publisher", "relmq-consumer", "relmq serve", "relmq parked watch", "relmq run"
RELAY, CONSUMER, SERVE, WATCH, RUN = DAEMONS
CONNECTED = "connected to the database and the broker"
FED = "WATCHDOG=1"


class Managed(Case):
    def setUp(self):
        super().setUp()
        self.handle({"kind": "sql", "statements": ["DO 1"]})

    def handle(self, handler):
        queue = {"queue": "orders", "handler": handler, "handler_timeout": "10m"}
        self.configure(consumer={"workers": 1, "queues": [queue]},
                       dlx={"queues": [{"queue": "orders", "tiers": ["1s"]}]})

    def supervise(self, command, abstract=False, **variables):
        name = str(self.folder / secrets.token_hex(4))
        listener = self.enterContext(socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM))
        listener.bind("\0" * abstract + name)
        lines = []

        def listen():
            while datagram := listener.recv(4096):
                lines.extend(datagram.decode().split("\n"))

        thread = threading.Thread(target=listen)
        thread.start()

        def hang_up():
            """Afterwards `lines` has all that was sent."""
            listener.shutdown(socket.SHUT_RD)
            thread.join()

        self.addCleanup(hang_up)
        daemon = self.start(*command.split(),
                            env={"NOTIFY_SOCKET": "@" * abstract + name, "WATCHDOG_USEC": "400000"} | variables)
        daemon.lines, daemon.hang_up = lines, hang_up
        daemon.status = lambda: next((line[7:] for line in lines[::-1] if line.startswith("STATUS=")), "")
        return daemon

    def shows(self, daemon, text):
        try:
            self.until(lambda: text in daemon.status())
        except AssertionError:
            self.fail(f"{daemon.args} shows {daemon.status()!r}, not {text!r}\n{daemon.log()}")

    def reload(self, daemon):
        before = self.until(lambda: daemon.lines.count("READY=1"))
        daemon.send_signal(signal.SIGHUP)
        self.until(lambda: daemon.lines.count("READY=1") > before)
