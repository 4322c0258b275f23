"""faults.py - the faults. Several tracks run at once; a track has one fault at a time.

A fault is a function that breaks something, waits, and repairs the damage before returning. The seed fixes the order,
targets and durations of the faults (see plan), but not how far the programs are by then."""
import concurrent.futures
import random
import signal
import time
from dataclasses import dataclass
from typing import Callable

from rig.servers import ERRORS, Failed, wait_until


@dataclass(frozen=True)
class Fault:
    name: str
    strike: Callable  # (world, target, seconds); may return the target that it has chosen
    weight: int = 1
    seconds: tuple = (0, 0)  # the range of the duration
    targets: Callable = lambda world: [""]

    def text(self, target, seconds):
        lasts = f", {seconds} s" if self.seconds[1] > 1 else ""
        return f"{self.name} {target}".strip() + lasts


def plan(seed, track, faults, world, pause):
    """Yields without end: (seconds before the fault, fault, target, duration in seconds)."""
    chance = random.Random(f"{seed} {track}")
    weights = [fault.weight for fault in faults]
    while True:
        fault = chance.choices(faults, weights)[0]
        before, target = chance.uniform(*pause), chance.choice(fault.targets(world))
        yield before, fault, target, round(chance.uniform(*fault.seconds), 1)


# --- programs


def every_program(world):
    return sorted(world.programs)


def relays_and_consumers(world):
    return [name for name in every_program(world) if world.programs[name].clock]


def kill(world, target, _):
    world.programs[target].strike(signal.SIGKILL)


def stop(world, target, _):
    world.programs[target].strike(signal.SIGTERM)


def freeze(world, target, seconds):
    world.programs[target].signal(signal.SIGSTOP)
    world.sleep(seconds)
    world.programs[target].signal(signal.SIGCONT)


def kill_handler(world, target, _):
    world.programs[target].kill_children()


def move_clock(by):
    def strike(world, target, seconds):
        world.programs[target].move_clock(by)
        world.sleep(seconds)
        world.programs[target].move_clock(0)

    return strike


PROGRAMS = [
    Fault("kill -9", kill, 10, targets=every_program),
    Fault("SIGTERM", stop, 2, targets=every_program),
    Fault("SIGSTOP", freeze, 6, (0.1, 7), every_program),
    Fault("kill -9 the handlers of", kill_handler, 1, targets=lambda world: world.HANDLERS),
    Fault("clock an hour ahead:", move_clock(3600), 1, (1, 6), relays_and_consumers),
    Fault("clock a day behind:", move_clock(-86400), 1, (1, 6), relays_and_consumers),
]

# Where the programs may die when there is no broker.
RELAY_POINTS = ("append.locked", "append.committed", "publisher.confirmed", "publisher.settled")
CONSUMER_POINTS = ("consumer.taken", "consumer.committed", "consumer.external_ran", "consumer.held_recorded",
                   "consumer.settled")
REPLAY_POINT = "placeholder.changed"  # where a replay may die, if parked messages hold their keys
POINT_S = 6  # at most, for a program to reach its fail point


def kill_at_fail_point(world, _target, seconds):
    """Restarts a program so that it kills itself at the point with the fewest kills. Returns that program."""
    point = min(world.kills_at, key=lambda point: (world.kills_at[point] > 0, world.tries_at[point]))
    if point == REPLAY_POINT:
        world.tries_at[point] += 1
        world.kills_at[point] += world.replay_until_killed(f"{point}=kill")
        return "replay"

    names = world.reaching(point)
    program = world.programs[names[world.tries_at[point] % len(names)]]
    world.tries_at[point] += 1
    program.fail_point = f"{point}=kill@{1 + round(10 * seconds) if world.kills_at[point] else 1}"
    program.strike(signal.SIGKILL)
    deadline = time.monotonic() + POINT_S
    while program.fail_point and time.monotonic() < deadline and not world.over.wait(0.05):
        pass
    if program.fail_point:
        program.fail_point = ""
        program.strike(signal.SIGKILL)
    else:
        world.kills_at[point] += 1
    return program.name


FAIL_POINTS = [Fault("kill -9 at a fail point", kill_at_fail_point, 1, (0, 0.3))]

# --- links


def every_link(world):
    return sorted(name for name in world.links if not name.startswith("person"))


def cut(world, target, _):
    world.links[target].cut()


def refuse(world, target, seconds):
    world.links[target].refuse(True)
    world.sleep(seconds)
    world.links[target].refuse(False)


def stall(world, target, seconds):
    world.links[target].stall(True)
    world.sleep(seconds)
    world.links[target].stall(False)


def throttle(world, target, seconds):
    world.links[target].throttle(20_000)
    world.sleep(seconds)
    world.links[target].throttle(0)


def abandon(world, target, _):
    world.links[target].abandon()


def cut_in_mid_frame(world, target, seconds):
    world.links[target].cut_in_mid_frame(seconds)


LINKS = [
    Fault("cut:", cut, 6, targets=every_link),
    Fault("cut in mid-frame:", cut_in_mid_frame, 6, (0.1, 0.9), every_link),
    Fault("refused:", refuse, 3, (0.5, 5), every_link),
    Fault("stalled:", stall, 3, (0.5, 8), every_link),
    Fault("20 kB/s:", throttle, 2, (1, 6), every_link),
    Fault("half-open:", abandon, 3, targets=every_link),
]

# --- the database


def kill_database(world, _target, seconds):
    world.database.kill()
    world.sleep(seconds)
    world.database.start()


def restart_database(world, _target, _seconds):
    world.database.restart()


def freeze_database(world, _target, seconds):
    world.database.freeze(True)
    world.sleep(seconds)
    world.database.freeze(False)


def make_read_only(world, _target, seconds):
    with world.database.session() as ask:
        ask("SET GLOBAL read_only = 1")
        world.sleep(seconds)
        ask("SET GLOBAL read_only = 0")


def take_connections(world, _target, seconds):
    """Lowers the connection limit so that most programs cannot connect, and closes the open connections."""
    with world.database.session() as ask:
        before = ask("SELECT @@GLOBAL.max_connections")[0][0]
        ask("SET GLOBAL max_connections = 10")
        for (number,) in ask("SELECT id FROM information_schema.processlist WHERE user = 'relmq'"):
            try:
                ask(f"KILL {number}")
            except ERRORS:
                pass  # the session has just ended
        world.sleep(seconds)
        ask(f"SET GLOBAL max_connections = {before}")


def lock_table(world, target, seconds):
    """Locks a table, as a schema change does."""
    with world.database.session() as ask:
        ask("SET lock_wait_timeout = 20")
        ask(f"LOCK TABLES {target} WRITE")
        world.sleep(seconds)


def fill_disk(world, _target, seconds):
    try:
        world.disk.fill()
        world.sleep(seconds)
    finally:
        world.disk.free()
    world.database.start()  # some servers end themselves


def switch_over(world, _target, _seconds):
    world.database.switch_over()


def kill_replica(world, _target, seconds):
    world.database.replica.kill()
    world.sleep(seconds)
    world.database.replica.start()


DATABASE = [
    Fault("database killed", kill_database, 3, (0, 4)),
    Fault("database restarted", restart_database, 2),
    Fault("database frozen", freeze_database, 2, (0.5, 8)),
    Fault("database read-only", make_read_only, 3, (1, 6)),
    Fault("database out of connections", take_connections, 3, (1, 6)),
    Fault("locked:", lock_table, 3, (1, 6), lambda world: world.TABLES),
]
FULL_DISK = Fault("database's disk full", fill_disk, 2, (1, 6))
REPLICA = [Fault("switchover", switch_over, 5), Fault("replica killed", kill_replica, 1, (0, 4))]

# --- the broker


def every_node(world):
    return [str(node.number) for node in world.broker.nodes]


def every_queue(world):
    return world.QUEUES


def kill_node(world, target, seconds):
    node = world.broker.nodes[int(target) - 1]
    node.kill()
    world.sleep(seconds)
    node.start()


def kill_leader(world, target, seconds):
    leader = world.broker.leader(target)
    if leader is not None:
        kill_node(world, leader.number, seconds)


def together(nodes, act):
    """Waits for all nodes, and then raises the first error."""
    with concurrent.futures.ThreadPoolExecutor(len(nodes)) as pool:
        results = [pool.submit(act, node) for node in nodes]
    for result in results:
        result.result()


def kill_all_nodes(world, _target, _seconds):
    together(world.broker.nodes, lambda node: node.kill())
    together(world.broker.nodes, lambda node: node.start())


def restart_node(world, target, _seconds):
    node = world.broker.nodes[int(target) - 1]
    node.stop()
    node.start()


def freeze_node(world, target, seconds):
    node = world.broker.nodes[int(target) - 1]
    node.freeze(True)
    world.sleep(seconds)
    node.freeze(False)


def roll(world, _target, _seconds):
    for node in world.broker.nodes:
        node.stop()
        node.start()
        world.broker.await_all()


def cut_off(world, target, seconds):
    """Gives the node another Erlang cookie than its peers, and drops its connections to them."""
    node = world.broker.nodes[int(target) - 1]
    node.ctl("eval", "[begin erlang:set_cookie(N, stranger), erlang:disconnect_node(N) end || N <- nodes()], ok.")
    world.sleep(seconds)
    others = ", ".join(f"'{other.name}'" for other in world.broker.nodes if other is not node)
    node.ctl("eval", f"[begin erlang:set_cookie(N, erlang:get_cookie()), net_adm:ping(N) end || N <- [{others}]], ok.")
    world.broker.await_all()


def replace_node(world, target, _seconds):
    """Deletes the node's data. A new node with the same name joins."""
    node = world.broker.nodes[int(target) - 1]
    member = world.broker.nodes[int(target) % len(world.broker.nodes)]
    node.kill()
    node.alone = True
    node.forget_all()
    member.ctl("forget_cluster_node", node.name)
    node.start()
    world.broker.join(node, member)
    node.alone = False
    world.broker.await_all()
    # A queue without a leader ends `grow`. With a member too few, the next wipe would take a queue's majority.
    wait_until(lambda: member.stack.run("queues", "-q", "grow", node.name, "all") is not None
               and world.broker.has_all_members(), 300, "a member of each queue on the new node")


def alarm(command, bad, good):
    def strike(world, target, seconds):
        node = world.broker.nodes[int(target) - 1]
        node.ctl(command, *bad)
        world.sleep(seconds)
        node.ctl(command, *good)

    return strike


def limit_queues(world, name, pattern, seconds):
    """The limit is raised before it is removed. If it is removed from a full queue, RabbitMQ 3.10 never again moves a
    message from a retry tier to that queue."""

    def limit(length):
        world.broker.api("PUT", f"policies/%2F/{name}", {
            "pattern": pattern, "apply-to": "queues", "priority": 100,
            "definition": {"max-length": length, "overflow": "reject-publish"}})

    def lift():
        limit(1_000_000_000)
        time.sleep(1)  # until the queues have the policy
        world.broker.api("DELETE", f"policies/%2F/{name}")
        return True

    try:
        limit(20)
        world.sleep(seconds)
    finally:  # another track may have taken the broker away
        wait_until(lift, 120, "the limit lifted")


def fill_queue(world, target, seconds):
    limit_queues(world, "full", f"^{target}$", seconds)


def delete_queue(world, target, seconds):
    """Deletes an empty queue and declares the queue again later. Nothing is published between the check for emptiness
    and the deletion, or the fault itself would lose messages."""
    publishers = [world.links[f"{name} to broker"] for name in world.PUBLISHERS]
    with world.hands:
        for link in publishers:
            link.refuse(True)
        try:
            wait_until(lambda: stays_empty(world, target), 60, f"{target} empty")
            world.broker.api("DELETE", f"queues/%2F/{target}")
        except Failed:
            return  # the queue's consumers are down just now
        finally:
            for link in publishers:
                link.refuse(False)
        world.sleep(seconds)
        world.declare()
        world.sleep(1)  # RabbitMQ 3.10 forgets a new queue if killed within half a second


def stays_empty(world, queue):
    """The broker counts the messages of a queue every second (see BROKER_FILES)."""
    for _ in range(5):
        if world.broker.queues().get(queue) != 0:
            return False
        time.sleep(1)
    return True


def broker_faults(nodes):
    alone = [
        Fault("broker killed, node", kill_node, 4, (0, 4), every_node),
        Fault("broker restarted, node", restart_node, 2, targets=every_node),
        Fault("broker frozen, node", freeze_node, 2, (0.5, 8), every_node),
        Fault("memory alarm, node", alarm("set_vm_memory_high_watermark", ["absolute", "1"], ["absolute", "2GB"]),
              2, (1, 8), every_node),
        Fault("disk alarm, node", alarm("set_disk_free_limit", ["100000GB"], ["50MB"]), 2, (1, 8), every_node),
        Fault("queue full:", fill_queue, 4, (2, 8), every_queue),
        Fault("queue deleted:", delete_queue, 1, (1, 5), every_queue),
    ]
    cluster = [
        Fault("leader killed of", kill_leader, 4, (0, 6), every_queue),
        Fault("all nodes killed", kill_all_nodes, 1),
        Fault("cut off, node", cut_off, 3, (2, 10), every_node),
        Fault("rolling restart", roll, 1),
        Fault("wiped and joined again, node", replace_node, 1, targets=every_node),
    ]
    return alone * (nodes > 0) + cluster * (nodes > 2)


def tracks(world, only=""):
    """(name, pause between two faults, faults). `only`: those with this in their name."""
    database = DATABASE + [FULL_DISK] * world.disk.there + REPLICA * world.has_replica + list(world.RESTORES)
    broker = broker_faults(len(world.broker.nodes)) + (world.partitions.broker_faults() if world.partitions else [])
    all_tracks = [
        ("programs", (0.5, 4), PROGRAMS),
        ("calls", (8, 20), world.CALLS),
        ("points", (1, 3), FAIL_POINTS * bool(world.kills_at)),
        ("links", (0.5, 4), LINKS),
        ("database", (4, 12), database),
        ("broker", (4, 12), broker),
        ("person", (5, 15), world.PERSON),
        *(world.partitions.tracks() if world.partitions else []),
        *(world.operations.tracks() if world.operations else []),
        *(world.audit.tracks() if world.audit else []),
    ]
    chosen = [(name, pause, [fault for fault in kinds if only in fault.name]) for name, pause, kinds in all_tracks]
    return [track for track in chosen if track[2]]
