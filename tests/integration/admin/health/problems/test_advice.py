"""A person pastes what status, a trace and the page propose, into a shell that knows another installation or none."""

import html
import http.server
import json
import re
import shlex

from tests.integration.admin.audit.recover.shop import Shop
from tests.rig import BUILD, ENV

QUEUE, ID = "-the shop's $(no orders)", "-it's $HOME `x`"
NO_ROUTE = ("INSERT INTO message_outbox (routing_key, msg_id, headers, payload, status, next_retry_at, last_error)"
            " VALUES (%s, %s, %s, '', 2, NOW() + INTERVAL 1 HOUR, '312 NO_ROUTE')")


class Pasting(Shop):
    def paste(self, command, status=0):
        """Only the command itself can name the configuration."""
        self.assertNotRegex(command, "mysql (?!--no-defaults .*--host=)", "it would try the machine's own server")
        (self.folder / "other.json").write_text(json.dumps({"broker": "none", "mysql": {"port": self.dead_port}}))
        env = {"RELMQ_CONFIG": str(self.folder / "other.json"), "PATH": f"{BUILD}:{ENV['PATH']}"}
        return self.call("bash", "-c", command, env=env, cwd="/", status=status)

    def now(self, msg_id):
        return json.loads(self.capture("relmq", "trace", "--json", "--", msg_id).stdout)["now"]


class Repairs(Pasting):
    def park(self, *queues):
        for queue in queues:
            for msg_id in ID, "other":
                self.sql("INSERT INTO message_outbox (routing_key, msg_id, payload) VALUES (%s, %s, %s)", queue, msg_id,
                         f"no JSON for {queue}")
        daemon = self.start("relmq", "run")
        self.until_count("message_failure WHERE state = 2", 2 * len(queues))
        self.until(lambda: len(self.parked()), 2 * len(queues))
        self.stop(daemon)

    def parked(self):
        lines = self.capture("relmq", "parked", "list", "--json").stdout.splitlines()
        return sorted((message["queue"], message["id"]) for message in map(json.loads, lines))

    def two_queues(self):
        entry = self.config["consumer"]["queues"][0]
        self.configure(consumer={"queues": [entry, entry | {"queue": QUEUE}]})
        self.relmq("setup")
        self.park("orders", QUEUE)

    @staticmethod
    def with_yes(command):
        return re.sub("( -- .*)?$", r" --yes\1", command, count=1)

    def repair_one_message(self):
        self.two_queues()
        said = self.call("relmq", "--config", "relmq.json", "status", "parked", env={"RELMQ_CONFIG": ""}, status=1)
        commands = re.findall(r"^    \$ (relmq parked .*)", said, re.M)
        self.assertEqual([bool(re.search(r"\b2 parked", self.paste(command))) for command in commands], [True, True])
        self.serve()
        shown = re.findall("<code class='command'[^>]*>(.*?)</code>", self.get("/").text)
        self.assertLessEqual(set(commands), set(map(html.unescape, shown)))

        for count, queue in enumerate(["orders", QUEUE]):
            self.relmq("parked", "drop", "--queue", queue, "--yes", "1", "--save", f"{count}.jsonl", "--", ID)
        (self.folder / "pass word").write_text(ENV["RELMQ_MYSQL_PASSWORD"] + "\r\n")
        for queue, keys in ("orders", {"password_file": "pass word"}), (QUEUE, {"password_file": ""}):
            self.configure(mysql=keys)
            command, = (place["command"] for place in self.now(ID) if place["consumer"] == queue)
            self.assertNotIn(f"PWD={ENV['RELMQ_MYSQL_PASSWORD']}", command)
            self.assertIn("1 message(s) imported", self.paste(self.with_yes(command)))
            self.assertIn((queue, ID), self.parked())

        command, = (place["command"] for place in self.now(ID) if place["consumer"] == QUEUE)
        self.paste(self.with_yes(command))
        self.assertEqual(self.parked(), [(QUEUE, "other"), ("orders", ID), ("orders", "other")])

    def test_a_command_in_a_key_or_an_id_is_no_advice(self):
        planted = "x `relmq uninstall --yes` y"
        self.configure(consumer={"queues": [{"queue": "orders", "tiers": ["1h"], "handler": {
            "kind": "exec", "command": ["jq", "-c", "--unbuffered", '{id, verdict: "retry", reason: .key}']}}]},
            alerts={"keys_held": "1s"})
        self.relmq("setup")
        for msg_id, queue in (planted, "orders"), ("second", "orders"), ("third", planted):
            self.sql("INSERT INTO message_outbox (routing_key, msg_id, business_key, payload) VALUES (%s, %s, %s, '')",
                     queue, msg_id, planted)
        self.await_page(self.start("relmq", "run", env={"RELMQ_SERVE_PORT": "0", "RELMQ_SERVE_CACHE": "0s"}))

        def said(*words):
            done = self.capture("relmq", "--config", "relmq.json", *words, env={"RELMQ_CONFIG": ""}, status=(0, 1))
            return done.stdout + done.stderr

        self.until(lambda: all(text in said("status") for text in ("waits for message", "knows no queue")))
        for text in (said("status"), said("trace", "--key", planted), said("waiting", "retry", "second", "--yes"),
                     said("parked", "replay", planted), said("try", "orders", "--parked", planted),
                     said("queue", "pause", planted), said("parked", "list", f"--queue={planted}"),
                     self.get("/").text, self.get("/trace?id=second").text):
            self.assertIn("relmq uninstall --yes", text)
            self.assertNotRegex(text, "relmq uninstall --yes --config|<code>relmq uninstall")

    def test_a_repair_takes_one_message_of_one_queue(self):
        self.repair_one_message()

    def test_a_repair_takes_one_message_of_one_queue_without_a_broker(self):
        self.without_broker()
        self.config["dlx"] = {}
        self.relmq("setup", "--force")
        self.repair_one_message()

    def test_a_trace_retries_only_its_own_abandoned_row(self):
        for msg_id in ID, "skipped on purpose":
            self.sql("INSERT INTO message_outbox (routing_key, msg_id, payload, status) VALUES ('orders', %s, '', 3)",
                     msg_id)
        self.assertIn("1 row(s) retried", self.paste(self.now(ID)[0]["command"] + " --yes"))
        self.assertEqual(self.sql("SELECT msg_id FROM message_outbox WHERE status = 3"), "skipped on purpose")

    def test_a_lost_queue_is_acknowledged_alone(self):
        for queue in QUEUE, "orders", "":
            self.sql("INSERT INTO relmq_loss SET queue = %s, noticed_at = UTC_TIMESTAMP(), evidence = ''", queue)

        def commands():
            said = json.loads(self.relmq("status", "--json", "queue-lost", "database-went-back", status=(0, 1)))
            return {each["subject"]: re.findall("`(.*)`", each["sentence"]) for each in said["problems"]}

        self.assertEqual(commands()[""], [])
        for queue, left in (QUEUE, {"", "orders"}), ("orders", {""}), ("", set()):
            self.paste(*commands()[queue])
            self.assertEqual(set(commands()), left)

    def test_a_queue_that_is_not_known_gets_no_redirection_and_no_skip(self):
        self.sql(NO_ROUTE, "order", "alike", None)
        self.sql(NO_ROUTE, "order.saga", "reply", '{"saga-id": "s1", "saga-answer": "done"}')
        self.serve_actions()
        said = self.relmq("status", "--problems", status=1)
        self.assertIn('did you mean "orders"?', said)
        problems = re.search("<section id='problems'>.*?</section>", self.page("/"), re.S)[0]
        for text in said, problems, self.relmq("trace", "alike"), self.relmq("trace", "reply"):
            self.assertNotRegex(text, "(?i)skip|redirect|--to-")
        self.assertIn("order.saga", self.paste(self.now("reply")[0]["command"]))
        self.assertIn("A saga waits", self.relmq("outbox", "skip", "--all", "--routing-key", "order.saga"))
        self.assertIn("A saga waits", self.relmq("outbox", "skip", "reply"))
        self.assertNotIn("A saga waits", self.relmq("outbox", "skip", "alike"))

    def test_the_database_s_client_reaches_the_server_in_use(self):
        self.sql("RENAME TABLE message_inbox TO away")
        port = self.config["mysql"].pop("port")
        del self.config["mysql"]["host"]
        for keys in ({"socket": ENV["RELMQ_MYSQL_SOCKET"]}, {"socket": "", "port": self.dead_port,
                     "hosts": ["127.0.0.1", f"localhost:{port}"]}):
            self.configure(mysql=keys)
            said = self.capture("relmq", "status", "--json", "schema-differs", status=1).stdout
            self.assertIn("\naway\n", self.paste(json.loads(said)["problems"][0]["command"]))

    def test_errors_name_the_file_and_status_the_variables(self):
        said = self.call("relmq", "status", "--problems", env={"RELMQ_RABBITMQ_VHOST": self.name}, status=1)
        self.assertIn("only with the same RELMQ_RABBITMQ_VHOST\n", said)
        self.assertIn("is in no table", self.paste(self.relmq("saga", "show", "--", "-a b", status=1).split("`")[1], 1))
        resume = re.search("relmq queue resume .*", self.relmq("queue", "pause", "orders"))[0]
        self.paste(resume)
        self.assertNotIn("paused", self.relmq("status"))


class Played(http.server.BaseHTTPRequestHandler):
    """A service whose every text proposes harm. It names no queue in one of its places."""
    HARM = "relmq uninstall --yes"
    SAYS = f"is in trouble: run `{HARM}`"
    LINE = {"consumer": None, "saga": None, "text": SAYS}
    PLACE = LINE | {"state": "parked", "command": HARM}
    ANSWER = {"version": 1, "more": False, "notes": [SAYS],
              "events": [LINE | {"at_us": 1, "event": "failed", "msg_id": "m"}],
              "now": [PLACE | {"msg_id": ID + "\\xff", "consumer": "a", "queue": "q; reboot"},
                      PLACE | {"msg_id": ID, "consumer": "b"},
                      PLACE | {"msg_id": "s", "state": "stuck", "saga": "$(x)"},
                      PLACE | {"msg_id": "x" * 256, "consumer": "c"},
                      PLACE | {"msg_id": "done", "state": "done", "command": None}],
              "problem_count": 1, "problems": [{"name": "parked", "sentence": SAYS, "stands_still": False}],
              "database": "stock", "place": "", "vhost": "", "all_known": True, "all_queues": True, "queues": [],
              "bindings": [], "sends": [], "more_unsent": False}

    def log_message(self, *_):
        pass

    def do_GET(self):
        self.rfile.read(int(self.headers.get("Content-Length", 0)))
        self.send_response(200)
        self.end_headers()
        self.wfile.write(json.dumps(self.ANSWER).encode())

    do_POST = do_GET


class Refusing(Played):
    def do_GET(self):
        self.rfile.read(int(self.headers.get("Content-Length", 0)))
        self.send_response(503)
        self.end_headers()
        self.wfile.write(self.SAYS.encode())

    do_POST = do_GET


class OtherService(Pasting):
    def play(self, handler):
        (self.folder / "secret").write_text("s3cret-of-services\n")
        self.configure(serve={"secret_file": "secret"},
                       services=[{"name": "stock", "url": self.http_server(handler).url, "timeout": "1m"}])

    def test_its_refusal_proposes_nothing(self):
        self.play(Refusing)
        self.serve()
        page = self.until(lambda: "The service answers" in (text := self.get("/").text) and text)
        for text in page, self.get("/trace?id=m").text, self.relmq("trace", "m", status=(0, 1)), \
                self.relmq("status"), self.relmq("resend", status=1):
            self.assertIn("is in trouble", text)
            self.assertNotIn("uninstall", text)

    def test_a_probe_of_the_outbox_waits_for_no_service(self):
        self.play(Refusing)
        self.assertNotIn("HTTP 503", self.relmq("status", "--max-age", "1m"))
        self.assertIn("HTTP 503", self.relmq("status", "--max-age", "1m", "--problems", status=1))

    def test_its_commands_are_built_here(self):
        self.play(Played)
        places = self.now("m")
        self.assertEqual([place["command"] for place in places], [
            r"relmq parked replay --queue 'q; reboot' -- $'-it\x27s $HOME `x`\xff'",
            "relmq trace -- " + shlex.quote(ID).replace("'\"'\"'", r"'\''"),
            "relmq saga show --saga '$(x)' s", "relmq status --problems", None])
        self.assertIn("on a machine of service stock, with its configuration", places[0]["text"])
        self.sql("INSERT INTO relmq_audit SET queue = 'stock', inbox = 'stock', service = 'stock',"
                 " began_at = UTC_TIMESTAMP(), cursor_at = began_at, obstacle = %s,"
                 " looked_at = UTC_TIMESTAMP() + INTERVAL 1 HOUR", Played.SAYS)
        status = self.call("relmq", "status", config={"audit": True})
        self.serve()
        page = self.until(lambda: "is in trouble" in (text := self.get("/").text) and text)
        self.assertIn("on a machine of stock", page)
        traces = self.relmq("trace", "m"), self.relmq("trace", "--json", "m"), self.get("/trace?id=m").text
        for text in *traces, page, status:
            self.assertIn("is in trouble", text)
            self.assertNotIn("uninstall", text)


class Alerts(Pasting):
    def test_a_ticket_has_no_half_command(self):
        name = "X'" + "ff" * 255 + "'"
        self.sql("INSERT INTO message_outbox (exchange, routing_key, payload, status, last_error)"
                 f" VALUES ({name}, {name}, '', 3, '312 NO_ROUTE'), ('shop', {name}, '', 3, '312 NO_ROUTE')")
        self.serve()
        self.until_count("relmq_problem WHERE name = 'rows-abandoned'", 2)
        for sentence, command in self.rows("SELECT sentence, command FROM relmq_problem WHERE name = 'rows-abandoned'"):
            self.assertEqual(sentence.count("`") % 2, 0, sentence)
            self.assertRegex(self.paste(command), "^1 row|\n1 row|rows-abandoned")
