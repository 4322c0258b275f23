/* admin/trace/actions/results.c - finds what has become of the messages that an action has sent on their way again. */
#include <stdlib.h>

#include "admin/health/inspect/parts.h"
#include "admin/lookup/where.h"
#include "admin/trace/actions/actions.h"
#include "base/clock.h"
#include "base/failpoint.h"

enum { PAGE_ROWS = 1000, BUDGET_MS = 1000 };

static void count_message(relmq__seen_action *a, const relmq__where *w)
{
	bool of_outbox = a->kind >= RELMQ__ACT_RETRY;
	if (of_outbox ? w->state == RELMQ__IS_UNKNOWN : w->state >= RELMQ__IS_REPLACED)
		a->since.succeeded++;
	else if (of_outbox ? !relmq__message_awaits_relay(w->state) : w->failed_us >= a->began_us)
		a->since.failed++;
}

/* Counts the results for the next page of the action's messages or sagas. An action on the outbox names no queue, so a
 * message that has been sent is found in no table, and counts as a success. */
static void read_page(const relmq__finder *f, relmq__seen_action *a, relmq__where *page)
{
	enum { ROW, SUBJECT, ID, SAGA_STATE };
	relmq__error ignored;
	MYSQL_RES *rows = NULL;
	size_t asked = 0;
	bool of_sagas = a->kind >= RELMQ__ACT_SAGA_RETRY;
	long long limit = RELMQ_FAIL_NUMBER("action.result_rows", PAGE_ROWS);
	relmq_code code = relmq__db_askf(f->db, &rows, &ignored,
	    "SELECT id, subject, msg_id, %s FROM message_action t FORCE INDEX (action_id)"
	    " WHERE action_id = %llu AND id > %lld ORDER BY id LIMIT %lld",
	    of_sagas ? "(SELECT state FROM message_saga s WHERE s.id = t.msg_id AND s.name = t.subject)" : "NULL",
	    (unsigned long long) a->id, (long long) a->since.read_to, limit);

	for (MYSQL_ROW row; code == RELMQ_OK && asked < PAGE_ROWS && (row = mysql_fetch_row(rows)) != NULL;) {
		a->since.read_to = relmq__field_number(row[ROW]);
		a->since.succeeded += relmq__field_number(row[SAGA_STATE]) > RELMQ__SAGA_STUCK;
		a->since.failed += relmq__field_number(row[SAGA_STATE]) == RELMQ__SAGA_STUCK;
		if (!of_sagas && row[ID] != NULL)
			page[asked++] = (relmq__where){
				.id = row[ID], .id_len = mysql_fetch_lengths(rows)[ID], .queue = row[SUBJECT]
			};
	}

	if (code == RELMQ_OK)
		code = relmq__where_find(f, page, asked, a->kind >= RELMQ__ACT_RETRY && !of_sagas, &ignored);
	for (size_t i = 0; code == RELMQ_OK && i < asked; i++)
		count_message(a, &page[i]);

	if (code != RELMQ_OK || (long long) mysql_num_rows(rows) < limit)
		a->since.read_to = -1;
	mysql_free_result(rows);
}

/* The actions take turns, so that a large one does not use up the time of the others. */
void relmq__actions_read_results(relmq__db *db, const relmq__settings *s, relmq__seen_action *actions, size_t count)
{
	relmq__error ignored;
	int64_t deadline_ms = relmq__now_ms() + RELMQ_FAIL_PATIENT(BUDGET_MS);
	if (relmq__inspect_limit(db, RELMQ_FAIL_PATIENT(BUDGET_MS), &ignored) != RELMQ_OK)
		return;

	relmq__finder finder;
	relmq__where *page = calloc(PAGE_ROWS, sizeof(*page));
	relmq_code code = relmq__finder_open(&finder, db, s, &ignored);

	for (bool more = code == RELMQ_OK && page != NULL; more;) {
		more = false;
		for (relmq__seen_action *a = actions; a < actions + count && relmq__now_ms() < deadline_ms; a++) {
			if (a->state != RELMQ__ACTION_DONE || !relmq__action_sends(a->kind) || a->since.read_to < 0)
				continue;
			read_page(&finder, a, page);
			more = true;
		}
	}

	free(page);
	relmq__finder_free(&finder);
	(void) relmq__inspect_limit(db, 0, &ignored);
}
