/* admin/checks/repair/report.h - what became of each finding, for people and as JSON. Knows no database. */
#ifndef RELMQ_ADMIN_CHECKS_REPAIR_REPORT_H
#define RELMQ_ADMIN_CHECKS_REPAIR_REPORT_H

#include "admin/checks/row.h"
#include "base/buf.h"

/* How far a run repairs: without an option, with --repair, and with --repair --yes. */
typedef enum relmq__repair_mode { RELMQ__REPAIR_NONE, RELMQ__REPAIR_SHOW, RELMQ__REPAIR_WRITE } relmq__repair_mode;

#define RELMQ__REPAIR_OUTCOMES(X)                                                                                \
	X(NEW, "new", "")                                                                                        \
	X(REPEATED, "repeated", " again with the same id, which has one effect at most")                         \
	X(ON_ITS_WAY, "on_its_way", "a message is still on its way; see relmq trace ID")                         \
	X(PARKED, "parked", "a message is parked or abandoned; relmq trace ID says how to send it again")        \
	X(RECENT, "recent", "a message was handled within repair.settle; run again later")                       \
	X(IN_VAIN, "in_vain",                                                                                    \
	    "an earlier repair did not help; find the cause, then set its closed_at in message_repair")          \
	X(OTHER_CHECK, "other_check", "another check is repairing the same original; run that check")            \
	X(NO_ROW, "no_row", "the statement selects no row for the key")                                          \
	X(NO_ID, "no_id", "the third column has no id in UTF-8, and repair.repeatable is not set")               \
	X(UNSAFE, "unsafe", "a different value needs repair.repeatable, as a handler that adds would add again") \
	X(NO_STATEMENT, "no_statement", "no statement of repair covers this kind of finding")                    \
	X(FAILED, "failed", "the statement failed")

#define X(name, ...) RELMQ__REPAIR_##name,
typedef enum relmq__repair_outcome { RELMQ__REPAIR_OUTCOMES(X) RELMQ__REPAIR_OUTCOME_COUNT } relmq__repair_outcome;
#undef X

enum { RELMQ__REPAIR_EXAMPLES = 5, RELMQ__REPAIR_TEXT_MAX = 300 };

typedef struct relmq__repair_text { /* the first bytes of a key or a detail */
	char bytes[RELMQ__REPAIR_TEXT_MAX];
	size_t len;
} relmq__repair_text;

typedef struct relmq__repair_example {
	relmq__repair_text key, detail;
} relmq__repair_example;

typedef struct relmq__repair_report { /* owns no memory */
	relmq__repair_mode mode;
	uint64_t written; /* committed rows of the outbox */
	uint64_t counts[RELMQ__REPAIR_OUTCOME_COUNT];
	relmq__repair_example examples[RELMQ__REPAIR_OUTCOME_COUNT][RELMQ__REPAIR_EXAMPLES];
} relmq__repair_report;

/** Does a finding with this outcome get a message? */
bool relmq__repair_sends(relmq__repair_outcome outcome);
void relmq__repair_count(
    relmq__repair_report *r, relmq__repair_outcome outcome, relmq__check_value key, const relmq__buf *detail);
/** Prints indented lines on stdout; nothing if no finding was counted. */
void relmq__repair_print(const relmq__repair_report *r);
/** Adds the member "repair" to the JSON object of a run. */
void relmq__repair_json(const relmq__repair_report *r, relmq__buf *out);

#endif
