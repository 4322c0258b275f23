"""A consumer whose queue `work` has `concurrency`, with its service, and with gates to both servers. Message N of key K
has the id K.N."""

import json
import socket

from tests.integration.relayed import Relayed
from tests.rig import ENV, manage

from .service import Gate, Service

QUEUES = ("work", "work.undo", "next")
QUICK = "agreement.round_ms=200,defer.blocked_ms=300"


def ids(keys, numbers=(0,)):
    return [f"k{key:04}.{n:04}" for n in numbers for key in keys]


def done(_call):
    return 200


class Calls(Relayed):
    kind = "http"
    has_broker = True

    def prepare(self):
        self.dlx = {"queues": [{"queue": queue, "tiers": ["100ms"]} for queue in QUEUES]}
        if not self.has_broker:
            self.configure(broker="none")
            self.call("relmq", "setup", config={"dlx": self.dlx})
        super().prepare()
        # With a delivery limit, redelivered messages keep their place.
        manage("PUT", f"policies/{self.name}/order",
               {"pattern": "^work$", "apply-to": "queues", "definition": {"delivery-limit": 100}})
        self.declare()
        self.keep_session()

    def declare(self):
        self.call(*(("relmq-test-declare",) if self.has_broker else ("relmq", "setup")), config={"dlx": self.dlx})

    def column(self, query, *values):
        return [row[0].decode() if isinstance(row[0], bytes) else row[0] for row in self.rows(query, *values)]

    def setUp(self):
        super().setUp()
        self.inbox = self.unique
        self.service = Service(self.kind)
        self.database_gate, self.broker_gate = Gate(ENV["RELMQ_MYSQL_PORT"]), Gate(ENV["RELMQ_AMQP_PORT"])
        for listener in self.service, self.database_gate, self.broker_gate:
            self.addCleanup(listener.close)
        for table in "message_outbox", "message_deferred", "relmq_consumer", "relmq_layout", "relmq_lease":
            self.sql(f"DELETE FROM {table}")
        if not self.has_broker:  # the relay writes under the name that `relmq setup` has recorded
            self.inbox = "work"
            self.sql("DELETE FROM message_inbox; DELETE FROM message_failure; DELETE FROM message_parked")
            self.declare()
            return
        # A test may end while a duplicate still waits, and under the next test's inbox name that is a new message.
        manage("DELETE", f"queues/{self.name}/work/contents")

    def use(self, concurrency, consumer=None, alerts=None, handler=None, **keys):
        queue = {"queue": "work", "name": self.inbox, "handler": self.service.handler() | (handler or {}),
                 "handler_timeout": "10m"} | ({"concurrency": concurrency} if concurrency else {}) | keys
        self.sections = {"consumer": {"queues": [queue], "report_interval": "100ms"} | (consumer or {}),
                         "dlx": self.dlx,
                         "alerts": {"growing_interval": "200ms"} | (alerts or {})}

    def launch(self, fail=""):
        gates = {"mysql": self.sections.get("mysql", {}) | {"port": self.database_gate.port},
                 "rabbitmq": {"port": self.broker_gate.port}}
        self.process = self.start("relmq-consumer", config=self.sections | gates, fail=fail)
        self.addCleanup(self.end, self.process)
        return self.process

    def kill_process(self):
        self.process.kill()
        self.process.wait()
        self.until_disconnected()

    def end(self, process):
        """After a failure, the next test must not get this one's messages."""
        if process.poll() is None:
            process.kill()
            process.wait()
            print(process.log()[-3000:])
            for queue in ("work", "work.parked") if self.has_broker else ():
                manage("DELETE", f"queues/{self.name}/{queue}")
            self.declare()

    def put(self, msg_ids, queue="work", size=2, headers=None, reply_to=None, properties=None):
        """Returns when the broker has the messages."""
        properties = {"reply_to": reply_to} if reply_to else properties
        properties = properties and json.dumps(properties)
        rows = ",".join(self.db.escape((msg_id, msg_id.split(".")[0]))[:-1] + ", @q, @h, @p, REPEAT('x', @n))"
                        for msg_id in msg_ids)
        self.sql("SET @q = %s, @h = %s, @p = %s, @n = %s", queue, json.dumps(headers or {}), properties, size)
        self.sql(f"INSERT INTO message_outbox (msg_id, business_key, routing_key, headers, properties, payload)"
                 f" VALUES {rows}")
        self.until(lambda: self.column("SELECT COUNT(*) FROM message_outbox WHERE status <> 1 AND routing_key = @q"),
                   [0])

    def marked(self):
        return self.column("SELECT msg_id FROM message_inbox WHERE consumer = %s AND state = 1 ORDER BY 1", self.inbox)

    def until_open(self, count):
        self.until(lambda: len(self.service.open), count)

    def until_disconnected(self):
        """Also the connections that the service has not accepted yet must end. They come before a new one."""
        with socket.create_connection(("127.0.0.1", self.service.port)) as last:
            self.until(lambda: [link.get_extra_info("peername") for link in self.service.links.copy()],
                       [last.getsockname()])

    def lock_waits(self):
        return int(self.sql("SHOW GLOBAL STATUS LIKE 'Innodb_row_lock_waits'").split()[1])

    def status(self):
        return json.loads(self.call("relmq", "status", "--json", config=self.sections))

    def disorder(self):
        return "".join(each["sentence"] for each in self.status()["problems"] if each["name"] == "out-of-order")

    def reports(self):
        """Leaves out the new row of a process that has not reported yet."""
        rows = self.column("SELECT report FROM relmq_consumer WHERE queue = 'work' ORDER BY id")
        return [report for report in map(json.loads, rows) if "subscribed" in report]

    def subscribed(self):
        return [report["subscribed"] for report in self.reports()]

    def bottleneck(self):
        return next((report["bottleneck"]["cause"] for report in self.reports()), None)

    def until_bottleneck_lasts(self, ms):
        self.until(lambda: any(report["bottleneck"]["for_ms"] > ms for report in self.reports()))

    def until_all_in(self, read, msg_ids):
        """The deadline is for each step, since hundreds of messages may have to run one by one."""
        while left := set(msg_ids) - set(read()):
            self.until(lambda: left.isdisjoint(read()) and sorted(left)[:9], False)

    def finish(self, msg_ids):
        """Lets all calls succeed. Each message must then be done, each key in order, and nothing be left."""
        self.service.follow(done)
        self.until_all_in(self.marked, msg_ids)
        self.stop(self.process)
        self.assertEqual(self.service.overlaps, [])
        self.assertEqual(sorted(self.service.ids(200), key=lambda msg_id: msg_id.split(".")[0]), sorted(msg_ids))
        # Status gives no count for an empty queue whose answer took 250 ms.
        self.until(lambda: [queue["parked"] for queue in self.status()["queues"]], [0] * len(QUEUES))
