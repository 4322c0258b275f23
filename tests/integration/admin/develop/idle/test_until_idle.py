"""`relmq run --until-idle` ends when nothing is due, and says what is left."""

import http.server

from tests.rig import KILLED, quick

from .suite import EFFECT, NEXT, Suite, queue

SLOW = "DO SLEEP(0.4)"  # a message that only its consumer knows of


class Both:
    @quick
    def test_a_chain_of_messages_ends_and_no_port_is_needed(self):
        self.set_up(queue(EFFECT, NEXT), serve={"port": self.dead_port})
        self.write(5)
        self.assertEqual(self.expect_effects(5, config={"probes": {"port": self.config["mysql"]["port"]}}), "")

    def test_slow_handlers_are_awaited(self):
        self.set_up(queue(SLOW, EFFECT, NEXT))
        self.expect_effects(0)
        self.write(3)
        self.expect_effects(3)

    def test_a_parked_message_counts_until_it_is_dropped(self):
        self.set_up()
        self.write("x")
        self.write(1)
        for _ in range(2):
            self.assertRegex(self.expect_effects(1, status=4), r"\Aparked: message m-x in orders .*payload.n.*\n\Z")
        self.call("relmq", "parked", "drop", "m-x", "--yes", "1")
        self.expect_effects(1)

    def refuse_first(self):
        self.sql("CREATE TRIGGER refuses BEFORE INSERT ON effects FOR EACH ROW"
                 " IF NEW.n = 1 THEN SIGNAL SQLSTATE '45000' SET MESSAGE_TEXT = 'not now'; END IF")
        self.write(1, key="anna")
        self.write(2, key="anna")

    def test_a_retry_holds_its_key(self):
        self.set_up(queue(tiers=["1h"], on_retry="hold_key"))
        self.refuse_first()
        self.assertRegex(self.expect_effects(0, "--due-within=30s", status=5),
                         r"\Afailed: message m-1 in orders is retried in .*not now.*\nwaits: message m-2 .*key\n\Z")

    def test_a_retry_is_passed(self):
        self.set_up(queue(tiers=["1h"], on_retry="pass"))
        self.refuse_first()
        self.assertRegex(self.expect_effects(1, "--due-within=30s", status=5), r"\Afailed: message m-1 .*not now.*\n\Z")

    def test_near_retries_are_awaited_on_request(self):
        self.set_up(queue(tiers=["1s"], on_retry="pass", max_attempts=3))
        self.refuse_first()
        self.assertRegex(self.expect_effects(1, "--due-within=30s", status=4), r"\Aparked: .*not now.*\n\Z")

    def test_scheduled_rows(self):
        self.set_up()
        self.sql("""INSERT INTO message_outbox (msg_id, routing_key, payload, next_retry_at) VALUES
            ('due', 'orders', '{"n": 1}', NOW()), ('soon', 'orders', '{"n": 2}', NOW() + INTERVAL 2 SECOND),
            ('late', 'orders', '{"n": 3}', NOW() + INTERVAL 1 DAY)""")
        self.assertRegex(self.expect_effects(2, "--due-within=5s", status=6), r"\Awaits: message late .*due.*\n\Z")

    def test_rows_without_a_queue(self):
        self.set_up()
        self.write(1, "nowhere", "anna")
        self.write(2, key="anna")
        self.write(3)
        self.assertRegex(self.expect_effects(1, status=5), r"\Afailed: message m-1 .*NO_ROUTE.*\nwaits: message m-2 ")
        for n in range(4, 120):  # enough to pause the destination
            self.write(n, "nowhere")
        self.assertIn("more messages", self.expect_effects(1, status=5))
        self.sql("DELETE FROM message_outbox WHERE id > 3; UPDATE message_outbox SET status = 3 WHERE id = 1")
        self.assertIn("abandoned", self.expect_effects(2, status=4))

    def test_a_paused_queue(self):
        self.set_up()
        self.call("relmq", "queue", "pause", "orders", "--why", "test")
        self.write(1)
        self.assertRegex(self.expect_effects(0, status=6), r"\Awaits: .*the queue is paused\n\Z")

    def test_a_service_that_is_down_and_then_back(self):
        class Service(http.server.BaseHTTPRequestHandler):
            status = 503

            def do_POST(self):
                self.rfile.read(int(self.headers["Content-Length"]))
                self.send_response_only(self.status)
                self.end_headers()

        self.set_up(queue(handler={"kind": "http", "url": self.http_server(Service).url}))
        for n in range(6):
            self.write(n)
        for _ in range(2):
            self.assertRegex(self.expect_effects(0, status=5), "failed: .*outage.*503")
        Service.status = 204
        self.expect_effects(0)
        self.assertEqual(self.number("SELECT COUNT(*) FROM message_inbox WHERE state = 1"), 6)  # effects

    def test_many_messages_for_a_dead_service_do_not_use_up_the_time(self):
        self.set_up(queue(handler={"kind": "http", "url": f"http://127.0.0.1:{self.dead_port}/"}))
        for n in range(40):
            self.write(n)
        self.assertRegex(self.expect_effects(0, status=5), "^failed: .*outage: .")

    def test_a_saga(self):
        steps = [{"name": name, "command": name, "optional": True} for name in ("stock", "mail")]
        self.set_up(queue(name="stock"), queue(name="mail"),
                    sagas=[{"name": "order", "queue": "orders", "within": "1h", "steps": steps}])
        self.write(1)
        self.expect_effects(2)
        self.write(2)
        left = self.expect_effects(3, status=6, config={"consumer": {"queues": [queue(name="stock")]}})
        self.assertRegex(left, r"\Awaits: saga m-2 at order/mail .*\nwaits: .* in mail .*no consumer runs\n\Z")

    def test_a_killed_run_leaves_no_lease_to_wait_for(self):
        self.configure(publisher={"lease": "10m"}, consumer={"lease": "10m", "report_interval": "1m"})
        self.set_up(queue(SLOW, EFFECT))
        self.write(1)
        self.expect_effects(0, fail="consumer.before_commit=kill", status=KILLED)
        self.expect_effects(1)

    def test_the_time_out_and_a_signal(self):
        self.set_up(queue("DO GET_LOCK(DATABASE(), 600)", EFFECT))
        self.session().sql("DO GET_LOCK(DATABASE(), 0)")
        self.write(1)
        self.assertRegex(self.expect_effects(0, "--timeout=3s", status=3), "unfinished: message m-1 .*\n.*time is over")
        run = self.start("relmq", "run", "--until-idle")
        self.until_logged(run, "consuming")
        run.terminate()
        self.ends(run, 3)
        self.assertIn("the run was stopped", run.log())

    def test_beside_another_run(self):
        self.set_up(queue(SLOW, EFFECT, NEXT))
        self.until_logged(self.start("relmq", "run"), "consuming")
        for _ in range(2):
            self.write(3)
            self.expect_effects(3)
            self.empty()  # also the other's report

    def test_an_embedded_queue(self):
        self.configure(consumer={"report_interval": "200ms"})
        self.set_up(queue(handler={"kind": "embedded"}))
        self.write(1)
        self.assertIn("the application's consumer does not run", self.expect_effects(0, status=6))
        self.start("relmq-consumer", config={"consumer": {"queues": [queue(SLOW, EFFECT, NEXT)]}})
        self.until_sql("SELECT COUNT(*) FROM relmq_consumer", 1)
        self.expect_effects(1)
        self.empty()
        self.write(4)
        self.expect_effects(4)


class WithoutBroker(Both, Suite):
    servers = ("mysql",)

    def test_what_keeps_it_from_working(self):
        self.assertIn("need --until-idle", self.call("relmq", "run", "--timeout=1s", status=2))
        self.assertIn("relmq setup", self.call("relmq", "run", "--until-idle", status=1))
        self.set_up()
        self.expect_effects(0, "--timeout=300ms", config={"mysql": {"port": self.dead_port}}, status=1)
        self.write(1)
        self.expect_effects(0, config={"consumer": {"queues": [queue("INSERT INTO")]}}, status=2)

    def test_an_adopted_table(self):
        self.set_up()
        self.sql("CREATE TABLE events (id SERIAL PRIMARY KEY, payload TEXT, sent_at DATETIME)")
        self.call("relmq", "adopt", f"{self.name}.events", "--by", "reading", "--map", "msg_id=id", "--queue", "orders",
                  "--yes")
        self.sql("INSERT INTO events (payload) VALUES (%s)", '{"n": 1}')
        self.expect_effects(1)


class WithBroker(Both, Suite):
    def test_no_look_misses_the_one_message_of_a_long_chain(self):
        self.set_up(queue(EFFECT, NEXT))
        self.write(500)
        self.expect_effects(500)

    def test_partitions(self):
        self.set_up(queue(SLOW, EFFECT, NEXT, partitions=3))
        for _ in range(2):
            self.write(4)
            self.expect_effects(4)
            self.empty()

    def test_a_missing_queue_or_broker(self):
        self.set_up()
        self.expect_effects(0, "--timeout=300ms", config={"rabbitmq": {"port": self.dead_port}}, status=1)
        self.expect_effects(0, config={"consumer": {"queues": [queue(name="new")]}}, status=1)

    def test_a_parked_message_outlasts_the_tables(self):
        self.set_up()
        self.write("x")
        self.expect_effects(0, status=4)
        self.empty()
        self.assertIn("1 message(s) in the parking queue", self.expect_effects(0, status=4))
