"""With "on_park": "hold_key", a parked message keeps its place in the order of its key."""

import json
import signal

from tests.rig import gate, quick

from .prices import RETRYING, Prices, change, sql_handler

ALL = [1, 2, 3, 4, 5]
PLACEHOLDERS = "SELECT COUNT(parked_id) FROM message_deferred"


def stream(products):
    """The third of each product's five changes fails while the gate "late" is missing."""
    return [change(product, n, "late" if n == 3 else "open") for n in ALL for product in products]


class Held(Prices):
    keys = {"on_park": "hold_key"}

    def hold(self, products="a", **keys):
        """Returns the consumer, once two messages wait behind the parked third one of each product."""
        self.use(**keys)
        consumer = self.consumer(fail="scheduler.wake_ms=200")
        self.write(*stream(products))
        self.until_held(products)
        return consumer

    def until_held(self, products):
        self.until_count(PLACEHOLDERS, len(products))
        self.until_sql("SELECT COUNT(*) FROM message_deferred", 3 * len(products))
        self.assertEqual({key: versions for key, versions in self.effects().items() if key in products},
                         dict.fromkeys(products, [1, 2]))

    def mend(self):
        self.sql("INSERT INTO gates VALUES ('late')")

    def until_empty(self):
        self.until_sql("SELECT COUNT(*) FROM message_deferred", 0)
        self.assertEqual(self.parked(), [])


class Stream(Held):
    def test_a_change_stream_with_kills(self):
        products = [f"p{n:02}" for n in range(100)]
        self.use()
        self.write(*stream(products))
        for fail in "consumer.failure_recorded=kill@10", "consumer.forwarded=kill@10", "consumer.forwarded=kill@20":
            self.ends(self.consumer(fail=fail), -signal.SIGKILL)
        consumer = self.consumer()
        self.consumer()
        self.until_held(products)
        self.assertEqual(self.parked(), [f"{product}.3" for product in products])

        self.write(*(change("other", n) for n in ALL))
        self.until(lambda: self.effects().get("other"), ALL)

        (self.folder / "edited.json").write_text(json.dumps(change("p00", 33)))
        self.call("relmq", "parked", "replay", "p00.3", "--edit", "edited.json", "--yes")
        self.call("relmq", "parked", "drop", "p01.3", "--yes", "1")
        self.until(lambda: [self.effects()[product] for product in ("p00", "p01")], [[1, 2, 33, 4, 5], [1, 2, 4, 5]])

        self.mend()
        self.call("relmq", "parked", "replay", "--yes", fail="placeholder.changed=kill@40", status=-signal.SIGKILL)
        consumer.kill()
        self.ends(consumer, -signal.SIGKILL)
        self.until(lambda: self.call("relmq", "parked", "replay", "--yes", status=(0, 1)) and not self.parked())

        self.until(lambda: [product for product in products[2:] if self.effects()[product] != ALL], [])
        self.until_empty()


class StreamWithoutBroker(Stream):
    servers = ("mysql",)


class StreamInPartitions(Stream):
    keys = Held.keys | {"partitions": 4}


class StreamOfRetriesInBatches(Stream):
    keys = Held.keys | {"batch_max": 100}

    def handler(self):
        return sql_handler(RETRYING)


class StreamByHttp(Stream):
    keys = Held.keys | {"concurrency": 8}

    def handler(self):
        return self.service(422)


class Commands(Held):
    @quick
    def test_a_replay_runs_first_and_the_rest_in_order(self):
        self.hold()
        self.assertEqual(self.parked(), ["a.3"])
        self.assertEqual({msg_id: (m["state"], m["holder"]) for msg_id, m in self.listed("waiting").items()},
                         {"a.4": ("held", "a.3"), "a.5": ("held", "a.3")})
        self.assertRegex(self.sentence("parked"), r"such as a\.3 .*; 1 key\(s\) are held .* 2 message\(s\) wait behind")
        self.assertNotIn("gone on", self.sentence("parked"))

        self.mend()
        self.call("relmq", "parked", "replay", "--yes")
        self.until(self.effects, {"a": ALL})
        self.until_empty()

    @gate
    def test_a_drop_lets_the_rest_go_on(self):
        self.hold()
        self.mend()
        self.call("relmq", "parked", "drop", "a.3", "--yes", "1")
        self.until(self.effects, {"a": [1, 2, 4, 5]})
        self.until_empty()

    def test_a_replay_that_fails_again_holds_the_key_again(self):
        self.hold()
        self.call("relmq", "parked", "replay", "--yes")
        self.until_sql("SELECT COUNT(*) FROM message_parked", 2)
        self.until_held("a")
        self.assertEqual(self.parked(), ["a.3"])

    def test_a_command_leaves_a_key_alone_that_a_consumer_has(self):
        self.stop(self.hold())
        self.sql("UPDATE message_deferred SET parked_id = NULL, starts = 1, next_attempt_at = NOW() + INTERVAL 1 HOUR"
                 " WHERE msg_id = 'a.3'")  # as after a kill between the worker's write and the key scheduler's
        for command in ("replay", "--yes"), ("drop", "a.3", "--yes", "1"):
            self.assertIn("a consumer has the key of message a.3",
                          self.call("relmq", "parked", *command, fail="placeholder.wait_ms=50", status=1))
        self.assertEqual(self.parked(), ["a.3"])

    def test_a_replay_by_sql(self):
        self.hold()
        self.sql("UPDATE message_parked SET replay_at = NOW(), payload = %s", json.dumps(change("a", 33)))
        self.start("relmq", "parked", "watch")
        self.until(self.effects, {"a": [1, 2, 33, 4, 5]})
        self.until_empty()

    def test_a_delete_by_sql_lets_the_rest_go_on(self):
        self.hold()
        self.mend()
        self.sql("DELETE FROM message_parked")
        self.until(self.effects, {"a": [1, 2, 4, 5]})

    def test_a_replay_to_the_origin_keeps_the_order(self):
        self.use(bindings=[{"exchange": "events", "routing_key": "prices"}])
        self.consumer()
        self.sql("INSERT INTO message_outbox (exchange, routing_key, msg_id, business_key, payload) VALUES "
                 + ",".join(f"('events', 'prices', 'a.{c['version']}', 'a', '{json.dumps(c)}')" for c in stream("a")))
        self.until_held("a")

        self.mend()
        self.call("relmq", "parked", "replay", "--to", "origin", "--yes")
        self.until(self.effects, {"a": ALL})
        self.until_empty()

    def with_other_queue(self):
        other = {"queue": "other", "handler": sql_handler("DO 1")}
        self.configure(consumer={"queues": [*self.config["consumer"]["queues"], other]})
        self.call("relmq", "setup")

    def test_a_replay_to_another_queue_lets_the_rest_go_on(self):
        self.hold()
        self.with_other_queue()
        self.mend()
        self.call("relmq", "parked", "replay", "--to", "queue:other", "--yes")
        self.until(self.effects, {"a": [1, 2, 4, 5]})

    def test_a_retired_queue_does_not_move_a_held_key(self):
        self.stop(self.hold())
        self.with_other_queue()
        self.configure(consumer={"queues": self.config["consumer"]["queues"][1:]})
        self.until(lambda: "hold their keys" in self.call("relmq", "queue", "retire", "prices", "--to", "other",
                                                          "--yes", status=1))
        self.until_held("a")

    def test_other_commands_see_a_parked_message(self):
        self.configure(audit=True, publisher={"keep_sent": True})
        consumer = self.hold()
        self.assertRegex(self.call("relmq", "trace", "a.3"), "(?s)is parked in row 1 of message_parked.*parked replay")
        self.assertIn("replay or drop that one, a.3", self.call("relmq", "waiting", "retry", "a.4", "--yes", status=1))
        self.assertIn("0 message(s)", self.call("relmq", "waiting", "retry", "--all", "--yes"))
        self.assertNotIn("a.3", self.call("relmq", "resend", "--since", "1h"))

        self.serve(port=0, cache="0s")
        metrics = self.metrics()
        self.assertEqual(metrics['queue_parked_messages{queue="prices"}'], 1)
        self.assertEqual([metrics[f'queue_deferred_messages{{queue="prices",state="{state}"}}']
                          for state in ("held", "retrying")], [2, 0])

        self.stop(consumer, self.relay)
        self.assertEqual(self.call("relmq", "run", "--until-idle", status=4).count("a.3"), 1)

    def test_erase_cancels_the_parked_message_and_those_behind_it(self):
        self.hold("ab")
        self.call("relmq", "erase", "--key", "a", "--yes")
        self.assertEqual(self.parked(), ["b.3"])

        self.write(change("a", 6))
        self.until(self.effects, {"a": [1, 2, 6], "b": [1, 2]})

    def test_a_message_that_is_parked_by_hand_holds_its_key(self):
        self.use(handler=sql_handler(RETRYING), tiers=["1h"])
        self.consumer()
        self.write(*stream("a"))
        self.until(lambda: sorted(self.listed("waiting")), ["a.3", "a.4", "a.5"])
        self.until(lambda: self.call("relmq", "waiting", "park", "a.3", "--yes", status=(0, 1)) and self.parked())
        self.until_held("a")

        self.mend()
        self.call("relmq", "parked", "replay", "--yes")
        self.until(self.effects, {"a": ALL})

    def test_a_message_that_is_rejected_on_arrival_waits_for_its_turn(self):
        self.hold(once_per="payload.version")
        self.send(("a.6", "a", "{}"))
        self.write(change("a", 7))
        self.until(lambda: len(self.listed("waiting")), 4)
        self.assertEqual(self.parked(), ["a.3"])

        self.mend()
        self.call("relmq", "parked", "replay", "--yes")
        self.until(self.parked, ["a.6"])
        self.until_sql(PLACEHOLDERS, 1)
        self.assertEqual(self.effects(), {"a": ALL})

    def test_a_message_without_a_key_holds_nothing(self):
        self.use()
        self.consumer()
        self.send(("a.1", "", json.dumps(change("a", 1, "late"))))
        self.until(self.parked, ["a.1"])
        self.until_sql("SELECT COUNT(*) FROM message_deferred", 0)

    def test_the_whole_queue_is_held_if_it_is_one_key(self):
        self.hold(key_from="queue")
        self.write(change("b", 1))
        self.until(lambda: self.listed("waiting").get("b.1", {}).get("holder"), "a.3")


class CommandsWithoutBroker(Commands):
    servers = ("mysql",)


class Limits(Held):
    def test_a_message_that_the_table_cannot_take_is_parked_and_status_says_so(self):
        packet = 8 << 20  # RabbitMQ 4 takes no message of over 16 MiB
        self.addCleanup(self.sql, "SET GLOBAL max_allowed_packet = %s", self.number("SELECT @@max_allowed_packet"))
        self.sql("SET GLOBAL max_allowed_packet = %s", packet)

        size = packet * 6 // 10
        self.configure(publisher={"max_message_bytes": 2 * size})
        self.use()
        self.consumer()
        self.sql("INSERT INTO message_outbox (routing_key, msg_id, business_key, payload)"
                 " VALUES ('prices', 'a.1', 'a', CONCAT(%s, REPEAT(' ', %s)))",
                 json.dumps(change("a", 1, "late")), size)
        self.write(change("a", 2))

        self.until(self.effects, {"a": [2]})
        self.until(lambda: "later messages of that key have gone on" in self.sentence("parked"))
        self.assertIn("its key cannot be held", self.listed("parked")["a.1"]["reason"])

    def test_rows_behind_a_parked_message_leave_room_for_other_keys(self):
        self.use(handler=self.service(422))
        self.consumer(fail="defer.rows_max=2")
        self.write(*stream("a"))
        self.until_held("a")

        self.sql("RENAME TABLE changes TO away")  # the service now breaks its connections
        self.write(change("b", 1))
        self.until(lambda: self.listed("waiting").get("b.1", {}).get("state"), "service")

    @quick
    def test_the_key_is_refused_where_it_cannot_keep_an_order(self):
        queue = {"queue": "prices", "on_park": "hold_key", "handler": self.handler()}
        saga = {"name": "order", "queue": "saga", "steps": [{"name": "price", "command": "prices", "undo": "undo"}]}
        for config, words in (({"consumer": {"queues": [queue | {"consumers": "all"}]}}, "keeps no order"),
                              ({"consumer": {"queues": [queue]}, "publisher": {"ordering": "none"}}, "keeps no order"),
                              ({"consumer": {"queues": [queue | {"on_retry": "pass"}]}}, "on_retry"),
                              ({"consumer": {"queues": [queue]}, "sagas": [saga]}, "saga")):
            self.assertRegex(self.call("relmq", "setup", config=config, status=2), f"on_park: .*{words}")
