"""line.py - one business line: an account on each server, a private virtual host, and two relmq databases."""
import json
import secrets
import socket
from pathlib import Path
from typing import Any

import pymysql  # type: ignore

from examples.stage import BUILD, PATIENCE_S, STACK, Stage, output_of

HERE = Path(__file__).resolve().parent


class Line:
    """`account` also names the private virtual host and the application's database. The stage's virtual host is the
    shared one."""

    def __init__(self, stage: Stage, name: str) -> None:
        self.stage, self.name = stage, name
        self.account, self.password = f"line_{name}", secrets.token_hex(16)
        self.add_to_database()
        self.add_to_broker()
        self.db = pymysql.connect(host="127.0.0.1", port=int(stage.env["RELMQ_MYSQL_PORT"]), user=self.account,
                                  password=self.password, database=self.account, autocommit=True,
                                  read_timeout=PATIENCE_S)
        stage.cleanup.callback(self.db.close)
        (stage.folder / f"{name}.password").touch(0o600)
        (stage.folder / f"{name}.password").write_text(self.password)
        self.configs = {"private": self.config("private.json", self.account, self.account),
                        "shared": self.config(f"{name}_shared.json", f"{self.account}_shared", stage.vhost)}

    def add_to_database(self) -> None:
        me = self.account
        drop = f"DROP DATABASE IF EXISTS {me}; DROP DATABASE IF EXISTS {me}_shared; DROP USER IF EXISTS {me};"
        self.stage.cleanup.callback(output_of, STACK, "sql", self.stage.servers, text=drop)
        output_of(STACK, "sql", self.stage.servers, text=f"""{drop}
            CREATE USER {me} IDENTIFIED BY '{self.password}';
            CREATE DATABASE {me};        GRANT ALL PRIVILEGES ON {me}.* TO {me};
            CREATE DATABASE {me}_shared; GRANT ALL PRIVILEGES ON {me}_shared.* TO {me};
            USE {me};\n""" + (HERE / f"{self.name}.sql").read_text())

    def add_to_broker(self) -> None:
        api, me, own = self.stage.api, self.account, rf"^{self.name}\.|^events$"
        self.stage.create_vhost(me)
        api("PUT", f"users/{me}", {"password": self.password, "tags": ""})
        self.stage.cleanup.callback(api, "DELETE", f"users/{me}")
        api("PUT", f"permissions/{me}/{me}", {"configure": ".*", "write": ".*", "read": ".*"})
        api("PUT", f"permissions/{self.stage.vhost}/{me}",
            {"configure": own, "write": own + r"|^amq\.default$", "read": own})

    def config(self, file: str, database: str, vhost: str) -> dict[str, Any]:
        env, login = self.stage.env, {"user": self.account, "password_file": f"{self.name}.password"}
        reserved = self.stage.cleanup.enter_context(socket.socket())
        reserved.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        reserved.bind(("127.0.0.1", 0))
        return {**json.loads((HERE / file).read_text()),
                "mysql": {"port": int(env["RELMQ_MYSQL_PORT"]), "database": database, **login},
                "rabbitmq": {"port": int(env["RELMQ_AMQP_PORT"]), "vhost": vhost, **login},
                "serve": {"port": reserved.getsockname()[1], "cache": "1s"}}

    def command(self, side: str, *args: str) -> list[str | Path]:
        """A command of relmq with one of `configs`. The stage's passwords would override those of the file."""
        file = self.stage.folder / f"{self.name}-{side}.json"
        if not file.exists():
            file.write_text(json.dumps(self.configs[side]))
        return ["env", "-u", "RELMQ_MYSQL_PASSWORD", "-u", "RELMQ_RABBITMQ_PASSWORD",
                BUILD / "relmq", *args, "--config", file]

    def relmq(self, side: str, *args: str, status: int = 0) -> str:
        return output_of(*self.command(side, *args), env=self.stage.env, status=status)

    def page(self, side: str) -> str:
        return f"http://127.0.0.1:{self.configs[side]['serve']['port']}/"

    def sql(self, statement: str, *values: object) -> list[Any]:
        with self.db.cursor() as cursor:
            cursor.execute(statement, values or None)
            return list(cursor.fetchall())
