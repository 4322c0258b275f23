"""The watchdog is fed while threads wait, and starves while one hangs."""

import signal

from tests.rig import BUILD

from .manager import CONNECTED, CONSUMER, DAEMONS, FED, RELAY, RUN, SERVE, WATCH, Managed

FEEDS = 30  # take three seconds at least; a thread hangs after two


class Installed(Managed):
    def setUp(self):
        super().setUp()
        self.call("relmq", "migrate")
        self.call("relmq-test-declare")
        self.sql("INSERT INTO message_outbox (routing_key, payload) VALUES ('orders', '{}')")

    def are_fed(self, daemons, feeds=FEEDS):
        """A thread that the test keeps waiting would starve the watchdog for good."""
        for daemon, before in [(daemon, daemon.lines.count(FED)) for daemon in daemons]:
            with self.subTest(daemon.args):
                self.until(lambda: daemon.lines.count(FED) >= before + feeds)

    def all_show(self, text):
        daemons = [self.supervise(command) for command in DAEMONS]
        for daemon in daemons:
            self.shows(daemon, text)
        return daemons


class Waiting(Installed):
    def test_for_silent_servers(self):
        self.dead.listen()
        silent = {"port": self.dead_port, "connect_timeout": "10m"}
        self.configure(rabbitmq=silent | {"send_timeout": "10m"})
        daemons = self.all_show("connecting to")
        self.configure(mysql=silent | {"read_timeout": "1h"})
        daemons += self.all_show("connecting to the database")
        self.are_fed(daemons)
        self.until(lambda: all("READY=1" in daemon.lines for daemon in daemons))

    def test_for_work_and_for_a_handler(self):
        script = 'read -r m; echo "[$NOTIFY_SOCKET$WATCHDOG_USEC]" >part; mv part seen; read -r m'
        self.handle({"kind": "exec", "command": ["sh", "-c", script]})
        self.configure(alerts={"interval": "10m"})
        daemons = self.all_show(CONNECTED)
        self.until((self.folder / "seen").exists)
        self.assertEqual((self.folder / "seen").read_text(), "[]\n")
        self.are_fed(daemons)

    def test_for_a_slow_statement(self):
        self.sql("CREATE TRIGGER slow BEFORE INSERT ON message_inbox FOR EACH ROW DO SLEEP(600)")
        self.configure(mysql={"read_timeout": "1h"})
        self.supervise(RELAY)
        consumer = self.supervise(CONSUMER)
        asleep = "SELECT id FROM information_schema.PROCESSLIST WHERE db = DATABASE() AND state = 'User sleep'"
        session = self.until(lambda: self.sql(asleep).split())[0]
        self.addCleanup(self.sql, f"KILL {session}; DROP TRIGGER slow")
        self.addCleanup(consumer.send_signal, signal.SIGSTOP)  # or it would run the statement again
        self.are_fed([consumer])


class Hanging(Installed):
    def hang(self, *places):
        """A place is a daemon, a thread, and the fail point unless that is the top of the thread's loop."""
        hold = self.folder / "hold"
        hold.touch()
        daemons = [self.supervise(place[0], RELMQ_FAIL=f"{place[-1]}=hold:{hold}") for place in places]
        self.until(lambda: hold.stat().st_size == len(places))
        for daemon, place in zip(daemons, places):
            self.shows(daemon, f'the thread "{place[1]}" hangs')
        fed = [daemon.lines.count(FED) for daemon in daemons]
        self.are_fed([self.healthy], 5)
        self.assertEqual([daemon.lines.count(FED) for daemon in daemons], fed)
        hold.unlink()
        self.are_fed(daemons, 1)
        for daemon in daemons:
            self.stop(daemon)

    def test_in_each_thread(self):
        self.healthy = self.supervise(WATCH)
        self.hang((RELAY, "store", "publisher.acked"), (CONSUMER, "worker", "consumer.committed"),
                  (SERVE, "alerts", "alerts.written"), (WATCH, "watch"))
        self.hang((RELAY, "wire"), (CONSUMER, "receiver"), (CONSUMER, "failure publisher"), (CONSUMER, "key scheduler"),
                  (SERVE, "serve"), (SERVE, "inspector"), (SERVE, "watcher"), (RUN, "store"), (RUN, "receiver"))

    def test_in_a_c_handler(self):
        self.sql("CREATE TABLE effects (id BLOB, `key` BLOB, body BLOB, attempt INT);"
                 "UPDATE message_outbox SET payload = 'sleep:600000'")
        handler = {"kind": "plugin", "path": str(BUILD / "tests/test_plugin.so")}
        self.configure(consumer={"queues": [{"queue": "orders", "handler": handler, "handler_timeout": "200ms"}]})
        relay, consumer = self.supervise(RELAY), self.supervise(CONSUMER)
        self.shows(consumer, 'the thread "worker" hangs')

        fed = consumer.lines.count(FED)
        self.are_fed([relay], 5)
        self.assertEqual(consumer.lines.count(FED), fed)
