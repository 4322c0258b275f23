"""The isolation level of a handler's transaction, and that of relmq's own statements beside it."""

from concurrent.futures import ThreadPoolExecutor

from tests.rig import gate

from .shop import KINDS, STOP, Shop

BOOK = ("INSERT INTO bookings (room) SELECT :payload.n FROM DUAL"
        " WHERE NOT EXISTS (SELECT * FROM bookings WHERE room = :payload.n)")


class Rooms(Shop):
    def prepare(self):
        super().prepare()
        self.sql("CREATE TABLE bookings (id INT AUTO_INCREMENT PRIMARY KEY, room INT, KEY (room))")

    def bookings_of_two_guests(self, waits_in):
        """The second guest asks while the first one's transaction is open."""
        application = self.holding(STOP)
        self.start("relmq", "run")
        self.write(7)
        self.until_running("UPDATE stops", 1)
        self.write(7)
        self.until_running(f"UPDATE stops|{waits_in}", 2)
        application.commit()
        self.until_done(2)
        return self.number("SELECT COUNT(*) FROM bookings")


class Backlog(Rooms):
    def test_four_guests_want_each_room(self):
        for done, kind in enumerate(KINDS, 1):
            self.sql("DELETE FROM bookings")
            self.use(BOOK, kind=kind, workers=4, max_attempts=1)
            self.write(*(n // 4 for n in range(400)))
            self.relay()
            consumer = self.start("relmq-consumer")
            self.until_done(400 * done)
            self.stop(consumer)
            self.assertEqual(self.sql("SELECT COUNT(*), COUNT(DISTINCT room) FROM bookings"), "100 100", kind)

    def test_a_busy_row_costs_no_attempt(self):
        """From MariaDB 11.6.2 on, a transaction fails when it locks a row that is newer than its snapshot."""
        if self.has_variable("innodb_snapshot_isolation"):
            self.set_global("innodb_snapshot_isolation", 1)
        self.use("SELECT * FROM bookings", STOP, workers=8, max_attempts=1)
        self.write(*range(1000))
        self.relay()
        self.start("relmq-consumer")
        self.until_sql("SELECT passed FROM stops", 1000)


class BacklogWithoutBroker(Backlog):
    servers = ("mysql",)


class Levels(Rooms):
    servers = ("mysql",)

    @gate
    def test_a_room_is_booked_once(self):
        self.use(BOOK, STOP)
        self.assertEqual(self.bookings_of_two_guests("INSERT INTO bookings"), 1)

    def test_a_procedure_that_begins_its_own_transaction_has_the_level_too(self):
        self.sql(f"CREATE PROCEDURE book () BEGIN START TRANSACTION; {BOOK.replace(':payload.n', '7')}; {STOP};"
                 " COMMIT; END")
        self.use("CALL book()")
        self.assertEqual(self.bookings_of_two_guests("INSERT INTO bookings"), 1)

    def test_a_deadlock_over_the_auto_increment_lock_costs_no_attempt(self):
        """MariaDB keeps that lock through an INSERT .. SELECT, and reports its deadlock as error 1467."""
        self.sql("CREATE TABLE offers (id INT PRIMARY KEY, n INT); INSERT INTO offers VALUES "
                 + ",".join(f"({n}, 0)" for n in range(100)))
        pool = self.enterContext(ThreadPoolExecutor())
        for done, kind in enumerate(KINDS, 1):
            self.use("UPDATE offers SET n = n + 1 WHERE id = 99", STOP, "INSERT INTO bookings (room) SELECT 7",
                     kind=kind, max_attempts=1)
            application = self.holding(STOP)
            self.write(7)
            process = self.start("relmq", "run")
            self.until_running("UPDATE stops", 1)
            copying = pool.submit(self.sql, "INSERT INTO bookings (room) SELECT n FROM offers")
            self.until_sql("SET TRANSACTION ISOLATION LEVEL READ UNCOMMITTED; SELECT COUNT(*) FROM bookings",
                           101 * done - 2)
            application.commit()
            copying.result()
            self.until_done(done)
            self.stop(process)

    def test_an_exhausted_counter_is_no_deadlock(self):
        self.sql("CREATE TABLE used (id SERIAL) AUTO_INCREMENT = 18446744073709551615")
        self.use("INSERT INTO used VALUES (NULL)", max_attempts=1)
        self.write(1)
        self.start("relmq", "run")
        self.until_sql("SELECT reason LIKE '%error 1467%' FROM message_parked", 1)

    def test_try_has_the_level(self):
        fails_otherwise = f"UPDATE stops SET passed = 1 / (@@{self.level_variable()} = 'REPEATABLE-READ')"
        for kind in KINDS:
            self.use(fails_otherwise, kind=kind)
            self.call("relmq", "try", "--call", "q", "--text", self.body(1))

    def test_each_queue_has_its_level_and_relmq_keeps_its_own(self):
        """One worker serves all queues, and parks a message of each between two good ones."""
        name = self.level_variable()
        self.sql("CREATE TABLE seen (queue TEXT, level TEXT, n INT)")
        handler = {"kind": "sql", "statements": [f"INSERT INTO seen SELECT :queue, @@{name}, :payload.n"]}
        choices = ("read committed", "repeatable read", "serializable", "server")
        self.configure(consumer={"workers": 1, "queues": [
            {"queue": choice[:4], "isolation": choice, "handler": handler} for choice in choices]})
        self.call("relmq", "setup")
        self.sql("CREATE TRIGGER parks BEFORE INSERT ON message_parked FOR EACH ROW"
                 f" INSERT INTO seen VALUES ('own', @@{name}, 0)")
        for choice in choices:
            for msg_id, body in enumerate(('{"n": 1}', "{}", '{"n": 2}')):
                self.sql("INSERT INTO message_outbox (msg_id, routing_key, business_key, payload)"
                         " VALUES (%s, %s, 'k', %s)", f"{choice}{msg_id}", choice[:4], body)
        self.set_global(name, "READ-UNCOMMITTED")
        self.start("relmq", "run")
        self.until_sql("SELECT queue, level, COUNT(*) FROM seen GROUP BY 1, 2 ORDER BY 1",
                       "own READ-COMMITTED 4\nread READ-COMMITTED 2\nrepe REPEATABLE-READ 2\nseri SERIALIZABLE 2\n"
                       "serv READ-UNCOMMITTED 2")

    def test_the_first_read_sees_what_was_committed_during_a_wait(self):
        """relmq claims the id and asks for the columns' types before the handler waits."""
        self.sql("CREATE TABLE seen (n INT); INSERT INTO bookings VALUES (1, 1);"
                 "CREATE VIEW rooms AS SELECT room, COUNT(*) AS n FROM bookings GROUP BY room")
        for done, kind in enumerate(KINDS, 1):
            self.use(STOP, "SELECT COUNT(*) INTO @n FROM bookings WHERE room = :payload.n"
                     " AND (SELECT MAX(id) FROM bookings) < :payload.n"
                     " AND (SELECT room FROM bookings WHERE id = 1) < :payload.n"
                     " AND EXISTS (SELECT * FROM rooms WHERE n < :payload.n)",
                     "INSERT INTO seen VALUES (@n)", kind=kind)
            application = self.holding(STOP, "INSERT INTO bookings (room) VALUES (7)")
            self.write(7)
            process = self.start("relmq", "run")
            self.until_running("UPDATE stops", 1)
            application.commit()
            self.until_done(done)
            self.stop(process)
            self.assertEqual(self.number("SELECT MAX(n) FROM seen"), done, kind)

    def test_an_open_transaction_locks_no_gap_of_relmqs_tables(self):
        for done, kind in enumerate(KINDS, 1):
            self.use(STOP, kind=kind, isolation="serializable")
            self.sql("INSERT INTO message_inbox (consumer, msg_id, state) VALUES ('q', %s, 2)", kind)  # a crash's
            self.sql("INSERT INTO message_outbox (msg_id, routing_key, payload) VALUES (%s, 'q', %s)",
                     kind, self.body(1))
            application = self.holding(STOP)
            process = self.start("relmq", "run")
            self.until_running("UPDATE stops", 1)
            other = self.holding("SET innodb_lock_wait_timeout = 1")
            for neighbour in kind[:-1], kind + "x":
                other.sql("INSERT INTO message_inbox (consumer, msg_id) VALUES ('q', %s);"
                          "INSERT INTO message_step (consumer, entity, step) VALUES ('q', %s, 's')", *[neighbour] * 2)
            other.rollback()
            application.commit()
            self.until_done(done)
            self.stop(process)
