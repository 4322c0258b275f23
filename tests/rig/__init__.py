"""What the tests in Python share. CONTRIBUTING.md has an example, and each module describes its part."""

from .broker import ALL_RIGHTS, forget_homes, manage
from .case import Case
from .database import Database, Session, literal
from .paths import BUILD, ENV, SLOWER, SOON_S, SOURCE
from .ports import free_port, reserve_port
from .programs import KILLED, Process, run
from .servers import stack, stack_command
from .tiers import gate, quick
from .waiting import until

__all__ = ["ALL_RIGHTS", "BUILD", "ENV", "KILLED", "SLOWER", "SOON_S", "SOURCE", "Case", "Database", "Process",
           "Session", "forget_homes", "free_port", "gate", "literal", "manage", "quick", "reserve_port", "run", "stack",
           "stack_command", "until"]
