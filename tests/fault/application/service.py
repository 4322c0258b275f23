#!/usr/bin/python3
"""service.py PORT FOLDER [claims] - the slow web service of queue `calls`.

A call has its effect just before its answer, also if the caller has gone by then. The effect is a line of
calls.log, as check_calls.Call describes it. While the file `hold` exists, no call ends, and the file `held` has the
number of open calls of each caller. When the file `mended` exists, the messages that always failed succeed. While
the file `outage` exists, each call is answered at once with the status in it.

With `claims`, a call also has an effect in the database that RELMQ_MYSQL_* names, before its line is written."""
import asyncio
import collections
import contextlib
import json
import os
import random
import sys
import time
from pathlib import Path

import claims

SECONDS = (0.2, 0.8)  # that a call takes
CLAIMS = "claims" in sys.argv[3:]

open_calls: collections.Counter[str] = collections.Counter()
may_end = asyncio.Event()


def status_of(headers: dict[str, str]) -> int:
    says = headers.get("x-relmq-type", "")
    if says == "late" and int(headers["x-relmq-attempt"]) < 3:
        return 500
    return 422 if says == "parks" and not os.path.exists("mended") else 200


async def answer(reader: asyncio.StreamReader, writer: asyncio.StreamWriter, log: int) -> None:
    request, *lines = (await reader.readuntil(b"\r\n\r\n")).decode().split("\r\n")
    headers = {name.lower(): value for name, _, value in (line.partition(": ") for line in lines)}
    body = json.loads(await reader.readexactly(int(headers["content-length"])))
    with contextlib.suppress(FileNotFoundError):
        writer.write(f"HTTP/1.1 {Path('outage').read_text('ascii')} -\r\nContent-Length: 0\r\n\r\n".encode())
        return
    caller, begun = request.split()[1][1:], time.monotonic()
    open_calls[caller] += 1
    await asyncio.sleep(random.uniform(*SECONDS))
    await may_end.wait()
    status = status_of(headers)
    if status == 200 and CLAIMS:
        await asyncio.to_thread(claims.take_effect, headers, body)
    open_calls[caller] -= 1
    if status == 200:
        effect = [body["stream"], body["seq"], headers["idempotency-key"], caller, begun, time.monotonic()]
        os.write(log, json.dumps(effect).encode() + b"\n")
    writer.write(f"HTTP/1.1 {status} -\r\nContent-Length: 0\r\n\r\n".encode())


async def main() -> None:
    os.chdir(sys.argv[2])
    log = os.open("calls.log", os.O_WRONLY | os.O_APPEND | os.O_CREAT, 0o644)

    async def serve(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        try:
            while True:
                await answer(reader, writer, log)
        except (OSError, asyncio.IncompleteReadError):
            writer.close()

    async with await asyncio.start_server(serve, "127.0.0.1", int(sys.argv[1]), reuse_port=True, backlog=4096):
        while True:
            if os.path.exists("hold"):
                may_end.clear()
                Path("held.new").write_text(json.dumps(open_calls), encoding="ascii")
                os.rename("held.new", "held")
            else:
                may_end.set()
            await asyncio.sleep(0.1)


if __name__ == "__main__":
    random.seed(os.environ["FAULT_SEED"])
    asyncio.run(main())
