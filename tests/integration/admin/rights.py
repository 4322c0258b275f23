"""The rights on single tables that `relmq setup --print grants` gives each program."""

import re

DML = "SELECT, INSERT, UPDATE, DELETE"


def printed_grants(script, role):
    """Pairs of rights and table for "relay", "consumer", "serve" or "admin", from a script for --each-program."""
    return re.findall(rf"(?m)^GRANT (.*) ON `.*`\.(\w+) TO `.*-{role}`@", script)


def grants_by_table(case, role, **options):
    """The same for the configuration of a Case. The options are those of Case.call()."""
    return printed_grants(case.call("relmq", "setup", "--print", "grants", "--each-program", **options), role)
