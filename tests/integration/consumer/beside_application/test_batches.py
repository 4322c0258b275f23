"""How many messages share a transaction, and what that does to the application's transactions."""

import random

from tests.rig import ENV, gate

from .shop import Shop

TAKE = "UPDATE stock SET n = n - 1 WHERE id = :payload.n"
INSERT = "INSERT INTO stock (id) VALUES (:payload.n)"
# The claims of a batch are one INSERT, and so have one time.
LARGEST = "SELECT COUNT(*) FROM message_inbox GROUP BY created_at ORDER BY 1 DESC LIMIT 1"


class Stock(Shop):
    def prepare(self):
        super().prepare()
        self.sql("CREATE TABLE stock (id INT PRIMARY KEY, n INT DEFAULT 0)")


class Checkouts(Stock):
    def test_no_checkout_dies_of_a_deadlock(self):
        chance, application, checkouts = random.Random(1), self.session(), []
        self.sql("INSERT INTO stock (id) VALUES " + ",".join(f"({n})" for n in range(50)))
        self.use(TAKE)
        self.write(*chance.choices(range(50), k=2000))
        self.relay()
        self.start("relmq-consumer")

        def check_out():
            for _ in range(100):
                checkouts.append(sorted(chance.sample(range(50), 3)))
                application.begin()
                for article in checkouts[-1]:
                    application.sql(TAKE.replace(":payload.n", "%s"), article)
                application.commit()
            return self.number("SELECT -SUM(n) FROM stock") - 3 * len(checkouts)

        self.until(check_out, 2000)


class CheckoutsWithoutBroker(Checkouts):
    servers = ("mysql",)


class Sizes(Stock):
    servers = ("mysql",)

    def largest_batch(self, *statements, user=ENV.get("RELMQ_MYSQL_USER"), **keys):
        self.use(*statements, workers=1, **keys)
        self.write(*range(60))
        self.relay()
        self.start("relmq-consumer", env={"RELMQ_MYSQL_USER": user}, config={"mysql": {"user": user}})
        self.until_done(60)
        return self.number(LARGEST)

    @gate
    def test_an_update_has_a_transaction_of_its_own(self):
        self.assertEqual(self.largest_batch(TAKE), 1)

    def test_a_c_handler_has_a_transaction_of_its_own(self):
        self.assertEqual(self.largest_batch(INSERT, kind="plugin"), 1)

    def test_plain_inserts_share_a_transaction(self):
        self.assertGreater(self.largest_batch(INSERT), 1)

    def test_an_insert_with_a_trigger_is_not_plain(self):
        self.sql("CREATE TRIGGER counts AFTER INSERT ON stock FOR EACH ROW UPDATE stops SET passed = passed + 1")
        self.assertEqual(self.largest_batch(INSERT), 1)

    def test_a_trigger_that_the_account_cannot_see_counts_too(self):
        self.sql("CREATE TRIGGER counts AFTER INSERT ON stock FOR EACH ROW UPDATE stops SET passed = passed + 1")
        self.sql(f"CREATE USER {self.name}@'127.0.0.1' IDENTIFIED BY %s", ENV["RELMQ_MYSQL_PASSWORD"])
        self.addCleanup(self.sql, f"DROP USER {self.name}@'127.0.0.1'")
        self.sql(f"GRANT SELECT, INSERT, UPDATE, DELETE ON * TO {self.name}@'127.0.0.1'")
        self.assertEqual(self.largest_batch(INSERT, user=self.name), 1)

    def test_the_queues_key_wins_over_the_consumers(self):
        self.configure(consumer={"batch_max": 2, "prefetch": 100})
        self.assertEqual(self.largest_batch(TAKE, batch_max=5), 5)
