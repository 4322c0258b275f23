"""`relmq run`: three parts that start, fail and stop as one."""

import json
import re
import signal
from contextlib import suppress
from pathlib import Path

from tests.rig import BUILD, SOON_S, quick

from .manager import CONNECTED, RUN, Managed

SHIP = {"kind": "sql", "statements": ["INSERT INTO shipments (k, n) VALUES (:business_key, :payload)"]}


class BeforeTheStart(Managed):
    servers = ()

    @quick
    def test_a_port_in_use_starts_nothing(self):
        self.dead.listen()
        self.configure(serve={"port": self.dead_port})
        daemon = self.supervise(RUN)
        self.assertEqual(daemon.wait(SOON_S), 1)
        daemon.hang_up()
        self.assertRegex(daemon.log(), r"\Arelmq: cannot listen on .* in use; check serve.host and serve.port\n\Z")
        self.assertRegex("\n".join(daemon.lines), r"\ASTATUS=failed: cannot listen[^\n]*\Z")

    def test_a_bad_handler_starts_nothing_and_only_run_checks_it(self):
        self.handle({"kind": "plugin", "path": "gone.so"})
        self.assertRegex(self.capture("relmq", "run", status=2).stderr,
                         r"\A[^\n]* error consumer: queue orders: .*gone.so.*\n\Z")
        self.assertIn("gone.so", self.capture("relmq", "run", "--check-config", status=2).stderr)
        self.assertRegex(self.capture("relmq", "--check-config").stderr, "cannot start on this machine: .*gone.so")


class Running(Managed):
    def setUp(self):
        super().setUp()
        self.call("relmq", "migrate")
        self.call("relmq-test-declare")
        self.sql("CREATE TABLE shipments (seq SERIAL, k VARCHAR(9), n INT)")
        self.handle(SHIP)

    def write(self, count):
        rows = ",".join(f"('orders', 'k{n % 20}', '{n}')" for n in range(count))
        self.sql(f"INSERT INTO message_outbox (routing_key, business_key, payload) VALUES {rows}")

    def run_connected(self, **variables):
        daemon = self.supervise(RUN, **variables)
        self.shows(daemon, CONNECTED)
        self.port = int(self.until(lambda: re.search(r"serve: listening on http://127.0.0.1:(\d+)/", daemon.log()))[1])
        return daemon

    def status(self):
        return json.loads(self.capture("relmq", "status", "--json").stdout)

    def leases(self):
        return self.sql("SELECT COUNT(*) FROM outbox_lease WHERE expires_at > NOW(6) AND owner <> ''")

    def test_each_message_takes_effect_once_through_kills(self):
        self.configure(publisher={"lease": "10m"}, serve={"cache": "0s"})  # a successor must not wait for it
        self.write(2000)
        for shipped in 1, 1000:
            daemon = self.supervise(RUN)
            self.until(lambda: self.number("SELECT COUNT(*) FROM shipments") >= shipped)
            daemon.kill()
            daemon.wait(SOON_S)
        daemon = self.run_connected()
        self.until_sql("SELECT COUNT(DISTINCT n) FROM shipments", "2000")
        self.until(lambda: self.get("/health").status == 200)
        self.until(lambda: json.dumps(self.status()).count(str(daemon.pid)) >= 2)  # as a relay, and as a consumer
        self.stop(daemon)
        self.assertEqual(self.sql("SELECT COUNT(*) FROM shipments"), "2000")
        self.assertEqual(self.leases(), "0")
        speakers = set(re.findall(r"(?m)^\S+ \w+ ([^:]*):", daemon.log()))
        self.assertLessEqual({"relay", "relay/lease", "consumer", "consumer/receiver", "serve"}, speakers)
        self.assertEqual({name.split("/")[0] for name in speakers} - {"alerts"}, {"relay", "consumer", "serve"})

    def test_each_thread_but_the_first_has_a_name_of_its_own(self):
        def names():
            with suppress(FileNotFoundError, ProcessLookupError):  # a thread has just ended
                return [path.read_text().strip() for path in Path(f"/proc/{daemon.pid}/task").glob("*/comm")]
            return []

        daemon = self.run_connected(RELMQ_FAIL="program.dumpable=1")
        jobs = "relay wire consumer worker failures scheduler reporter inspector watcher alerts reload health"
        self.until(lambda: {f"relmq/{job}" for job in jobs.split()} - set(names()), set())
        unnamed = ["relmq"]
        if "libtsan" in Path(f"/proc/{daemon.pid}/maps").read_text():
            unnamed.append("relmq")  # the thread sanitizer's own thread
        self.until(lambda: [name for name in names() if not name.startswith(("relmq/", "MHD-"))], unnamed)

    def test_a_plugin_finds_the_library_in_this_program_too(self):
        self.sql("CREATE TABLE effects (id VARCHAR(64), `key` VARCHAR(64), body BLOB, attempt INT)")
        self.handle({"kind": "plugin", "path": str(BUILD / "tests/test_plugin.so")})
        self.write(3)
        daemon = self.run_connected()
        self.until(lambda: self.sql("SELECT body FROM effects ORDER BY body").split() == ["0", "1", "2"])
        self.stop(daemon)

    def test_without_queues_it_only_sends(self):
        self.configure(consumer={"queues": []})
        self.write(10)
        daemon = self.run_connected()
        self.until_sql("SELECT COUNT(*) FROM message_outbox", "0")
        self.stop(daemon)
        self.assertIn("only the relay and serve run", daemon.log())
        self.assertNotIn("consumer/", daemon.log())

    def test_a_consumer_that_fails_ends_the_relay_cleanly(self):
        self.sql("ALTER TABLE shipments ENGINE = MyISAM")  # the handler is refused
        daemon = self.supervise(RUN)
        self.assertEqual(daemon.wait(SOON_S), 2)
        daemon.hang_up()
        self.assertRegex(daemon.status(), "shipments.*correct this")
        self.assertIn("relay: stopped", daemon.log())
        self.assertEqual(self.leases(), "0")

    def test_a_relay_that_fails_ends_the_consumer(self):
        daemon = self.run_connected()
        self.sql("INSERT INTO relmq_schema (version) VALUES (999); DROP TABLE outbox_lease")
        self.assertEqual(daemon.wait(SOON_S), 1)
        self.assertRegex(daemon.log(), "error relay: ")
        self.assertIn("consumer: stopped", daemon.log())

    def stuck_in_a_handler(self, timeout):
        self.handle({"kind": "exec", "command": ["sh", "-c", "read -r m; touch seen; read -r m"]})
        self.configure(consumer={"shutdown_timeout": timeout})
        self.write(1)
        daemon = self.run_connected()
        self.until((self.folder / "seen").exists)
        daemon.terminate()
        return daemon

    @quick
    def test_a_handler_that_outlasts_the_stop_fails_the_whole(self):
        daemon = self.stuck_in_a_handler("100ms")
        self.assertEqual(daemon.wait(SOON_S), 1)
        self.assertIn("not finished within shutdown_timeout", daemon.log())
        self.assertEqual(self.leases(), "0")

    def test_the_relay_does_not_wait_for_the_consumer_and_a_second_signal_for_nobody(self):
        self.env["TSAN_OPTIONS"] = "report_thread_leaks=0"  # the second signal ends the process, and joins no thread
        daemon = self.stuck_in_a_handler("10m")
        self.until(lambda: "relay: stopped" in daemon.log() and "STOPPING=1" in daemon.lines)
        self.until(lambda: daemon.send_signal(signal.SIGINT) or daemon.poll() is not None)
        self.assertEqual(daemon.returncode, 3)
