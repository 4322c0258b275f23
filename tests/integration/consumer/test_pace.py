"""A pause by hand and a rate with "broker": "none", and the pause on the page."""

import base64
import html
import json
import re
import time
import urllib.parse

from tests.rig import quick

from .test_only_mysql import Lists, queue


class Pace(Lists):
    def setUp(self):
        super().setUp()
        self.env["RELMQ_FAIL"] = "agreement.round_ms=200,pause.follow_ms=300,pause.starting_ms=0"

    def follow(self, page, label):
        """Presses a button of the queue's page, and confirms its preview."""
        login = {"Authorization": "Basic " + base64.b64encode(b"ann:sesame").decode()}
        link = self.until(lambda: re.search(f"href='([^']*)'>{label}…", self.get(page, **login).text))[1]
        preview = self.get("/" + html.unescape(link), **login).text
        self.assertIn(f"{label} consumers of orders?", preview)
        self.assertIn("href='queue?name=orders'>Cancel", preview)
        form = {name: html.unescape(value) for name, value in re.findall(r"name='(\w+)' value='([^']*)'", preview)}
        headers = login | {"Sec-Fetch-Site": "same-origin", "Content-Type": "application/x-www-form-urlencoded"}
        answer = self.get("/act", "POST", urllib.parse.urlencode(form | {"why": "<new> prices"}), **headers)
        record = "/" + answer.getheader("Location")
        self.until(lambda: f">{label.lower()}d<" in self.get(record, **login).text)
        # The server may answer with an inspection that began before the action.
        return self.until(lambda: f">{label}…" not in (text := self.get(page, **login).text) and text)

    def test_pace_a_pause_outlasts_a_kill_and_costs_no_attempt(self):
        self.use(queue("orders", True, on_retry="hold_key", max_attempts=1000), queue("mails"))
        self.configure(alerts={"message_stuck": "1s", "keys_held": "1s"})
        first = self.start("relmq", "run")
        self.write(range(20), key="CONCAT('k', {n} % 2)")
        self.has("message_deferred WHERE attempts > 0")
        self.until_sql("SELECT COUNT(*) FROM message_deferred", 20)
        self.has("relmq_consumer WHERE queue = 'orders'")  # the command waits only for consumers that have reported
        self.call("relmq", "queue", "pause", "orders")
        rows = "SELECT msg_id, attempts, starts FROM message_deferred WHERE consumer = 'orders' ORDER BY position"
        before = self.sql(rows).split()
        self.sql("INSERT INTO allowed (n) VALUES " + ",".join(f"({n})" for n in range(20)))
        self.sql("UPDATE message_deferred SET next_attempt_at = next_attempt_at - INTERVAL 9 DAY;"
                 "UPDATE relmq_layout SET paused_at = paused_at - INTERVAL 9 DAY")
        first.kill()
        first.wait()
        self.sql("UPDATE relmq_consumer SET expires_at = expires_at - INTERVAL 9 DAY")
        self.serve(cache="0s")
        second = self.start("relmq", "run")
        self.write([20], to="mails")
        self.until(lambda: self.effects("mails") == [20])
        self.until(lambda: self.sql(rows).split() == before)
        health = json.loads(self.get("/health").text)
        self.assertEqual(health["paused_by_hand"], ["orders"])
        self.assertEqual([each["name"] for each in health["problems"] if each["subject"] == "orders"
                          and each["name"] != "retrying"], [])
        self.assertEqual(self.metrics()['queue_paused_by_hand{queue="orders"}'], 1)
        self.assertIn("relmq queue resume orders", self.get("/queue?name=orders").text)
        self.assertIn("queue orders is paused by hand", self.get("/trace?id=m3").text)
        self.assertEqual(self.effects(), [])
        self.call("relmq", "queue", "resume", "orders")
        self.drains()
        self.assertEqual(sorted(self.effects(), key=lambda n: n % 2), sorted(range(20), key=lambda n: n % 2))
        self.stop(second)

    @quick
    def test_pace_the_page_pauses_and_resumes(self):
        self.use(queue("orders"))
        (self.folder / "password").write_text("sesame")
        self.serve(cache="0s", actions=True, password_file=str(self.folder / "password"))
        self.assertIn("by ann: &#60;new&#62; prices", self.follow("/queue?name=orders", "Pause"))
        self.has("relmq_layout WHERE paused_at IS NOT NULL AND resumed_at IS NULL")
        self.assertNotIn("paused by hand", self.follow("/queue?name=orders", "Resume"))
        self.assertEqual(self.sql("SELECT kind, who FROM message_action ORDER BY id").split(),
                         ["pause", "ann", "resume", "ann"])

    def test_pace_two_processes_share_a_rate(self):
        self.use(queue("orders", rate=50))
        self.write(range(100), key="CONCAT('k', {n} % 10)")
        began = time.monotonic()
        processes = [self.start("relmq", "run"), self.start("relmq", "run")]
        self.drains()
        self.assertGreater(time.monotonic() - began, 1.95)
        self.assertEqual(sorted(self.effects(), key=lambda n: n % 10), sorted(range(100), key=lambda n: n % 10))
        for process in processes:
            self.stop(process)
