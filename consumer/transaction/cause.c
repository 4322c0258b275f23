/* consumer/transaction/cause.c - says whose fault the SQL error behind a handler's failure is.
 * external/calls.c then decides what the failure costs. Needs the session as the handler has left it. */
#include <string.h>

#include "base/clock.h"
#include "consumer/transaction/transaction.h"
#include "db/cause.h"

/* In place of an outage_limit of 0s, with which a single deadlock would park a message that has had no effect. */
enum { VOID_RUNS_MS = 6 * 60 * 60 * 1000 };

/* The problem statement-fails shows the reason, which must name what the database lacks. */
static void add_servers_words(MYSQL *mysql, relmq_delivery *d)
{
	char given[RELMQ_REASON_SIZE];
	if (strstr(d->reason, mysql_error(mysql)) != NULL)
		return;

	memcpy(given, d->reason, sizeof(given));
	relmq_delivery_reason(d, "error %u: %s; %s", mysql_errno(mysql), mysql_error(mysql), given);
}

/* A `sql` handler has set the cause itself, because it may have run further statements after the one that failed. So
 * has a step that failed, because it has a session of its own. */
void relmq__cause_of_retry(const relmq__transaction *t, relmq_delivery *d)
{
	MYSQL *mysql = t->db->mysql;
	if (t->queue->settings->on_error != RELMQ__ERROR_BY_CAUSE || d->handler.pause_ms > 0) {
		d->handler.cause = RELMQ__CAUSED_BY_UNKNOWN;
		return;
	}
	if (!t->queue->handler->ops->runs_user_code || mysql_errno(mysql) == 0)
		return;

	d->handler.cause = relmq__db_find_cause(t->db, mysql_errno(mysql), mysql_sqlstate(mysql), mysql_error(mysql));
	if (d->handler.cause == RELMQ__CAUSED_BY_DATABASE)
		add_servers_words(mysql, d);
}

bool relmq__cause_is_handler(const relmq__transaction *t, relmq_delivery *d, const relmq__error *err)
{
	char limit[RELMQ__DURATION_SIZE];
	relmq__duration_text(t->steps.limit.ms, limit);

	if (t->steps.exceeded)
		relmq_delivery_reason(
		    d, "no answer within %s: raise handler_timeout, or make the handler faster", limit);
	else if (relmq__db_took_too_long(err))
		relmq_delivery_reason(d, "%s", err->text);
	else if (err->native == CR_COMMANDS_OUT_OF_SYNC || err->native == ER_XAER_RMFAIL)
		relmq_delivery_reason(d, "the handler left its session unusable: %s", err->text);
	else
		return false;
	return true;
}

bool relmq__cause_ends_void_runs(const relmq__transaction *t, relmq_delivery *d, const relmq__error *err)
{
	char limit[RELMQ__DURATION_SIZE];
	int64_t outage_limit_ms = t->queue->settings->outage_limit_ms, now_ms = relmq__now_ms();

	/* A SIGNAL may have the number of a conflict or an outage by chance. */
	if (t->queue->settings->on_error == RELMQ__ERROR_BY_CAUSE && relmq__db_is_signal(err->sqlstate)) {
		d->handler.cause = RELMQ__CAUSED_BY_MESSAGE;
		relmq_delivery_reason(d, "%s", err->text);
		return true;
	}

	/* The server has taken the claim, so it may lack room only for this statement, as in a full table. The message
	 * then waits like one whose table is missing: in message_deferred, where people see it and other keys pass it. */
	bool lacks_room = t->db->class == RELMQ__DB_BACK_OFF && t->steps.lost.code == RELMQ_OK;
	if (lacks_room && outage_limit_ms > 0) {
		d->handler.cause = RELMQ__CAUSED_BY_DATABASE;
		relmq_delivery_reason(d, "%s", err->text);
		return true;
	}

	/* Any other error mostly passes, so the message just runs again, but not for ever. */
	int64_t limit_ms = outage_limit_ms > 0 ? outage_limit_ms : VOID_RUNS_MS;
	if (d->txn.voided_ms == 0)
		d->txn.voided_ms = now_ms;
	if (now_ms - d->txn.voided_ms < limit_ms)
		return false;

	relmq__duration_text(limit_ms, limit);
	d->handler.cause = RELMQ__CAUSED_BY_MESSAGE;
	relmq_delivery_reason(d, "has failed for longer than %s (outage_limit): %s", limit, err->text);
	return true;
}
