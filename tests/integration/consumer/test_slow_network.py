"""A healthy broker behind a slow or stalled network is not taken for a node that is cut off."""

import contextlib
import socket
import socketserver
import threading

from tests.rig import ENV, Case

STORE = {"kind": "sql", "statements": ["INSERT INTO effects (id) VALUES (:msg_id)"]}
QUICK_TESTS = "majority.ms=200,majority.answer_ms=200"
HEARTBEAT = bytes([8, 0, 0, 0, 0, 0, 0, 0xCE])
BASIC_CONSUME = bytes([0, 60, 0, 20])


class Network(socketserver.ThreadingTCPServer):
    """Passes the broker's bytes only while `flows` is set, and clears that after `stalls_after` of them.

    `heartbeats` counts those that the consuming connection has sent."""

    daemon_threads = True

    def __init__(self):
        super().__init__(("127.0.0.1", 0), None)
        self.flows, self.stalls_after, self.heartbeats = threading.Event(), float("inf"), 0
        self.flows.set()
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def finish_request(self, request, _address):
        with socket.create_connection(("127.0.0.1", int(ENV["RELMQ_AMQP_PORT"]))) as broker:
            threading.Thread(target=self.upwards, args=(request, broker), daemon=True).start()
            with contextlib.suppress(OSError):
                while data := broker.recv(16384):
                    self.stalls_after -= len(data)
                    if self.stalls_after < 0:
                        self.stalls_after = float("inf")
                        self.flows.clear()
                    self.flows.wait()
                    request.sendall(data)

    def upwards(self, client, broker):
        consumes = False
        with contextlib.suppress(OSError):
            while data := client.recv(16384):
                consumes = consumes or BASIC_CONSUME in data
                self.heartbeats += consumes and data == HEARTBEAT
                broker.sendall(data)
            broker.shutdown(socket.SHUT_RDWR)


class SlowNetwork(Case):
    def prepare(self):
        self.sql("CREATE TABLE effects (id VARBINARY(40))")
        self.configure(consumer={"queues": [{"queue": "q", "handler": STORE}]})
        self.call("relmq", "setup")
        self.start("relmq-publisher")

        self.network = Network()
        self.addCleanup(self.network.server_close)
        self.addCleanup(self.network.shutdown)
        self.addCleanup(self.network.flows.set)
        through = {"rabbitmq": {"port": self.network.server_address[1], "heartbeat": "10s"}}
        self.consumer = self.start("relmq-consumer", config=through | {"log": {"level": "debug"}}, fail=QUICK_TESTS)
        self.until(lambda: self.consumer.log().count("testing the node") >= 3)

    def write(self, size):
        self.sql(f"INSERT INTO message_outbox (routing_key, msg_id, payload) VALUES ('q', 'm', REPEAT('x', {size}))")

    def outlasts_the_stall(self):
        """A heartbeat comes 10 s after the last probe, which is longer than a probe may take. After 10 s more, the
        consumer would rightly end the connection."""
        self.until(lambda: not self.network.flows.is_set())
        before = self.network.heartbeats
        self.until(lambda: self.network.heartbeats > before)
        self.network.flows.set()
        self.until_sql("SELECT id FROM effects", "m")
        self.assertNotIn("cut off", self.consumer.log())

    def test_in_the_middle_of_a_message(self):
        self.network.stalls_after = 500000
        self.write(1000000)
        self.outlasts_the_stall()

    def test_between_messages(self):
        self.network.flows.clear()
        self.write(1)
        self.outlasts_the_stall()
