"""The JSON Schema in a real validator, and the four programs' --check-config beside it."""

import json
import re
import tempfile
from pathlib import Path

import jsonschema

from tests.rig import SOURCE, Case

PROGRAMS = "relmq", "relmq-publisher", "relmq-consumer"
FOLDERS = "admin", "common", "consumer", "dlx", "docs", "monitoring", "packaging", "publisher", "rabbit-policies"
PAGES = "*.md", "examples/*/*.md", "examples/languages/*/*.md", *(f"{folder}/**/*.md" for folder in FOLDERS)
OTHER_DOCUMENTS = {"emit", "level", "outcome", "body"}  # a member of an answer, a log line, a result and an export
SELECT = {"sql": "SELECT 1"}
CHECK = {"name": "c", "expected": SELECT, "found": SELECT}
REPAIR = "INSERT INTO message_outbox (msg_id, payload) VALUES (:repair_id, :key)"


def queue(handler=None, **keys):
    return {"consumer": {"queues": [{"queue": "q", "handler": handler or sql_handler("DO 0")} | keys]}}


def sql_handler(*statements, **keys):
    return {"kind": "sql", "statements": list(statements)} | keys


def whole(part):
    """Puts what a page shows into a configuration."""
    if "kind" in part:
        return queue(part)
    if "queue" in part:
        return {"consumer" if "handler" in part else "dlx": {"queues": [part]}}
    if "expected" in part:
        return {"checks": [part]}
    return {"checks": [CHECK | {"repair": part}]} if "extra_sql" in part else part


def samples():
    for page in (page for pattern in PAGES for page in SOURCE.glob(pattern)):
        for text in re.findall(r"(?ms)^ *```json\n(.*?)^ *```", page.read_text()):
            part = json.loads("{%s}" % text if text.lstrip().startswith('"') else text)
            if not OTHER_DOCUMENTS & set(part):
                yield page, whole(part)
    for file in [*SOURCE.glob("examples/*/*.json*"), SOURCE / "packaging/systemd/relmq.example.json"]:
        if str(file.relative_to(SOURCE)) != "examples/rag/documents.json":
            yield file, json.loads(re.sub(r"@\w+_PORT@", "1234", file.read_text()))


class Schema(Case):
    servers = ()
    shared = True

    def prepare(self):
        self.env = {}
        self.schema = json.loads(self.capture("relmq", "--config-schema").stdout)
        self.validator = jsonschema.validators.validator_for(self.schema, default=None)(self.schema)

    def faults(self, config):
        return [f"{list(error.absolute_path)}: {error.message}" for error in self.validator.iter_errors(config)]

    def judge(self, config, status, program="relmq", option="--check-config"):
        (self.folder / "judged.json").write_text(json.dumps(config, indent=1))
        return self.capture(program, option, "--config", "judged.json", status=status)

    def test_the_schema_is_one_and_its_defaults_fit_it(self):
        self.validator.check_schema(self.schema)
        shown = self.judge(queue() | {"$schema": "x", "checks": [CHECK]}, 0, option="--show-config").stdout
        self.assertEqual(self.faults(json.loads(shown) | {"$schema": "x"}), [])

    def test_it_accepts_the_docs_and_the_examples(self):
        found = list(samples())
        self.assertGreater(len(found), 40)  # the patterns still find the pages
        for path, config in found:
            with self.subTest(str(path)):
                self.assertEqual(self.faults(config), [])

    def test_it_accepts_what_init_writes(self):
        for more in [], ["amqps://u:p@a,b/v", "--queue", "q", "--url", "http://127.0.0.1/"]:
            with tempfile.TemporaryDirectory() as folder:
                self.call("relmq", "init", "--offline", "mysql://u:p@h/d", *more, cwd=folder)
                config = json.loads(Path(folder, "relmq.json").read_text())
                self.assertEqual(self.faults(config), [])
                self.assertEqual(json.loads(Path(folder, config["$schema"]).read_text()), self.schema)

    def test_it_refuses_what_the_programs_refuse(self):
        for config in [
                [], {"msyql": {}}, {"mysql": {"prot": 1}}, {"mysql": []}, {"mysql": {"port": "3306"}},
                {"mysql": {"port": 65536}}, {"mysql": {"port": 1.5}}, {"mysql": {"password": "secret"}},
                {"broker": "kafka"}, {"$schema": 1}, {"publisher": {"doorbell": "true"}}, {"publisher": {"lease": 10}},
                {"publisher": {"lease": "1m30"}}, {"publisher": {"lease": "0s"}}, {"publisher": {"retry_delays": []}},
                {"publisher": {"retry_delays": ["soon"]}}, {"consumer": {"queues": [{"queue": "q"}]}},
                queue(queue=""), queue(on_retry="hold"), queue({"kind": "lua"}), queue({"kind": "http"}),
                queue({"kind": "exec"}), queue(sql_handler("DO 0", url="http://127.0.0.1/")), queue(sql_handler(1)),
                queue(sql_handler({"changes": "required"})), {"checks": [{"name": "c"}]}]:
            with self.subTest(config):
                self.assertNotEqual(self.faults(config), [])
                self.judge(config, 2)

    def test_it_knows_durations_as_the_programs_do(self):
        for text, status in [("1h30m", 0), ("1.5s", 0), (" 90 s", 0), ("2 weeks 1ms", 0), ("0s", 0), ("", 2), (" ", 2),
                             ("1,5s", 2), ("1.0ms", 2), ("30m1h", 2), ("5M", 2), ("1mo", 2)]:
            with self.subTest(text):
                config = {"consumer": {"parking_age": text}}
                self.assertEqual(bool(self.faults(config)), bool(status))
                self.judge(config, status)

    def test_all_programs_judge_statements_alike(self):
        for config, status, text in [
                (queue(sql_handler("DO :paylod.x")), 2, r"json:\d+: queue q: statement 1: .*:paylod"),
                (queue(sql_handler("DO ':payload.x'")), 2, r"json:\d+: .*inside quotes"),
                ({"checks": [CHECK | {"found": {"sql": "DELETE FROM t"}}]}, 2, r"json:\d+: checks.0..found.sql: must"),
                ({"checks": [CHECK | {"expected": {"sql": "SELECT :key"}}]}, 2, "expected.sql: takes no parameters"),
                ({"checks": [CHECK | {"repair": {"sql": REPAIR + "; DO 0"}}]}, 2, "repair.sql must be one statement"),
                ({"checks": [CHECK | {"repair": {"sql": REPAIR}}]}, 0, "^$")]:
            for program in PROGRAMS:
                with self.subTest(program, config=config):
                    self.assertRegex(self.judge(config, status, program).stderr, text)
