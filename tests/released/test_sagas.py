"""Today's programs finish the sagas that the release has left in each state."""

from .old_and_new import OldAndNew

STATES = ("SELECT GROUP_CONCAT(id, ':', ELT(state, 'running', 'undoing', 'stuck', 'done', 'undone') ORDER BY id)"
          " FROM message_saga")
SERVED = {"stock": {}, "stock.undo": {"undoes": "stock"}, "mail": {}, "cancel": {}, "confirm": {}}
OTHERS = ("order", "unanswered", "nobody")
SAGAS = [
    {"name": "order", "queue": "order", "undo": "cancel", "done": "confirm", "steps": [
        {"name": "stock", "command": "stock", "undo": "stock.undo"},
        {"name": "mail", "command": "mail", "optional": True}]},
    {"name": "unanswered", "queue": "unanswered", "steps": [{"name": "a", "command": "nobody", "optional": True}]}]
LOOKING = """\
saga list --json
saga list --json --stuck
saga list --json --state running --saga order --limit 1
saga show --json stuck
saga show --json --saga order done
trace --json done"""


class Sagas(OldAndNew):
    def begin(self):
        """The body of a start is the verdict of each participant, until the gate is open."""
        self.configure(
            sagas=SAGAS, consumer={"queues": [self.gated(queue, **keys) for queue, keys in SERVED.items()]},
            dlx={"queues": [{"queue": queue, "tiers": ["500ms"]} for queue in (*SERVED, *OTHERS)]})
        self.install()
        running = self.daemons(self.programs)
        for saga, verdict in (("done", "done"), ("running", "retry"), ("undoing", "retry"), ("stuck", "reject"),
                              ("skipped", "reject")):
            self.send("order", saga, f'"{verdict}"')
        self.send("unanswered", "late")
        self.until_sql(STATES, "done:done,late:running,running:running,skipped:stuck,stuck:stuck,undoing:running")
        self.call("relmq", "saga", "undo", "undoing")
        # Only an undo that has been tried has claimed its command, which else may come first when the gate opens.
        self.until(lambda: any(m["id"].startswith("undoing/") and m["queue"] == "stock.undo"
                               for m in self.handled("retry")), True)
        self.until_sql("SELECT COUNT(*) FROM message_outbox WHERE status = 0", 0)
        self.stop(*running)

    def finish(self):
        (self.folder / "open").touch()
        self.call("relmq", "saga", "retry", "stuck")
        self.call("relmq", "saga", "skip", "skipped")
        self.sql("UPDATE message_outbox o JOIN message_saga s ON o.msg_id = s.timeout_id"
                 " SET o.next_retry_at = NOW(6) WHERE s.id = 'late'")
        running = self.daemons(self.programs)
        self.until_sql(STATES, "done:done,late:done,running:done,skipped:undone,stuck:undone,undoing:undone")
        self.until_sql("SELECT COUNT(*) FROM message_inbox WHERE state = 1 AND consumer IN ('cancel', 'confirm')", 5)
        self.stop(*running)
        ran = [(message["id"].split("/")[0], message["queue"]) for message in self.handled("done")]
        self.assertEqual(len(ran), len(set(ran)), ran)
        self.assertEqual({saga: [queue for of, queue in ran if of == saga] for saga, _ in ran}, {
            "done": ["stock", "mail", "confirm"], "running": ["stock", "mail", "confirm"], "skipped": ["cancel"],
            "stuck": ["stock.undo", "cancel"], "undoing": ["stock.undo", "cancel"]})

    def test_today_finishes_those_of_the_release(self):
        self.begin()
        self.upgrade()
        for line in LOOKING.splitlines():
            with self.subTest(line):
                self.compare(*line.split())
        self.compare("status", "--json")
        self.finish()
