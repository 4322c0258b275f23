"""`consumers` and `partitions` as the tools see them: setup, declare, parking, trace, status, page and metrics."""

import json

from tests.rig import ALL_RIGHTS, ENV, forget_homes, manage, quick

from .fresh import Fresh


class Shared(Fresh):
    one_database = True

    def setUp(self):
        super().setUp()
        self.relmq("migrate")
        self.work = f"relmq.work.{self.queue}"
        self.sql(f"CREATE TABLE {self.queue} (n INT PRIMARY KEY); CREATE TABLE {self.queue}_pace SELECT 0.00 AS s")
        self.entry = {"queue": self.queue, "partitions": 3, "handler": {"kind": "sql", "statements": [
            f"DO SLEEP((SELECT s FROM {self.queue}_pace))", f"INSERT INTO {self.queue} VALUES (:payload.n)"]}}
        self.config["consumer"] = {"report_interval": "100ms", "queues": [self.entry]}

    def dlx(self, *arguments, status=0):
        ended = self.capture("relmq", "parked", *arguments, status=status)
        return ended.stdout + ended.stderr

    def daemon(self, *command):
        """The program has read its configuration when this returns."""
        process = self.start(*command)
        self.until(process.log)
        return process

    def send(self, numbers, key="CONCAT('k', n)"):
        rows = " UNION ALL ".join(f"SELECT {n} AS n" for n in numbers)
        self.sql("INSERT INTO message_outbox (routing_key, business_key, payload)"
                 f" SELECT '{self.queue}', {key}, JSON_OBJECT('n', n) FROM ({rows}) AS numbers")
        relay = self.daemon("relmq-publisher")
        self.until(lambda: self.sql("SELECT COUNT(*) FROM message_outbox"), "0")
        self.stop(relay)

    def publish(self, queue, **properties):
        manage("POST", f"exchanges/{self.vhost}/amq.default/publish", {
            "routing_key": queue, "payload": '{"n": 0}', "payload_encoding": "string", "properties": properties})

    def pace(self, seconds):
        self.sql(f"UPDATE {self.queue}_pace SET s = {seconds}")

    def done(self):
        return self.number(f"SELECT COUNT(*) FROM {self.queue}")

    def status(self):
        return json.loads(self.relmq("status", "--json"))

    def seen(self):
        return self.status()["queues"][0]

    def until_layout(self, count):
        self.until(lambda: [self.seen().get("partitions", {}).get(n) for n in ("count", "wanted")], [count, count])

    def problem(self, name):
        return "".join(found["sentence"] for found in self.status()["problems"] if found["name"] == name)

    def until_problem(self, name, text):
        self.until(lambda: text if text in (said := self.problem(name)) else said, text)

    def until_no_problem(self, name):
        self.until(lambda: f'"name":"{name}"' in self.relmq("status", "--json"), False)


class Declared(Shared):
    @quick
    def test_setup_makes_partitions_and_keeps_them_covered(self):
        self.entry["partitions"] = 1
        self.setup()
        narrow = self.listed("policies")[self.work]
        self.entry["partitions"] = 3
        names = [f"{self.queue}.p{n}" for n in range(3)]
        printed = json.loads(self.setup("--print", "definitions"))["queues"]
        plan = self.setup("--dry-run")
        self.assertEqual(len(self.listed("queues")), 2)
        self.assertEqual(self.setup().splitlines()[:-1], plan.replace("would change: ", "").splitlines())
        queues = self.listed("queues")
        self.assertEqual({q["name"]: q["arguments"] for q in printed}, {n: q["arguments"] for n, q in queues.items()})
        self.assertEqual([queues[name]["policy"] for name in names], [self.work] * 3)
        self.assertEqual(queues[names[2]]["arguments"], queues[self.queue]["arguments"] | {
            "x-delivery-limit": narrow["definition"]["delivery-limit"], "x-max-length": 10000})
        self.call("relmq-test-declare")  # the library agrees with these queues

        self.put("policies", self.work, narrow)  # as the apply.sh of a release does
        self.assertIn(f"queue {names[0]} lacks the policy {self.work}", self.problem("policy-missing"))
        self.entry["partitions"] = 1
        self.assertIn("verified, with its parking queue and partitions", self.setup())
        self.assertEqual(self.listed("queues")[names[2]]["policy"], self.work)
        self.policy(101, {"max-length": 5}, pattern=f"^{self.queue}.p1")
        self.refused(f"queue {names[1]}: your policy")

    def test_a_queue_that_is_named_like_a_partition_is_left_alone(self):
        self.entry["partitions"] = 1
        self.config["dlx"]["queues"].append({"queue": f"{self.queue}.p1", "tiers": ["1s"]})
        self.setup()
        self.assertEqual(self.listed("queues")[f"{self.queue}.p1"]["policy"], f"{self.work}.p1")
        self.assertNotIn("partitions", self.seen())
        self.declare(f"{self.queue}.p7")
        before = self.listed("policies"), set(self.listed("queues"))
        self.entry["partitions"] = 3
        self.refused("is named like one of them", status=2)
        self.config["dlx"]["queues"].pop()
        self.assertIn(f"queue {self.queue}.p1 is no partition", self.call("relmq-test-declare", status=1))
        self.refused("is no partition, but is named like one: rename it")
        manage("DELETE", f"queues/{self.vhost}/{self.queue}.p1")
        self.refused(f"queue {self.queue}.p7 is no partition")
        self.assertEqual((self.listed("policies"), set(self.listed("queues")) | {f"{self.queue}.p1"}), before)

    def test_the_longest_name_has_room_for_partitions(self):
        self.entry["queue"] = self.config["dlx"]["queues"][0]["queue"] = self.queue.ljust(200, "x")
        self.assertIn("verified", self.setup())
        self.entry["queue"] += "x"
        self.refused("consumer.queues[0].queue", "200", status=2)

    def test_the_named_rights_cover_partitions(self):
        user = self.config["rabbitmq"]["user"] = self.queue
        manage("PUT", f"users/{user}", {"password": ENV["RELMQ_AMQP_PASSWORD"], "tags": "policymaker"})
        self.addCleanup(manage, "DELETE", f"users/{user}")
        released = f"^{self.queue}(.parked)?$"
        manage("PUT", f"permissions/{self.vhost}/{user}", ALL_RIGHTS | {"configure": released})
        self.refused(f"{self.queue}.p0: 403 ACCESS_REFUSED")
        manage("PUT", f"permissions/{self.vhost}/{user}", self.planned_rights())
        self.assertIn("verified", self.setup())

    def test_all_consumers_work(self):
        self.entry |= {"partitions": 1, "consumers": "all"}
        self.config["consumer"] |= {"prefetch": 2}
        self.assertIn("verified", self.setup())
        consumers = [self.daemon("relmq-consumer") for _ in range(2)]
        self.until(lambda: self.relmq("status", "--all").count("2 consuming"), 1)
        self.send(range(40), key="'one'")
        self.until(lambda: [p["report"]["total"]["done"] > 0 for p in self.status()["consumers"]], [True, True])
        self.until(self.done, 40)
        self.assertNotIn("warn", consumers[0].log().lower())
        self.entry["consumers"] = "one"
        self.assertIn("rabbit-policies/migrate-to-quorum.sh --consumers one",
                      self.call("relmq-test-declare", status=1))

    def test_all_on_a_queue_that_exists_names_the_ways_there(self):
        self.entry["partitions"] = 1
        self.setup()
        self.entry["consumers"] = "all"
        self.refused('set "partitions" in place of "consumers": "all", or replace the queue with '
                     "rabbit-policies/migrate-to-quorum.sh --consumers all\n")
        consumer = self.daemon("relmq-consumer")
        self.send([1])
        self.until(self.done, 1)
        self.assertEqual(consumer.log().count("the others stand by"), 1, consumer.log())


class Running(Shared):
    def web(self):
        self.await_page(self.daemon("relmq", "serve"))
        return [self.get(path).text for path in (f"/queue?name={self.queue}", "/metrics")]

    def test_who_has_which_partition_and_how_much_waits(self):
        self.setup()
        consumers = [self.daemon("relmq-consumer") for _ in range(2)]
        self.until_layout(3)
        self.send(range(30))
        self.until(self.done, 30)
        self.until(lambda: self.seen()["partitions"]["router"] is not None)
        pids = {consumer.pid for consumer in consumers}
        self.until(lambda: all((p["consumer"] or {}).get("pid") in pids for p in self.seen()["partitions"]["queues"]))
        self.assertRegex(self.relmq("status", "--all"),
                         rf"{self.queue} +0 ready, 2 consumers, 3 partitions, routed by process "
                         rf"\d+ on .*(\n  {self.queue}\.p\d +0 ready, process \d+ on .*){{3}}\n  {self.queue}\.parked")
        self.assertRegex(self.web()[0], r"<b>p2</b> 0 ready<small> · process \d+ on ")

        self.stop(*consumers)
        for tail in "", ".p0", ".p2", ".p2":
            self.publish(self.queue + tail)
        del self.config["consumer"]  # the layout decides
        self.assertRegex(self.relmq("trace", "none", status=1), rf"{self.queue}\.p2 reports 2 ready")
        seen = self.seen()
        self.assertEqual((seen["ready"], seen["partitions"]["unrouted"]), (4, 1))
        self.assertEqual([p["ready"] for p in seen["partitions"]["queues"]], [1, 0, 2])
        self.assertIn("4 messages are ready", self.problem("no-consumer"))
        self.assertEqual(self.problem("partition-no-consumer"), "")
        page, metrics = self.web()
        self.assertIn("<b>p2</b> 2 ready<small> · <span class='tone stop'>no consumer", page)
        for line in (f'queue_ready_messages{{queue="{self.queue}"}} 4', f'queue_partitions{{queue="{self.queue}"}} 3',
                     f'partition_ready_messages{{queue="{self.queue}",partition="2"}} 2'):
            self.assertIn(f"\nrelmq_{line}\n", metrics)
        manage("DELETE", f"queues/{self.vhost}/{self.queue}.p1")
        self.assertIn(f"no queue {self.queue}.p1", self.problem("queue-missing"))

    def test_a_dead_letter_of_a_partition_is_replayed_to_the_work_queue(self):
        self.call("relmq-test-declare")  # no policy
        self.publish(f"{self.queue}.p1", message_id="late", expiration="0", delivery_mode=2)
        self.until(lambda: "late" in self.dlx("list"))  # it is parked
        self.assertEqual(json.loads(self.dlx("list", "--json").splitlines()[0])["queue"], self.queue)
        self.dlx("replay", "--yes")
        self.assertRegex(self.relmq("trace", "none", status=1), rf"queue {self.queue} reports 1 ready")

    def test_a_routed_message_that_the_broker_parks_keeps_its_origin(self):
        self.call("relmq-test-declare")
        self.policy(0, {"delivery-limit": 1}, pattern=f"^{self.queue}.p[0-9]")
        self.pace(9)
        consumer = self.daemon("relmq-consumer")
        self.until_layout(3)
        self.send([1])
        for _ in range(2):
            self.until(lambda: [p["report"]["longest_id"] != "" for p in self.status()["consumers"]
                                if p["report"]["pid"] == consumer.pid], [True])
            consumer.kill()
            consumer = self.daemon("relmq-consumer")
        self.until(lambda: "delivery_limit" in self.dlx("list"))  # it is parked
        parked = json.loads(self.dlx("list", "--json").splitlines()[0])
        self.assertEqual([parked[name] for name in ("queue", "exchange", "routing_key")], [self.queue, "", self.queue])
        self.pace(0)
        self.dlx("replay", "--yes")
        self.until(self.done, 1)

    def test_a_partition_without_a_consumer(self):
        self.setup()
        first = self.daemon("relmq-consumer")
        self.until_layout(3)
        self.until_no_problem("partition-no-consumer")
        self.stop(first)
        self.addCleanup(manage, "PUT", f"permissions/{self.vhost}/{self.user}", ALL_RIGHTS)
        manage("PUT", f"permissions/{self.vhost}/{self.user}", ALL_RIGHTS | {"read": f"^{self.queue}(?!.p1)"})
        self.daemon("relmq-consumer")
        self.until_problem("partition-no-consumer", f"1 of 3, such as {self.queue}.p1 with 0 ready")
        manage("PUT", f"permissions/{self.vhost}/{self.user}", ALL_RIGHTS)
        self.until_no_problem("partition-no-consumer")

    def test_a_full_partition(self):
        self.call("relmq-test-declare")
        self.policy(0, {"max-length": 3}, pattern=f"^{self.queue}.p[0-9]")
        self.config["consumer"] |= {"prefetch": 2, "batch_max": 1}
        self.pace(1)
        self.daemon("relmq-consumer")
        self.until_layout(3)
        self.send(range(45), key="'one'")
        self.until_problem("partition-full", "look for a busy key")
        self.pace(0)
        self.until(self.done, 45)
        self.until_no_problem("partition-full")

    def test_consumers_that_disagree_and_a_resize_that_waits(self):
        self.setup()
        self.config["consumer"] |= {"prefetch": 2, "batch_max": 1}
        self.config["alerts"] = {"message_stuck": "1s"}
        old = self.daemon("relmq-consumer")
        self.until_layout(3)
        self.pace(0.2)
        self.send(range(200), key="'one'")
        self.until(lambda: self.seen()["partitions"]["unrouted"], 0)
        self.entry["partitions"] = 1
        new = self.daemon("relmq-consumer")
        self.until_problem("partitions-differ", f"process {new.pid} on ")
        self.assertRegex(self.problem("partitions-differ"), rf"process {old.pid} on .* wants 3, and .* wants 1; ")
        self.stop(old)
        self.until_problem("resize-stuck", "from 3 to 1; new messages wait until the partitions are empty")
        self.until_no_problem("partitions-differ")
        self.assertIn("resizing from 3 to 1 partitions", self.relmq("status"))
        self.pace(0)
        self.until_layout(1)
        self.until_no_problem("resize-stuck")
        self.assertNotIn(f"{self.queue}.p0", self.relmq("status", "--all"))

    def test_a_consumer_that_writes_no_report(self):
        self.setup()
        self.daemon("relmq-consumer")
        self.until_layout(3)
        self.config["mysql"]["database"] = self.new_database()
        self.relmq("migrate")
        self.entry |= {"partitions": 1, "handler": {"kind": "sql", "statements": ["DO 1"]}}
        forget_homes(self.config["rabbitmq"]["vhost"])  # as if the first consumer were of 0.4.0
        unseen = self.daemon("relmq-consumer")
        self.until_logged(unseen, "consuming")
        self.config["mysql"]["database"], self.entry["partitions"] = self.schema, 3
        self.until_problem("partitions-differ", "the broker counts 2 consumer(s), and only 1 report")
        self.stop(unseen)
        self.until_no_problem("partitions-differ")

    def test_partitions_on_a_queue_without_order_do_not_begin(self):
        self.entry |= {"partitions": 1, "consumers": "all"}
        self.setup()
        self.entry |= {"partitions": 3, "consumers": "one"}
        self.daemon("relmq-consumer")
        self.until_problem("resize-stuck", "rabbit-policies/migrate-to-quorum.sh --consumers one")
