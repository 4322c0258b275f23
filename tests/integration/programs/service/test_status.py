"""Readiness, status line, reloading and signals of the daemons."""

import re
import signal
import time

from tests.rig import SOON_S, quick

from .manager import CONNECTED, CONSUMER, DAEMONS, FED, RELAY, RUN, SERVE, WATCH, Managed


class ServersDown(Managed):
    servers = ()

    def test_a_whole_life(self):
        for command in DAEMONS:
            daemon = self.supervise(command, abstract=command == RELAY)
            self.shows(daemon, "waiting for the database: connect to 127.0.0.1")
            asked_us = time.monotonic_ns() // 1000
            self.reload(daemon)
            self.stop(daemon)
            daemon.hang_up()
            told = [line.split("=") for line in daemon.lines if not line.startswith(("STATUS=", FED))]
            self.assertEqual([name for name, _ in told], ["READY", "RELOADING", "MONOTONIC_USEC", "READY", "STOPPING"])
            self.assertTrue(asked_us < int(told[2][1]) < time.monotonic_ns() // 1000)
            self.assertEqual(daemon.status(), "stopped")

    def refuses(self, command, text):
        daemon = self.supervise(command)
        self.assertEqual(daemon.wait(SOON_S), 2)
        daemon.hang_up()
        self.assertRegex("\n".join(daemon.lines), f"^STATUS=.*{text}.*; correct this, then restart the service$")

    @quick
    def test_a_bad_configuration_is_the_only_news(self):
        self.configure(consumer={"queues": []})
        self.refuses(CONSUMER, "consumer.queues is empty")
        self.configure(mysql={"prot": 1})
        for command in DAEMONS:
            self.refuses(command, 'unknown key "prot"')

    def test_the_status_keeps_what_a_reload_could_not_do(self):
        daemon = self.supervise(CONSUMER)
        self.shows(daemon, "waiting")
        self.configure(alerts={"window": "1m", "rows_old": "1m", "interval": "1m"})
        self.reload(daemon)
        self.assertRegex(daemon.status(), "; a restart is needed for alerts.window$")
        self.configure(mysql={"password_file": "a\nSTOPPING=1\n"})
        self.reload(daemon)
        self.assertIn("; the old configuration stays in force: ", daemon.status())
        self.assertNotIn("STOPPING=1", daemon.lines)
        self.configure(mysql={"password_file": ""}, alerts={"window": "5m"})
        self.reload(daemon)
        self.assertNotRegex(daemon.status(), "restart|in force")

    def test_no_other_signal_looks_like_a_wanted_stop(self):
        numbers = [signal.SIGUSR1, signal.SIGUSR2, signal.SIGALRM, signal.SIGRTMIN, signal.SIGUSR1]
        for command, number in zip(DAEMONS, numbers, strict=True):
            daemon = self.supervise(command)
            self.shows(daemon, "waiting")
            daemon.send_signal(signal.SIGPIPE)
            self.reload(daemon)
            daemon.send_signal(number)
            self.assertEqual(daemon.wait(SOON_S), -number)

    @quick
    def test_a_bad_socket_costs_one_warning(self):
        for name in str(self.folder / "gone"), str(self.folder / ("x" * 200)):
            daemon = self.supervise(RELAY, NOTIFY_SOCKET=name)
            self.until_logged(daemon, "cannot notify")
            self.stop(daemon)
            self.assertEqual(daemon.log().count("cannot notify"), 1)

    def test_only_its_own_watchdog_is_fed(self):
        for variables in {"WATCHDOG_PID": "1"}, {"WATCHDOG_USEC": "soon"}:
            daemon = self.supervise(RELAY, **variables)
            self.reload(daemon)
            self.assertNotIn(FED, daemon.lines)


class ServersUp(Managed):
    def test_the_status_leads_through_the_installation(self):
        self.configure(alerts={"interval": "500ms"})
        for command in RELAY, CONSUMER, WATCH, RUN:
            daemon = self.supervise(command)
            self.assertEqual(daemon.wait(SOON_S), 1)
            daemon.hang_up()
            self.assertRegex(daemon.status(), "^failed: .*relmq setup")
        serve = self.supervise(SERVE)
        self.shows(serve, "relmq setup")
        self.call("relmq", "migrate")
        self.shows(serve, CONNECTED)
        consumer = self.supervise(CONSUMER)
        self.shows(consumer, "relmq setup")
        self.call("relmq-test-declare")
        self.shows(consumer, CONNECTED)
        self.configure(rabbitmq={"port": self.dead_port})
        for command in DAEMONS:
            self.shows(self.supervise(command), "waiting for the broker: ")

    def test_serve_reloads_thresholds(self):
        self.call("relmq", "migrate")
        self.sql("INSERT INTO message_outbox (routing_key, payload) VALUES ('orders', '{}')")
        self.configure(alerts={"interval": "300ms", "rows_old": "1d", "after": "1d"}, serve={"cache": "0s"})
        serve = self.supervise(SERVE)
        self.shows(serve, CONNECTED)
        self.await_page(serve)

        def is_old():
            return "rows-old" in self.until(lambda: re.search('"problems".*', self.get("/health").text, re.S))[0]

        self.assertFalse(is_old())
        self.configure(alerts={"rows_old": "1ms", "after": "0s"})
        self.reload(serve)
        self.assertIn("log.level is info; applied alerts.after, alerts.rows_old\n", serve.log())
        self.until(is_old)
        self.until(lambda: "no-relay" in self.sql("SELECT name FROM relmq_problem WHERE opened_at IS NOT NULL").split())
        self.configure(alerts={"rows_old": "1d", "latency_percent": 101})
        self.reload(serve)
        self.assertEqual([is_old(), is_old()], [True, True])  # the first inspection may have begun before the reload
        self.configure(alerts={"latency_percent": 1})
        self.reload(serve)
        self.until(lambda: not is_old())
        self.stop(serve)

    def test_a_command_and_its_children_say_nothing(self):
        self.call("relmq", "migrate")
        side = {"command": ["sh", "-c", 'echo "[$NOTIFY_SOCKET$WATCHDOG_USEC$WATCHDOG_PID]" >seen; echo [1]']}
        self.configure(checks=[{"name": "a", "expected": side, "found": {"sql": "SELECT 1"}}])
        command = self.supervise("relmq reconcile", WATCHDOG_PID="1")
        self.assertEqual(command.wait(SOON_S), 0, command.log())
        command.hang_up()
        self.assertEqual((command.lines, (self.folder / "seen").read_text()), ([], "[]\n"))
