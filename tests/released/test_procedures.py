"""The release's consumer is killed after its procedure has committed a batch's claims. Today's finishes those rows,
also with a handler of another kind."""

from .old_and_new import NEW, OLD, OldAndNew

IDS = [f"m{n:02}" for n in range(20)]
CUT_OFF = IDS[7]


class Procedures(OldAndNew):
    def kill_after_commit(self):
        self.configure(consumer={"workers": 1, "batch_time": "1m", "queues": [
            {"queue": "work", "batch_max": 100, "handler": {"kind": "sql", "statements": ["CALL take(:msg_id)"]}}]})
        self.install()
        self.sql(f"GRANT EXECUTE ON {self.name}.* TO {self.name};"
                 "CREATE TABLE effects (n SERIAL, id VARCHAR(9)); CREATE TABLE mended (n SERIAL);"
                 "CREATE PROCEDURE take (m VARCHAR(9)) BEGIN INSERT INTO effects (id) VALUES (m);"
                 f" IF m = '{CUT_OFF}' AND NOT EXISTS (SELECT * FROM mended) THEN"
                 " COMMIT; DO GET_LOCK(DATABASE(), 60); END IF; END")
        for msg_id in IDS:
            self.send("work", msg_id, '"done"', "key")
        relay = self.start(OLD / "relmq-publisher")
        self.until_sql("SELECT COUNT(*) FROM message_outbox", 0)
        self.stop(relay)
        with self.session() as gate:
            gate.sql("DO GET_LOCK(DATABASE(), 0)")
            consumer = self.start(OLD / "relmq-consumer")
            self.until_sql("SELECT MAX(id) FROM effects", CUT_OFF)
            self.kill(consumer)
        self.sql("INSERT INTO mended () VALUES ()")

    def finish(self, done=len(IDS)):
        self.upgrade()
        self.start(NEW / "relmq-consumer")
        self.until_sql("SELECT COUNT(*) FROM message_inbox WHERE state = 1", done)

    def test_today_parks_one_message_and_repeats_none(self):
        self.kill_after_commit()
        self.finish(done=len(IDS) - 1)
        self.until(lambda: "may be committed" in self.call(NEW / "relmq", "parked", "list", "--json"))
        self.assertEqual(self.sql("SELECT id FROM effects ORDER BY id").split(), IDS)

    def test_an_external_handler_gets_what_is_not_done(self):
        self.kill_after_commit()
        self.config["consumer"] = {"queues": [self.gated("work")]}
        self.finish()
        self.assertEqual(sorted(message["id"] for message in self.handled("done")), IDS[IDS.index(CUT_OFF):])
