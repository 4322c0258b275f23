/* admin/develop/trying/queues.c - reads the routes as far as the account may, and suggests a queue. */
#include "admin/develop/trying/queues.h"

#include <stdio.h>
#include <string.h>

#include "base/error.h"
#include "base/fit.h"
#include "base/nearest.h"

/* Runs the multi-query's statements, but puts one without rows in the place of each that the server refuses, as for a
 * missing right. */
static relmq_code run_what_may_run(
    relmq__multi_query *out, relmq__db *db, const relmq__multi_query *wanted, relmq__error *err)
{
	relmq__buf sql = { 0 };
	relmq_code code = RELMQ_OK;

	for (size_t i = 0; i < wanted->count && code == RELMQ_OK; i++) {
		MYSQL_RES *rows = NULL;
		relmq__buf_reset(&sql);
		relmq__buf_add(
		    &sql, wanted->sql.data + wanted->results[i].from, wanted->results[i].to - wanted->results[i].from);

		code = relmq__db_ask(db, &sql, &rows, err);
		mysql_free_result(rows);
		if (code == RELMQ_EDB && db->class == RELMQ__DB_PERMANENT) {
			relmq__buf_reset(&sql);
			relmq__buf_adds(&sql, "SELECT 1 LIMIT 0");
			code = RELMQ_OK;
		}

		(void) relmq__multi_query_add(out, &sql, RELMQ__MULTI_ROWS);
	}

	relmq__buf_free(&sql);
	return code == RELMQ_OK ? relmq__multi_query_run(db, out, err) : code;
}

relmq_code relmq__known_queues_read(relmq__known_queues *k, relmq__db *db, const relmq__settings *s, relmq__error *err)
{
	*k = (relmq__known_queues){ 0 };
	size_t at = relmq__routes_ask(&k->multi);
	relmq_code code = relmq__multi_query_run(db, &k->multi, err);

	if (code == RELMQ_EDB && db->class == RELMQ__DB_PERMANENT) {
		relmq__multi_query wanted = k->multi;
		k->multi = (relmq__multi_query){ 0 };
		code = run_what_may_run(&k->multi, db, &wanted, err);
		relmq__multi_query_free(&wanted);
	}

	if (code == RELMQ_OK && !relmq__routes_read(&k->routes, s, &k->multi, at))
		return relmq__fail_nomem(err);
	return code;
}

void relmq__known_queues_free(relmq__known_queues *k)
{
	relmq__routes_free(&k->routes);
	relmq__multi_query_free(&k->multi);
}

const char *relmq__known_queues_hint(const relmq__known_queues *k, const char *typed)
{
	enum { NAMED_MAX = 5, NAME_BYTES = 255 };
	static char hint[(NAMED_MAX + 1) * (NAME_BYTES + sizeof(", "))];
	const relmq__routes *r = &k->routes;
	relmq__nearest near = { .word = typed };

	for (size_t i = 0; i < r->queue_count; i++)
		relmq__nearest_offer(&near, r->queues[i].queue);

	hint[0] = '\0';
	if (near.best != NULL)
		(void) relmq__fit_text(hint, sizeof(hint), "; did you mean %s?", near.best);
	for (size_t i = 0; near.best == NULL && i < r->queue_count && i <= NAMED_MAX; i++)
		(void) snprintf(hint + strlen(hint), sizeof(hint) - strlen(hint), "%s%s",
		    i == 0 ? "; the queues are " : ", ", i < NAMED_MAX ? r->queues[i].queue : "...");
	return hint;
}
