/* admin/trace/timeline/search.c - asks each table for the ids that a question stands for, messages in trouble first. */
#include "admin/trace/timeline/search.h"

#include <stdlib.h>
#include <string.h>

#include "base/error.h"
#include "base/minmax.h"
#include "db/literal.h"
#include "schema/migrate.h"

enum { LIMIT = RELMQ__TRACE_MESSAGES_MAX + 1 };

MYSQL_RES *relmq__trace_ask(relmq__trace_search *s, const char *sql)
{
	MYSQL_RES *res = NULL;
	if (s->code == RELMQ_OK && s->trace->failed)
		s->code = relmq__fail_nomem(s->err);
	if (s->code == RELMQ_OK)
		s->code = relmq__db_askf(s->db, &res, s->err, "%s", sql);
	return res;
}

const char *relmq__trace_literal(relmq__trace *t, const char *bytes, size_t len)
{
	relmq__buf sql = { 0 };
	relmq__sql_bytes(&sql, bytes, len);
	return relmq__trace_take(t, &sql);
}

static const char *next_in_inbox(relmq__trace *t, const char *after)
{
	return relmq__trace_format(t,
	    "(SELECT consumer FROM message_inbox FORCE INDEX (PRIMARY) WHERE consumer > %s"
	    " ORDER BY consumer LIMIT 1) UNION ALL"
	    " (SELECT consumer FROM message_deferred FORCE INDEX (msg_id) WHERE consumer > %s"
	    " ORDER BY consumer LIMIT 1) ORDER BY consumer LIMIT 1",
	    after, after);
}

static const char *next_in_steps(relmq__trace *t, const char *after)
{
	return relmq__trace_format(t,
	    "SELECT consumer FROM message_step FORCE INDEX (PRIMARY) WHERE consumer > %s ORDER BY consumer LIMIT 1",
	    after);
}

/* The name that the statement selects. Its `literal` is NULL if there is none. */
static relmq__trace_name read_name(relmq__trace_search *s, const char *sql)
{
	relmq__trace_name name = { 0 };
	MYSQL_RES *res = relmq__trace_ask(s, sql);

	MYSQL_ROW row = res != NULL ? mysql_fetch_row(res) : NULL;
	if (row != NULL) {
		size_t len = mysql_fetch_lengths(res)[0];
		name.shown = relmq__trace_printable(s->trace, row[0], len);
		name.literal = relmq__trace_literal(s->trace, row[0], len);
	}

	mysql_free_result(res);
	return name;
}

/* `next` gives the statement for the first name after an SQL literal. One query for each name, because SELECT DISTINCT
 * might read the whole index. False: there are more names than fit. */
static bool list_names(
    relmq__trace_search *s, const char *(*next)(relmq__trace *t, const char *after), relmq__trace_names *names)
{
	names->list = "''";
	relmq__trace_name name = read_name(s, next(s->trace, "''"));

	while (name.literal != NULL && names->count < RELMQ__TRACE_CONSUMERS_MAX) {
		names->all[names->count++] = name;
		names->list = relmq__trace_format(s->trace, "%s,%s", names->list, name.literal);
		name = read_name(s, next(s->trace, name.literal));
	}
	return name.literal == NULL;
}

/* Lists all consumers' names, which every search needs: the indexes of message_inbox, message_deferred and message_step
 * begin with that name. A program that calls relmq_step_on() may have steps and no ids. */
static void find_consumers(relmq__trace_search *s)
{
	bool has_all = list_names(s, next_in_inbox, &s->consumers);
	if (s->has_steps)
		has_all = list_names(s, next_in_steps, &s->step_consumers) && has_all;

	if (!has_all && relmq__trace_add_gap(s->trace, "further consumers"))
		relmq__trace_add_note(
		    s->trace, "only the first %d consumer names were searched", RELMQ__TRACE_CONSUMERS_MAX);
}

/* --- the list of ids ------------------------------------------------------------------------- */

static int compare_ids(const void *a, const void *b)
{
	const relmq__trace_id *x = a, *y = b;
	int order = memcmp(x->bytes, y->bytes, relmq__min(x->len, y->len));
	return order != 0 ? order : (int) x->len - (int) y->len;
}

void relmq__trace_add_id(relmq__trace_search *s, const char *bytes, size_t len)
{
	relmq__trace_id id = { .len = len };
	if (len == 0 || len > RELMQ__TRACE_ID_MAX)
		return;

	memcpy(id.bytes, bytes, len);
	for (size_t i = 0; i < s->id_count; i++)
		if (compare_ids(&s->ids[i], &id) == 0)
			return;

	if (s->id_count < RELMQ__TRACE_MESSAGES_MAX)
		s->ids[s->id_count++] = id;
	else
		s->trace->more = true;
}

/* `sql` selects ids. Returns how many. */
static size_t add_selected(relmq__trace_search *s, const char *sql)
{
	MYSQL_RES *res = relmq__trace_ask(s, sql);
	size_t count = 0;

	for (MYSQL_ROW row; res != NULL && (row = mysql_fetch_row(res)) != NULL; count++)
		relmq__trace_add_id(s, row[0], mysql_fetch_lengths(res)[0]);
	mysql_free_result(res);
	return count;
}

static void add_ids(relmq__trace_search *s, const char *table, const char *index, const char *where)
{
	const char *sql = relmq__trace_format(
	    s->trace, "SELECT msg_id FROM %s FORCE INDEX (%s) WHERE %s LIMIT %d", table, index, where, LIMIT);
	if (add_selected(s, sql) == LIMIT)
		s->trace->more = true;
}

/* Takes one more than a trace shows, so that relmq__trace_add_sagas() knows when there are others. */
static void add_saga_ids(relmq__trace_search *s, const char *index, const char *where)
{
	if (s->has_sagas)
		(void) add_selected(s,
		    relmq__trace_format(s->trace, "SELECT id FROM message_saga FORCE INDEX (%s) WHERE %s LIMIT %d",
		        index, where, RELMQ__TRACE_SAGAS_MAX + 1));
}

/* Each id is in hex digits, and ends with a dot: see relmq__trace_check(). */
static void add_given_ids(relmq__trace_search *s, const char *text)
{
	for (size_t len; *text != '\0'; text += len + 1) {
		char id[RELMQ__TRACE_ID_MAX];
		len = strcspn(text, ".");
		for (size_t i = 0; i < len; i += 2)
			id[i / 2] = (char) strtol((char[]){ text[i], text[i + 1], '\0' }, NULL, 16);
		relmq__trace_add_id(s, id, len / 2);
	}
}

/* --- by the beginning of the id -------------------------------------------------------------- */

typedef struct prefixes {
	struct prefix {
		const char *stem;
		size_t len;
		char separator; /* follows the stem */
	} all[RELMQ__TRACE_MESSAGES_MAX + 2];
	size_t count;
	size_t searched; /* the first ones */
} prefixes;

static bool has_prefix(const prefixes *list, const char *id, size_t len)
{
	for (const struct prefix *p = list->all; p < list->all + list->count; p++)
		if (len > p->len && id[p->len] == p->separator && memcmp(id, p->stem, p->len) == 0)
			return true;
	return false;
}

/* The SQL condition that `column` begins with one of the prefixes that are not searched yet. */
static const char *in_ranges(relmq__trace *t, const prefixes *list, const char *column)
{
	relmq__buf sql = {};

	for (size_t i = list->searched; i < list->count; i++) {
		const struct prefix *p = &list->all[i];
		char bound[RELMQ__TRACE_ID_MAX + 1];
		memcpy(bound, p->stem, p->len);

		bound[p->len] = p->separator;
		const char *from = relmq__trace_literal(t, bound, p->len + 1);
		bound[p->len]++;
		relmq__buf_addf(&sql, "%s%s >= %s AND %s < %s", i == list->searched ? "(" : " OR ", column, from,
		    column, relmq__trace_literal(t, bound, p->len + 1));
	}

	relmq__buf_adds(&sql, ")");
	return relmq__trace_take(t, &sql);
}

/* Failed and parked messages come first, because the list may be cut. */
static void find_by_prefixes(relmq__trace_search *s, prefixes *list)
{
	relmq__trace *t = s->trace;
	if (list->searched == list->count)
		return;

	const char *range = in_ranges(t, list, "msg_id");
	const char *ranges = relmq__trace_format(t, "consumer IN (%s) AND %s", s->consumers.list, range);

	for (const relmq__trace_letter *l = s->letters.all; l < s->letters.all + s->letters.count; l++)
		if (has_prefix(list, l->id.bytes, l->id.len))
			relmq__trace_add_id(s, l->id.bytes, l->id.len);

	if (s->finder.has_failures)
		add_ids(s, "message_failure", "msg_id", range);
	add_ids(s, "message_parked", "msg_id", range);
	add_ids(s, "message_deferred", "msg_id", ranges);
	add_ids(s, "message_outbox", s->msg_id_index, range);
	add_ids(s, "message_inbox", "PRIMARY", ranges);
	if (s->finder.has_actions)
		add_ids(s, "message_action", "msg_id", range);
	add_saga_ids(s, "PRIMARY", in_ranges(t, list, "id"));

	list->searched = list->count;
}

/* "ID/2" also stands for "ID/2.TAG": see outbox/parent.h. */
static bool ends_in_number(const char *id)
{
	const char *slash = strrchr(id, '/');
	return slash != NULL && strspn(slash + 1, "0123456789") == strlen(slash + 1);
}

static void find_by_id(relmq__trace_search *s, prefixes *list, const char *id)
{
	const size_t len = strlen(id);
	const bool is_prefix = id[len - 1] == '/';

	if (!is_prefix)
		relmq__trace_add_id(s, id, len);
	list->all[list->count++] = (struct prefix){ id, is_prefix ? len - 1 : len, '/' };
	if (!is_prefix && ends_in_number(id))
		list->all[list->count++] = (struct prefix){ id, len, '.' };
	find_by_prefixes(s, list);
}

/* What a handler or a saga sends has the id of its cause as a prefix, and often no key. */
static void find_consequences(relmq__trace_search *s, prefixes *list)
{
	for (const relmq__trace_id *id = s->ids; id < s->ids + s->id_count; id++) {
		const bool is_searched = s->question->as_id && id->len == strlen(s->question->value) &&
		    memcmp(id->bytes, s->question->value, id->len) == 0;
		if (!is_searched && !has_prefix(list, id->bytes, id->len))
			list->all[list->count++] = (struct prefix){ id->bytes, id->len, '/' };
	}
	find_by_prefixes(s, list);
}

/* --- by key ---------------------------------------------------------------------------------- */

/* The outbox has no index on the key. The server reads the key's shard in the index `ready`, which has the key's hash,
 * and then only the rows with that hash. */
static void find_rows_of_key(relmq__trace_search *s, const char *key, int status, const char *order)
{
	relmq__trace *t = s->trace;
	const char *rows = relmq__trace_format(t,
	    "(SELECT id FROM message_outbox FORCE INDEX (ready) WHERE status = %d AND shard = CRC32(%s) MOD %d"
	    " AND key_hash = CRC32(%s) ORDER BY id %s LIMIT %d) k STRAIGHT_JOIN message_outbox o",
	    status, key, RELMQ__SHARDS, key, order, LIMIT);
	add_ids(s, rows, "PRIMARY", relmq__trace_format(t, "o.id = k.id AND business_key = %s", key));
}

static void find_in_letters(relmq__trace_search *s)
{
	relmq__trace *t = s->trace;

	for (const relmq__trace_letter *l = s->letters.all; l < s->letters.all + s->letters.count; l++) {
		if (l->has_value && l->id.len > 0)
			relmq__trace_add_id(s, l->id.bytes, l->id.len);
		else if (l->has_value)
			relmq__trace_message_without_id(s, l->queue,
			    relmq__trace_format(t, "%s.parked", relmq__trace_printable(t, l->queue, strlen(l->queue))),
			    relmq__trace_printable(t, l->reason, strlen(l->reason)));
	}
}

static void find_unfinished_by_key(relmq__trace_search *s, const char *value)
{
	relmq__trace *t = s->trace;
	const char *key = relmq__trace_literal(t, value, strlen(value));

	find_in_letters(s);
	find_rows_of_key(s, key, RELMQ__FAILED, "ASC");
	add_ids(s, "message_deferred", "PRIMARY",
	    relmq__trace_format(t, "consumer IN (%s) AND business_key = %s", s->consumers.list, key));
	if (s->finder.has_failures)
		add_ids(s, "message_failure", "business_key",
		    relmq__trace_format(t, "business_key = %s ORDER BY failed_at DESC", key));
	add_ids(s, "message_parked", "business_key", relmq__trace_format(t, "business_key = %s ORDER BY id DESC", key));

	find_rows_of_key(s, key, RELMQ__ABANDONED, "DESC");
	relmq__trace_find_in_contents(s);
	find_rows_of_key(s, key, RELMQ__PENDING, "ASC");
	find_rows_of_key(s, key, RELMQ__SCHEDULED, "ASC");
	add_saga_ids(
	    s, "business_key", relmq__trace_format(t, "business_key = %s ORDER BY business_key DESC, id DESC", key));
}

static void find_finished_by_key(relmq__trace_search *s, const char *value)
{
	relmq__trace_id entity = { .len = strlen(value) };
	memcpy(entity.bytes, value, entity.len);

	find_rows_of_key(s, relmq__trace_literal(s->trace, value, entity.len), RELMQ__SENT, "DESC");
	relmq__trace_steps_of_entity(s, &entity);
	if (s->has_once_per) {
		relmq__trace_find_part_in_history(s, value);
		relmq__trace_find_in_history(s, value);
	}
}

/* --- sagas ----------------------------------------------------------------------------------- */

/* A saga's messages are named ID/SAGA/..., and ID may itself contain slashes, so each slash is tried. */
static void add_possible_sagas(relmq__buf *where, relmq__trace *t, const char *id, size_t len)
{
	const char *end = id + len;

	for (const char *slash = memchr(id, '/', len), *next; slash != NULL; slash = next) {
		next = memchr(slash + 1, '/', (size_t) (end - slash - 1));
		relmq__buf_addf(where, "%s(id = %s AND name = %s)", where->len > 0 ? " OR " : "",
		    relmq__trace_literal(t, id, (size_t) (slash - id)),
		    relmq__trace_literal(t, slash + 1, (size_t) ((next != NULL ? next : end) - slash - 1)));
	}
}

/* Adds the messages that have started the sagas to which the found ones belong. */
static void find_starts(relmq__trace_search *s)
{
	relmq__buf where = {};

	if (s->question->as_id)
		add_possible_sagas(&where, s->trace, s->question->value, strlen(s->question->value));
	for (const relmq__trace_id *id = s->ids; id < s->ids + s->id_count; id++)
		add_possible_sagas(&where, s->trace, id->bytes, id->len);

	const char *condition = relmq__trace_take(s->trace, &where);
	if (condition[0] != '\0')
		add_saga_ids(s, "PRIMARY", condition);
}

/* Open sagas come first, because the list may be cut. */
void relmq__trace_add_sagas(relmq__trace_search *s)
{
	relmq__trace *t = s->trace;
	relmq__sagas found = {};
	relmq__buf ids = {};
	if (!s->has_sagas || s->id_count == 0)
		return;

	for (size_t i = 0; i < s->id_count; i++)
		relmq__buf_addf(
		    &ids, "%s%s", i > 0 ? "," : "", relmq__trace_literal(t, s->ids[i].bytes, s->ids[i].len));
	const relmq__sagas_query query = { "PRIMARY", relmq__trace_format(t, "id IN (%s)", relmq__trace_take(t, &ids)),
		relmq__trace_format(t, "state >= %d, id DESC, name", RELMQ__SAGA_DONE), NULL,
		RELMQ__TRACE_SAGAS_MAX + 1, true };

	if (s->code == RELMQ_OK && !t->failed)
		s->code = relmq__sagas_read(s->db, &query, &found, s->err);
	for (size_t i = 0; i < found.count && i < RELMQ__TRACE_SAGAS_MAX; i++)
		relmq__trace_saga(t, &found.items[i]);

	if (found.count > RELMQ__TRACE_SAGAS_MAX && relmq__trace_add_gap(t, "further sagas"))
		relmq__trace_add_note(t, "only %d sagas are shown: trace one id", RELMQ__TRACE_SAGAS_MAX);
	relmq__sagas_free(&found);
}

/* --- the search ------------------------------------------------------------------------------ */

void relmq__trace_find(relmq__trace_search *s)
{
	const relmq__trace_question *q = s->question;
	prefixes list = {};

	find_consumers(s);
	if (q->as_id)
		find_by_id(s, &list, q->value);
	if (q->as_key)
		find_unfinished_by_key(s, q->value);
	if (q->ids != NULL)
		add_given_ids(s, q->ids);
	if (q->as_key)
		find_finished_by_key(s, q->value);

	find_starts(s);
	find_consequences(s, &list);
	qsort(s->ids, s->id_count, sizeof(s->ids[0]), compare_ids);
}
