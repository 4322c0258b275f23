/* admin/install/erase/quotes.c - erases what other rows quote of the key's messages: the values in a check's findings,
 * and the error texts in consumers' reports and in tickets. */
#include <jansson.h>
#include <string.h>

#include "admin/install/erase/erasure.h"
#include "base/array.h"
#include "base/error.h"
#include "base/failpoint.h"
#include "db/purger.h"
#include "records/reports/check_row.h"

enum { ID_BYTES_MAX = 255 };

static bool is_id(const relmq__erasure *e, const char *text)
{
	return text != NULL && relmq__idset_has(&e->ids, relmq__hash(text, strlen(text)));
}

/* Runs and frees the statement. */
static relmq_code change(relmq__erasure *e, relmq__erase_store store, relmq__buf *sql, relmq__error *err)
{
	relmq_code code = e->changes ? relmq__db_run(&e->db, sql, NULL, err) : RELMQ_OK;
	relmq__buf_free(sql);
	RELMQ_FAIL_POINT("erase.changed");
	e->counts[store] += code == RELMQ_OK;
	return code == RELMQ_OK ? relmq__erasure_tick(e, err) : code;
}

/* --- checks ---------------------------------------------------------------------------------- */

/* Erases the two sides' values, if the finding has the key or one of its ids. Returns whether any was left. */
static bool erase_finding(const relmq__erasure *e, json_t *finding)
{
	static const char *const sides[] = { "expected", "found" };
	const char *key = json_string_value(json_object_get(finding, "key"));
	bool changed = false;

	if ((key == NULL || strcmp(key, e->key) != 0) && !is_id(e, key) &&
	    !is_id(e, json_string_value(json_object_get(finding, "msg_id"))))
		return false;

	for (size_t i = 0; i < sizeof(sides) / sizeof(sides[0]); i++) {
		json_t *value = json_object_get(finding, sides[i]);
		if (!json_is_string(value) || strcmp(json_string_value(value), RELMQ__ERASED) == 0)
			continue;
		changed = true;
		if (json_string_set(value, RELMQ__ERASED) != 0)
			(void) json_object_del(finding, sides[i]);
	}

	return changed;
}

typedef struct updates {
	relmq__buf *all;
	size_t count, room;
} updates;

static void take_run(relmq__erasure *e, MYSQL_ROW row, const unsigned long *lengths, void *arg)
{
	updates *u = arg;
	json_t *findings = json_loadb(row[1], lengths[1], JSON_ALLOW_NUL, NULL);
	bool changed = false;

	for (size_t i = 0; i < json_array_size(findings); i++)
		changed = erase_finding(e, json_array_get(findings, i)) || changed;

	if (changed && !relmq__array_make_room(&u->all, u->count, &u->room, sizeof(*u->all))) {
		e->failure.code = relmq__fail_nomem(&e->failure);
	} else if (changed) {
		relmq__buf *sql = &u->all[u->count++];
		*sql = (relmq__buf){ 0 };
		relmq__sql_json(sql, "UPDATE message_check SET examples = ", findings);
		relmq__sql_addf(sql, " WHERE id = %s AND examples = %.*s:text", row[0], (int) lengths[1], row[1]);
	}

	json_decref(findings);
}

static relmq_code erase_in_checks(relmq__erasure *e, relmq__error *err)
{
	updates u = { 0 };
	relmq_code code = relmq__erasure_scan(e, "message_check", "id", "id, examples",
	    "outcome <> " RELMQ__SQL_CHECK_NO_RUN " AND examples <> '[]'", take_run, &u, err);

	for (size_t i = 0; i < u.count; i++) {
		code = code == RELMQ_OK ? change(e, RELMQ__IN_CHECK, &u.all[i], err) : code;
		relmq__buf_free(&u.all[i]);
	}

	free(u.all);
	return code;
}

/* --- reports --------------------------------------------------------------------------------- */

#define MEMBER(path) "JSON_UNQUOTE(JSON_EXTRACT(report, '$." path "'))"

/* A report has the queue's last failure, its last fault of the database, and the reason of a pause, which names no
 * message. A running consumer keeps all three erased: see records/reports/report_write.c.
 * `process` and `queue` are the columns of the table's key. */
static relmq_code erase_in_reports(relmq__erasure *e, const char *table, const char *process, relmq__error *err)
{
	enum { PROCESS, QUEUE, FAILED_ID, FAILURE, PAUSE, FAULT_ID, FAULT };
	MYSQL_RES *rows = NULL;
	relmq_code code = relmq__db_askf(&e->db, &rows, err,
	    "SELECT %s, queue, %s, NULLIF(%s, " RELMQ__SQL_ERASED "), %s, %s, NULLIF(%s, " RELMQ__SQL_ERASED ")"
	    " FROM %s WHERE JSON_VALID(report)",
	    process, MEMBER("failure.msg_id"), MEMBER("failure.reason"), MEMBER("bottleneck.reason"),
	    MEMBER("database_fault.msg_id"), MEMBER("database_fault.reason"), table);

	for (MYSQL_ROW row; code == RELMQ_OK && (row = mysql_fetch_row(rows)) != NULL;) {
		relmq__buf sql = { 0 };
		bool failed = row[FAILURE] != NULL && is_id(e, row[FAILED_ID]);
		if (failed)
			relmq__erasure_note_reason(e, row[FAILURE]);
		bool paused = row[PAUSE] != NULL && relmq__erasure_quotes(e, row[PAUSE]);
		bool met_fault = row[FAULT] != NULL && is_id(e, row[FAULT_ID]);
		if (!failed && !paused && !met_fault)
			continue;

		relmq__sql_addf(&sql,
		    "UPDATE %s SET report = JSON_REPLACE(report%s%s%s) WHERE %s = %s:bytes AND queue = %s:bytes", table,
		    failed ? ", '$.failure.reason', " RELMQ__SQL_ERASED : "",
		    met_fault ? ", '$.database_fault.reason', " RELMQ__SQL_ERASED : "",
		    paused ? ", '$.bottleneck.reason', " RELMQ__SQL_ERASED : "", process, row[PROCESS], row[QUEUE]);
		code = change(e, RELMQ__IN_REPORT, &sql, err);
	}

	mysql_free_result(rows);
	return code;
}

/* --- tickets --------------------------------------------------------------------------------- */

static bool follows_id(const relmq__erasure *e, const char *sentence, const char *at)
{
	for (const char *id = at - 1; id >= sentence && at - id <= ID_BYTES_MAX; id--)
		if ((id == sentence || id[-1] == ' ') && relmq__idset_has(&e->ids, relmq__hash(id, (size_t) (at - id))))
			return true;
	return false;
}

/* Where a ticket's sentence begins to quote an error text of the key; NULL: it quotes none. The words are those of the
 * rules in admin/health/, of every release. */
static const char *find_quote(const relmq__erasure *e, const char *sentence)
{
	static const struct {
		const char *words;
		bool after_id; /* otherwise the sentence names no message, and only the error text tells */
	} leads[] = { { " (", true }, { ": ", true }, { " has not come back for its retry", true },
		{ " at step ", true }, { "paused the queue (", false }, { "asked for a pause (", false },
		{ "none has succeeded (", false }, { "refused the consumer (", false } };

	for (const char *at = sentence + 1; at[-1] != '\0'; at++) {
		for (size_t i = 0; i < sizeof(leads) / sizeof(leads[0]); i++) {
			size_t len = strlen(leads[i].words);
			if (strncmp(at, leads[i].words, len) != 0)
				continue;
			if (leads[i].after_id ? follows_id(e, sentence, at) : relmq__erasure_quotes(e, at + len))
				return leads[i].after_id ? at : at + len - strlen(" (");
		}
	}
	return NULL;
}

/* Erases a page of tickets after the id `after`, and moves that on; to "" after the last page. */
static relmq_code erase_in_page(relmq__erasure *e, char *after, size_t size, relmq__error *err)
{
	static const char erased[] = " (" RELMQ__ERASED ")";
	MYSQL_RES *rows = NULL;
	relmq_code code = relmq__db_askf(&e->db, &rows, err,
	    "SELECT id, sentence FROM relmq_problem WHERE id > %s:text ORDER BY id LIMIT %d", after, RELMQ__PAGE_ROWS);

	after[0] = '\0';
	for (MYSQL_ROW row; code == RELMQ_OK && (row = mysql_fetch_row(rows)) != NULL;) {
		relmq__buf sql = { 0 };
		const char *quote = find_quote(e, row[1]);
		(void) snprintf(after, size, "%s", row[0]);
		if (quote == NULL || strcmp(quote, erased) == 0)
			continue;

		relmq__sql_addf(&sql,
		    "UPDATE relmq_problem SET sentence = CONCAT(%.*s:text, %s:text) WHERE id = %s:text",
		    (int) (quote - row[1]), row[1], erased, row[0]);
		code = change(e, RELMQ__IN_TICKET, &sql, err);
	}

	mysql_free_result(rows);
	return code;
}

relmq_code relmq__erase_quotes(relmq__erasure *e, relmq__error *err)
{
	char after[160] = "";

	relmq_code code = erase_in_checks(e, err);
	if (code == RELMQ_OK)
		code = erase_in_reports(e, "relmq_consumer", "id", err);
	if (code == RELMQ_OK)
		code = erase_in_reports(e, "relmq_consumer_sum", "queue", err);

	do
		code = code == RELMQ_OK ? erase_in_page(e, after, sizeof(after), err) : code;
	while (code == RELMQ_OK && after[0] != '\0');
	return code;
}
