"""A service that embeds relmq shares its file with relmq's programs."""

from tests.rig import BUILD, quick

from .service import ServiceCase

SERVICE = BUILD / "examples/embedded/service"
NOTES = {"queue": "notes", "handler": {"kind": "sql", "statements": ["INSERT INTO notes VALUES (:payload)"]}}


class SharedFile(ServiceCase):
    def place_orders(self, count):
        self.sql("INSERT INTO orders VALUES " + ", ".join(["()"] * count) +
                 "; INSERT INTO message_outbox (routing_key, payload) SELECT 'orders', id FROM orders")

    def check_that_only_the_service_consumes(self):
        self.config["consumer"]["queues"].append(NOTES)
        self.sql("CREATE TABLE notes (note TEXT)")
        self.call("relmq", "setup")
        self.place_orders(20)
        self.sql("INSERT INTO message_outbox (routing_key, payload) VALUES ('notes', 'last')")
        daemon = self.start("relmq", "run")
        self.until_sql("SELECT note FROM notes", "last")
        self.until(lambda: "20 messages are ready; start the service that embeds its handler"  # none lost
                   in self.call("relmq", "status"))
        service = self.start_service(SERVICE)
        self.until_coupons(21)
        self.stop(service, daemon)
        self.assertNotRegex(service.log(), r"(?m)^! .*(embedded|policies)")

    @quick
    def test_relmq_run_leaves_the_queue_to_the_service(self):
        self.check_that_only_the_service_consumes()

    def test_the_same_without_a_broker(self):
        self.without_broker()
        self.check_that_only_the_service_consumes()

    def test_programs_with_only_embedded_queues(self):
        self.call("relmq", "setup")
        self.call("relmq", "run", "--check-config")
        self.assertIn("start your service instead", self.call("relmq-consumer", status=2))
        self.assertIn("only your service can run it", self.call("relmq", "try", "orders", "1", status=2))
        self.place_orders(3)
        daemon = self.start("relmq", "run")
        self.until_sql("SELECT COUNT(*) FROM message_outbox", 0)
        self.stop(daemon)

    def test_the_log_names_what_is_left_to_do(self):
        self.configure(consumer={"queues": [{"queue": "orders", "handler": {"kind": "sql", "statements": ["DO 0"]}},
                                            {"queue": "mail", "handler": {"kind": "embedded"}}]})
        service = self.start_service(SERVICE)
        self.until_coupons(1)
        self.stop(service)
        for line in ("! declare: queue orders is created, but the library neither sets nor verifies its policies",
                     "! consumer: queue orders: `relmq run` and relmq-consumer would give its messages to the",
                     "! consumer: queue mail is embedded, but has no handler here"):
            self.assertIn(line, service.log())

    def test_the_log_names_a_mistyped_queue(self):
        self.without_broker()
        self.config["consumer"]["queues"][0]["queue"] = "order"
        self.until_logged(self.start_service(SERVICE), "queue orders has a handler, but is not in consumer.queues")
