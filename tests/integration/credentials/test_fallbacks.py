"""A running process goes on in another way than it should. Status shows that while it lasts."""

import json
import re
import signal

from tests.integration.admin.rights import grants_by_table
from tests.integration.interceptor import Recorder
from tests.rig import Case
from tests.rig.broker import ALL_RIGHTS, manage

from .test_files import Peers, basic

OFTEN = "fallback.check_ms=50,presence.review_ms=100"
HANDLER = {"kind": "sql", "statements": ["DO :payload.n"]}


def fallbacks(case):
    """The sentences of the problem `fallback`, by kind."""
    problems = json.loads(case.call("relmq", "status", "--json"))["problems"]
    return {problem["subject"]: problem["sentence"] for problem in problems if problem["name"] == "fallback"}


class Running(Case):
    """The daemons have accounts and password files of their own, and status has the administrator's."""

    def prepare(self):
        self.configure(publisher={"lease": "1s"}, alerts={"interval": "1s"},
                       consumer={"report_interval": "100ms", "queues": [{"queue": "work", "handler": HANDLER}]})
        self.call("relmq", "setup")

        self.sql(f"CREATE USER {self.name} IDENTIFIED BY 'first'")
        self.addCleanup(self.sql, f"DROP USER {self.name}")
        for table, in self.rows("SHOW TABLES"):
            self.sql(f"GRANT ALL ON {self.name}.{table} TO {self.name}")
        self.set_broker_password("first")
        self.addCleanup(manage, "DELETE", f"users/{self.name}")
        manage("PUT", f"permissions/{self.name}/{self.name}", ALL_RIGHTS)

        self.own = {server: {"user": self.name, "password_file": server} for server in ("mysql", "rabbitmq")}
        for server in self.own:
            self.save(server, "first")

    def save(self, name, line):
        (self.folder / name).write_text(line + "\n")

    def set_broker_password(self, password):
        manage("PUT", f"users/{self.name}", {"password": password, "tags": ""})

    def launch(self, *command, fail=OFTEN):
        env = {name: value for name, value in self.env.items() if not re.fullmatch("RELMQ_.*_(USER|PASSWORD)", name)}
        self.env, everybodys = env, self.env
        daemon = self.start(*command, config=self.own, fail=fail)
        self.env = everybodys
        return daemon

    def launch_consumer(self):
        consumer = self.launch("relmq-consumer")
        self.until_logged(consumer, "consuming")
        return consumer

    def shows(self, kind, words):
        self.until(lambda: words in fallbacks(self).get(kind, ""))

    def shows_none(self):
        self.until(lambda: fallbacks(self), {})

    def roles_with(self, kind):
        processes = json.loads(self.call("relmq", "status", "--json"))["processes"]
        return sorted(each["role"] for each in processes if kind in (f["name"] for f in each["fallbacks"]))

    def test_each_daemon_tells_of_a_database_password_that_is_refused(self):
        daemons = [self.launch(*command) for command in (["relmq-publisher"], ["relmq-consumer"], ["relmq", "serve"])]
        self.until(lambda: len(json.loads(self.call("relmq", "status", "--json"))["processes"]), 3)
        self.assertEqual(fallbacks(self), {})

        self.save("mysql", "second")
        self.until(lambda: self.roles_with("former-password"), ["consumer", "relay", "serve"])
        self.shows("former-password", f"mysql: the server refuses the new password of {self.name}")
        self.assertIn("    fallback former-password: mysql", self.call("relmq", "status"))
        self.call("relmq", "status", "--problems", "fallback", status=1)

        self.sql(f"ALTER USER {self.name} IDENTIFIED BY 'second'")
        self.shows_none()
        self.stop(*daemons)

    def test_a_server_that_refuses_a_newer_file_is_not_down(self):
        """Unlike a daemon that runs, status and a new `relmq serve` do not know the former password."""
        def problems():
            status = self.launch("relmq", "status", "--json", "--problems")
            status.wait()
            return {each["name"]: each["sentence"]
                    for each in json.JSONDecoder().raw_decode(status.log()[status.log().index("{"):])[0]["problems"]}

        consumer = self.launch_consumer()
        self.save("rabbitmq", "second")
        self.shows("former-password", "rabbitmq")
        self.assertEqual(list(problems()), ["broker-login-refused", "fallback"])

        self.save("mysql", "second")
        said = problems()
        self.assertEqual(list(said), ["database-login-refused", "broker-login-refused"])
        for sentence in said.values():
            self.assertRegex(sentence, r"runs, but refuses the login: the password's file, written \d+s ago, is newer")
            self.assertNotIn("second", sentence)

        for name in "mysql", "rabbitmq":  # a second server is down
            hosts = [f"127.0.0.1:{port}" for port in (self.config[name]["port"], self.dead_port)]
            self.config[name] = {key: value for key, value in self.config[name].items() if key != "host"}
            self.config[name]["hosts"] = hosts
        for _ in range(6):  # the first broker is drawn at random
            self.assertEqual(list(problems()), list(said))

        self.configure(alerts={"after": "0s", "command": ["sh", "-c", "cat >>alerts"]})
        serve = self.await_page(self.launch("relmq", "serve"))
        self.until(lambda: self.get("/").text.count("is newer than the server"), 2)
        self.assertEqual([each["name"] for each in json.loads(self.get("/health").text)["problems"]], list(said))
        alerts = self.folder / "alerts"
        self.until(lambda: alerts.exists() and all(name in alerts.read_text() for name in said))
        self.assertIn("is newer than the server", alerts.read_text())

        self.sql(f"ALTER USER {self.name} IDENTIFIED BY 'second'")
        self.set_broker_password("second")
        self.until(lambda: "login-refused" not in self.get("/health").text)
        self.assertNotIn("-down", alerts.read_text())
        self.stop(serve, consumer)

    def test_the_account_gets_its_new_password_between_two_logins(self):
        hold = self.folder / "hold"
        consumer = self.launch("relmq-consumer", fail=f"{OFTEN},db.login_refused=hold:{hold}@0")
        self.until_logged(consumer, "consuming")
        self.save("mysql", "second")
        self.shows("former-password", "so the former one stays in use")

        hold.touch()
        self.until(lambda: hold.stat().st_size > 0)
        self.sql(f"ALTER USER {self.name} IDENTIFIED BY 'second'")
        hold.unlink()
        self.shows_none()

    def test_a_mistyped_password_is_not_tried_until_the_account_is_locked(self):
        proxy = self.enterContext(Recorder(self.config["mysql"]["port"]))
        self.own["mysql"]["port"] = proxy.port
        self.launch_consumer()

        self.sql(f"ALTER USER {self.name} IDENTIFIED BY 'second'")
        self.save("mysql", "secnod")
        self.shows("former-password", "refuses both the new and the former password")

        logins = len(proxy.links)
        for _ in range(2):  # each change shows that a further check has run
            self.save("rabbitmq", "")
            self.shows("unusable-file", "rabbitmq")
            self.save("rabbitmq", "first")
            self.until(lambda: list(fallbacks(self)), ["former-password"])
        self.assertEqual(len(proxy.links), logins)

        self.save("mysql", "second")
        self.shows_none()

    def test_a_grant_for_the_whole_database_reaches_open_sessions(self):
        self.sql(f"CREATE TABLE effects (n INT); GRANT INSERT ON effects TO {self.name}")
        handler = {"kind": "sql", "statements": ["INSERT INTO effects VALUES (1)"]}
        self.configure(consumer={"queues": [{"queue": "work", "handler": handler}]})
        self.launch_consumer()
        self.start("relmq-publisher")

        self.sql(f"REVOKE INSERT ON effects FROM {self.name};"
                 "INSERT INTO message_outbox (routing_key, payload) VALUES ('work', '')")
        self.until(lambda: "command denied" in self.call("relmq", "status"))
        self.sql(f"GRANT INSERT ON {self.name}.* TO {self.name}")
        self.until_sql("SELECT COUNT(*) FROM effects", 1)

    def test_a_wrong_password_that_is_taken_back(self):
        consumer = self.launch_consumer()
        for server in "mysql", "rabbitmq":
            self.save(server, "second")
            self.shows("former-password", f"{server}: ")
            self.save(server, "first")
            self.shows_none()
        self.stop(consumer)

    def test_a_broker_password_that_the_broker_learns_later(self):
        relay = self.launch("relmq-publisher")
        self.until(lambda: "no-relay" not in self.call("relmq", "status") and "connected" in relay.log())
        self.save("rabbitmq", "second")
        self.shows("former-password", "rabbitmq: the new password or TLS file does not work")
        self.set_broker_password("second")
        self.shows_none()

    def test_a_password_file_that_is_gone_or_empty(self):
        self.launch_consumer()
        for server, spoil in ("mysql", lambda file: file.unlink()), ("rabbitmq", lambda file: file.write_text("")):
            spoil(self.folder / server)
            self.shows("unusable-file", f"{server} is missing, empty or wrong")
            self.save(server, "first")
            self.shows_none()

    def test_a_configuration_that_a_sighup_cannot_apply(self):
        consumer = self.start("relmq-consumer")
        self.until_logged(consumer, "consuming")
        for workers, shown in (7, {"former-configuration"}), (4, set()):
            self.configure(consumer={"workers": workers})
            consumer.send_signal(signal.SIGHUP)
            self.until(lambda: set(fallbacks(self)), shown)

    def test_the_grants_of_the_manual_need_no_fallback(self):
        for program, role, filled, count in (("relmq-publisher", "relay", "message_outbox", 0),
                                             ("relmq-consumer", "consumer", "message_inbox", 1)):
            self.sql(f"REVOKE ALL PRIVILEGES, GRANT OPTION FROM {self.name}")
            for rights, table in grants_by_table(self, role):
                self.sql(f"GRANT {rights} ON {self.name}.{table} TO {self.name}")

            daemon = self.launch(program)
            self.sql("INSERT INTO message_outbox (routing_key, payload) VALUES ('work', %s)", '{"n": 1}')
            self.until_sql(f"SELECT COUNT(*) FROM {filled}", count)
            self.until_sql("SELECT COUNT(*) FROM relmq_process WHERE beats > 2 AND expires_at IS NOT NULL", 1)
            self.assertEqual(fallbacks(self), {})
            self.stop(daemon)

    def test_a_queue_is_guarded_once_the_broker_allows_it(self):
        def homes():
            return [each for each in manage("GET", f"exchanges/{self.name}") if ".relmq-home" in each["name"]]

        for exchange in homes():
            manage("DELETE", f"exchanges/{self.name}/{exchange['name']}")
        manage("PUT", f"permissions/{self.name}/{self.name}", ALL_RIGHTS | {"configure": "^(?!.*relmq-home)"})
        self.launch_consumer()
        self.shows("unguarded-queue", "queue work is not guarded against other databases")

        manage("PUT", f"permissions/{self.name}/{self.name}", ALL_RIGHTS)
        self.shows_none()
        self.assertEqual(len(homes()), 2)

    def test_a_work_queue_that_is_declared_anew_is_compared_again(self):
        """Its consumer must also stop relying on the former queue's dead-letter target."""
        self.launch_consumer()
        manage("DELETE", f"queues/{self.name}/work")
        self.until(lambda: "queue-missing" in self.call("relmq", "status"))
        manage("PUT", f"queues/{self.name}/work", {"durable": True})
        self.until(lambda: self.roles_with("unordered-queue"), ["consumer"])

        manage("DELETE", f"queues/{self.name}/work")
        self.call("relmq", "setup")
        self.until(lambda: self.roles_with("unordered-queue"), [])


class Files(Peers):
    """An unusable file's former content is not kept where it could do harm."""

    SHORTLY = "file.former_ms=1"

    def call_with_spoiled_headers(self, spoil, **sections):
        self.seen = []
        url = self.peer(lambda request: self.seen.append(request.headers["X-Key"]) or (200, ""))
        self.save("headers", "X-Key: sandbox")
        self.configure(**sections)
        self.launch({"kind": "http", "url": url, "headers_file": "headers"})
        self.write(1)
        self.all_are_done()

        spoil(self.folder / "headers")
        self.write(5)
        self.until(lambda: "unusable-file" in self.kinds())

    def kinds(self):
        """A program that starts now needs another configuration, because it would refuse the file."""
        queues = {"queues": [{"queue": "work", "handler": HANDLER}]}
        status = json.loads(self.call("relmq", "status", "--json", config={"consumer": queues}))
        self.sentences = "".join(problem["sentence"] for problem in status["problems"])
        return [problem["subject"] for problem in status["problems"] if problem["name"] == "fallback"]

    def expect_calls_to_wait(self, spoil):
        self.call_with_spoiled_headers(spoil)
        self.until(lambda: self.kinds() and "its former content is no longer used" in self.sentences)
        self.save("headers", "X-Key: live")
        self.all_are_done()
        self.assertEqual(self.seen, ["sandbox"] + ["live"] * 5)
        self.until(self.kinds, [])

    def test_calls_wait_for_a_mistyped_headers_file(self):
        self.expect_calls_to_wait(lambda file: file.write_text("X-Key live\n"))

    def test_calls_wait_for_an_empty_headers_file(self):
        self.expect_calls_to_wait(lambda file: file.write_text(""))

    def test_calls_wait_for_a_missing_headers_file(self):
        self.expect_calls_to_wait(lambda file: file.unlink())

    def test_an_emptied_password_of_serve_is_revoked(self):
        def status_with(login):
            return self.get("/", Authorization=basic(login)).status

        self.configure(broker="none")
        self.call("relmq", "migrate")
        self.save("password", "secret one")
        self.serve(fail=self.SHORTLY, password_file="password")
        self.assertEqual(status_with("a:secret one"), 200)

        self.save("password", "")
        self.until(lambda: status_with("a:secret one"), 401)
        self.assertEqual(status_with("a:"), 401)
        self.save("password", "secret two")
        self.assertEqual(status_with("a:secret two"), 200)
