"""installation.py - what a scene works on: an application under traffic, with a database and a virtual host of its
own. A scene starts the installation and acts on it. Then `finish` brings it to rest, and judges it."""
import collections
import contextlib
import os
import random
import time
from collections.abc import Callable, Iterator

import bystander
import check_status
from observer import Observer
from operations import audit, configs
from operations.configs import Config
from operations.deadline import Deadline
from operations.deployment import Deployment, Process
from operations.traffic import Traffic
from rig.servers import Broker, Failed, NoBroker, Stack, wait_until

STANDSTILL_S = 3 * configs.THRESHOLD_S  # that status may take to report one
STRANDED_S = STANDSTILL_S + 10  # without any progress, when nothing is broken any more
COUNTS_LAG_S = 3  # a message can be in a queue for so long before the broker counts it
LATE_S = 30  # for the next late message, which a scene may have lost or stranded on purpose
STILL_LATE = "written WHERE says = 'late' AND n NOT IN (SELECT n FROM effects)"
REST_S = 300
SHOWN = 3  # of the bystander's cases of one finding


class Installation:
    def __init__(self, stack: Stack, broker: Broker | NoBroker, name: str, folder: str, build: str,
                 chance: random.Random) -> None:
        self.has_broker = bool(broker.nodes)
        self.broker, self.vhost, self.chance = broker if self.has_broker else NoBroker(), name, chance
        self.shop = Deployment(stack, f"relmq_{name}", name, folder, build)
        if self.has_broker:
            broker.add_vhost(name)
        else:
            self.shop.in_place_of_broker = self.broker.keys
        self.deployments = [self.shop]  # with sagas, the participants are the second
        self.database, self.service = self.shop.database, self.shop.service
        self.traffic = Traffic(self.database, random.Random(chance.random()))
        bystander.create_tables(self.database)
        self.bystander = bystander.Bystander(lambda: self.database, folder, random.Random(os.path.basename(folder)),
                                             self.traffic.bystanders_message, lambda _: (True, self._has_fault()))
        self.configs: list[Config] = []  # all that were deployed
        self.findings: collections.Counter[str] = collections.Counter()
        self.notes: list[str] = []  # what was drawn, and details of the findings
        # A scene may add to these:
        self.harms: audit.Harms = collections.Counter()  # that the checker cannot see by itself
        self.unordered: set[int] = set()  # messages that may lose their place
        self.accepted: dict[str, float] = {}  # harm: the most messages that may suffer it, if status names it
        self.true_alarms: set[str] = set()  # problems that may remain at the end, although nothing came to harm
        self.standstill_s = STANDSTILL_S
        self.all_is_well = True  # at the end, unless the checker finds a harm

    # --- what an orchestrator does

    def start(self, config: Config, consumers: int = 2, version: str = "") -> None:
        """The first consumer is the active one. Returns when messages flow and status is quiet."""
        if "sagas" in config and self.has_broker and self.shop.adds_participants:
            self.deployments.append(Deployment(self.shop.stack, self.database.name + "_steps", self.vhost,
                                               os.path.join(self.shop.folder, "steps"), self.shop.build))
        for deployment, its_config in zip(self.deployments, (config, configs.participants())):
            deployment.set_up(its_config)
            for role in ("relay", *["consumer"] * consumers, "serve"):
                deployment.start(role, version)
        self.begin_traffic()
        self.await_effects(self.traffic.write(self.traffic.keys))
        if alarms := self.observer.lasting_alarms():
            raise Failed(f"status says {', '.join(alarms)} before the scene begins; on a busy machine, lower --jobs")

    def begin_traffic(self) -> None:
        self.configs.append(self.shop.config)
        self.traffic.thread.start()
        self.bystander.start()
        self.observer = Observer(
            self.shop.folder,
            lambda: [process.program for each in self.deployments for process in each.of_role("serve", "run")],
            lambda: audit.read_progress(self.database, self.broker, self.vhost))

    def _has_fault(self) -> bool:
        return any(each.program.is_frozen or each.to_database.is_slowed() for each in list(self.shop.processes))

    @property
    def consumers(self) -> list[Process]:
        return self.shop.of_role("consumer")

    def deploy(self, config: Config, pause: Callable[[], object], version: str = "",
               only: list[Process] | None = None, sets_up: bool = True) -> list[Process]:
        """Runs setup, and replaces the processes one by one, the new before the old. Pauses after each consumer."""
        if sets_up:
            self.shop.set_up(config)
        self.shop.config = config
        self.configs.append(config)
        started = []
        for old in only or list(self.shop.processes):
            with self.observer.asking if old.role == "serve" else contextlib.nullcontext():
                started.append(self.shop.start(old.role, version))
                self.shop.stop(old)
            if old.role == "consumer":
                pause()
        return started

    def last(self, seconds: float) -> None:
        """The present state lasts so long."""
        self.traffic.over.wait(seconds)

    # --- what a scene waits for, and what it demands

    def count(self, rows: str) -> int:
        return int(self.database.ask(f"SELECT COUNT(*) FROM {rows}")[0][0])

    def parked(self, queue: str = "orders") -> int:
        return (self.broker.queues(self.vhost).get(f"{queue}.parked", 0)
                + self.count(f"message_parked WHERE queue = '{queue}' AND replayed_at IS NULL"))

    def without_effect(self, numbers: range) -> int:
        return self.count(f"written WHERE n >= {numbers.start} AND n < {numbers.stop}"
                          " AND n NOT IN (SELECT n FROM effects)")

    def await_effects(self, numbers: range, at_least: int = 0) -> None:
        wait_until(lambda: len(numbers) - self.without_effect(numbers) >= (at_least or len(numbers)), 120,
                   f"the effects of {numbers}")

    def await_sent(self) -> None:
        with self.traffic.pause:
            wait_until(lambda: self.count("message_outbox WHERE status = 0") == 0, 120, "an empty outbox")

    def expect_effects(self, numbers: range, seconds: float) -> None:
        """Some process could handle these messages, so relmq must not keep them waiting for longer. That does not
        apply to a key that a late message holds."""
        deadline = Deadline(time.monotonic(), seconds)
        query = (f"SELECT COUNT(*), COUNT(IF(n >= {numbers.start}, 1, NULL)) FROM written WHERE n < {numbers.stop}"
                 f" AND queue = (SELECT queue FROM written WHERE n = {numbers.start})"
                 " AND n NOT IN (SELECT n FROM effects)"
                 f" AND business_key NOT IN (SELECT business_key FROM {STILL_LATE})")
        with self.database.session() as ask:
            while True:
                asked_at = time.monotonic()
                (waiting, delayed), = ask(query)
                deadline.note(asked_at, waiting, time.monotonic() - asked_at)
                if not delayed or deadline.has_passed(asked_at):
                    break
                self.last(0.2)
        self.findings["delayed"] += delayed
        self.notes.append(f"{asked_at - deadline.begun:.1f} of {seconds:.1f} s,"
                          f" and {deadline.added:.1f} s more for the machine's speed")

    @contextlib.contextmanager
    def expect_quiet(self) -> Iterator[None]:
        begun = self.observer.now()
        yield
        self.observer.next()
        self.report(check_status.FALSE_ALARM,
                    check_status.false_alarms([each for each in self.observer.seen if each.at > begun]))

    def report(self, finding: str, cases: list[str]) -> None:
        self.findings[finding] += len(cases)
        self.notes += [f"{finding}: {case}" for case in cases]

    # --- the end

    def _let_late_messages_finish(self) -> None:
        """A failure of unknown cause costs an attempt only while other messages succeed. So the traffic goes on for the
        last late messages, which would otherwise wait for outage_limit."""
        self.traffic.some_are_late = False
        waiting, moved_at = self.count(STILL_LATE), time.monotonic()
        while waiting and self.traffic.thread.is_alive() and time.monotonic() < moved_at + LATE_S:
            self.last(0.5)
            if (now := self.count(STILL_LATE)) != waiting:
                waiting, moved_at = now, time.monotonic()

    def come_to_rest(self) -> audit.Facts:
        """Stops the traffic, and waits until nothing waits, or nothing moves any more."""
        self._let_late_messages_finish()
        self.traffic.stop()
        deadline, since = time.monotonic() + REST_S, self.observer.next()
        while time.monotonic() < deadline:
            now = self.observer.next()
            since = since if now.progress == since.progress else now
            if now.at - since.at >= (STRANDED_S if any(p.waiting for p in now.progress.values()) else COUNTS_LAG_S):
                break
        return audit.read_facts(self.database, self.broker, self.vhost)

    def _keeps_its_place(self, message: audit.Message) -> bool:
        """What every deployed configuration has promised."""
        entries = [entry for config in self.configs for entry in config["consumer"]["queues"]
                   if entry["queue"] == message.queue]
        if any(config["publisher"].get("ordering") == "none" for config in self.configs):
            return False
        if any(entry.get("consumers") == "all" or entry["handler"]["kind"] == "saga" for entry in entries):
            return False
        holds_keys = all(entry.get("on_retry", "hold_key") == "hold_key" for entry in entries)
        return message.says == "" or (message.says == "late" and holds_keys)

    def _find_harms(self, facts: audit.Facts) -> audit.Harms:
        unordered = self.unordered | {n for n, each in facts.written.items() if not self._keeps_its_place(each)}
        harms = audit.find_harms(facts, unordered)
        if "sagas" in self.configs[0]:
            ends = dict(self.database.ask("SELECT n, says FROM effects WHERE says IN ('done', 'undone')"))
            steps = self.deployments[-1].database.ask("SELECT n, step, SUM(sign) FROM steps GROUP BY n, step")
            harms["orders", "wrong effects"] += audit.half_done_sagas(
                ends, {(n, step): balance for n, step, balance in steps}, configs.STEPS)
        return harms + self.harms

    def _judge_bystander(self) -> None:
        self.bystander.stop()
        wrong, figures = self.bystander.judge()
        if not self.bystander.commits:
            raise Failed("the bystander has committed nothing: see bystander.log")
        self.notes.append(", ".join(f"{n} {what}" for what, n in figures.items()
                                    if n or "deadlocks" in what))
        for finding, cases in wrong.items():
            self.findings[finding] += len(cases)
            self.notes += [f"{finding}: {case}" for case in cases[:SHOWN]]

    def finish(self) -> None:
        facts = self.come_to_rest()
        self._judge_bystander()
        harms = self._find_harms(facts)
        if self.all_is_well and not harms and not facts.parked:
            self.report(check_status.FALSE_ALARM, [alarm for alarm in self.observer.lasting_alarms()
                                                   if alarm.split()[0] not in self.true_alarms])
        self.observer.stop()
        seen = self.observer.seen
        for (queue, harm), count in harms.items():
            if count <= self.accepted.get(harm, 0) and check_status.has_named(seen, queue, harm):
                self.notes.append(f"{count} {harm}, which status has named")
            else:
                self.findings[harm] += count
        self.report(check_status.UNNAMED, check_status.unnamed(seen, harms))
        self.report(check_status.SILENT, check_status.silent_standstills(seen, self.standstill_s))
        for deployment in self.deployments:
            deployment.stop(*deployment.processes)
            self.report("unexpected exits", deployment.surprises)
        if not self.has_broker:
            self.report("connections to a broker", self.broker.callers())
