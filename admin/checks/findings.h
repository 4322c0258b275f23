/* admin/checks/findings.h - the keys at which two sides differ, in a temporary file, in the byte order of the
 * keys. Knows no database. */
#ifndef RELMQ_ADMIN_CHECKS_FINDINGS_H
#define RELMQ_ADMIN_CHECKS_FINDINGS_H

#include <stddef.h>
#include <stdint.h>

#include "admin/checks/row.h"
#include "base/error.h"

typedef enum relmq__check_kind {
	RELMQ__CHECK_MISSING = 0,
	RELMQ__CHECK_DIFFERENT,
	RELMQ__CHECK_EXTRA,
	RELMQ__CHECK_TWICE,
	RELMQ__CHECK_MOVING, /* the key differed only for a while, which is no finding */
	RELMQ__CHECK_KINDS
} relmq__check_kind;

/* What the newest look showed of a difference. compare.c has the rules. */
typedef enum relmq__check_phase {
	RELMQ__CHECK_CHANGED, /* the difference is new, or has changed */
	RELMQ__CHECK_STILL,
	RELMQ__CHECK_UNSEEN,
	RELMQ__CHECK_OVER
} relmq__check_phase;

typedef struct relmq__check_finding {
	relmq__check_kind kind;
	relmq__check_value key;             /* never NULL; a number is in its shortest form */
	relmq__check_value expected, found; /* NULL also when the side has no row */
	relmq__check_value msg_id;          /* the third column of `expected`; NULL also without that column */
	uint64_t expected_rows, found_rows; /* how many rows of each side have this key */
	relmq__check_value sort_key;        /* the form of the key by which the rows were matched */
	relmq__check_phase phase;
	bool watched;
} relmq__check_finding;

/** True for a finding that a further look could still clear. */
static inline bool relmq__check_is_changing(const relmq__check_finding *f)
{
	return f->kind != RELMQ__CHECK_MOVING && f->phase != RELMQ__CHECK_STILL;
}

typedef struct relmq__check_findings relmq__check_findings;

/** "missing", "different", "extra", "twice" or "moving". */
const char *relmq__check_kind_name(relmq__check_kind kind);

/** `directory` is borrowed. */
[[nodiscard]] relmq_code relmq__check_findings_new(
    relmq__check_findings **out, const char *directory, relmq__error *err);
void relmq__check_findings_free(relmq__check_findings *all);
[[nodiscard]] relmq_code relmq__check_findings_add(
    relmq__check_findings *all, const relmq__check_finding *finding, relmq__error *err);
/** Begins to read at the first key. May be called any number of times. */
[[nodiscard]] relmq_code relmq__check_findings_rewind(relmq__check_findings *all, relmq__error *err);
/** *out is NULL at the end, and otherwise valid until the next call. */
[[nodiscard]] relmq_code relmq__check_findings_next(
    relmq__check_findings *all, const relmq__check_finding **out, relmq__error *err);

#endif
