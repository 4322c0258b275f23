"""Proxies in front of a test's own servers, which act when a program makes a chosen request. So a test can fail one
statement, or change the world just before it, without depending on timing.

A request is named by its SQL text, or by its AMQP method. An action takes the Link, and returns True if the server is
still to get the request."""

import contextlib
import re
import socket
import struct
import threading

METHODS = {(10, 40): "connection.open", (20, 10): "channel.open", (50, 10): "queue.declare", (60, 10): "basic.qos",
           (60, 20): "basic.consume", (60, 30): "basic.cancel", (60, 40): "basic.publish", (60, 80): "basic.ack",
           (10, 70): "connection.update-secret", (85, 10): "confirm.select"}


class Link:
    """One connection of a program, and the one to the server that belongs to it."""

    def __init__(self, client, server):
        self.client, self.server, self.lock = client, server, threading.Lock()
        self.request = b""  # the latest, as it came
        self.deaf = False  # True: no later request reaches the server or a rule

    def answer(self, data):
        with self.lock:
            self.client.sendall(data)


def cut(link):
    link.deaf = True
    for end in link.client, link.server:
        with contextlib.suppress(OSError):
            end.shutdown(socket.SHUT_RDWR)


def after(change):
    """The action that calls `change`, and then passes the request on."""
    def action(_):
        change()
        return True
    return action


def error(number=1105, state="HY000"):
    """The action that fails a statement without running it. The session and its transaction go on."""
    packet = struct.pack("<BH", 0xff, number) + f"#{state}refused by the test".encode()
    return lambda link: link.answer(struct.pack("<I", len(packet) | 1 << 24) + packet)


def method_frame(channel, payload):
    return struct.pack(">BHI", 1, channel, len(payload)) + payload + b"\xce"


def nack(link):
    """Refuses the first publish of a connection."""
    link.answer(method_frame(1, struct.pack(">HHQB", 60, 120, 1, 0)))


def alarm(link):
    """Blocks the connection for good."""
    link.deaf = True
    link.answer(method_frame(0, struct.pack(">HHB", 10, 60, 4) + b"test"))


def twice(link):
    """The broker answers a second ack of one delivery as it does a consumer's time-out: it closes the channel."""
    link.server.sendall(link.request)
    return True


class Interceptor:
    def __init__(self, server_port):
        self.server_port, self.rules, self.lock, self.links = server_port, [], threading.Lock(), []
        self.listener = socket.create_server(("127.0.0.1", 0))
        self.port = self.listener.getsockname()[1]
        self.acceptor = threading.Thread(target=self._accept, daemon=True)

    def __enter__(self):
        self.acceptor.start()
        return self

    def __exit__(self, *_):
        self.listener.shutdown(socket.SHUT_RDWR)
        self.acceptor.join()
        self.listener.close()
        for link in self.links:
            cut(link)

    def at(self, pattern, action, *, nth=1, times=1):
        """Acts at the nth request that matches, counted from when the earlier rules are used up."""
        with self.lock:
            self.rules += [(pattern, lambda _: True)] * (nth - 1) + [(pattern, action)] * times

    def used_up(self):
        return not self.rules

    def forget(self):
        with self.lock:
            self.rules = []

    def _passes(self, link, name):
        with self.lock:
            if name is None or link.deaf or not self.rules or not re.search(self.rules[0][0], name, re.S):
                return True
            _, action = self.rules.pop(0)
        return action(link)

    def _accept(self):
        with contextlib.suppress(OSError):
            while True:
                link = Link(self.listener.accept()[0], socket.create_connection(("127.0.0.1", self.server_port)))
                self.links.append(link)
                threading.Thread(target=self._serve, args=(link,), daemon=True).start()

    def _serve(self, link):
        with link.client, link.server:
            for end in link.client, link.server:
                end.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            answers = threading.Thread(target=self._pump, args=(link, link.server, self._answers), daemon=True)
            answers.start()
            self._pump(link, link.client, self._requests)
            answers.join()

    @staticmethod
    def _pump(link, source, forward):
        with contextlib.suppress(OSError), source.makefile("rb") as stream:
            forward(link, stream)
        cut(link)


class Statements(Interceptor):
    """For the database."""

    def _answers(self, link, stream):
        """The greeting offers no TLS, which Oracle's client would use unasked."""
        head = stream.read(4)
        greeting = bytearray(stream.read(int.from_bytes(head[:3], "little")))
        if b"\0" in greeting:
            greeting[greeting.index(0) + 15] &= ~0x08  # CLIENT_SSL, behind the version, the id and the salt
        link.answer(head + greeting)
        while data := stream.read1():
            link.answer(data)

    def _requests(self, link, stream):
        while len(head := stream.read(4)) == 4:
            body = stream.read(int.from_bytes(head[:3], "little"))
            is_query = head[3] == 0 and body[:1] == b"\x03"
            text = body[1:].removeprefix(b"\x00\x01").decode("latin-1")  # MySQL's empty list of attributes
            if self._passes(link, text if is_query else None):
                link.server.sendall(head + body)


class Recorder(Statements):
    """Keeps each request to the database in `sent`, as its Link and its text. Leaves out those that match `ignored`."""

    def __init__(self, server_port, ignored=None):
        super().__init__(server_port)
        self.ignored, self.sent = ignored, []

    def _passes(self, link, name):
        if name is not None and not (self.ignored and re.match(self.ignored, name)):
            self.sent.append((link, name))
        return True

    @property
    def requests(self):
        return [text for _, text in self.sent[:]]

    def positions(self, pattern):
        return [i for i, text in enumerate(self.requests) if re.match(pattern, text)]


def cost(requests):
    """Round trips and statements, as common/db/multi_query.c joins them."""
    return len(requests), sum(text.count("\n;") + 1 for text in requests)


class Methods(Interceptor):
    """For the broker."""

    @staticmethod
    def _frames(stream):
        while len(head := stream.read(7)) == 7:
            yield head + stream.read(int.from_bytes(head[3:], "big") + 1)

    def _answers(self, link, stream):
        for frame in self._frames(stream):
            link.answer(frame)

    def _requests(self, link, stream):
        link.server.sendall(stream.read(8))
        passes = True
        for link.request in self._frames(stream):
            if link.request[0] == 1:  # a message's content goes where its method went
                passes = self._passes(link, METHODS.get(struct.unpack(">HH", link.request[7:11])))
            is_heartbeat = link.request[0] == 8
            if (passes or is_heartbeat) and not link.deaf:
                link.server.sendall(link.request)


def intercept(case, section):
    """Puts a proxy between the programs of a Case and the server of a section, "mysql" or "rabbitmq"."""
    proxy = case.enterContext({"mysql": Statements, "rabbitmq": Methods}[section](case.config[section]["port"]))
    case.configure(**{section: {"port": proxy.port}})
    return proxy
