"""Programs that capture changes from the binary log live through all that relmq does to a database. Debezium reads
every table of it. Maxwell reads only the application's table, but parses all DDL of the server."""

import contextlib
import re
import secrets
from pathlib import Path

from tests.rig import BUILD, ENV, SOON_S, SOURCE, Case, manage, run

JAVA = "-XX:TieredStopAtLevel=1"
CAPTURE = SOURCE / "build/installed/tests/cdc"
MAXWELL = ENV.get("RELMQ_MAXWELL")  # the folder that has bin/maxwell
READERS = ("debezium", "maxwell") if MAXWELL else ("debezium",)
RELEASES = dict(re.findall(r"\nrelmq_release\((\S+) (\w+)", (SOURCE / "tests/released/CMakeLists.txt").read_text()))
KILLS_MAXWELL = r"(?is)\bALTER\b.*\bSET\s+DEFAULT\s*\("
LACKS_VALUES = r"internal schema size \d+, but row size \d+"

# A message with a negative number fails, is retried, and is parked.
HANDLER = {"kind": "sql", "statements": ["INSERT INTO shipments (n) VALUES (:payload.n)"]}
SHOP = """
    CREATE TABLE orders (id SERIAL PRIMARY KEY, note VARCHAR(40) NOT NULL);
    CREATE TABLE shipments (id SERIAL PRIMARY KEY, n INT NOT NULL CHECK (n >= 0));
    CREATE TABLE events (id SERIAL PRIMARY KEY, payload TEXT NOT NULL, sent_at TIMESTAMP NULL, KEY (sent_at))"""


def programs_of(version):
    folder = SOURCE / "build/dev/released" / version
    run(SOURCE / "tests/released/build.sh", RELEASES[version], folder, "-DRELMQ_MYSQL=auto", timeout=1800)
    return folder / "build"


class Shop(Case):
    """The account has the right to choose minimal row images. The readers start before relmq has any table."""

    def prepare(self):
        self.is_mariadb = "MariaDB" in self.sql("SELECT VERSION()")
        right = "BINLOG ADMIN" if self.is_mariadb else "SESSION_VARIABLES_ADMIN"
        self.sql(f"GRANT {right} ON *.* TO {ENV['RELMQ_MYSQL_USER']}; FLUSH BINARY LOGS; {SHOP}")
        self.configure(consumer={"queues": [{"queue": "orders", "max_attempts": 2, "handler": HANDLER}]},
                       dlx={"queues": [{"queue": "orders", "tiers": ["100ms"]}]})
        self.readers = {}
        self.start_readers()

    def debezium(self):
        return self.start("java", JAVA, "-cp", f"{CAPTURE}:{CAPTURE}/libraries/*", "Capture", self.name,
                          "mariadb" if self.is_mariadb else "mysql")

    def maxwell(self):
        state = self.create_database("maxwell_" + secrets.token_hex(4)).login["database"]
        login = {f"MAXWELL_{key}": ENV[f"RELMQ_MYSQL_{name}"]
                 for key, name in (("PORT", "PORT"), ("USER", "ADMIN_USER"), ("PASSWORD", "ADMIN_PASSWORD"))}
        return self.start(Path(MAXWELL, "bin/maxwell").resolve(), "--env_config_prefix=MAXWELL_", "--host=127.0.0.1",
                          "--jdbc_options=allowPublicKeyRetrieval=true", "--producer=stdout", "--log_level=warn",
                          f"--schema_database={state}", f"--filter=exclude: *.*, include: {self.name}.orders",
                          env=login | {"JAVA_OPTS": JAVA})

    def start_readers(self):
        """Those that do not run. Each begins at the log's end, which it finds some time after its start."""
        for name in READERS:
            if name not in self.readers or self.readers[name].poll() is not None:
                self.readers[name] = reader = getattr(self, name)()
                self.until(lambda: self.order("start") and self.has_printed(reader, "start-", "debezium" == name),
                           within_s=5 * SOON_S)

    def has_printed(self, reader, note, is_debezium):
        """Debezium's first rows may come from its snapshot."""
        self.assertIsNone(reader.poll(), reader.log()[-3000:])
        return re.search(f"change orders c .*{note}" if is_debezium else note, reader.log())

    def order(self, word):
        note = f"{word}-{secrets.token_hex(8)}"
        self.sql("INSERT INTO orders (note) VALUES (%s)", note)
        return note

    def last_words(self, name):
        """Writes a row of the application. Returns "" if the reader delivers it, or its errors if it ends instead."""
        reader, note = self.readers[name], self.order("order")
        self.until(lambda: note in reader.log() or reader.poll() is not None, within_s=3 * SOON_S)
        if note in reader.log():
            return ""
        return "\n".join(line[:400] for line in reader.log().splitlines()
                         if not re.match(r'change |\{"|\s+at |\s+\.\.\. ', line))[-4000:] or "it ended"

    def statements_logged(self):
        """Since the last call."""
        log = self.rows("SHOW BINARY LOGS")[-1][0]
        self.sql("FLUSH BINARY LOGS")
        return [event[5] for event in self.rows(f"SHOW BINLOG EVENTS IN '{log}'") if event[2] == "Query"]

    @contextlib.contextmanager
    def step(self, what):
        """A reader that dies fails the test, and a new one reads the further steps."""
        yield
        for name in READERS:
            with self.subTest(what, reader=name):
                if words := self.last_words(name):
                    self.fail(f"{name} has ended:\n{words}")
        with self.subTest(what):  # also where no Maxwell is at hand
            self.assertEqual([each for each in self.statements_logged() if re.search(KILLS_MAXWELL, each)], [])
        self.start_readers()

    def traffic(self, into="message_outbox (routing_key, business_key, payload) VALUES ('orders', 'k', %s)", **config):
        """Twenty messages take effect, and one fails until it is parked."""
        done, failed = self.number("SELECT COUNT(*) FROM shipments"), self.failures()
        daemons = [self.start(program, config=config) for program in ("relmq-publisher", "relmq-consumer")]
        for n in range(-1, 20):
            self.sql(f"BEGIN; INSERT INTO orders (note) VALUES ('sale'); INSERT INTO {into}; COMMIT", f'{{"n": {n}}}')
        self.until_sql("SELECT COUNT(*) FROM shipments", done + 20)
        self.until(lambda: self.failures() > failed)
        self.stop(*daemons)

    def failures(self):
        return self.number("SELECT COUNT(*) FROM message_failure")

    def expect_all_rows(self):
        """Debezium has delivered each of the application's rows, and has really read relmq's tables."""
        changes = re.findall(r"(?m)^change (\w+ \w) ", self.readers["debezium"].log())
        self.assertEqual(changes.count("shipments c"), self.number("SELECT COUNT(*) FROM shipments"))
        self.assertLessEqual({"message_outbox c", "message_outbox d", "outbox_lease u"}, set(changes))


class Readers(Shop):
    def test_a_new_installation_from_setup_to_uninstall(self):
        with self.step("setup"):
            self.call("relmq", "setup")
        with self.step("traffic"):
            self.traffic()
        with self.step("sent rows are kept, and purged"):
            self.call("relmq", "setup", config={"publisher": {"keep_sent": True}})
            self.traffic(publisher={"keep_sent": True})
            self.call("relmq", "purge", "sent", "--older-than", "0s", "--yes")
        for indexes in "all", "needed":
            with self.step(f"migrate --indexes {indexes}"):
                self.call("relmq", "migrate", "--to", "7", "--indexes", indexes)
        with self.step("setup mends the tables"):
            self.sql("ALTER TABLE message_outbox ALTER msg_id DROP DEFAULT, ALTER created_at DROP DEFAULT,"
                     " ALTER exchange DROP DEFAULT; DROP TABLE relmq_minute")
            self.call("relmq", "setup")
            self.traffic()
        for by in "reading", "triggers":
            with self.step(f"adoption by {by}"):
                self.call("relmq", "adopt", f"{self.name}.events", "--by", by, "--queue", "orders", "--wait", "0s",
                          "--yes")
                self.traffic("events (payload) VALUES (%s)")
                self.call("relmq", "adopt", f"{self.name}.events", "--undo", "--yes")
        with self.step("uninstall"):
            self.empty_the_queues()
            self.call("relmq", "uninstall", "--yes")
        self.expect_all_rows()

    def empty_the_queues(self):
        self.sql("DELETE FROM message_deferred; DELETE FROM message_parked")
        for queue in manage("GET", f"queues/{self.name}"):
            manage("DELETE", f"queues/{self.name}/{queue['name']}/contents")

    def test_without_a_broker(self):
        self.without_broker()
        with self.step("setup and traffic"):
            self.call("relmq", "setup")
            self.traffic(consumer={"queues": [{"queue": "orders", "max_attempts": 1, "handler": HANDLER}]})
        self.expect_all_rows()

    def test_an_upgrade_from_a_release_before_addition_9(self):
        self.programs = programs_of("0.2.0")
        with self.step("0.2.0"):
            self.call("relmq", "migrate")
            self.call("relmq-dlx", "declare")
            self.traffic()
        self.assertEqual(self.number("SELECT MAX(version) FROM relmq_schema_addition"), 8)
        self.programs = BUILD
        self.configure(defaults="0.7")
        with self.step("setup"):
            self.call("relmq", "setup")
        with self.step("migrate --to 7"):
            self.call("relmq", "migrate", "--to", "7", "--indexes", "needed")
        with self.step("traffic"):
            self.traffic()
        self.expect_all_rows()


class WhatStopsThem(Shop):
    """These show that the tests above can fail."""

    def test_minimal_row_images(self):
        with self.step("setup"):
            self.call("relmq", "setup")
        self.traffic(mysql={"minimal_row_images": True})
        self.assertRegex(self.last_words("debezium"), LACKS_VALUES)

    def test_the_programs_of_0_5_0(self):
        self.programs = programs_of("0.5.0")
        self.configure(defaults="0.5")
        self.call("relmq", "setup")
        self.assertRegex("\n".join(self.statements_logged()), KILLS_MAXWELL)
        if MAXWELL:
            self.assertRegex(self.last_words("maxwell"), KILLS_MAXWELL)
        self.assertEqual(self.last_words("debezium"), "")
        self.traffic(consumer={"queues": [
            {"queue": "orders", "max_attempts": 2, "on_error": "attempt", "handler": HANDLER}]})
        self.assertRegex(self.last_words("debezium"), LACKS_VALUES)
