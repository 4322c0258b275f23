"""Accounts on both servers with exactly the rights that the release's manual gave each program. Where the manual
offers a choice, the accounts get the narrowest rights, unless a procedure asks for WHOLE_DATABASE. Never add a right
here to make today's programs pass."""

import re
import secrets

from tests.rig import Case, manage

from .release import since, statements

DML = "SELECT, INSERT, UPDATE, DELETE"
READ_ALL = [("SELECT", "*")]

# A use of relmq for which the manual names further rights.
EVENTS, NO_BROKER, SAGAS, AUDIT = "events", "no broker", "sagas", "audit"
WHOLE_DATABASE = "whole database"  # the daemons have DML on all tables, which the manual also offers

Grants = list[tuple[str, str]]  # privileges and a table, or "*" for the whole database


def on(privileges: str, tables: str) -> Grants:
    return [(privileges, table) for table in tables.split()]


def by_table(uses: frozenset) -> bool:
    """From 0.4.0 on, the manual lists the tables of each daemon."""
    return since("0.4") and WHOLE_DATABASE not in uses


def owner(_uses: frozenset) -> Grants:
    if not since("0.3"):
        return on("ALL PRIVILEGES", "*")
    return on(f"{DML}, CREATE, ALTER, DROP, CREATE VIEW", "*")


def uninstaller(uses: frozenset) -> Grants:
    return owner(uses) + on("LOCK TABLES", "*")


def relay(uses: frozenset) -> Grants:
    if not by_table(uses):
        return on(DML, "*")

    grants = on("SELECT", "relmq_schema") + on(DML, "message_outbox outbox_lease outbox_relay relmq_process relmq_loss")
    if since("0.5"):
        grants += on("SELECT", "relmq_binding")

    if NO_BROKER in uses:
        grants += on("SELECT, INSERT, UPDATE", "message_deferred relmq_broker")
        grants += on("SELECT", "relmq_layout relmq_binding")
    if NO_BROKER in uses and since("0.5"):
        grants += on("SELECT", "relmq_binding_guard relmq_consumer relmq_consumer_sum")
    return grants


def consumer(uses: frozenset) -> Grants:
    if not by_table(uses):
        return on(DML, "*")

    for_handlers = on("INSERT", "effects refusals") + on("SELECT", "faults")
    grants = for_handlers + on("SELECT", "relmq_schema") + on(DML, "message_inbox message_deferred relmq_layout")
    grants += on(DML, "relmq_process relmq_loss relmq_consumer relmq_consumer_sum message_failure")
    if since("0.5"):
        grants += on(DML, "relmq_lease")
    if since("0.6"):
        grants += on(DML, "message_step") + on("SELECT", "relmq_broker relmq_schema_addition outbox_lease")

    if EVENTS in uses and since("0.5"):
        grants += on(DML, "relmq_binding relmq_binding_guard")
    if SAGAS in uses:
        grants += on(DML, "message_saga message_outbox")
    if NO_BROKER in uses:
        grants += on("SELECT, INSERT, UPDATE", "message_parked") + on("SELECT", "relmq_broker")
    return grants


def parked(uses: frozenset) -> Grants:
    if not by_table(uses):
        return on(DML, "*")

    grants = on("SELECT", "relmq_schema") + on(DML, "message_parked message_failure message_action")
    if NO_BROKER in uses:
        grants += on("SELECT, INSERT, UPDATE", "message_deferred")
        grants += on("SELECT", "relmq_layout relmq_binding relmq_broker")
    return grants


def waiting(uses: frozenset) -> Grants:
    return parked(uses) + on(DML, "message_deferred") + on("SELECT", "message_inbox relmq_layout")


def status(_uses: frozenset) -> Grants:
    return READ_ALL


def serve(uses: frozenset) -> Grants:
    grants = READ_ALL + on(DML, "relmq_problem relmq_watch relmq_minute")
    if since("0.3"):
        grants += on(DML, "message_action")
    if since("0.4"):
        grants += on(DML, "relmq_layout relmq_loss")
    if AUDIT in uses:
        grants += on(DML, "relmq_audit message_sought")
    return grants


def actions(uses: frozenset) -> Grants:
    if since("0.7"):
        lines = statements("reference/RIGHTS.md", "Grant the rights for actions", "GRANT")
    elif since("0.4"):
        lines = statements("guides/PRODUCTION.md", "Grant the rights for actions", "GRANT")
    else:
        lines = statements("monitoring/ACTIONS.md", "Turning actions on", "GRANT")

    if since("0.4") and NO_BROKER not in uses:
        lines.pop()  # the section's last GRANT replaces the rights on the broker
    return serve(uses) + re.findall(r"GRANT (.*) ON shop\.(\S+) TO", "\n".join(lines))


def changing(grants: Grants) -> Grants:
    """The rights of a command that changes something. From 0.6.0 on, the manual gives all of them the same."""
    if since("0.6"):
        return on(DML, "*")
    if since("0.3"):
        return READ_ALL + grants + on(DML, "message_action")
    return READ_ALL + grants


def outbox(_uses: frozenset) -> Grants:
    return changing(on("UPDATE", "message_outbox"))


def pause(_uses: frozenset) -> Grants:
    return changing(on("INSERT, UPDATE", "relmq_layout"))


def recover(_uses: frozenset) -> Grants:
    grants = on("INSERT, UPDATE", "relmq_loss") + on("UPDATE", "relmq_layout message_outbox")
    if since("0.5"):
        grants += on("UPDATE", "relmq_problem message_repair")
    return changing(grants)


def acknowledge(uses: frozenset) -> Grants:
    """0.5.0's manual names the audit's two tables only for `relmq serve`. Without them 0.5.0's own command exits
    with 1, so a script that worked had these rights too."""
    if not since("0.5"):
        return recover(uses)
    return recover(uses) + on(DML, "relmq_audit message_sought")


def saga(_uses: frozenset) -> Grants:
    return changing(on("INSERT, UPDATE", "message_saga") + on("INSERT, DELETE", "message_outbox"))


def purge(table: str):
    def grants(_uses: frozenset) -> Grants:
        if since("0.6"):
            return on(DML, "*")
        return READ_ALL + on("DELETE", table) + on("INSERT, UPDATE", "message_action")

    return grants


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
    if since("0.5"):
        write.append(HOMES)
    if since("0.5") and EVENTS in uses:
        write.append(WORK_QUEUES)
        read.append(SHOP)
    return configure, write, read


def declaring(uses: frozenset) -> tuple[list, list, list]:
    configure, write, read = consuming(uses)
    if EVENTS in uses:
        return configure + [SHOP], write + [WORK_QUEUES], read + [SHOP]
    return configure, write, read


REPAIRING = replaying if since("0.6") else no_access
MONITORING = "monitoring" if since("0.3") else ""  # before 0.3.0 no program sets the policies that this tag checks

# The beginning of a command line: its rights in the database, its rights on the broker, and its tag there.
ROLES = {
    "relmq migrate": (owner, no_access, ""),
    "relmq setup": (owner, declaring, "policymaker"),
    "relmq queue retire": (owner, declaring, "policymaker"),
    "relmq uninstall": (uninstaller, declaring, "policymaker"),
    "relmq-publisher": (relay, sending, ""),
    "relmq-consumer": (consumer, consuming, ""),
    "relmq-dlx": (parked, replaying, ""),
    "relmq parked": (parked, replaying, ""),
    "relmq waiting": (waiting, replaying, ""),
    "relmq status": (status, watching, MONITORING),
    "relmq serve": (serve, watching, MONITORING),
    "relmq queue pause": (pause, replaying if since("0.6") else watching, ""),
    "relmq queue resume": (pause, replaying if since("0.6") else watching, ""),
    "relmq outbox": (outbox, REPAIRING, ""),
    "relmq restored": (recover, REPAIRING, ""),
    "relmq acknowledge": (acknowledge, REPAIRING, ""),
    "relmq resend": (recover, REPAIRING, ""),
    "relmq saga": (saga, REPAIRING, ""),
    "relmq purge sent": (purge("message_outbox"), REPAIRING, ""),
    "relmq purge unparked": (purge("message_parked"), REPAIRING, ""),
    "relmq purge ids": (purge("message_inbox"), REPAIRING, ""),
    "page with actions": (actions, replaying, MONITORING),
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
