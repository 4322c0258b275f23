"""With "verdict": "required", only the handler's own word finishes or parks a message."""

import json

from tests.rig import quick

from .test_files import Peers

TOKEN = "5f" * 8 + "0123456789abcdef" * 3
PARSE_ERROR = "<br />\n<b>Parse error</b>:  syntax error, unexpected end of file in <b>shop.php</b>"


def verdict(request, word, **members):
    return json.dumps({"verdict": word, "inbox_id": request.headers["X-Relmq-Inbox-Id"]} | members)


class Verdict(Peers):
    def prepare(self):
        self.answer = lambda request: (200, verdict(request, "done"))
        self.save("headers", f"Relmq-Token: {TOKEN}")
        self.handler = {"kind": "http", "url": self.peer(lambda request: self.answer(request)),
                        "headers_file": "headers", "verdict": "required"}

    def tried(self, status, body):
        """The output of `relmq try` for this answer. ID stands for the request's X-Relmq-Inbox-Id."""
        self.answer = lambda request: (status, body.replace("ID", request.headers["X-Relmq-Inbox-Id"]))
        done = self.capture("relmq", "try", "work", "{}", "--id", "50% ä", "--call", status=(0, 4),
                            env={"RELMQ_TOKEN": TOKEN})
        return done.stdout + done.stderr

    @quick
    def test_what_counts_as_a_verdict(self):
        self.configure(broker="none", consumer={"queues": [{"queue": "work", "handler": self.handler}]})
        self.call("relmq", "setup")
        done = '{"verdict": "done", "inbox_id": "ID"}'
        reject = '{"verdict": "reject", "inbox_id": "ID", "reason": "%s"}'
        for status, body, outcome in [
                (200, done, "X-Relmq-Verdict: required.*outcome: done"),
                (200, f"Deprecated: a warning of PHP {{ {done}", "outcome: done"),
                (204, "", 'outcome: retry.*HTTP 204 without the verdict "done" .*remove the key verdict.* is empty'),
                (200, PARSE_ERROR, "outcome: retry.*HTTP 200 without .*broken deploy.*syntax error"),
                (200, '{"verdict": "done"}', "outcome: retry.*without"),
                (200, '{"verdict": "done", "inbox_id": "another"}', "outcome: retry.*without"),
                (200, '{"verdict": "done", "inbox_id": "ID\\u0000"}', "outcome: retry.*without"),
                (200, '{"inbox_id": "ID"}', "outcome: retry.*without"),
                (200, f'{{"data": {done}}}', "outcome: retry.*without"),
                (200, reject % "no price", "outcome: retry.*no price"),
                (500, done, "outcome: retry"),
                (422, reject % "no price", "outcome: parked.*HTTP 422: no price"),
                (422, reject % (500 * "\\u8336"), "outcome: parked.*HTTP 422: 茶茶"),
                (422, done, 'outcome: retry.*HTTP 422 without the verdict "reject"'),
                (400, "Bad Request", "outcome: retry.*HTTP 400 without .*Bad Request"),
                (403, f"what is {TOKEN}?", r"outcome: retry.*HTTP 403: what is \*\*\*")]:
            with self.subTest(status=status, body=body):
                output = self.tried(status, body)
                self.assertRegex(output, "(?si)" + outcome)
                self.assertNotRegex(output, f"{TOKEN}|RELMQ_TOKEN")

    def waits_for_the_handler(self, answer, messages, reason, **keys):
        working, self.answer = self.answer, answer
        self.configure(alerts={"message_stuck": "1s"})
        self.launch(self.handler, **keys)
        self.write(messages)
        self.until(lambda: reason in self.pause())
        self.assertEqual(self.sql("SELECT msg_id FROM message_inbox WHERE state = 1"), "")

        self.answer = working
        self.all_are_done()

    def test_a_broken_deploy_that_answers_200_is_an_outage(self):
        self.waits_for_the_handler(lambda _: (200, PARSE_ERROR), 20, "HTTP 200 without", max_attempts=1)

    def test_a_broken_deploy_that_answers_400_is_an_outage(self):
        self.waits_for_the_handler(lambda _: (400, "Bad Request"), 20, "HTTP 400 without", max_attempts=1)

    def test_a_token_that_the_handler_refuses_costs_even_a_lone_message_nothing(self):
        def refuse(request):
            calls.append(request)
            return (401, verdict(request, "retry", reason="wrong token")) if len(calls) < 6 else working(request)

        calls, working, self.answer = [], self.answer, refuse
        self.launch(self.handler, fail="breaker.refusal_ms=1", max_attempts=1)
        self.write(1)
        self.until(lambda: "HTTP 401: wrong token" in self.pause())
        self.all_are_done()

    def test_nor_does_it_cost_anything_without_the_key_verdict(self):
        del self.handler["verdict"], self.handler["headers_file"]
        self.test_a_token_that_the_handler_refuses_costs_even_a_lone_message_nothing()

    def test_the_one_message_that_never_gets_a_verdict_is_parked(self):
        working = self.answer
        self.answer = lambda request: (413, "") if request.headers["X-Relmq-Id"] == "m0" else working(request)
        self.launch(self.handler, fail="breaker.refusal_ms=1", max_attempts=2)
        self.write(5)
        self.until_sql("SELECT msg_id FROM message_parked WHERE reason LIKE '%HTTP 413 without%'", "m0")
