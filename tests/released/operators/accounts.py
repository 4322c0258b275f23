"""Accounts on both servers with exactly the rights that the last release's manual gave each program. Where the
manual offers a choice, the accounts get the narrowest rights. Add a right for today's programs only under UPGRADED,
and only if the changelog's upgrade steps name it."""

import re
import secrets

from tests.rig import Case, manage

from .release import statements

DML = "SELECT, INSERT, UPDATE, DELETE"
READ_ALL = [("SELECT", "*")]

# A use of relmq for which the manual names further rights.
EVENTS, NO_BROKER, SAGAS, AUDIT, NEW_NAME = "events", "no broker", "sagas", "audit", "new name"
UPGRADED = "upgraded"  # the account has the grants that the upgrade adds

Grants = list[tuple[str, str]]  # privileges and a table, or "*" for the whole database


def on(privileges: str, tables: str) -> Grants:
    return [(privileges, table) for table in tables.split()]


def owner(_uses: frozenset) -> Grants:
    return on(f"{DML}, CREATE, ALTER, DROP, CREATE VIEW", "*")


def uninstaller(uses: frozenset) -> Grants:
    return owner(uses) + on("LOCK TABLES", "*")


def relay(uses: frozenset) -> Grants:
    grants = on("SELECT", "relmq_schema relmq_binding")
    grants += on(DML, "message_outbox outbox_lease outbox_relay relmq_process relmq_loss")
    if NO_BROKER in uses:
        grants += on("SELECT, INSERT, UPDATE", "message_deferred")
    if UPGRADED in uses:
        grants += on("SELECT, UPDATE", "relmq_adoption")
    if NO_BROKER in uses or UPGRADED in uses:
        grants += on("SELECT, INSERT, UPDATE", "relmq_broker")
        grants += on("SELECT", "relmq_layout relmq_binding_guard relmq_consumer relmq_consumer_sum")
    return grants


def consumer(uses: frozenset) -> Grants:
    for_handlers = on("INSERT", "effects refusals") + on("SELECT", "faults")
    grants = for_handlers + on("SELECT", "relmq_schema relmq_broker relmq_schema_addition outbox_lease")
    grants += on(DML, "message_inbox message_deferred message_step relmq_layout relmq_lease")
    grants += on(DML, "relmq_process relmq_loss relmq_consumer relmq_consumer_sum message_failure")
    if UPGRADED in uses:
        grants += on("SELECT", "relmq_binding relmq_binding_guard relmq_retired")
        grants += on("SELECT", "relmq_watch") + on("SELECT, DELETE", "message_action")
        grants += on("INSERT", "message_outbox")
    if UPGRADED in uses and NEW_NAME in uses:
        grants += on("SELECT", "message_saga message_outbox message_parked")

    if EVENTS in uses:
        grants += on(DML, "relmq_binding relmq_binding_guard")
    if SAGAS in uses:
        grants += on(DML, "message_saga message_outbox")
    if NO_BROKER in uses or UPGRADED in uses:
        grants += on("SELECT, INSERT, UPDATE", "message_parked")
    return grants


def parked(uses: frozenset) -> Grants:
    grants = on("SELECT", "relmq_schema") + on(DML, "message_parked message_failure message_action")
    grants += on("SELECT", "message_inbox relmq_layout relmq_consumer relmq_retired")  # to check that a replay is safe
    if NO_BROKER in uses:
        grants += on("SELECT, INSERT, UPDATE", "message_deferred") + on("SELECT", "relmq_binding relmq_broker")
    return grants


def waiting(uses: frozenset) -> Grants:
    return parked(uses) + on(DML, "message_deferred")


def status(_uses: frozenset) -> Grants:
    return READ_ALL


def serve(uses: frozenset) -> Grants:
    grants = READ_ALL + on(DML, "relmq_problem relmq_watch relmq_minute message_action relmq_layout relmq_loss")
    if AUDIT in uses:
        grants += on(DML, "relmq_audit message_sought")
    return grants


def actions(uses: frozenset) -> Grants:
    lines = statements("reference/RIGHTS.md", "Grant the rights for actions", "GRANT")
    if NO_BROKER not in uses:
        lines.pop()  # the section's last GRANT replaces the rights on the broker
    return serve(uses) + re.findall(r"GRANT (.*) ON shop\.(\S+) TO", "\n".join(lines))


def changing(_uses: frozenset) -> Grants:
    """The other commands that change something."""
    return on(DML, "*")


def person(_uses: frozenset) -> Grants:
    """Somebody who replays parked messages by SQL."""
    return on("SELECT, UPDATE", "message_parked message_parked_text")


# Rights on the broker are the patterns for configure, write and read. Each is a list of alternatives.
# The names of all queues begin with "orders", as in the manual, and the only exchange is "shop".
QUEUES, WORK_QUEUES, HOMES = "^orders", "^orders[^.]*$", r"^orders.*\.relmq-home"
DEFAULT_EXCHANGE, SHOP = r"^amq\.default$", "^shop$"


def no_access(_uses: frozenset) -> None:
    return None


def watching(_uses: frozenset) -> tuple[list, list, list]:
    return [QUEUES], [], [QUEUES]


def sending(uses: frozenset) -> tuple[list, list, list]:
    write = [DEFAULT_EXCHANGE]
    if EVENTS in uses:
        write.append(SHOP)
    return [], write, []


def replaying(_uses: frozenset) -> tuple[list, list, list]:
    return [QUEUES], [DEFAULT_EXCHANGE], [QUEUES]


def consuming(uses: frozenset) -> tuple[list, list, list]:
    configure, write, read = replaying(uses)
    write.append(HOMES)
    if EVENTS in uses:
        write.append(WORK_QUEUES)
        read.append(SHOP)
    return configure, write, read


def declaring(uses: frozenset) -> tuple[list, list, list]:
    configure, write, read = consuming(uses)
    if EVENTS in uses:
        return configure + [SHOP], write + [WORK_QUEUES], read + [SHOP]
    return configure, write, read


# The beginning of a command line: its rights in the database, its rights on the broker, and its tag there.
ROLES = {
    "relmq migrate": (owner, no_access, ""),
    "relmq setup": (owner, declaring, "policymaker"),
    "relmq queue retire": (owner, declaring, "policymaker"),
    "relmq uninstall": (uninstaller, declaring, "policymaker"),
    "relmq-publisher": (relay, sending, ""),
    "relmq-consumer": (consumer, consuming, ""),
    "relmq parked": (parked, replaying, ""),
    "relmq waiting": (waiting, replaying, ""),
    "relmq status": (status, watching, "monitoring"),
    "relmq serve": (serve, watching, "monitoring"),
    **{f"relmq {command}": (changing, replaying, "")
       for command in ("queue pause", "queue resume", "outbox", "restored", "acknowledge", "resend", "saga", "purge")},
    "page with actions": (actions, replaying, "monitoring"),
    "person": (person, no_access, ""),
}


class Account:
    """One name and password for both servers. The account is deleted when the test's run ends."""

    def __init__(self, case: Case, role: str, uses: frozenset) -> None:
        grants, patterns, self.tag = ROLES[role]
        self.patterns = patterns(uses)
        self.name = f"{case.name}_{secrets.token_hex(3)}"
        self.password = secrets.token_hex(16)

        case.sql(f"CREATE USER {self.name} IDENTIFIED BY '{self.password}'")
        case.addCleanup(case.sql, f"DROP USER {self.name}")
        case.sql(";".join(f"GRANT {what} ON {case.name}.{table} TO {self.name}" for what, table in grants(uses)))

        manage("PUT", f"users/{self.name}", {"password": self.password, "tags": self.tag})
        case.addCleanup(manage, "DELETE", f"users/{self.name}")

    def admit(self, vhost: str) -> None:
        """Gives the account its rights in a virtual host, if the manual gave it any."""
        if self.patterns is None:
            return
        configure, write, read = ("|".join(alternatives) or "^$" for alternatives in self.patterns)
        manage("PUT", f"permissions/{vhost}/{self.name}", {"configure": configure, "write": write, "read": read})


def role_of(line: str) -> str:
    role, = (role for role in ROLES if f"{line} ".startswith(f"{role} "))
    return role
