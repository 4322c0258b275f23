"""The text of the last release's manual."""

import re

from tests.support.manual import section

from ..old_and_new import OLD_SOURCE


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
