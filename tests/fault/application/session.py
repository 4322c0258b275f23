"""session.py - what the applications in Python share about the database that RELMQ_MYSQL_* names."""
import os

import pymysql

ROLLED_BACK_ONE_IN = 20  # of a writer's transactions


def connect():
    return pymysql.connect(
        host="127.0.0.1",
        port=int(os.environ["RELMQ_MYSQL_PORT"]),
        user=os.environ["RELMQ_MYSQL_USER"],
        password=os.environ["RELMQ_MYSQL_PASSWORD"],
        database=os.environ["RELMQ_MYSQL_DATABASE"],
        charset="utf8mb4",
        connect_timeout=3,
        read_timeout=8,
        write_timeout=8,
        init_command="SET innodb_lock_wait_timeout = 5, time_zone = '+00:00'",
    )
