"""messages.py - the world of the plain fault run: four writers, two relays, and two consumers for each queue."""
import json
import os
import signal
import socket
import sqlite3
import time
from pathlib import Path

import bystander
import check
import check_audit
import check_calls
import check_repeats
from check_status import Progress
from faults import RELAY_POINTS, REPLAY_POINT, Fault
from partitions import COUNTS, Partitions
from rig.servers import ERRORS
from with_audit import Audit
from with_operations import Operations
from with_repeats import ONCE_PER, Repeats
from world import BATCHES, HERE, PATIENCE_S, PYTHON, TABLES_FOR_BROKER, World, close_killed_actions, ladders

WRITERS = ("writer-c", "writer-python", "writer-php", "writer-calls")
CALLS_A_SECOND = 300  # at most: the slow service must be able to catch up after a fault
HOLD_S = 8  # at most: other faults may keep the calls from coming
ORDERS = {
    "queue": "orders",
    "max_attempts": 8,
    "handler": {
        "kind": "sql",
        "statements": [
            "INSERT INTO effects (stream, seq, says, attempt) VALUES (:payload.stream, :payload.seq, :type, :attempt)"
        ],
    },
}

# The rows of the lists that a parked message holds, with its placeholder.
HELD_ROWS = """SELECT COUNT(*) FROM message_deferred JOIN (SELECT DISTINCT consumer, business_key FROM message_deferred
    WHERE parked_id IS NOT NULL) AS held USING (consumer, business_key)"""

FAILING_ORDERS = """SELECT msg_id FROM message_deferred JOIN written
    ON stream = JSON_EXTRACT(CONVERT(payload USING utf8mb4), '$.stream')
    AND seq = JSON_EXTRACT(CONVERT(payload USING utf8mb4), '$.seq')
    WHERE consumer = 'orders' AND attempts > 0 AND parked_id IS NULL AND says = 'parks'"""

# The bystander has the streams below 0, in queue `orders`. The effects of the first streams also change its accounts.
BYSTANDERS_STREAMS = range(-bystander.KEYS, 0)
BESIDE_THE_BYSTANDER = (
    "INSERT INTO streams (stream) VALUES " + ", ".join(f"({stream})" for stream in BYSTANDERS_STREAMS),
    "CREATE TRIGGER effects_book AFTER INSERT ON effects FOR EACH ROW"
    f" IF NEW.stream BETWEEN 0 AND {bystander.ACCOUNTS - 1} THEN"
    " UPDATE bystander_accounts SET balance = balance - 1 WHERE id = NEW.stream; END IF")


class Counter:
    """Counts the rows of a growing table. Old rows are counted only once."""

    def __init__(self, database, table):
        self.database = database
        self.table = table
        self.old = 0
        self.last_old = 0

    def _between(self, first, last):
        return self.database.ask(f"SELECT COUNT(*), MAX(n) FROM {self.table} WHERE n > {first} AND n <= {last}")[0]

    def count(self):
        rows, last = self._between(self.last_old, 1 << 62)
        total = self.old + rows
        if rows > 20000:
            self.old += self._between(self.last_old, last - 10000)[0]
            self.last_old = last - 10000
        return total


def documents_done(store):
    try:
        with sqlite3.connect(f"file:{store}?mode=ro", uri=True, timeout=1) as db:
            return db.execute("SELECT MAX(n) FROM runs").fetchone()[0] or 0
    except sqlite3.Error:
        return 0


def replay_some(world, _target, seconds):
    """Replays parked messages. The replay may be killed, or find the queue full."""
    try:
        world.mend_some_orders()
        world.replay("--type", "parks", "--limit", "50", killed_after=seconds)
        world.park_first_orders()
    except ERRORS:
        pass


def kill_with_open_calls(world: World, _target: str, _seconds: float) -> str:
    """The service holds its calls until a consumer has all that it may have. Returns the consumer that was killed."""
    hold, held = Path(world.path("hold")), Path(world.path("held"))
    held.write_text("{}", encoding="ascii")
    hold.touch()
    deadline, calls = time.monotonic() + HOLD_S, {}
    while max(calls.values(), default=0) < check_calls.CONCURRENCY and time.monotonic() < deadline:
        if world.over.wait(0.1):
            break
        calls = json.loads(held.read_text(encoding="ascii"))
    target = max(calls, key=calls.__getitem__, default="calls-1")
    world.programs[target].strike(signal.SIGKILL)
    hold.unlink()
    return target


class MessageWorld(World):
    UNIT = "messages"
    VERDICTS = ("Nothing lost, doubled or out of order", "A promise was broken")
    CURVES = QUEUES = ("orders", "documents", "calls")
    TABLES = ("message_outbox", "message_inbox", "outbox_lease", "effects")
    HANDLERS = ("documents-1", "documents-2")
    PUBLISHERS = ("relay-1", "relay-2")
    CALLS = [Fault("kill -9 with calls open", kill_with_open_calls)]
    PERSON = [Fault("replay, killed after", replay_some, 1, (0.05, 4))]

    def __init__(self, args):
        super().__init__(args)
        self.TABLES += () if self.has_broker else TABLES_FOR_BROKER
        self.effects = Counter(self.database, "effects")
        self.calls = check_calls.Log(self.path("calls.log"))
        self.called: set[check_calls.Message] = set()
        self.done = dict.fromkeys(self.QUEUES, 0)  # at the last sample
        self.backlog, self.recount_at = 0, 0.0
        # The checkers of the audit and of repeats expect that a key goes on after a message was parked.
        self.parking_holds = not args.audit and not args.repeats
        self.most_held = 0  # rows at one time
        if self.parking_holds and args.fail_points:
            self.kills_at[REPLAY_POINT] = 0
        if args.repeats:
            self.repeats = Repeats(self)
        self._prepare(ladders(self.QUEUES), args.audit)
        if not args.one_index:
            self.tool("relmq", "migrate", "--indexes", "all")
        self._start_writers(args.rate)
        consumers = self._start_daemons(args.partitions, args.batches, ladders(self.QUEUES))
        if args.partitions:
            self.partitions = Partitions(self, consumers)
        if args.with_operations:
            self.operations = Operations(self, consumers, args.seed)
        if args.audit:
            self.audit = Audit(self, consumers)

    def _prepare(self, dlx, audits):
        with open(os.path.join(HERE, "application/schema.sql"), encoding="utf-8") as file:
            self.database.stack.run("sql", "relmq", stdin=file)
        for statement in BESIDE_THE_BYSTANDER:
            self.database.ask(statement)
        # Only the management API tells the audit that a killed consumer has no messages any more.
        api = {"rabbitmq": {"management_url": f"http://127.0.0.1:{self.database.stack.env['RELMQ_MGMT_PORT']}"}}
        self.person = self._configure("person", dlx=dlx, **api if audits else {})
        self.tool("relmq", "migrate")
        if audits:
            Audit.prepare(self, self.QUEUES)
        self.declare()
        self._serve()

    def _start_writers(self, rate):
        calls = min(rate / len(WRITERS), CALLS_A_SECOND)
        writers = {
            "writer-c": [os.path.join(self.build, "tests/fault/fault-writer")],
            "writer-python": [PYTHON, os.path.join(HERE, "application/writer.py")],
            "writer-php": ["php", os.path.join(HERE, "application/writer.php")],
            "writer-calls": [PYTHON, os.path.join(HERE, "application/writer.py")],
        }
        for name, command in writers.items():
            each = calls if name == "writer-calls" else (rate - calls) / (len(WRITERS) - 1)
            again = ["repeats"] if self.repeats and command[0] == PYTHON else []
            self._run(name, [*command, name, str(each), *again], RELMQ_MYSQL_PORT=self._writer_port(name))

    def _start_daemons(self, partitioned, batches, dlx):
        """Returns the names of each queue's consumers."""
        sink = [PYTHON, os.path.join(HERE, "application/sink.py"), self.path("sink.db"), self.path("mended")]
        documents = {"queue": "documents", "max_attempts": 8, "handler_timeout": "5s",
                     "handler": {"kind": "exec", "command": sink}}
        url = self._start_service()
        orders = ORDERS | ({"on_park": "hold_key"} if self.parking_holds else {})
        queues = {"orders-3": orders} if partitioned else {}  # so that a consumer is neither owner nor backup
        for i in (1, 2):
            slow = {"queue": "calls", "concurrency": check_calls.CONCURRENCY, "max_attempts": 8,
                    "handler": {"kind": "http", "url": f"{url}/calls-{i}"}}
            queues |= {f"calls-{i}": slow, f"orders-{i}": orders, f"documents-{i}": documents}
            self._run_daemon(f"relay-{i}", "relmq-publisher")
        if batches:
            queues["orders-2"] = orders | BATCHES
        shared = {"partitions": COUNTS[0]} if partitioned else {}
        once = {"once_per": ONCE_PER, "compare": [ONCE_PER]} if self.repeats else {}
        for name, queue in queues.items():
            self._run_daemon(name, "relmq-consumer", consumer={"queues": [queue | shared | once]}, dlx=dlx)
        return {queue: sorted(name for name in queues if name.startswith(queue)) for queue in self.QUEUES}

    def _start_service(self) -> str:
        """The driver stays bound to the port, so that nothing else can get it while the service is killed."""
        self.reserved = socket.socket()
        self.reserved.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEPORT, 1)
        self.reserved.bind(("127.0.0.1", 0))
        port = self.reserved.getsockname()[1]
        command = [PYTHON, os.path.join(HERE, "application/service.py"), str(port), self.folder]
        if self.repeats:
            self._run("service", [*command, "claims"], RELMQ_MYSQL_PORT=self._writer_port("service"))
        else:
            self._run("service", command)
        return f"http://127.0.0.1:{port}"

    def _bystanders_message(self) -> bystander.Message:
        stream = self.bystander.chance.choice(BYSTANDERS_STREAMS)
        return bystander.Message([
            f"SELECT next_seq INTO @seq FROM streams WHERE stream = {stream} FOR UPDATE",
            f"UPDATE streams SET next_seq = next_seq + 1 WHERE stream = {stream}",
            f"INSERT INTO written (stream, seq, says, writer) VALUES ({stream}, @seq, '', 'bystander')",
            "INSERT INTO message_outbox (routing_key, business_key, payload)"
            f" VALUES ('orders', 'stream-{stream}',"
            f" JSON_OBJECT('stream', {stream}, 'seq', CAST(@seq AS SIGNED),"  # MariaDB makes a string of a variable
            f" 'request', CONCAT('{stream}:', @seq)))"], True)

    def reaching(self, point: str) -> list[str]:
        kinds = ["relay"] if point in RELAY_POINTS else ["calls", "documents"] if "external" in point else ["orders"]
        return [f"{kind}-{i}" for i in (1, 2) for kind in kinds]

    def has_parked(self) -> bool:
        return (any(n for place, n in self.broker.queues().items() if place.endswith(".parked"))
                or bool(self.database.ask("SELECT 1 FROM message_parked WHERE replayed_at IS NULL LIMIT 1")))

    def replay(self, *which, killed_after=None, fail_point=""):
        with self.hands:
            return self.tool("relmq", "parked", "replay", "--out-of-order", "--yes", *which,
                             killed_after=killed_after, fail_point=fail_point)

    def replay_until_killed(self, fail_point: str) -> bool:
        """False if the replay has ended before that point, as when no key is held."""
        try:
            return self.replay("--queue", "orders", fail_point=fail_point) is None
        except ERRORS:
            return False

    def mend_some_orders(self) -> None:
        """Mends every second parked order, so that its replay lets its key go on. The others are parked again. Without
        that, a long run would end with nearly all keys held."""
        if not self.parking_holds:
            return
        for (payload,) in self.database.ask("SELECT payload FROM message_parked WHERE queue = 'orders'"
                                            " AND replayed_at IS NULL AND id MOD 2 = 0"):
            order = json.loads(payload)
            self.database.ask(f"INSERT IGNORE INTO mended_orders VALUES ({order['stream']}, {order['seq']})")

    def park_first_orders(self) -> None:
        """Until a key has been held, parks the failing orders by hand. Under faults their attempts last a minute."""
        if not self.parking_holds or self.most_held > 0:
            return
        ids = [msg_id.decode() for (msg_id,) in self.database.ask(FAILING_ORDERS)]
        if ids:
            with self.hands:  # the command takes on_park from its file
                self.tool("relmq", "--config", self.path("orders-1.json"), "waiting", "park", "--yes", *ids, seconds=10)

    def held(self) -> int:
        """The rows of message_deferred that are meant to wait for a replay."""
        rows = self.database.ask(HELD_ROWS)[0][0] if self.parking_holds else 0
        self.most_held = max(self.most_held, rows)
        return rows

    def evidence(self) -> dict[str, int]:
        seen = super().evidence()
        if self.parking_holds:
            seen["rows in held keys at one time"] = self.most_held
        return seen

    def mend(self):
        """From now on the messages that always failed succeed."""
        self.database.ask("INSERT INTO mended VALUES (NOW())")
        with open(self.path("mended"), "w", encoding="ascii"):
            pass

    def count(self):
        """The writers' committed messages, and rows that wait. A large backlog is counted less often: counting it
        every second would take the processor from the relays."""
        if time.monotonic() >= self.recount_at:
            self.backlog = self.database.ask("SELECT COUNT(*) FROM message_outbox WHERE status IN (0, 2, 3, 4)")[0][0]
            self.recount_at = time.monotonic() + min(self.backlog / 10000, PATIENCE_S / 3)
        written, deferred = self.database.ask("SELECT (SELECT SUM(next_seq - 1) FROM streams WHERE stream >= 0),"
                                              " (SELECT COUNT(*) FROM message_deferred)")[0]
        return written, self.backlog, deferred

    def unfinished(self):
        """Counts the unfinished messages by place. Parked messages count as finished, and so do those behind one."""
        _, rows, deferred = self.count()
        deferred -= self.held()
        places = {"message_outbox": rows, "message_deferred": deferred, **self.broker.queues()}
        places |= self.partitions.unfinished() if self.partitions else {}
        return {place: n for place, n in places.items() if n and not place.endswith(".parked")}

    def sample(self):
        written, rows, deferred = self.count()
        known = len(self.calls.calls)
        self.called.update((call.stream, call.seq) for call in self.calls.read()[known:])
        self.done = {"orders": self.effects.count(), "documents": documents_done(self.path("sink.db")),
                     "calls": len(self.called)}
        return {"written": int(written), "waiting": rows + deferred, **self.done}

    def queue_of(self, stream: int) -> str:
        return self.QUEUES[min(max(stream, 0) // 500, 2)]

    def progress(self) -> dict[str, Progress]:
        """A message does not count as waiting if it is meant to be parked, is held, or may have been removed."""
        due = {queue: -self.audit.at_most[queue] if self.audit else 0 for queue in self.QUEUES}
        due["orders"] += self.database.ask("SELECT COUNT(*) FROM mended_orders")[0][0] - self.held()
        for stream, count in self.database.ask(
                "SELECT MIN(stream), SUM(next_seq - 1) FROM streams GROUP BY stream DIV 500 UNION ALL"
                " SELECT MIN(stream), -COUNT(*) FROM written WHERE says = 'parks' GROUP BY stream DIV 500"):
            due[self.queue_of(stream)] += int(count)
        return {queue: Progress(max(due[queue] - done, 0), done) for queue, done in self.done.items()}

    def harms(self, wrong: dict[str, list]) -> list[tuple[str, str]]:
        return ([(self.queue_of(stream), harm) for harm in ("lost", "doubled", "out of order")
                 for stream, _ in wrong[harm]]
                + [(queue, "parked") for queue, *_ in wrong["parked without a reason"]]
                + [(queue, "stranded") for queue, progress in self.progress().items()
                   if progress.waiting and wrong["still unfinished"]])

    def finish(self, tell):
        ended = check_audit.now(self.database)
        for name in WRITERS:
            self.programs[name].stop()
        tell("the writers have stopped; waiting until all messages are finished")
        left = self.come_to_rest(PATIENCE_S)
        unexplained = check.unexplained_parked(self.database, self.broker, self.QUEUES)
        tell("what failed for good is mended, and parked messages are replayed")
        self.mend()
        close_killed_actions(self.database)
        while not left and self.has_parked():
            self.replay()
            left = self.come_to_rest(PATIENCE_S)
        of_audit = self._repair(ended, tell) if self.audit and not left else {}
        self.stop_programs()
        left = left or self.come_to_rest(0)
        return {"parked without a reason": unexplained, "still unfinished": sorted(left.items()), **of_audit}

    def _repair(self, ended, tell):
        """Judges the audit, and resends what was removed."""
        lost = check.without_effect(self.database, self.path("sink.db"), self.calls.read())
        wrong = self.audit.judge(lost, ended, tell)
        self.come_to_rest(PATIENCE_S)
        return wrong | {"still missed by the audit": self.audit.await_end()}

    def judge(self, run):
        faults = [fault | {end: run.begun + fault[end] for end in ("from", "to")} for fault in run.faults]
        faults += [{"track": "programs", "name": check_calls.SECOND_SIGNAL, "target": name, "from": begun, "to": end}
                   for name, program in self.programs.items() for begun, end in program.cut_short]
        wrong, numbers = check.judge(self.database, self.path("sink.db"), self.calls.read(), faults,
                                     self.audit.removed if self.audit else set(), self.parking_holds)
        if self.repeats:
            wrong = check_repeats.judge(self.database, wrong)
            numbers |= check_repeats.numbers(self.database)
        return wrong, numbers | (self.audit.numbers if self.audit else {})
