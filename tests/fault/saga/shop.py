"""shop.py - the world of the run with sagas: an order service with two coordinators, and three participants.

Stock has sql handlers, payment has exec handlers, and shipping is the Python program of examples/saga. Each has its
own store and runs twice. Without a broker, all services share relmq's tables, and shipping has exec handlers too."""
import contextlib
import os
import sqlite3

from check_status import Progress
from faults import Fault
from rig.servers import ERRORS, Failed, wait_until
from world import HERE, PATIENCE_S, PYTHON, TABLES_FOR_BROKER, World, close_killed_actions, ladders

from saga import books, payment

STEPS = [
    {"name": "stock", "command": "stock.reserve", "undo": "stock.release"},
    {"name": "payment", "command": "payment.charge", "undo": "payment.refund"},
    {"name": "shipping", "command": "shipping.book", "undo": "shipping.cancel"},
]
# A hasty saga is often late, so its undos race with its commands. A patient saga is never late, so no time-out can
# hide a lost command or answer.
SAGAS = [{"name": name, "queue": name, "within": within, "undo": "order.cancel", "done": "order.done", "steps": STEPS}
         for name, within in (("hasty", "1s"), ("patient", "1d"))]
RUNNING, STUCK = 1, 3
SENT = 1
HARMS = {"neither DONE nor UNDONE": "stranded", "with a missing, doubled or leftover effect": "wrong effects"}


def queue(name, handler, **keys):
    return {"queue": name, "max_attempts": 8, "handler": handler, **keys}


def sql(*statements):
    return {"kind": "sql", "statements": statements}


ORDER_QUEUES = [
    queue("order.done", sql("INSERT INTO outcomes (order_id, outcome, parcel, receipt) VALUES (:payload.order_id,"
                            " 'confirmed', :header.saga-reply-shipping, :header.saga-reply-payment)")),
    queue("order.cancel", sql("INSERT INTO outcomes (order_id, outcome) VALUES (:payload.order_id, 'cancelled')")),
]
STOCK_QUEUES = [
    queue("stock.reserve", sql(
        "INSERT INTO relmq_stock.moves (order_id, pieces) VALUES (:payload.order_id, 0 - :payload.pieces)",
        {"sql": "UPDATE relmq_stock.stock SET pieces = pieces - :payload.pieces"
                " WHERE article = :payload.article AND pieces >= :payload.pieces", "changes": "required"})),
    queue("stock.release", sql(
        "INSERT INTO relmq_stock.moves (order_id, pieces) VALUES (:payload.order_id, :payload.pieces)",
        "UPDATE relmq_stock.stock SET pieces = pieces + :payload.pieces WHERE article = :payload.article"),
        undoes="stock.reserve"),
]


def external(command, undo, program, store):
    handler = {"kind": "exec", "command": [PYTHON, os.path.join(HERE, "saga", program), store]}
    return [queue(command, handler, handler_timeout="5s"), queue(undo, handler, handler_timeout="5s", undoes=command)]


def operate(command, state):
    """An operator gives a command for some sagas in this state. The tool may be killed, or come too late."""

    def strike(world, _target, seconds):
        with contextlib.suppress(*ERRORS):
            for (saga,) in world.orders.ask(f"SELECT id FROM message_saga WHERE state = {state} LIMIT 3"):
                world.tool("relmq", "saga", command, saga.decode(), killed_after=seconds)

    return strike


class SagaWorld(World):
    UNIT = "sagas"
    CURVES = ("done", "undone")
    VERDICTS = ("Stock, shipments and money add up", "Something does not add up")
    QUEUES = ("patient", "hasty", "stock.reserve", "stock.release", "payment.charge", "payment.refund")
    TABLES = ("message_saga", "message_outbox", "message_inbox", "relmq_stock.stock", "relmq_stock.message_outbox",
              "relmq_payment.message_inbox", "relmq_payment.message_outbox")
    HANDLERS = ("payment-1", "payment-2")
    PUBLISHERS = ("relay-order-1", "relay-stock-1", "relay-payment-1", "shipping-1", "shipping-2")
    PERSON = [Fault("relmq saga undo", operate("undo", RUNNING), 2, (0.1, 1)),
              Fault("relmq saga retry", operate("retry", STUCK), 1, (0.1, 1))]
    DATABASES = {"order": "relmq", "stock": "relmq_stock", "payment": "relmq_payment"}
    SAGAS = SAGAS

    def __init__(self, args):
        super().__init__(args)
        self.orders = self.database  # the server that has the order service's database
        self._fill_stores()
        if self.has_broker:
            self._start_shipping()
        else:
            self.DATABASES = dict.fromkeys((*self.DATABASES, "shipping"), "relmq")
            self.TABLES = (*self.TABLES[:4], *TABLES_FOR_BROKER)
            self.HANDLERS += ("shipping-1", "shipping-2")
            self._start_service("shipping", external("shipping.book", "shipping.cancel", "carrier.py",
                                                     self.path("shipping.db")))
        self._start_service("stock", STOCK_QUEUES)
        self._start_service("payment", external("payment.charge", "payment.refund", "payment.py",
                                                self.path("payment.db")))
        self._start_service("order", ORDER_QUEUES, self.SAGAS)
        self.person = self._configure("person", dlx=ladders(self.QUEUES))
        if self.has_broker:
            wait_until(lambda: "shipping.parked" in self.broker.queues(), 60, "the queues of the shipping service")
        self._run("writer-1", [PYTHON, "-m", "saga.writer", str(args.rate), str(args.messages or 0)],
                  RELMQ_MYSQL_PORT=self._writer_port("writer-1"), PYTHONPATH=HERE)

    def _fill_stores(self):
        with open(os.path.join(HERE, "saga/schema.sql"), encoding="utf-8") as file:
            self.database.stack.run("sql", "relmq", stdin=file)
        self.database.ask("INSERT INTO relmq_stock.stock VALUES " + ", ".join(map(str, books.STOCK.items())))
        with contextlib.closing(sqlite3.connect(self.path("payment.db"))) as store, store:
            store.executescript(payment.SCHEMA)
            store.executemany("INSERT INTO accounts VALUES (?, ?)", books.BALANCES.items())

    def _start_service(self, name, queues, sagas=()):
        sections = {"mysql": {"database": self.DATABASES[name]}, "consumer": {"queues": queues}, "sagas": sagas,
                    "dlx": ladders(each["queue"] for each in (*queues, *sagas))}
        self.person = self._configure(f"person-{name}", **sections)
        self.tool("relmq", "migrate")
        self.declare()
        self._serve()
        self._run_daemon(f"relay-{name}-1", "relmq-publisher", **sections)
        for i in 1, 2:
            self._run_daemon(f"{name}-{i}", "relmq-consumer", **sections)

    def _bystanders_database(self):
        return self.orders

    def _server(self, database):
        return self.orders if database == "relmq" else self.database

    def _start_shipping(self):
        account = f"{self.environment['RELMQ_AMQP_USER']}:{self.environment['RELMQ_AMQP_PASSWORD']}"
        for name in ("shipping-1", "shipping-2"):
            link = self._link(f"{name} to broker")
            urls = [f"amqp://{account}@127.0.0.1:{link.door(node.port)}/%2F?heartbeat=2" for node in self.broker.nodes]
            self._run(name, [PYTHON, os.path.join(HERE, "../../examples/saga/shipping.py"), self.path("shipping.db")],
                      AMQP_URL=" ".join(urls))

    def sample(self):
        states = dict(self.orders.ask("SELECT state, COUNT(*) FROM message_saga GROUP BY state"))
        written = self.orders.ask("SELECT COALESCE(MAX(id), 0) FROM orders")[0][0]
        done, undone = states.get(books.DONE, 0), states.get(books.UNDONE, 0)
        return {"written": written, "waiting": written - done - undone, "done": done, "undone": undone}

    def progress(self) -> dict[str, Progress]:
        """A saga passes through all services, so a standstill in any of them counts. Each step is progress."""
        steps = sum(self._server(database).ask(f"SELECT COUNT(*) FROM {database}.message_inbox")[0][0]
                    for database in set(self.DATABASES.values()))
        return {"sagas": Progress(self.sample()["waiting"], steps)}

    def harms(self, wrong: dict[str, list]) -> list[tuple[str, str]]:
        kinds = {int(saga): kind.decode() for saga, kind in self.orders.ask("SELECT id, name FROM message_saga")}
        return [(kinds.get(order, "sagas"), harm) for what, harm in HARMS.items() for order in wrong[what]]

    def unfinished(self):
        """Parked messages count too: nothing in this run should need an operator."""
        places = {"sagas": self.sample()["waiting"], **self.broker.queues()}
        for database in set(self.DATABASES.values()):
            for table in (f"{database}.message_{name}" for name in ("outbox", "deferred", "parked")):
                rows = f"{table} WHERE status <> {SENT}" if table.endswith("outbox") else table
                places[table] = self._server(database).ask(f"SELECT COUNT(*) FROM {rows}")[0][0]
        return {place: n for place, n in places.items() if n}

    def finish(self, tell):
        self.programs["writer-1"].stop()
        tell("the writer has stopped; waiting until all sagas are over")
        close_killed_actions(self.orders)
        left = self.come_to_rest(PATIENCE_S)
        self.stop_programs()
        return {"places with parked or unfinished messages": sorted((left or self.come_to_rest(0)).items())}

    def judge(self, _run):
        found = books.read(lambda sql: (self.database if "relmq_stock." in sql else self.orders).ask(sql),
                           self.path("payment.db"), self.path("shipping.db"), restored=bool(self.RESTORES))
        wrong, numbers = books.find_wrong(found), books.count(found)
        if not any(wrong.values()) and not (numbers["DONE"] and numbers["UNDONE"]):
            raise Failed("the run was too short to have both DONE and UNDONE sagas")
        return wrong, numbers
