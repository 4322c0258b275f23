"""run.py - accounts in MySQL are charged, and points are booked in MongoDB, which is killed and later damaged.

Start with ./dev example mongodb. Exit status: 0 if each charge has exactly its booking after each scene."""
import json
import sys
from pathlib import Path

from examples.checked import CheckedService, expect
from examples.mongodb.server import MongoDB, prepare
from examples.stage import Stage, perform

HERE = Path(__file__).resolve().parent
CUSTOMERS = ("anna", "ben", "chen")
EUROS_AT_START = 30_000
POINTS_PER_EURO = 10


class Bank:
    def __init__(self, stage: Stage) -> None:
        self.stage = stage
        self.mongodb = MongoDB(stage)
        self.service = CheckedService(stage, HERE, "bank")
        self.service.start()

    def charge(self, charge_id: str, customer: str, euros: int) -> None:
        """All that the application does. It never talks to MongoDB."""
        sql, points = self.service.sql, euros * POINTS_PER_EURO
        sql("START TRANSACTION")
        sql("UPDATE accounts SET euros = euros - %s WHERE customer = %s", euros, customer)
        sql("INSERT INTO charges VALUES (%s, %s, %s, %s)", charge_id, customer, euros, points)
        sql("INSERT INTO message_outbox (msg_id, routing_key, content_type, payload)"
            " VALUES (%s, 'points', 'application/json', %s)",
            charge_id, json.dumps({"customer": customer, "points": points}))
        sql("COMMIT")

    def charge_many(self, first: int, last: int) -> None:
        for number in range(first, last + 1):
            self.charge(f"charge-{number}", CUSTOMERS[number % 3], euros=1 + number % 20)
        self.stage.say("bank", f"has committed charge-{first} to charge-{last}")

    def check_books(self) -> None:
        self.service.await_handled()
        charges = sorted(self.service.sql("SELECT CONVERT(id USING utf8mb4), customer, points FROM charges"))
        euros = EUROS_AT_START - self.service.sql("SELECT SUM(euros) FROM accounts")[0][0]
        bookings = self.mongodb.bookings()
        points = sum(booking[2] for booking in bookings)
        self.stage.say("(the books)", f"MySQL: {len(charges)} charges, {euros} euros."
                                      f" MongoDB: {len(bookings)} bookings, {points} points")
        expect("the entries that only one store has", set(bookings) ^ set(charges), set())
        expect("the points", points, euros * POINTS_PER_EURO)


def books_points(bank: Bank) -> None:
    bank.stage.scene(f"1. Each euro earns {POINTS_PER_EURO} points")
    bank.charge_many(1, 100)
    bank.check_books()


def survives_an_outage(bank: Bank) -> None:
    bank.stage.scene("2. MongoDB dies in the middle of the traffic")
    bank.charge_many(101, 200)
    bank.mongodb.kill()
    bank.stage.say("MongoDB", "is killed with SIGKILL")
    bank.charge_many(201, 300)
    bank.stage.say("check", "reports an error, and does not take a silent MongoDB for an empty one")
    bank.service.reconcile(fails=True)
    log = bank.stage.folder / "bank-consumer.log"
    bank.stage.wait_for("a failed attempt", lambda: "MongoDB does not answer" in log.read_text())
    bank.stage.say("consumer", "cannot book, and tries again later")
    bank.mongodb.start()
    bank.stage.say("MongoDB", "is back")
    bank.check_books()


def repairs_damage(bank: Bank) -> None:
    bank.stage.scene("3. A faulty script damages MongoDB, and the check finds the damage")
    bank.mongodb.run(
        {"delete": "bookings", "deletes": [{"q": {"message_id": "charge-17"}, "limit": 1}]},
        {"update": "bookings", "updates": [{"q": {"message_id": "charge-42"}, "u": {"$set": {"points": 9000}}}]},
        {"insert": "bookings", "documents": [{"message_id": "gift-1", "customer": "ben", "points": 500}]})
    bank.stage.say("script", "deletes charge-17, changes charge-42 and adds gift-1")
    bank.service.reconcile(missing=1, different=1, extra=1)
    bank.stage.scene("4. The repair goes through the outbox, like any message")
    bank.service.reconcile("--repair", "--yes", missing=1, different=1, extra=1)
    bank.check_books()
    bank.service.reconcile()


def charges_and_points(stage: Stage) -> None:
    bank = Bank(stage)
    books_points(bank)
    survives_an_outage(bank)
    repairs_damage(bank)
    print("Each charge has its points, once.")


if __name__ == "__main__":
    sys.exit(perform("mongodb", charges_and_points, prepare, broker=False))
