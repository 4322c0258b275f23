"""The measurements. Each gives its figures, or fails if an effect is missing, doubled or out of order."""

import argparse
import socket
import statistics
import time
from concurrent.futures import ThreadPoolExecutor

from messages import Failure
from servers import BUILD, PATIENCE_S, Process, await_purge, compiler_seconds, connect, cpu_seconds, sql
from systems import NUMBERS, Relmq, queue

LOOK_S = 0.25  # the effects have their own times, so a rare look costs no precision
WRITERS = 4
SETTLING_S = 1
FAST_RATE = 50
LIST_ROWS = 10


def await_effects(system, numbers, patience_s=PATIENCE_S):
    """Returns the time of each effect, and the share of those that came after a later one of their key."""
    among = f"FROM effects WHERE n BETWEEN {numbers[0]} AND {numbers[-1]}"
    before, moved = 0, time.monotonic()
    while (now := sql(f"SELECT COUNT(*) {among}")[0]) < len(numbers):
        before, moved = now, moved if now == before else time.monotonic()
        for process in system.processes:
            process.fail_if_ended()
        if time.monotonic() - moved > patience_s:
            system.processes[0].fail(f"not finished: {now:,} of {len(numbers):,}, and none for {patience_s} s")
        time.sleep(LOOK_S)
    times, newest, late = {}, {}, 0
    with connect() as db, db.cursor() as cursor:
        cursor.execute(f"SELECT n, business_key, UNIX_TIMESTAMP(at) {among} ORDER BY id")
        for n, key, at in cursor:
            times[n] = float(at)
            late += n < newest.get(key, -1)
            newest[key] = max(n, newest.get(key, -1))
        if cursor.rowcount > len(times):
            raise Failure(f"{cursor.rowcount - len(times):,} of {len(numbers):,} effects are doubled")
    return times, late / len(numbers)


def clear(system, count, keys):
    """Gives a running system a backlog. The database's time counts until the rows are deleted and purged."""
    process = system.processes[0]

    def used():
        return {"own_us": cpu_seconds(process.pid) - compiler_seconds(process.pid),
                **{f"{name}_us": cpu_seconds(pid) for name, pid in system.servers.items()}}

    numbers, start = system.write(count, keys)
    before = used()
    times, late = await_effects(system, numbers)
    if late and system.keeps_order:
        raise Failure(f"{late:.1%} of the effects came after a later one of their key")
    process.must_reach("finished rows are still in the tables", lambda: not system.rows_wait())
    await_purge()
    cpu = {name: (now - before[name]) * 1e6 / count for name, now in used().items()}
    sql("TRUNCATE effects")
    return {"per_s": count / (max(times.values()) - start), **cpu, "reordered_percent": 100 * late}


def size_of(system, options):
    return max(1, round(options.messages * system.share))


def warm_up(system, options):
    system.start()
    for _ in range(system.warm_ups):
        clear(system, min(size_of(system, options), 10_000), options.keys)


def backlog(system, options):
    system.suit("backlog")
    return clear(system, size_of(system, options), options.keys)


def flow(system, rate, seconds, keys=1000, patience_s=PATIENCE_S):
    """Commits single messages. Returns the milliseconds from just before each COMMIT to its effect."""
    numbers, start = system.take(rate * seconds), time.monotonic() + 0.1

    def write(first):
        committed = {}
        with connect() as db, db.cursor() as cursor:
            for n in numbers[first::WRITERS]:
                time.sleep(max(0, start + (n - numbers[0]) / rate - time.monotonic()))
                cursor.execute(system.statement([n], keys))
                committed[n] = time.time()
                db.commit()
        return committed

    with ThreadPoolExecutor(WRITERS) as pool:
        committed = {n: at for each in pool.map(write, range(WRITERS)) for n, at in each.items()}
    times, _ = await_effects(system, numbers, patience_s)
    return [(times[n] - committed[n]) * 1000 for n in numbers]


def spread(ms, prefix=""):
    return {f"{prefix}median_ms": statistics.median(ms), f"{prefix}p99_ms": sorted(ms)[len(ms) * 99 // 100]}


def latency(system, options):
    system.suit("latency")
    return spread(flow(system, options.rate, SETTLING_S + options.seconds)[options.rate * SETTLING_S:])


def scaling(options):
    """Each process has one worker, and the handler takes 10 ms. So two cores can stand in for three machines."""
    rates = {}
    for count in 1, 3:
        with Relmq(queue("DO SLEEP(0.01)"), workers=1) as system:
            for _ in range(count):
                system.start()
            system.processes[0].must_reach("the processes have started", lambda: sql(
                "SELECT COUNT(DISTINCT owner) FROM outbox_lease WHERE expires_at > NOW(6)")[0], count, PATIENCE_S)
            clear(system, count * options.slow // 5 + 1, 1000)
            rates[count] = clear(system, count * options.slow, 1000)["per_s"]
    return {"one_per_s": rates[1], "three_per_s": rates[3], "ratio": rates[3] / (3 * rates[1])}


def alternating(options: argparse.Namespace) -> dict[str, float]:
    """The relay appends the rows of one key, which go to two queues in turn. A commit's rows have one created_at."""
    with Relmq(queue(name="even"), queue(name="odd")) as system:
        count = min(options.messages // 10 + 1, NUMBERS)
        sql(f"INSERT INTO {system.into} SELECT i, 'key', IF(i % 2, 'odd', 'even'), REPEAT('x', 512) FROM numbers"
            f" WHERE i < {count} ORDER BY i", "COMMIT")
        before = cpu_seconds(system.servers["database"])
        with Process(BUILD / "relmq-publisher") as relay:
            relay.must_reach("the relay has sent all", lambda: -sql("SELECT COUNT(*) FROM message_outbox")[0], 0)
        return {"database_us": (cpu_seconds(system.servers["database"]) - before) * 1e6 / count,
                "rows_a_commit": count / sql("SELECT COUNT(DISTINCT created_at) FROM message_deferred")[0]}


def neighbours(options):
    """The latency of a fast queue: alone, while a call for its only key is open, and beside a service that is down."""
    def http(name, port):
        return {"queue": name, "handler_timeout": "10m", "handler": {"kind": "http", "url": f"http://127.0.0.1:{port}"}}

    with socket.create_server(("127.0.0.1", 0)) as slow, socket.socket() as down:
        down.bind(("127.0.0.1", 0))
        slow.settimeout(PATIENCE_S)
        with Relmq(queue(), http("slow", slow.getsockname()[1]), http("down", down.getsockname()[1])) as system:
            system.start()
            flow(system, FAST_RATE, SETTLING_S)
            figures = spread(flow(system, FAST_RATE, options.seconds, keys=1), "alone_")
            system.write(1, keys=1, to="slow")
            with slow.accept()[0] as call:
                figures |= spread(flow(system, FAST_RATE, options.seconds, keys=1), "slow_call_")
                call.recv(1 << 16)
                call.sendall(b"HTTP/1.1 200 OK\r\nContent-Length: 0\r\nConnection: close\r\n\r\n")
                system.processes[0].must_reach("the call is answered", lambda: not system.rows_wait())
            _, start = system.write(options.down, 1000, to="down")
            system.processes[0].must_reach("the messages are in the outbox",
                                           lambda: -sql("SELECT COUNT(*) FROM message_outbox")[0], 0)
            figures["down_append_s"] = time.time() - start
            figures |= spread(flow(system, FAST_RATE, options.seconds), "down_")
            if sql("SELECT COUNT(*) FROM message_deferred WHERE consumer = 'down'")[0] != options.down:
                raise Failure("the messages for the service that is down no longer wait")
            return figures


def snapshot(options: argparse.Namespace) -> dict[str, float]:
    """The latency before and after many messages, whose deleted rows an open snapshot keeps, as during a dump. Each of
    those messages has a key of its own, so each leaves a due time and a lease in the index."""
    with Relmq() as system, connect() as dump, dump.cursor() as cursor:
        system.start()
        figures = spread(flow(system, FAST_RATE, SETTLING_S + options.seconds)[FAST_RATE * SETTLING_S:], "before_")
        cursor.execute("START TRANSACTION WITH CONSISTENT SNAPSHOT")
        numbers, start = system.write(options.passed, keys=1 << 31)
        figures["passed_per_s"] = len(numbers) / (max(await_effects(system, numbers)[0].values()) - start)
        system.processes[0].must_reach("finished rows are still in the tables", lambda: not system.rows_wait())
        used, began = cpu_seconds(system.servers["database"]), time.monotonic()
        figures |= spread(flow(system, FAST_RATE, SETTLING_S + options.seconds)[FAST_RATE * SETTLING_S:])
        used = cpu_seconds(system.servers["database"]) - used
        return figures | {"database_percent": 100 * used / (time.monotonic() - began)}


def fill_lists(system, count):
    """Copies a row that the relay has appended, with other ids and keys of the same length. The bodies are short, and
    the rows come in the order of the table's indexes, or this would take a quarter of an hour."""
    model_id, model_key = "m" * 10, "k" * 8
    sql(f"INSERT INTO {system.into} VALUES ('{model_id}', '{model_key}', 'fast', '')", "COMMIT")
    with Process(BUILD / "relmq-publisher") as relay:
        relay.must_reach("the relay has started", lambda: not sql("SELECT 1 FROM message_outbox"))
    sql("CREATE TABLE model AS SELECT consumer, properties, headers FROM message_deferred", "TRUNCATE message_deferred")
    for first in range(0, count, NUMBERS):
        n = f"(i + {first})"
        key, msg_id = f"LPAD({n} DIV {LIST_ROWS}, 8, '0')", f"LPAD({n}, 10, '0')"
        sql("INSERT INTO message_deferred (consumer, business_key, msg_id, properties, headers, payload,"
            f" next_attempt_at) SELECT consumer, {key}, {msg_id}, REPLACE(properties, '{model_id}', {msg_id}),"
            f""" REPLACE(headers, '{model_key}', {key}), CONCAT('{{"number":', {n}, '}}'),"""
            f" IF(i % {LIST_ROWS} = 0, NOW(6), NULL) FROM model STRAIGHT_JOIN numbers WHERE {n} < {count}", "COMMIT")


def memory(options):
    """A process starts before a backlog in message_deferred, and works on it for some seconds."""
    figures = {}
    for name, count in ("small", options.rows // 100 + 1), ("large", options.rows):
        with Relmq() as system:
            fill_lists(system, count)
            system.start()
            system.processes[0].must_reach("it has started", lambda: bool(sql("SELECT 1 FROM effects LIMIT 1")))
            time.sleep(options.seconds)
            start = time.monotonic()
            with Process(BUILD / "relmq", "status") as status:
                status.wait(PATIENCE_S)
            figures |= {f"{name}_status_s": time.monotonic() - start, f"{name}_peak_mib": system.peak_mib()}
            done, different, microseconds = sql(
                "SELECT COUNT(*), COUNT(DISTINCT n), TIMESTAMPDIFF(MICROSECOND, MIN(at), MAX(at)) FROM effects")
            if done != different:
                raise Failure(f"{done - different:,} effects are doubled")
            figures[f"{name}_per_s"] = done * 1e6 / max(microseconds, 1)
    return figures
