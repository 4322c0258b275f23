"""The release's command lines end with the same status today, and their JSON has the same members."""

import json
import re

from tests.rig import ENV, SOON_S, SOURCE

from .old_and_new import HERE, NEW, OLD, OLD_SOURCE, OldAndNew

PROGRAMS = ("relmq", "relmq-publisher", "relmq-consumer")
COMMON = ("--help", "--version", "--help-config", "--show-config", "--config relmq.json --check-config",
          "--config-schema")
# Exit status and command of `relmq`. No command changes anything, so both programs see the same data.
LOOKING = """\
0 status --json
0 status --max-age 1h
1 status --max-age 1ms
0 outbox list --json
0 outbox list --json --status failed,abandoned --key failed --routing-key nowhere --limit 1
0 outbox list --exchange other
0 outbox show --json failed
0 outbox show --msg-id failed --payload
1 outbox show unknown
0 outbox retry --all
2 migrate now
0 migrate --to 7 --indexes needed --help
0 parked list --json
0 parked list --json --by reason
0 parked list --json --by type
0 parked list --json --by queue
0 parked list --json --by key
0 parked list --json --queue work --key a --type placed --reason 503 --older 1ms --newer 1h --attempts 1 --limit 1
0 parked show --json a
0 parked show --body text a
0 parked show --body json a
0 parked show --body hex a
0 parked show --body raw a
1 parked show unknown
0 parked export
0 parked replay --to origin --rate 10 --verbose
0 parked replay --to queue:work
0 parked replay --to exchange:amq.direct --routing-key work
2 parked list --unknown
1 status --problems --json
1 status rows-failed --json
0 status --problems saga-stuck
0 trace --json a
0 trace --json --key failed
1 trace unknown
0 outbox retry --all --routing-key nowhere --to-queue work
0 outbox retry --all --routing-key nowhere --to-exchange amq.direct --to-routing-key work
0 outbox list --help
0 setup --print sql --from-nothing
0 setup --print definitions --rabbitmq 4.1 --nodes 3
0 parked list --json --queue=work
1 queue pause unknown
2 queue
0 parked list --json --from both
0 parked export --from queue
0 outbox skip --all --routing-key nowhere
0 purge sent --older-than 1h
0 queue retire work --partitions
0 queue retire --discard --help
0 setup --bind-now --take-queues --help
0 setup --share-queues --help
0 restored --copy --help
0 acknowledge --action 1 --alerts --tickets work --repairs c --help
2 audit
0 erase --key a
0 erase --key a --all-queues
0 outbox retry --msg-id failed
0 purge ids former --older-than 1h --queue work
0 run --until-idle --due-within 1s --twice --help
0 adopt --all-unsent --set note=1 --help
0 resend --missing --help
1 acknowledge --left-in unknown"""
CHANGING = """\
outbox skip failed
outbox retry --all --yes
parked drop --all --yes 1 --save dropped.jsonl --verbose
parked import --yes --queue work dropped.jsonl
parked replay --yes --edit body --header new=1 --no-header old --why mended a"""
SCRIPTS = """\
apply.sh --dry-run --vhost {vhost} --node {node} --nodes 1 --max-length 5 --max-length-bytes 10G work
apply.sh --config relmq.json
verify.sh --config relmq.json --vhost {vhost} --node {node} --nodes 1
provision.sh --dry-run --passwords . --config relmq.json --vhost {vhost} --node {node} --exchange x --prefix p \
--max-connections 9 --max-queues 9
migrate-to-quorum.sh --dry-run --vhost {vhost} --node {node} --publisher relmq --move work
migrate-to-quorum.sh --dry-run --vhost {vhost} --stopped work
migrate-to-quorum.sh --cancel --help
apply.sh --consumer-timeout 2h --help
verify.sh --config relmq.json --longest-handler 1m
apply.sh --dry-run --vhost {vhost} --partitions 2 work
provision.sh --dry-run --passwords . --vhost {vhost} --partitions 2 work
migrate-to-quorum.sh --dry-run --vhost {vhost} --stopped --consumers one work"""
# The tests that try the flags which need other data.
ELSEWHERE = ("checks sagas watching adopted actions variables first_steps bindings reading losses given_up accepted"
             " recorded_host").split()
GONE = {"--back"}


def flags(text):
    return set(re.findall(r"--[a-z][a-z-]+", text))


class Commands(OldAndNew):
    def prepare(self):
        super().prepare()
        self.configure(publisher={"retry_delays": ["1h"], "breaker_after": 2, "breaker_pause": "5m"},
                       consumer={"queues": [self.gated("work")]})
        self.install()
        self.upgrade()

    def test_flags_of_all_programs(self):
        elsewhere = " ".join((HERE / f"test_{name}.py").read_text() for name in ELSEWHERE)
        tried = flags(f"{COMMON} {LOOKING} {CHANGING} {elsewhere}")
        for program in PROGRAMS:
            whole_help = ("help", "all") if program == "relmq" else ("--help",)
            self.assertEqual(flags(self.output(OLD / program, *whole_help)) - tried - GONE, set())
            for line in COMMON:
                self.call(NEW / program, *line.split())
            self.call(NEW / program, "--unknown", status=2)
            self.call(NEW / program, "--check-config", "--config", "missing.json", status=2)

    def test_commands(self):
        running = self.daemons(NEW)
        self.sql("INSERT INTO message_outbox (routing_key, msg_id, business_key, type, headers, payload)"
                 """ VALUES ('work', 'a', 'a', 'placed', '{"old": 1}', '"reject"')""")
        self.send("nowhere", "failed")
        aged = ("relmq", "parked", "export", "--older", "1ms")  # an age is whole seconds
        self.until(lambda: len(self.output(*aged).splitlines()), 1)  # it is parked
        self.until_sql("SELECT GROUP_CONCAT(status) FROM message_outbox", 2)
        self.stop(*running)
        self.send("work", "pending")
        for status, *command in map(str.split, LOOKING.splitlines()):
            with self.subTest(command):
                self.compare(*command, status=int(status))
        (self.folder / "body").write_text('"done"')
        for words in map(str.split, CHANGING.splitlines()):
            self.call(NEW / "relmq", *words)
        self.start(NEW / "relmq-consumer")
        self.until(lambda: [{"old", "new"} & set(m["headers"]) for m in self.handled("done")], [{"new"}])

    def test_relay_reports(self):
        reports = []
        for programs in (OLD, NEW):
            self.sql("DELETE FROM message_outbox")
            for name in "abc":
                self.send("nowhere", name)
            relay = self.start(programs / "relmq-publisher")
            self.until_sql("SELECT JSON_LENGTH(report, '$.breakers') FROM outbox_relay", 1)
            reports.append(json.loads(self.sql("SELECT report FROM outbox_relay")))
            self.compare("status", "--json", varying=".")
            self.stop(relay)
        del reports[0]["copy_to"]  # or the release's `relmq resend` would ask today's relay for copies
        self.assertNotIn("copy_to", reports[1])
        self.expect_superset(*reports, ".")

    def test_scripts(self):
        lines = SCRIPTS.format(vhost=self.name, node=ENV["RELMQ_NODENAME"]).splitlines()
        for script, *words in map(str.split, lines):
            with self.subTest(script=script, words=words):
                old = OLD_SOURCE / "rabbit-policies" / script
                tried = " ".join(line for line in lines if line.startswith(script))
                self.assertLessEqual(flags(self.output(old, "--help")), flags(tried))
                self.call(SOURCE / "rabbit-policies" / script, *words, timeout=3 * SOON_S,
                          env={"PATH": f"{NEW}:{ENV['PATH']}"})
