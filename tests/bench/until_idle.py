#!/usr/bin/python3
"""How long a test waits for `relmq run --until-idle`, from the start of the process to its end."""

import argparse
import json
import os
import statistics
import subprocess
import sys
import time
from pathlib import Path

import pymysql

FILE = Path(os.environ["RELMQ_STACK_DIR"]) / "relmq.json"
ENV = os.environ | {"RELMQ_CONFIG": str(FILE), "RELMQ_RABBITMQ_PASSWORD": os.environ["RELMQ_AMQP_PASSWORD"]}
MYSQL = {"host": "127.0.0.1", "port": int(ENV["RELMQ_MYSQL_PORT"]), "user": ENV["RELMQ_MYSQL_USER"],
         "database": ENV["RELMQ_MYSQL_DATABASE"]}
HANDLER = {"kind": "sql", "statements": ["INSERT INTO effects (n) VALUES (:payload.n)"]}
CONFIG = {"mysql": MYSQL, "log": {"level": "error"},
          "consumer": {"queues": [{"queue": "orders", "handler": HANDLER}]},
          "rabbitmq": {"host": "127.0.0.1", "port": int(ENV["RELMQ_AMQP_PORT"]), "user": ENV["RELMQ_AMQP_USER"]}}


def relmq(*words: str) -> None:
    subprocess.run([f"{ENV['RELMQ_BUILD_DIR']}/relmq", *words], env=ENV, check=True, stdout=sys.stderr)


def turn_ms(db: pymysql.cursors.Cursor, messages: int, empties_all: bool) -> float:
    db.execute("SHOW FULL TABLES WHERE Table_type = 'BASE TABLE'")
    for table in [row[0] for row in db.fetchall()] if empties_all else ["effects"]:
        db.execute(f"DELETE FROM {table}")
    db.executemany("INSERT INTO message_outbox (routing_key, business_key, payload) VALUES (%s, %s, %s)",
                   [("orders", f"key-{n}", json.dumps({"n": n})) for n in range(messages)])
    began = time.monotonic()
    relmq("run", "--until-idle")
    took_ms = (time.monotonic() - began) * 1000
    db.execute("SELECT n FROM effects ORDER BY n")
    if [row[0] for row in db.fetchall()] != list(range(messages)):
        sys.exit("bench: an effect is missing or doubled")
    return took_ms


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("messages", type=int, nargs="?", default=10)
    parser.add_argument("--rounds", type=int, default=20)
    options = parser.parse_args()
    result = {"bench": "until-idle", "messages": options.messages, "rounds": options.rounds}
    db = pymysql.connect(**MYSQL, password=ENV["RELMQ_MYSQL_PASSWORD"], autocommit=True).cursor()
    db.execute("CREATE TABLE effects (id SERIAL PRIMARY KEY, n INT)")
    for broker in "none", "rabbitmq":
        FILE.write_text(json.dumps(CONFIG | {"broker": broker}))
        relmq("setup")
        for name, empties_all in (broker, False), (f"{broker}_emptied", True):
            times = [turn_ms(db, options.messages, empties_all) for _ in range(options.rounds)]
            result[name] = {"median_ms": round(statistics.median(times)), "max_ms": round(max(times))}
    print(json.dumps(result))


if __name__ == "__main__":
    main()
