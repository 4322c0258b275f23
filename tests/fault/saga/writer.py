#!/usr/bin/python3
"""writer.py PER_SECOND LAST - places orders, each with the start of its saga, up to the number LAST (0: no end).

The writer continues from the table, and runs until it is stopped. RELMQ_MYSQL_* names the database."""
import json
import os
import random
import sys
import time

import pymysql
from application.session import ROLLED_BACK_ONE_IN, connect

from saga.books import BALANCES, NO_CARRIER, STOCK

KINDS = ("patient", "patient", "patient", "hasty")  # the queues of the two kinds of saga
BATCH = 10
MOST_OPEN = 1000  # the writer waits for the sagas, so that the faults last until nearly all of them are over


def choose_order(number):
    pieces = random.randint(1, 5)
    return {"order_id": number, "article": random.choice(list(STOCK)), "pieces": pieces,
            "customer": random.choice(list(BALANCES)), "cents": pieces * random.randint(100, 999),
            "country": NO_CARRIER if random.randrange(20) == 0 else "NL"}


def write(db, last):
    with db.cursor() as cursor:
        cursor.execute("SELECT (SELECT COALESCE(MAX(id), 0) FROM orders), (SELECT COUNT(*) FROM outcomes)")
        placed, ended = cursor.fetchone()
        orders = [choose_order(n + 1) for n in range(placed, min(placed + BATCH, ended + MOST_OPEN, last))]
        cursor.executemany("INSERT INTO orders VALUES (%s, %s, %s, %s, %s, %s)", [list(o.values()) for o in orders])
        cursor.executemany(
            "INSERT INTO message_outbox (msg_id, routing_key, business_key, payload) VALUES (%s, %s, %s, %s)",
            [(str(o["order_id"]), random.choice(KINDS), f"customer-{o['customer']}", json.dumps(o)) for o in orders],
        )
    if random.randrange(ROLLED_BACK_ONE_IN) == 0:
        db.rollback()
    else:
        db.commit()


def main(per_second, last):
    while True:
        try:
            with connect() as db:
                while True:
                    begun = time.monotonic()
                    write(db, last)
                    time.sleep(max(0, BATCH / per_second - (time.monotonic() - begun)))
        except (pymysql.MySQLError, OSError) as error:
            print(error, flush=True)  # the table tells whether the transaction has committed
            time.sleep(0.2)


random.seed(os.environ["FAULT_SEED"])
main(float(sys.argv[1]), int(sys.argv[2]) or sys.maxsize)
