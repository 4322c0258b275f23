/* consumer/trial/transaction.c - the transaction of a trial.
 *
 * It is an XA transaction that is never prepared. In one of those the server refuses COMMIT, ROLLBACK and all that
 * commits implicitly, also inside a procedure, and the end of the session rolls it back. */
#include <stdlib.h>
#include <string.h>

#include "base/backoff.h"
#include "consumer/transaction/handler_session.h"
#include "consumer/trial/parts.h"
#include "db/times.h"

enum { EMITS_SHOWN = 20, EMIT_BYTES = 4000 };

#define FREEZE "SET timestamp = @relmq_until"

/* Freezes the session's clock. That time then tells this session's outbox rows from those that others commit
 * meanwhile. */
static void prepare_for_emits(relmq__trial *t)
{
	relmq__error ignored;
	relmq_code code = relmq__db_number(&t->db, 0, &t->last_row, &ignored, "SELECT MAX(id) FROM message_outbox");
	if (code == RELMQ_OK)
		code = relmq__db_runf(&t->db, NULL, &ignored, "SET @relmq_until = UNIX_TIMESTAMP(NOW(6))");
	if (code == RELMQ_OK)
		code = relmq__db_runf(&t->db, NULL, &ignored, FREEZE);
	if (code != RELMQ_OK)
		t->last_row = -1;
}

relmq_code relmq__trial_begin(relmq__trial *t, relmq__error *err)
{
	t->is_restored = false;
	prepare_for_emits(t);

	(void) snprintf(t->xid, sizeof(t->xid), "relmq try %llu", (unsigned long long) relmq__random_below(INT64_MAX));
	relmq_code code = relmq__db_runf(&t->db, NULL, err, "XA START %s:text", t->xid);
	if (code == RELMQ_EDB && err->native == ER_NOT_SUPPORTED_YET) { /* Galera has no XA */
		t->xid[0] = '\0';
		code = relmq__db_begin(&t->db, err);
	}
	return code;
}

/* Has the transaction changed a table without transactions? Any ROLLBACK TO then gives a warning. */
static bool has_lasting_changes(relmq__db *db)
{
	relmq__error ignored;
	if (db->mysql == NULL)
		return false;

	relmq_code code = relmq__db_runf(db, NULL, &ignored, "SAVEPOINT relmq_trial");
	if (code == RELMQ_OK)
		code = relmq__db_runf(db, NULL, &ignored, "ROLLBACK TO relmq_trial");
	return code == RELMQ_OK && mysql_warning_count(db->mysql) > 0;
}

/* Looks for lasting changes first, because the restoring drops temporary tables, which gives the same warning. */
relmq_code relmq__trial_restore(relmq__trial *t, relmq__error *err)
{
	t->lasts = has_lasting_changes(&t->db);
	t->is_restored = true;
	t->db.state.changed = true;
	relmq_code code = relmq__handler_session_restore(&t->db, false, false, err);
	return code == RELMQ_OK && t->last_row >= 0 ? relmq__db_runf(&t->db, NULL, err, FREEZE) : code;
}

static void say_emit(MYSQL_ROW row, const unsigned long *lengths)
{
	enum { ID, EXCHANGE, ROUTING_KEY, KEY, TYPE, DELAY_MS, HEADERS, SIZE, PAYLOAD };
	char delay[RELMQ__DURATION_SIZE];
	relmq__buf line = { 0 };

	if (lengths[EXCHANGE] > 0)
		relmq__buf_addf(&line, "exchange %s, routing key %s", row[EXCHANGE], row[ROUTING_KEY]);
	else
		relmq__buf_addf(&line, "queue %s", row[ROUTING_KEY]);
	if (lengths[KEY] > 0)
		relmq__buf_addf(&line, ", key %s", row[KEY]);
	if (lengths[TYPE] > 0)
		relmq__buf_addf(&line, ", type %s", row[TYPE]);

	if (row[DELAY_MS] != NULL && row[DELAY_MS][0] != '-') {
		relmq__duration_text(strtoll(row[DELAY_MS], NULL, 10), delay);
		relmq__buf_addf(&line, ", due in %s", delay);
	}

	relmq__trial_say("emits message %s for %s", row[ID], line.failed ? "?" : line.data);
	if (row[HEADERS] != NULL)
		relmq__trial_say("    headers %s", row[HEADERS]);
	relmq__trial_say_body(row[PAYLOAD], lengths[PAYLOAD], strtoull(row[SIZE], NULL, 10));

	relmq__buf_free(&line);
}

relmq_code relmq__trial_say_emits(relmq__trial *t, relmq__error *err)
{
	MYSQL_RES *res = NULL;
	if (t->last_row < 0) {
		relmq__trial_say(
		    "note: emits are not shown, because the account may not read message_outbox or set timestamp");
		return RELMQ_OK;
	}

	relmq_code code = relmq__db_askf(&t->db, &res, err,
	    "SELECT msg_id, exchange, routing_key, business_key, type, %s DIV 1000, headers, OCTET_LENGTH(payload),"
	    " LEFT(payload, %d) FROM message_outbox WHERE id > %lld AND updated_at = NOW(6) ORDER BY id LIMIT %d",
	    RELMQ__UNTIL_US("next_retry_at"), EMIT_BYTES, (long long) t->last_row, EMITS_SHOWN + 1);

	MYSQL_ROW row;
	for (int i = 0; code == RELMQ_OK && (row = mysql_fetch_row(res)) != NULL; i++)
		if (i < EMITS_SHOWN)
			say_emit(row, mysql_fetch_lengths(res));
		else
			relmq__trial_say("emits further messages");

	mysql_free_result(res);
	return code;
}

/* The explicit rollback frees the locks before the close. */
void relmq__trial_roll_back(relmq__trial *t)
{
	relmq__error ignored;
	bool is_open = t->db.mysql != NULL;
	bool lasts = t->is_restored ? t->lasts : has_lasting_changes(&t->db);

	if (is_open && t->xid[0] != '\0') {
		(void) relmq__db_runf(&t->db, NULL, &ignored, "XA END %s:text", t->xid);
		(void) relmq__db_runf(&t->db, NULL, &ignored, "XA ROLLBACK %s:text", t->xid);
	} else if (is_open) {
		(void) relmq__db_give_up(&t->db, RELMQ_OK);
	}

	relmq__db_close(&t->db);
	relmq__trial_say("rolled back%s", lasts ? ", but the changes to a table without transactions stay" : "");
}
