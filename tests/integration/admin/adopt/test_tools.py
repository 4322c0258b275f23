"""Adopted tables under the real tools that copy tables: the server's dump program, and pt-online-schema-change."""

from pymysql import OperationalError
from pymysql.constants import ER

from tests.rig import ENV, SOON_S, stack

from .adopting import NEW_IDS, Q, READING, Events


class Tools(Events):
    def copy_of(self, database):
        copy = database + "_copy"
        self.sql(f"CREATE DATABASE {copy}")
        self.addCleanup(self.sql, f"DROP DATABASE {copy}")
        stack("sql", copy, input=stack("dump", "--loose-set-gtid-purged=OFF", "--hex-blob", database).stdout)
        return copy

    def adopt_beside_the_outbox(self, *options):
        self.sql(f"CREATE TABLE {self.name}.near LIKE t")
        self.addCleanup(self.sql, f"DROP TABLE {self.name}.near")
        self.call("relmq", "adopt", f"{self.name}.near", *Q, *(options or ("--by", "triggers")),
                  "--wait", "0s", "--yes")

    def test_a_new_adoption_has_no_default_way(self):
        adopt = "relmq", "adopt", f"{self.app}.t", *Q, "--wait", "0s"
        for words in ("--yes",), (), ("--print", "sql"):
            self.assertIn("say how to adopt", self.call(*adopt, *words, status=1))
        self.assertEqual(self.triggers(), [])

        self.call(*adopt, "--by", "triggers", "--yes")
        self.call(*adopt, "--yes")  # as 0.7.0 has stored the command
        self.write(1)
        self.expect(1)

    def test_the_triggers_of_a_copy_never_feed_the_original(self):
        self.adopt("t", *Q, "--yes")
        self.adopt_beside_the_outbox()
        app, home = self.copy_of(self.app), self.copy_of(self.name)
        self.sql(f"INSERT INTO {app}.t (payload) VALUES (1)")
        self.sql(f"INSERT INTO {home}.near (payload) VALUES (2)")
        self.write(3)
        self.expect(3)
        self.assertEqual(self.rows(f"SELECT status FROM {app}.t"), [(0,)])
        self.assertEqual(self.rows(f"SELECT payload FROM {home}.message_outbox"), [(b"2",)])

    def test_the_relay_of_a_copy_never_reads_the_original(self):
        self.adopt("t", *Q, *READING, *NEW_IDS, "--yes")
        self.adopt_beside_the_outbox(*READING, *NEW_IDS)
        home = self.copy_of(self.name)
        for n, table in enumerate(("t", f"{self.name}.near", f"{home}.near")):
            self.sql(f"INSERT INTO {table} (payload) VALUES ({n})")
        self.configure(mysql={"database": home})
        self.relay()
        self.assertEqual(self.until(lambda: self.rows(f"SELECT payload FROM {home}.message_outbox")), [(b"2",)])
        self.assertEqual(list(self.problems()), [("adoption-stalled", f"{self.app}.t")])

    def test_pt_online_schema_change_under_a_writer(self):
        count = 2000
        self.write(*range(count))
        self.adopt("t", *Q, *READING, *NEW_IDS, "--yes")
        self.relay("reader.swapped_ms=1")
        account = self.folder / "my.cnf"
        account.write_text(f"[client]\nuser={ENV['RELMQ_MYSQL_ADMIN_USER']}\n"
                           f"password={ENV['RELMQ_MYSQL_ADMIN_PASSWORD']}\n")
        tool = self.start(
            "timeout", str(4 * SOON_S), "pt-online-schema-change", "--no-version-check", "--recursion-method=none",
            "--execute", "--quiet", "--chunk-size=200", "--no-drop-old-table", "--no-check-plan",
            "--alter=ADD note TEXT, ADD KEY (status)", f"F={account},S={ENV['RELMQ_MYSQL_SOCKET']},D={self.app},t=t")
        while tool.poll() is None:
            try:
                self.write(count)
                count += 1
            except OperationalError as error:  # the tool's copy and its own trigger both want the AUTO-INC lock
                self.assertEqual(error.args[0], ER.LOCK_DEADLOCK)
        self.ends(tool)
        self.sql(f"INSERT INTO t (payload, note) VALUES ({count}, '')")
        self.expect(*range(count + 1))
        self.until(lambda: not self.problems())
