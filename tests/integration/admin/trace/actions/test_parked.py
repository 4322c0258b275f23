"""Browsing, previews and runs, for messages in the parking queue and in message_parked alike."""

from tests.integration.dlx.parking import CONFIG
from tests.rig import KILLED, manage

from .actions import Actions


class Cases:
    def replay_all(self, **more):
        return self.preview("replay", queue="orders", **more)

    def test_groups_pages_search_and_one_message(self):
        self.put(*(f"m{n}" for n in range(60)), reason="no order 420001", body='{"of":"@."}')
        self.put("x", reason="no order 420002")
        self.put("y")
        first = self.ask("browse")
        self.assertEqual([(g["reason"], g["count"]) for g in first["groups"]],
                         [("no order *", 61), ("timeout", 1)])
        self.assertEqual(list(first["entries"]), [f"m{n}" for n in range(50)])
        second = self.ask("browse", queue="orders", group=first["groups"][0]["group"], offset=58)
        self.assertEqual((second["count"], list(second["entries"])), (61, ["m58", "m59", "x"]))
        for search, found in {'"m7."': ["m7"], "420002": ["x"], "y": ["y"], "%": []}.items():
            self.assertEqual(list(self.ask("browse", search=search)["entries"]), found)
        for which in ({"handle": first["entries"]["m7"]}, {"id": "m7"}):
            one = self.ask("open", queue="orders", **which)
            self.assertEqual((bytes.fromhex(one["body"]), one["headers"]["x-relmq-reason"]),
                             (b'{"of":"m7."}', "no order 420001"))
        self.assertIn("no parked message has this id", self.ask("open", id="z")["error"])
        self.assertIn("not configured", self.ask("browse", queue="other")["error"])

    def test_a_run_leaves_what_was_parked_since_and_a_second_run_does_nothing(self):
        self.put("a", "b", body="@")
        request = self.replay_all(token="t", why="fixed")
        self.put("c")
        first = self.confirm(request, done=2)
        self.assertEqual((self.take(), self.parked()), ([b"a", b"b"], ["c"]))
        self.assertIn("replay by anna", self.trace("a"))
        again = self.confirm(request)
        self.assertEqual((again["id"], again["ran"]), (first["id"], False))
        self.assertIn("look again", self.confirm(request | {"token": "u"}, "failed", 0)["result"])
        self.assertEqual((self.take(), self.parked()), ([], ["c"]))

    def test_a_message_that_fails_again_is_not_for_an_earlier_preview(self):
        self.put("a")
        request = self.replay_all()
        self.confirm(request, done=1)
        self.put("a")
        self.confirm(request, "failed", 0)
        self.confirm(self.replay_all(), done=1)

    def test_two_processes_at_once_touch_each_message_once(self):
        self.put(*map(str, range(20)), body="@")
        request = self.replay_all(rate=100)
        answers = [self.answers(process)[0] for process in [self.begin(request), self.begin(request)]]
        self.assertEqual(sorted((a["state"], a["done"]) for a in answers), [("done", 20), ("failed", 0)])
        self.assertEqual(self.take(), [str(n).encode() for n in range(20)])

    def test_a_chosen_few_are_dropped_after_the_record_has_them(self):
        self.put(*"abc", body="@!")
        entries = self.ask("browse")["entries"]
        request = self.preview("drop", queue="orders", items=[entries["a"], entries["c"]])
        self.assertEqual(self.begin(request, fail="action.recorded=kill").wait(), KILLED)
        self.until(self.parked, list("abc"))
        self.assertEqual(self.ask("record")["touched"], [["a", "a!", None], ["c", "c!", None]])
        self.confirm(self.preview("drop", queue="orders", items=request["items"]), done=2)
        self.assertEqual((self.take(), self.parked()), ([], ["b"]))
        self.assertIn("the record of actions has it", self.trace("a"))

    def test_an_edit_is_checked_in_its_preview_and_keeps_both_bodies(self):
        self.put("a", body='{"n":1}')
        which = {"queue": "orders", "items": list(self.ask("browse")["entries"].values())}
        for body, error in {"{": "JSON", '{"n":1}': "already", "": "empty"}.items():
            self.assertIn(error, self.ask("preview", kind="edit", body=body, **which)["error"])
        answer = self.confirm(self.preview("edit", body='{"n":2}', **which), done=1)
        self.assertEqual(answer["touched"], [["a", '{"n":1}', '{"n":2}']])
        self.assertEqual((self.take(), self.parked()), ([b'{"n":2}'], []))

    def test_a_kill_loses_nothing_and_is_a_problem_until_the_rest_is_done(self):
        ids = [str(n) for n in range(10)]
        self.put(*ids, body="@")
        self.assertEqual(self.begin(self.replay_all(rate=50), fail="dlx.replayed=kill@5").wait(), KILLED)
        self.until(lambda: self.ask("record")["state"], "cut short")
        self.assertIn("of 10 message(s)", self.cut_short())
        self.until(lambda: "4" in self.parked())
        self.confirm(self.replay_all())
        self.assertEqual(({body.decode() for body in self.take()}, self.parked()), (set(ids), []))
        self.assertEqual(self.cut_short(), "")

    def test_a_run_ends_when_it_loses_its_session_and_still_writes_its_end(self):
        self.put(*map(str, range(100)))
        process = self.begin(self.replay_all(rate=4))
        self.until(lambda: self.ask("record").get("done", 0) > 0)
        self.sql("KILL " + self.sql("SELECT IS_USED_LOCK(run_lock) FROM message_action WHERE action_id IS NULL"))
        record = self.answers(process)[0]
        self.assertEqual((record["state"], record["done"]), ("failed", len(self.take())))
        self.assertGreaterEqual(self.ask("browse")["count"], max(100 - record["done"], 1))

    def test_refused_messages_stay_parked(self):
        self.put("a")
        manage("DELETE", f"queues/{self.name}/orders")
        self.addCleanup(manage, "PUT", f"queues/{self.name}/orders", {"durable": True})
        self.assertIn("stays parked", self.confirm(self.replay_all(), "failed", 0)["result"])
        self.assertEqual(self.parked(), ["a"])


class InQueue(Cases, Actions):
    put = Actions.in_queue

    def test_a_slow_copy_is_used_again_also_after_its_own_action(self):
        self.put("a", "b")
        browse, drop = {"do": "browse"}, {"kind": "drop", "queue": "orders", "search": "a"}
        steps = [browse, {"do": "open", "id": "b"}, drop | {"do": "preview"}, drop | {"do": "run"}, browse, browse]
        walks = "dlx.quick_ms=0,dlx.decided=delay:100,dlx.given_back=kill@3"  # a copy, and the drop
        answers = self.answers(self.begin(*steps, fail=walks))
        self.assertEqual([list(answers[n]["entries"]) for n in (0, 4, 5)], [["a", "b"], ["b"], ["b"]])

    def test_an_action_of_another_process_ends_a_slow_copy(self):
        self.put("a", "b")
        browse, wait = {"do": "browse"}, {"do": "wait", "file": str(self.folder / "dropped")}
        page = self.begin(browse, wait, browse,
                          fail="dlx.quick_ms=0,dlx.decided=delay:500")
        self.until_logged(page, "entries")
        self.dlx("drop", "a", "--yes", "1", "--save", self.folder / "saved")
        (self.folder / "dropped").touch()
        self.assertEqual(list(self.answers(page)[-1]["entries"]), ["b"])

    def test_a_copy_is_bounded_and_says_what_it_lacks(self):
        self.put(*"abcdefgh", body="x" * 1000 + "needle")
        found = self.ask("browse", search="needle", fail="dlx.copy_bytes=4000")
        self.assertEqual(list(found["entries"]), ["a", "b"])
        self.assertRegex(found["note"],
                         r"only the first messages.*; orders: \d message\(s\) are left out, .* large bodies")
        cut = self.ask("open", id="c", fail="dlx.copy_bytes=4000")
        self.assertEqual((len(cut["body"]) // 2, cut["size"]), (256, 1006))

    def test_equal_messages_are_taken_only_as_often_as_they_were_shown(self):
        for _ in range(2):
            self.park(None, b"same")
        request = self.replay_all()
        self.park(None, b"same")
        self.confirm(request, done=2)
        self.assertEqual(self.ask("browse")["count"], 1)

    def test_an_action_waits_for_another_only_so_long(self):
        self.put(*map(str, range(200)))
        request = self.preview("drop", queue="orders", search="199")
        slow = self.start("relmq", "parked", "replay", "--yes", "--rate", "4", config=CONFIG)
        self.until(lambda: self.ask("record").get("state"), "running")
        answer = self.answers(self.begin(request, fail="action.turn_ms=1"))[0]
        self.assertIn("another action is at work", answer["result"])
        slow.terminate()
        self.assertEqual(slow.wait(), 3, slow.log())


class InTable(Cases, Actions):
    put = Actions.in_table

    def test_a_preview_is_not_for_another_message_with_the_same_row_id(self):
        self.sql("TRUNCATE message_parked")
        self.put("shown")
        request = self.preview("drop", queue="orders")
        self.sql("TRUNCATE message_parked")
        self.put("new")
        self.assertIn("look again", self.confirm(request, "failed", 0)["result"])
        self.assertEqual(self.parked(), ["new"])

    def test_one_run_takes_rows_and_queue_and_leaves_a_row_that_watch_has_leased(self):
        self.put("a", "leased", "tomorrow", body="@")
        self.in_queue("b", body="@")
        self.sql("UPDATE message_parked SET digest = NULL, replay_at = NOW() + INTERVAL 59 SECOND"
                 " WHERE msg_id = 'leased';"
                 "UPDATE message_parked SET replay_at = NOW() + INTERVAL 1 DAY WHERE msg_id = 'tomorrow'")
        self.assertIn("1 were left out", self.confirm(self.replay_all(), done=3)["result"])
        self.assertEqual((self.take(), self.parked()), ([b"a", b"tomorrow", b"b"], ["leased"]))

    def test_nothing_is_done_without_the_record(self):
        self.put("a")
        request = self.preview("drop", queue="orders")
        config = self.account(f"SELECT ON {self.name}.*", f"UPDATE, DELETE ON {self.name}.message_parked")
        self.assertIn("denied", self.answers(self.begin(request, config=config))[0]["error"])
        self.assertEqual(self.parked(), ["a"])
