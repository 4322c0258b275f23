"""A service behind an `http` or `exec` handler, which holds each call until the test lets it go, and a gate in front of
a server. Both listen on loopback and run on one thread."""

import asyncio
import json
import threading
from dataclasses import dataclass, field

# The `exec` program: it joins its input and output to the service.
BRIDGE = """
import os, socket, sys, threading
link = socket.create_connection(("127.0.0.1", int(sys.argv[1])))
link.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
def answers():
    for line in link.makefile("rb"):
        os.write(1, line)
threading.Thread(target=answers, daemon=True).start()
while part := os.read(0, 1 << 16):
    link.sendall(part)
"""
VERDICTS = {200: "done", 500: "retry", 422: "reject"}

LOOP = asyncio.new_event_loop()
threading.Thread(target=LOOP.run_forever, daemon=True).start()


def on_loop(function):
    async def run():
        result = function()
        return await result if asyncio.iscoroutine(result) else result
    return asyncio.run_coroutine_threadsafe(run(), LOOP).result()


class Listener:
    def __init__(self):
        self.links = set()
        self.server = on_loop(lambda: asyncio.start_server(self._accept, "127.0.0.1", 0, backlog=4096, limit=1 << 20))
        self.port = self.server.sockets[0].getsockname()[1]

    async def _accept(self, reader, writer):
        self.links.add(writer)
        try:
            await self.serve(reader, writer)
        except (OSError, asyncio.IncompleteReadError):
            pass
        finally:
            writer.close()
            self.links.remove(writer)

    def cut(self):
        on_loop(lambda: [link.transport.abort() for link in self.links])

    def close(self):
        on_loop(self.server.close)
        self.cut()


class Gate(Listener):
    """Passes connections on to a port, unless it is shut. A silent gate keeps them open, and passes nothing."""

    silent = False

    def __init__(self, port):
        self.to, self.shut, self.most, self.refused = int(port), False, 0, 0
        super().__init__()

    async def serve(self, reader, writer):
        async def copy(source, sink):
            try:
                while part := await source.read(1 << 18):
                    sink.write(b"" if self.silent else part)
                    await sink.drain()
            finally:
                sink.close()

        if self.shut:
            self.refused += 1
            return
        self.most = max(self.most, len(self.links))
        far_reader, far_writer = await asyncio.open_connection("127.0.0.1", self.to)
        await asyncio.gather(copy(reader, far_writer), copy(far_reader, writer), return_exceptions=True)


@dataclass(eq=False)
class Call:
    id: str
    key: str
    attempt: int
    link: asyncio.StreamWriter = field(repr=False)
    token: str = ""
    status: int = 0  # 0: not answered


class Service(Listener):
    """`rule(call)` gives the status of the answer, or None to hold the call."""

    def __init__(self, kind):
        self.kind = kind
        self.rule = lambda call: None
        self.calls, self.open = [], []
        self.most = 0  # open at once
        self.overlaps = []  # calls that came while another of their key was open
        super().__init__()

    def handler(self):
        if self.kind == "http":
            return {"kind": "http", "url": f"http://127.0.0.1:{self.port}/"}
        return {"kind": "exec", "command": ["/usr/bin/python3", "-S", "-c", BRIDGE, str(self.port)]}

    async def _read(self, reader, writer):
        if self.kind == "exec":
            line = json.loads(await reader.readuntil(b"\n"))
            return Call(line["id"], line["key"], line["attempt"], writer)
        lines = (await reader.readuntil(b"\r\n\r\n")).decode().split("\r\n")
        headers = {name.lower(): value for name, _, value in (line.partition(": ") for line in lines)}
        await reader.readexactly(int(headers["content-length"]))
        return Call(headers["idempotency-key"], headers.get("x-relmq-key", ""), int(headers["x-relmq-attempt"]), writer,
                    headers.get("authorization", ""))

    async def serve(self, reader, writer):
        try:
            while True:
                call = await self._read(reader, writer)
                if call.key and any(other.key == call.key for other in self.open):
                    self.overlaps.append(call)
                self.calls.append(call)
                self.open.append(call)
                self.most = max(self.most, len(self.open))
                self._answer(call, self.rule(call))
        finally:
            self.open = [call for call in self.open if call.link is not writer]

    def _answer(self, call, status, **members):
        if status is None:
            return
        self.open.remove(call)
        call.status = status
        if self.kind == "exec":
            call.link.write(json.dumps({"id": call.id, "verdict": VERDICTS[status], **members}).encode() + b"\n")
        else:
            body = json.dumps(members)
            call.link.write(f"HTTP/1.1 {status} -\r\nContent-Type: application/json\r\n"
                            f"Content-Length: {len(body)}\r\n\r\n{body}".encode())

    def release(self, msg_id, status=200, **members):
        on_loop(lambda: self._answer(next(call for call in self.open if call.id == msg_id), status, **members))

    def follow(self, rule):
        """Applies a new rule, also to the open calls."""
        def apply():
            self.rule = rule
            for call in list(self.open):
                self._answer(call, rule(call))
        on_loop(apply)

    def succeed_until(self, count):
        """Holds all calls once so many have succeeded."""
        left = iter(range(len(self.ids(200)), count))
        self.follow(lambda _: None if next(left, None) is None else 200)

    def open_ids(self):
        return on_loop(lambda: sorted(call.id for call in self.open))

    def ids(self, status=None):
        """Of all calls in their order, or of those with this answer."""
        return on_loop(lambda: [call.id for call in self.calls if status in (None, call.status)])
