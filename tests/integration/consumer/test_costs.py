"""Counts the round trips and statements of a consumer's idle cycles, and of a message through the key scheduler.

A cycle is what a session sends from one request of a kind to the next. Rarer work falls into some cycles, so the
cheapest one counts."""

import re

from tests.integration.interceptor import Recorder, cost
from tests.rig import Case, gate

MANY = 16  # from this number on, the key scheduler sifts the queues
HANDLER = {"kind": "sql", "statements": ["INSERT INTO effects (n) VALUES (:payload.n)"]}
ROUND, REPORT, RETENTION = "^SELECT queue, vhost, tiers", r"CRC32\(report\)", "SET inbox_retention_ms"
ASK, SIFT = r"^\(SELECT \d+, TIMESTAMPDIFF", "^SELECT consumer .* INTERVAL 1000000 "
NEWEST = "^SELECT position, consumer"
EACH_SECOND = r"^SELECT CONCAT\(@@read_only|^SELECT SUM\(1 \+ CRC32|^INSERT INTO relmq_lease"
ONLY_QUICK, ONLY_FULL = "consumer.poll_all_ms=3600000", "consumer.poll_all_ms=0"


class NamingRecorder(Recorder):
    """Has the names of the queues in plain text."""

    def _passes(self, link, name):
        plain = name and re.sub("X'(69646c653.3.)'", lambda found: bytes.fromhex(found[1]).decode(), name, flags=re.I)
        return super()._passes(link, plain)


class Counting(Case):
    def use(self, count, **keys):
        self.sql("CREATE TABLE effects (id SERIAL PRIMARY KEY, n INT)")
        queues = [{"queue": f"idle{n:02}", "handler": HANDLER, "tiers": ["100ms"], **keys} for n in range(count)]
        self.configure(consumer={"queues": queues, "workers": 1, "report_interval": "50ms"},
                       alerts={"growing_interval": "500ms"})
        self.call("relmq", "setup")
        self.sent = self.enterContext(proxy := NamingRecorder(self.config["mysql"]["port"])).sent
        self.configure(mysql={"port": proxy.port})

    def consume(self, polls=ONLY_FULL):
        return self.start("relmq-consumer", fail=f"agreement.round_ms=10,{polls}")

    def cycles(self, first):
        running, ended = {}, []
        for link, text in self.sent[:]:
            if re.search(first, text):
                ended += [running[link]] if link in running else []
                running[link] = []
            if link in running and not re.search(EACH_SECOND, text):
                running[link].append(text)
        return ended

    def cycle_costs(self, first, trips, statements):
        self.until(lambda: min(map(cost, self.cycles(first)), default=None), (trips, statements))

    def named_alone(self, *awaited):
        """The queues that have a statement of their own, until a request of each awaited kind has come."""
        self.sent.clear()
        for first in awaited:
            self.until(lambda: any(re.search(first, text) for _, text in self.sent[:]))
        names = [set(re.findall(r"idle\d\d", part)) for _, text in self.sent[:] for part in text.split(";")]
        return {name for some in names if len(some) == 1 for name in some}

    def no_queue_has_its_own_statement(self, *awaited):
        self.until(lambda: self.named_alone(*awaited), set())


class WithoutBroker(Counting):
    servers = ("mysql",)

    def setUp(self):
        super().setUp()
        self.without_broker()

    def idles(self, poll):
        self.consume()
        self.cycle_costs(ROUND, 4, 4)
        self.cycle_costs(REPORT, 4, 4)
        self.cycle_costs(poll, 1, 1)

    def append(self, n, due="NOW(6)", session=None):
        (session or self).sql(
            "INSERT INTO message_deferred (consumer, business_key, msg_id, properties, headers, payload,"
            f" next_attempt_at) VALUES ('idle00', {n}, {n}, X'0000', X'00000000', '{{\"n\": {n}}}', {due})")

    @gate
    def test_few_idle_queues(self):
        self.use(2, key_from="payload.n")
        self.idles(ASK)

    @gate
    def test_many_idle_queues(self):
        self.use(MANY, key_from="payload.n")
        self.idles(SIFT)
        self.no_queue_has_its_own_statement(RETENTION, r"next_attempt_at <= NOW\(6\)\) AND consumer IN",
                                            "waiting_since IS NOT NULL")
        self.until(lambda: any("THEN report ELSE report END" in text for _, text in self.sent[:]))

    @gate
    def test_a_message_through_the_key_scheduler(self):
        """No request asks the index `due` for the next time, which would pass what an open snapshot keeps."""
        def cheapest():
            self.append(self.number("SELECT COUNT(*) FROM effects"))
            self.until_sql("SELECT COUNT(*) FROM message_deferred", "0")
            return min((cost([text for text in cycle if not re.search(NEWEST, text)])
                        for cycle in self.cycles("position, business_key, attempts > 0")), default=None)

        self.use(1, id_from="payload.n")
        self.consume(ONLY_QUICK)
        self.cycle_costs(NEWEST, 1, 1)
        self.until(cheapest, (6, 12))
        self.assertGreater(self.number("SELECT COUNT(*) FROM effects"), 0)

    @gate
    def test_a_resting_queue_gets_a_row_that_is_committed_late(self):
        self.use(MANY, id_from="payload.n")
        self.start("relmq-consumer", fail="consumer.poll_all_ms=300")
        late = self.session()
        late.sql("START TRANSACTION")
        self.append(1, "NOW(6) - INTERVAL 1 HOUR", late)
        self.append(2, "NOW(6) + INTERVAL 1 DAY")
        self.until(lambda: self.cycles("position > 2 "))
        self.sent.clear()
        self.until(lambda: self.cycles(SIFT + ".*idle00"))
        late.sql("COMMIT")
        self.until_sql("SELECT n FROM effects", "1")

    @gate
    def test_an_inspection_asks_only_about_the_queue_with_rows(self):
        self.use(MANY)
        self.append(1)
        self.configure(alerts={"interval": "50ms"})
        self.serve()
        self.until(lambda: self.named_alone("^SELECT DISTINCT consumer", "^SELECT name, subject, TIMESTAMPDIFF"),
                   {"idle00"})

    @gate
    def test_a_start_reads_distant_rows_only_for_a_dead_process(self):
        self.use(1, id_from="payload.n")
        self.sql("INSERT INTO message_deferred (consumer, business_key, msg_id, properties, headers, payload, attempts,"
                 " next_attempt_at) WITH RECURSIVE n AS (SELECT 0 AS i UNION ALL SELECT i + 1 FROM n WHERE i < 49)"
                 " SELECT 'idle00', -i, -i, '', '', '', 1, NOW(6) + INTERVAL 24 + i DIV 7 HOUR"
                 " FROM (SELECT 1 + 50 * a.i + b.i AS i FROM n a, n b) m")
        self.append(1)
        consumer = self.consume()
        self.until_sql("SELECT n FROM effects", "1")
        self.stop(consumer)
        self.assertEqual([text for _, text in self.sent if "OFFSET 1000" in text and "<=" not in text], [])
        self.append(2, "NOW(6) + INTERVAL 100 DAY")
        self.sql("UPDATE message_deferred SET starts = 1, lease_lock = 'dead' WHERE msg_id = '2';"
                 "INSERT INTO relmq_lease (owner, expires_at) VALUES ('dead', UTC_TIMESTAMP(6))")
        self.start("relmq-consumer", fail="consumer.least_lease_ms=3600000")  # so that no cut lease ends
        self.until_sql("SELECT MAX(n) FROM effects", "2")

    def test_idle_cycles_read_no_whole_index(self):
        """One queue has all rows, so that a server which guesses expects as many of each other queue."""
        self.use(250)
        digits = "(" + " UNION ".join(f"SELECT {n} AS d" for n in range(20)) + ")"
        rows = f" FROM (SELECT a.d * 400 + b.d * 20 + c.d AS i FROM {digits} a, {digits} b, {digits} c) n;"
        self.sql(f"INSERT INTO message_outbox (routing_key, payload, status) SELECT 'idle00', i, 1 {rows}"
                 "INSERT INTO message_deferred (consumer, business_key, msg_id, properties, headers, payload,"
                 f" next_attempt_at) SELECT 'gone', i, i, '', '', '', NOW(6) + INTERVAL 1 DAY {rows}"
                 "ANALYZE TABLE message_outbox, message_deferred")
        self.consume()
        self.start("relmq-publisher", config={"publisher": {"keep_sent": True}})
        for awaited in SIFT, "^SELECT status FROM message_outbox", r"^SELECT consumer .* WHERE \(TRUE":
            self.until(lambda: any(re.search(awaited, text) for _, text in self.sent[:]))
        session = self.session()
        for text in {text for _, text in self.sent[:] if re.match("SELECT (consumer|status|position)[^;]*$", text)}:
            session.sql("FLUSH STATUS;" + re.sub(r"idle\d\d", r"'\g<0>'", text))
            self.assertLess(sum(int(n) for _, n in session.rows("SHOW STATUS LIKE 'Handler_read%'")), 2000, text[:200])


class WithBroker(Counting):
    def idles(self, count, poll):
        self.use(count, on_retry="hold_key")
        self.consume()
        self.until_sql("""SELECT COUNT(*) FROM relmq_consumer WHERE LOCATE('"subscribed":true', report)""", str(count))
        self.sent.clear()
        self.cycle_costs(ROUND, 3, 3)
        self.cycle_costs(REPORT, 5, 5)
        self.cycle_costs(poll, 1, 1)

    @gate
    def test_few_idle_queues(self):
        self.idles(2, ASK)

    @gate
    def test_many_idle_queues(self):
        self.idles(MANY, SIFT)
        self.no_queue_has_its_own_statement(RETENTION, "SET ready = ")
