"""place.py - where one sequence is played: two services, a virtual host, and an AMQP client without an inbox.

This module finds out where the messages are. For that it reads queues and tables, and asks no program of relmq."""
import collections
import contextlib
import itertools
import json
import socket
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pika
import pika.exceptions

from rig.servers import Broker, Database, NoBroker, Stack
from sequences.model import PLAIN_EVENTS, Pair, Sight, queue_of
from sequences.service import EXCHANGE, Service, expect
from sequences.steps import OWNERS, PLAIN, SERVICES

# The id by which the model knows a row's message. A conflict has another message's msg_id, or a new one.
ID = "COALESCE(JSON_UNQUOTE(JSON_EXTRACT(NULLIF(CONVERT(payload USING utf8mb4), ''), '$.id')), msg_id)"
# The queues with a key that is due or running. Behind a first row that waits for its retry, the whole key waits.
DUE_LISTS = """SELECT DISTINCT consumer FROM message_deferred WHERE (attempts = 0 OR starts > 0
    OR next_attempt_at IS NULL OR next_attempt_at < NOW(6) + INTERVAL 1 MINUTE)
    AND position IN (SELECT MIN(position) FROM message_deferred GROUP BY consumer, business_key)"""
FAILED_LISTS = f"""SELECT consumer, {ID} FROM message_deferred WHERE (consumer, business_key) IN
    (SELECT consumer, business_key FROM message_deferred WHERE attempts > 0)"""
EFFECTS = "SELECT queue, message FROM effects WHERE message NOT LIKE 'marker-%' ORDER BY id"
FIRST_FAILED = """SELECT msg_id FROM message_deferred WHERE consumer = %s AND attempts > 0
    AND position IN (SELECT MIN(position) FROM message_deferred GROUP BY consumer, business_key)"""
DUPLICATES = "SELECT consumer, msg_id, duplicate_of FROM message_inbox WHERE state = 1 AND duplicate_of IS NOT NULL"


def reserve_port() -> socket.socket:
    """While this socket is bound, the kernel gives its port to nobody else, but `relmq serve` can listen on it."""
    reserved = socket.socket()
    reserved.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
    reserved.bind(("127.0.0.1", 0))
    return reserved


class Place:
    def __init__(self, stack: Stack, broker: Broker | NoBroker, name: str, traits: frozenset[str]) -> None:
        self.stack, self.broker, self.name, self.traits = stack, broker, name, traits
        self.has_broker = "broker" in traits
        self.services: dict[str, Service] = {}
        self.at_plain: collections.Counter[Pair] = collections.Counter()
        self.contents: dict[str, list[str]] = {}  # of tiers and parking queues, as last read
        self.markers = itertools.count(1)
        self.connection: pika.BlockingConnection | None = None
        self.ports = {service: reserve_port() for service in (*SERVICES, "no broker")}

    def _keys(self, service: str) -> dict[str, Any]:
        ports = {name: reserved.getsockname()[1] for name, reserved in self.ports.items()}
        rabbitmq: dict[str, Any] = {"host": "127.0.0.1", "port": ports["no broker"]}
        if self.has_broker:
            rabbitmq |= {"port": int(self.stack.env["RELMQ_AMQP_PORT"]), "vhost": self.name, "connect_timeout": "30s"}
        if "management" in self.traits:
            rabbitmq["management_url"] = f"http://127.0.0.1:{self.stack.env['RELMQ_MGMT_PORT']}"
        queue = {"on_retry": "hold_key" if "hold-key" in self.traits else "pass"}
        if self.parking_holds:
            queue["on_park"] = "hold_key"
        return {"broker": "rabbitmq" if self.has_broker else "none", "rabbitmq": rabbitmq,
                "audit": "audit" in self.traits, "serve": {"port": ports[service], "cache": "1s"},
                "services": [{"name": other, "url": f"http://127.0.0.1:{ports[other]}", "timeout": "30s"}
                             for other in SERVICES if other != service],
                "queue": queue}

    @property
    def parking_holds(self) -> bool:
        return "park-holds" in self.traits

    def open(self, folder: Path, programs: str, note: Callable[[str], None]) -> None:
        for service in SERVICES:
            self.services[service] = Service(service, self.stack, f"relmq_{self.name}_{service}", folder, programs,
                                             self._keys(service), note)
        if self.has_broker:
            self.add_vhost()

    def close(self, keeps_data: bool) -> None:
        for service in self.services.values():
            service.close()
            if not keeps_data:
                Database(self.stack).ask(f"DROP DATABASE {service.database.name}")
        if self.connection and not keeps_data:
            self.remove_vhost()
        for reserved in self.ports.values():
            reserved.close()

    def owner(self, name: str) -> Service:
        return self.services[OWNERS[queue_of(name)]]

    def answers(self, service: str) -> bool:
        with socket.socket() as client:
            return client.connect_ex(self.ports[service].getsockname()) == 0

    # --- the broker

    def add_vhost(self) -> None:
        """The plain client declares what it needs."""
        self.broker.add_vhost(self.name)
        login = pika.PlainCredentials(self.stack.env["RELMQ_AMQP_USER"], self.stack.env["RELMQ_AMQP_PASSWORD"])
        self.connection = pika.BlockingConnection(pika.ConnectionParameters(
            "127.0.0.1", int(self.stack.env["RELMQ_AMQP_PORT"]), self.name, login, heartbeat=0, stack_timeout=60))
        self.channel = self.connection.channel()
        self.channel.exchange_declare(EXCHANGE, "topic", durable=True)
        self.channel.queue_declare(PLAIN, durable=True)
        for event in PLAIN_EVENTS:
            self.channel.queue_bind(PLAIN, EXCHANGE, event)

    def remove_vhost(self) -> None:
        with contextlib.suppress(pika.exceptions.AMQPError):
            self.connection.close()
        self.connection = None
        self.broker.api("DELETE", f"vhosts/{self.name}", timeout=120)

    def count(self, name: str) -> int | None:
        """The ready messages, or None if the queue does not exist."""
        try:
            return self.channel.queue_declare(name, passive=True).method.message_count
        except pika.exceptions.ChannelClosedByBroker:
            self.channel = self.connection.channel()
            return None

    def exists(self, name: str) -> bool:
        if self.has_broker:
            return self.count(name) is not None
        return bool(self.owner(name).ask("SELECT 1 FROM relmq_layout WHERE queue = %s", name))

    def _take_all(self, name: str, auto_ack: bool) -> list[str]:
        ids = []
        while (body := self.channel.basic_get(name, auto_ack)[2]) is not None:
            ids.append(json.loads(body)["id"])
        return ids

    def _read(self, name: str) -> list[str]:
        """Reading takes the messages for a moment, which the audit can notice. So it happens only after a change."""
        count = self.count(name) or 0
        if count != len(self.contents.get(name, ())):
            self.contents[name] = ids = self._take_all(name, auto_ack=False) if count else []
            if ids:
                self.channel.basic_nack(0, multiple=True, requeue=True)
                expect(lambda: (self.count(name) or 0) >= len(ids), f"the return of the messages of {name}")
        return self.contents.get(name, [])

    # --- rest

    def _until(self, check: Callable[[], object], what: str) -> None:
        def alive_and_checked() -> object:
            for service in self.services.values():
                service.expect_alive()
            return check()

        expect(alive_and_checked, what)

    def come_to_rest(self, consumed: list[str]) -> None:
        """Waits until all rows are sent, and the consumers have worked these queues off."""
        for service in self.services.values():
            if "relay" in service.running:
                self._until(lambda: not service.ask("SELECT 1 FROM message_outbox WHERE status = 0 LIMIT 1"),
                            f"an empty outbox at {service.name}")
        marker = f"marker-{next(self.markers)}"
        for name in consumed if self.has_broker else ():
            self.channel.basic_publish("", name, json.dumps({"id": marker, "request": marker}), pika.BasicProperties(
                message_id=marker, content_type="application/json"))
        for name in consumed:
            service, inbox = self.owner(name), queue_of(name)
            if self.has_broker:
                self._until(lambda: service.ask("SELECT 1 FROM effects WHERE queue = %s AND message = %s",
                                                queue_of(name), marker), f"the marker of {name}")
            self._until(lambda: (inbox,) not in service.ask(DUE_LISTS), f"the due messages of {name}")

    def look(self, names: list[str], consumed: list[str]) -> Sight:
        """Reads the places in the order in which a message passes them."""
        sight = Sight(collections.Counter(), set(), set(), set(), {})
        for service in self.services.values():
            inboxes = {queue_of(name) for name in consumed}
            sight.waiting.update((queue_of(name), id_) for name, id_ in service.ask(
                f"SELECT routing_key, {ID} FROM message_outbox WHERE status <> 1 AND exchange = ''")
                + service.ask(FAILED_LISTS if not self.has_broker else f"SELECT consumer, {ID} FROM message_deferred"))
            if not self.has_broker:
                sight.backlogs.update(queue_of(inbox) for (inbox,) in service.ask(DUE_LISTS) if inbox not in inboxes)
            sight.parked.update((queue_of(name), id_) for name, id_ in service.ask(
                f"SELECT queue, {ID} FROM message_parked WHERE replayed_at IS NULL"))
        for name in names if self.has_broker else ():
            if name not in consumed and self.count(name):
                sight.backlogs.add(queue_of(name))
            sight.parked.update((queue_of(name), id_) for id_ in self._read(f"{name}.parked"))
        if self.has_broker:
            self.at_plain.update((PLAIN, id_) for id_ in self._take_all(PLAIN, auto_ack=True))
        sight.effects.update(self.at_plain)
        for service in self.services.values():
            # Before the effects, so that each duplicate's holder is among them.
            sight.duplicates.update(((inbox, id_), first) for inbox, id_, first in service.ask(DUPLICATES))
            sight.effects.update(service.ask(EFFECTS))
        return sight

    def first_failed(self, name: str) -> list[str]:
        """The ids of the failed messages that are first in their key's list."""
        owner = self.owner(name)
        return [id_ for (id_,) in owner.ask(FIRST_FAILED, queue_of(name))]

    def missing(self, service: Service) -> set[tuple[str, str]]:
        """The manual's list of what the audit names, as pairs of a queue's name and an id."""
        return set(service.ask("SELECT queue, msg_id FROM message_sought WHERE state = 4"))
