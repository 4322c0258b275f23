"""services.py - installs and starts a service of the shop as the tutorial does: its own database and accounts, the
application, and `relmq run`."""
import json
import os
import secrets
import socket
from typing import Any

import pymysql  # type: ignore

from examples.stage import BUILD, INSTALLED, PATIENCE_S, ROOT, STACK, Stage, output_of

HERE = ROOT / "examples/shop"
BUILT = INSTALLED / "examples/shop"
COMMANDS = {
    "orders": [f"{BUILT}/orders/main"],
    "coupons": [f"{BUILT}/coupons/venv/bin/python3", "-B", "-m", "flask", "--app=coupons", "run"],
}


def reserve_port(stage: Stage) -> int:
    """The socket never listens. It keeps the port free for one program, also during that program's restart."""
    reserved = stage.cleanup.enter_context(socket.socket())
    reserved.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
    reserved.bind(("127.0.0.1", 0))
    port: int = reserved.getsockname()[1]
    return port


class ShopService:
    """`name` is a key of COMMANDS, whose folder examples/install.sh has installed."""

    def __init__(self, stage: Stage, name: str) -> None:
        self.stage, self.name = stage, name
        self.database = f"shop_{name}"
        self.port = reserve_port(stage)
        self.relmq_password, self.app_password = secrets.token_hex(16), secrets.token_hex(16)
        self.token = secrets.token_hex(32)
        # The stage's own variables would override the accounts of the configuration.
        self.env = {key: value for key, value in os.environ.items() if not key.startswith("RELMQ_")}

        self.add_to_database()
        self.add_to_broker()
        self.configure()
        self.relmq("setup")
        self.as_administrator(f"USE {self.database};" + (HERE / name / "rights.sql").read_text())

    def as_administrator(self, script: str) -> None:
        output_of(STACK, "sql", self.stage.servers, text=script)

    def add_to_database(self) -> None:
        name, database = self.name, self.database
        drop = f"DROP DATABASE IF EXISTS {database}; DROP USER IF EXISTS {name}_relmq, {name}_app;"
        self.stage.cleanup.callback(self.as_administrator, drop)
        self.as_administrator(f"""{drop}
            CREATE DATABASE {database};
            CREATE USER {name}_relmq IDENTIFIED BY '{self.relmq_password}';
            CREATE USER {name}_app IDENTIFIED BY '{self.app_password}';
            GRANT ALL PRIVILEGES ON {database}.* TO {name}_relmq;
            USE {database};\n""" + (HERE / name / "schema.sql").read_text())

        self.db = pymysql.connect(host="127.0.0.1", port=int(self.stage.env["RELMQ_MYSQL_PORT"]),
                                  user=f"{name}_relmq", password=self.relmq_password, database=database,
                                  autocommit=True, read_timeout=PATIENCE_S)
        self.stage.cleanup.callback(self.db.close)

    def add_to_broker(self) -> None:
        api, account, own = self.stage.api, f"{self.name}_relmq", rf"^{self.name}\.|^shop$"
        api("PUT", f"users/{account}", {"password": self.relmq_password, "tags": "policymaker,monitoring"})
        self.stage.cleanup.callback(api, "DELETE", f"users/{account}")
        api("PUT", f"permissions/{self.stage.vhost}/{account}",
            {"configure": own, "write": own + r"|^amq\.default$", "read": own})

    def configure(self) -> None:
        """Copies the service's relmq.json, with the ports and the virtual host of this run."""
        env, folder = self.stage.env, self.stage.folder
        config = json.loads((HERE / self.name / "relmq.json").read_text())
        config["mysql"]["port"] = int(env["RELMQ_MYSQL_PORT"])
        config["rabbitmq"].update(port=int(env["RELMQ_AMQP_PORT"]), vhost=self.stage.vhost,
                                  management_url=f"http://127.0.0.1:{env['RELMQ_MGMT_PORT']}")
        config["serve"]["port"] = 0
        config["consumer"]["queues"][0]["handler"]["url"] = f"http://127.0.0.1:{self.port}/messages"

        (folder / f"{self.name}.json").write_text(json.dumps(config))
        for suffix, secret in ("password", self.relmq_password), ("headers", f"Relmq-Token: {self.token}\n"):
            (folder / f"{self.name}.{suffix}").touch(0o600)
            (folder / f"{self.name}.{suffix}").write_text(secret)
        self.env["RELMQ_CONFIG"] = str(folder / f"{self.name}.json")

    def start_relmq(self) -> None:
        self.stage.start(f"{self.name}-relmq", BUILD / "relmq", "run", env=self.env)

    def start_application(self) -> None:
        env = self.env | {"PORT": str(self.port), "FLASK_RUN_PORT": str(self.port),
                          "DB_PORT": self.stage.env["RELMQ_MYSQL_PORT"], "DB_PASSWORD": self.app_password,
                          "RELMQ_TOKEN": self.token, "PYTHONPATH": str(HERE / self.name)}
        self.stage.start(self.name, *COMMANDS[self.name], env=env)
        self.stage.wait_for(f"the service {self.name}", self.listens)

    def listens(self) -> bool:
        with socket.socket() as probe:
            return probe.connect_ex(("127.0.0.1", self.port)) == 0

    def relmq(self, *args: str) -> str:
        return output_of(BUILD / "relmq", *args, env=self.env)

    def sql(self, statement: str, *values: object) -> list[Any]:
        with self.db.cursor() as cursor:
            cursor.execute(statement, values or None)
            return list(cursor.fetchall())
