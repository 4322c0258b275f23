"""The key `defaults`, as --show-config tells it."""

import json

from tests.rig import SOURCE, Case, run

SQL, HTTP = {"kind": "sql", "statements": ["DO 0"]}, {"kind": "http", "url": "http://127.0.0.1:1/"}
SAGA = {"name": "s", "queue": "saga", "within": "1h", "steps": [{"name": "a", "command": "a", "undo": "b"}]}
# The list of 0.5, which must never change: the value without the key, and with it.
LIST = {"consumer.queues[].handler.missing": ("null", "reject"), "consumer.queues[].on_retry": ("pass", "hold_key"),
        "consumer.queues[].on_error": ("attempt", "outage"), "publisher.keyed_priority": ("warn", "drop"),
        "publisher.indexes": ("all", "needed"), "publisher.unroutable.default": ("wait", "set_aside")}
KINDS = [{"queue": "plain", "handler": HTTP}, {"queue": "parts", "partitions": 2, "handler": SQL},
         {"queue": "native", "retry": "native", "tiers": ["1s"], "handler": SQL},
         {"queue": "shared", "consumers": "all", "handler": SQL}, {"queue": "set", "on_retry": "pass", "handler": SQL},
         {"queue": "foreign", "work_queue": "foreign", "handler": SQL}, {"queue": "listed", "handler": SQL}]


def leaves(value, path=""):
    """Each value by its path. A list of objects stands for its first."""
    if isinstance(value, list) and value and isinstance(value[0], dict):
        return leaves(value[0], path + "[]")
    if not isinstance(value, dict):
        return {path[1:]: value}
    return {name: leaf for key, each in value.items() for name, leaf in leaves(each, f"{path}.{key}").items()}


class Defaults(Case):
    servers = ()

    def prepare(self):
        self.env = {"RELMQ_CONFIG": str(self.file)}
        self.config = {"consumer": {"queues": [{"queue": "q", "handler": SQL}]}}

    def shown(self, env=None, **config):
        done = self.capture("relmq", "--show-config", config=config, env=env)
        self.origins = done.stderr
        return json.loads(done.stdout)

    def changes(self, **options):
        before, after = leaves(self.shown()), leaves(self.shown(**options))
        return {path: (before[path], value) for path, value in after.items() if value != before[path]}

    def test_it_changes_these_keys_and_is_their_origin(self):
        for options in {"defaults": "0.5"}, {"env": {"RELMQ_DEFAULTS": "0.5"}}:
            self.assertEqual(self.changes(**options), LIST | {"defaults": ("0.4", "0.5")})
            for path, (_, value) in LIST.items():
                self.assertIn(f'{path}: "{value}" from defaults 0.5\n', self.origins)
        self.assertEqual(self.changes(defaults="0.4"), {})
        self.assertNotIn("from defaults", self.origins)

    def test_the_list_of_0_6_includes_that_of_0_5(self):
        added = {"defaults": ("0.4", "0.6"), "consumer.queues[].isolation": ("read committed", "server"),
                 "consumer.workers": (2, 4)}
        self.assertEqual(self.changes(defaults="0.6"), LIST | added)
        self.assertIn('isolation: "server" from defaults 0.6\n', self.origins)
        self.shown(defaults="0.5")
        self.assertNotIn("isolation", self.origins)

    def test_the_list_of_0_7_judges_errors_by_their_cause(self):
        added = {"defaults": ("0.4", "0.7"), "consumer.queues[].on_error": ("attempt", "by_cause")}
        self.assertEqual(self.changes(defaults="0.7"), self.changes(defaults="0.6") | added)

        self.shown(defaults="0.7")
        self.assertEqual([line for line in self.origins.splitlines() if "on_error" in line],
                         ['consumer.queues[].on_error: "by_cause" from defaults 0.7'])
        once = self.shown(defaults="0.7", consumer={"queues": [{"queue": "q", "max_attempts": 1, "handler": SQL}]})
        self.assertEqual(once["consumer"]["queues"][0]["on_error"], "attempt")

    def test_each_key_names_its_value_in_its_help(self):
        lines = self.call("relmq", "--help-config").splitlines()
        told = {key.split()[0]: text.partition("With defaults 0.5: ")[2].replace(",", ";").split(";")[0]
                for key, text in zip(lines, lines[1:]) if "With defaults 0.5" in text}
        self.assertEqual(told, {path: value for path, (_, value) in LIST.items() if "on_error" not in path})
        self.assertRegex("\n".join(lines), r"on_error .*\n.*With defaults 0.7: by_cause, .* 0.5 always has outage")

    def test_a_key_or_a_variable_wins(self):
        queue = {"queue": "q", "on_retry": "pass", "on_error": "attempt", "handler": SQL | {"missing": "null"}}
        changes = self.changes(defaults="0.5", consumer={"queues": [queue]}, env={"RELMQ_PUBLISHER_INDEXES": "all"},
                               publisher={"keyed_priority": "warn", "unroutable": {"default": "wait"}})
        self.assertEqual(list(changes), ["defaults"])
        self.assertNotIn("from defaults", self.origins)

    def test_keys_are_held_where_the_queue_allows_it_and_the_scripts_agree(self):
        self.configure(defaults="0.6", sagas=[SAGA], consumer={"queues": KINDS},
                       dlx={"queues": [{"queue": "listed", "work_queue": "foreign"}, {"queue": "unconsumed"}]})
        for ordering, expected in ("key", ["native", "parts", "plain", "saga"]), ("none", []):
            self.configure(publisher={"ordering": ordering})
            queues = self.shown()["consumer"]["queues"]
            self.assertEqual(sorted(each["queue"] for each in queues if each["on_retry"] == "hold_key"), expected)
            ladders = json.loads(run("jq", "-f", SOURCE / "rabbit-policies/lib/config.jq", self.file).stdout)["ladders"]
            self.assertEqual({each["queue"] for each in ladders if each["patient"]}, {*expected, "native"})

    def test_the_shown_values_load_again(self):
        self.config = shown = self.shown(defaults="0.5", sagas=[SAGA], consumer={"queues": KINDS})
        self.assertEqual(self.shown(), shown)

    def test_another_release_is_refused(self):
        for value in 0.5, "0.8", "0.5.0", True:
            self.assertRegex(self.call("relmq", "--check-config", config={"defaults": value}, status=2),
                             'defaults: must be .*"0.5"')

    def test_init_and_every_example_have_it(self):
        self.call("relmq", "init", "--force", "--offline", "mysql://u:p@h/d")
        self.assertEqual(set(leaves(json.loads(self.file.read_text()))) & set(LIST), set())
        for file in self.file, *SOURCE.glob("examples/*/*.json*"), SOURCE / "packaging/systemd/relmq.example.json":
            if '"consumer"' in (text := file.read_text()):
                self.assertIn('"defaults": "0.7"', text, file)
