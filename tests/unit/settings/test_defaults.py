"""The defaults that depend on other keys, the key `defaults`, and the keys and values that are gone."""

import json

from tests.rig import SOURCE, Case

SQL, HTTP = {"kind": "sql", "statements": ["DO 0"]}, {"kind": "http", "url": "http://127.0.0.1:1/"}
SAGA = {"name": "s", "queue": "saga", "within": "1h", "steps": [{"name": "a", "command": "a", "undo": "b"}]}
KINDS = [{"queue": "plain", "handler": HTTP}, {"queue": "parts", "partitions": 2, "handler": SQL},
         {"queue": "shared", "consumers": "all", "handler": SQL}, {"queue": "set", "on_retry": "pass", "handler": SQL},
         {"queue": "foreign", "work_queue": "foreign", "handler": SQL}, {"queue": "listed", "handler": SQL}]


def queue(**keys):
    return {"queues": [{"queue": "q", "handler": SQL} | keys]}


class Defaults(Case):
    servers = ()

    def prepare(self):
        self.env = {"RELMQ_CONFIG": str(self.file)}
        self.config = {"consumer": queue()}

    def shown(self, **config):
        return json.loads(self.capture("relmq", "--show-config", config=config).stdout)

    def refusal(self, env=None, **config):
        return self.call("relmq", "--check-config", config=config, env=env, status=2)

    def test_a_file_without_keys_gets_the_safe_values(self):
        shown = self.shown()
        entry, publisher = shown["consumer"]["queues"][0], shown["publisher"]
        self.assertEqual((entry["handler"]["missing"], entry["isolation"], entry["on_retry"], entry["on_error"]),
                         ("reject", "server", "hold_key", "by_cause"))
        self.assertEqual((publisher["unroutable"]["default"], publisher["keyed_priority"]), ("set_aside", "drop"))

    def test_one_attempt_is_never_taken_for_an_outage(self):
        self.assertEqual(self.shown(consumer=queue(max_attempts=1))["consumer"]["queues"][0]["on_error"], "attempt")

    def test_keys_are_held_where_the_queue_allows_it_and_the_scripts_agree(self):
        self.configure(sagas=[SAGA], consumer={"queues": KINDS},
                       dlx={"queues": [{"queue": "listed", "work_queue": "foreign"}, {"queue": "unconsumed"}]})
        for ordering, expected in ("key", ["parts", "plain", "saga"]), ("none", []):
            self.configure(publisher={"ordering": ordering})
            queues = self.shown()["consumer"]["queues"]
            self.assertEqual(sorted(each["queue"] for each in queues if each["on_retry"] == "hold_key"), expected)
            ladders = json.loads(self.capture("relmq", "setup", "--print", "plan").stdout)["ladders"]
            self.assertEqual({each["queue"] for each in ladders if each["patient"]}, set(expected))

    def test_the_shown_values_load_again(self):
        self.config = shown = self.shown(sagas=[SAGA], consumer={"queues": KINDS})
        self.assertEqual(self.shown(), shown)

    def test_the_key_changes_no_setting(self):
        for release in "0.6", "0.7":
            self.assertEqual(self.shown(defaults=release), self.shown() | {"defaults": release})

    def test_older_defaults_are_refused_with_the_keys_that_keep_their_meaning(self):
        for release in "0.4", "0.5":
            for said in self.refusal(defaults=release), self.refusal(env={"RELMQ_DEFAULTS": release}):
                self.assertIn("missing, isolation, on_retry, on_error and unroutable.default", said)

    def test_another_value_is_refused(self):
        for value in 0.7, "0.8", "0.7.0", True:
            self.assertRegex(self.refusal(defaults=value), 'defaults: must be .*"0.7"')

    def test_what_is_gone_is_refused_with_its_step(self):
        self.assertRegex(self.refusal(publisher={"indexes": "all"}), '"indexes" is gone: .*migrate --indexes all')
        self.assertRegex(self.refusal(publisher={"keyed_priority": "warn"}), '"warn" is gone: .*"keep"')
        self.assertRegex(self.refusal(consumer=queue(on_error="outage")), '"outage" is gone: .*"by_cause"')

    def test_neither_init_nor_an_example_has_the_key(self):
        self.call("relmq", "init", "--force", "--offline", "mysql://u:p@h/d")
        for file in self.file, *SOURCE.glob("examples/*/*.json*"), SOURCE / "packaging/systemd/relmq.example.json":
            self.assertNotIn('"defaults"', file.read_text(), file)
