"""Numbered messages for the queue `work`, and consumers that note each number with their version."""

from .old_and_new import NEW, OLD, OldAndNew

KEYS = 12
NAMES = {OLD: "old", NEW: "new"}
WAIT = "SELECT id FROM barrier LOCK IN SHARE MODE"
EFFECT = "INSERT INTO effects (business_key, n, who) VALUES (:business_key, :payload.n, '{}')"


class Numbered(OldAndNew):
    def prepare(self):
        super().prepare()
        self.written = 0
        self.configure(consumer={"queues": [self.queue(OLD)]})
        self.sql("CREATE TABLE effects (id SERIAL PRIMARY KEY, business_key VARCHAR(9), n INT, who VARCHAR(9),"
                 " at TIMESTAMP(6) DEFAULT NOW(6));"
                 "CREATE TABLE barrier (id INT PRIMARY KEY); INSERT INTO barrier VALUES (1)")

    def queue(self, programs, **keys):
        statements = [WAIT, EFFECT.format(NAMES[programs])]
        return {"queue": "work", "handler": {"kind": "sql", "statements": statements}} | keys

    def consumer(self, programs, **keys):
        """Starts a consumer whose queue has these keys."""
        return self.start(programs / "relmq-consumer",
                          config={"consumer": {"report_interval": "500ms", "queues": [self.queue(programs, **keys)]}})

    def join(self, consumer):
        """The broker activates the consumers in the order in which they have joined."""
        self.until_logged(consumer, "consuming 1 queue")
        return consumer

    def insert(self, keys=KEYS, each=5):
        numbers = range(self.written, self.written + each * keys)
        self.written = numbers.stop
        self.sql("INSERT INTO message_outbox (routing_key, business_key, payload) VALUES "
                 + ", ".join(f"('work', 'key-{n % keys}', '{{\"n\": {n}}}')" for n in numbers))

    def write(self, keys=KEYS, each=5):
        """The messages have left the outbox on return."""
        self.insert(keys, each)
        self.until_sql("SELECT COUNT(*) FROM message_outbox", 0)

    def until_handled(self):
        self.until_sql("SELECT COUNT(*), COUNT(DISTINCT n) FROM effects", f"{self.written} {self.written}")

    def handled_by(self, who):
        """New messages take effect once and in order, and all in that version."""
        first = self.written
        self.write()
        self.until_handled()
        self.assertEqual(self.sql(f"SELECT DISTINCT who FROM effects WHERE n >= {first}"), who)
        self.assertEqual(self.late(), 0)

    def versions_at_work(self, **amount):
        """How many versions handle a round of new messages."""
        first = self.written
        self.write(**amount)
        self.until_handled()
        return self.number(f"SELECT COUNT(DISTINCT who) FROM effects WHERE n >= {first}")

    def late(self):
        return self.number("SELECT COUNT(*) FROM effects a JOIN effects b USING (business_key)"
                           " WHERE a.id < b.id AND a.n > b.n")
