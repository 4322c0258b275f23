/* admin/install/setup/sagas.c - checks that a saga's row outlasts its ids at the participants.
 *
 * Without the row, a start with the same id begins a second saga. A participant that still knows the command's id drops
 * the command, so the step times out, and its undo reverses the effect of the first saga. */
#include "admin/install/setup/broker.h"
#include "base/clock.h"
#include "base/error.h"
#include "program/program.h"
#include "records/queues/retention.h"

constexpr int64_t USUAL_KEPT_MS = INT64_C(30) * 24 * 3600 * 1000; /* the default of consumer.inbox_retention */

/* How long the inbox keeps the queue's ids. INT64_MAX: for ever. 0: neither the file nor the database tells. */
static relmq_code read_kept_ms(relmq__setup *setup, const char *queue, int64_t *kept_ms, relmq__error *err)
{
	const relmq__settings *s = setup->settings;
	if (relmq__settings_consumed(s, queue) != NULL) {
		*kept_ms = s->consumer.inbox_retention_ms > 0 ? s->consumer.inbox_retention_ms : INT64_MAX;
		return RELMQ_OK;
	}

	relmq__retention recorded;
	relmq_code code = relmq__retention_read(&setup->db, s, queue, &recorded, err);
	*kept_ms = recorded.own_ms;
	return code;
}

static relmq_code check_retention(relmq__setup *setup, const relmq__saga_settings *saga, relmq__error *err)
{
	const char *longest_queue = NULL;
	int64_t longest_ms = saga->retention_ms;

	for (const relmq__saga_step *step = saga->steps; step < saga->steps + saga->step_count; step++) {
		int64_t kept_ms = 0;
		if (step->undo[0] == '\0')
			continue;

		relmq_code code = read_kept_ms(setup, step->command, &kept_ms, err);
		if (code != RELMQ_OK)
			return code;

		if (kept_ms == 0 && saga->retention_ms < USUAL_KEPT_MS)
			(void) relmq__program_fail(
			    "setup: warning: saga %s: no consumer has recorded the inbox_retention of queue %s here; if "
			    "it exceeds the saga's retention, a repeated start could undo a saga that is done",
			    saga->name, step->command);
		if (kept_ms > longest_ms) {
			longest_ms = kept_ms;
			longest_queue = step->command;
		}
	}
	if (longest_queue == NULL)
		return RELMQ_OK;

	char needed[RELMQ__DURATION_SIZE] = "0s";
	if (longest_ms < INT64_MAX)
		relmq__duration_text(longest_ms, needed);
	return relmq__fail(err, RELMQ_ECONFIG, 0,
	    "saga %s: its retention ends before the inbox_retention of queue %s, so a repeated start could undo a "
	    "saga that is done: set \"retention\": \"%s\"",
	    saga->name, longest_queue, needed);
}

relmq_code relmq__setup_check_saga_retentions(relmq__setup *setup, relmq__error *err)
{
	const relmq__settings *s = setup->settings;

	for (const relmq__saga_settings *saga = s->sagas; saga < s->sagas + s->saga_count; saga++) {
		if (saga->retention_ms == 0) /* for ever */
			continue;

		relmq_code code = check_retention(setup, saga, err);
		if (code != RELMQ_OK)
			return code;
	}
	return RELMQ_OK;
}
