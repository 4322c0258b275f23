"""Two processes share the partitions of a coordinator and of its participants."""

from . import test_together
from .sagas import STATE, Sagas


def shared(partitions):
    queues = test_together.services("stock", "ship")["consumer"]["queues"]
    queues.append({"queue": "order.saga", "handler": {"kind": "saga"}})
    consumer = {"queues": [queue | {"partitions": partitions} for queue in queues], "report_interval": "200ms"}
    return {"sagas": test_together.SAGAS[:1], "consumer": consumer}


class Partitions(Sagas):
    def begin(self, first, count):
        self.sql("INSERT INTO message_outbox (routing_key, msg_id, business_key, payload) VALUES " + ",".join(
            f"""('order.saga', 's{n}', 'k{n}', '{"refuse" if n % 2 else "{}"}')""" for n in range(first, count)))

    def test_sagas_end_and_time_out_across_a_resize(self):
        self.sql("CREATE TABLE effect (n SERIAL, msg_id VARCHAR(255))")
        self.call("relmq-test-declare", config=shared(2))
        first = self.consumer(shared(2))
        self.until_sql("SELECT COUNT(*) FROM relmq_layout WHERE partitions = 2", 5)
        self.begin(0, 40)
        self.consumer(shared(3))
        self.stop(first)
        self.consumer(shared(3))
        self.begin(40, 80)
        self.until_sql(f"SELECT {STATE}, COUNT(*) FROM message_saga GROUP BY 1 ORDER BY 1", "DONE 40\nUNDONE 40")
        self.until_sql("SELECT COUNT(*) FROM relmq_layout WHERE partitions = 3", 5)
        self.assertEqual(self.sql("SELECT COUNT(*), COUNT(DISTINCT msg_id) FROM effect"), "120 120")

        self.sql("CREATE TRIGGER lost BEFORE INSERT ON message_outbox FOR EACH ROW"
                 " SET NEW.status = IF(NEW.routing_key = 'ship', 1, NEW.status)")  # as if it had been sent
        self.send(self.saga)
        self.until_state("RUNNING ship")
        self.expire()
        self.until_state("UNDONE")
