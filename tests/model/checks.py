"""checks.py - what run.py checks: the protocol as it is, and the protocol without one of its rules.

`promises` are what must hold; with `without`, the one that must break when that rule is left out. FAULTS of the
`hazards` come true, any of them, at any moment. The names are those that the models define."""

CHECKS = {}


def add(model, name, about, promises, hazards, without, size):
    assert name not in CHECKS, name
    CHECKS[name] = {"model": model, "about": about, "promises": promises, "hazards": hazards, "without": without,
                    "size": size}


# --- publisher.pml -------------------------------------------------------------------------------

RELAY = "CRASH CUT REFUSAL NO_ANSWER NOT_READ LOCKED"
RELAYS = RELAY + " SLEEP REBALANCE"


def publisher(name, about, promises="LOST LATE STUCK", hazards=RELAYS, without=None, **size):
    add("publisher", name, about, promises, hazards, without,
        {"ROWS": 3, "RELAYS": 2, "KEYS": 0b0000, "MAX_ATTEMPTS": 2, "AHEAD": 2, "FAULTS": 2, **size})


publisher("one_relay", "three rows of a key", hazards=RELAY, RELAYS=1, FAULTS=3)
publisher("two_relays", "... and another relay that takes over")
publisher("two_keys", "a row of another key among them, committed when it likes", KEYS=0b0100)
publisher("abandoned_at_once", "the first refusal is the last", MAX_ATTEMPTS=1)
publisher("sleepers", "leases are lost again and again", hazards="SLEEP REFUSAL CUT", ROWS=2, FAULTS=3)
publisher("four_rows", "four rows of two keys", ROWS=4, KEYS=0b1000, FAULTS=1)
publisher("ranges", "runs of confirmed rows beside a late commit, and an id that is given again",
          "LOST LATE STUCK BLOCKED", "REUSED REFUSAL CUT LOCKED", RELAYS=1, ROWS=4, KEYS=0b1000)

publisher("delete_before_ack", "the row is deleted when it is sent", "LOST", without="DELETE_FIRST", FAULTS=1)
publisher("ack_after_return", "the ack of a returned message counts as a confirm", "LOST", "REFUSAL", "RETURN_IGNORED",
          FAULTS=1)
publisher("settle_without_fence", "a relay without the lease still writes outcomes",
          "LATE", "SLEEP REFUSAL CUT", "NO_FENCE", ROWS=2, FAULTS=3)
publisher("successor_before_confirm", "the next row of a key does not wait for the confirm", "LATE", "REFUSAL",
          "SUCCESSOR_FIRST", FAULTS=1)
publisher("failed_rows_read_apart", "lease and FAILED rows are read by a statement of their own",
          "LATE", "SLEEP REFUSAL", "TWO_READS")
publisher("cursor_over_ids", "a scan begins behind the last row that was found", "LOST", without="CURSOR", KEYS=0b0100,
          FAULTS=0)
publisher("gap_in_what_is_read_ahead", "what follows a row that did not come is kept", "LATE", "NOT_READ", "GAPS",
          FAULTS=1)
publisher("key_free_at_refusal", "a key is free before FAILED has committed", "LATE", "REFUSAL", "FREE_EARLY", FAULTS=1)
publisher("read_ahead_outlives_refusal", "what was read ahead goes after another outcome than a confirm", "LATE",
          "REFUSAL SLEEP CUT", "STALE_AHEAD", FAULTS=3)
publisher("range_of_any_messages", "a range does not compare message ids", "LOST", "REUSED", "ANY_MESSAGE", RELAYS=1,
          FAULTS=1)
publisher("range_over_gaps", "a range runs from the first confirmed row to the last", "BLOCKED", without="OVER_GAPS",
          RELAYS=1, KEYS=0b0100, FAULTS=0)
publisher("range_to_the_end_of_its_run", "a range includes the last row of its run", "BLOCKED", without="WHOLE_RUN",
          RELAYS=1, KEYS=0b1000, FAULTS=0)

# --- consumer.pml --------------------------------------------------------------------------------

CONSUMERS = "CRASH CUT TWICE NO_CONFIRM SLEEP QUIT NO_CLAIM"
ALL = "LOST LATE STUCK DOUBLED ENDLESS NEEDLESS"
NO_ORDER = "LOST STUCK DOUBLED ENDLESS NEEDLESS"


def consumer(name, about, promises=ALL, hazards=CONSUMERS, without=None, **size):
    add("consumer", name, about, promises, hazards, without,
        {"ROWS": 3, "CONSUMERS": 2, "KEYS": 0b0000, "MAX_ATTEMPTS": 2, "HOLD_KEY": 0, "KILLER": 0, "RETRIES": 0,
         "REPLAYS": 0, "FAULTS": 2, **size})


def opening_without(rule: str, about: str, promise: str, hazards: str = "", **size: int) -> None:
    name = "opening_" + rule.lower()
    consumer(name, about, promise, hazards, rule, **size)
    consumer(name + "_control", "... the same size and hazards hold with the rule", promise, hazards, **size)


consumer("no_retries", "three messages of a key, two consumers")
consumer("ladder", "RETRY, parking and replay; later ones of the key pass", NO_ORDER, ROWS=2, RETRIES=2, REPLAYS=1,
         FAULTS=1)
consumer("own_list_two_faults", "a retry in a list of its own, and two faults", NO_ORDER, ROWS=2, RETRIES=2)
consumer("parked_at_once", "the first failure parks, and the message has no row", NO_ORDER, MAX_ATTEMPTS=1, ROWS=2,
         RETRIES=2, REPLAYS=1, FAULTS=1)
consumer("held_key", "RETRY, parking and replay; later ones of the key wait", HOLD_KEY=1, ROWS=2, RETRIES=2, REPLAYS=1,
         FAULTS=1)
consumer("held_keys", "three messages of two keys", HOLD_KEY=1, KEYS=0b0100, RETRIES=2, FAULTS=1)
consumer("held_key_two_faults", "two faults", HOLD_KEY=1, ROWS=2, RETRIES=2)
consumer("killer", "a message ends each process that runs it", NO_ORDER, "CRASH CUT NO_CONFIRM", KILLER=1, FAULTS=1)
consumer("killer_retried", "... from a list of its own", NO_ORDER, "CRASH CUT NO_CONFIRM", KILLER=2, ROWS=2, RETRIES=1,
         FAULTS=1)
consumer("killer_held", "... and its key is held", NO_ORDER, "CRASH CUT NO_CONFIRM", KILLER=2, HOLD_KEY=1, ROWS=2,
         RETRIES=1, FAULTS=1)

consumer("ack_before_commit", "the delivery is acked when its handler begins", "LOST", "CRASH", "ACK_FIRST", FAULTS=1)
consumer("claim_in_its_own_transaction", "the inbox row commits before the effect", "LOST", "CRASH", "CLAIM_APART",
         FAULTS=1)
consumer("no_inbox", "ids are not recorded", "DOUBLED", "TWICE", "NO_INBOX", FAULTS=1)
consumer("ladder_ack_before_confirm", "acked before the parking queue has confirmed", "LOST", "CRASH",
         "LADDER_ACK_FIRST", MAX_ATTEMPTS=1, RETRIES=1, FAULTS=1)
consumer("old_outcome_on_new_channel", "an outcome counts on a later channel", "LOST", "CRASH CUT", "OLD_OUTCOME")
consumer("competing_consumers", "no single active consumer", "LATE", "", "COMPETING", FAULTS=0)
consumer("start_not_recorded", "the start of an isolated message is not committed first", "ENDLESS", "",
         "START_UNRECORDED", KILLER=1, FAULTS=0)
consumer("replay_ack_before_confirm", "the parked copy is acked when its replay is sent", "LOST", "QUIT",
         "REPLAY_ACK_FIRST", MAX_ATTEMPTS=1, RETRIES=1, REPLAYS=1, FAULTS=1)
consumer("list_may_end_meanwhile", "a worker appends to a list without locking the list", "STUCK", "", "LIST_UNLOCKED",
         HOLD_KEY=1, RETRIES=1, FAULTS=0)
consumer("later_ones_do_not_wait", "RETRY holds its own message only", "LATE", "", "NO_LIST", HOLD_KEY=1, RETRIES=1,
         FAULTS=0)
consumer("removed_before_parked", "a held message leaves the table before parking has confirmed", "LOST", "CRASH",
         "UNPARKED", HOLD_KEY=1, RETRIES=2, FAULTS=1)
consumer("copy_not_seen", "a parked message leaves the table although it has come back", "LOST", "", "COPY_UNSEEN",
         HOLD_KEY=1, RETRIES=2, REPLAYS=1, FAULTS=0)
consumer("own_list_copy_not_seen", "... and the replay has failed, which only counts a copy in the row", "LOST", "",
         "COPY_UNSEEN", ROWS=1, RETRIES=3, REPLAYS=1, FAULTS=0)
consumer("own_list_copy_not_seen_control", "... the same size holds with the rule", NO_ORDER, "", ROWS=1, RETRIES=3,
         REPLAYS=1, FAULTS=0)
consumer("hold_ack_before_commit", "acked before the row in message_deferred has committed", "LOST", "CRASH",
         "HOLD_ACK_FIRST", HOLD_KEY=1, RETRIES=1, FAULTS=1)
consumer("own_list_ack_before_commit", "... of a retry that holds no key", "LOST", "CRASH", "HOLD_ACK_FIRST", RETRIES=1,
         FAULTS=1)
consumer("removed_before_run", "a held message leaves the table when its handler begins", "LOST", "CRASH",
         "REMOVED_FIRST", HOLD_KEY=1, ROWS=1, RETRIES=1, FAULTS=1)

A_LIST = {"HOLD_KEY": 1, "RETRIES": 1, "FAULTS": 0}  # a message fails once, and so its key gets a list

opening_without("RUNS_UNCLAIMED", "the handler's statements run although the claim has failed", "DOUBLED", "TWICE",
                FAULTS=1)
opening_without("HELD_RUNS_UNCLAIMED", "... for a message of the key scheduler", "DOUBLED", "CUT", HOLD_KEY=1, ROWS=2,
                RETRIES=1, FAULTS=1)
opening_without("VERDICT_COUNTS", "a failed opening costs an attempt", "NEEDLESS", HOLD_KEY=1, RETRIES=2, FAULTS=0)
opening_without("FAILED_IS_DONE", "a failed opening is taken for a duplicate", "LOST", **A_LIST)
opening_without("NO_GUARD", "the opening has no guard, and nobody else asks for the list", "LATE", **A_LIST)
opening_without("GUARD_PASSED", "after a failed guard, the ordinary claim follows at once", "LATE", **A_LIST)
opening_without("PLACE_LOST", "after a failed guard, the message is last in the worker queue", "LATE", **A_LIST)
opening_without("ANSWER_OUTLASTS", 'the answer "no lists" outlasts a message that has failed', "LATE", **A_LIST)
consumer("opening_unguarded_is_done", "a failed opening without a guard is taken for a duplicate", "LOST", "NO_CLAIM",
         "FAILED_IS_DONE", FAULTS=1)

# --- marks.pml -----------------------------------------------------------------------------------


def marks(name, about, promises, hazards, without=None, **size):
    add("marks", "marks_" + name, about, promises, hazards, without, {"FAULTS": 5, **size})


for kind, in_c in (("call", 0), ("c", 1)):
    marks(kind, "a handler ends its transaction in any way", "LOST REPEATED", "CRASH COMMITS UNDOES FAILS", IN_C=in_c)
    marks(kind + "_named", "each double after a commit is named", "UNNAMED", "CRASH COMMITS FAILS", IN_C=in_c)
    marks(kind + "_awake", "commits alone double nothing", "DOUBLED", "COMMITS", IN_C=in_c)
marks("new_kind", "a service commits before, during or after the new handler", "LOST DOUBLED", "CRASH FAILS",
      WAS_EXTERNAL=1)
marks("new_kind_commits", "... which ends its transaction", "LOST", "CRASH COMMITS UNDOES FAILS", WAS_EXTERNAL=1)

marks("done_first", "the claims are DONE", "LOST", "CRASH COMMITS", "DONE_FIRST")
marks("at_end", "a batch is marked as a whole", "REPEATED", "CRASH COMMITS", "MARK_AT_END")
marks("no_savepoint", "a new transaction passes for the old one", "LOST", "UNDOES", "NO_SAVEPOINT")
marks("token_unchecked", "a rollback passes for a commit", "LOST", "UNDOES", "TOKEN_UNCHECKED", IN_C=1)
marks("token_ignored", "a claim does not look for a token", "UNNAMED", "CRASH COMMITS", "TOKEN_IGNORED")
marks("service_unread", "the service's claim is not looked up", "DOUBLED", "", "SERVICE_UNREAD", WAS_EXTERNAL=1)
marks("service_unfenced", "it is only read", "DOUBLED", "", "SERVICE_UNFENCED", WAS_EXTERNAL=1)
marks("service_first", "it is written before the effect", "LOST", "CRASH COMMITS", "SERVICE_FIRST", WAS_EXTERNAL=1)

# --- external.pml ---------------------------------------------------------------------------------


def external(name, about, promises="LOST STUCK ENDLESS UNMARKED", hazards="CRASH CUT TWICE SLEEP NO_ANSWER",
             without=None, **size):
    add("external", name, about, promises, hazards, without,
        {"MAX_ATTEMPTS": 2, "KILLER": 0, "RETRIES": 1, "FAULTS": 4, **size})


external("external", "exec and http: a claim with a lease, whatever happens")
external("external_awake", "no lease runs out while its worker lives", hazards="CRASH CUT TWICE NO_ANSWER")
external("external_copies", "copies alone make nothing run twice", "LOST STUCK ENDLESS UNMARKED DOUBLED", "TWICE")
external("external_killer", "a message ends each process that runs it", KILLER=1, RETRIES=0, FAULTS=2)

external("live_claim_is_a_duplicate", "a message under a live claim is acked", "LOST", "CRASH TWICE", "LIVE_IS_DONE")
external("live_claim_is_taken", "a live claim is taken from its worker", "DOUBLED", "TWICE", "NO_LEASE")
external("external_start_not_counted", "starts are not counted", "ENDLESS", "", "START_UNRECORDED", KILLER=1, FAULTS=0)
external("external_ack_first", "acked before the handler has run", "LOST", "CRASH", "ACK_FIRST")
external("external_done_without_fence", "a worker whose claim was taken over still writes DONE", "UNMARKED",
         "SLEEP TWICE", "NO_FENCE")

# --- calls.pml -----------------------------------------------------------------------------------

CALLS = "CRASH CUT OVERLOAD NO_ANSWER"


def calls(name, about, promises="LOST STUCK LATE REPEATED NEEDLESS ENDLESS", hazards=CALLS, without=None, **size):
    add("calls", "calls_" + name, about, promises, hazards, without,
        {"CONCURRENCY": 2, "KEYED": 0b101, "POISON": 0b000, "KILLER": 0b000, "FAULTS": 3, **size})


def calls_without(rule, about, promise, hazards, **size):
    calls(rule.lower(), about, promise, hazards, rule, **size)
    calls(rule.lower() + "_control", "... the same size and hazards hold with the rule", promise, hazards, **size)


calls("open", "two calls at once, and two messages of a key")
calls("one_key", "three messages of a key", KEYED=0b111)
calls("no_kill", "without a kill nothing runs twice", "LOST STUCK LATE DOUBLED", "CUT OVERLOAD NO_ANSWER")
calls("poison", "the service fails on a message", POISON=0b001, FAULTS=2)
calls("killer", "a message ends each consumer that runs it", KILLER=0b001, CONCURRENCY=3, FAULTS=1)

calls_without("KEY_FREE_AT_ANSWER", "a key's next call does not wait for the commit", "LATE", "CRASH")
calls_without("SLOT_FREE_AT_ANSWER", "answered calls do not count against the limit", "REPEATED", "CRASH", KEYED=0b000)
calls_without("CLAIM_PASSED", "a key goes on past a dead worker's claim", "LATE", "CRASH")
calls_without("MARK_BY_OWNER", "all claims of the worker are marked together", "LOST", "CRASH")
calls_without("CLAIM_TWICE", "a redelivered message is claimed while its call is open", "DOUBLED", "CUT")
calls_without("OVERLOAD_CHARGED", "an overload costs each call an attempt", "NEEDLESS", "OVERLOAD")
calls_without("NEVER_ALONE", "messages that fail together are never run alone", "ENDLESS", "", POISON=0b011)
calls_without("KILLER_IN_COMPANY", "a message that was started often is not run alone", "NEEDLESS", "", KILLER=0b001)

# --- once_per.pml --------------------------------------------------------------------------------

STEPS = "CRASH TWICE SLEEP NO_ANSWER REFUSAL FAILURE SLOW UNSTARTED"
ROLLING = STEPS + " MIXED"
HTTP, HTTP_PLAIN, HTTP_RELEASED, SQL, SQL_PLAIN = range(1, 6)  # the kinds of consumer; a plain one has no once_per


def once_per(name, about, promises="LOST STUCK DOUBLED", hazards=STEPS, without=None, **size):
    """FIRST is the kind of consumer at the start, and LATER the kind after a deploy."""
    first = size.get("FIRST", HTTP)
    add("once_per", "once_per_" + name, about, promises, hazards, without,
        {"MESSAGES": 2, "FIRST": first, "LATER": first, "REPEATS_REFUSALS": 0, "REPLAYS": 1, "FAULTS": 3, **size})


def once_per_without(rule, about, promise, hazards, suffix="", **size):
    name = rule.lower() + suffix
    once_per(name, about, promise, hazards, rule, **size)
    once_per(name + "_control", "... the same size and hazards hold with the rule", promise, hazards, **size)


once_per("calls", "two messages of a step, and a service that claims by the key")
once_per("calls_large", "five faults", FAULTS=5)
once_per("three", "three messages", MESSAGES=3, FAULTS=2)
once_per("three_large", "three messages and three faults", MESSAGES=3)
once_per("sql", "three messages, and a handler in a transaction", FIRST=SQL, MESSAGES=3)
once_per("new_kind", "the handler changes between http and sql", hazards=ROLLING, LATER=SQL)
once_per("new_kind_large", "... with three messages", hazards=ROLLING, LATER=SQL, MESSAGES=3)
once_per("one_message", "once_per comes and goes during one message", hazards=ROLLING, LATER=HTTP_PLAIN, MESSAGES=1,
         FAULTS=5)
once_per("one_message_released", "... or 0.6.0 does", hazards=ROLLING, LATER=HTTP_RELEASED, MESSAGES=1, FAULTS=5)
once_per("added", "all consumers get once_per at once", "LOST STUCK REPEATED", FIRST=HTTP_PLAIN, LATER=HTTP)
once_per("removed", "all consumers lose once_per at once", "LOST STUCK REPEATED", LATER=HTTP_PLAIN)
once_per("beside_released", "0.6.0 runs beside once_per", "LOST STUCK", ROLLING, LATER=HTTP_RELEASED)

once_per_without("KEY_IS_HASH", "the key is a hash of entity and step", "DOUBLED", "NO_ANSWER", MESSAGES=1,
                 FIRST=HTTP_RELEASED, LATER=HTTP)
once_per_without("OWN_KEY", "a message that takes a step over sends its own id", "DOUBLED", "NO_ANSWER")
once_per_without("KEY_NOT_STORED", "only the step's row has a key that was taken over", "REPEATED", "FAILURE NO_ANSWER",
                 LATER=HTTP_PLAIN)
once_per_without("ANY_ROW_REPLACED", "the replacing DELETE does not compare the row's time", "DOUBLED", "FAILURE")
once_per_without("CLAIMS_APART", "the step's row commits before the lease", "DOUBLED", "")
once_per_without("CLAIMS_APART", "... or before the handler's transaction", "DOUBLED", "", "_sql", FIRST=SQL)
once_per_without("LEASE_PASSED", "a message does not wait for the holder's lease", "DOUBLED", "")
once_per_without("LEASE_NOT_ENDED", "a lease that has run out is not ended under a new epoch", "DOUBLED", "SLEEP")
once_per_without("ROW_IS_DONE", "the step of a holder that has failed counts as done", "LOST", "FAILURE")
once_per_without("HOLDER_AWAITED", "a message waits for a holder that is parked", "STUCK", "FAILURE")
once_per_without("FAILURE_UNCLAIMS", "the row is deleted after any failure", "DOUBLED", "NO_ANSWER")
once_per_without("ANY_REFUSAL_UNCLAIMS", "... or after the rejection of a later call", "DOUBLED", "SLOW REFUSAL")
once_per_without("UNCLAIM_UNFENCED", "a worker whose claim was taken over still deletes the row", "DOUBLED",
                 "TWICE SLEEP REFUSAL")
once_per_without("ROW_KEPT", "the row stays after a rejected first call", "NEEDLESS", "REFUSAL UNSTARTED",
                 REPEATS_REFUSALS=1)
once_per_without("SERVICE_UNASKED", "a transaction does not ask the service under the step's key", "DOUBLED",
                 "NO_ANSWER", LATER=SQL)
once_per_without("ID_GIVEN_UP", "a message that was called without once_per takes another key", "REPEATED",
                 "FAILURE NO_ANSWER", FIRST=HTTP_PLAIN, LATER=HTTP)
once_per_without("ID_KEPT", "a message whose first call was rejected takes no other key", "DOUBLED",
                 "REFUSAL NO_ANSWER")
once_per_without("STORED_KEY_UNASKED", "a transaction without once_per asks the service under the id", "REPEATED",
                 "FAILURE NO_ANSWER", LATER=SQL_PLAIN)

once_per("limit_released", "0.6.0 sends the id of a message that has taken another key", "REPEATED",
         "FAILURE NO_ANSWER", "LIMIT", LATER=HTTP_RELEASED)
once_per("limit_refusal", "the service repeats its rejection of a step's second call", "NEEDLESS", "FAILURE REFUSAL",
         "LIMIT", REPEATS_REFUSALS=1)

# --- returns.pml ---------------------------------------------------------------------------------


def returns(name, about, before, after, promises="LOST LATE STUCK", hazards="CRASH ROLLBACK BLOCKED", without=None):
    add("returns", "returns_" + name, about, promises, hazards, without,
        {"BEFORE": before, "AFTER": after, "FAULTS": 4})


returns("falls", "a deploy lowers the prefetch", 4, 2)
returns("rises", "a deploy raises the prefetch", 2, 4)

returns("own_prefetch_falls", "each process has its own prefetch", 4, 2, "LATE", "CRASH", "OWN_PREFETCH")
returns("own_prefetch_rises", "... also when that rises", 2, 4, "LATE", "CRASH", "OWN_PREFETCH")
returns("falls_at_once", "the prefetch falls during a backlog", 4, 2, "LATE", "CRASH", "FALLS_AT_ONCE")
returns("not_renewed", "a standby keeps its lower prefetch", 2, 4, "LATE", "CRASH", "NOT_RENEWED")
returns("call_has_no_row", "a key moves without the message in its call", 2, 4, "LATE", "CRASH BLOCKED",
        "CALL_HAS_NO_ROW")
returns("list_ignored", "a queue that holds no keys ignores its lists", 2, 4, "LATE", "BLOCKED", "LIST_IGNORED")

# --- partitions.pml ------------------------------------------------------------------------------

SHARED = "CUT YIELD REFUSAL NO_CONFIRM SLEEP"


def partitions(name, about, counts, promises="LOST STUCK LATE DOUBLED NEEDLESS", hazards=SHARED, without=None, **size):
    """`counts` has a digit for each epoch."""
    add("partitions", "partitions_" + name, about, promises, hazards, without,
        {"ROWS": 2, "COUNTS": counts[::-1], "FAULTS": 1, **size})


def partitions_without(rule, about, counts, promise, hazards="", **size):
    partitions(rule.lower(), about, counts, promise, hazards, rule, **size)
    partitions(rule.lower() + "_control", "... the same size and hazards hold with the rule", counts, promise, hazards,
               **size)


partitions("steady", "three messages of a key, and no resize", "2", ROWS=3)
partitions("up", "from one queue to partitions, and to more", "123")
partitions("fewer", "to fewer partitions", "32")
partitions("to_one", "back to one queue", "21")
partitions("again", "the key returns to its partition", "212")
partitions("called_off", "a resize is called off, and another follows", "223", hazards="REFUSAL SLEEP")
partitions("steady_two_faults", "two faults", "2", ROWS=3, FAULTS=2)
partitions("up_two_faults", "two faults", "123", FAULTS=2)
partitions("to_one_two_faults", "two faults", "21", FAULTS=2)
partitions("down_large", "to fewer partitions, and then to one queue", "321")
partitions("up_large", "three messages, and a resize", "23", ROWS=3)
partitions("released_in_time", "a released consumer takes the queue while the partitions are empty", "123",
           hazards="RELEASED")
partitions("released", "a released consumer loses and doubles nothing", "231", "LOST STUCK DOUBLED",
           "RELEASED UNTIMELY")

partitions_without("OWN_COUNT", "a router takes the count from its configuration", "2", "LATE", "CUT")
partitions_without("READ_FIRST", "the row is read before the delivery", "23", "LATE", "CUT")
partitions_without("NO_LEASE", "workers trust an old read of a count of 1", "12", "LATE", "CUT")
partitions_without("LEASE_NOT_AWAITED", "a resize from 1 does not wait for the leases", "12", "LATE", "CUT")
partitions_without("INBOX_APART", "a partition has its own name in the inbox", "23", "DOUBLED")
partitions_without("ACK_UNCONFIRMED", "the router acks before the confirm", "2", "LOST", "CUT")
partitions_without("REFUSAL_ACKED", "a nack or a return counts as a confirm", "2", "LOST", "REFUSAL")
partitions_without("MANY_A_KEY", "a key has two unconfirmed messages", "2", "LATE", "REFUSAL")
partitions_without("FENCE_EARLY", "the row is not read again after the confirm", "23", "LATE")
partitions_without("FENCE_NO_EPOCH", "the fence does not compare the epoch", "23", "LATE")
partitions_without("FENCE_NO_DRAINING", "the fence does not look at draining", "23", "LATE")
partitions_without("FENCED_PASSED", "a message that is forwarded again does not hold its key", "23", "LATE")
partitions_without("OWN_WORK_PASSED", "the router forwards past what its workers have", "12", "LATE")
partitions_without("NO_MARKER", "a resize trusts the broker's count", "21", "LATE")
partitions_without("MARKER_ONCE", "a marker is not sent again", "23", "STUCK", "REFUSAL")
partitions_without("MARKER_OVERTAKES", "a marker has a higher priority", "23", "LATE")
partitions_without("MARKER_AT_ONCE", "a marker is answered when it is received", "23", "LATE")
partitions_without("MARKER_OUTLIVES", "a marker is answered after what was before it is dropped", "23", "LATE", "CUT")
partitions_without("ANY_EPOCH", "the answers of an earlier resize count", "232", "LATE")
partitions_without("CALLED_OFF_SILENTLY", "a resize is called off in the same epoch", "23", "LATE", "SLEEP")
partitions_without("ANY_ANSWER", "one partition's answer ends a resize", "23", "LATE")
partitions_without("NO_COMPARE", "a resize ends without a comparison", "123", "LATE", "SLEEP")
partitions_without("ONLY_STARTER", "no other process goes on with a resize", "23", "STUCK", "CUT")
partitions_without("ONLY_CURRENT", "partitions beyond the count have no consumer", "21", "STUCK")
partitions_without("CANCEL", "a consumer yields by basic.cancel", "2", "LATE", "YIELD")
partitions_without("YIELDS_FOR_EVER", "handovers use up the delivery limit", "2", "NEEDLESS", "YIELD", FAULTS=3)
partitions_without("NOT_UPGRADED", "a released consumer takes the queue while partitions hold messages", "2", "LATE",
                   "RELEASED")

# --- broker.pml ----------------------------------------------------------------------------------

CHANGE = "CRASH SLEEP RESTART OTHER_KEY"


def broker(name, about, promises="LOST LATE STUCK REVERTED", hazards=CHANGE, without=None, **size):
    add("broker", "broker_" + name, about, promises, hazards, without, {"ROWS": 2, "FAULTS": 2, **size})


def broker_without(rule, about, hazards, promise="LATE", **size):
    broker(rule.lower(), about, promise, hazards, rule, **size)
    broker(rule.lower() + "_control", "... the same size and hazards hold with the rule", promise, hazards, **size)


broker("added", "from no broker to RabbitMQ")
broker("left", "... and back, and to RabbitMQ again", hazards=CHANGE + " BACK")
broker("left_large", "three messages and three faults", hazards=CHANGE + " BACK", ROWS=3, FAULTS=3)

broker_without("ROW_UNREAD", "an old relay reads the row only at its start", "RESTART CRASH")
broker_without("ROW_UNLOCKED", "an append reads the row without a lock", "OTHER_KEY")
broker_without("ROW_NOT_SET", "a relay with RabbitMQ leaves the row alone", "CRASH")
broker_without("SET_ONCE", "it sets the row only at its start", "SLEEP BACK", FAULTS=3)
broker_without("LIST_IGNORED", "a delivery passes its key's list", "")
broker_without("ALWAYS_TRUSTED", "no lists are expected while relays still append", "OTHER_KEY")
broker_without("LISTS_FIRST", "a look reads the lists before the row", "OTHER_KEY")
broker_without("ROW_REMEMBERED", "a consumer does not read the row again", "CRASH BACK OTHER_KEY", FAULTS=4)
broker_without("TRUST_OUTLASTS", "RabbitMQ is left for less than a second", "CRASH BACK OTHER_KEY", FAULTS=3)
broker_without("QUEUE_UNREAD", "RabbitMQ is left with messages in it", "CRASH BACK")
broker_without("RELAYS_UNREAD", "... or with a live relay", "BACK", "REVERTED")
broker_without("NO_FENCE", "a relay that has slept through the way back still settles", "SLEEP BACK")
broker_without("QUEUE_FIRST", "setup looks at the queue before it ends the leases", "CRASH BACK")

# --- saga.pml ------------------------------------------------------------------------------------

ORDINARY = "REFUSAL SLOW"
SAGAS = ORDINARY + " TWICE CRASH LOSS PARKING SLEEP NO_ANSWER OUTAGE FORGET IMPATIENCE BLOCKED"
AWAKE = ORDINARY + " TWICE CRASH LOSS PARKING"


def saga(name, about, promises="LOST LEFTOVER DOUBLED STUCK ENDLESS UNREPLIED", hazards=SAGAS, without=None, **size):
    add("saga", "saga_" + name, about, promises, hazards, without,
        {"EXTERNAL": 0, "REMEMBERS": 1, "OPTIONAL": 0b00, "WITH_UNDO": 0b111, "HOLD_KEY": 0, "SKIPS": 0, "FAULTS": 1,
         "NO_COMMANDS": 0b00, "NO_UNDOS": 0b000, **size})


def saga_without(rule, about, promise, hazards=ORDINARY, **size):
    saga(rule.lower(), about, promise, hazards, rule, **size)
    saga(rule.lower() + "_control", "... the same size and hazards hold with the rule", promise, hazards, **size)


for suffix, faults in (("", 1), ("_two_faults", 2)):
    saga("sql" + suffix, "sql participants", FAULTS=faults)
    saga("external" + suffix, "exec and http participants", EXTERNAL=1, FAULTS=faults)
    saga("awake" + suffix, "while leases hold, a program need not remember undos", hazards=AWAKE, EXTERNAL=1,
         REMEMBERS=0, FAULTS=faults)
    saga("optional" + suffix, "the first step is optional", OPTIONAL=0b01, FAULTS=faults)
    saga("few_undos" + suffix, "an optional last step and the saga have no undo", OPTIONAL=0b10, WITH_UNDO=0b001,
         FAULTS=faults)
    saga("skip" + suffix, "the operator skips an undo", SKIPS=1, FAULTS=faults)
    saga("skip_external" + suffix, "... of an external participant", SKIPS=1, EXTERNAL=1, FAULTS=faults)
    saga("held" + suffix, "the participants hold keys", HOLD_KEY=1, FAULTS=faults)
saga("optional_external", "both steps are optional and external", OPTIONAL=0b11, EXTERNAL=1)
saga("held_external", "external participants hold keys", HOLD_KEY=1, EXTERNAL=1)
saga("no_queues", "the queues of the second step do not exist", NO_COMMANDS=0b10, NO_UNDOS=0b010, SKIPS=1)
saga("no_undo_queues", "no undo has a queue", hazards=ORDINARY + " TWICE CRASH PARKING", NO_UNDOS=0b111, SKIPS=3)
saga("outages", "three outages and a failed optional step undo nothing", "NEEDLESS", "OUTAGE", OPTIONAL=0b01, FAULTS=3)
saga("many_outages", "the fourth late time-out counts", hazards="OUTAGE", FAULTS=4)

saga_without("NO_LOCK", "two coordinators read the same state", "LOST")
saga_without("ANY_STEP", "an answer about another step counts", "LOST", OPTIONAL=0b01)
saga_without("FAILED_NOT_UNDONE", "a step that answered failed gets no undo", "LEFTOVER", "REFUSAL TWICE")
saga_without("PASSED_NOT_UNDONE", "an optional step that timed out gets no undo", "LEFTOVER", OPTIONAL=0b01)
saga_without("OPTIONAL_FAILS", "a failed optional step undoes the saga", "NEEDLESS", "", OPTIONAL=0b01)
saga_without("NO_OWN_UNDO", "the saga's own undo is not sent", "LEFTOVER")
saga_without("NO_TIME_OUT", "a command has no time-out", "STUCK", "SLOW LOSS")
saga_without("NO_UNDO_TIME_OUT", "an undo has no time-out", "STUCK", "SLOW LOSS")
saga_without("LATE_COUNTS", "a time-out counts although it came late", "NEEDLESS", "OUTAGE")
saga_without("LATE_DROPPED", "a late time-out is not written anew", "STUCK", "SLOW OUTAGE LOSS", FAULTS=2)
saga_without("LATE_FOR_EVER", "late time-outs are not counted", "ENDLESS", "OUTAGE", FAULTS=4)
saga_without("NOT_TOLD", "an undo has no saga-done", "STUCK", "REFUSAL FORGET")
saga_without("NEW_UNDO_ID", "a retried undo has a new id", "DOUBLED", "SLOW LOSS")
saga_without("UNDO_HAS_KEY", "an undo waits behind a held key", "STUCK", "SLOW BLOCKED", HOLD_KEY=1)
saga_without("NO_CLAIM", "an undo leaves the command's id free", "LEFTOVER")
saga_without("NO_WAIT", "an undo runs while a handler has the command", "LEFTOVER", EXTERNAL=1, REMEMBERS=0)
saga_without("ALWAYS_UNDO", "a sql undo runs although its command has not", "DOUBLED")
saga_without("ONLY_IF_MARKED", "an external undo runs only after a DONE command", "LEFTOVER", "SLOW CRASH", EXTERNAL=1)
saga_without("ANSWERED_ONCE", "a repeated undo is not answered", "STUCK", "SLOW LOSS")
saga_without("ONE_ANSWER_ID", "the answers to an undo share an id", "STUCK", "SLOW PARKING")
saga_without("OLD_COMMAND_RUNS", "a command runs after inbox_retention", "LEFTOVER", "SLOW FORGET")
saga_without("GUESS_COMMAND", "a forgotten command counts as not done", "LEFTOVER", "SLOW FORGET")
saga_without("GUESS_UNDO", "a forgotten undo counts as not done", "DOUBLED", "REFUSAL PARKING FORGET", FAULTS=2)
saga_without("HELD_UNCHECKED", "a held command runs without a claim", "LEFTOVER", HOLD_KEY=1)
saga_without("SKIP_UNCLAIMED", "a skip claims no id", "DOUBLED", SKIPS=1)
saga_without("ALWAYS_ASKS", "a skip goes to a queue that does not exist", "STUCK", NO_UNDOS=0b010, SKIPS=2)
saga_without("NOT_WITHDRAWN", "a refused command outlasts the skip", "LEFTOVER", "SLOW LOSS", NO_COMMANDS=0b10,
             NO_UNDOS=0b010, SKIPS=1)
saga_without("LATE_EFFECT_IGNORED", "a done after such a skip is only noted", "LEFTOVER", NO_UNDOS=0b010, SKIPS=1)
saga_without("BY_HAND_FIRST", "the operator corrects the data before the skip has arrived", "DOUBLED", SKIPS=1)
saga_without("SERVICE_FORGETS", "a service takes a command after its undo", "LEFTOVER", "SLOW SLEEP", EXTERNAL=1)

RESTORED = ORDINARY + " RESTORE"
RESTORES = RESTORED + " TWICE CRASH PARKING IMPATIENCE"

saga("replies", "without a restore, an undo has every reply that has come", "BARE_UNDO")
for suffix, faults in (("", 0), ("_large", 1)):
    saga("restore" + suffix, "a restore at any moment", hazards=RESTORES, FAULTS=faults)
    saga("restore_external" + suffix, "... with exec and http participants", hazards=RESTORES, EXTERNAL=1,
         FAULTS=faults)
    saga("restore_optional" + suffix, "... and an optional first step", hazards=RESTORES, OPTIONAL=0b01, FAULTS=faults)
    saga("restore_mail" + suffix, "... and an optional last step without an undo", OPTIONAL=0b10, WITH_UNDO=0b101,
         hazards=RESTORED + " TWICE CRASH PARKING", FAULTS=faults)
saga("restore_skip", "... and a skip", hazards=RESTORES, SKIPS=1, FAULTS=0)  # a fault would need over 1.5 GB
saga("restore_undo_fails", "... and an undo that fails", hazards="RESTORE SLOW PARKING")

saga_without("LATE_UNDOES_FEW", "a time-out undoes no later step", "LEFTOVER", RESTORED)
saga_without("OPERATOR_UNDOES_FEW", "an operator's undo undoes no later step", "LEFTOVER", "RESTORE IMPATIENCE")
saga_without("UNDO_NOT_REQUIRED", "a required step has no undo", "LOST", RESTORED)
saga_without("RUNNING_IGNORES_UNDONE", "a RUNNING saga ignores undone", "LOST", RESTORED, OPTIONAL=0b10)
saga_without("DONE_IGNORES_UNDONE", "a DONE saga ignores undone", "LOST", RESTORED)
saga_without("UNDO_FAILED_IGNORED", "both ignore undo-failed", "LOST", "RESTORE SLOW PARKING", EXTERNAL=1)
saga_without("OVERDUE_UNDOES", "an overdue answer undoes the saga", "NEEDLESS", "OUTAGE")
saga_without("LATER_NOT_AWAITED", "the undo of a step that was never commanded is not awaited", "LEFTOVER",
             "RESTORE SLOW PARKING")
saga_without("ANY_ORDER", "a participant's undone overtakes its done", "LOST", "RESTORE SLOW")

saga("limit_last_optional", "an operator's undo during a last optional step", "LOST", RESTORED + " IMPATIENCE", "LIMIT",
     OPTIONAL=0b10)
saga("limit_skip", "a skip without the participant", "LOST", RESTORED, "LIMIT", NO_UNDOS=0b010, SKIPS=1)
saga("limit_lost_answer", "an undone is lost", "LOST", RESTORED + " LOSS", "LIMIT")
saga("limit_old_backup", "the backup is older than inbox_retention", "LEFTOVER", "RESTORE FORGET", "LIMIT")
saga("limit_reply", "a reply has come after the backup", "BARE_UNDO", RESTORED, "LIMIT")

# The test suite runs the checks that take seconds, and every check of a missing rule.
QUICK = {name for name, check in CHECKS.items() if check["without"]} | {
    "ranges", "one_relay", "two_relays", "no_retries", "ladder", "parked_at_once", "held_key", "killer", "external",
    "external_awake", "external_copies", "external_killer"} | {
    name for name in CHECKS
    if name.startswith(("marks_", "calls_", "once_per_", "returns_", "partitions_", "broker_", "saga_"))
    and not name.endswith(("_two_faults", "_large", "_control"))}
