/* admin/checks/result.h - what one run of a check has found. */
#ifndef RELMQ_ADMIN_CHECKS_RESULT_H
#define RELMQ_ADMIN_CHECKS_RESULT_H

#include "admin/checks/findings.h"
#include "records/reports/check_row.h"
#include "settings/values.h"

typedef struct relmq__check_result {
	const relmq__check_settings *check;
	relmq__check_outcome outcome;
	uint64_t id;        /* in message_check */
	int64_t started_us; /* since 1970, by the clock of the database */
	uint64_t expected_rows, found_rows;
	uint64_t usual_expected, usual_found; /* each side's usual number of rows, from earlier runs */
	bool shrunk;                          /* a side has less than half of its usual rows, and the sides disagree */
	bool lost_rows;                       /* a side has lost most of its rows since the first look */
	bool has_msg_ids;                     /* `expected` has a third column */
	uint64_t counts[RELMQ__CHECK_KINDS];
	uint64_t changing; /* findings that a further look could still clear */
	int looks;
	relmq__check_findings *findings; /* also holds the keys that are only moving */
} relmq__check_result;

static inline bool relmq__check_below_half(const relmq__check_result *r)
{
	return 2 * r->expected_rows < r->usual_expected || 2 * r->found_rows < r->usual_found;
}

#endif
