"""The broker's part of relmq setup, with an account that is no administrator. test_scripts.py compares it with the
scripts."""

import http.server
import json
import signal

from tests.rig import ENV, manage, quick

from .fresh import Fresh


class Broker(Fresh):
    one_database = True

    def setUp(self):
        super().setUp()
        self.relmq("migrate")
        self.work = f"relmq.work.{self.queue}"
        self.unchanged = f"schema: already at 7\nqueue {self.queue}: verified, with its parking queue\n"

    def state(self):
        return self.listed("policies"), set(self.listed("queues"))

    def edit(self, **keys):
        policy = self.listed("policies")[self.work]
        policy["definition"] |= {key.replace("_", "-"): value for key, value in keys.items()}
        self.put("policies", self.work, policy)

    def test_it_says_what_it_changes(self):
        plan = self.setup("--dry-run")
        self.assertEqual(self.state(), ({}, set()))
        *changes, last = self.setup().splitlines()
        self.assertEqual(changes, plan.replace("would change: ", "").splitlines())
        self.assertEqual((len(changes), self.stderr), (5, ""))
        self.assertEqual({name: queue["policy"] for name, queue in self.listed("queues").items()}, {
            self.queue: self.work, f"{self.queue}.parked": f"relmq.parked.{self.queue}"})
        self.assertEqual(self.setup(), self.unchanged)
        self.assertIn(f"policy {self.work}: queue-leader-locator not set -> \"balanced\"",
                      self.refused("it has 1 of 3 members", arguments=["--nodes", "3"]))
        self.assertEqual(self.setup(), self.unchanged)  # this account cannot count the nodes

    def test_a_killed_run_is_finished_by_the_next(self):
        for point in "setup.policy_set=kill@1", "setup.policy_set=kill@2", "setup.queue_declared=kill":
            self.setup(RELMQ_FAIL=point, status=-signal.SIGKILL)
        self.assertEqual(self.setup().splitlines()[1:-1], [f"queue {self.queue}: created"])

    def test_the_named_rights_are_enough(self):
        user = self.config["rabbitmq"]["user"] = self.queue
        account = {"password": ENV["RELMQ_AMQP_PASSWORD"], "tags": "monitoring"}
        manage("PUT", f"users/{user}", account)
        self.addCleanup(manage, "DELETE", f"users/{user}")
        self.refused("`relmq setup --print broker")
        rights = self.planned_rights()
        manage("PUT", f"permissions/{self.vhost}/{user}", rights)
        self.refused(f"rabbitmqctl set_user_tags {user} monitoring policymaker\n")
        self.assertEqual(self.state(), ({}, set()))
        manage("PUT", f"users/{user}", account | {"tags": "monitoring,policymaker"})
        manage("PUT", f"permissions/{self.vhost}/{user}", rights | {"configure": "^$"})
        self.refused("`relmq setup --print broker")
        manage("PUT", f"permissions/{self.vhost}/{user}", rights)
        self.assertIn("verified", self.setup())
        self.setup(RELMQ_RABBITMQ_PASSWORD="mistyped", status=1)
        self.assertNotRegex(self.stderr, "rabbitmqctl|mistyped")

    def test_a_queue_on_a_later_page_keeps_its_policy(self):
        for number in range(3):
            self.declare(f"aa{number}{self.queue}")
        self.queue = self.config["dlx"]["queues"][0]["queue"] = "订单" + self.queue
        self.declare(self.queue, queue_type="quorum", single_active_consumer=True)
        self.policy(0, {"max-length": 5})
        before, pages = self.state(), {"RELMQ_FAIL": "management.page_size=2"}
        self.setup(status=1, **pages)
        self.assertIn("hides your policy", self.stderr)
        self.assertEqual(self.state(), before)
        self.assertIn("verified", self.setup("--force", **pages))

    def test_a_list_without_an_existing_queue_changes_nothing(self):
        class Empty(http.server.BaseHTTPRequestHandler):
            def do_GET(self):
                self.wfile.write(b"HTTP/1.0 200 OK\r\n\r\n[]")

        self.declare(self.queue, queue_type="quorum", single_active_consumer=True)
        self.config["rabbitmq"]["management_url"] = self.http_server(Empty).url
        self.refused("the broker was not changed", "does not list it")

    @quick
    def test_a_limit_is_not_taken_for_other_arguments_or_rights(self):
        for limit in "max-queues", "max-connections":
            self.put("vhost-limits", limit, {"value": 0})
            self.addCleanup(manage, "DELETE", f"vhost-limits/{self.vhost}/{limit}")
            self.refused("is reached", "list_vhost_limits")
            said = self.stderr + self.capture("relmq-test-declare", status=1).stderr
            self.assertNotRegex(said, "other arguments|delete|--print broker")

    def test_an_address_with_api_and_passwords_with_line_ends(self):
        self.config["rabbitmq"]["management_url"] += "/api/"
        self.assertIn("verified", self.setup(RELMQ_RABBITMQ_PASSWORD=ENV["RELMQ_AMQP_PASSWORD"] + "\r",
                                             RELMQ_MYSQL_PASSWORD=ENV["RELMQ_MYSQL_PASSWORD"] + " \n"))

    def test_a_missing_virtual_host_is_to_be_added(self):
        self.config["rabbitmq"]["vhost"] = self.queue
        self.refused("rabbitmq.vhost must exist", "`relmq setup --print broker")

    def test_without_the_api_it_names_the_script(self):
        del self.config["rabbitmq"]["management_url"]
        self.assertNotIn("verified", self.refused(f"apply.sh --config {self.file}\n", status=0))
        self.assertEqual((len(self.listed("queues")), self.listed("policies")), (2, {}))

    def test_a_missing_foreign_queue_is_not_called_verified(self):
        self.config["dlx"]["queues"][0]["work_queue"] = "foreign"
        said = self.setup()
        self.assertIn(f"queue {self.queue}: missing", said)
        self.assertNotIn("verified", said)
        self.declare(self.queue, queue_type="quorum", single_active_consumer=True)
        self.assertEqual(self.setup(), self.unchanged)

    def test_a_policy_in_force_is_hidden_only_on_request(self):
        self.policy(5, {"max-length": 7, "overflow": "reject-publish"})
        self.refused("hides your", arguments=["--dry-run"], status=0)
        self.declare(self.queue, queue_type="quorum", single_active_consumer=True)
        before = self.state()
        self.refused(f"{self.work} hides your policy mine-{self.queue}, and with it max-length\n", "--force")
        self.assertEqual(self.state(), before)
        self.assertIn("verified", self.setup("--force"))
        self.assertEqual(self.listed("policies")[f"mine-{self.queue}"], before[0][f"mine-{self.queue}"])

    def test_keys_of_the_user_stay_and_values_go_only_on_request(self):
        self.setup()
        self.edit(max_length=9)
        self.assertEqual(self.setup(), self.unchanged)
        self.edit(delivery_limit=3, expires=3600000)
        before = self.state()
        self.refused("would lose values of yours: delivery-limit 3 -> 50\n")
        self.assertEqual(self.state(), before)
        self.assertIn("delivery-limit 3 -> 50", self.refused("expires is 3600000", arguments=["--force"]))
        self.assertEqual(self.listed("policies")[self.work]["definition"]["max-length"], 9)

    def test_a_policy_that_wins_is_named(self):
        self.policy(101, {"max-length": 7})
        self.refused(f"mine-{self.queue} (priority 101) hides {self.work}", arguments=["--dry-run"])
        self.policy(101, {"max-length": 7}, pattern=f"^(?!amq){self.queue}\\.parke\\w")
        self.refused("not known whether", arguments=["--dry-run"], status=0)
        self.assertNotIn("verified", self.refused(f"(priority 101) hides relmq.parked.{self.queue}"))
        self.assertEqual(self.stderr.count("\n"), 1)
        self.policy(100, {"max-length": 7})
        self.refused("(priority 100) may at any time hide")
        self.policy(99, {"max-length": 7})
        self.assertEqual(self.setup(), self.unchanged)

    def test_operator_policies_count_also_for_a_foreign_queue(self):
        self.config["dlx"]["queues"][0]["work_queue"] = "foreign"
        self.declare(self.queue, queue_type="quorum")
        self.policy(0, {"delivery-limit": 2, "message-ttl": 500}, "operator-policies")
        self.refused(f"{self.queue}: delivery-limit is 2 and must be 50", "change the operator policy",
                     f"{self.queue}.parked: message-ttl is 500")

    def policy_problem(self):
        problems = json.loads(self.relmq("status", "--problems", "--json", status=1))["problems"]
        return "".join(f"{p['sentence']}; {p['command']}" for p in problems if p["name"] == "policy-missing")

    def test_status_compares_the_settings_in_force_with_the_tag_monitoring(self):
        self.setup()
        manage("PUT", f"users/{self.user}", {"password": ENV["RELMQ_AMQP_PASSWORD"], "tags": "monitoring"})
        self.addCleanup(manage, "PUT", f"users/{self.user}",
                        {"password": ENV["RELMQ_AMQP_PASSWORD"], "tags": "policymaker"})
        self.assertEqual(self.policy_problem(), "")
        self.policy(0, {"message-ttl": 500}, "operator-policies", pattern=f"^{self.queue}.parked")
        self.assertRegex(self.policy_problem(), r"\.parked on .* message-ttl is 500 .* the operator policy")
        self.edit(overflow="drop-head")
        self.assertRegex(self.policy_problem(),
                         r'overflow is "drop-head" and must be "reject-publish".*; relmq setup --config \S+$')

    def test_the_broker_says_which_operator_policy_applies(self):
        self.setup()
        self.policy(0, {"message-ttl": 500}, "operator-policies", pattern=f"^(?!amq){self.queue}.parked")
        self.until(lambda: "message-ttl is 500" in self.policy_problem())
        if manage("GET", "overview")["rabbitmq_version"] >= "4.2":
            self.refused(f"{self.queue}.parked: message-ttl is 500")
        else:  # in 3.10 and 4.0, the list of queues has no operator policy
            self.setup()
            self.assertIn("not known whether the pattern of policy", self.stderr)

    def test_status_asks_for_setup_after_an_upgrade_of_the_broker(self):
        """RabbitMQ 3 needs the same policies as before, and RabbitMQ 4 needs others."""
        old = json.loads(self.setup("--print", "definitions", "--rabbitmq", "3.10"))
        for resource in "policies", "queues":
            for entry in old[resource]:
                self.put(resource, entry["name"], entry)
        if manage("GET", "overview")["rabbitmq_version"] >= "4":
            self.assertRegex(self.policy_problem(),
                             r"parked on RabbitMQ 4.* delivery-limit is not set.*; relmq setup --config \S+$")
            self.setup()
        self.assertEqual(self.policy_problem(), "")
        manage("POST", f"exchanges/{self.vhost}/amq.default/publish", {
            "routing_key": f"{self.queue}.parked", "payload": "{}", "payload_encoding": "string", "properties": {}})
        for _ in range(25):
            self.until(lambda: manage("POST", f"queues/{self.vhost}/{self.queue}.parked/get",
                                      {"count": 1, "ackmode": "ack_requeue_true", "encoding": "auto"}))

    def test_the_oldest_node_decides_during_a_rolling_upgrade(self):
        """RabbitMQ 3 takes a delivery limit of -1 for 0, and deletes a parked message that is read."""
        class Proxy(http.server.BaseHTTPRequestHandler):
            def do_GET(self):
                body = self.rfile.read(int(self.headers["Content-Length"] or 0))
                answer = manage(self.command, self.path.removeprefix("/api/"), json.loads(body or "null"))
                if self.path.startswith("/api/nodes") and "applications" in self.path:
                    answer += [{"name": "down"},
                               {"name": "old", "applications": [{"name": "rabbit", "version": "3.13.7"}]}]
                self.wfile.write(b"HTTP/1.0 200 OK\r\n\r\n" + json.dumps(answer or []).encode())
            do_PUT = do_GET

        self.config["rabbitmq"]["management_url"] = self.http_server(Proxy).url
        self.setup("--nodes", "1")
        parked = self.listed("queues")[f"{self.queue}.parked"], self.listed("policies")[f"relmq.parked.{self.queue}"]
        self.assertNotIn("delivery-limit", json.dumps(parked))
        self.assertEqual("still runs RabbitMQ 3.13" in self.stderr, manage("GET", "overview")["rabbitmq_version"] > "4")

    def test_a_queue_of_another_shape_stops_it(self):
        self.declare(self.queue, queue_type="classic")
        self.refused("exists with other arguments")
        self.assertEqual(self.state(), ({}, {self.queue}))
        self.config["dlx"]["queues"][0]["work_queue"] = "foreign"
        self.assertIn("as a classic queue", self.setup())

    def test_an_address_that_is_not_the_api(self):
        api = self.api

        class Answer(http.server.BaseHTTPRequestHandler):
            def do_GET(self):
                self.send_response(status)
                self.send_header("Location", api)
                self.end_headers()
                self.wfile.write(body)

            def log_message(self, *_):
                pass

        self.config["rabbitmq"]["management_url"] = self.http_server(Answer).url
        for status, body, text in [(200, b"<html>", "does not answer like"), (200, b"{}", "does not answer like"),
                                   (200, b"[1, {}]", "does not answer like"), (302, b"", "HTTP 302"),
                                   (200, b"", "management page"), (404, b"", "management page"),
                                   (500, json.dumps({"reason": "a\n\x1b[2J"}).encode(), "HTTP 500")]:
            self.refused(text)
            self.assertRegex(self.stderr, r"\Arelmq: setup: [ -~]*\n\Z")
        self.assertEqual(self.state(), ({}, set()))
