"""Parks messages in the queue and in the table, and asks act.c. No relay runs, so rows stay as they are."""

import json

from tests.integration.dlx.parking import CONFIG, Parking
from tests.rig import BUILD, ENV, SOON_S, manage

ACT = BUILD / "tests/integration/test_act"


class Actions(Parking):
    with_relay = False

    def setUp(self):
        super().setUp()
        self.sql("DELETE FROM message_action; DELETE FROM message_parked; DELETE FROM message_outbox")
        self.take()
        manage("DELETE", f"queues/{self.name}/orders.parked/contents")

    def in_queue(self, *ids, reason="timeout", body="{}"):
        file = self.folder / "import"
        file.write_text("\n".join(json.dumps({"id": i, "queue": "orders", "headers": {"x-relmq-reason": reason},
                                              "body": body.replace("@", i)}) for i in ids))
        self.dlx("import", "--yes", file)

    def in_table(self, *ids, reason="timeout", body="{}"):
        rows = ",".join(f"('orders', '{i}', '{reason}', '{{}}', '{{\"x-relmq-reason\":\"{reason}\"}}',"
                        f" '{body.replace('@', i)}', '{i}')" for i in ids)
        self.sql(f"INSERT INTO message_parked (queue, msg_id, reason, properties, headers, payload, digest)"
                 f" VALUES {rows}")

    def begin(self, *requests, fail="", config=CONFIG):
        return self.start(ACT, "ask", *(json.dumps(request) for request in requests), config=config, fail=fail)

    def answers(self, process):
        self.assertEqual(process.wait(SOON_S), 0, process.log())
        return [json.loads(line) for line in process.log().splitlines() if line.startswith("{")]

    def ask(self, verb, fail="", **request):
        return self.answers(self.begin({"do": verb} | request, fail=fail))[0]

    def preview(self, kind, **request):
        """Returns the request that confirms the preview."""
        answer = self.ask("preview", kind=kind, **request)
        self.assertNotIn("error", answer)
        return {"do": "run", "kind": kind, "seal": answer["seal"]} | request

    def confirm(self, request, state="done", done=None):
        answer = self.answers(self.begin(request))[0]
        self.assertEqual(answer.get("state"), state, answer)
        if done is not None:
            self.assertEqual(answer["done"], done, answer)
        return answer

    def parked(self):
        return list(self.ask("browse")["entries"])

    def trace(self, msg_id):
        return self.call("relmq", "trace", msg_id, config=CONFIG)

    def cut_short(self):
        """The sentence of the problem, or ""."""
        ended = self.capture("relmq", "status", "--problems", "action-cut-short", config=CONFIG, status=(0, 1))
        return ended.stdout + ended.stderr if ended.returncode == 1 else ""

    def account(self, *grants):
        """A configuration whose account has these rights."""
        user = f"'{self.name}'@'%'"
        self.sql(f"CREATE USER {user} IDENTIFIED BY '{ENV['RELMQ_MYSQL_PASSWORD']}';"
                 + "".join(f"GRANT {grant} TO {user};" for grant in grants))
        self.addCleanup(self.sql, f"DROP USER {user}")
        return CONFIG | {"mysql": {"user": self.name}}
