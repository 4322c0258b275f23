"""The tables of the programs in PATH against the parser, and the help and man pages against the tables."""

import re
import tempfile
import unittest
from functools import cache
from pathlib import Path

from tests.rig import BUILD, ENV, SOURCE, run

PROGRAMS = {"relmq": "admin dlx/commands", "relmq-publisher": "publisher", "relmq-consumer": "consumer"}
PLAIN = {"PATH": f"{BUILD}:{ENV['PATH']}", "RELMQ_CONFIG": "", "LC_ALL": "C.UTF-8", "MANWIDTH": "80"}


@cache
def ask(*words, status=0, text=""):
    return run(*words, status=status, input=text, env=PLAIN, timeout=120)


def offers(program, *words):
    return dict(line.split("\t") for line in ask(program, "--complete", *words).stdout.splitlines()[2:])


def commands(*words):
    """Every whole command, such as (relmq, outbox, list)."""
    names = [name for name, text in offers(*words, "").items() if text and not name.startswith("-")]
    return [command for name in names for command in commands(*words, name)] or [words]


def options_in(*patterns):
    """The options that the code in these files asks for."""
    tables = "main.c", "help.c", "commands.c"
    files = [file for pattern in patterns for file in SOURCE.glob(pattern)
             if file.name not in tables and file.parent.name != "usage"]
    return {option for file in files for option in re.findall(r'"(--[a-z][a-z-]*)"', file.read_text())}


COMMON = options_in("common/program/program.c") - {"--print"}  # the frame only looks for it
ALL = [command for program in PROGRAMS for command in commands(program)]
# Any other option takes "1" or "1s".
VALUES = {"--by": "key", "--body": "hex", "--from": "table", "--indexes": "all", "--print": "sql", "--state": "running"}


def refusal(*words):
    """The first mistake in the words. A last word that is always refused keeps the command from running."""
    return re.sub(r"^\S+: | here| \(--help tells more\)\n", "", ask(*words, "--0", status=2).stderr)


class Tables(unittest.TestCase):
    def test_every_option_of_a_table_is_read_and_no_other(self):
        for program, folders in PROGRAMS.items():
            listed = {option for command in commands(program) for option in offers(*command, "-")}
            self.assertEqual(listed, COMMON | options_in(*(f"{folder}/**/*.c" for folder in folders.split())))

    def test_every_option_takes_both_spellings_or_no_value(self):
        fine = "no such option: --0"
        for command in ALL:
            text = ask(*command, "--help").stdout
            for option in offers(*command, "-"):
                with self.subTest(command=command, option=option):
                    kind = re.search(rf"^ +{option} (\S*)", text, re.M)[1]
                    value = VALUES.get(option, "1s" if kind == "DURATION" else "1")
                    value = "reading" if (command[-1], option) == ("adopt", "--by") else value
                    if kind:
                        self.assertEqual(refusal(*command, option, value), fine)
                        self.assertEqual(refusal(*command, f"{option}={value}"), fine)
                    elif option not in COMMON:  # those would win over the mistake
                        self.assertEqual(refusal(*command, option), fine)
                        self.assertEqual(refusal(*command, f"{option}=1"), f"{option} takes no value")

    def test_a_command_refuses_the_options_of_the_others(self):
        for command in ALL:
            others = {option for other in ALL if other[0] == command[0] for option in offers(*other, "-")}
            for option in others - set(offers(*command, "-")):
                self.assertEqual(refusal(*command, option).split(";")[0], f"no such option: {option}", command)

    def test_subcommands_and_choices_are_those_that_a_refusal_names(self):
        for line in "outbox", "parked", "saga", "outbox list --status", "saga list --state":
            words = ["relmq", *line.split()]
            named = re.search(r"takes (.*?)(, not|, or several| \()", ask(*words, "0", status=2).stderr)[1]
            self.assertEqual(list(offers(*words, "")), re.split(", | or | and ", named))

    def test_help_has_every_option_within_80_columns(self):
        for command in ALL:
            text = ask(*command, "--help").stdout
            self.assertLessEqual(set(offers(*command, "-")), set(re.findall(r"^ +(--\S+)", text, re.M)))
            self.assertLessEqual(max(map(len, text.splitlines())), 80)
        self.assertNotIn("migrate", ask("relmq", "status", "--help").stdout)


class Help(unittest.TestCase):
    def test_the_overview_has_every_command_on_one_screen(self):
        text = ask("relmq", "--help").stdout
        self.assertEqual(ask("relmq", "help").stdout, text)
        self.assertLessEqual(len(text.splitlines()), 24)
        self.assertLessEqual(max(map(len, text.splitlines())), 80)
        named = {name for line in text.split("\n\n")[1].splitlines() for name in re.findall(r"[\w-]+", line[9:28])}
        self.assertEqual(named, set(offers("relmq", "")))
        self.assertLessEqual(COMMON - {"--help"}, set(re.findall(r"--[a-z-]+", text)))

    def test_each_command_has_an_example_that_the_parser_accepts(self):
        whole = set(re.findall(r"^ +(--\S+)", ask("relmq", "help", "all").stdout, re.M))
        for command in commands("relmq"):
            text = ask(*command, "--help").stdout
            self.assertEqual(ask("relmq", "help", *command[1:]).stdout, text)
            self.assertLessEqual(set(offers(*command, "-")), whole)
            examples = re.findall(r"^  (relmq .*)", text, re.M)
            self.assertTrue(examples, command)
            for line in examples:
                self.assertEqual(refusal(*line.split(" >")[0].split()), "no such option: --0")

    def test_a_hint_names_only_what_may_be_meant(self):
        for words, meant in [("replay", ["parked replay"]), ("help statsu", ["status"]), ("install", []), ("stop", []),
                             ("retry", ["waiting retry", "outbox retry", "saga retry"]), ("queue remove", []),
                             ("parked repaly", ["parked replay"])]:
            self.assertEqual(re.findall("`relmq (.*?)`", ask("relmq", *words.split(), status=2).stderr), meant)

    def test_the_words_for_a_dead_letter_lead_to_parked(self):
        for words in "dlq", "DLQ list", "dlq --help", "dead-letter", "dead-letters", "deadletter", "help dead letter":
            self.assertIn("did you mean `relmq parked`?", ask("relmq", *words.split(), status=2).stderr)
        for words in ["--help"], ["parked", "--help"]:
            self.assertIn("dead letter", ask("relmq", *words).stdout)


class Pages(unittest.TestCase):
    def render(self, *words):
        done = ask("man", "--warnings=w", "-l", "-", text=ask(*words).stdout)
        self.assertEqual(done.stderr, "")
        self.assertTrue(done.stdout.isascii(), "a typographic dash or quote cannot be pasted")
        self.assertLessEqual(max(map(len, done.stdout.splitlines())), 80)
        return done.stdout

    def test_programs(self):
        for program in PROGRAMS:
            page = self.render(program, "--man-page")
            for heading in "NAME", "SYNOPSIS", "EXIT STATUS", "SIGNALS", "ENVIRONMENT", "FILES", "EXAMPLES", "SEE ALSO":
                self.assertIn(f"\n{heading}\n", page)
            for command in commands(program):
                self.assertIn("\n   " + " ".join(command[1:]), page)
                self.assertLessEqual(set(offers(*command, "-")), set(re.findall(r"^ +(--\S+)", page, re.M)))

    def test_problems(self):
        rules = (SOURCE / "admin/health/rules/rules.c").read_text().split("relmq__rules_without_broker")[0]
        names = re.findall(r'^\t\{ "(.+?)"', rules, re.M)
        self.assertEqual(list(offers("relmq", "status", "")), names)
        self.assertLessEqual(set(names), set(self.render("relmq", "--man-page").split()))
        self.assertIn("no problem is named parkd", ask("relmq", "status", "parkd", status=2).stderr)

    def test_configuration_has_every_key(self):
        page = self.render("relmq", "--man-page-config")
        keys = re.findall(r"^\S+", ask("relmq", "--help-config").stdout, re.M)
        self.assertEqual(re.findall(r"^ {5,7}(\S+) (?:=|\(required|\(by host)", page, re.M), keys)
        self.assertIn('dlx.queues[].tiers = ["5s", "30s", "5m"]', page)

    def test_the_example_is_a_good_configuration(self):
        example = re.search(r"\nEXAMPLES.*?(\{.*\})", self.render("relmq", "--man-page-config"), re.S)[1]
        with tempfile.TemporaryDirectory() as folder:
            for name, text in ("relmq.json", example), ("db.password", "x"), ("broker.password", "x"):
                Path(folder, name).write_text(text)
            ask("relmq-consumer", "--check-config", "--config", f"{folder}/relmq.json")
