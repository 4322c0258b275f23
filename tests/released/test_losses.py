"""A loss that the release has recorded stays open today, until its messages are sent again and it is acknowledged."""

import base64
import html
import re
import urllib.parse

from tests.rig import manage

from .numbered import Numbered
from .old_and_new import NEW, OLD

LOGIN = {"Authorization": "Basic " + base64.b64encode(b"anna:sesame").decode()}


class Losses(Numbered):
    def begin(self):
        """Returns the relay, which has sent the first messages and kept their rows."""
        self.configure(publisher={"keep_sent": True})
        self.install()
        relay = self.start(OLD / "relmq-publisher")
        self.insert()
        self.until_sent()
        return relay

    def until_sent(self):
        self.until_sql("SELECT COUNT(*) FROM message_outbox WHERE status <> 1", 0)

    def expect_open(self, problem):
        status, = self.compare("status", "--json", problem, status=1)
        self.assertEqual([each["name"] for each in status["problems"]], [problem])

    def resend(self, *words):
        self.call(NEW / "relmq", "resend", "--yes", "--why", "was lost", *words)
        self.daemons(NEW)
        self.until_handled()
        self.until_sent()
        self.assertEqual(self.late(), 0)

    def test_today_ends_a_restore_that_the_release_has_recorded(self):
        relay, consumer = self.begin(), self.consumer(OLD)
        self.until_handled()
        self.sql("CREATE TABLE backup AS SELECT msg_id FROM message_inbox")
        kept = self.written
        self.insert()
        self.until_handled()
        self.stop(relay, consumer)
        self.sql("DELETE FROM message_inbox WHERE msg_id NOT IN (SELECT * FROM backup);"
                 f"DELETE FROM effects WHERE n >= {kept}")
        self.call(OLD / "relmq", "restored", "--age", "1h")
        self.upgrade()
        self.expect_open("database-went-back")
        self.resend()
        self.expect_open("database-went-back")
        self.call(NEW / "relmq", "acknowledge", "--why", "sent again")
        self.assertNotIn("database-went-back", self.problems(NEW))
        self.assertEqual(self.sql("SELECT why FROM relmq_loss"), "sent again")

    def lose_queue(self, noticed_by):
        self.stop(self.begin())
        self.set_up(OLD)  # counts the queue's messages
        manage("DELETE", f"queues/{self.name}/work")
        if noticed_by == OLD:
            self.set_up(OLD)
        self.upgrade()
        self.expect_open("queue-lost")
        self.assertEqual(self.sql("SELECT queue, messages FROM relmq_loss"), f"work {self.written}")

    def test_a_lost_queue_of_the_release_is_acknowledged_on_the_page(self):
        self.lose_queue(OLD)
        self.resend()
        (self.folder / "serve.password").write_text("sesame")
        self.serve(actions=True, password_file="serve.password")
        fields = self.until(lambda: re.findall("type='hidden' name='(.*?)' value='(.*?)'",
                                               self.get("/loss?queue=work", **LOGIN).text))
        form = urllib.parse.urlencode({name: html.unescape(value) for name, value in fields} | {"why": "sent again"})
        headers = LOGIN | {"Origin": f"http://127.0.0.1:{self.port}",
                           "Content-Type": "application/x-www-form-urlencoded"}
        self.assertEqual(self.get("/acknowledge", "POST", form, **headers).status, 303)
        self.assertNotIn("queue-lost", self.problems(NEW))
        self.assertEqual(self.sql("SELECT who, why FROM relmq_loss"), "anna sent again")

    def test_today_misses_a_queue_that_the_release_has_counted(self):
        self.lose_queue(NEW)
        self.resend("--all", "--since", "1h", "--queue", "work", "--routing-key", "work")
        self.call(NEW / "relmq", "acknowledge", "--queue", "work")
        self.assertNotIn("queue-lost", self.problems(NEW))
        self.call(NEW / "relmq", "restored", "--broker")
        self.until_problem("queue-lost", NEW)
