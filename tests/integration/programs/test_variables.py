"""The programs with nothing but variables, as in a container."""

import json
import signal
import socket
from concurrent.futures import ThreadPoolExecutor
from unittest import mock
from urllib.parse import quote

from tests.integration.relayed import Relayed
from tests.rig import ALL_RIGHTS, BUILD, ENV, SOON_S, manage, quick

PASSWORD = "s3cr@t/%&#?: +é"
READ_BROKER = "relmq", "parked", "list", "--from", "queue"
HANDLER = """while read -r line; do env >"$0"; echo "$line" | jq -c '{id, verdict: "done"}'; done"""


class Variables(Relayed):
    with_relay = False

    def prepare(self):
        super().prepare()
        self.sql(f"CREATE USER {self.name} IDENTIFIED BY '{PASSWORD}'; GRANT ALL ON {self.name}.* TO {self.name}")
        self.addCleanup(self.sql, f"DROP USER {self.name}")
        manage("PUT", f"users/{self.name}", {"password": PASSWORD, "tags": ""})
        self.addCleanup(manage, "DELETE", f"users/{self.name}")
        manage("PUT", f"permissions/{self.name}/{self.name}", ALL_RIGHTS)
        self.call("relmq-test-declare", config={"dlx": {"queues": [{"queue": "secure"}]}})
        self.password = quote(PASSWORD, safe="")
        login = f"{self.name}:{self.password}@127.0.0.1"
        self.urls = {"RELMQ_MYSQL_URL": f"mysql://{login}:{ENV['RELMQ_MYSQL_PORT']}/{self.name}?reconnect=true",
                     "RELMQ_RABBITMQ_URL": f"amqp://{login}:{ENV['RELMQ_AMQP_PORT']}/{self.name}"}

    def only_urls(self):
        """While this lasts, programs get no other variable of relmq, and so no file."""
        others = {name: value for name, value in ENV.items() if not name.startswith("RELMQ_")}
        return mock.patch.object(self, "env", others | self.urls)

    def attempt(self, variables, *command, status=0):
        with self.only_urls():
            ended = self.capture(*command, env=variables, status=status)
        self.assertNotIn("s3cr", ended.stdout + ended.stderr)
        return ended

    def daemon(self, variables, program):
        with self.only_urls():
            process = self.start(program, env=variables)
        self.addCleanup(self.stop, process)
        return process

    @quick
    def test_a_message_travels_and_its_handler_inherits_no_secret(self):
        seen = self.folder / "environment"
        queues = [{"queue": "orders", "handler": {"kind": "exec", "command": ["sh", "-c", HANDLER, str(seen)]}}]
        variables = {"RELMQ_CONSUMER_QUEUES": json.dumps(queues), "RELMQ_CONSUMER_WORKERS": "1",
                     "RELMQ_SERVE_PASSWORD": "s3cret", "RELMQ_ALERTS_URL": "http://127.0.0.1:1/s3cret",
                     "RELMQ_SERVE_PORT": "tcp://127.0.0.1:1", "RELMQ_PUBLISHER_WINDWO": "5"}
        self.attempt(variables, "relmq", "setup")
        daemons = [self.daemon(variables, program) for program in ("relmq-publisher", "relmq-consumer")]
        self.send("m")
        self.until_sql("SELECT COUNT(*) FROM message_inbox WHERE state = 1", 1)
        self.assertIn("RELMQ_CONSUMER_WORKERS=1", seen.read_text())
        self.assertNotIn("s3cr", seen.read_text())
        for daemon in daemons:
            self.assertIn("did you mean RELMQ_PUBLISHER_WINDOW?", daemon.log())
            self.assertIn("RELMQ_MYSQL_URL: relmq has no use for: reconnect", daemon.log())
            self.assertNotIn("s3cr", daemon.log())

    def test_urls_ask_for_tls(self):
        self.sql(f"ALTER USER {self.name} REQUIRE SSL")
        self.addCleanup(self.sql, f"ALTER USER {self.name} REQUIRE NONE")
        authority = f"{ENV['RELMQ_TLS_DIR']}/ca.pem"
        jdbc = (f"jdbc:mysql://127.0.0.1:1,localhost:{ENV['RELMQ_MYSQL_PORT']}/{self.name}"
                f"?user={self.name}&password={self.password}")
        encrypts_unasked = b"libmysqlclient.so" in (BUILD / "relmq").read_bytes()  # Oracle's library does
        for query, status in (("", 0 if encrypts_unasked else 1), ("&sslMode=REQUIRED", 0),
                              ("&sslMode=VERIFY_IDENTITY", 1),
                              (f"&sslMode=verify-full&serverSslCert={authority}", 0)):
            with self.subTest(query):
                self.attempt({"RELMQ_MYSQL_URL": jdbc + query}, "relmq", "outbox", "list", status=status)
        amqps = f"amqps://{self.name}:{self.password}@localhost:{ENV['RELMQ_AMQP_TLS_PORT']}/{self.name}"
        variables = {"RELMQ_RABBITMQ_URL": amqps, "RELMQ_DLX_QUEUES": '[{"queue": "secure"}]'}
        self.assertIn("certificate", self.attempt(variables, *READ_BROKER, status=1).stderr)
        self.attempt(variables | {"RELMQ_RABBITMQ_TLS_CA_FILE": authority}, *READ_BROKER)

    def test_a_chain_is_checked_without_the_name_or_with_another(self):
        """The servers' certificate is for localhost only."""
        own, other = (f"{ENV['RELMQ_TLS_DIR']}/{name}.pem" for name in ("ca", "other-ca"))
        for mode, authority, status in ("CA", own, 0), ("CA", other, 1), ("IDENTITY", own, 1):
            url = f"{self.urls['RELMQ_MYSQL_URL']}&ssl-mode=VERIFY_{mode}&sslcert={authority}&tlsVersions=TLSv1.3"
            self.attempt({"RELMQ_MYSQL_URL": url}, "relmq", "outbox", "list", status=status)
        for name, authority, status in (("localhost", own, 0), ("another", own, 1), ("disable", own, 0),
                                        ("disable", other, 1)):
            url = (f"amqps://{self.name}:{self.password}@127.0.0.1:{ENV['RELMQ_AMQP_TLS_PORT']}/{self.name}"
                   f"?cacertfile={authority}&server_name_indication={name}&password=phrase")
            self.attempt({"RELMQ_RABBITMQ_URL": url, "RELMQ_DLX_QUEUES": '[{"queue": "secure"}]'},
                         *READ_BROKER, status=status)

    def first_bytes(self, greeting, variable, url, *command):
        """What the program sends to a server that says nothing but the greeting."""
        with socket.create_server(("127.0.0.1", 0)) as server, ThreadPoolExecutor() as pool:
            server.settimeout(SOON_S)
            variables = {variable: url.format(server.getsockname()[1]), "RELMQ_DLX_QUEUES": '[{"queue": "q"}]'}
            run = pool.submit(self.attempt, variables, *command, status=1)
            with server.accept()[0] as client:
                client.sendall(greeting)
                sent = client.recv(4096)
            run.result()
            return sent

    def test_the_server_name_is_sent(self):
        url = "amqps://127.0.0.1:{}?server_name_indication=mq.test"
        self.assertIn(b"mq.test", self.first_bytes(b"", "RELMQ_RABBITMQ_URL", url, *READ_BROKER))

    def test_with_any_name_a_database_without_tls_gets_no_login(self):
        with socket.create_connection(("127.0.0.1", int(ENV["RELMQ_MYSQL_PORT"]))) as database:
            greeting = bytearray(database.recv(4096))
        greeting[greeting.index(0, 5) + 15] &= ~8  # CLIENT_SSL
        url = f"mysql://anna:s3cret@127.0.0.1:{{}}/d?ssl-mode=VERIFY_CA&ssl-ca={ENV['RELMQ_TLS_DIR']}/ca.pem"
        self.assertNotIn(b"anna", self.first_bytes(greeting, "RELMQ_MYSQL_URL", url, "relmq", "outbox", "list"))

    def test_a_reload_keeps_the_variables(self):
        file = self.folder / "reloaded.json"
        file.write_text("{}")
        relay = self.daemon({"RELMQ_CONFIG": str(file), "RELMQ_PUBLISHER_WINDOW": "7"}, "relmq-publisher")
        self.until_logged(relay, "connected to database")
        file.write_text('{"log": {"level": "debug"}, "publisher": {"window": 8}}')
        relay.send_signal(signal.SIGHUP)
        self.until_logged(relay, "SIGHUP")
        self.assertIn("was read again: log.level is debug\n", relay.log())

    def test_a_reload_refuses_handlers_that_a_restart_would(self):
        file = self.folder / "reloaded.json"
        queue = {"queue": "q", "handler": {"kind": "sql", "statements": ["DO 0"]}}
        file.write_text(json.dumps({"consumer": {"queues": [queue]}}))
        daemon = self.daemon({"RELMQ_CONFIG": str(file)}, "relmq-consumer")
        self.until_logged(daemon, "queue q does not exist")
        queue |= {"key_from": "nonsense", "handler": {"kind": "sql", "statements": ["COMMIT"]}}
        file.write_text(json.dumps({"consumer": {"queues": [queue]}}))
        daemon.send_signal(signal.SIGHUP)
        self.until_logged(daemon, "SIGHUP: error 2")
        self.assertIn("the old configuration stays in force", daemon.log())

    def test_the_configuration_is_shown_with_its_origins_and_checked(self):
        shown = self.attempt({}, "relmq-consumer", "--show-config")
        self.assertEqual(json.loads(shown.stdout)["mysql"]["database"], self.name)
        self.assertIn("mysql.password: from RELMQ_MYSQL_URL\n", shown.stderr)
        self.assertEqual(json.loads(self.call("relmq", "--show-config"))["rabbitmq"]["vhost"], self.name)
        file = self.folder / "template.json"
        file.write_text('{"mysql": {"host": "${DB_HOST}"}}')
        refusal = self.attempt({"RELMQ_CONFIG": str(file)}, "relmq", "--check-config", status=2).stderr
        self.assertRegex(refusal, r"\Arelmq: .*template.json: mysql.host: .* set the variable RELMQ_MYSQL_HOST\n\Z")
