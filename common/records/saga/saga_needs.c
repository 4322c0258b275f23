/* records/saga/saga_needs.c - reads the plans of the open sagas, and compares their queues with a configuration. */
#include "records/saga/saga_needs.h"

#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/error.h"
#include "base/log.h"
#include "records/reports/report_read.h"
#include "records/saga/transitions.h"
#include "settings/settings.h"

typedef struct need { /* a queue that the open sagas of one kind still need */
	char kind[RELMQ__SAGA_NAME_MAX + 1], example[RELMQ__SAGA_ID_MAX + 1];
	char queue[256], coordinator[256];
	char undoes[256]; /* the queue of the command, if `queue` gets a step's undo; else "" */
	bool moves;       /* one of these sagas is not STUCK */
} need;

enum { KIND, STATE, STEP, EXAMPLE, PLAN }; /* the columns of the SELECT in read_needs() */

/* The need after `n` in a buffer of needs; for NULL the first. NULL: there is none. */
static const need *next_need(const relmq__buf *all, const need *n)
{
	const need *first = (const void *) all->data;
	size_t index = n != NULL ? (size_t) (n - first) + 1 : 0;
	return index < all->len / sizeof(need) ? first + index : NULL;
}

static bool same(const char *a, const char *b)
{
	return strcmp(a, b) == 0;
}

static const char *text_of(const json_t *object, const char *member)
{
	const char *text = json_string_value(json_object_get(object, member));
	return text != NULL ? text : "";
}

static void add_need(relmq__buf *all, need n, const char *queue, const char *undoes)
{
	for (const need *known = NULL; (known = next_need(all, known)) != NULL;)
		if (same(known->kind, n.kind) && same(known->queue, queue) && same(known->undoes, undoes))
			return;
	(void) snprintf(n.queue, sizeof(n.queue), "%s", queue);
	(void) snprintf(n.undoes, sizeof(n.undoes), "%s", undoes);
	if (queue[0] != '\0')
		relmq__buf_add(all, &n, sizeof(n));
}

/* Adds the queues that a group of sagas needs. A running saga may still undo any step; any other saga only the steps up
 * to the one it awaits. An undo also needs the queue of the step's command: the participant reads that queue's
 * inbox. */
static void add_group(relmq__buf *all, MYSQL_ROW row)
{
	json_t *plan = json_loads(row[PLAN], 0, NULL), *steps = json_object_get(plan, "steps");
	long state = strtol(row[STATE], NULL, 10);
	bool running = state == RELMQ__SAGA_RUNNING, earlier = !same(row[STEP], RELMQ__SAGA_OWN_UNDO);

	need n = { .moves = state != RELMQ__SAGA_STUCK };
	(void) snprintf(n.kind, sizeof(n.kind), "%s", row[KIND]);
	(void) snprintf(n.example, sizeof(n.example), "%s", row[EXAMPLE]);
	(void) snprintf(n.coordinator, sizeof(n.coordinator), "%s", text_of(plan, "queue"));

	add_need(all, n, n.coordinator, "");
	add_need(all, n, text_of(plan, "undo"), "");
	add_need(all, n, running ? text_of(plan, "done") : "", "");

	for (size_t i = 0; i < json_array_size(steps) && (running || earlier); i++) {
		const json_t *step = json_array_get(steps, i);
		const char *command = text_of(step, "command"), *undo = text_of(step, "undo");
		earlier = earlier && !same(text_of(step, "name"), row[STEP]);
		add_need(all, n, undo, command);
		add_need(all, n, undo[0] != '\0' || (running && !earlier) ? command : "", "");
	}

	json_decref(plan);
}

/* Fills `all` with an array of needs. Groups the sagas by a hash of the plan, because GROUP BY compares only the
 * beginning of a long text. STUCK sagas come last, so `moves` is false only for a queue that STUCK sagas alone need. */
static relmq_code read_needs(relmq__db *db, const char *limit, relmq__buf *all, relmq__error *err)
{
	MYSQL_RES *res = NULL;
	relmq_code code = relmq__db_askf(db, &res, err,
	    "SELECT name, state, step, MIN(id), MIN(queues) FROM"
	    " (SELECT name, state, step, id, IF(JSON_VALID(plan), CAST(JSON_REMOVE(plan, '$.headers', '$.properties')"
	    " AS CHAR), '') AS queues FROM message_saga WHERE state <= " RELMQ__SQL_SAGA_STUCK "%s) AS open_sagas"
	    " GROUP BY state, name, step, SHA2(queues, 224) ORDER BY state",
	    limit);

	for (MYSQL_ROW row; code == RELMQ_OK && (row = mysql_fetch_row(res)) != NULL;)
		add_group(all, row);
	mysql_free_result(res);

	if (code == RELMQ_EDB && err->native == ER_NO_SUCH_TABLE)
		return RELMQ_OK;
	return all->failed ? relmq__fail_nomem(err) : code;
}

relmq_code relmq__sagas_need(
    relmq__db *db, const char *queue, char example[RELMQ__SAGA_EXAMPLE_SIZE], relmq__error *err)
{
	relmq__buf all = { 0 };
	relmq_code code = read_needs(db, "", &all, err);

	example[0] = '\0';
	for (const need *n = NULL; example[0] == '\0' && (n = next_need(&all, n)) != NULL;)
		if (same(n->queue, queue))
			(void) snprintf(example, RELMQ__SAGA_EXAMPLE_SIZE, "%s %.40s", n->kind, n->example);

	relmq__buf_free(&all);
	return code;
}

/* --- a configuration -------------------------------------------------------------------------- */

static const relmq__saga_settings *kind_of(const relmq__settings *s, const need *n)
{
	for (size_t i = 0; i < s->saga_count; i++)
		if (same(s->sagas[i].name, n->kind))
			return &s->sagas[i];
	return NULL;
}

/* The queue whose commands n->queue undoes according to `s`; NULL: `s` names none. */
static const char *configured_undoes(const relmq__settings *s, const need *n)
{
	const relmq__saga_settings *kind = kind_of(s, n);
	const relmq__consumer_queue *consumed = relmq__settings_consumed(s, n->queue);
	const char *undoes = consumed != NULL ? consumed->undoes : NULL;
	for (size_t i = 0; consumed == NULL && kind != NULL && i < kind->step_count; i++)
		if (same(kind->steps[i].undo, n->queue) && (undoes == NULL || !same(undoes, n->undoes)))
			undoes = kind->steps[i].command;
	return undoes;
}

/* Sets *deserted if n->queue was once consumed with this database, and has no live consumer now. Processes that also
 * consume the saga's own queue do not count: the configuration that is being checked replaces them. */
static relmq_code is_deserted(relmq__db *db, const need *n, int64_t *deserted, relmq__error *err)
{
	return relmq__db_number(db, 0, deserted, err,
	    "SELECT 1 FROM relmq_layout WHERE queue = %s:bytes AND inbox IS NOT NULL AND NOT EXISTS"
	    " (SELECT 1 FROM relmq_consumer WHERE queue = %s:bytes AND " RELMQ__REPORT_LIVE
	    " AND id NOT IN (SELECT id FROM relmq_consumer WHERE queue = %s:bytes))",
	    n->queue, n->queue, n->coordinator);
}

/* Fails if `s` does not serve the queue of `n` as the open sagas need. *certain stays false if the sagas may end all
 * the same (the queue may have another consumer), or if other open sagas need the undo queue as `s` has it. */
static relmq_code judge(
    relmq__db *db, const relmq__settings *s, const relmq__buf *all, const need *n, int64_t *certain, relmq__error *why)
{
	const char *undoes = n->undoes[0] != '\0' ? configured_undoes(s, n) : NULL;
	if (undoes != NULL && !same(undoes, n->undoes)) {
		*certain = true;
		for (const need *other = NULL; (other = next_need(all, other)) != NULL;)
			*certain = *certain && !(same(other->queue, n->queue) && same(other->undoes, undoes));
		return relmq__fail(why, RELMQ_ECONFIG, RELMQ_F_FATAL,
		    "open sagas such as %s %s need %s to undo %s: keep both until they have ended, and give a"
		    " renamed step a new undo queue",
		    n->kind, n->example, n->queue, n->undoes);
	}

	const relmq__saga_settings *kind = kind_of(s, n);
	if (kind == NULL || relmq__settings_saga_names(kind, n->queue) || relmq__settings_consumed(s, n->queue) != NULL)
		return RELMQ_OK;

	if (is_deserted(db, n, certain, why) != RELMQ_OK)
		return why->code;
	return relmq__fail(why, RELMQ_EINVAL, RELMQ_F_FATAL,
	    "open sagas such as %s %s still need queue %s: keep it in consumer.queues, or its own consumer running,"
	    " until they have ended",
	    n->kind, n->example, n->queue);
}

relmq_code relmq__sagas_fit(relmq__db *db, const relmq__settings *s, bool at_start, relmq__error *err)
{
	relmq__buf all = { 0 };
	bool takes_part = s->saga_count > 0;
	for (size_t i = 0; i < s->consumer.queue_count; i++)
		takes_part = takes_part || s->consumer.queues[i].undoes[0] != '\0';

	relmq_code code = takes_part ? read_needs(db, at_start ? " LIMIT 50000" : "", &all, err) : RELMQ_OK;
	for (const need *n = NULL; code == RELMQ_OK && (n = next_need(&all, n)) != NULL;) {
		int64_t certain = false;
		code = judge(db, s, &all, n, &certain, err);
		if ((code == RELMQ_ECONFIG || code == RELMQ_EINVAL) && (!certain || (at_start && !n->moves))) {
			LOG_WARN("saga", "%s", err->text);
			code = RELMQ_OK;
		}
	}

	relmq__buf_free(&all);
	bool unreadable =
	    code == RELMQ_EDB && (relmq__reports_remedy(err) != NULL || err->native == ER_BAD_FIELD_ERROR);
	return unreadable ? RELMQ_OK : code;
}
