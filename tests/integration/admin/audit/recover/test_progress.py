"""Status and the page say what became of messages, whatever the processes claim."""

import re
import signal

from tests.rig import stack

from .shop import Shop


class Progress(Shop):
    def stands_still(self):
        return [name for name, problem in self.problems().items() if problem["stands_still"]]

    def test_a_form_acknowledges_no_later_loss_that_has_the_same_row_id(self):
        self.sql("INSERT INTO relmq_loss (noticed_at, evidence) VALUES (NOW() - INTERVAL 1 HOUR, 'shown')")
        self.serve_actions()
        shown = dict(re.findall("type='hidden' name='(.*?)' value='(.*?)'", self.page("/loss")))
        self.sql("TRUNCATE relmq_loss; INSERT INTO relmq_loss (noticed_at, evidence) VALUES (NOW(), 'new')")
        self.submit("/loss", "/acknowledge", why="seen", **shown)
        self.assertIn("database-went-back", self.problems())
        self.submit("/loss", "/acknowledge", why="seen")
        self.assertNotIn("database-went-back", self.problems())

    def test_a_restart_does_not_reset_the_clock(self):
        self.configure(alerts={"message_stuck": "1h"})
        self.use("orders", handler={"kind": "http", "url": f"http://127.0.0.1:{self.dead_port}/"})
        self.send([1])
        self.consume_until("relmq_layout WHERE waiting_since IS NOT NULL", 1)
        self.sql("UPDATE relmq_layout SET waiting_since = NOW() - INTERVAL 3 HOUR")
        consumer = self.start("relmq-consumer")
        self.assertIn("nothing has been finished for 3h", self.problem("standstill")["sentence"])
        self.serve(cache="0s")
        self.assertEqual(self.get("/health").status, 503)
        self.stop(consumer)
        self.use("orders")
        self.start("relmq-consumer")
        self.until_count("effects", 1)
        self.until(lambda: self.get("/health").status == 200)  # with the consumer's next report

    def test_a_frozen_consumer(self):
        self.configure(rabbitmq={"heartbeat": "2m"})
        consumer = self.start("relmq-consumer")
        self.until_count("relmq_consumer WHERE report LIKE '%subscribed\":true%'", 1)
        consumer.send_signal(signal.SIGSTOP)
        self.send([1])
        self.assertRegex(self.problem("standstill")["sentence"],
                         f"unknown: 1 unacknowledged.* {consumer.pid} .* stopped")

    def test_a_router_that_an_alarm_blocks(self):
        self.use("orders", partitions=2)
        self.consume_until("relmq_layout WHERE partitions = 2", 1)
        self.send([1, 2, 3], key="k")
        self.addCleanup(stack, "ctl", "eval", "rabbit_alarm:clear_alarm({resource_limit, memory, node()}).")
        stack("ctl", "eval", "rabbit_alarm:set_alarm({{resource_limit, memory, node()}, []}).")
        self.start("relmq-consumer")
        self.until(lambda: self.stands_still() in (["standstill"], ["resize-stuck"]))
        self.assertLess(self.count("effects"), 3)

    def test_a_slow_call_is_no_standstill(self):
        self.dead.listen()
        self.use("orders", handler_timeout="10m",
                 handler={"kind": "http", "url": f"http://127.0.0.1:{self.dead_port}/"})
        self.send([1])
        self.start("relmq-consumer")
        self.problem("message-stuck")
        self.assertEqual(self.stands_still(), [])

    def test_one_retry_that_waits_is_no_standstill(self):
        self.sql("INSERT INTO effects (n) VALUES (1)")
        self.send([1])
        self.start("relmq-consumer")
        self.until_count("relmq_layout WHERE waiting_until IS NOT NULL AND waiting_since IS NULL", 1)
        self.assertEqual(self.stands_still(), [])

    def act(self, preview):
        answer = self.submit(f"/preview?{preview}", "/act", why="mended")
        self.assertEqual(answer.status, 303, answer.text)
        return "/" + answer.getheader("Location")

    def until_shown(self, path, tone, word, results):
        self.until(lambda: re.search(f"class='card {tone}' id='state'.*>{word}<.*{results}", self.page(path)))

    def test_an_action_of_a_newer_version_shows_under_its_own_name(self):
        self.use("orders")
        self.sql("INSERT INTO message_action SET kind = 'archive', subject = 'orders', state = 1, done = 3, total = 9,"
                 " seen_at = NOW(6), run_lock = 'free'")
        self.serve_actions()
        for path in "/actions", "/action?id=1":
            self.assertIn("archive: orders", self.page(path))
        self.assertIn("(archive, orders) had done at least 3 of 9", self.relmq("status", "--problems", status=1))

    def test_the_page_follows_a_replay_and_a_sagas_retry(self):
        self.use("orders", max_attempts=1)
        self.sql("INSERT INTO effects (n) VALUES " + ",".join(f"({n})" for n in range(12)))
        self.send(range(12))
        self.consume_until("message_failure WHERE state = 2", 12)
        self.config["dlx"]["queues"].append({"queue": "saga", "tiers": ["1h"]})
        self.configure(sagas=[{"name": "order", "queue": "saga", "within": "1s",
                               "steps": [{"name": "pay", "command": "nobody", "undo": "nobody.undo"}]}])
        self.relmq("setup")
        self.serve_actions(fail="action.result_rows=5")
        first = self.act("do=replay&all=1&queue=orders")
        self.until_shown(first, "", "sent", "12 not known")
        self.sql("INSERT INTO message_outbox (routing_key, msg_id, payload) VALUES ('saga', 's1', '{}')")
        self.start("relmq-consumer")
        self.start("relmq-publisher")
        self.until_shown(first, "warn", "failed again", "0 took effect, 12 failed again")
        self.assertIn("failed again", self.page("/actions"))
        self.until_count("message_saga WHERE state = 3", 1)
        self.until_shown(self.act("do=saga-retry&all=1&saga=order&saga_id=s1"), "warn", "stuck again",
                         "0 ended, 1 stuck")
        self.sql("DELETE FROM effects")
        self.until_shown(self.act("do=replay&all=1&queue=orders"), "good", "done", "12 took effect, 0 failed")
        self.until_shown(first, "warn", "failed again", "0 took effect, 12 failed again")
