"""The installation on which the procedures are played: its queues and handlers, its daemons, and its messages.

Messages are written in named batches and numbered from 1. A handler inserts the batch and the number into `effects`."""

import itertools
import json
import shlex
import subprocess

from tests.rig import ALL_RIGHTS, ENV, Process, manage

from ..old_and_new import OLD
from .accounts import EVENTS, NO_BROKER, UPGRADED, Account, role_of
from .harness import Recorded

RELAY, CONSUMER = "relmq-publisher", "relmq-consumer"
ORDERS, BILLING, MAIL, SALES = "orders", "orders_billing", "orders_mail", "orders_sales"
KEY = "anna"
HOLDING = {"on_retry": "hold_key", "max_attempts": 5}
ANY_STATUS = (0, 1, 2, 3, 4)

# A row of `faults` makes a queue's handler fail for one batch, by a duplicate key in `refusals`.
TABLES = """
    CREATE TABLE effects (id SERIAL PRIMARY KEY, queue VARCHAR(40), batch VARCHAR(40), n INT);
    CREATE TABLE faults (queue VARCHAR(40), batch VARCHAR(40));
    CREATE TABLE refusals (id INT NOT NULL PRIMARY KEY);
    INSERT INTO refusals VALUES (1)"""


def queue(queue_name: str, *routing_keys: str, **keys) -> dict:
    """An entry of consumer.queues, which is bound to the exchange "shop" with these routing keys. A failed
    message is parked at once, unless the keys give it more attempts."""
    entry = {"queue": queue_name, "max_attempts": 1, "handler": {"kind": "sql", "statements": [
        f"INSERT INTO refusals SELECT 1 FROM faults WHERE queue = '{queue_name}' AND batch = :payload.batch",
        f"INSERT INTO effects (queue, batch, n) VALUES ('{queue_name}', :payload.batch, :payload.n)"]}}
    entry["on_error"] = "attempt"  # the default would take a failing batch for an outage
    if routing_keys:
        entry["bindings"] = [{"exchange": "shop", "routing_key": key} for key in routing_keys]
    return entry | keys


def ranges(messages: list[tuple[str, int]]) -> str:
    """Describes pairs of a batch and a number without losing their order, as in "first 1-20, late 3"."""
    def batch_and_offset(numbered):
        place, (batch, n) = numbered
        return batch, n - place

    parts = []
    for (batch, _), group in itertools.groupby(enumerate(messages), batch_and_offset):
        first, *rest = (n for _, (_, n) in group)
        parts.append(f"{batch} {first}-{rest[-1]}" if rest else f"{batch} {first}")
    return ", ".join(parts)


class Shop(Recorded):
    def prepare(self) -> None:
        super().prepare()
        self.uses: set[str] = set()  # what the accounts need further rights for; a use is never taken back
        self.accounts: dict[tuple, Account] = {}
        self.vhosts = [self.name]
        self.running: dict[str, Process] = {}
        self.markers = itertools.count(1)

        self.sql(TABLES)
        self.consume(queue(ORDERS))

    # The configuration

    def consume(self, *queues: dict, others: tuple = ()) -> None:
        """Replaces the file's queues. A retry waits for an hour, so that only an operator ends the wait."""
        names = [entry["queue"] for entry in queues] + list(others)
        ladders = [{"queue": name, "tiers": ["1h"]} for name in names]
        self.configure(consumer={"queues": list(queues)}, dlx={"queues": ladders})
        if any("bindings" in entry for entry in queues):
            self.uses.add(EVENTS)

    def use_no_broker(self) -> None:
        self.configure(broker="none")
        self.uses.add(NO_BROKER)

    # The broker

    def create_vhost(self, vhost: str) -> None:
        manage("PUT", f"vhosts/{vhost}", {})
        if vhost not in self.vhosts:
            self.vhosts.append(vhost)
            self.addCleanup(manage, "DELETE", f"vhosts/{vhost}")

        manage("PUT", f"permissions/{vhost}/{ENV['RELMQ_AMQP_USER']}", ALL_RIGHTS)
        for account in self.accounts.values():
            account.admit(vhost)

    def replace_broker(self) -> None:
        """Leaves the virtual host and the accounts as an operator creates them on a new broker."""
        manage("DELETE", f"vhosts/{self.name}")
        self.create_vhost(self.name)

    def purge(self, *queues: str) -> None:
        """Loses the messages of these queues, without a sign that a queue was lost."""
        for name in queues:
            manage("DELETE", f"queues/{self.name}/{name}/contents")

    def work_queues(self) -> list[str]:
        """The names of the broker's queues. A parking queue counts under the name of its work queue."""
        queues = manage("GET", f"queues/{self.name}?columns=name")
        return sorted({each["name"].split(".")[0] for each in queues})

    # Commands and daemons

    def account(self, role: str) -> Account:
        """Creates the account at its first use, because a grant on a table needs that table."""
        key = role, frozenset(self.uses if self.programs == OLD else self.uses | {UPGRADED})
        if key not in self.accounts:
            self.accounts[key] = Account(self, *key)
            for vhost in self.vhosts:
                self.accounts[key].admit(vhost)
        return self.accounts[key]

    def login(self, role: str) -> dict:
        """The options of call() and start() that run a program under the account of this role."""
        account = self.account(role)
        broker = {"user": account.name}
        if account.tag:
            broker["management_url"] = f"http://127.0.0.1:{ENV['RELMQ_MGMT_PORT']}"
        return {"config": {"mysql": {"user": account.name}, "rabbitmq": broker},
                "env": {"RELMQ_MYSQL_PASSWORD": account.password, "RELMQ_RABBITMQ_PASSWORD": account.password}}

    def attempt(self, line: str, **options) -> subprocess.CompletedProcess:
        """Runs a command line under its account, and records nothing."""
        command = shlex.split(line, comments=True)
        return self.capture(*command, status=ANY_STATUS, **self.login(role_of(line)), **options)

    def operate(self, line: str, status: int = 0, added_today: str = "", **options) -> str:
        """Runs a command line under its account, records the exit status, and returns the standard output.
        `added_today` is what an upgrade step adds to the line."""
        ended = self.attempt(line if self.is_release else f"{line} {added_today}", **options)
        self.outputs.append(f"$ {line}\n{ended.stdout[-1500:]}{ended.stderr[-1500:]}")
        self.expect(line, ended.returncode, status)
        return ended.stdout

    def install(self) -> None:
        self.operate("relmq setup")

    def launch(self, *lines: str) -> None:
        """Starts these daemons, or else the relay and the consumer."""
        for line in lines or (RELAY, CONSUMER):
            self.running[line] = self.start(*line.split(), **self.login(role_of(line)))

    def halt(self, *lines: str) -> None:
        """Stops these daemons, or else all."""
        for line in lines or list(self.running):
            process = self.running.pop(line)
            self.assertIsNone(process.poll(), f"{line} ended by itself:\n{process.log()}")
            self.stop(process)

    def restart(self, *lines: str) -> None:
        """Restarts these daemons with the present file, or else the relay and the consumer."""
        for line in lines or (RELAY, CONSUMER):
            self.halt(line)
            self.launch(line)

    def problems(self) -> list[str]:
        status = json.loads(self.attempt("relmq status --json").stdout)
        return sorted({problem["name"] for problem in status["problems"]})

    # Messages

    def write(self, batch: str, count: int, to: str = ORDERS, exchange: str = "", key: str = KEY) -> None:
        """The ids are BATCH-1, BATCH-2 and so on."""
        rows = [(f"{batch}-{n}", exchange, to, key, json.dumps({"batch": batch, "n": n})) for n in range(1, count + 1)]
        self.sql("INSERT INTO message_outbox (msg_id, exchange, routing_key, business_key, payload) VALUES "
                 + ", ".join(["%s"] * count), *rows)

    def publish(self, batch: str, count: int, routing_key: str = "order.placed") -> None:
        self.write(batch, count, routing_key, "shop")

    def break_handler(self, batch: str, queue_name: str = ORDERS) -> None:
        self.sql("INSERT INTO faults VALUES (%s, %s)", queue_name, batch)

    def mend_handlers(self) -> None:
        self.sql("DELETE FROM faults")

    def park(self, batch: str, count: int) -> None:
        """Has the running consumer park a new batch, whose key is its name."""
        self.break_handler(batch)
        self.write(batch, count, key=batch)
        self.until(lambda: sum(name == batch for name, _ in self.parked()), count)

    def hold_key(self) -> None:
        """One message waits for its retry, and five wait behind it. The queue must have the keys HOLDING."""
        self.break_handler("failing")
        self.write("failing", 1)
        self.write("behind", 5)
        self.until_sql("SELECT COUNT(*), SUM(attempts) FROM message_deferred", "6 1")

    def parked(self) -> list[tuple[str, int]]:
        listing = self.attempt("relmq parked list --json")
        self.assertEqual(listing.returncode, 0, listing.stderr)
        ids = (json.loads(line)["id"].split("-") for line in listing.stdout.splitlines())
        return sorted((batch, int(n)) for batch, n in ids)

    def until_sent(self) -> None:
        self.until_sql("SELECT COUNT(*) FROM message_outbox WHERE status = 0", 0)

    def settle(self, key: str = KEY) -> None:
        """Waits until the consumer has dealt with all that was sent with this key, whatever became of it. A marker with
        the same key follows those messages through each queue, so no wait depends on what the test expects."""
        self.until_sent()
        marker = f"marker{next(self.markers)}"
        queues = [entry["queue"] for entry in self.config["consumer"]["queues"]]
        for name in queues:
            self.write(f"{marker}{name}", 1, name, key=key)

        self.until_sql(f"SELECT COUNT(*) FROM effects WHERE batch LIKE '{marker}orders%'", len(queues))
        self.until_sent()

    def effects(self) -> dict[str, str]:
        """What the handler of each queue has done, in its order."""
        rows = self.rows("SELECT queue, batch, n FROM effects WHERE batch NOT LIKE 'marker%' ORDER BY queue, id")
        by_queue = itertools.groupby(rows, lambda row: row[0])
        return {name: ranges([(batch, n) for _, batch, n in group]) for name, group in by_queue}

    def expect_effects(self, expected: dict[str, str], key: str = KEY) -> None:
        self.settle(key)
        self.expect("effects", self.effects(), dict(sorted(expected.items())))

    def expect_parked(self, expected: str) -> None:
        """A consumer parks beside its work, so a marker can take effect first. A clean stop ends the parking."""
        self.restart(CONSUMER)
        self.expect("parked", ranges(self.parked()), expected)


class WithoutBroker:
    """Stands before a class of procedures, to play them with "broker": "none"."""

    def prepare(self) -> None:
        super().prepare()
        self.use_no_broker()
