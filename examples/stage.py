"""stage.py - what the examples of `./dev example NAME` share: private servers, services, programs and the clock.

An example is a module examples/NAME/run.py that hands a function to perform(). This module knows no example."""
import base64
import contextlib
import json
import os
import secrets
import shlex
import signal
import subprocess
import sys
import tempfile
import time
import urllib.request
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any, TypeVar

import pymysql  # type: ignore

ROOT = Path(__file__).resolve().parent.parent
BUILD = Path(os.environ.get("RELMQ_BUILD_DIR", ROOT / "build/dev")).resolve()
STACK = ROOT / "tests/support/stack.sh"
INSTALL = ROOT / "examples/install.sh"
INSTALLED = ROOT / "build/installed"  # what it leaves, under each folder's path
PATIENCE_S = 120  # the longest wait for anything
DIE_WITH_ME = ["setpriv", "--pdeathsig", "KILL", "--"]  # no program outlives the example, even after kill -9

T = TypeVar("T")


class Failed(Exception):
    """The example cannot go on, or its result is wrong."""


def output_of(*command: str | Path, env: dict[str, str] | None = None, text: str = "", status: int = 0) -> str:
    """Runs a command to its end, with `text` as input. Any other exit status than `status` is a failure.

    If `status` is not 0, the result includes the command's errors."""
    done = subprocess.run(command, env=env, input=text, capture_output=True, text=True, timeout=3 * PATIENCE_S)
    if done.returncode != status:
        raise Failed(f"{shlex.join(map(str, command))}: status {done.returncode}: {done.stdout}{done.stderr}".strip())
    return done.stdout + (done.stderr if status else "")


class Stage:
    """A scratch folder, the running programs, and with a broker a virtual host. `cleanup` removes them all."""

    def __init__(self, name: str, servers: Path, cleanup: contextlib.ExitStack, broker: bool) -> None:
        self.vhost = f"example-{name}"
        self.broker = broker
        self.servers = servers
        self.cleanup = cleanup
        self.folder = Path(cleanup.enter_context(tempfile.TemporaryDirectory(prefix="relmq-example-")))
        self.programs: dict[str, subprocess.Popen[bytes]] = {}
        self.begun = time.monotonic()
        self.page_password = secrets.token_hex(8)
        self.env = env = dict(os.environ, RELMQ_SERVE_PASSWORD=self.page_password)
        env.update(line.partition("=")[::2] for line in (servers / "env").read_text().splitlines())
        if broker:
            self._add_vhost()

    def create_vhost(self, name: str) -> None:
        with contextlib.suppress(OSError):
            self.api("DELETE", f"vhosts/{name}")  # left by an example that was killed
        self.api("PUT", f"vhosts/{name}", {})
        self.cleanup.callback(self.api, "DELETE", f"vhosts/{name}")

    def _add_vhost(self) -> None:
        env = self.env
        env["RELMQ_RABBITMQ_PASSWORD"] = env["RELMQ_AMQP_PASSWORD"]
        env["AMQP_URL"] = f"amqp://{self._account()}@127.0.0.1:{env['RELMQ_AMQP_PORT']}/{self.vhost}"
        self.create_vhost(self.vhost)
        self.api("PUT", f"permissions/{self.vhost}/{env['RELMQ_AMQP_USER']}",
                 {"configure": ".*", "write": ".*", "read": ".*"})

    def _account(self) -> str:
        return f"{self.env['RELMQ_AMQP_USER']}:{self.env['RELMQ_AMQP_PASSWORD']}"

    def api(self, method: str, path: str, body: object = None) -> None:
        """Calls the broker's management API."""
        headers = {"authorization": "Basic " + base64.b64encode(self._account().encode()).decode(),
                   "content-type": "application/json"}
        request = urllib.request.Request(f"http://127.0.0.1:{self.env['RELMQ_MGMT_PORT']}/api/{path}",
                                         None if body is None else json.dumps(body).encode(), headers, method=method)
        urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request, timeout=PATIENCE_S).close()

    def read_page(self, url: str) -> str:
        """Logs in to a `relmq serve` of this stage."""
        login = base64.b64encode(f"example:{self.page_password}".encode()).decode()
        request = urllib.request.Request(url, headers={"Authorization": f"Basic {login}"})
        with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request, timeout=PATIENCE_S) as answer:
            return str(answer.read().decode())

    def start(self, name: str, *command: str | Path, env: dict[str, str] | None = None) -> None:
        """Starts a program in the scratch folder, with the stage's variables or `env`. Its output goes to NAME.log."""
        with open(self.folder / f"{name}.log", "ab") as log:
            self.programs[name] = subprocess.Popen([*DIE_WITH_ME, *map(str, command)], env=env or self.env,
                                                   cwd=self.folder, stdin=subprocess.DEVNULL, stdout=log, stderr=log)

    def stop(self, name: str, how: signal.Signals = signal.SIGTERM) -> None:
        self.programs[name].send_signal(how)
        self.programs[name].wait(PATIENCE_S)
        del self.programs[name]

    def wait_for(self, what: str, check: Callable[[], T]) -> T:
        """Returns the first true result of `check`."""
        end = time.monotonic() + PATIENCE_S
        while not (result := check()):
            for name, program in self.programs.items():
                if program.poll() is not None:
                    raise Failed(f"{name} ended with status {program.returncode}")
            if time.monotonic() > end:
                raise Failed(f"waited {PATIENCE_S} s for {what}")
            time.sleep(0.01)
        return result

    def scene(self, title: str) -> None:
        """Prints a heading, and sets the clock to zero."""
        print(f"\n{title}\n", flush=True)
        self.begun = time.monotonic()

    def say(self, actor: str, text: str) -> None:
        print(f"{time.monotonic() - self.begun:7.2f} s  {actor:<13} {text}", flush=True)

    def show_command(self, words: list[str], output: str) -> None:
        lines = ["", f"$ {shlex.join(words)}", *output.splitlines(), ""]
        print("\n".join(f"{'':11}{line}".rstrip() for line in lines), flush=True)

    def print_logs(self) -> None:
        for log in sorted(self.folder.glob("*.log")):
            for line in log.read_text(errors="replace").splitlines()[-5:]:
                print(f"{log.stem}: {line}", file=sys.stderr)


class Service:
    """A database with the tables of FOLDER/NAME.sql, and the queues, relay and consumer of FOLDER/NAME.json."""

    def __init__(self, stage: Stage, folder: Path, name: str, set_up: bool = True) -> None:
        self.stage = stage
        self.name = name
        self.file = stage.folder / f"{name}.json"
        database, env = f"relmq_example_{name}", stage.env
        port, user = int(env["RELMQ_MYSQL_PORT"]), env["RELMQ_MYSQL_USER"]
        fresh = f"DROP DATABASE IF EXISTS {database}; CREATE DATABASE {database}; USE {database};\n"
        output_of(STACK, "sql", stage.servers, text=fresh + (folder / f"{name}.sql").read_text())
        stage.cleanup.callback(output_of, STACK, "sql", stage.servers, text=f"DROP DATABASE {database}")
        self.db = pymysql.connect(host="127.0.0.1", port=port, user=user, password=env["RELMQ_MYSQL_PASSWORD"],
                                  database=database, autocommit=True, read_timeout=PATIENCE_S)
        stage.cleanup.callback(self.db.close)
        self.config: dict[str, Any] = {
            **json.loads((folder / f"{name}.json").read_text()),
            "mysql": {"port": port, "user": user, "database": database},
        }
        if stage.broker:
            self.config["rabbitmq"] = {"port": int(env["RELMQ_AMQP_PORT"]), "user": env["RELMQ_AMQP_USER"],
                                       "vhost": stage.vhost}
        else:
            self.config["broker"] = "none"
        self.file.write_text(json.dumps(self.config))
        if set_up:
            self.tool("relmq", "setup")

    def start(self) -> None:
        """Starts or restarts the relay and the consumer, with `config` as it is now."""
        self.file.write_text(json.dumps(self.config))
        for program in ("publisher", "consumer"):
            name = f"{self.name}-{program}"
            if name in self.stage.programs:
                self.stage.stop(name)
            self.stage.start(name, BUILD / f"relmq-{program}", "--config", self.file)

    def sql(self, statement: str, *values: object) -> list[Any]:
        with self.db.cursor() as cursor:
            cursor.execute(statement, values or None)
            return list(cursor.fetchall())

    def tool(self, program: str, *args: str, status: int = 0) -> str:
        return output_of(BUILD / program, *args, env={**self.stage.env, "RELMQ_CONFIG": str(self.file)}, status=status)

    def show(self, program: str, *args: str, status: int = 0) -> None:
        """Prints a command of relmq and its output."""
        self.stage.show_command([program, *args], self.tool(program, *args, status=status))


@contextlib.contextmanager
def open_stage(name: str, broker: bool = True) -> Iterator[Stage]:
    """A stage on the running servers in RELMQ_STACK_DIR, or else on new servers that are removed at the end."""
    with contextlib.ExitStack() as cleanup:
        given = os.environ.get("RELMQ_STACK_DIR")
        servers = Path(given or ROOT / f".stack/example-{name}").resolve()
        if not given:
            print(f"Starting a private database{' and a private broker' if broker else ''}.", flush=True)
            cleanup.callback(output_of, STACK, "wipe", servers)
            output_of(STACK, "up" if broker else "up-db", servers)
        stage = Stage(name, servers, cleanup, broker)
        try:
            yield stage
        except Exception:
            stage.print_logs()
            raise
        finally:
            for program in list(stage.programs):
                stage.stop(program, signal.SIGKILL)


def perform(name: str, example: Callable[[Stage], None], prepare: Callable[[], dict[str, str]] = dict,
            broker: bool = True) -> int:
    """Runs an example, and returns the exit status.

    `prepare` runs before any server starts, and returns further variables for the stage's programs."""
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    try:
        variables = prepare()
        with open_stage(name, broker) as stage:
            stage.env.update(variables)
            example(stage)
    except (Failed, OSError, subprocess.TimeoutExpired, pymysql.MySQLError) as error:
        print(f"example {name}: {error}", file=sys.stderr)
        return 1
    except KeyboardInterrupt:
        return 130
    return 0
