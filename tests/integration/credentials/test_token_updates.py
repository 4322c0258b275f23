"""A new token of the same user goes to the open connections, so a broker cuts none when the former token expires."""

import time

from tests.integration.handlers.calls.service import Service
from tests.integration.interceptor import after, cut, intercept, method_frame
from tests.integration.programs.stalls.shop import PLUGIN
from tests.rig import ENV, stack

from . import certificates
from .test_tokens import WithTokens, erlang

LIFE_S = 8
UPDATE = "connection.update-secret"
BLOCKED, UNBLOCKED = method_frame(0, b"\x00\x0a\x00\x3c\x04test"), method_frame(0, b"\x00\x0a\x00\x3d")


class Updates(WithTokens):
    def lasting(self):
        """The broker's id of each lasting connection, with the name that relmq gave it."""
        rows = stack("ctl", "list_connections", "vhost", "pid", "client_properties").stdout.splitlines()
        rows = [row.split("\t") for row in rows if row.startswith(self.name + "\t")]
        names = {pid: properties.split('"connection_name","')[1].split('"')[0] for _, pid, properties in rows}
        return {pid: name for pid, name in names.items() if not any(w in name for w in ("check", "reporter"))}

    def stay(self, connections):
        self.assertLessEqual(connections.items(), self.lasting().items(), self.logs())

    def wait_past(self, expires):
        self.until(lambda: time.time() > expires + 1)

    def use_tls(self):
        certificates.install(self.folder, "first")
        self.configure(rabbitmq={"host": "localhost", "port": int(ENV["RELMQ_AMQP_TLS_PORT"]),
                                 "tls": certificates.FILES | {"enabled": True}})

    def service(self, **keys):
        service = Service("http")
        self.addCleanup(service.close)
        self.handle(service.handler(), concurrency=4, handler_timeout="10m", **keys)
        return service

    def call_once_across_tokens(self):
        """Some call is open at every moment, and each one fails."""
        service = self.service(max_attempts=1, outage_limit="0s")
        expires = self.sidecar(LIFE_S)
        self.relay(), self.consumer()
        self.write(1)
        while time.time() < expires + LIFE_S:
            self.write(1)
            self.until(lambda: str(self.written) in service.open_ids())
            service.release(str(self.written - 1), 500)
            self.until_sql("SELECT COUNT(*) FROM message_failure", self.written - 1)
        service.follow(lambda _: 500)
        self.until_sql("SELECT COUNT(*) FROM message_failure", self.written)
        self.stop_all()
        self.assertEqual(sorted(map(int, service.ids())), list(range(1, self.written + 1)), "a call was doubled")

    def test_a_busy_call_once_queue_repeats_no_failed_call(self):
        self.call_once_across_tokens()

    def test_a_busy_call_once_queue_repeats_no_failed_call_over_tls(self):
        self.use_tls()
        self.call_once_across_tokens()

    def all_connections_stay_under_load(self):
        """The bodies take several frames and TLS records, so that the answer comes between large frames."""
        self.configure(rabbitmq={"heartbeat": "2s"})
        self.handle(PLUGIN, partitions=2)
        self.call("relmq", "setup")
        expires = self.sidecar(LIFE_S)
        self.start_all()
        self.all_work()
        before = self.lasting()
        for name in "relmq-publisher", "router", "failure publisher", "watch":
            self.assertIn(name, " ".join(before.values()))

        self.sql("ALTER TABLE effects MODIFY body MEDIUMBLOB")
        while time.time() < expires + LIFE_S:
            self.write(100)
            self.write(3, body="x" * 200_000)
            self.until_sql(f"SELECT COUNT(*) >= {self.written - 300} FROM effects", 1)
        self.all_arrive()
        self.stay(before)

        self.wait_past(time.time() + LIFE_S)  # now without traffic
        self.all_work()
        self.stay(before)
        self.stop_all()
        self.assertNotRegex(self.logs(), "403 ACCESS|credential expired|renew the token")

    def test_all_connections_stay_busy_and_idle(self):
        self.all_connections_stay_under_load()

    def test_all_connections_stay_busy_and_idle_over_tls(self):
        self.use_tls()
        self.all_connections_stay_under_load()

    def test_a_busy_consumer_takes_tokens_while_its_new_certificate_waits(self):
        self.use_tls()
        service = self.service()
        expires = self.sidecar(LIFE_S)
        self.relay(), self.consumer()
        self.write(1)
        self.until(service.open_ids, ["1"])
        certificates.install(self.folder, "second")
        self.wait_past(expires + LIFE_S)
        service.follow(lambda _: 200)
        self.until(lambda: self.connections("peer_cert_subject"), {"CN=second"})
        self.stop_all()
        self.assertEqual(service.ids(), ["1"], "the call was doubled")

    def test_a_refused_token_of_the_same_user_ends_no_connection(self):
        self.start_all()
        self.all_work()
        before = self.lasting()
        self.renew("start", key="another")
        for daemon in self.daemons:
            self.until_logged(daemon, "does not work yet")
        self.all_work()
        self.stay(before)

    def test_a_token_that_fits_no_frame_gets_new_connections(self):
        self.configure(rabbitmq={"frame_max": 8192})
        frame_max = erlang("application:get_env(rabbit, initial_frame_max, 4096).")
        self.addCleanup(erlang, f"application:set_env(rabbit, initial_frame_max, {frame_max}).")
        erlang("application:set_env(rabbit, initial_frame_max, 131072).")
        self.start_all()
        self.all_work()
        before = self.lasting()
        self.renew("start", padding=9000)
        self.until(lambda: not before.keys() & self.lasting().keys())
        self.all_work()
        self.stop_all()
        self.assertNotIn("FRAME_ERROR", self.logs().upper())

    def test_an_alarm_that_outlasts_a_token_cuts_no_consumer_and_charges_no_row(self):
        """The broker reads nothing of a blocked publisher, so no client can renew that connection."""
        self.configure(publisher={"max_attempts": 1})
        self.sidecar(LIFE_S)
        relay, _ = self.relay(), self.consumer()
        self.write(8)
        self.all_arrive()
        consumers = {pid: name for pid, name in self.lasting().items() if "consumer" in name}

        erlang("rabbit_alarm:set_alarm({{resource_limit, memory, node()}, []}).")
        try:
            self.write(8)
            self.until_logged(relay, "blocks publishers")
            self.wait_past(time.time() + LIFE_S)
        finally:
            erlang("rabbit_alarm:clear_alarm({resource_limit, memory, node()}).")
        self.all_arrive()
        self.stay(consumers)

    def test_an_answer_that_an_alarm_delays_comes_bytewise_on_the_same_connection(self):
        proxy = intercept(self, "rabbitmq")
        self.configure(rabbitmq={"heartbeat": "1s", "connect_timeout": "2s"})
        held = []

        def block(link):
            held.append((link, link.request))
            link.answer(BLOCKED)

        relay = self.relay()
        before = self.until(self.lasting)
        proxy.at(UPDATE, block)
        self.renew("start", 4000)
        self.until_logged(relay, "blocks publishers")
        self.wait_past(time.time() + 4)  # longer than connect_timeout, and than two heartbeats

        link, request = held[0]

        def bytewise(data):
            with link.lock:
                for byte in data:
                    link.client.sendall(bytes([byte]))

        link.answer = bytewise
        link.answer(UNBLOCKED)
        link.server.sendall(request)
        self.until_logged(relay, "accepts messages again")
        self.wait_past(time.time() + 3)  # after which an update without an answer is given up
        self.consumer()
        self.write(8)
        self.all_arrive()
        self.stay(before)

    def test_a_slow_retire_outlasts_its_token(self):
        relay = self.relay()
        self.write(600)
        self.until_sql("SELECT COUNT(*) FROM message_outbox", 0)
        self.stop(relay)
        del self.config["consumer"]
        self.configure(dlx={"queues": [{"queue": "heir", "tiers": ["100ms"]}]})
        self.call("relmq-test-declare")

        def a_second():
            end = time.time() + 1
            self.until(lambda: time.time() > end)

        intercept(self, "rabbitmq").at("basic.ack", after(a_second), times=12)
        self.sidecar(LIFE_S)
        self.assertIn("moved 600 message(s)", self.call("relmq", "queue", "retire", "orders", "--to", "heir", "--yes"))

    def recovers_from(self, action):
        proxy = intercept(self, "rabbitmq")
        self.configure(rabbitmq={"connect_timeout": "2s"})
        self.start_all()
        self.all_work()
        before = self.lasting()
        proxy.at(UPDATE, action, times=len(before))
        self.renew("start", 4000)
        self.until(lambda: not before.keys() & self.lasting().keys())
        self.all_work()
        self.stop_all()

    def test_each_connection_is_replaced_when_the_broker_does_not_answer(self):
        self.recovers_from(lambda _: False)

    def test_each_connection_is_replaced_when_the_update_breaks_it(self):
        self.recovers_from(cut)
