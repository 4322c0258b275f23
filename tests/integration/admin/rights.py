"""The rights on single tables that the manual lists for a relay and for a consumer."""

import re

from tests.support import manual

PAGE = "docs/reference/RIGHTS.md"
DML = "SELECT, INSERT, UPDATE, DELETE"


def grants_by_table(role):
    """Pairs of rights and table for "relay" or "consumer". The consumer gets those for queues without `bindings`."""
    grants = [("SELECT", "relmq_schema")]
    text = manual.section(PAGE, "Grant by table")
    for tables, relay, consumer in re.findall(r"(?m)^\| (`.*?)\|(.*?)\|(.*?)\|$", text):
        rights = {"relay": relay, "consumer": consumer}[role].split(";")[0].strip(" `").replace("DML", DML)
        grants += [(rights, table) for table in re.findall("`(.*?)`", tables) if rights]
    return grants


def grants_without_broker(role):
    """What the manual adds to those with "broker": "none"."""
    text = manual.section(PAGE, "Grant by table without a broker")
    rows = re.findall(r"(?m)^\| ([^|]*) \| (`[^|]*) \| ([A-Z, ]+) \|$", text)
    return [(rights, table) for who, tables, rights in rows if role in who for table in re.findall("`(.*?)`", tables)]
