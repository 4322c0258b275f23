"""Tests of programs that are connected to different members of a cluster, where named locks are local. A class that
inherits them sets `nodes` in prepare(). Each node has `port` and the `password` of the account relmq."""

import itertools
import subprocess

from tests.integration.handlers.calls.service import Gate, Service
from tests.rig import SOON_S


class Balancer(Gate):
    """Leads each connection to the next of `ports`."""

    def __init__(self, ports):
        self.ports = itertools.cycle(ports)
        super().__init__(ports[0])

    async def serve(self, reader, writer):
        self.to = next(self.ports)
        await super().serve(reader, writer)


class TwoPrimaries:
    servers = ()
    shared = True

    def on(self, node, **config):
        return {"config": config | {"mysql": {"port": self.nodes[node].port}},
                "env": {"RELMQ_MYSQL_PASSWORD": self.nodes[node].password}}

    def until_on_both(self, query, expected):
        for node in self.nodes:
            self.until(lambda: node.sql(query), expected)

    def create_database(self, database):
        self.nodes[0].sql(f"CREATE DATABASE {database}")
        self.until_on_both(f"SHOW DATABASES LIKE '{database}'", database)
        self.configure(mysql={"user": "relmq", "database": database}, broker="none")

    def install(self, database, handler, **keys):
        self.create_database(database)
        self.configure(consumer={"queues": [{"queue": "work", "handler": handler} | keys]},
                       dlx={"queues": [{"queue": "work", "tiers": ["1s"]}]})
        self.call("relmq", "setup", **self.on(0))
        self.nodes[0].sql(f"CREATE TABLE {database}.ready (id INT PRIMARY KEY)")
        self.until_on_both(f"SHOW TABLES IN {database} LIKE 'ready'", "ready")

    def test_a_restart_on_another_member_is_no_loss(self):
        self.install("moved", {"kind": "sql", "statements": ["DO 1"]})
        self.configure(consumer={"report_interval": "200ms"})
        killed = self.start("relmq-consumer", **self.on(0))
        self.until_on_both("SELECT COUNT(server) FROM moved.relmq_process", "1")
        killed.kill()
        self.nodes[1].sql("SET GLOBAL server_id = @@server_id + 1")  # Galera's members may share one
        consumer = self.start("relmq-consumer", **self.on(1))
        self.until_on_both("SELECT COUNT(DISTINCT server) FROM moved.relmq_process", "2")
        self.assertEqual(self.nodes[1].sql("SELECT * FROM moved.relmq_loss"), "")
        self.stop(consumer)

    def test_consumers_do_not_take_each_other_for_dead(self):
        service = Service("http")
        self.addCleanup(service.close)
        self.install("calls", service.handler(), handler_timeout="10m", concurrency=4)
        consumers = [self.start("relmq", "run", **self.on(0))]
        messages = [f"m{n}" for n in range(6)]
        for msg_id in messages:
            self.nodes[0].sql("INSERT INTO calls.message_outbox (msg_id, routing_key, business_key, payload)"
                              " VALUES (%s, 'work', 'key', '{}')", msg_id)
        self.until(service.open_ids, ["m0"])
        consumers.append(self.start("relmq-consumer", **self.on(1)))
        reports = "SELECT MIN(reported_at) FROM calls.relmq_consumer HAVING COUNT(*) = 2"
        first = self.until(lambda: self.nodes[0].sql(reports))
        self.until(lambda: self.nodes[0].sql(reports) > first)  # meanwhile, the key schedulers look for dead owners
        for msg_id in messages:
            self.until(service.open_ids, [msg_id])
            self.assertEqual(self.nodes[0].sql(
                "SELECT 1 FROM calls.message_deferred WHERE lease_lock LIKE 'relmq.%'"
                " UNION SELECT 1 FROM calls.message_inbox"
                " WHERE SUBSTRING_INDEX(lease_owner, ':', -1) LIKE 'relmq.%'"), "")
            service.release(msg_id)
        self.until_on_both("SELECT COUNT(*) FROM calls.message_deferred", "0")
        for consumer in consumers:
            self.stop(consumer)
        self.assertEqual(service.ids(), messages)

    def sleepers(self):
        """The member and the session of each handler's statement that runs."""
        query = "SELECT id FROM information_schema.PROCESSLIST WHERE info LIKE 'DO SLEEP%'"
        return {(node.port, session) for node in self.nodes for session, in node.rows(query)}

    def sleep_behind_balancer(self, database, seconds, **keys):
        self.install(database, {"kind": "sql", "statements": [f"DO SLEEP({seconds})"]}, **keys)
        balancer = Balancer([node.port for node in self.nodes])
        self.addCleanup(balancer.close)
        self.start("relmq-publisher", **self.on(0))
        mysql = {"port": balancer.port, "read_timeout": "2s"}
        self.start("relmq-consumer", **self.on(0) | {"config": {"mysql": mysql}})
        self.nodes[0].sql(f"INSERT INTO {database}.message_outbox (routing_key, payload) VALUES ('work', '{{}}')")
        return balancer, self.until(self.sleepers)

    def until_handled_once(self, runs, query):
        def ended():
            self.assertLessEqual(self.sleepers(), runs, "the message is repeated")
            return self.nodes[0].number(query)

        self.until(ended)

    def test_a_long_statement_runs_once_behind_a_balancer(self):
        balancer, runs = self.sleep_behind_balancer("balanced", 7, handler_timeout="1m")
        balancer.ports = itertools.cycle([self.dead_port] * 2 + [node.port for node in self.nodes])
        self.until_handled_once(runs, "SELECT COUNT(*) FROM balanced.message_inbox WHERE state = 1")

    def test_a_long_statement_runs_once_on_a_drained_member(self):
        balancer, runs = self.sleep_behind_balancer("drained", 7, handler_timeout="1m")
        balancer.ports = itertools.cycle({node.port for node in self.nodes} - {port for port, _ in runs})
        self.until_handled_once(runs, "SELECT COUNT(*) FROM drained.message_inbox WHERE state = 1")

    def test_a_time_out_counts_behind_a_balancer(self):
        _, runs = self.sleep_behind_balancer("late", 600, handler_timeout="5s", max_attempts=1, outage_limit="0s")
        self.until_handled_once(runs, "SELECT COUNT(*) FROM late.message_parked")
        self.until(self.sleepers, set())

    def test_a_check_runs_once_and_its_lock_is_renewed(self):
        self.install("checks", {"kind": "sql", "statements": ["DO 1"]})
        check = {"checks": [{"name": "slow", "grace": "0s", "found": {"sql": "SELECT 1"},
                             "expected": {"sql": "SELECT 1 FROM DUAL WHERE GET_LOCK('gate', 99)"}}]}
        with self.nodes[0].session() as gate:
            gate.sql("DO GET_LOCK('gate', 0)")
            first = self.start("relmq", "reconcile", fail="db.renew_ms=100", **self.on(0, **check))
            self.until_on_both("SELECT COUNT(*) FROM checks.relmq_lock", "1")
            end = self.nodes[0].sql("SELECT expires_at FROM checks.relmq_lock")
            self.until(lambda: self.nodes[0].sql("SELECT expires_at FROM checks.relmq_lock") > end)
            second = self.start("relmq", "reconcile", **self.on(1, **check))
            self.assertNotEqual(second.wait(SOON_S), 0)
            self.assertIn("another process is running this check", second.log())
        self.assertEqual(first.wait(SOON_S), 0, first.log())
        self.until_on_both("SELECT COUNT(*) FROM checks.relmq_lock", "0")
        self.call("relmq", "reconcile", **self.on(1, **check))

    def test_an_action_on_another_member_is_not_cut_short(self):
        self.install("actions", {"kind": "sql", "statements": ["DO 1"]})
        node = self.nodes[0]
        node.sql("INSERT INTO actions.message_outbox (routing_key, payload, status, next_retry_at)"
                 " VALUES ('work', '', 2, NOW() + INTERVAL 1 DAY)")
        (hold := self.folder / "hold").touch()
        action = self.start("relmq", "outbox", "retry", "--all", "--yes", fail=f"action.begun=hold:{hold}",
                            **self.on(0))
        self.until_on_both("SELECT COUNT(*) FROM actions.message_action", "1")
        self.assertNotIn("action-cut-short", self.call("relmq", "status", **self.on(1)))
        action.kill()
        node.sql("UPDATE actions.relmq_lock SET expires_at = UTC_TIMESTAMP(6)")
        self.until(lambda: "action-cut-short" in self.call("relmq", "status", **self.on(1)))

    def test_migrations_take_turns(self):
        self.create_database("race")
        processes = [self.start("relmq", "migrate", stdout=subprocess.PIPE, text=True, **self.on(node))
                     for node in (0, 1)]
        outputs = [process.communicate(timeout=4 * SOON_S)[0] for process in processes]
        self.assertEqual([process.returncode for process in processes], [0, 0], [p.log() for p in processes])
        self.assertEqual(sum("->" in output for output in outputs), 1)
