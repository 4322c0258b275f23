"""What a configuration must say about TLS. No program here opens a connection."""

import json

from tests.rig import Case

CA = {"ca_file": "/dev/null"}


class TlsRule(Case):
    servers = ()

    def prepare(self):
        self.env, self.config = {"RELMQ_CONFIG": str(self.file)}, {}

    def shown(self, env=None, **config):
        return json.loads(self.capture("relmq", "--show-config", config=config, env=env).stdout)

    def refusal(self, env=None, **config):
        return self.call("relmq", "--check-config", config=config, env=env, status=2)

    def test_a_broker_beyond_loopback_is_refused_with_both_choices(self):
        for said in (self.refusal(rabbitmq={"host": "mq"}),
                     self.refusal(rabbitmq={"hosts": ["localhost", "[::1]:1", "mq:1"]}),
                     self.refusal(rabbitmq={"host": "mq", "management_url": "https://mq", "tls": CA}),
                     self.refusal({"RELMQ_RABBITMQ_HOST": "mq", "RELMQ_RABBITMQ_MANAGEMENT_URL": "http://mq"})):
            self.assertRegex(said, r"tls.enabled: .*beyond loopback; set true \(or amqps://\).* false \(or amqp://")

    def test_a_word_either_way_is_enough(self):
        for enabled, scheme in (True, "amqps"), (False, "amqp"):
            for shown in (self.shown(rabbitmq={"host": "mq", "tls": {"enabled": enabled}}),
                          self.shown({"RELMQ_RABBITMQ_TLS_ENABLED": json.dumps(enabled)}, rabbitmq={"host": "mq"}),
                          self.shown({"RELMQ_RABBITMQ_URL": f"{scheme}://mq"})):
                self.assertIs(self.shown(**shown)["rabbitmq"]["tls"]["enabled"], enabled)

    def test_loopback_and_an_unused_broker_need_no_word(self):
        self.shown(rabbitmq={"hosts": ["localhost", "127.0.0.2:1", "[::1]"]})
        self.shown(broker="none", rabbitmq={"host": "mq"})

    def test_keys_of_tls_need_a_word_unless_they_are_for_the_management_api(self):
        for keys in {"tls": CA}, {"tls": {"verify": True}}, {"tls": {"min_version": "1.3"}}, {"server_name": "mq"}:
            self.assertIn("other keys of TLS are set", self.refusal(rabbitmq=keys))
        self.shown(rabbitmq={"management_url": "https://localhost", "tls": CA})

    def test_the_files_of_a_database_are_checked_without_enabled(self):
        self.assertIn("mysql.tls.ca_file: /no/such", self.refusal(mysql={"tls": {"ca_file": "/no/such"}}))

    def test_what_is_shown_is_as_silent_as_the_file(self):
        for tls in {}, CA, {"verify": True}, {"enabled": False, "verify": True}:
            mysql = {"host": "db", "tls": tls}
            shown = self.shown(mysql=mysql, reconcile={"servers": [{"name": "other", "mysql": mysql}]})
            self.assertEqual(self.shown(**shown), shown)
            for server in shown, shown["reconcile"]["servers"][0]:
                self.assertEqual(server["mysql"]["tls"].keys() & {"enabled", "verify"}, tls.keys() - {"ca_file"})
            self.assertIn("beyond loopback", self.refusal({"RELMQ_RABBITMQ_HOST": "mq"}, **shown))

    def test_an_editor_offers_no_default_that_turns_tls_off(self):
        schema = json.loads(self.capture("relmq", "--config-schema").stdout)
        self.assertNotIn("default", schema["properties"]["mysql"]["properties"]["tls"]["properties"]["enabled"])

    def test_printing_for_a_dba_needs_no_file_of_the_service(self):
        files = {"password_file": "/no/such", "tls": {"enabled": True, "ca_file": "/no/such"}}
        queues = [{"queue": "a", "handler": {"kind": "plugin", "path": "/no/such.so"}},
                  {"queue": "b", "handler": {"kind": "exec", "command": ["/no/such"]}}]
        config = {"mysql": files, "rabbitmq": files, "consumer": {"queues": queues},
                  "serve": {"password_file": "/no/such"}, "alerts": {"command": ["/no/such"], "url_file": "/no/such"}}
        self.assertIn("cannot read", self.refusal(**config))
        self.assertIn("CREATE TABLE", self.call("relmq", "setup", "--print", "sql", "--from-nothing", config=config))
        definitions = "--print", "definitions", "--rabbitmq", "4.1"
        self.assertIn('"queues"', self.call("relmq", "setup", *definitions, config=config))
        self.assertIn("GRANT", self.call("relmq", "setup", "--print", "grants", config=config))
