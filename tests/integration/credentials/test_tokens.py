"""Broker connections whose credentials expire: tokens of RabbitMQ's own OAuth 2 plugin, and client certificates."""

import base64
import hmac
import json
import re
import secrets
import threading
import time
from pathlib import Path

from tests.integration.handlers.calls.service import Service
from tests.integration.programs.stalls.shop import PLUGIN, Shop
from tests.rig import ENV, SOURCE, stack

from . import certificates

KEY = secrets.token_hex(32)
PLUGIN_ON = f"""
    {{ok, _}} = application:ensure_all_started(rabbitmq_auth_backend_oauth2),
    application:set_env(rabbitmq_auth_backend_oauth2, resource_server_id, <<"mq">>),
    application:set_env(rabbitmq_auth_backend_oauth2, key_config, [{{signing_keys, #{{<<"k">> => {{map,
        #{{<<"alg">> => <<"HS256">>, <<"kty">> => <<"MAC">>, <<"value">> => <<"{KEY}">>}}}}}}}}]),
    application:set_env(rabbit, auth_backends, [rabbit_auth_backend_internal, rabbit_auth_backend_oauth2])."""
PLUGIN_OFF = "application:set_env(rabbit, auth_backends, [rabbit_auth_backend_internal])."


def erlang(text):
    return stack("ctl", "eval", text).stdout.strip()


def encoded(data):
    return base64.urlsafe_b64encode(data).decode().rstrip("=")


def token(subject, expires, padding=0, key=KEY, tags=("administrator",)):
    scope = [f"mq.{right}:*/*" for right in ("read", "write", "configure")] + [f"mq.tag:{tag}" for tag in tags]
    claims = {"sub": subject, "client_id": subject, "aud": ["mq"], "exp": expires, "scope": scope, "pad": "x" * padding}
    signed = ".".join(encoded(json.dumps(part).encode()) for part in ({"alg": "HS256", "kid": "k"}, claims))
    return f"{signed}.{encoded(hmac.digest(key.encode(), signed.encode(), 'sha256'))}"


class Connected(Shop):
    def connections(self, column):
        """The different values of a column among this virtual host's connections."""
        rows = stack("ctl", "list_connections", "vhost", column).stdout.splitlines()
        return {row.split("\t")[1] for row in rows if row.startswith(self.name + "\t")}

    def start_all(self):
        self.relay(), self.consumer()
        self.daemon("relmq", "parked", "watch", says="watch")

    def reject(self, count=1):
        rows = ["('orders', 'reject')"] * count
        self.sql("INSERT INTO message_outbox (routing_key, payload) VALUES " + ",".join(rows))

    def all_work(self):
        self.write(8)
        self.all_arrive()
        self.sql("DELETE FROM message_parked")
        self.reject()
        self.until_sql("SELECT COUNT(*) FROM message_parked", 1)

    def logs(self):
        return "".join(daemon.log() for daemon in self.daemons)


class WithTokens(Connected):
    @classmethod
    def setUpClass(cls):
        cls.addClassCleanup(erlang, PLUGIN_OFF)
        erlang(PLUGIN_ON)
        # Such a broker closes a connection when its token expires. An older one only refuses what the connection asks.
        cls.closes = tuple(map(int, re.findall(r"\d+", erlang("rabbit_misc:version().")))) >= (4, 2, 6)

    def setUp(self):
        super().setUp()
        del self.env["RELMQ_RABBITMQ_PASSWORD"]
        self.configure(rabbitmq={"user": "oauth", "password_file": "token",
                                 "management_url": f"http://127.0.0.1:{ENV['RELMQ_MGMT_PORT']}"})
        self.renew("start")

    def renew(self, subject, life_s=3600, **options):
        """Returns when the token expires."""
        expires = int(time.time()) + life_s
        (self.folder / "token.new").write_text(token(subject, expires, **options) + "\n")
        (self.folder / "token.new").replace(self.folder / "token")
        return expires

    def sidecar(self, life_s):
        """Renews the token after a quarter of its life. Returns when the first token expires."""
        def run():
            while not over.wait(life_s / 4):
                self.renew("sidecar", life_s)

        over, thread = threading.Event(), threading.Thread(target=run)
        self.addCleanup(thread.join)
        self.addCleanup(over.set)
        thread.start()
        return self.renew("sidecar", life_s)


class Tokens(WithTokens):
    def test_each_connection_takes_another_users_token_before_any_refusal(self):
        self.start_all()
        self.all_work()
        self.renew("second")
        self.until(lambda: self.connections("user"), {"second"})
        self.all_work()
        self.stop_all()
        self.assertNotRegex(self.logs(), r"\b403\b|backoff")

    def traffic_outlasts_tokens(self):
        expires = self.sidecar(8)
        self.start_all()
        self.consumer()
        while time.time() < expires + 8:
            self.write(200)
            self.until_sql(f"SELECT COUNT(*) >= {self.written - 400} FROM effects", 1)
        self.all_work()
        self.stop_all()

    def test_traffic_outlasts_several_tokens(self):
        self.call("relmq", "setup")
        self.traffic_outlasts_tokens()

    def test_partitions_outlast_several_tokens(self):
        self.handle(PLUGIN, partitions=3)
        self.call("relmq", "setup")
        self.traffic_outlasts_tokens()

    def test_a_late_renewal_is_an_outage_and_charges_no_row(self):
        self.configure(publisher={"max_attempts": 1})
        expires = self.renew("first", 6)
        self.start_all()
        self.until(lambda: time.time() > expires + 1)
        self.write(1)
        self.until_logged(self.daemons[0], "with a token that expired at")
        self.assertEqual(self.sql("SELECT status, retry_count FROM message_outbox"), "0 0")
        self.assertIn("with a token that expired at", self.call("relmq", "status", "--problems", status=1))
        self.renew("second")
        self.all_work()
        self.stop_all()

    def test_status_tells_of_a_consumer_that_cannot_park(self):
        (self.folder / "own").write_text(token("consumer", expires := int(time.time()) + 6))
        consumer = self.start("relmq-consumer", config={"rabbitmq": {"password_file": "own"}})
        self.relay()
        self.until(lambda: time.time() > expires + 1)
        self.reject()
        said = "no-consumer" if self.closes else "cannot retry, park .* token that expired"
        self.until(lambda: re.search(said, self.call("relmq", "status")))
        (self.folder / "own").write_text(token("consumer", 2**31))
        self.until(lambda: "1 of 1 parked" in self.call("relmq", "parked", "replay"))
        self.until(lambda: not re.search("cannot retry|no-consumer", self.call("relmq", "status")))
        self.stop(consumer)

    def test_a_long_call_outlasts_the_token_of_a_former_user_and_stops_no_other(self):
        service = Service("http")
        self.addCleanup(service.close)
        service.follow(lambda call: None if call.id == "1" else 200)
        self.handle(service.handler(), concurrency=4, handler_timeout="10m")
        expires = self.renew("first", 6)
        self.start_all()
        self.write(1)
        self.until(service.open_ids, ["1"])
        self.renew("second")
        # The broker forgets what it has allowed a channel once a minute.
        self.until(lambda: time.time() > expires + 65, within_s=80)
        self.write(1)
        self.until(service.ids, ["1", "2"])
        service.release("1", 422)
        service.follow(lambda _: 422)
        self.until_sql("SELECT msg_id FROM message_parked", "1")
        self.until(lambda: self.connections("user"), {"second"})
        self.stop_all()
        self.assertEqual(service.ids(), ["1", "2", "1"] if self.closes else ["1", "2"])

    def test_a_bad_token_ends_no_connection(self):
        self.start_all()
        self.renew("second")
        self.until(lambda: self.connections("user"), {"second"})
        self.renew("forged", key="another")
        for daemon in self.daemons:
            self.until_logged(daemon, "does not work yet")
        self.write(8)
        self.all_arrive()
        self.until(lambda: self.connections("user"), {"second"})
        stack("ctl", "close_all_user_connections", "second", "test")
        self.all_work()
        self.until(lambda: self.connections("user"), {"second"})
        self.renew("third")
        self.until(lambda: self.connections("user"), {"third"})
        self.stop_all()

    def test_a_slow_replay_outlasts_its_token(self):
        self.relay(), self.consumer()
        self.reject(300)
        self.until_sql("SELECT COUNT(*) FROM message_failure", 300)
        self.stop_all()
        self.sidecar(6)
        self.assertRegex(self.call("relmq", "parked", "replay", "--yes", "--rate", "20"), r"\b300 of 300 parked")
        self.assertRegex(self.call("relmq", "parked", "replay"), r"\b0 of 0 parked")

    def restart_broker(self, advanced_config):
        (Path(ENV["RELMQ_STACK_DIR"]) / "broker/advanced.config").write_text(advanced_config)
        stack("restart-broker")
        erlang(PLUGIN_ON)

    def test_a_token_of_64_kib_works_with_the_settings_of_the_guide(self):
        self.renew("long", padding=3200)
        if not self.closes:  # the newer management plugin takes this size
            erlang("application:set_env(rabbit, initial_frame_max, 8192).")  # so that the login over AMQP works
            self.assertIn("max_header_value_length", self.call("relmq", "setup", status=1))
        self.renew("large", padding=next(n for n in range(48000, 50000) if len(token("large", 2**31, n)) >= 2**16))
        self.assertIn("initial_frame_max", self.call("relmq-test-declare", status=1))
        self.addCleanup(self.restart_broker, "[].\n")
        guide = (SOURCE / "docs/guides/CREDENTIALS.md").read_text()
        before, after = re.search(r"(?s)```erlang\n(.*?){port, 15672}(.*?)```", guide).groups()
        self.restart_broker(f'{before}{{ip, "127.0.0.1"}}, {{port, {ENV["RELMQ_MGMT_PORT"]}}}{after}')
        self.assertIn("verified", self.call("relmq", "setup"))
        self.start_all()
        self.all_work()
        self.stop_all()


class ClientCertificates(Connected):
    def setUp(self):
        super().setUp()
        secure = {"host": "localhost", "tls": certificates.FILES | {"enabled": True}}
        self.configure(mysql=secure, rabbitmq=secure | {"port": int(ENV["RELMQ_AMQP_TLS_PORT"])})

    def test_each_connection_takes_a_new_certificate(self):
        certificates.install(self.folder, "first")
        self.start_all()
        self.all_work()
        certificates.install(self.folder, "second")
        self.until(lambda: self.connections("peer_cert_subject"), {"CN=second"})
        self.all_work()
        self.stop_all()

    def test_an_expired_certificate_is_named(self):
        certificates.install(self.folder, "old", until_s=-60)
        self.assertIn("rabbitmq.tls.cert_file expired at", self.call("relmq-test-declare", status=1))
        self.assertIn("mysql.tls.cert_file expired at", self.call("relmq", "migrate", status=1))
