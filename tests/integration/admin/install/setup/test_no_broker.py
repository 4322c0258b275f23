"""relmq setup with "broker": "none"."""

import json
import signal

from tests.rig import quick

from .fresh import Fresh

HANDLER = {"kind": "sql", "statements": ["DO 1"]}


def entry(queue, *bindings, **keys):
    return {"queue": queue, "handler": HANDLER,
            "bindings": [{"exchange": exchange, "routing_key": key} for exchange, key in bindings]} | keys


def missing_bindings(case):
    problems = json.loads(case.relmq("status", "--json"))["problems"]
    return {found["subject"]: found["sentence"] for found in problems if found["name"] == "binding-missing"}


class NoBroker(Fresh):
    def setUp(self):
        super().setUp()
        del self.config["dlx"]
        self.without_broker()

    def use(self, *queues):
        self.config["consumer"] = {"queues": queues}

    def stored(self):
        return self.sql("SELECT broker FROM relmq_broker; SELECT queue, inbox FROM relmq_layout;"
                        " SELECT * FROM relmq_binding").splitlines()

    @quick
    def test_it_says_what_it_changes(self):
        self.use(entry("billing", ("shop", "order.*"), ("shop", ""), ("shop", ""), name="bills"), entry("mail"))
        plan = self.setup("--dry-run")
        self.assertEqual(self.sql("SHOW TABLES"), "")
        self.assertEqual(self.setup().splitlines()[:-2], plan.replace("would change: ", "").splitlines())
        self.assertEqual(self.stored(), ["none", "billing bills", "mail mail", "billing shop ", "billing shop order.*"])
        self.assertEqual((self.setup(), self.stderr), ("schema: already at 7\nqueue billing: ready, without a broker\n"
                                                       "queue mail: ready, without a broker\n", ""))
        self.refused("needs a broker", arguments=["--print", "definitions"], status=2)

    def test_only_prune_removes_a_binding_and_only_of_its_own_queues(self):
        self.use(entry("billing", ("shop", "old")), entry("mail", ("shop", "#")))
        self.setup()
        before = self.stored()
        self.use(entry("billing", ("shop", "new")))
        self.setup("--prune", RELMQ_FAIL="setup.rows_written=kill", status=-signal.SIGKILL)
        self.assertIn('would change: binding shop "old" -> billing: removed', self.setup("--prune", "--dry-run"))
        self.assertEqual(self.stored(), before)
        self.refused('binding shop "old" -> billing stays', status=0)
        self.assertEqual(self.stored()[3:], ["billing shop new", "billing shop old", "mail shop #"])
        self.setup("--prune")
        self.assertEqual(self.stored()[3:], ["billing shop new", "mail shop #"])

    def test_status_names_a_binding_without_its_row(self):
        self.use(entry("billing", ("shop", "old")), entry("mail", ("shop", "#")))
        self.setup()
        self.assertEqual(missing_bindings(self), {})
        self.use(entry("billing", ("shop", "new")), entry("mail", ("shop", "#")))
        self.assertEqual(list(found := missing_bindings(self)), ["billing"])
        self.assertIn('exchange shop with "new";', found["billing"])
        self.setup()
        self.sql("DELETE FROM relmq_binding WHERE queue = 'mail'")
        self.assertEqual(list(missing_bindings(self)), ["mail"])
        self.setup()
        self.assertEqual(missing_bindings(self), {})

    def test_setup_records_a_name_for_good(self):
        self.use(entry("billing", name="bills"))
        self.setup()
        self.use(entry("billing"))
        self.refused('keep the old one, "name": "bills"')
        self.assertEqual(self.stored(), ["none", "billing bills"])
