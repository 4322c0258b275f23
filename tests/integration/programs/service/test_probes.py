"""/live and /ready of each daemon."""

import contextlib
import http.client
import socket
from unittest import mock

from tests.rig import SOON_S, manage, quick

from .manager import CONSUMER, DAEMONS, RELAY, RUN, SERVE, WATCH
from .test_watchdog import Installed

STARTING, READY, HUNG = (200, 503), (200, 200), (503, 503)


class Probed(Installed):
    def probed(self, command, managed=False, **variables):
        """Each daemon has an address of its own, like a pod. The port of `dead` is free on all of them.

        The status line of a managed daemon tells the test what the daemon has noticed."""
        self.count = getattr(self, "count", 1) + 1
        address = f"127.0.0.{self.count}", self.dead_port
        self.configure(probes={"host": address[0], "port": address[1]}, alerts={"interval": "300ms"})
        with mock.patch.dict(self.env, variables):
            daemon = self.supervise(command, WATCHDOG_USEC="") if managed else self.start(*command.split())
        daemon.address = address
        self.until(lambda: self.ask(daemon, "/live"))
        return daemon

    def ask(self, daemon, path, method="GET"):
        with contextlib.closing(http.client.HTTPConnection(*daemon.address, SOON_S)) as server:
            with contextlib.suppress(ConnectionRefusedError):
                server.request(method, path, headers={"Host": "pod.example:9473"})
                answer = server.getresponse()
                self.assertEqual((answer.read(), len(answer.headers)), (b"", 2))
                return answer.status

    def state(self, daemon):
        return self.ask(daemon, "/live"), self.ask(daemon, "/ready")

    def all_become(self, daemons, state):
        for daemon in daemons:
            with self.subTest(daemon.args):
                self.until(lambda: self.state(daemon) == state)


class Answers(Probed):
    def test_a_server_that_is_down_delays_ready_and_never_ends_live(self):
        for server, name in ("mysql", "database"), ("rabbitmq", "broker"):
            port = self.config[server]["port"]
            self.configure(**{server: {"port": self.dead_port}})
            for daemon in [self.probed(command, managed=True) for command in DAEMONS]:
                self.shows(daemon, f"waiting for the {name}")
                self.assertEqual(self.state(daemon), STARTING, daemon.log())
                self.stop(daemon)
            self.configure(**{server: {"port": port}})

    def test_ready_is_also_for_standbys_and_outlasts_a_server(self):
        daemons = [self.probed(command, managed=True) for command in DAEMONS]  # two relays, two consumers
        self.all_become(daemons, READY)
        manage("DELETE", f"vhosts/{self.name}")
        self.addCleanup(manage, "PUT", f"vhosts/{self.name}", {})
        for daemon in daemons:
            self.shows(daemon, "waiting for the broker")
            self.assertEqual(self.state(daemon), READY)

    def test_a_stopping_daemon_lives_and_is_not_ready(self):
        self.handle({"kind": "exec", "command": ["sh", "-c", "read -r m; touch seen; read -r m"]})
        daemon = self.probed(RUN)
        self.until((self.folder / "seen").exists)
        self.all_become([daemon], READY)
        daemon.terminate()
        self.all_become([daemon], STARTING)

    @quick
    def test_odd_clients_and_a_port_in_use(self):
        daemon = self.probed(WATCH)
        for _ in range(100):
            client = self.enterContext(socket.create_connection(daemon.address, SOON_S))
            client.sendall(b"GET /li")
        asked = ("/live?a=b", "HEAD"), ("/", "GET"), ("/lively", "GET"), ("/health", "GET"), ("/" + "x" * 9000, "GET")
        self.assertEqual([self.ask(daemon, *request) for request in asked], [200, 404, 404, 404, 404])
        client.sendall(b"ve HTTP/1.0\r\nCookie: " + b"x" * 9000 + b"\r\n\r\n")
        self.assertRegex(client.recv(4096), b"^HTTP/1.1 200 ")
        self.assertIn("in use; check probes.host and probes.port", self.capture(RELAY, status=1).stderr)
        self.call("relmq", "migrate")  # no daemon, so it needs no port
        self.configure(probes={"host": "0.0.0.0:9473"})
        self.assertIn("probes.host", self.capture(RELAY, "--check-config", status=2).stderr)
        self.stop(daemon)


class Hanging(Probed):
    def test_a_frozen_thread_ends_live_until_it_goes_on(self):
        hold = self.folder / "hold"
        hold.touch()
        places = (RELAY, "wire"), (CONSUMER, "worker"), (SERVE, "serve"), (WATCH, "watch"), (RUN, "receiver")
        self.dead.listen()
        with mock.patch.dict(self.config, mysql=self.config["mysql"] | {"port": self.dead_port}):
            waiting = self.probed(RELAY, RELMQ_FAIL="patience_ms=1")
        daemons = [self.probed(name, RELMQ_FAIL=f"patience_ms=1,{thread}=hold:{hold}") for name, thread in places]
        self.all_become(daemons, HUNG)
        self.assertEqual(self.state(waiting), STARTING)
        hold.unlink()
        self.all_become(daemons, READY)
        for daemon, (_, thread) in zip(daemons, places):
            self.assertIn(f'the thread "{thread}" hangs', daemon.log())
            self.stop(daemon)
