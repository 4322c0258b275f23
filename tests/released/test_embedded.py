"""A service that was built for the release consumes its queue of the kind `embedded` with either version's library,
and today's programs leave that queue to it."""

from .old_and_new import NEW, OLD, WithoutBroker
from .service import Service

NOTES = {"queue": "notes", "handler": {"kind": "sql", "statements": ["INSERT INTO notes VALUES (:payload)"]}}


class Embedded(Service):
    def prepare(self):
        super().prepare()
        self.build("service.c")

    def share_the_file(self, library):
        self.config["consumer"]["queues"].append(NOTES)
        self.sql("CREATE TABLE notes (note TEXT)")
        self.install()
        self.upgrade()
        self.sql("INSERT INTO orders VALUES (), (), ();"
                 "INSERT INTO message_outbox (routing_key, payload) SELECT 'orders', id FROM orders")
        self.send("notes", "note", "last")

        daemon = self.start(NEW / "relmq", "run")
        self.until_sql("SELECT note FROM notes", "last")
        self.until(lambda: "3 messages are ready; start the service" in self.status(NEW))

        service = self.start_service(library)
        self.until_more_coupons()
        self.stop(service, daemon)

    def test_the_library_of_today(self):
        self.share_the_file(NEW)

    def test_the_library_of_the_release_beside_the_programs_of_today(self):
        self.share_the_file(OLD)

    def test_the_library_is_replaced_in_a_rolling_deploy(self):
        self.configure(publisher={"lease": "2s"})
        leaving = self.start_service(OLD)
        self.until_more_coupons()

        self.start_service(NEW)  # runs setup first
        self.until_relays(2)
        self.until_more_coupons()

        self.stop(leaving)
        self.until_more_coupons()


class EmbeddedWithoutBroker(WithoutBroker, Embedded):
    pass
