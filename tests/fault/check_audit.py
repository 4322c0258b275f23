"""check_audit.py - judges the audit: it must name each lost message in time, and never any other."""
from collections.abc import Hashable, Mapping, Set
from typing import TypeVar

from rig.servers import Database

NAMED_S = 120  # from the moment at which a lost message would have been handled
NOT_NAMED, WRONGLY_NAMED = "lost, and not named by the audit in time", "named by the audit, but not lost"
ACCOUNTED = "COALESCE(TIMESTAMPDIFF(SECOND, '1970-01-01', accounted_at), 0)"  # of relmq_audit, comparable with now()
Message = TypeVar("Message", bound=Hashable)


def keep_names(database: Database) -> None:
    """From now on the table `named` has each message that the audit has ever called missing, however briefly. It also
    keeps what message_failure said of the message at that time, which explains a false alarm."""
    failure = ("SELECT CONCAT('state ', state, ' at ', state_at, ', failure ', failures, ' at ', failed_at)"
               " FROM message_failure WHERE msg_id = NEW.msg_id LIMIT 1")
    database.ask("CREATE TABLE named (n SERIAL, msg_id VARBINARY(255), at DOUBLE, failure TEXT, KEY (msg_id))")
    database.ask("CREATE TRIGGER keep_name AFTER INSERT ON message_sought FOR EACH ROW"
                 " INSERT INTO named (msg_id, at, failure)"
                 f" SELECT NEW.msg_id, UNIX_TIMESTAMP(NOW(6)), ({failure}) FROM DUAL"
                 " WHERE NEW.state = 4 AND NOT EXISTS (SELECT 1 FROM named WHERE msg_id = NEW.msg_id)")


def now(database: Database) -> float:
    return float(database.ask("SELECT UNIX_TIMESTAMP(NOW(6))")[0][0])


def judge(lost: Set[Message], named: Mapping[Message, float], turn: float) -> dict[str, list[Message]]:
    """`named` has the time of each naming. By `turn`, the queues had passed all lost messages."""
    return {NOT_NAMED: [each for each in lost if each not in named or named[each] > turn + NAMED_S],
            WRONGLY_NAMED: [each for each in named if each not in lost]}
