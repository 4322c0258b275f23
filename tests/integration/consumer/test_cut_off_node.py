"""One of three nodes is cut off from the others, while clients still reach it."""

import contextlib
import itertools
import re
import select
import socket
import socketserver
import sys
import tempfile
import threading
import time
from datetime import datetime
from pathlib import Path

from tests.rig import ENV, SOON_S, SOURCE, Case, manage, run
from tests.rig.servers import stack_folder

STORE = "INSERT INTO effects (q, n) VALUES (:payload.q, :payload.n)"
QUEUES = ("plain", "shared")
OUT_OF_ORDER = """SELECT COUNT(*) FROM (SELECT n, LAG(n) OVER (PARTITION BY q, n % 5 ORDER BY id) AS earlier
                  FROM effects) e WHERE earlier >= n"""
LASTING = {"relmq-consumer receiver", "relmq-consumer partition", "relmq-consumer router",
           "relmq-consumer failure publisher", "relmq parked watch"}


class Node:
    def __init__(self, folder):
        self.folder = folder

    def stack(self, verb, *arguments, **options):
        command = SOURCE / "tests/support/stack.sh", verb, self.folder, *arguments
        return run(*command, timeout=4 * SOON_S, **options).stdout

    def start(self):
        self.stack("up", env=ENV | {"RELMQ_STACK_PEER": str(stack_folder())})
        values = dict(line.split("=", 1) for line in self.stack("env").splitlines() if "=" in line)
        self.name, self.port = values["RELMQ_NODENAME"], int(values["RELMQ_AMQP_PORT"])
        self.api = f"http://127.0.0.1:{values['RELMQ_MGMT_PORT']}"

    def ctl(self, *arguments):
        return self.stack("ctl", *arguments)

    def connections(self):
        """The names of this node's own connections."""
        text = self.ctl("eval", "[catch proplists:lookup(<<\"connection_name\">>, element(2, hd("
                                "rabbit_networking:connection_info(P, [client_properties]))))"
                                " || P <- rabbit_networking:local_connections()].")
        return re.findall(r'<<"(relmq[^"]*)">>', text)


class Balancer(socketserver.ThreadingTCPServer):
    """Gives each connection to the next port that accepts it."""

    daemon_threads = True

    def __init__(self, ports):
        super().__init__(("127.0.0.1", 0), None)
        self.ports, self.turns = ports, itertools.count()
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def __exit__(self, *details):
        self.shutdown()
        super().__exit__(*details)

    def finish_request(self, request, _address):
        first = next(self.turns) % len(self.ports)
        for port in self.ports[first:] + self.ports[:first]:
            with contextlib.suppress(ConnectionRefusedError), socket.create_connection(("127.0.0.1", port)) as node:
                return self.copy({request: node, node: request})
        return None

    @staticmethod
    def copy(peers):
        with contextlib.suppress(OSError):
            while data := (source := select.select(peers, [], [])[0][0]).recv(65536):
                peers[source].sendall(data)


class Turns(Case):
    def test_idle_partitions_take_turns(self):
        """In the time for which a channel may be silent, four partitions and the main channel are tested."""
        queue = {"queue": "shared", "partitions": 12, "handler": {"kind": "sql", "statements": ["DO 1"]}}
        self.configure(log={"level": "debug"}, consumer={"queues": [queue]})
        self.call("relmq", "setup")
        consumer = self.start("relmq-consumer", fail="majority.ms=1000")

        def times():
            return [datetime.fromisoformat(at) for at in re.findall(r"(?m)^(\S+) .*testing the node", consumer.log())]

        self.until(lambda: len(times()) >= 20)
        tested = times()
        self.assertGreater(min(later - at for at, later in zip(tested, tested[5:])).total_seconds(), 0.9)


class Cluster(Case):
    servers = ("mysql",)

    @classmethod
    def setUpClass(cls):
        version = [int(part) for part in manage("GET", "overview")["rabbitmq_version"].split(".")[:2]]
        cls.has_mnesia = version < [4, 2]
        folder = Path(cls.enterClassContext(tempfile.TemporaryDirectory(prefix="relmq-cluster-")))
        cls.nodes = [Node(folder / str(n)) for n in range(3)]
        for node in cls.nodes:
            cls.addClassCleanup(node.stack, "wipe")
            node.start()
        for node in cls.nodes[1:]:
            for command in ["stop_app"], ["join_cluster", cls.nodes[0].name], ["start_app"]:
                node.ctl(*command)
        cls.victim, *cls.others = cls.nodes

    def prepare(self):
        self.sql("CREATE TABLE effects (id SERIAL, q VARCHAR(20), n INT)")
        self.written = 0
        self.victim.ctl("add_vhost", self.name)
        self.addCleanup(self.victim.ctl, "delete_vhost", self.name)
        self.allow(".*")
        self.env["RELMQ_RABBITMQ_PASSWORD"] = ENV["RELMQ_AMQP_PASSWORD"]
        self.config["rabbitmq"] = {"hosts": [f"127.0.0.1:{node.port}" for node in self.nodes], "user": "relmq",
                                   "vhost": self.name}
        handler = {"kind": "sql", "statements": ["DO SLEEP(0.002)", STORE]}
        self.configure(consumer={"queues": [{"queue": "plain", "handler": handler},
                                            {"queue": "shared", "partitions": 2, "handler": handler}]})

    def allow(self, configure):
        self.victim.ctl("set_permissions", "-p", self.name, "relmq", configure, ".*", ".*")

    def only(self, *nodes):
        return {"rabbitmq": {"hosts": [f"127.0.0.1:{node.port}" for node in nodes]}}

    def set_up(self, leader):
        """A queue's first leader is the node that has declared it, unless a policy is there before."""
        self.call("relmq-test-declare", config=self.only(leader))
        self.call("relmq", "setup", config={"rabbitmq": {"management_url": leader.api}})

    def write(self, each):
        rows = [f"('{q}', 'k{n % 5}', JSON_OBJECT('q', '{q}', 'n', {n}))"
                for n in range(self.written, self.written + each) for q in QUEUES]
        self.written += each
        self.sql(f"INSERT INTO message_outbox (routing_key, business_key, payload) VALUES {','.join(rows)}")

    def effects(self):
        return self.number("SELECT COUNT(*) FROM effects")

    def start_on_victim(self, **options):
        """The relay has only the other nodes, so that it is not part of the measured time."""
        self.start("relmq-publisher", config=self.only(*self.others))
        for node in self.others:
            node.ctl("suspend_listeners")
        self.consumer = self.start("relmq-consumer", **options)
        self.watch = self.start("relmq", "parked", "watch", **options)
        self.until(lambda: LASTING - {"relmq-consumer router"} <= set(self.victim.connections()))
        for node in self.others:
            node.ctl("resume_listeners")

        self.write(20)
        self.until(self.effects, 2 * self.written)

    def cut_off(self):
        self.victim.ctl("eval", "[begin erlang:set_cookie(N, stranger), erlang:disconnect_node(N) end"
                                " || N <- nodes()], ok.")
        self.addCleanup(self.heal)
        self.cut_at = time.monotonic()

    def heal(self):
        if self.cut_at is None:
            return
        self.cut_at = None

        if self.has_mnesia:  # Mnesia takes a node back only at its start
            self.victim.stack("kill-broker")
            self.victim.stack("start-broker")
            self.victim.ctl("await_startup")
        others = ", ".join(f"'{node.name}'" for node in self.others)
        self.victim.ctl("eval", "[begin erlang:set_cookie(N, erlang:get_cookie()), net_adm:ping(N) end"
                                f" || N <- [{others}]], ok.")
        self.victim.ctl("await_online_nodes", "3")

    def within_a_minute(self, what, read, expected):
        self.until(read, expected, within_s=self.cut_at + 60 - time.monotonic())
        print(f"{what} after {time.monotonic() - self.cut_at:.0f} s", end="; ", file=sys.stderr, flush=True)

    def all_move(self):
        self.write(20)
        self.sql("INSERT INTO message_outbox (routing_key, payload) VALUES ('plain', 'no JSON')")
        self.within_a_minute("all effects", self.effects, 2 * self.written)
        self.within_a_minute("parked", lambda: self.number("SELECT COUNT(*) FROM message_parked"), 1)
        self.assertIn("cut off from its cluster", self.consumer.log())
        self.heal_and_go_on()

    def heal_and_go_on(self):
        self.heal()
        self.write(20)
        self.until(self.effects, 2 * self.written)
        self.assertEqual(self.number(OUT_OF_ORDER), 0)

    def test_an_idle_consumer_on_the_node_of_the_leaders(self):
        self.set_up(leader=self.victim)
        self.start_on_victim()
        self.cut_off()
        self.within_a_minute("connections", lambda: LASTING & set(self.victim.connections()), set())
        self.all_move()

    def test_a_busy_consumer_with_the_leaders_elsewhere(self):
        self.set_up(leader=self.others[0])
        self.start_on_victim()
        self.write(1000)
        self.until(lambda: self.effects() > 100)
        self.cut_off()
        self.until_logged(self.consumer, "cut off from its cluster")
        stalled = {q: self.number("SELECT COUNT(*) FROM effects WHERE q = %s", q) for q in QUEUES}
        self.assertLess(max(stalled.values()), self.written)
        for q in QUEUES:
            self.within_a_minute(f"effects of {q}", lambda q=q: self.number(
                "SELECT COUNT(*) FROM effects WHERE q = %s", q) > stalled[q], True)
        self.until_count("SELECT COUNT(*) FROM effects", 2 * self.written)
        self.heal_and_go_on()

    def test_an_account_that_may_not_probe(self):
        self.set_up(leader=self.victim)
        self.allow(r"^(?!.*\.none$)")
        self.start_on_victim()
        self.cut_off()
        self.all_move()

    def test_one_address_for_all_nodes(self):
        self.set_up(leader=self.victim)
        balancer = self.enterContext(Balancer([node.port for node in self.nodes]))
        self.config["rabbitmq"]["hosts"] = [f"127.0.0.1:{balancer.server_address[1]}"]
        if self.has_mnesia:  # there no test tells the nodes behind one address apart
            self.configure(consumer={"renew_after": "20s"})
        self.start_on_victim()
        self.cut_off()
        if not self.has_mnesia:
            return self.all_move()

        self.write(20)
        self.until(self.effects, 2 * self.written, within_s=180)  # a renewal may reach the same node again
        return self.heal_and_go_on()

    def test_many_partitions_do_not_wait_for_their_turns(self):
        self.config["consumer"]["queues"][1]["partitions"] = 32
        self.set_up(leader=self.victim)
        self.start_on_victim()
        self.until(lambda: self.victim.connections().count("relmq-consumer partition"), 32)
        self.cut_off()
        self.within_a_minute("connections", lambda: LASTING & set(self.victim.connections()), set())

    def test_only_the_failure_publisher_is_on_that_node(self):
        self.set_up(leader=self.others[0])
        self.start_on_victim()
        self.victim.ctl("eval", '[rabbit_networking:close_connection(P, "test") || P <- rabbit_networking:'
                                'local_connections(), re:run(io_lib:format("~p", [rabbit_networking:connection_info('
                                'P, [client_properties])]), "failure publisher") == nomatch].')
        self.until(self.victim.connections, ["relmq-consumer failure publisher"])
        self.cut_off()
        self.sql("INSERT INTO message_outbox (routing_key, payload) VALUES ('plain', 'no JSON')")
        self.within_a_minute("parked", lambda: self.number("SELECT COUNT(*) FROM message_parked"), 1)

    def stays(self):
        """Stops two of the three members of a parking queue and of a work queue, and raises an alarm."""
        self.start_on_victim(fail="majority.ms=3000")
        begun = len(self.consumer.log())
        for node in self.others:
            node.ctl("eval", f'[ra:stop_server(quorum_queues, {{element(1, amqqueue:get_pid(Q)), node()}})'
                             f' || Q <- rabbit_amqqueue:list(<<"{self.name}">>),'
                             ' re:run(element(4, amqqueue:get_name(Q)), "^plain(.parked)?$") =/= nomatch].')
        self.victim.ctl("set_vm_memory_high_watermark", "absolute", "1")
        self.addCleanup(self.victim.ctl, "set_vm_memory_high_watermark", "absolute", "2GB")

        def probes():
            return self.consumer.log().count("testing the node")

        before = probes()
        self.until(lambda: probes() >= before + 12)
        self.assertNotRegex(self.consumer.log()[begun:] + self.watch.log(), "cut off|warn receiver")
        self.assertLessEqual(LASTING - {"relmq-consumer router"}, set(self.victim.connections()))

    def test_nobody_moves_for_an_alarm_or_a_queue_without_a_majority(self):
        self.configure(log={"level": "debug"})
        self.set_up(leader=self.victim)
        self.stays()

    def test_nor_does_an_account_that_may_not_probe(self):
        self.configure(log={"level": "debug"})
        self.set_up(leader=self.victim)
        self.allow(r"^(?!.*\.none$)")
        self.stays()
