"""The JSON Schema in a real validator, and the four programs' --check-config beside it."""

import json
import os
import re
import subprocess
import tempfile
import unittest
from pathlib import Path

import jsonschema

SOURCE = Path(__file__).resolve().parents[3]
BUILD = Path(os.environ["RELMQ_BINARY_DIR"])
PROGRAMS = "relmq", "relmq-publisher", "relmq-consumer", "relmq-dlx"
FOLDERS = "admin", "common", "consumer", "dlx", "docs", "monitoring", "packaging", "publisher", "rabbit-policies"
PAGES = "*.md", "examples/*/*.md", "examples/languages/*/*.md", *(f"{folder}/**/*.md" for folder in FOLDERS)
OTHER_DOCUMENTS = {"emit", "level", "outcome", "body"}  # a member of an answer, a log line, a result and an export
SELECT = {"sql": "SELECT 1"}
CHECK = {"name": "c", "expected": SELECT, "found": SELECT}
REPAIR = "INSERT INTO message_outbox (msg_id, payload) VALUES (:repair_id, :key)"


def queue(handler=None, **keys):
    return {"consumer": {"queues": [{"queue": "q", "handler": handler or sql("DO 0")} | keys]}}


def sql(*statements, **keys):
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


class Schema(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.schema = json.loads(subprocess.check_output([BUILD / "relmq", "--config-schema"], env={}))
        cls.validator = jsonschema.validators.validator_for(cls.schema, default=None)(cls.schema)

    def faults(self, config):
        return [f"{list(error.absolute_path)}: {error.message}" for error in self.validator.iter_errors(config)]

    def judge(self, config, status, program="relmq", option="--check-config"):
        with tempfile.NamedTemporaryFile("w", suffix=".json") as file:
            json.dump(config, file, indent=1)
            file.flush()
            run = subprocess.run([BUILD / program, option, "--config", file.name], env={}, capture_output=True,
                                 text=True, timeout=120)
        self.assertEqual(run.returncode, status, f"{program}: {run.stderr}")
        return run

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
                subprocess.run([BUILD / "relmq", "init", "--offline", "mysql://u:p@h/d", *more], env={}, cwd=folder,
                               check=True, stdout=subprocess.DEVNULL)
                config = json.loads(Path(folder, "relmq.json").read_text())
                self.assertEqual(self.faults(config), [])
                self.assertEqual(json.loads(Path(folder, config["$schema"]).read_text()), self.schema)

    def test_it_refuses_what_the_programs_refuse(self):
        for config in [
                [], {"msyql": {}}, {"mysql": {"prot": 1}}, {"mysql": []}, {"mysql": {"port": "3306"}},
                {"mysql": {"port": 65536}}, {"mysql": {"port": 1.5}}, {"mysql": {"password": "secret"}},
                {"broker": "kafka"}, {"$schema": 1}, {"publisher": {"doorbell": "true"}}, {"publisher": {"lease": 10}},
                {"publisher": {"lease": "10 s"}}, {"publisher": {"lease": "0s"}}, {"publisher": {"retry_delays": []}},
                {"publisher": {"retry_delays": ["soon"]}}, {"consumer": {"queues": [{"queue": "q"}]}},
                queue(queue=""), queue(on_retry="hold"), queue({"kind": "lua"}), queue({"kind": "http"}),
                queue({"kind": "exec"}), queue(sql("DO 0", url="http://127.0.0.1/")), queue(sql(1)),
                queue(sql({"changes": "required"})), {"checks": [{"name": "c"}]}]:
            with self.subTest(config):
                self.assertNotEqual(self.faults(config), [])
                self.judge(config, 2)

    def test_all_programs_judge_statements_alike(self):
        for config, status, text in [
                (queue(sql("DO :paylod.x")), 2, r"json:\d+: queue q: statement 1: .*:paylod"),
                (queue(sql("DO ':payload.x'")), 0, r"json:\d+: .*inside quotes"),
                ({"checks": [CHECK | {"found": {"sql": "DELETE FROM t"}}]}, 2, r"json:\d+: checks.0..found.sql: must"),
                ({"checks": [CHECK | {"expected": {"sql": "SELECT :key"}}]}, 2, "expected.sql: takes no parameters"),
                ({"checks": [CHECK | {"repair": {"sql": REPAIR + "; DO 0"}}]}, 2, "repair.sql must be one statement"),
                ({"checks": [CHECK | {"repair": {"sql": REPAIR}}]}, 0, "^$")]:
            for program in PROGRAMS:
                with self.subTest(program, config=config):
                    self.assertRegex(self.judge(config, status, program).stderr, text)


if __name__ == "__main__":
    unittest.main()
