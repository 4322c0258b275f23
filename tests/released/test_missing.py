"""Messages that the release's audit has found missing stay so in today's, until they are sent again or given up."""

from tests.rig import manage

from .numbered import Numbered
from .old_and_new import NEW, OLD

MISSING = "SELECT msg_id FROM message_sought WHERE state = 4 ORDER BY 1"
FINDING = "SELECT began_at, missing, first_sent_at, last_sent_at, examples FROM relmq_audit"


class Missing(Numbered):
    def write_kept(self):
        self.insert()
        self.until_sql("SELECT COUNT(*) FROM message_outbox WHERE status <> 1", 0)

    def audit(self, programs):
        """Starts the audit, and waits until it has judged all that was sent."""
        now = self.sql("SELECT UTC_TIMESTAMP(6)")
        serve = self.start(programs / "relmq", "serve")
        self.until_sql(f"SELECT accounted_at > '{now}' FROM relmq_audit", 1)
        return serve

    def prepare(self):
        """The release loses its first messages to a purge, and finds that out."""
        super().prepare()
        # The audit waits for one heartbeat interval before it calls a message missing.
        self.configure(audit=True, rabbitmq={"heartbeat": "5s"}, alerts={"interval": "1s"}, serve={"cache": "0s"})
        self.install()
        running = [self.start(OLD / "relmq-publisher")]
        self.write_kept()
        manage("DELETE", f"queues/{self.name}/work/contents")
        self.lost = self.sql("SELECT msg_id FROM message_outbox ORDER BY 1").split()
        running.append(self.consumer(OLD))
        serve = self.audit(OLD)
        self.until_sql("SELECT missing FROM relmq_audit", len(self.lost))
        self.stop(serve, *running)
        self.finding = self.sql(FINDING)
        self.upgrade()

    def test_today_audits_on_and_sends_them_again(self):
        status, = self.compare("status", "--json", "messages-missing", status=1)
        self.assertEqual([problem["name"] for problem in status["problems"]], ["messages-missing"])
        self.start(NEW / "relmq-publisher")
        self.join(self.consumer(NEW))
        self.write_kept()
        self.audit(NEW)
        self.assertEqual((self.sql(FINDING), sorted(self.sql(MISSING).split())), (self.finding, sorted(self.lost)))
        self.assertIn(f"sends {len(self.lost)} message(s) again",
                      self.call(NEW / "relmq", "resend", "--queue", "work", "--yes"))
        self.until_handled()
        self.until_sql("SELECT missing, (SELECT COUNT(*) FROM message_sought) FROM relmq_audit", "0 0")
        self.status(NEW, "messages-missing")

    def test_today_gives_them_up(self):
        self.assertIn(f"acknowledged: {len(self.lost)} message(s)",
                      self.call(NEW / "relmq", "acknowledge", "--queue", "work", "--why", "not needed"))
        self.consumer(NEW)
        self.audit(NEW)
        self.assertEqual((self.sql("SELECT missing, why FROM relmq_audit"), self.sql(MISSING)), ("0 not needed", ""))
        self.status(NEW, "messages-missing")
