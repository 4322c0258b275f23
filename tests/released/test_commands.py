"""The release's command lines end with the same status today, and their JSON has the same members."""

import json
import re

from tests.rig import ENV, SOON_S, SOURCE

from .old_and_new import FIRST, HERE, NEW, OLD, OLD_SOURCE, VERSION, OldAndNew

PROGRAMS = ("relmq", "relmq-dlx", "relmq-publisher", "relmq-consumer")
COMMON = ("--help", "--version", "--help-config", "--show-config", "--config relmq.json --check-config")
# Exit status and command. No command changes anything, so both programs see the same data.
LOOKING = """\
0 relmq status --json
0 relmq status --max-age 1h
1 relmq status --max-age 1ms
0 relmq outbox list --json
0 relmq outbox list --json --status failed,abandoned --key failed --routing-key nowhere --limit 1
0 relmq outbox list --exchange other
0 relmq outbox show --json failed
0 relmq outbox show --msg-id failed --payload
1 relmq outbox show unknown
0 relmq outbox retry --all
2 relmq migrate now
0 relmq-dlx declare --queue work
0 relmq-dlx list --json
0 relmq-dlx list --json --by reason
0 relmq-dlx list --json --by type
0 relmq-dlx list --json --by queue
0 relmq-dlx list --json --by key
0 relmq-dlx list --json --queue work --key a --type placed --reason 503 --older 1ms --newer 1h --attempts 1 --limit 1
0 relmq-dlx show --json a
0 relmq-dlx show --body text a
0 relmq-dlx show --body json a
0 relmq-dlx show --body hex a
0 relmq-dlx show --body raw a
1 relmq-dlx show unknown
0 relmq-dlx export
0 relmq-dlx replay --to origin --rate 10 --verbose
0 relmq-dlx replay --to queue:work
0 relmq-dlx replay --to exchange:amq.direct --routing-key work
2 relmq-dlx list --unknown"""
CHANGING = """\
relmq outbox skip failed
relmq outbox retry --all --yes
relmq-dlx drop --all --yes 1 --save dropped.jsonl --verbose
relmq-dlx import --yes --queue work dropped.jsonl
relmq-dlx replay --yes --edit body --header new=1 --no-header old --why mended a"""
SCRIPTS = """\
apply.sh --dry-run --vhost {vhost} --node {node} --nodes 1 --max-length 5 --max-length-bytes 10G work
apply.sh --config relmq.json
verify.sh --config relmq.json --vhost {vhost} --node {node} --nodes 1
provision.sh --dry-run --passwords . --config relmq.json --vhost {vhost} --node {node} --exchange x --prefix p \
--max-connections 9 --max-queues 9
migrate-to-quorum.sh --dry-run --vhost {vhost} --node {node} --publisher relmq --move work
migrate-to-quorum.sh --dry-run --vhost {vhost} --stopped work
migrate-to-quorum.sh --cancel --help"""
ELSEWHERE = []  # the tests that try the flags which need other data
if not FIRST:
    LOOKING += """
1 relmq status --problems --json
1 relmq status rows-failed --json
0 relmq status --problems saga-stuck
0 relmq trace --json a
0 relmq trace --json --key failed
1 relmq trace unknown
0 relmq outbox retry --all --routing-key nowhere --to-queue work
0 relmq outbox retry --all --routing-key nowhere --to-exchange amq.direct --to-routing-key work
0 relmq outbox list --help"""
    SCRIPTS += """
apply.sh --consumer-timeout 2h --help
verify.sh --config relmq.json --longest-handler 1m"""
    ELSEWHERE += ["checks", "sagas", "upgrade", "watching", "adopted", "actions", "variables"]
if VERSION >= (0, 3):
    LOOKING += """
0 relmq setup --print sql --from-nothing
0 relmq setup --print definitions --rabbitmq 4.1 --nodes 3
0 relmq-dlx list --json --queue=work"""
    SCRIPTS += """
apply.sh --dry-run --vhost {vhost} --partitions 2 work
provision.sh --dry-run --passwords . --vhost {vhost} --partitions 2 work
migrate-to-quorum.sh --dry-run --vhost {vhost} --stopped --consumers one work"""
if VERSION >= (0, 4):
    COMMON += ("--config-schema",)
    LOOKING += """
1 relmq queue pause unknown
2 relmq queue
0 relmq-dlx list --json --from both
0 relmq-dlx export --from queue"""
    ELSEWHERE += ["first_steps", "bindings", "reading", "losses"]
if VERSION >= (0, 5):
    LOOKING += """
0 relmq parked list --json
0 relmq parked show --json a
0 relmq parked export
0 relmq outbox skip --all --routing-key nowhere
0 relmq purge sent --older-than 1h
0 relmq queue retire work --partitions
0 relmq queue retire --discard --help
0 relmq setup --bind-now --take-queues --help
0 relmq setup --share-queues --help
0 relmq restored --copy --help
0 relmq acknowledge --action 1 --alerts --tickets work --repairs c --help
2 relmq audit"""
if VERSION >= (0, 6):
    LOOKING += """
0 relmq erase --key a
0 relmq outbox retry --msg-id failed
0 relmq purge ids former --older-than 1h --queue work
0 relmq run --until-idle --due-within 1s --help
0 relmq adopt --all-unsent --help
0 relmq resend --missing --help
1 relmq acknowledge --left-in unknown"""
    ELSEWHERE += ["given_up", "accepted", "recorded_host"]


def flags(text):
    return set(re.findall(r"--[a-z][a-z-]+", text))


class Commands(OldAndNew):
    def prepare(self):
        super().prepare()
        self.configure(publisher={"retry_delays": ["1h"], "breaker_after": 2, "breaker_pause": "5m"},
                       consumer={"queues": [self.gated("work")]})
        self.migrate(NEW)
        self.call(OLD / "relmq-dlx", "declare")

    def test_flags_of_all_programs(self):
        elsewhere = " ".join((HERE / f"test_{name}.py").read_text() for name in ELSEWHERE)
        tried = flags(f"{COMMON} {LOOKING} {CHANGING} {elsewhere}")
        for program in PROGRAMS:
            whole_help = ("help", "all") if program == "relmq" and VERSION >= (0, 5) else ("--help",)
            self.assertLessEqual(flags(self.output(OLD / program, *whole_help)), tried)
            for line in COMMON:
                self.call(NEW / program, *line.split())
            self.call(NEW / program, "--unknown", status=2)
            self.call(NEW / program, "--check-config", "--config", "missing.json", status=2)

    def test_commands(self):
        running = self.daemons(NEW)
        self.sql("INSERT INTO message_outbox (routing_key, msg_id, business_key, type, headers, payload)"
                 """ VALUES ('work', 'a', 'a', 'placed', '{"old": 1}', '"reject"')""")
        self.send("nowhere", "failed")
        aged = (OLD / "relmq-dlx", "export", "--older", "1ms")  # an age is whole seconds
        self.until(lambda: len(self.output(*aged).splitlines()), 1)  # it is parked
        self.until_sql("SELECT GROUP_CONCAT(status) FROM message_outbox", 2)
        self.stop(*running)
        self.send("work", "pending")
        for status, *command in map(str.split, LOOKING.splitlines()):
            with self.subTest(command):
                self.compare(*command, status=int(status))
        (self.folder / "body").write_text('"done"')
        for program, *words in map(str.split, CHANGING.splitlines()):
            self.call(NEW / program, *words)
        self.start(OLD / "relmq-consumer")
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
            self.compare("relmq", "status", "--json", varying=".")
            self.stop(relay)
        self.expect_superset(*reports, ".")

    def test_scripts(self):
        lines = SCRIPTS.format(vhost=self.name, node=ENV["RELMQ_NODENAME"]).splitlines()
        for script, *words in map(str.split, lines):
            with self.subTest(script=script, words=words):
                old = OLD_SOURCE / "rabbit-policies" / script
                tried = " ".join(line for line in lines if line.startswith(script))
                self.assertLessEqual(flags(self.output(old, "--help")), flags(tried))
                self.call(SOURCE / "rabbit-policies" / script, *words, timeout=3 * SOON_S)
