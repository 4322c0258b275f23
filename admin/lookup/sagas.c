/* admin/lookup/sagas.c - builds each query on one index of message_saga, and decodes the rows. */
#include "admin/lookup/sagas.h"

#include <stdlib.h>
#include <string.h>

#include "admin/shell.h"
#include "base/error.h"
#include "db/literal.h"
#include "db/times.h"

enum { ID, NAME, STEP, KEY, REASON, STATE, OVERDUE, STARTED, STATE_AT, DUE, NOW, STEPS, HISTORY };

static json_t *parse(const char *text)
{
	return text != NULL ? json_loads(text, JSON_ALLOW_NUL, NULL) : NULL;
}

static void copy_row(relmq__seen_saga *saga, MYSQL_ROW row, const unsigned long *lengths)
{
	*saga = (relmq__seen_saga){
		.key_len = lengths[KEY] < sizeof(saga->key) ? lengths[KEY] : sizeof(saga->key) - 1,
		.state = (relmq__saga_state) relmq__field_number(row[STATE]),
		.overdue = relmq__field_number(row[OVERDUE]) != 0,
		.started_us = relmq__field_number(row[STARTED]),
		.state_us = relmq__field_number(row[STATE_AT]),
		.due_us = relmq__field_number(row[DUE]),
		.now_us = relmq__field_number(row[NOW]),
		.steps = parse(row[STEPS]),
		.history = parse(row[HISTORY]),
	};

	memcpy(saga->key, row[KEY], saga->key_len);
	(void) snprintf(saga->id, sizeof(saga->id), "%s", row[ID]);
	(void) snprintf(saga->name, sizeof(saga->name), "%s", row[NAME]);
	(void) snprintf(saga->step, sizeof(saga->step), "%s", row[STEP]);
	(void) snprintf(saga->reason, sizeof(saga->reason), "%s", row[REASON]);
}

relmq_code relmq__sagas_read(relmq__db *db, const relmq__sagas_query *query, relmq__sagas *out, relmq__error *err)
{
	relmq__buf sql = { 0 };
	MYSQL_RES *res = NULL;

	relmq__buf_addf(&sql,
	    "SELECT id, name, step, business_key, reason, state, %s, %s, %s, %s, %s, %s"
	    " FROM message_saga FORCE INDEX (%s) WHERE (%s)",
	    RELMQ__SAGAS_OVERDUE, RELMQ__EPOCH_US("started_at"), RELMQ__EPOCH_US("state_at"), RELMQ__EPOCH_US("due_at"),
	    RELMQ__EPOCH_US("NOW(6)"),
	    query->with_history ? "IF(JSON_VALID(plan), JSON_EXTRACT(plan, '$.steps'), NULL), history" : "NULL, NULL",
	    query->index, query->where);
	if (query->name != NULL)
		relmq__sql_addf(&sql, " AND name = %s:bytes", query->name);
	relmq__buf_addf(&sql, " ORDER BY %s LIMIT %zu", query->order, query->limit);

	relmq_code code = relmq__db_ask(db, &sql, &res, err);
	relmq__buf_free(&sql);
	if (code != RELMQ_OK)
		return code;

	relmq__seen_saga *items = realloc(out->items, (out->count + (size_t) mysql_num_rows(res) + 1) * sizeof(*items));
	if (items != NULL) {
		out->items = items;
		for (MYSQL_ROW row; (row = mysql_fetch_row(res)) != NULL;)
			copy_row(&items[out->count++], row, mysql_fetch_lengths(res));
	}
	mysql_free_result(res);
	return items != NULL ? RELMQ_OK : relmq__fail_nomem(err);
}

relmq_code relmq__sagas_with_id(relmq__db *db, const char *id, const char *name, relmq__sagas *out, relmq__error *err)
{
	relmq__buf where = { 0 };
	relmq__sql_addf(&where, "id = %s:bytes", id);
	const relmq__sagas_query query = { "PRIMARY", where.data, "id, name", name, RELMQ__SAGA_KINDS_MAX, true };
	relmq_code code = where.failed ? relmq__fail_nomem(err) : relmq__sagas_read(db, &query, out, err);
	relmq__buf_free(&where);
	return code;
}

relmq_code relmq__sagas_in_state(
    relmq__db *db, relmq__saga_state state, const char *name, size_t limit, relmq__sagas *out, relmq__error *err)
{
	char where[24];
	const char *order = state >= RELMQ__SAGA_DONE ? "name DESC, state_at DESC" : "name, state_at";
	(void) snprintf(where, sizeof(where), "state = %d", (int) state);
	return relmq__sagas_read(db, &(relmq__sagas_query){ "state", where, order, name, limit, false }, out, err);
}

relmq_code relmq__sagas_overdue(relmq__db *db, const char *name, size_t limit, relmq__sagas *out, relmq__error *err)
{
	const relmq__sagas_query query = { "due_at", RELMQ__SAGAS_OVERDUE, "due_at", name, limit, false };
	return relmq__sagas_read(db, &query, out, err);
}

void relmq__sagas_free(relmq__sagas *sagas)
{
	for (size_t i = 0; i < sagas->count; i++) {
		json_decref(sagas->items[i].steps);
		json_decref(sagas->items[i].history);
	}
	free(sagas->items);
	*sagas = (relmq__sagas){ 0 };
}

void relmq__saga_kinds_add(relmq__saga_kinds *kinds, const char *name)
{
	for (size_t i = 0; i < kinds->count; i++)
		if (strcmp(kinds->names[i], name) == 0)
			return;
	if (kinds->count < RELMQ__SAGA_KINDS_MAX)
		(void) snprintf(kinds->names[kinds->count++], sizeof(kinds->names[0]), "%s", name);
	else
		kinds->more = true;
}

/* One query for each kind, because SELECT DISTINCT might read the whole index. */
relmq_code relmq__saga_kinds_read(relmq__db *db, relmq__saga_state state, relmq__saga_kinds *kinds, relmq__error *err)
{
	char last[RELMQ__SAGA_NAME_MAX + 1] = "";
	relmq_code code = RELMQ_OK;
	bool found = true;

	for (int i = 0; found && i <= RELMQ__SAGA_KINDS_MAX; i++) {
		MYSQL_RES *res = NULL;
		code = relmq__db_askf(db, &res, err,
		    "SELECT name FROM message_saga FORCE INDEX (state) WHERE state = %d AND name > %s:bytes"
		    " ORDER BY name LIMIT 1",
		    (int) state, last);

		MYSQL_ROW row = code == RELMQ_OK ? mysql_fetch_row(res) : NULL;
		found = row != NULL;
		if (found) {
			(void) snprintf(last, sizeof(last), "%s", row[0]);
			relmq__saga_kinds_add(kinds, last);
		}
		mysql_free_result(res);
	}
	return code;
}

const char *relmq__sagas_state_word(relmq__saga_state state)
{
	static const char *const words[] = { "unknown", "running", "undoing", "stuck", "done", "undone" };
	return words[state <= RELMQ__SAGA_UNDONE ? state : 0];
}

relmq__saga_state relmq__sagas_state_after(const json_t *entry)
{
	const char *name = json_string_value(json_object_get(entry, "state"));
	for (relmq__saga_state state = RELMQ__SAGA_RUNNING; name != NULL && state <= RELMQ__SAGA_UNDONE; state++)
		if (strcmp(name, relmq__saga_state_name(state)) == 0)
			return state;
	return RELMQ__SAGA_NEW;
}

void relmq__sagas_command(relmq__buf *out, const char *verb, const relmq__seen_saga *saga)
{
	relmq__buf_addf(out, "relmq saga %s --saga ", verb);
	relmq__shell_word(out, saga->name, strlen(saga->name));
	relmq__buf_adds(out, saga->id[0] == '-' ? " -- " : " ");
	relmq__shell_word(out, saga->id, strlen(saga->id));
}
