#!/usr/bin/python3
"""How long a person waits for the page with many parked messages: first in a parking queue, then in message_parked."""

import argparse
import base64
import html
import json
import os
import re
import subprocess
import sys
import time
import urllib.parse
import urllib.request
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path

import pymysql

ENV = os.environ | {"RELMQ_CONFIG": "relmq.json", "RELMQ_RABBITMQ_PASSWORD": os.environ["RELMQ_AMQP_PASSWORD"],
                    "RELMQ_SERVE_PASSWORD": "bench"}
MYSQL = {"host": "127.0.0.1", "port": int(ENV["RELMQ_MYSQL_PORT"]), "user": ENV["RELMQ_MYSQL_USER"],
         "database": ENV["RELMQ_MYSQL_DATABASE"]}
CONFIG = {"mysql": MYSQL, "serve": {"port": 0, "actions": True}, "dlx": {"queues": [{"queue": "orders"}]},
          "rabbitmq": {"host": "127.0.0.1", "port": int(ENV["RELMQ_AMQP_PORT"]), "user": ENV["RELMQ_AMQP_USER"]}}
DEADLINE_S = 900
BODY_BYTES = 512


def until(condition: Callable[[], object]) -> None:
    end = time.monotonic() + DEADLINE_S
    while not condition():
        if time.monotonic() > end:
            sys.exit("bench: waited in vain")
        time.sleep(0.1)


def run(program: str, *words: str) -> None:
    subprocess.run([f"{ENV['RELMQ_BUILD_DIR']}/{program}", *words], env=ENV, check=True, stdout=sys.stderr)


@contextmanager
def daemon(program: str, command: str) -> Iterator[Path]:
    """Gives the log."""
    log = Path(f"{command}.log")
    with log.open("w") as file, subprocess.Popen([f"{ENV['RELMQ_BUILD_DIR']}/{program}", command], env=ENV,
                                                 stdout=file, stderr=file) as process:
        try:
            yield log
        finally:
            process.terminate()


def park(count: int) -> None:
    with open("parked.jsonl", "w", encoding="ascii") as file:
        for n in range(count):
            headers = {"x-relmq-key": f"customer-{n % 1000}", "x-relmq-reason": f"no article {4200000 + n}",
                       "x-relmq-attempt": 5, "x-relmq-queue": "orders", "x-relmq-exchange": "",
                       "x-relmq-routing-key": "orders"}
            print(json.dumps({"id": f"order-{n}", "queue": "orders", "headers": headers,
                              "body": f'{{"n":{n},"pad":"'.ljust(BODY_BYTES - 2, "x") + '"}'}), file=file)
    run("relmq", "parked", "import", "--yes", "parked.jsonl")


class Person:
    def __init__(self, url: str) -> None:
        self.url, self.last_url = url, url
        self.seconds: dict[str, float] = {}
        self.opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        self.opener.addheaders = [("Authorization", "Basic " + base64.b64encode(b"anna:bench").decode()),
                                  ("Origin", url.rstrip("/"))]

    def open(self, address: str, form: dict[str, str] | None = None) -> str:
        data = urllib.parse.urlencode(form).encode() if form else None
        with self.opener.open(urllib.parse.urljoin(self.url, address), data, DEADLINE_S) as answer:
            self.last_url = answer.url
            return str(answer.read().decode())

    @contextmanager
    def waits(self, name: str) -> Iterator[None]:
        began = time.monotonic()
        yield
        self.seconds[name] = round(time.monotonic() - began, 3)
        print(f"{name}: {self.seconds[name]}", file=sys.stderr)

    def look(self, name: str, address: str, expected: str) -> str:
        with self.waits(name):
            page = self.open(address)
        return find(expected, page)


def find(pattern: str, page: str) -> str:
    found = re.search(pattern, page, re.DOTALL)
    if not found:
        sys.exit(f"bench: the page lacks {pattern}: {page[-2000:]}")
    return html.unescape(found[0] if found.lastindex is None else found[1])


def browse(count: int) -> dict[str, float]:
    """Finds the last message, and replays it."""
    with daemon("relmq", "serve") as log:
        until(lambda: "http://" in log.read_text())
        person = Person(find(r"http://[\d.]+:\d+", log.read_text()) + "/")
        person.look("first_look_s", "parked?queue=orders", f"<b>{count:,}</b>")
        person.look("next_page_s", "parked?queue=orders&offset=50", "51 to 100")
        item = person.look("search_s", f"parked?queue=orders&search=%22n%22:{count - 1},", r"message\?item=(\d+)")
        person.look("open_s", f"message?queue=orders&item={item}", f"order-{count - 1}")
        form = person.look("preview_s", f"preview?do=replay&queue=orders&item={item}", "id='confirm'.*")
        fields = {name: find(f"name='{name}' value='(.*?)'", form) for name in ("plan", "token")}
        with person.waits("replay_one_s"):
            person.open("act", fields | {"why": "a benchmark"})
            until(lambda: "See what is left" in person.open(person.last_url))
        person.look("look_after_s", "parked?queue=orders", f"<b>{count - 1:,}</b>")
    return person.seconds


def rows() -> int:
    with pymysql.connect(host="127.0.0.1", port=int(ENV["RELMQ_MYSQL_PORT"]), user=ENV["RELMQ_MYSQL_USER"],
                         database=ENV["RELMQ_MYSQL_DATABASE"], password=ENV["RELMQ_MYSQL_PASSWORD"]) as db:
        cursor = db.cursor()
        cursor.execute("SELECT COUNT(*) FROM message_parked")
        return int(cursor.fetchall()[0][0])


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("messages", type=int, nargs="?", default=100_000)
    count = parser.parse_args().messages
    if count < 200:
        parser.error("at least 200 messages are needed")
    folder = Path(ENV["RELMQ_STACK_DIR"]) / "page"  # wiped with the servers
    folder.mkdir(exist_ok=True)
    os.chdir(folder)
    Path("relmq.json").write_text(json.dumps(CONFIG))
    run("relmq", "migrate")
    run("relmq", "setup")
    park(count)
    queue = browse(count)
    with daemon("relmq", "parked", "watch") as log:
        until(lambda: "moved to message_parked" in log.read_text() and rows() == count - 1)
    print(json.dumps({"bench": "page", "messages": count, "queue": queue, "table": browse(count - 1)}))


if __name__ == "__main__":
    main()
