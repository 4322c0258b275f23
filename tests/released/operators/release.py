"""The release whose procedures are played: its version, its recommended defaults, and the text of its manual."""

import re

from tests.support.manual import section

from ..old_and_new import OLD_SOURCE, VERSION


def since(version: str) -> bool:
    """Whether the release is this one, such as "0.4", or a later one."""
    return VERSION >= tuple(map(int, version.split(".")))


DEFAULTS = {"defaults": f"{VERSION[0]}.{VERSION[1]}"} if since("0.5") else {}
PARKED = "relmq parked" if since("0.5") else "relmq-dlx"


def lines(page: str, heading: str, beginning: str) -> list[str]:
    """The indented lines of code in a section of the release's manual that begin with this word."""
    found = re.findall(rf"^ {{4,}}({beginning} .*)", section(OLD_SOURCE / "docs" / page, heading), re.M)
    assert found, f"{page} has no line with {beginning} under '{heading}'"
    return found


def statements(page: str, heading: str, beginning: str) -> list[str]:
    """The SQL statements in a section of the release's manual that begin with these words."""
    found = re.findall(rf"^ *({beginning} [^;]*;)", section(OLD_SOURCE / "docs" / page, heading), re.M)
    assert found, f"{page} has no statement with {beginning} under '{heading}'"
    return found
