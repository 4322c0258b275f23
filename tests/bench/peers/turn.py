"""One relay's turn. The steps are the same for every relay, and each gives its figures or fails alone."""

import statistics
import time
from collections import namedtuple

from messages import KEYS, Failure
from servers import BUILD, NEAR, PATIENCE_S, Process, compiler_seconds, cpu_seconds, innodb_count, server_pid, sql
from setting import EFFECTS, QUEUE, Setting, Writer, configure, observed

SUSTAINED_S = 4
RATE, SETTLING_S, STEADY_S, FAR_STEADY_S = 500, 1, 4, 2
KILL_ROWS, KILL_RATE = 4000, 10_000
WRITERS = {1: 20, 100: 8}  # by the rows of a commit; each divides the number of keys, so that a key has one writer
FAILURES_MAX = 3

Step = namedtuple("Step", "measure far one_key", defaults=(False, False))
# A JVM is warmer with each step, so those that gain most from it come late.
STEPS = {
    "one_key": Step(lambda turn: turn.backlog(turn.sizes.one_key, keys=1), one_key=True),
    "hundreds": Step(lambda turn: turn.sustained(100)),
    "backlog": Step(lambda turn: turn.backlog(turn.sizes.backlog)),
    "deleted": Step(lambda turn: turn.deleted_backlog(turn.sizes.backlog)),
    "singles": Step(lambda turn: turn.sustained(1)),
    "steady": Step(lambda turn: turn.steady(STEADY_S)),
    "kill": Step(lambda turn: turn.kill()),
    "far_one_key": Step(lambda turn: turn.backlog(turn.sizes.far_one_key, keys=1), far=True, one_key=True),
    "far_backlog": Step(lambda turn: turn.backlog(turn.sizes.far_backlog), far=True),
    "far_deleted": Step(lambda turn: turn.deleted_backlog(turn.sizes.far_backlog), far=True),
    "far_steady": Step(lambda turn: turn.steady(FAR_STEADY_S), far=True),
}


def cpu_meter(process):
    """Gives a function that returns the microseconds a message since this call. A JVM's compilers are in no sum."""
    def read():
        compiler = compiler_seconds(process.pid)
        used = {"own_us": cpu_seconds(process.pid) - compiler, "database_us": cpu_seconds(server_pid("mysqld")),
                "broker_us": cpu_seconds(server_pid("broker"))}
        return {**used, "total_us": sum(used.values()), "compiler_us": compiler}

    before = read()
    return lambda count: {name: (now - before[name]) * 1e6 / count for name, now in read().items()}


class Turn(Setting):
    def __init__(self, relay, scale):
        super().__init__(relay)
        self.scale, self.sizes = scale, relay.sizes._make(max(10, round(size * scale)) for size in relay.sizes)

    def first_message(self, far, settings):
        with self.broker.queue(QUEUE):
            start = time.monotonic()
            self.start(far, settings)
            self.write(self.take(1))
            self.process.must_reach("the relay has started", self.depth, 1, PATIENCE_S)
            seconds = time.monotonic() - start
            self.process.must_reach("a confirm is due", self.broker.owes_nothing)  # a deleted queue would keep it
        self.relay.check()
        return seconds

    def warm_up(self, backlogs, size):
        rates = []
        with self.broker.queue(QUEUE):
            for _ in range(backlogs):
                goal = self.depth() + size
                with Writer(self.relay, self.take(size)) as writer:
                    writer.await_end()
                    start = time.monotonic()
                    self.process.must_reach("the warm-up has begun", self.depth, goal)
                rates.append(round(size / (time.monotonic() - start)))
            if self.relay.warm_ups:  # small transactions run through other code
                goal = self.depth() + size // 4
                self.write(self.take(size // 4), clear=True, rows=1, writers=WRITERS[1])
                self.process.must_reach("the warm-up has begun", self.depth, goal)
            self.process.must_reach("confirms are due", self.broker.owes_nothing)
        return rates

    def measure(self, step):
        """A process serves all steps in a row that have its ports and settings."""
        figures, wanted, fresh = {}, (step.far, self.relay.settings(step.one_key)), self.process is None
        if fresh:
            self.open()
        if wanted != self.runs_as:
            figures["start_s"] = self.first_message(*wanted)
            size = self.sizes.far_backlog if step.far else self.sizes.backlog
            if self.relay.warm_ups:
                figures["warm_up_per_s"] = self.warm_up(self.relay.warm_ups, size)
            elif fresh:  # for the servers, and for the table's file
                figures["warm_up_per_s"] = self.warm_up(1, size // 2)
        self.relay.drop_sent_rows()
        self.await_clearing()
        with self.broker.queue(QUEUE):
            return {**figures, **step.measure(self), "peak_mib": self.process.peak_mib()}

    def drain(self, writer, start, meter, until_empty=False):
        """The clock stops when the queue has all rows, and with `until_empty` the table none. The database's meter runs
        on until they are purged."""
        complete = self.process.works_until(self.depth, writer.count)
        if complete and until_empty:
            self.await_empty()
        seconds, cpu = time.time() - start, meter(writer.count)
        if complete:
            self.await_clearing()
        late_us = meter(writer.count)["database_us"] - cpu["database_us"]
        cpu["database_us"] += late_us
        cpu["total_us"] += late_us
        return complete, {"per_s": writer.count / seconds, **cpu, "late_us": late_us}

    def checked(self, writer, complete, figures, keys=KEYS):
        self.expect_no_faults(writer.committed(), keys=keys)
        if not complete:
            raise Failure("not finished in the step's time; all messages came later")
        return figures

    def backlog(self, size, keys=KEYS):
        """One commit shows the whole backlog to a relay that is already running."""
        with Writer(self.relay, self.take(size), keys=keys) as writer:
            writer.await_end()
            return self.checked(writer, *self.drain(writer, time.time(), cpu_meter(self.process)), keys)

    def deleted_backlog(self, size: int) -> dict[str, float]:
        """A backlog whose rows must also leave the table, whoever deletes them."""
        with Writer(self.relay, self.take(size)) as writer:
            writer.await_end()
            start, meter = time.time(), cpu_meter(self.process)
            self.relay.delete_backlog()
            return self.checked(writer, *self.drain(writer, start, meter, until_empty=True))

    def sustained(self, rows):
        """The writers go as fast as they can, but wait when the relay is too far behind."""
        deadlocks, meter = innodb_count("lock_deadlocks"), cpu_meter(self.process)
        with Writer(self.relay, self.take(1_000_000), clear=True, rows=rows, writers=WRITERS[rows],
                    seconds=SUSTAINED_S * self.scale, ahead=self.sizes.backlog * 2 // 5) as writer:
            writer.await_end()
            behind = writer.count - self.depth()
            figures = self.checked(writer, *self.drain(writer, writer.start, meter))
        writer_us = writer.cpu_s * 1e6 / writer.count
        return {**figures, "behind": behind, "writer_us": writer_us, "total_us": figures["total_us"] + writer_us,
                "deadlocks": innodb_count("lock_deadlocks") - deadlocks}

    def steady(self, seconds):
        numbers = self.take(max(100, round(RATE * (SETTLING_S + seconds) * self.scale)))
        timed = numbers[len(numbers) * SETTLING_S // (SETTLING_S + seconds):]
        with observed(numbers) as arrived:
            meter = cpu_meter(self.process)
            committed = self.write(numbers, clear=True, rows=1, writers=8, rate=RATE)
            cpu = meter(len(numbers))
        self.expect_no_faults(numbers, arrived)
        ms = statistics.quantiles(((at - committed[number]) * 1000 for number, at in arrived if number in timed), n=100)
        return {"median_ms": ms[49], "p99_ms": ms[98], **cpu,
                "written_per_s": (len(numbers) - 1) / (max(committed.values()) - min(committed.values()))}

    def kill(self):
        numbers = self.take(min(KILL_ROWS, self.relay.sizes.backlog))
        with self.broker.queue(EFFECTS), Writer(self.relay, numbers, rows=100, rate=KILL_RATE) as writer:
            self.process.must_reach("the rows are written", self.depth, len(numbers) // 3)
            self.process.kill()
            self.process.wait()
            writer.await_end()
            self.broker.await_alone()  # what the dead relay had sent reaches the queue
            sent, start = self.depth(), time.monotonic()
            if sent >= len(numbers):
                raise Failure("the kill came after the last message")
            self.start(*self.runs_as)
            self.process.must_reach("the relay has started again", self.depth, sent + 1, PATIENCE_S)
            seconds = time.monotonic() - start
            with observed(numbers) as arrived:
                pass
            found = self.judge(numbers, arrived)
            return {**found, "killed_at": sent, "resume_s": seconds,
                    "wrong_effects": self.wrong_effects(numbers, len(numbers) - found["not finished"])}

    def wrong_effects(self, numbers, due):
        """Counts the effects that are missing or repeated after relmq-consumer has read the same deliveries."""
        configure(NEAR, {})
        while self.broker.depth(EFFECTS):  # a consumer that stops gives back what it has not begun
            with Process(BUILD / "relmq-consumer") as consumer:
                consumer.must_reach("the consumer has started", lambda: -self.broker.depth(EFFECTS), 0)
                consumer.must_reach("acks are due", self.broker.owes_nothing)
                consumer.terminate()
                consumer.finish()
        total, different = sql("SELECT COUNT(*), COUNT(DISTINCT number) FROM effects"
                               f" WHERE number BETWEEN {numbers[0]} AND {numbers[-1]}")
        return (total - different) + max(0, due - different)


def take_turn(relay, names, scale):
    """Yields the name and the figures of each step. After a failure, the next step gets a new database and process."""
    names, failures = list(names), 0
    while names and failures < FAILURES_MAX:
        try:
            with Turn(relay, scale) as turn:
                while names:
                    start = time.monotonic()
                    figures = turn.measure(STEPS[names[0]])
                    if len(names) == 1 and turn.proxy:
                        figures["delay_ms"] = turn.real_delay_ms()
                    yield names.pop(0), {**figures, "step_s": time.monotonic() - start}
        except Exception as error:  # whatever it is, the other steps and relays still count
            failures += 1
            if names:
                yield names.pop(0), {"failed": str(error) if isinstance(error, Failure) else repr(error)}
    for name in names:
        yield name, {"failed": f"not tried after {FAILURES_MAX} failures"}
