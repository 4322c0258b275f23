"""`relmq migrate` on a Galera cluster of two nodes. RELMQ_PROGRAM is the program."""

import json
import os
import subprocess
import time
import unittest

import galera


class Migrate(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.nodes = cls.enterClassContext(galera.cluster())

    def create(self, database):
        self.nodes[0].sql(f"CREATE DATABASE {database}")
        self.nodes[1].sql("SHOW DATABASES")
        for node in self.nodes:
            (node.folder / "relmq.json").write_text(json.dumps({"mysql": {"port": node.port, "database": database}}))

    def start(self, node):
        run = self.enterContext(subprocess.Popen(
            [os.environ["RELMQ_PROGRAM"], "migrate", "--config", node.folder / "relmq.json"],
            env={"RELMQ_MYSQL_PASSWORD": node.password}, stdout=subprocess.PIPE, text=True))
        self.addCleanup(run.kill)
        return run

    def finish(self, run):
        output = run.communicate(timeout=40)[0]
        self.assertEqual(run.returncode, 0)
        return output

    def expect_whole(self, database):
        for node in self.nodes:
            self.assertEqual(node.sql("SELECT COUNT(*) FROM relmq_schema", database), [(6,)])
            self.assertEqual(node.sql("SELECT payload_hash FROM message_inbox", database), [])
            self.assertEqual(node.sql("SHOW STATUS LIKE 'wsrep_cluster_size'")[0][1], "2")

    def test_callers_on_both_nodes_take_turns(self):
        for turn in range(5):
            self.create(f"race{turn}")
            runs = [self.start(node) for node in self.nodes * 2]
            self.assertEqual(sum("->" in self.finish(run) for run in runs), 1)
            self.expect_whole(f"race{turn}")

    def test_the_lease_of_a_killed_migration_is_waited_out(self):
        self.create("killed")
        self.finish(self.start(self.nodes[0]))
        began = time.monotonic()
        self.nodes[0].sql("UPDATE killed.relmq_migration_lock"
                          " SET owner = 'dead', expires_at = UTC_TIMESTAMP(6) + INTERVAL 1 SECOND")
        self.finish(self.start(self.nodes[1]))
        self.assertGreater(time.monotonic() - began, 1)

    def test_a_lease_from_before_the_clock_went_back_is_cut(self):
        self.create("ahead")
        self.finish(self.start(self.nodes[0]))
        node, table = self.nodes[0], "ahead.relmq_migration_lock"
        node.sql(f"UPDATE {table} SET owner = 'dead', expires_at = UTC_TIMESTAMP(6) + INTERVAL 1 HOUR")
        run = self.start(node)
        while not node.sql(f"SELECT 1 FROM {table} WHERE expires_at < UTC_TIMESTAMP() + INTERVAL 1 MINUTE"):
            self.assertIsNone(run.poll())
        node.sql(f"UPDATE {table} SET owner = NULL WHERE owner = 'dead'")
        self.finish(run)

    def test_ddl_reaches_both_nodes_where_the_default_keeps_it_local(self):
        self.create("rolling")
        self.nodes[0].sql("SET GLOBAL wsrep_OSU_method = 'RSU'")
        self.addCleanup(self.nodes[0].sql, "SET GLOBAL wsrep_OSU_method = 'TOI'")
        self.finish(self.start(self.nodes[0]))
        self.expect_whole("rolling")


if __name__ == "__main__":
    unittest.main(verbosity=2)
