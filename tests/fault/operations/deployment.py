"""deployment.py - the relmq processes of one database, as an orchestrator starts, replaces and stops them."""
import itertools
import json
import os
import re
import signal
import subprocess
from pathlib import Path

from operations import releases
from operations.configs import HERE, Config, changed, with_participants
from operations.service import Service
from rig.links import Link, Proxy
from rig.programs import DIE_WITH_ME, Program
from rig.servers import Database, Failed, Stack, wait_until

START_S = 60
# Each role's command, and a pattern for the line of its log from which it counts as started.
ROLES = {
    "relay": (["relmq-publisher"], b"connected to rabbitmq|this relay owns|no shard is free"),
    "consumer": (["relmq-consumer"], b"consuming "),
    "serve": (["relmq", "serve"], b"listening on"),
    "run": (["relmq", "run"], b"listening on"),
}


class Refused(Failed):
    """A program has refused its configuration."""


class Client:
    """A configuration file, with its own links to the servers and its own port of the service."""

    def __init__(self, deployment: "Deployment", name: str, config: Config, version: str = "") -> None:
        env = deployment.stack.env
        self.programs = releases.build(version) if version else deployment.build
        self.to_database, self.to_broker = (Link(deployment.proxy, name) for _ in range(2))
        self.to_service = deployment.service.open_port()
        amqp = "RELMQ_AMQP_TLS_PORT" if config["rabbitmq"].get("tls", {}).get("enabled") else "RELMQ_AMQP_PORT"
        mysql_port, amqp_port = deployment.database.port, int(env[amqp])
        if deployment.has_doors:
            mysql_port = self.to_database.door(lambda: deployment.database.port)
            amqp_port = self.to_broker.door(amqp_port)
        config = changed(config, {
            "mysql.port": mysql_port,
            "mysql.database": config["mysql"].get("database", deployment.database.name),
            "rabbitmq.port": amqp_port,
            "rabbitmq.vhost": deployment.vhost,
            "rabbitmq.management_url": f"http://127.0.0.1:{env['RELMQ_MGMT_PORT']}",
        })
        if deployment.in_place_of_broker:
            config = with_participants(config) if deployment.adds_participants else config
            config = config | deployment.in_place_of_broker
        if version:
            config = config | {"defaults": "0.7"}  # the release needs it to behave as today's programs
        text = json.dumps(config, indent=2)
        for word, value in (("BUILD", deployment.build), ("TLS", env["RELMQ_TLS_DIR"]), ("FOLDER", deployment.folder),
                            ("SERVICE", str(self.to_service.number))):
            text = text.replace(f"@{word}@", value)
        path = Path(deployment.folder, name + ".json")
        path.write_text(text, encoding="utf-8")
        self.environment = {"RELMQ_CONFIG": str(path), "RELMQ_MYSQL_PASSWORD": env["RELMQ_MYSQL_PASSWORD"],
                            "RELMQ_RABBITMQ_PASSWORD": env["RELMQ_AMQP_PASSWORD"],
                            "SCENE_DATABASE": json.dumps(deployment.login), "STATE_DIRECTORY": deployment.folder}


class Process(Client):
    def __init__(self, deployment: "Deployment", role: str, config: Config, version: str, fail_point: str) -> None:
        name = f"{role}-{next(deployment.numbers)}"
        super().__init__(deployment, name, config, version)
        self.role = role
        program, *arguments = ROLES[role][0]
        self.program = Program(name, [os.path.join(self.programs, program), *arguments], self.environment,
                               deployment.folder, fail_point=fail_point)
        self._await_start(0)
        if self.program.surprises:
            self.program.stop()
            raise (Refused if self.program.process.returncode == 2 else Failed)(self.log().splitlines()[-1].decode())

    def log(self) -> bytes:
        return Path(self.program.log).read_bytes()

    def _await_start(self, offset: int) -> None:
        wait_until(lambda: re.search(ROLES[self.role][1], self.log()[offset:]) or self.program.surprises,
                   START_S, f"the start of {self.program.name}")

    def restart(self, number: int = signal.SIGTERM) -> None:
        offset = len(self.log())
        self.program.strike(number)
        self._await_start(offset)


class Deployment:
    def __init__(self, stack: Stack, database: str, vhost: str, folder: str, build: str) -> None:
        self.stack, self.vhost, self.folder, self.build = stack, vhost, folder, build
        os.makedirs(folder, exist_ok=True)
        Database(stack).ask(f"CREATE DATABASE {database} CHARACTER SET utf8mb4")
        with open(os.path.join(HERE, "schema.sql"), encoding="utf-8") as schema:
            stack.run("sql", database, stdin=schema)
        self.database = Database(stack, database)
        self.login = {"unix_socket": stack.env["RELMQ_MYSQL_SOCKET"], "user": stack.env["RELMQ_MYSQL_USER"],
                      "password": stack.env["RELMQ_MYSQL_PASSWORD"], "database": database}
        self.proxy = Proxy()
        self.has_doors = False  # the proxy costs processor time, so only a scene that breaks links sets this
        self.in_place_of_broker: Config = {}  # keys for every process of a run without a broker
        self.adds_participants = True  # False: the scene's own configuration has the participants of its saga
        self.service = Service(self.login)
        self.numbers = itertools.count(1)
        self.config: Config = {}  # of the next process
        self.processes: list[Process] = []  # the oldest first
        self.surprises: list[str] = []  # of the processes that have been stopped

    def of_role(self, *roles: str) -> list[Process]:
        return [process for process in self.processes if process.role in roles]

    def tool(self, program: str, *args: str, config: Config | None = None, version: str = "",
             good: tuple[int, ...] = (0,), name: str = "tool") -> str:
        """Runs a command as an operator does, and returns its output. Commands at one time need different names."""
        client = Client(self, name, config or self.config, version)
        done = subprocess.run([*DIE_WITH_ME, os.path.join(client.programs, program), *args], text=True, check=False,
                              env=os.environ | client.environment, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                              stderr=subprocess.STDOUT, timeout=3 * START_S)
        with open(os.path.join(self.folder, "tools.log"), "a", encoding="utf-8") as log:
            log.write(f"{program} {' '.join(args)}: {done.returncode}\n{done.stdout}")
        if done.returncode not in good:
            last = done.stdout.strip().rpartition("\n")[2]
            raise (Refused if done.returncode > 0 else Failed)(f"{' '.join((program, *args[:1]))}: {last}")
        return done.stdout

    def accepts(self, config: Config, version: str = "") -> bool:
        try:
            self.tool("relmq-consumer", "--check-config", config=config, version=version)
            return True
        except Refused:
            return False

    def set_up(self, config: Config) -> None:
        self.tool("relmq", "setup", config=config)
        self.config = config

    def start(self, role: str, version: str = "", fail_point: str = "") -> Process:
        """The monitoring is always today's, because that is what the checker judges."""
        self.processes.append(Process(self, role, self.config, "" if role == "serve" else version, fail_point))
        return self.processes[-1]

    def stop(self, *processes: Process) -> None:
        for process in processes:
            self.processes.remove(process)
            process.program.stop()
            self.surprises += process.program.surprises
