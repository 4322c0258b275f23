"""play.py - takes the steps of a sequence as the manual describes them, and tells the model of each.

Each verb is a method of `Play`. One that returns False did not fit the state, and has changed nothing."""
import itertools
import json
import re
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from sequences.model import NAMED, Broken, Entry, Fate, Message, Model, Pair, Told, queue_of
from sequences.place import Place
from sequences.service import EXCHANGE, LAG_S, ROLES, Problem, Service, expect, poll
from sequences.steps import EVENTS, OWNERS, PLAIN, Step

NAMING_LOOKS = 10  # of 5 lags of the audit each. Without load, status names a loss within 12 lags.
FORWARDING_S = 15  # that a failed message may take to reach message_deferred or its parking queue
REPAIR_ROUNDS = 4
DAEMONS = re.compile(r"relmq-consumer|relmq-publisher|relmq (serve|run)\b")
MAY_CHANGE = re.compile(r"relmq (?!status|trace|audit|\w+ list)")  # the others name --yes only for another command
FIRST_EVENTS = frozenset(EVENTS[:1])


class Play:
    def __init__(self, place: Place, folder: Path, programs: str) -> None:
        self.place, self.programs, self.has_audit = place, programs, "audit" in place.traits
        self.model = Model(place.has_broker, self.has_audit, place.parking_holds)
        self.begins_once_per = "once-per" in place.traits
        self.commands: list[str] = []
        self.log = folder / "commands.log"
        self.batches: dict[str, dict[str, str]] = {}  # the ids of each writing step, with their requests
        self.previous: dict[str, dict[str, Entry]] = {}  # each service's release before the present one
        self.numbers = itertools.count(2)
        self.audited_from = 0.0  # the audit covers a new binding only after its lag

    def note(self, line: str) -> None:
        self.commands.append(line)
        with open(self.log, "a", encoding="utf-8") as log:
            log.write(f"{time.strftime('%T')} {line}\n")

    def begin(self) -> None:
        self.place.open(self.log.parent, self.programs, self.note)
        self.services = self.place.services
        for name, service in self.services.items():
            self._set_up(service, {queue: Entry(queue, FIRST_EVENTS, FIRST_EVENTS, self.begins_once_per)
                                   for queue, owner in OWNERS.items() if owner == name}, prunes=False)
        for service in self.services.values():
            service.start(*ROLES)
        self._settle()

    @staticmethod
    def method_of(verb: str) -> str:
        return "break_" if verb == "break" else verb.replace("-", "_")

    def take(self, step: Step) -> bool:
        """Returns whether the step did anything."""
        self.note(f"# {' '.join(step)}")
        if getattr(self, self.method_of(step[0]))(*step[1:]) is False:
            self.commands.pop()
            return False
        self._settle()
        return True

    # --- looking

    def _consumed(self) -> list[str]:
        return [entry.name for entry in self.model.entries.values()
                if "consumer" in self.place.owner(entry.name).running]

    def _settle(self) -> None:
        for name, service in self.services.items():
            if "serve" in service.running:
                expect(lambda: self.place.answers(name) or service.expect_alive(), f"relmq serve of {name}")
        self.place.come_to_rest(self._consumed())
        sights = []

        def all_are_seen() -> bool:
            sights.append(self.place.look(list(self.model.bound), self._consumed()))
            return not self.model.unseen(sights[-1])

        poll(all_are_seen, FORWARDING_S)
        self.model.see(sights[-1])

    def _await_coverage(self, writer: Service) -> None:
        """The audit claims nothing about what was sent before its first round for the queue."""
        names = {entry.name for entry in self.model.entries.values()
                 if self.place.has_broker or self.place.owner(entry.name) is writer}
        if self.has_audit:
            expect(lambda: time.monotonic() > self.audited_from and names <= {name for (name,) in writer.ask(
                "SELECT queue FROM relmq_audit WHERE inbox <> '' AND looked_at > began_at")},
                f"the audit at {writer.name}")

    def _problems(self) -> list[tuple[Service, Problem]]:
        return [(service, problem) for service in self.services.values() for problem in service.problems()]

    def _missing(self) -> set[Pair]:
        return {(queue_of(name), id_) for each in self.services.values() for name, id_ in self.place.missing(each)}

    def _writer(self, pair: Pair) -> Service:
        return self.services[self.model.messages[pair[1]].writer]

    def _named_by(self, service: Service, problem: Problem) -> set[Pair]:
        return {(queue_of(name), id_) for name, id_ in self.place.missing(service) if name == problem.subject}

    def _told(self) -> Told:
        """A message counts as named only with a problem that leads to it."""
        told = Told(set(), set(), set())
        for service, problem in self._problems():
            queue = queue_of(problem.subject)
            if problem.name == "messages-missing":
                told.missing.update(self._named_by(service, problem))
            elif problem.name == "queue-lost":
                told.lost_queues.add(queue)
                if problem.subject in self.model.former_names(queue):  # a retirement has looked for all that is lost
                    told.missing.update(pair for pair in self.model.lost(queue) if self._writer(pair) is service)
            elif problem.name in ("audit-stalled", "no-consumer"):  # the second hides the first
                told.stalled.add((queue, service.name))
        return told

    def _expect_losses_named(self) -> None:
        """The limit is a number of looks, and not a time, so it grows on a busy machine."""
        awaited = {pair for pair in self.model.lost() if self.model.blows.get(pair) != "deletion"}
        for _ in range(NAMING_LOOKS):
            poll(lambda: not self.has_audit or awaited <= self._missing(), 5 * LAG_S)
            if not self.model.lost() or not (awaited := set(self.model.unnamed(self._told()))):
                return
            self._settle()
        for service in self.services.values():
            service.shell("relmq status", (0, 1))
        self.model.expect_named(self._told())

    def _start_all(self) -> None:
        if [name for name in self.services if self.start(name)]:
            self._settle()

    # --- writers and handlers

    def _insert(self, batch: str, requests: dict[str, str], message: Message) -> bool:
        """`requests` has the request of each id."""
        writer, target, entries = self.services[message.writer], message.target, self.model.entries
        is_event = target in EVENTS
        if not (is_event or target in entries or target == PLAIN) or not (
                is_event or self.place.has_broker or OWNERS.get(target) == message.writer):
            return False
        self._await_coverage(writer)
        to = f"'{EXCHANGE * is_event}', '{entries[target].name if target in entries else target}', '{message.key}'"
        expiration = "JSON_OBJECT('expiration', 1)" if message.expires else "NULL"
        sent_as = self.batches[message.reuses] if message.reuses else requests
        rows = ", ".join(f"('{msg_id}', {to}, JSON_OBJECT('id', '{id_}', 'request', '{request}',"
                         f" 'amount', '{message.amount}'), {expiration})"
                         for (id_, request), msg_id in zip(requests.items(), sent_as))
        writer.change("INSERT INTO message_outbox (msg_id, exchange, routing_key, business_key, payload, properties)"
                      f" VALUES {rows}")
        self.batches[batch] = requests
        for id_, request in requests.items():
            self.model.write(id_, message, request)
        return True

    def write(self, batch: str, writer: str, target: str, key: str, count: str) -> bool:
        ids = [batch + letter for letter in "abc"[:int(count)]]
        return batch not in self.batches and self._insert(batch, dict(zip(ids, ids)), Message(writer, target, key))

    def expire(self, batch: str, writer: str, queue: str, key: str) -> bool:
        message = Message(writer, queue, key, expires=True)
        return batch not in self.batches and self._insert(batch, {batch: batch}, message)

    def _message_of(self, batch: str) -> Message | None:
        return self.model.messages[min(self.batches[batch])] if batch in self.batches else None

    def again(self, batch: str) -> bool:
        message = self._message_of(batch)
        if message is None or message.expires or (message.reuses and message.key in self.model.erased_keys):
            return False
        return self._insert(batch, self.batches[batch], message)

    def repeat(self, batch: str, earlier: str, key: str, differs: bool = False) -> bool:
        """The repeat of a message that expires does not expire."""
        message = self._message_of(earlier)
        if message is None or message.reuses or batch in self.batches:
            return False

        requests = {batch + letter: request for letter, request in zip("abc", self.batches[earlier].values())}
        amount = batch if differs else message.amount
        return self._insert(batch, requests, message._replace(key=key, expires=False, amount=amount))

    def differ(self, batch: str, earlier: str, key: str) -> bool:
        return self.repeat(batch, earlier, key, differs=True)

    def reuse(self, batch: str, earlier: str) -> bool:
        """The earlier batch has gone to one queue, and has taken effect there."""
        message = self._message_of(earlier)
        if message is None or message.reuses or message.key in self.model.erased_keys or batch in self.batches:
            return False
        if any(self.model.fates.get((message.target, id_)) != Fate.DONE for id_ in self.batches[earlier]):
            return False

        ids = [batch + letter for letter in "abc"[:len(self.batches[earlier])]]
        return self._insert(batch, dict(zip(ids, ids)), message._replace(expires=False, reuses=earlier))

    def break_(self, queue: str, how: str) -> None:
        self.place.owner(queue).change(f"REPLACE INTO broken VALUES ('{queue}', '{how}')")

    def mend(self, queue: str) -> bool:
        is_broken = bool(self.place.owner(queue).ask("SELECT 1 FROM broken WHERE queue = %s", queue))
        if is_broken:
            self.place.owner(queue).change(f"DELETE FROM broken WHERE queue = '{queue}'")
        return is_broken

    def stop(self, name: str) -> bool:
        if runs := "consumer" in self.services[name].running:
            self.note(f"{name}: stop relmq-consumer")
            self.services[name].stop("consumer")
        return runs

    def start(self, name: str) -> bool:
        if is_stopped := "consumer" not in self.services[name].running:
            self.note(f"{name}: start relmq-consumer")
            self.services[name].start("consumer")
        return is_stopped

    @contextmanager
    def _stopped(self, *services: Service, roles: tuple[str, ...] = tuple(ROLES)) -> Iterator[None]:
        stopped = {service: [role for role in roles if role in service.running] for service in services}
        for service, its_roles in stopped.items():
            self.note(f"{service.name}: stop {', '.join(its_roles) or 'nothing'}")
            service.stop(*its_roles)
        yield
        for service, its_roles in stopped.items():
            self.note(f"{service.name}: start {', '.join(its_roles) or 'nothing'}")
            service.start(*its_roles)

    # --- accidents

    def purge(self, queue: str) -> bool:
        if queue not in self.model.last.backlogs or queue not in self.model.entries:
            return False
        name, owner = self.model.entries[queue].name, self.place.owner(queue)
        if self.place.has_broker:
            self.note(f"rabbitmqctl purge_queue {name}")
            self.place.channel.queue_purge(name)
        elif any(pair[0] == queue for pair in self.model.last.waiting):
            return False
        else:
            owner.change(f"DELETE FROM message_deferred WHERE consumer = '{queue_of(name)}'")
        self.model.strike(queue, "purge")
        return True

    def purge_parked(self, queue: str) -> bool:
        """Only the audit finds out that parked messages are gone."""
        name = f"{self.model.entries[queue].name}.parked" if queue in self.model.entries else ""
        if not (name and self.has_audit and self.place.has_broker and self.place.count(name)):
            return False
        self.note(f"rabbitmqctl purge_queue {name}")
        self.place.channel.queue_purge(name)
        self.model.strike(queue, "purge of the parking queue")
        return True

    def delete(self, queue: str) -> bool:
        """An empty work queue may be deleted. So for another service's messages this is like a purge."""
        if not self.place.has_broker or queue not in self.model.entries:
            return False
        name, owner = self.model.entries[queue].name, self.place.owner(queue)
        with self._stopped(owner, roles=("consumer",)):
            self.note(f"rabbitmqctl delete_queue {name}")
            self.place.channel.queue_delete(name)
            self.model.strike(queue, "deletion", owner.name)
            self.model.strike(queue, "purge")
            self.model.retired(name)
            self._set_up(owner, self._release(owner.name), prunes=False)
        return True

    def new_broker(self) -> bool:
        if not self.place.has_broker or any(self.model.former_names(queue) for queue in OWNERS):
            return False
        with self._stopped(*self.services.values()):
            self.note("rabbitmqctl delete_vhost VHOST; rabbitmqctl add_vhost VHOST")
            self.place.remove_vhost()
            self.place.add_vhost()
            for name in list(self.model.bound):
                self.model.strike(queue_of(name), "deletion")
                self.model.retired(name)
            for name, service in self.services.items():
                self._set_up(service, self._release(name), prunes=False)
        return True

    def silence(self, name: str) -> bool:
        """While all processes of a service are away, another that audits it cannot see a loss there."""
        if not (self.has_audit and self.place.has_broker):
            return False
        other, = (service for service in self.services.values() if service.name != name)
        with self._stopped(self.services[name]):
            if not poll(lambda: any(name in problem.sentence for problem in other.problems())):
                raise Broken(NAMED, "no problem says that an audited service is away", f"{name}, at {other.name}")
        return True

    # --- failed messages

    def _operate(self, queue: str, pairs: set[Pair], command: str) -> bool:
        if queue not in self.model.entries or not any(pair[0] == queue for pair in pairs):
            return False
        self.place.contents.clear()
        self.place.owner(queue).shell(f"relmq {command} --queue {self.model.entries[queue].name}", (0, 1))
        return True

    def park(self, queue: str) -> bool:
        if is_done := self._operate(queue, self.model.last.waiting, "waiting park --all --yes"):
            self.model.park_by_hand()
        return is_done

    def park_first(self, queue: str) -> bool:
        """Parks the messages that hold their keys while they wait for a retry."""
        failed = self.place.first_failed(self.model.entries[queue].name) if queue in self.model.entries else []
        pairs = {(queue, id_) for id_ in failed} - self.model.last.parked
        return self._operate(queue, pairs, f"waiting park {' '.join(sorted(id_ for _, id_ in pairs))} --yes")

    def retry(self, queue: str) -> bool:
        return self._operate(queue, self.model.last.waiting, "waiting retry --all --yes")

    def replay(self, queue: str) -> bool:
        if is_done := self._operate(queue, self.model.last.parked, "parked replay --yes"):
            self.model.replay(queue)
        return is_done

    def replay_out_of_order(self, queue: str) -> bool:
        if is_done := self._operate(queue, self.model.last.parked, "parked replay --out-of-order --yes"):
            self.model.replay(queue, out_of_order=True)
        return is_done

    def replay_forced(self, queue: str) -> bool:
        if is_done := self._operate(queue, self.model.last.parked, "parked replay --force --out-of-order --yes"):
            self.model.replay(queue, out_of_order=True, force=True)
        return is_done

    def drop(self, queue: str) -> bool:
        if queue not in self.model.entries or not any(pair[0] == queue for pair in self.model.last.parked):
            return False
        owner, chosen = self.place.owner(queue), f"--queue {self.model.entries[queue].name}"
        listed = owner.shell(f"relmq parked list --json {chosen}", is_noted=False)[1]
        count = sum(line.startswith("{") for line in listed.splitlines())
        if count:
            saved = owner.folder / f"dropped-{next(self.numbers)}.jsonl"
            self.place.contents.clear()
            owner.shell(f"relmq parked drop --all {chosen} --yes {count} --save {saved.name}")
            self.model.drop((queue, json.loads(json.loads(line)["body"])["id"])
                            for line in saved.read_text(encoding="utf-8").splitlines())
        return count > 0

    def erase(self, key: str) -> bool:
        if all(message.key != key for message in self.model.messages.values()):
            return False
        self.place.contents.clear()
        for service in self.services.values():
            # The sequence decides when a work queue is consumed, so the command must not wait for that.
            command = f"relmq erase --key {key} --all-queues --wait 0s --yes"
            for _ in range(2):  # the manual: run it again
                status, said = service.shell(command, (0, 1))
                if status == 0 or "may still have messages of the key" in said:
                    break
            else:
                service.shell(command)
        self.model.erase(key)
        return True

    # --- losses

    def acknowledge(self, queue: str) -> bool:
        """The operator gives up at each service that has a problem about the queue's loss."""
        if not self.model.pairs(Fate.OWED, Fate.LOST, queue=queue) or self.model.former_names(queue):
            return False
        self._start_all()
        self._expect_losses_named()
        lost = set(self.model.pairs(Fate.LOST, queue=queue))
        for service, problem in self._problems():
            if problem.name in ("messages-missing", "queue-lost") and queue_of(problem.subject) == queue:
                named = self._named_by(service, problem)
                service.shell(f"relmq acknowledge --queue {problem.subject} --why 'not needed any more'", (0, 1))
                if problem.name == "queue-lost":
                    named |= {pair for pair in lost if self.model.blows.get(pair) == "deletion"
                              and self._writer(pair) is service}
                self.model.acknowledge(named, lost if problem.name == "queue-lost" else lost - set(self.model.lost()))
        return True

    def resend(self) -> bool:
        """The manual's commands for all that is lost, at each service. A lost queue is then acknowledged, unless a
        resend for that queue fails too."""
        self._expect_losses_named()
        lost = self.model.lost()
        told = self._told() if lost and self.has_audit else Told()
        statuses = {name: service.shell("relmq resend --yes", (0, 1))[0] for name, service in self.services.items()}
        for service, problem in self._problems():
            writers = {self._writer(pair) for pair in self.model.fates if pair[0] == queue_of(problem.subject)}
            if problem.name == "queue-lost" and not any(
                    statuses[each.name] and each.shell(f"relmq resend --queue {problem.subject} --yes", (0, 1))[0]
                    for each in writers):
                service.shell(f"relmq acknowledge --queue {problem.subject} --why 'sent again'")
                self.model.repaired(queue_of(problem.subject))
        self._settle()
        repaired = [pair for pair in lost if statuses[self._writer(pair).name] == 0
                    and not self.model.is_unaudited(pair, told)]
        poll(lambda: self._settle() or not set(repaired) & set(self.model.lost()), FORWARDING_S)
        self.model.expect_repaired(repaired)
        return True

    def follow(self) -> bool:
        """Runs what status proposes. If that is a dry run, the operator adds --yes."""
        self._expect_losses_named()
        proposals = {(service, problem.command) for service, problem in self._problems() if problem.command}
        for service, command in sorted(proposals, key=lambda proposal: (proposal[0].name, proposal[1])):
            self.place.contents.clear()
            if DAEMONS.match(command):
                self.start(service.name)
            elif not service.knows(command):
                self.note(f"{service.name}: not run, because it needs the broker's machine: {command}")
            elif "--yes" in service.shell(command, (0, 1))[1] and MAY_CHANGE.search(command):
                service.shell(command + " --yes", (0, 1))
            for queue in OWNERS if "parked replay" in command else ():
                self.model.replay(queue)
            if "waiting park" in command:
                self.model.park_by_hand()
            self._find_retired()
            self._settle()
        return bool(proposals)

    # --- deploys

    def _release(self, name: str) -> dict[str, Entry]:
        return {queue: entry for queue, entry in self.model.entries.items() if OWNERS[queue] == name}

    def _set_up(self, service: Service, entries: dict[str, Entry], prunes: bool) -> None:
        if entries != self._release(service.name):
            service.configure(entries)
        service.shell("relmq setup" + " --prune" * prunes)
        self.model.deploy(service.name, entries, prunes)
        self.audited_from = time.monotonic() + LAG_S

    def _deploy(self, name: str, entries: dict[str, Entry], prunes: bool = False) -> bool:
        self.previous[name] = self._release(name)
        with self._stopped(self.services[name]):
            self._set_up(self.services[name], entries, prunes or "prunes" in self.place.traits)
        return True

    def _change(self, queue: str, entry: Entry | None, prunes: bool = False) -> bool:
        """A team ends a rename before it changes that queue again."""
        if entry == self.model.entries.get(queue):
            return False
        if queue in self.model.entries and self.retire(queue):
            self._settle()
            if self.model.former_names(queue):
                return True
        entries = self._release(OWNERS[queue]) | {queue: entry}
        return self._deploy(OWNERS[queue], {q: each for q, each in entries.items() if each}, prunes)

    def _entry(self, queue: str) -> Entry:
        name = (self.model.names(queue) or [queue])[0]
        return self.model.entries.get(queue) or Entry(name, FIRST_EVENTS, FIRST_EVENTS, self.begins_once_per)

    def subscribe(self, queue: str, event: str) -> bool:
        """Also brings a removed queue back."""
        entry = self._entry(queue)
        return self._change(queue, entry._replace(bindings=entry.bindings | {event}, handles=entry.handles | {event}))

    def unsubscribe(self, queue: str, event: str) -> bool:
        """The handler goes on knowing the event, as the manual asks."""
        entry = self.model.entries.get(queue)
        return bool(entry and len(entry.bindings) > 1
                    and self._change(queue, entry._replace(bindings=entry.bindings - {event}), prunes=True))

    def switch_once_per(self, queue: str) -> bool:
        """Adds the key to the queue, or takes it away."""
        entry = self.model.entries.get(queue)
        if entry is None:
            return False
        return self._change(queue, entry._replace(once_per=not entry.once_per))

    def prune(self, name: str) -> None:
        self._set_up(self.services[name], self._release(name), prunes=True)

    def rollback(self, name: str) -> bool:
        """A second rollback deploys the newer release again."""
        return name in self.previous and self._deploy(name, self.previous[name])

    def rename(self, queue: str) -> bool:
        entry = self.model.entries.get(queue)
        return bool(entry and self._change(queue, entry._replace(name=f"{queue}{next(self.numbers)}")))

    def remove(self, queue: str) -> bool:
        """A service keeps one queue at least."""
        if len(self._release(OWNERS[queue])) < 2 or not self._change(queue, None):
            return False
        self.retire(queue)
        return True

    def retire(self, queue: str) -> bool:
        """The command may refuse, for example while messages wait."""
        to = f" --to {self.model.entries[queue].name}" if queue in self.model.entries else ""
        names = self.model.former_names(queue)
        for name in names:
            self.place.contents.clear()
            self.place.owner(queue).shell(f"relmq queue retire {name}{to} --yes", (0, 1))
        self._find_retired()
        return bool(names)

    def _find_retired(self) -> None:
        for name in [name for queue in OWNERS for name in self.model.former_names(queue)]:
            if not self.place.exists(name):
                self.model.retired(name)

    # --- the end

    def _repairs(self) -> Iterator[Step]:
        """Each step is drawn up when the one before it has been taken."""
        yield from (("mend", queue) for queue in OWNERS)
        yield from (("start", name) for name in self.services)
        for queue, id_ in self.model.unfinished():
            target = self.model.messages[id_].target
            yield "subscribe", queue, target if target in EVENTS else EVENTS[0]
        yield from (("retire", queue) for queue in self.model.entries)
        is_blocked = any(self.model.former_names(queue) for queue, _ in self.model.unfinished())
        if is_blocked or self.model.lost():
            yield ("follow",)
        if is_blocked or any(not self.has_audit or self.model.blows.get(p) == "deletion" for p in self.model.lost()):
            yield ("resend",)
        yield from ((verb, queue) for verb in ("retry", "replay", "replay-out-of-order") for queue in OWNERS)
        # With on_park, the conflicts of a key are parked one after another.
        yield from (("replay-forced", queue) for queue, _ in self.model.pairs(Fate.OWED, Fate.PARKED))

    def finish(self) -> None:
        """Mends all, and does what status and the manual say. Then nothing may be left."""
        self.note("# the end: everything is mended and repaired")
        for _ in range(REPAIR_ROUNDS):
            if not [step for step in self._repairs() if self.take(step)] or not self.model.unfinished():
                break
        self.model.expect_finished()
