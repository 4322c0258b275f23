"""What the tests of partitions share: numbered messages, and consumers that note each number with their version."""

import json

from rig import NEW, OLD, Case

KEYS = 12
WAIT = "SELECT id FROM barrier LOCK IN SHARE MODE"
EFFECT = "INSERT INTO effects (business_key, n, who) VALUES (:business_key, :payload.n, '{}')"


class Partitioned(Case):
    def prepare(self, programs):
        self.written = 0
        self.configure({"consumer": {"queues": [self.queue(OLD)]}})
        self.migrate(programs)
        self.sql("CREATE TABLE effects (id SERIAL PRIMARY KEY, business_key VARCHAR(9), n INT, who VARCHAR(9));"
                 "CREATE TABLE barrier (id INT PRIMARY KEY); INSERT INTO barrier VALUES (1)")
        self.call(OLD / "relmq-dlx", "declare")
        self.start(programs / "relmq-publisher")

    def queue(self, programs, **keys):
        statements = [WAIT, EFFECT.format("old" if programs == OLD else "new")]
        return {"queue": "work", "handler": {"kind": "sql", "statements": statements}} | keys

    def consumer(self, programs, partitions):
        """The command of a consumer that wants so many partitions."""
        config = json.loads((self.folder / "relmq.json").read_text())
        config["consumer"] = {"report_interval": "500ms", "queues": [self.queue(programs, partitions=partitions)]}
        file = self.folder / f"{'new' if programs == NEW else 'old'}-{partitions}.json"
        file.write_text(json.dumps(config))
        return programs / "relmq-consumer", "--config", file

    def join(self, *command):
        """The broker activates the consumers in the order in which they have joined."""
        return self.start_until("consuming 1 queue", *command)

    def until_layout(self, count, wanted=None):
        self.until_sql("SELECT COALESCE(MAX(partitions), 1), COALESCE(MAX(wanted), 1) FROM relmq_layout",
                       f"{count} {wanted or count}")

    def write(self, keys=KEYS):
        """Five messages for each key, which are in the broker on return."""
        numbers = range(self.written, self.written + 5 * keys)
        self.written = numbers.stop
        self.sql("INSERT INTO message_outbox (routing_key, business_key, payload) VALUES "
                 + ", ".join(f"('work', 'key-{n % keys}', '{{\"n\": {n}}}')" for n in numbers))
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

    def late(self):
        return int(self.sql("SELECT COUNT(*) FROM effects a JOIN effects b USING (business_key)"
                            " WHERE a.id < b.id AND a.n > b.n"))
