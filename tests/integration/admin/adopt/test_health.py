"""/health answers 503 while an adopted table sends nothing, and 200 while it sends."""

import html
import json

from tests.rig import ENV

from .adopting import NEW_IDS, Q, READING, Events


class Health(Events):
    def prepare(self):
        super().prepare()
        self.without_broker()

    def watch(self, rows_old="1h"):
        self.configure(alerts={"rows_old": rows_old})
        self.serve(port=0, cache="0s")

    def answers(self, status, problem=None, text=""):
        """No relay may take the messages here, so they are deleted as if they had been sent."""
        def matches():
            self.sql(f"DELETE FROM {self.name}.message_outbox WHERE status IN (0, 1, 2)")
            answer = self.get("/health")
            found = {each["name"]: each for each in json.loads(answer.text)["problems"]
                     if each["name"].startswith("adoption-")}
            return (answer.status == status and list(found) == [problem] * bool(problem)
                    and all(each["stands_still"] == (status == 503) for each in found.values())
                    and text in html.unescape(self.get("/").text))
        self.until(matches)

    def test_triggers_that_are_gone(self):
        self.adopt("t", *Q, "--yes")
        self.watch()
        self.answers(200)
        self.swap()
        self.answers(503, "adoption-broken")
        self.adopt("t", *Q, "--yes")
        self.answers(200)

    def test_an_adoption_that_runs_is_killed_and_loses_its_marker(self):
        self.watch()
        with self.held_at("moved_all", "t", *Q) as process:
            self.write(1)
            self.answers(200, "adoption-unfinished")
            process.kill()
            process.communicate()
        self.answers(503, "adoption-unfinished")
        self.sql(f"DELETE FROM {self.name}.message_outbox WHERE routing_key = 'relmq.adopt'")
        self.answers(503, "adoption-unfinished", "marker was deleted")
        self.assertIn("has yet to send 1 rows", self.adopt("t", "--undo", "--yes", status=1))
        self.answers(200)

    def test_an_interrupted_adoption_for_which_no_message_waits(self):
        self.kill_at("marked", "t", *Q)
        self.watch(rows_old="1ms")
        self.answers(200, "adoption-unfinished")

    def test_a_relay_that_may_not_mark_rows(self):
        self.adopt("t", *Q, *READING, *NEW_IDS, "--yes")
        self.watch()
        user = self.name[-14:]
        self.sql(f"CREATE USER {user} IDENTIFIED BY %s", ENV["RELMQ_MYSQL_PASSWORD"])
        self.addCleanup(self.sql, f"DROP USER {user}")
        self.sql(f"GRANT ALL ON {self.name}.* TO {user}")
        self.sql(f"GRANT SELECT ON t TO {user}")
        self.addCleanup(self.configure, mysql={"user": ENV["RELMQ_MYSQL_USER"]})
        self.configure(mysql={"user": user})
        self.relay()
        self.write(1)
        self.answers(503, "adoption-stalled", "denied")
        self.sql(f"GRANT UPDATE ON t TO {user}")
        self.answers(200)

    def test_a_new_status_of_old_rows_and_of_new_ones(self):
        self.write(1, 2)
        self.adopt("t", *Q, *READING, *NEW_IDS, "--yes")
        self.watch()
        self.relay("reader.search_ms=1")
        self.until(lambda: not self.rows("SELECT 1 FROM t WHERE status = 0"))
        self.sql("UPDATE t SET status = 7 WHERE id = 1")
        self.answers(200, "adoption-stalled", "1 row(s) have an unknown status")
        self.sql("INSERT INTO t (payload, status) VALUES (3, 8)")
        self.answers(503, "adoption-stalled", "the newest row")

    def test_a_refused_row_and_a_missing_relay_count_when_they_have_lasted(self):
        self.sql("ALTER TABLE t ADD CONSTRAINT never CHECK (status = 0 OR payload <> '6')")
        self.write(6)
        self.adopt("t", *Q, *READING, *NEW_IDS, "--yes")
        self.watch()
        relay = self.relay()
        self.answers(200, "adoption-stalled", "never")
        self.sql(f"UPDATE {self.name}.relmq_adoption SET oldest_since = oldest_since - INTERVAL 1 HOUR")
        self.answers(503, "adoption-stalled", "never")
        self.sql("DELETE FROM t")
        self.answers(200)
        self.stop(relay)
        self.sql(f"UPDATE {self.name}.relmq_adoption SET expected_at = expected_at - INTERVAL 2 HOUR")
        self.answers(503, "adoption-stalled", "no relay reads")
