"""ARCHITECTURE.md's "Why no message is lost or doubled" names only what exists, and shows the SQL that is sent."""

import re
import unittest
from pathlib import Path

from tests.integration.interceptor import Recorder
from tests.model.checks import CHECKS
from tests.mutation.operators import definitions
from tests.rig import Case, quick

ROOT = Path(__file__).resolve().parents[3]
INSERT = "INSERT INTO effects (n) VALUES (:payload.n)"


def invariants():
    page = (ROOT / "ARCHITECTURE.md").read_text()
    section = page.partition("\n## Why no message is lost or doubled\n")[2].partition("\n## ")[0]
    return re.split(r"^### ", section, flags=re.M)[1:]


def named(label, invariant):
    """What the item `- LABEL: ...` has in backticks."""
    item = re.search(rf"^- {label}: (.*(?:\n  .*)*)", invariant, re.M)
    return re.findall(r"`([^`]+)`", item[1]) if item else []


def statements(invariant):
    """The statements of the blocks of SQL, without their comments."""
    sql = "".join(re.findall(r"^```sql\n(.*?)^```", invariant, re.M | re.S))
    return [statement.strip() for statement in re.sub(r"-- .*", "", sql).split(";") if statement.strip()]


def pattern(statement):
    """Blanks do not count, and `?` stands for a value."""
    value = r"(?:X?'[^']*'|\d+)"
    return re.escape("".join(statement.split())).replace(r"\?", value)


class References(unittest.TestCase):
    def each(self, label):
        self.assertGreaterEqual(len(invariants()), 5)
        for invariant in invariants():
            self.assertTrue(named(label, invariant), f"{label} is missing: {invariant.splitlines()[0]}")
            yield from named(label, invariant)

    @quick
    def test_each_function_is_in_its_file(self):
        for reference in self.each("Code"):
            file, _, function = reference.partition(":")
            self.assertIn(function, definitions((ROOT / file).read_text()), file)

    @quick
    def test_each_fail_point_exists(self):
        sources = "".join(path.read_text() for part in ("consumer", "publisher") for path in (ROOT / part).rglob("*.c"))
        points = re.findall(r'RELMQ_FAIL_POINT\("([^"]+)"\)', sources)
        for point in self.each("Fail points?"):
            self.assertIn(point, points)

    @quick
    def test_each_check_of_a_model_leaves_out_a_rule(self):
        for check in self.each("Models?"):
            self.assertIn(check, CHECKS.keys())
            self.assertTrue(CHECKS[check]["without"], check)


class Statements(Case):
    def send(self, queue, msg_id, n):
        self.sql("INSERT INTO message_outbox (routing_key, msg_id, business_key, payload) VALUES (%s, %s, 'k', %s)",
                 queue, msg_id, f'{{"n": {n}}}')
        self.until_sql("SELECT COUNT(*) FROM message_outbox", "0")

    def run_each_path(self):
        """Returns the proxy through which the relay and the consumer reach the database."""
        self.sql("CREATE TABLE effects (n INT); CREATE TABLE allowed (n INT PRIMARY KEY);"
                 "CREATE PROCEDURE take_effect(n INT) INSERT INTO effects VALUES (n)")
        self.configure(consumer={"workers": 1, "queues": [
            {"queue": "plain", "once_per": "payload.n", "handler": {"kind": "sql", "statements": [INSERT]}},
            {"queue": "procedure", "handler": {"kind": "sql", "statements": ["CALL take_effect(:payload.n)"]}},
            {"queue": "held", "tiers": ["1h"], "on_error": "attempt",
             "handler": {"kind": "sql", "statements": ["INSERT INTO allowed VALUES (:payload.n)"]}}]})
        self.call("relmq", "setup")
        proxy = self.enterContext(Recorder(self.config["mysql"]["port"]))
        for program in ("relmq-publisher", "relmq-consumer"):
            self.start(program, config={"mysql": {"port": proxy.port}})

        for queue in ("plain", "procedure"):
            self.send(queue, "same", 1)
        self.until_sql("SELECT COUNT(*) FROM effects", "2")
        self.send("plain", "same", 1)

        self.sql("INSERT INTO allowed VALUES (1)")
        self.send("held", "fails", 1)
        self.until_sql("SELECT COUNT(*) FROM message_deferred", "1")
        self.send("held", "behind", 2)
        self.until_sql("SELECT COUNT(*) FROM message_deferred", "2")
        self.sql("DELETE FROM allowed; UPDATE message_deferred SET next_attempt_at = NOW(6) WHERE msg_id = 'fails'")
        self.until_sql("SELECT COUNT(*) FROM message_deferred", "0")
        return proxy

    @quick
    def test_the_programs_send_each_statement_of_the_page(self):
        proxy = self.run_each_path()
        shown = [statement for invariant in invariants() for statement in statements(invariant)]
        self.assertGreaterEqual(len(shown), 5)

        def never_sent():
            sent = "".join(f";{''.join(text.split())};" for _, text in proxy.sent[:])
            return [statement for statement in shown if not re.search(f";{pattern(statement)};", sent)]

        self.until(never_sent, [])
