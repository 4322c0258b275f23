"""The base class of the tests in Python."""

import copy
import json
import secrets
import socket
import subprocess
import tempfile
import unittest
from pathlib import Path

from .broker import ALL_RIGHTS, manage
from .database import Database
from .paths import BUILD, ENV, SOON_S
from .programs import Process, run
from .servers import stack_folder
from .waiting import until
from .web import Web


def merged(config, sections):
    """The keys of a section are added to those that it has; any other value replaces the old one."""
    return config | {name: config.get(name, {}) | keys if isinstance(keys, dict) else keys
                     for name, keys in sections.items()}


class Case(Web, unittest.TestCase):
    """A test has a folder, an empty database and a virtual host of its own, and a configuration that names them. All
    that it starts or creates through this class is gone after it.

    self.name      the name of the database and of the virtual host
    self.folder    the programs' working folder
    self.config    the configuration, which programs find in self.file; a change reaches the file before the next start
    self.env       the programs' environment
    self.database  the administrator's Database, to which sql(), rows() and number() go
    self.dead      a socket that refuses connections, and is silent after listen(); its port is self.dead_port
    """

    servers = ("mysql", "rabbitmq")  # a server that is left out is down: its section names self.dead_port
    defaults = None  # that key of the configuration, for a test with a database of an earlier release
    shared = False  # True: the tests of the class share folder, database, virtual host and what prepare() makes
    programs = BUILD  # the folder of the commands whose names begin with "relmq"
    maxDiff = None
    db = None  # see keep_session()

    def prepare(self):
        """A class's own fixtures. Runs before each test, or only before the first if the class is `shared`."""

    @classmethod
    def setUpClass(cls):
        if cls.shared:
            owner = cls()
            owner.addCleanup = cls.addClassCleanup
            unittests_own = set(vars(owner))
            owner._open()
            cls._fixtures = {name: value for name, value in vars(owner).items() if name not in unittests_own}

    def setUp(self):
        if not self.shared:
            self._open()
            return
        vars(self).update(self._fixtures)
        self.config, self.env, self._processes = copy.deepcopy(self.config), dict(self.env), list(self._processes)
        self.configure()

    def _open(self):
        self.name = "relmq_test_" + secrets.token_hex(4)
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory(prefix="relmq-test-")))
        self.file = self.folder / "relmq.json"
        self.env = ENV | {"RELMQ_CONFIG": str(self.file), "STATE_DIRECTORY": str(self.folder)}
        self._processes = []
        self.dead = self.enterContext(socket.socket())
        self.dead.bind(("127.0.0.1", 0))
        self.dead_port = self.dead.getsockname()[1]
        self.config = {name: {"host": "127.0.0.1", "port": self.dead_port} for name in ("mysql", "rabbitmq")}
        if self.defaults:
            self.config["defaults"] = self.defaults
        if self.servers:
            self.env["RELMQ_STACK_DIR"] = str(stack_folder())
        if "mysql" in self.servers:
            self.database = self.create_database(self.name)
            self.configure(
                mysql={"port": int(ENV["RELMQ_MYSQL_PORT"]), "user": ENV["RELMQ_MYSQL_USER"], "database": self.name})
        if "rabbitmq" in self.servers:
            manage("PUT", f"vhosts/{self.name}", {})
            self.addCleanup(manage, "DELETE", f"vhosts/{self.name}")
            manage("PUT", f"permissions/{self.name}/{ENV['RELMQ_AMQP_USER']}", ALL_RIGHTS)
            self.env["RELMQ_RABBITMQ_PASSWORD"] = ENV["RELMQ_AMQP_PASSWORD"]
            self.configure(
                rabbitmq={"port": int(ENV["RELMQ_AMQP_PORT"]), "user": ENV["RELMQ_AMQP_USER"], "vhost": self.name})
        self.configure(serve={"port": 0})
        self.prepare()

    # The configuration

    def configure(self, **sections):
        """Adds keys to the sections of self.config, and writes self.file."""
        self.config.update(merged(self.config, sections))
        self._written = json.dumps(self.config)
        new = self.file.with_suffix(".new")  # a program that is starting must not read half a file
        new.write_text(self._written)
        new.replace(self.file)

    def without_broker(self):
        """Sets "broker": "none". The test fails if a program connects to the broker's address all the same."""
        listener = self.enterContext(socket.create_server(("127.0.0.1", 0)))
        listener.setblocking(False)
        self.addCleanup(self.assertRaises, BlockingIOError, listener.accept)
        port = listener.getsockname()[1]
        self.configure(broker="none", rabbitmq={"port": port, "management_url": f"http://127.0.0.1:{port}"})

    # Programs. Besides the options of run() or Process, each of the three ways takes these for its one process:
    # config={...} adds to the configuration, env={...} to the environment, and fail="..." sets fail points.

    def call(self, *command, **options):
        """Runs a command to its end, and returns all that it wrote. The test fails unless the exit status is 0, or
        that of status=."""
        return self.capture(*command, stderr=subprocess.STDOUT, **options).stdout

    def capture(self, *command, **options):
        """Like call(), but returns the CompletedProcess, which has stdout and stderr apart."""
        command, options = self._invocation(*command, **options)
        return run(*command, **options)

    def start(self, *command, **options):
        """Returns the Process. It is killed after the test, if it still runs."""
        has_page = {"serve", "run"} & set(" ".join(map(str, command)).split())
        command, options = self._invocation(*command, **options)
        if has_page and self.page_password:
            options["env"] = {"RELMQ_SERVE_PASSWORD": self.page_password} | options["env"]
        process = self.enterContext(Process(command, self.folder / f"{secrets.token_hex(4)}.log", **options))
        self._processes.append(process)
        return process

    def _invocation(self, program, *arguments, config=None, env=None, fail=None, **options):
        variables = self.env | ({} if fail is None else {"RELMQ_FAIL": fail})
        if config is not None:
            variables["RELMQ_CONFIG"] = str(file := self.folder / f"{secrets.token_hex(4)}.json")
            file.write_text(json.dumps(merged(self.config, config)))
        elif json.dumps(self.config) != self._written:
            self.configure()
        path = self.programs / program if str(program).startswith("relmq") else program
        return [path, *arguments], {"cwd": self.folder, "env": variables | (env or {})} | options

    def ends(self, process, status=0):
        """Waits for the end of a process. A sanitizer's report changes the exit status."""
        self.assertEqual(process.wait(SOON_S), status, process.log())

    def stop(self, *processes):
        """Sends SIGTERM to each process, and expects a clean end."""
        for process in processes:
            process.await_signal_handling()
            process.terminate()
            self.ends(process)

    # SQL: see database.py

    def sql(self, script, *values):
        return (self.db or self.database).sql(script, *values)

    def rows(self, script, *values):
        return (self.db or self.database).rows(script, *values)

    def number(self, query, *values):
        return (self.db or self.database).number(query, *values)

    def session(self, **options):
        """A Session in the test's database. It ends with its `with` block, or with the test."""
        return self.enterContext(self.database.session(**options))

    def keep_session(self, **options):
        """From now on sql(), rows() and number() share one session, self.db."""
        self.db = self.session(**options)

    def create_database(self, name):
        """Returns the new Database. The programs' account may use those whose names begin with "relmq"."""
        server, quoted = Database.of_stack(), f"`{name.replace('`', '``')}`"
        server.sql(f"CREATE DATABASE {quoted}")
        self.addCleanup(server.sql, f"DROP DATABASE {quoted}")
        return server.using(name)

    def allow_tables_without_transactions(self):
        """With GTIDs, which MySQL 9.7 has by default, a transaction may not write to such a table. This changes the
        server, so a quick case must not call it."""
        if not self.sql("SHOW VARIABLES WHERE variable_name = 'gtid_mode' AND value = 'ON'"):
            return

        self.addCleanup(self.sql, "SET GLOBAL enforce_gtid_consistency = ON; SET GLOBAL gtid_mode = ON_PERMISSIVE;"
                                  "SET GLOBAL gtid_mode = ON")
        self.sql("SET GLOBAL gtid_mode = ON_PERMISSIVE; SET GLOBAL gtid_mode = OFF_PERMISSIVE;"
                 "SET GLOBAL enforce_gtid_consistency = OFF")

    # Waiting: see waiting.py

    def until(self, read, *expected, **options):
        """A failure also shows how the logs of the last processes end."""
        try:
            return until(read, *expected, **options)
        except AssertionError as failure:
            for process in self._processes[-6:]:
                failure.add_note(f"--- {' '.join(map(str, process.args))[-200:]}, status {process.poll()}:\n"
                                 f"{process.log()[-2000:]}")
            raise

    def until_sql(self, query, expected):
        self.until(lambda: self.sql(query), str(expected))

    def until_count(self, query, expected):
        """For a backlog: the deadline begins anew whenever the count has risen, so that it measures no speed."""
        count = self.number(query)
        while count < expected:
            self.until(lambda last=count: self.number(query) > last or f"still {last} of {expected}", True)
            count = self.number(query)
        self.assertEqual(count, expected)

    def until_logged(self, process, text):
        """Fails at once if the process ends without having written the text."""
        def logged():
            ended = process.poll() is not None
            return text in process.log() or self.assertFalse(ended, f"no {text!r} before the end")

        self.until(logged)
