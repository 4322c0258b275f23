/* admin/install/setup/statements.c - prepares each queue's statements in a session of its own. Runs none of them. */
#include "admin/install/setup/tables.h"
#include "consumer/review.h"
#include "program/program.h"

enum { LOCK_WAIT_S = 2 };

static void warn(const char *line)
{
	(void) relmq__program_fail("setup: warning: %s", line);
}

void relmq__setup_statements(const relmq__settings *s)
{
	relmq__mysql_settings mysql = s->mysql;
	mysql.handler_timeout_ms = mysql.read_timeout_ms; /* gives the session a handler's sql_mode */

	relmq__db db = { 0 };
	relmq__error err = {};

	for (const relmq__consumer_queue *q = s->consumer.queues; q < s->consumer.queues + s->consumer.queue_count;
	     q++) {
		if (relmq__handler_kind_is_external(q->handler.kind) || q->handler.kind == RELMQ__HANDLER_SAGA)
			continue;

		relmq_code code =
		    db.mysql != NULL ? RELMQ_OK : relmq__db_open_any(&db, &mysql, LOCK_WAIT_S, false, &err);
		if (code == RELMQ_OK)
			code = relmq__db_check_zone(&db, q->time_zone, &err);
		if (code == RELMQ_OK && q->handler.kind != RELMQ__HANDLER_SQL)
			code = relmq__db_check_modes(&db, &err);
		if (code == RELMQ_OK && q->handler.kind == RELMQ__HANDLER_SQL)
			code = relmq__consumer_prepare(q, &db, warn, &err);

		if (code == RELMQ_ECONFIG && relmq__db_lacks_right((unsigned) err.native)) {
			(void) printf(
			    "note: queue %s: its statements were not checked, because only the consumer's account"
			    " must have their rights; `relmq try` with that account checks them\n",
			    q->queue);
		} else if (code == RELMQ_ECONFIG) {
			(void) relmq__program_fail("setup: warning: queue %s: %s; %s until that is fixed", q->queue,
			    err.text, err.flags == RELMQ_F_RETRY ? "its messages wait" : "its consumer cannot start");
		} else if (code != RELMQ_OK) {
			(void) relmq__program_fail("setup: warning: the statements were not all checked: %s", err.text);
			break;
		}
	}

	relmq__db_close(&db);
}
