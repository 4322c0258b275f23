/* consumer/review.c - parses each statement, each key that names a value in a message, and the checks. */
#include "consumer/review.h"

#include <stdio.h>

#include "base/fit.h"
#include "consumer/delivery/identity.h"
#include "consumer/delivery/once_per.h"
#include "consumer/handlers/factory.h"
#include "consumer/handlers/sql/sql.h"
#include "consumer/handlers/sql/statement.h"
#include "settings/config.h"
#include "sql/checks.h"

typedef struct review {
	relmq__config_notes *notes;
	const relmq__consumer_queue *queue;
	size_t index; /* of `queue` in consumer.queues */
} review;

static void remark(const review *r, const char *key, const char *where, const char *what)
{
	char path[RELMQ__CONFIG_PATH_SIZE], text[1024];
	(void) snprintf(path, sizeof(path), "consumer.queues[%zu].%.100s", r->index, key);
	(void) relmq__fit_text(text, sizeof(text), "queue %s: %s%s", r->queue->queue, where, what);
	relmq__config_remark_at(r->notes, RELMQ_LOG_ERROR, path, text);
}

static void review_statement(const review *r, const relmq__statement *given, const char *key, const char *where)
{
	relmq__error err = {};
	relmq__sql_statement s;
	relmq__buf variables = { 0 };
	relmq_code code = relmq__sql_statement_open(&s, given, &variables, &err);
	relmq__buf_free(&variables);

	if (code == RELMQ_OK) {
		code = relmq__sql_check_values(&s, &err);
		relmq__sql_statement_close(&s);
	}
	if (code != RELMQ_OK)
		remark(r, key, where, err.text);
}

static void review_handler(const review *r, const relmq__handler_settings *h)
{
	char key[100], where[120];

	for (size_t i = 0; i < h->statement_count; i++) {
		(void) snprintf(key, sizeof(key), "handler.statements[%zu]", i);
		(void) snprintf(where, sizeof(where), "statement %zu: ", i + 1);
		review_statement(r, &h->statements[i], key, where);
	}

	for (size_t c = 0; c < h->when_count; c++)
		for (size_t i = 0; i < h->when[c].statement_count; i++) {
			(void) snprintf(key, sizeof(key), "handler.when[%zu].statements[%zu]", c, i);
			(void) relmq__fit_text(
			    where, sizeof(where), "type \"%s\", statement %zu: ", h->when[c].type, i + 1);
			if (h->when[c].type[0] == '\0')
				(void) snprintf(where, sizeof(where), "when[%zu], statement %zu: ", c, i + 1);
			review_statement(r, &h->when[c].statements[i], key, where);
		}
}

static void review_once_per(const review *r)
{
	relmq__error err = {};
	relmq__once_per once_per;
	if (relmq__faults_touch(&r->notes->faults, "consumer.queues[%zu].once_per", r->index))
		return;

	if (relmq__once_per_parse(&once_per, r->queue, &err) != RELMQ_OK)
		remark(r, "once_per", "", err.text);
	else if (relmq__once_per_parse_compare(&once_per, r->queue, &err) != RELMQ_OK)
		remark(r, "compare", "", err.text);
}

static void review_side(relmq__config_notes *notes, size_t index, const char *side, const char *sql)
{
	char path[RELMQ__CONFIG_PATH_SIZE], text[1024];
	relmq__error err = {};
	if (sql[0] == '\0' || relmq__select_check(sql, &err) == RELMQ_OK)
		return;
	(void) snprintf(path, sizeof(path), "checks[%zu].%s.sql", index, side);
	(void) relmq__fit_text(text, sizeof(text), "checks[%zu].%s.%s", index, side, err.text);
	relmq__config_remark_at(notes, RELMQ_LOG_ERROR, path, text);
}

static void review_check(relmq__config_notes *notes, size_t index, const relmq__check_settings *c)
{
	char path[RELMQ__CONFIG_PATH_SIZE];
	relmq__error err = {};
	review_side(notes, index, "expected", c->expected.sql);
	review_side(notes, index, "found", c->found.sql);
	(void) snprintf(path, sizeof(path), "checks[%zu].repair", index);
	if (relmq__repair_check(c, &err) != RELMQ_OK)
		relmq__config_remark_at(notes, RELMQ_LOG_ERROR, path, err.text);
}

void relmq__consumer_review(const relmq__settings *s, relmq__config_notes *notes)
{
	for (size_t i = 0; i < s->check_count; i++)
		review_check(notes, i, &s->checks[i]);

	for (size_t i = 0; i < s->consumer.queue_count; i++) {
		const relmq__consumer_queue *q = &s->consumer.queues[i];
		const review r = { notes, q, i };
		relmq__error err = {};
		relmq__source identity = { 0 };

		if (relmq__identity_parse(&identity, q->id_from, &err) != RELMQ_OK)
			remark(&r, "id_from", "", err.text);
		if (relmq__source_parse_key(&identity, q->key_from, &err) != RELMQ_OK)
			remark(&r, "key_from", "", err.text);
		review_once_per(&r);

		if (q->handler.kind != RELMQ__HANDLER_SQL)
			continue;
		if (relmq__identity_parse_type(&identity, q->handler.type_from, &err) != RELMQ_OK)
			remark(&r, "handler.type_from", "", err.text);
		review_handler(&r, &q->handler);
	}
}

relmq_code relmq__consumer_prepare(
    const relmq__consumer_queue *q, relmq__db *db, void (*warn)(const char *line), relmq__error *err)
{
	relmq__handler *h = NULL;
	relmq_code code = relmq__sql_factory.open(&h, NULL, q, err);
	if (code == RELMQ_OK) {
		relmq__handler_sql_warn(h, q, db, warn);
		code = h->ops->check(h, db, err);
	}
	relmq__handler_close(h);
	return code;
}
