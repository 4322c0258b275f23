/* admin/install/erase/sagas.c - finds the sagas of a key, and empties the finished ones. Their rows stay, so that a
 * late start begins no second saga. */
#include <jansson.h>
#include <string.h>

#include "admin/install/erase/erasure.h"
#include "base/error.h"
#include "base/failpoint.h"
#include "base/sentence.h"
#include "program/proposal.h"
#include "records/saga/transitions.h"

enum { ID, NAME, IS_OVER, KEY };

#define SAGAS                                                                                                     \
	"SELECT id, name, state IN (" RELMQ__SQL_SAGA_DONE ", " RELMQ__SQL_SAGA_UNDONE "), CONCAT(id, '/', name)" \
	" FROM message_saga WHERE "

/* A saga that this configuration lacks goes by its name, also for --queue. */
static const char *queue_of_saga(const relmq__erasure *e, const char *name)
{
	const relmq__settings *s = e->finder.settings;
	for (const relmq__saga_settings *saga = s->sagas; saga < s->sagas + s->saga_count; saga++)
		if (strcmp(saga->name, name) == 0)
			return saga->queue;
	return name;
}

/* ID/NAME is the business key of a saga's answers and time-outs, so it is a key of that saga too. */
relmq_code relmq__erase_find_sagas(relmq__erasure *e, relmq__error *err)
{
	const char *slash = strrchr(e->key, '/');
	const char *is_meant = e->scope.sagas.len > 0 ? e->scope.sagas.data : "TRUE";

	mysql_free_result(e->sagas);
	relmq_code code = relmq__db_askf(&e->db, &e->sagas, err,
	    SAGAS "business_key = %s:bytes AND (%s) UNION " SAGAS "id = %.*s:bytes AND name = %s:bytes AND (%s)",
	    e->key, is_meant, slash != NULL ? (int) (slash - e->key) : 0, e->key, slash != NULL ? slash + 1 : "",
	    is_meant);

	for (MYSQL_ROW row; code == RELMQ_OK && (row = mysql_fetch_row(e->sagas)) != NULL;) {
		if (relmq__field_number(row[IS_OVER]) == 0)
			return relmq__fail(err, RELMQ_EINVAL, 0, "%s",
			    relmq__sentence_of(
			        "saga %s (%s) of this key is open: let it end, or see `relmq saga show%s`", row[ID],
			        row[NAME], relmq__shell_last(row[ID]).text)
			        .text);

		relmq__scope_note(e, queue_of_saga(e, row[NAME]));
		(void) relmq__erasure_note(e, &e->saga_keys, relmq__hash(row[KEY], strlen(row[KEY])));
		(void) relmq__erasure_note(e, &e->ids, relmq__hash(row[ID], strlen(row[ID])));
	}
	return code;
}

/* Replaces the replies and the error texts at any depth. Returns whether any was left. */
static bool erase_texts(json_t *value)
{
	static const char *const names[] = { "reply", "reason", "cause", "stuck" };
	bool changed = false;

	for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++) {
		json_t *text = json_object_get(value, names[i]);
		if (json_is_string(text) && strcmp(json_string_value(text), RELMQ__ERASED) != 0) {
			changed = true;
			if (json_string_set(text, RELMQ__ERASED) != 0)
				(void) json_object_del(value, names[i]);
		}
	}

	for (size_t i = 0; i < json_array_size(value); i++)
		changed = erase_texts(json_array_get(value, i)) || changed;
	for (void *member = json_object_iter(value); member != NULL; member = json_object_iter_next(value, member))
		changed = erase_texts(json_object_iter_value(member)) || changed;
	return changed;
}

#define OF_SAGA \
	" WHERE id = %s:bytes AND name = %s:bytes AND state IN (" RELMQ__SQL_SAGA_DONE ", " RELMQ__SQL_SAGA_UNDONE ")"

/* After a restore, a late answer can make a finished saga send undos. They take their properties from the plan, and the
 * relays of every release refuse a row with the property "erased". So no participant gets the empty payload. */
static relmq_code write_saga(relmq__erasure *e, MYSQL_ROW saga, json_t *progress, json_t *history, relmq__error *err)
{
	relmq__buf sql = { 0 };

	relmq__sql_json(&sql, "UPDATE message_saga SET progress = ", progress);
	relmq__sql_json(&sql, ", history = ", history);
	relmq__sql_addf(&sql,
	    ", payload = '', reason = IF(reason = '', '', " RELMQ__SQL_ERASED "), plan = JSON_SET(plan, '$.headers',"
	    " JSON_OBJECT(), '$.properties', JSON_OBJECT(" RELMQ__SQL_ERASED ", 1))" OF_SAGA,
	    saga[ID], saga[NAME]);

	relmq_code code = relmq__db_run(&e->db, &sql, NULL, err);
	relmq__buf_free(&sql);
	return code;
}

/* A saga that has opened again since it was found counts as left. */
static relmq_code erase_saga(relmq__erasure *e, MYSQL_ROW saga, bool *has_data, relmq__error *err)
{
	MYSQL_RES *rows = NULL;
	relmq_code code = relmq__db_askf(&e->db, &rows, err,
	    "SELECT progress, history, JSON_EXTRACT(plan, '$.properties." RELMQ__ERASED "') FROM message_saga" OF_SAGA
	    "%s",
	    saga[ID], saga[NAME], e->changes ? " FOR UPDATE" : "");

	MYSQL_ROW row = code == RELMQ_OK ? mysql_fetch_row(rows) : NULL;
	json_t *progress = row != NULL ? json_loads(row[0], 0, NULL) : NULL;
	json_t *history = row != NULL ? json_loads(row[1], 0, NULL) : NULL;

	e->left += row == NULL;
	*has_data = erase_texts(progress);
	*has_data = erase_texts(history) || *has_data || (row != NULL && row[2] == NULL);

	if (row != NULL && (progress == NULL || history == NULL))
		code = relmq__fail(err, RELMQ_EINVAL, 0, "%s",
		    relmq__sentence_of(
		        "the row of saga %s (%s) in message_saga is damaged: delete it", saga[ID], saga[NAME])
		        .text);
	else if (*has_data && e->changes)
		code = write_saga(e, saga, progress, history, err);

	json_decref(progress);
	json_decref(history);
	mysql_free_result(rows);
	return code;
}

relmq_code relmq__erase_sagas(relmq__erasure *e, relmq__error *err)
{
	relmq_code code = RELMQ_OK;

	mysql_data_seek(e->sagas, 0);
	for (MYSQL_ROW saga; code == RELMQ_OK && (saga = mysql_fetch_row(e->sagas)) != NULL;) {
		bool has_data = false;

		code = relmq__db_begin(&e->db, err);
		if (code == RELMQ_OK)
			code = erase_saga(e, saga, &has_data, err);
		code = relmq__db_finish(&e->db, code, err);

		RELMQ_FAIL_POINT("erase.changed");
		e->counts[RELMQ__IN_SAGA] += code == RELMQ_OK && has_data;
		code = code == RELMQ_OK ? relmq__erasure_tick(e, err) : code;
	}
	return code;
}
