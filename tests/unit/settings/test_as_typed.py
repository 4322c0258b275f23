"""The configuration as people type it: comments, all errors in one run, other tools' keys, durations, and variables
that yield. No program here opens a connection."""

import json
import re

from tests.rig import Case

SQL = {"kind": "sql", "statements": ["DO 0"]}


def queues(*entries, **consumer):
    return {"consumer": {"queues": [{"queue": f"q{i}", "handler": SQL} | e for i, e in enumerate(entries)]} | consumer}


class AsTyped(Case):
    servers = ()
    shared = True

    def prepare(self):
        self.env = {}

    def judge(self, config, *words, status=0, **env):
        text = config if isinstance(config, str) else json.dumps(config)
        (self.folder / "c.json").write_text(text)
        return self.capture("relmq", *words, "--config", "c.json", status=status, env=env)

    def shown(self, config, **env):
        return json.loads(self.judge(config, "--show-config", **env).stdout)

    def errors(self, config, **env):
        said = self.judge(config, "--check-config", status=2, **env).stderr
        return [re.sub(r"^relmq: (c.json: )?", "", line) for line in said.splitlines()]

    def test_comments_and_trailing_commas_change_no_text(self):
        shown = self.shown('# a\n{"mysql": {"user": "a#b//c/*d*/,}", /* "port": 1 */}, // "\n}',
                           RELMQ_DLX_QUEUES='[{"queue": "q",}, /* none */]')
        self.assertEqual((shown["mysql"]["user"], shown["mysql"]["port"]), ("a#b//c/*d*/,}", 3306))
        self.assertEqual(shown["dlx"]["queues"][0]["queue"], "q")

    def test_twelve_errors_take_one_run(self):
        text = """{ // "log": 1,
          "mysql": {"username": "app", "port": "3306",
                    "host": "db:3306", /* a
                    b */ "password_file": "/no/such"},
          "rabbitmq": {"host": "mq"},
          "publisher": {"retry_delays": ["1s", "5", "1 month"]},
          "consumer": {"queues": [
            {"queue": "a", "retries": 3, "handler": {"kind": "http"}},
            {"queue": "a", "handler": {"kind": "sql", "statements": ["DO :paylod.x"]}},
          ]},
        }"""
        errors = self.errors(text, RELMQ_LOG_LEVEL="loud")
        self.assertCountEqual([": ".join(error.split(": ")[:2]) for error in errors], [
            "c.json:2: mysql", "c.json:2: mysql.port", "c.json:3: mysql.host", "c.json:4: mysql.password_file",
            "c.json:5: rabbitmq.tls.enabled", "c.json:6: publisher.retry_delays[1]",
            "c.json:6: publisher.retry_delays[2]", "c.json:8: consumer.queues[0]",
            "c.json:8: consumer.queues[0].handler.url", "c.json:9: consumer.queues[1].queue", "c.json:9: queue a",
            "RELMQ_LOG_LEVEL: log.level"])
        self.assertEqual(self.judge(text, "run", status=2).stderr.count("\n"), 11)  # but the variable

    def test_a_start_reports_all_errors_of_the_handlers(self):
        handler = {"kind": "sql", "statements": ["COMMIT", "DO :nope"]}
        text = json.dumps(self.config | queues({"key_from": "nonsense", "handler": handler}))
        said = self.judge(text, "run", status=2).stderr
        for error in "key_from", "statement 1", "statement 2":
            self.assertIn(error, said)

    def test_no_error_is_the_consequence_of_another(self):
        saga = {"name": "s", "queue": "s", "steps": [{"name": "a", "command": "q0", "undo": "q1"}]}
        side = {"sql": "SELECT 1", "server": "other"}
        for config in [
                {"consumer": {"queues": [{"queue": "q", "handlr": SQL}]}},
                {"consumer": {"queues": [{"queue_name": "q", "handler": SQL}]}},
                {"consumer": {"queues": [5]}},
                queues({"handler": {"type": "http", "url": "http://h/"}, "concurrency": 2}),
                queues({"handler": {"kind": "HTTP", "url": "http://h/"}, "concurrency": 2}),
                queues({"handler": {"kind": "http"}, "url": "http://h/"}),
                queues({"handler": {"kind": "exec", "command": "ls"}}),
                queues({"handler": {"kind": "sql", "statements": [1]}}),
                queues({"handler": {"kind": "sql", "when": {}}}),
                queues({"tiers": ["1d"], "max_attempts": 0}, inbox_retention="15d"),
                queues({"oncePer": "payload.id", "compare": ["payload.sum"]}),
                queues({}, inbox_retention="1d", parking_age="1"),
                queues({"tiers": ["1s"]}, {"queue": "q0", "tiers": ["2s"]}),
                queues({"tiers": ["1s"]}) | {"dlx": {"queues": [{"queue": "q0", "tiers": "1s"}]}},
                queues({"consumers": "all", "on_park": "hold_key", "on_retry": "hold_key"}),
                queues({}, {"undoes": 0}) | {"sagas": [saga]},
                queues({"queue": ""}, {"undoes": "q0"}) | {"sagas": [saga]},
                {"sagas": [saga | {"steps": [{"name": "a", "command": "q", "optional": "true"}]}]},
                {"rabbitmq": {"host": "mq", "ssl": True}},
                {"rabbitmq": {"host": "mq", "tls": True}},
                {"rabbitmq": {"host": "mq"}, "broker": "None"},
                {"mysql": {"tls": {"cert_file": 1, "key_file": "/dev/null"}}},
                {"serve": {"password_file": "/no/such"}},
                {"checks": [{"name": "c", "expected": side, "found": side}], "reconcile": {"servers": {}}}]:
            with self.subTest(config):
                self.assertEqual(len(self.errors(config)), 1, self.errors(config))

    def test_the_number_of_errors_is_bounded(self):
        self.assertEqual(len(self.errors({f"key{i}": 0 for i in range(50)})), 50)
        errors = self.errors({f"key{i}": 0 for i in range(5000)})
        self.assertEqual(errors[50:], ["has more errors than these 50"])

    def test_a_key_of_other_tools_leads_to_ours(self):
        def queue(key):
            return queues({key: 1})

        for config, pointer in [
                (queue("retries"), '"max_attempts"? It counts the first attempt too'),
                (queue("maxAttempts"), '"max_attempts"?'), (queue("handler-timeout"), '"handler_timeout"?'),
                (queue("timeout"), '"handler_timeout"?'), (queue("backoff"), '"tiers"? It lists'),
                (queue("prefetch_count"), '"prefetch" inside consumer?'), (queue("url"), '"url" inside handler?'),
                ({"consumer": {"max_retries": 1}}, '"max_attempts" inside queues[]?'),
                ({"publisher": {"retry_backoff": 1}}, '"retry_delays"?'),
                ({"mysql": {"username": 1}}, '"user"?'), ({"mysql": {"dbname": 1}}, '"database"?'),
                ({"mysql": {"pwd": 1}}, '"password_file"?'), ({"mysql": {"ssl": 1}}, '"tls"? It is an object'),
                ({"mysql": {"ssl-ca": 1}}, '"ca_file" inside tls?'),
                ({"mysql": {"timeout": 1}}, '"connect_timeout" or "read_timeout"?'),
                ({"mysql": {"url": 1}}, '"host"? For a whole URL, set the variable RELMQ_MYSQL_URL'),
                ({"broker_url": 1}, '"host" inside mysql or "host" inside rabbitmq'),
                ({"publisher": {"exchange": 1}}, '"exchanges"?'), ({"mysql": {"name": 1}}, '"database"?'),
                ({"rabbitmq": {"virtual-host": 1}}, '"vhost"?'),
                ({"rabbitmq": {"prefetchCount": 1}}, '"prefetch" inside consumer?'),
                ({"mysql": {"audit": 1}}, '"audit" at the top of the file?'), ({"database": {}}, '"mysql"?'),
                ({"log_level": 1}, '"level" inside log?'), ({"mysql.host": 1}, '"host" inside mysql?'),
                ({"queues": []}, '"queues" inside consumer or "queues" inside dlx?')]:
            with self.subTest(config):
                [error] = self.errors(config)
                self.assertIn("; did you mean " + pointer, error)

    def test_durations_in_the_file_and_in_variables(self):
        shown = self.shown(queues({"tiers": ["1.5s", "90 s", "1h 30m"], "handler_timeout": "2 minutes"}),
                           RELMQ_PUBLISHER_RETRY_DELAYS="90 s, 1h30m,5s 10s", RELMQ_PUBLISHER_LEASE="1m30s")
        queue, publisher = shown["consumer"]["queues"][0], shown["publisher"]
        self.assertEqual((queue["tiers"], queue["handler_timeout"]), (["1500ms", "90s", "90m"], "2m"))
        self.assertEqual((publisher["retry_delays"], publisher["lease"]), (["90s", "90m", "5s", "10s"], "90s"))

        self.shown(queues({"tiers": ["60s"]}) | {"dlx": {"queues": [{"queue": "q0", "tiers": ["1m"]}]}})
        self.assertIn('is "1h 30m"; write a list', self.errors({}, RELMQ_PUBLISHER_RETRY_DELAYS="1h 30m")[0])
        self.assertIn("not 1h30: each number needs its unit",
                      self.judge({}, "parked", "list", "--older", "1h30", status=2).stderr)

    def test_a_blank_around_a_name_is_kept_and_told(self):
        said = self.judge(queues({"queue": "orders "}), "--check-config").stderr
        self.assertIn("c.json: consumer.queues[0].queue: begins or ends with a blank", said)

    def test_a_size_or_a_rate_with_a_unit_is_refused(self):
        self.assertIn("such as 8388608 for 8 MiB", self.errors({}, RELMQ_PUBLISHER_WINDOW_BYTES="8MB")[0])
        self.assertIn("per second", self.errors(queues({"rate": "100/m"}))[0])

    def test_a_variable_that_yields_says_so(self):
        (self.folder / "password").write_text("s3cret\n")
        config = {"mysql": {"database": "a", "port": 1, "password_file": "password"}}
        for variable, same, key in [("DATABASE", "a", "database"), ("HOST", "127.0.0.1", "port"),
                                    ("PASSWORD", "s3cret", "password_file")]:
            name = "RELMQ_MYSQL_" + variable
            line = f"{name}: not used, because c.json sets mysql.{key}, which comes first"
            said = self.judge(config, "--check-config", **{name: "s3other"}).stderr
            self.assertRegex(said, rf"\A.*{line}.*\n\Z")
            self.assertNotIn("s3", said)
            self.assertEqual(self.judge(config, "--check-config", **{name: same}).stderr, "")
            self.assertIn(line, self.judge(config, "--show-config", **{name: same}).stderr)

        command = "setup", "--print", "sql", "--from-nothing"
        self.assertIn("RELMQ_MYSQL_DATABASE: not used", self.judge(config, *command, RELMQ_MYSQL_DATABASE="b").stderr)
