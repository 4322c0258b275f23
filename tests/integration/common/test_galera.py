"""`relmq migrate` and the other programs on a Galera cluster of two nodes."""

import subprocess
import time

from tests.rig import SOON_S, Case
from tests.support import galera

from .two_primaries import TwoPrimaries


class Cluster(TwoPrimaries, Case):
    def prepare(self):
        self.nodes = self.enterContext(galera.cluster())

    def create(self, database):
        self.nodes[0].sql(f"CREATE DATABASE {database}")
        self.nodes[1].sql("SHOW DATABASES")
        self.configure(mysql={"user": "relmq", "database": database})

    def migrate(self, node):
        return self.start("relmq", "migrate", config={"mysql": {"port": node.port}}, stdout=subprocess.PIPE, text=True,
                          env={"RELMQ_MYSQL_PASSWORD": node.password})

    def finish(self, process):
        output = process.communicate(timeout=SOON_S)[0]
        self.assertEqual(process.returncode, 0, process.log())
        return output

    def expect_whole(self, database):
        for node in self.nodes:
            self.assertEqual(node.using(database).rows("SELECT COUNT(*) FROM relmq_schema"), [(7,)])
            self.assertEqual(node.using(database).rows("SELECT payload_hash FROM message_inbox"), [])
            self.assertEqual(node.rows("SHOW STATUS LIKE 'wsrep_cluster_size'")[0][1], "2")

    def test_callers_on_both_nodes_take_turns(self):
        for turn in range(5):
            self.create(f"race{turn}")
            processes = [self.migrate(node) for node in self.nodes * 2]
            self.assertEqual(sum("->" in self.finish(process) for process in processes), 1)
            self.expect_whole(f"race{turn}")

    def test_an_unsafe_setting_is_named_and_accepted_for_the_cluster(self):
        self.create("unsafe")
        node, setting = self.nodes[0], "innodb_flush_log_at_trx_commit=0"
        self.finish(self.migrate(node))
        self.configure(broker="none", mysql={"port": node.port})
        self.env["RELMQ_MYSQL_PASSWORD"] = node.password
        self.assertIn("all members of the cluster at once", self.call("relmq", "status", "setting-unsafe", status=1))
        self.call("relmq", "acknowledge", "--setting", setting)
        self.call("relmq", "status", "setting-unsafe")
        self.assertEqual(node.sql("SELECT setting FROM unsafe.relmq_loss"), f"{setting} in a cluster")

    def test_the_lease_of_a_killed_migration_is_waited_out(self):
        self.create("killed")
        self.finish(self.migrate(self.nodes[0]))
        began = time.monotonic()
        self.nodes[0].sql("UPDATE killed.relmq_migration_lock"
                          " SET owner = 'dead', expires_at = UTC_TIMESTAMP(6) + INTERVAL 1 SECOND")
        self.finish(self.migrate(self.nodes[1]))
        self.assertGreater(time.monotonic() - began, 1)

    def test_a_lease_from_before_the_clock_went_back_is_cut(self):
        self.create("ahead")
        self.finish(self.migrate(self.nodes[0]))
        node, table = self.nodes[0], "ahead.relmq_migration_lock"
        node.sql(f"UPDATE {table} SET owner = 'dead', expires_at = UTC_TIMESTAMP(6) + INTERVAL 1 HOUR")
        process = self.migrate(node)
        while not node.sql(f"SELECT 1 FROM {table} WHERE expires_at < UTC_TIMESTAMP() + INTERVAL 1 MINUTE"):
            self.assertIsNone(process.poll())
        node.sql(f"UPDATE {table} SET owner = NULL WHERE owner = 'dead'")
        self.finish(process)

    def test_ddl_reaches_both_nodes_where_the_default_keeps_it_local(self):
        self.create("rolling")
        self.nodes[0].sql("SET GLOBAL wsrep_OSU_method = 'RSU'")
        self.addCleanup(self.nodes[0].sql, "SET GLOBAL wsrep_OSU_method = 'TOI'")
        self.finish(self.migrate(self.nodes[0]))
        self.expect_whole("rolling")
