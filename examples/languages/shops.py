"""shops.py - starts the shop of any language, with its database, a relay and a consumer."""
import http.client
import json
import secrets
import socket
from pathlib import Path
from typing import NamedTuple

from examples.stage import INSTALLED, PATIENCE_S, ROOT, Service, Stage

HERE = ROOT / "examples/languages"
BUILT = INSTALLED / "examples/languages"
# The workers of PHP's server would outlive it. Here the death of the first shell kills the whole process group.
WITH_WORKERS = ["setsid", "sh", "-c", '"$@" & wait', "sh", "setpriv", "--pdeathsig", "TERM",
                "sh", "-c", 'trap "kill -9 0" TERM; "$@" & wait', "sh"]
PYTHON = ["env", "PYTHONPATH={source}", "{built}/venv/bin/python3", "-B", "-m"]
COMMANDS = {
    "spring": ["java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-cp",
               "{built}:{source}/src/main/resources:{built}/libraries/*", "shop.Shop"],
    "django": [*PYTHON, "django", "runserver", "--settings=shop.settings", "--noreload", "127.0.0.1:{port}"],
    "sqlalchemy": [*PYTHON, "flask", "--app=shop", "run", "--port={port}"],
    "knex": ["node", "{built}/shop.ts"],
    "go": ["{built}/main"],
    "php": [*WITH_WORKERS, "env", "PHP_CLI_SERVER_WORKERS=8", "php", "-d", "display_errors=1",
            "-d", "display_startup_errors=1", "-S", "127.0.0.1:{port}", "{source}/shop.php"],
}


class Answer(NamedTuple):
    status: int
    content_type: str
    text: str


class Shop(Service):
    """`name` is a key of COMMANDS, whose folder examples/install.sh has installed."""

    def __init__(self, stage: Stage, name: str) -> None:
        for suffix in (".sql", ".json"):
            (stage.folder / f"shop_{name}{suffix}").write_text((HERE / f"shop{suffix}").read_text())
        self.token = secrets.token_hex(32)
        self.headers_file = stage.folder / "shop.headers"
        self.headers_file.touch(0o600)
        self.headers_file.write_text(f"Relmq-Token: {self.token}\n")
        super().__init__(stage, stage.folder, f"shop_{name}")
        self.language = name
        # This socket never listens. It keeps the port free for the shop, also during a restart.
        reserved = stage.cleanup.enter_context(socket.socket())
        reserved.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        reserved.bind(("127.0.0.1", 0))
        self.port: int = reserved.getsockname()[1]
        self.deliver_to(self.port)
        mysql = self.config["mysql"]
        stage.env.update(PORT=str(self.port), RELMQ_TOKEN=self.token, DB_PORT=str(mysql["port"]),
                         DB_NAME=mysql["database"], DB_USER=mysql["user"],
                         DB_PASSWORD=stage.env["RELMQ_MYSQL_PASSWORD"],
                         DB_DRIVER="mariadb" if "MariaDB" in self.db.get_server_info() else "mysql")

    def deliver_to(self, port: int) -> None:
        self.config["consumer"]["queues"][0]["handler"]["url"] = f"http://127.0.0.1:{port}/messages/prices"

    def listens(self) -> bool:
        with socket.socket() as probe:
            return probe.connect_ex(("127.0.0.1", self.port)) == 0

    def open(self, source: Path | None = None, built: Path | None = None) -> None:
        """Starts the program `shop`, from the language's folder or from a changed copy."""
        words = {"source": source or HERE / self.language, "built": built or BUILT / self.language,
                 "port": self.port}
        self.stage.start("shop", *(word.format(**words) for word in COMMANDS[self.language]))
        self.stage.wait_for("the shop", self.listens)

    def post(self, path: str, body: bytes, headers: dict[str, str]) -> Answer:
        connection = http.client.HTTPConnection("127.0.0.1", self.port, timeout=PATIENCE_S)
        try:
            connection.request("POST", path, body, headers)
            answer = connection.getresponse()
            return Answer(answer.status, answer.getheader("Content-Type", ""), answer.read().decode(errors="replace"))
        finally:
            connection.close()

    def headers_of(self, inbox: str, inbox_id: str) -> dict[str, str]:
        """The headers that the wrapper needs from a consumer."""
        return {"Content-Type": "application/json", "Relmq-Token": self.token, "X-Relmq-Verdict": "required",
                "X-Relmq-Inbox": inbox, "X-Relmq-Inbox-Id": inbox_id}

    def set_price(self, item: str, cents: int) -> int:
        return self.post("/prices", json.dumps({"item": item, "cents": cents}).encode(),
                         {"Content-Type": "application/json"}).status

    def prices(self, table: str, item: str) -> list[int]:
        return [cents for cents, in self.sql(f"SELECT cents FROM {table} WHERE item = %s ORDER BY id", item)]
