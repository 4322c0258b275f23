"""A command keeps its AMQP connection while it waits for something else, longer than heartbeats would allow."""

import contextlib
import http.server
import json
import socket
import struct

from tests.rig import ENV, SOON_S, manage

from .shop import Shop


def method(number, arguments):
    """A frame with a method of AMQP's class `connection`."""
    return struct.pack("!BHIHH", 1, 0, 4 + len(arguments), 10, number) + arguments + b"\xce"


class Idle(Shop):
    def setUp(self):
        super().setUp()
        self.configure(rabbitmq={"heartbeat": "1s", "connect_timeout": f"{SOON_S}s"})

    def outlast_heartbeats(self):
        """Returns when the broker has closed a new connection that agrees to heartbeats of 1 s, and sends none."""
        broker = self.config["rabbitmq"]
        login = f"\0{broker['user']}\0{ENV['RELMQ_AMQP_PASSWORD']}".encode()
        start_ok = method(11, b"\0\0\0\0\5PLAIN" + struct.pack("!I", len(login)) + login + b"\5en_US")
        tune_ok = method(31, struct.pack("!HIH", 1, 131072, 1))
        open_vhost = method(40, bytes([len(self.name)]) + self.name.encode() + b"\0\0")
        received = b""
        with socket.create_connection((broker["host"], broker["port"]), SOON_S) as silent:
            silent.sendall(b"AMQP\0\0\x09\1" + start_ok + tune_ok + open_vhost)
            with contextlib.suppress(ConnectionResetError):
                while part := silent.recv(4096):
                    received += part
        self.assertIn(method(41, b"\0"), received)

    def with_slow_api(self, resource, *command):
        """Runs the command, whose first request for the resource is answered late."""
        delays = [self.outlast_heartbeats]

        class Proxy(http.server.BaseHTTPRequestHandler):
            def do_GET(self):
                body = self.rfile.read(int(self.headers["Content-Length"] or 0))
                if delays and resource in self.path:
                    delays.pop()()
                answer = manage(self.command, self.path.removeprefix("/api/"), json.loads(body or "null"))
                self.wfile.write(b"HTTP/1.0 200 OK\r\n\r\n" + json.dumps(answer or []).encode())
            do_PUT = do_DELETE = do_GET

        self.call("relmq", *command, config={"rabbitmq": {"management_url": self.http_server(Proxy).url}})
        self.assertEqual(delays, [])

    def test_setup_with_a_slow_management_api(self):
        self.with_slow_api("/policies", "setup")

    def test_uninstall_with_a_slow_management_api(self):
        self.use("sales")
        self.with_slow_api("/policies", "uninstall", "--yes")

    def test_leaving_the_broker_with_a_slow_management_api(self):
        self.send([1])
        self.consume_until("effects", 1)
        self.use("sales")
        self.configure(broker="none")
        self.with_slow_api("/bindings", "setup")

    def test_retiring_a_queue_with_a_late_confirm(self):
        self.send([1])
        self.use("sales")
        hold = self.folder / "hold"
        hold.touch()
        retire = self.start("relmq", "queue", "retire", "orders", "--to", "sales", "--yes",
                            fail=f"transfer.confirmed=hold:{hold}")
        self.until(hold.read_bytes)
        self.outlast_heartbeats()
        hold.unlink()
        self.assertEqual(retire.wait(SOON_S), 0, retire.log())
        self.consume_until("effects", 1)

    def test_retiring_a_queue_with_a_long_run_of_done_messages(self):
        """Nothing is sent between the first message and the last, for 30 batches of 200 ms."""
        self.send(range(1501))
        self.sql("INSERT INTO message_inbox (consumer, msg_id, state)"
                 " SELECT 'orders', msg_id, 1 FROM message_outbox WHERE msg_id NOT IN ('m0', 'm1500')")
        self.use("sales")
        said = self.relmq("queue", "retire", "orders", "--to", "sales", "--yes", fail="transfer.confirmed=delay:200")
        self.assertIn("moved 2 message(s) to sales; 1499 more", said)
        self.consume_until("effects", 2)
