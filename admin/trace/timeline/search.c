/* admin/trace/timeline/search.c - asks each table for the ids with a prefix or a key, messages in trouble first. */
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

	if (!has_all)
		relmq__trace_add_note(s->trace,
		    relmq__trace_format(
		        s->trace, "only the first %d consumer names were searched", RELMQ__TRACE_CONSUMERS_MAX));
}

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

static void add_ids(relmq__trace_search *s, const char *table, const char *index, const char *where)
{
	MYSQL_RES *res = relmq__trace_ask(s,
	    relmq__trace_format(
	        s->trace, "SELECT msg_id FROM %s FORCE INDEX (%s) WHERE %s LIMIT %d", table, index, where, LIMIT));
	if (res == NULL)
		return;

	for (MYSQL_ROW row; (row = mysql_fetch_row(res)) != NULL;)
		relmq__trace_add_id(s, row[0], mysql_fetch_lengths(res)[0]);
	s->trace->more = s->trace->more || mysql_num_rows(res) == LIMIT;
	mysql_free_result(res);
}

/* Adds the ids that begin with `stem` and `separator`. Failed and parked messages come first, because the list may be
 * cut. */
static void find_by_prefix(relmq__trace_search *s, const char *stem, size_t len, char separator)
{
	relmq__trace *t = s->trace;
	char prefix[RELMQ__TRACE_ID_MAX + 1];

	memcpy(prefix, stem, len);
	prefix[len] = separator;
	const char *from = relmq__trace_literal(t, prefix, len + 1);
	prefix[len]++;
	const char *range =
	    relmq__trace_format(t, "msg_id >= %s AND msg_id < %s", from, relmq__trace_literal(t, prefix, len + 1));
	const char *ranges = relmq__trace_format(t, "consumer IN (%s) AND %s", s->consumers.list, range);

	if (s->finder.has_failures)
		add_ids(s, "message_failure", "msg_id", range);
	add_ids(s, "message_parked", "msg_id", range);
	add_ids(s, "message_deferred", "msg_id", ranges);
	add_ids(s, "message_outbox", s->msg_id_index, range);
	add_ids(s, "message_inbox", "PRIMARY", ranges);
	if (s->finder.has_actions)
		add_ids(s, "message_action", "msg_id", range);
}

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

static void find_by_key(relmq__trace_search *s, const char *what)
{
	relmq__trace *t = s->trace;
	const char *key = relmq__trace_literal(t, what, strlen(what));

	find_rows_of_key(s, key, RELMQ__FAILED, "ASC");
	add_ids(s, "message_deferred", "PRIMARY",
	    relmq__trace_format(t, "consumer IN (%s) AND business_key = %s", s->consumers.list, key));
	if (s->finder.has_failures)
		add_ids(s, "message_failure", "business_key",
		    relmq__trace_format(t, "business_key = %s ORDER BY failed_at DESC", key));
	add_ids(s, "message_parked", "business_key", relmq__trace_format(t, "business_key = %s ORDER BY id DESC", key));

	find_rows_of_key(s, key, RELMQ__ABANDONED, "DESC");
	find_rows_of_key(s, key, RELMQ__PENDING, "ASC");
	find_rows_of_key(s, key, RELMQ__SCHEDULED, "ASC");
	find_rows_of_key(s, key, RELMQ__SENT, "DESC");

	relmq__trace_steps_of_key(s, what);
	if (s->has_once_per)
		relmq__trace_find_in_history(s, what);
}

/* "ID/2" also stands for "ID/2.TAG": see outbox/parent.h. */
static bool ends_in_number(const char *id)
{
	const char *slash = strrchr(id, '/');
	return slash != NULL && strspn(slash + 1, "0123456789") == strlen(slash + 1);
}

void relmq__trace_find(relmq__trace_search *s, const char *what, bool by_key)
{
	size_t len = strlen(what);

	find_consumers(s);
	if (by_key) {
		find_by_key(s, what);
	} else if (what[len - 1] == '/') {
		find_by_prefix(s, what, len - 1, '/');
	} else {
		relmq__trace_add_id(s, what, len);
		find_by_prefix(s, what, len, '/');
		if (ends_in_number(what))
			find_by_prefix(s, what, len, '.');
	}

	qsort(s->ids, s->id_count, sizeof(s->ids[0]), compare_ids);
}

/* The SQL condition for the sagas that `what` may mean. A saga's messages are named ID/SAGA/..., and ID may itself
 * contain slashes, so each slash is tried. */
static const char *saga_ids(relmq__trace *t, const char *what)
{
	size_t len = strlen(what);
	const char *whole = relmq__trace_literal(t, what, len);
	const char *beyond = relmq__trace_format(t, "%.*s%c", (int) len - 1, what, '/' + 1);
	relmq__buf where = { 0 };

	if (what[len - 1] == '/')
		relmq__buf_addf(
		    &where, "(id >= %s AND id < %s)", whole, relmq__trace_literal(t, beyond, strlen(beyond)));
	else
		relmq__buf_addf(&where, "id = %s", whole);

	for (const char *slash = strchr(what, '/'); slash != NULL; slash = strchr(slash + 1, '/'))
		relmq__buf_addf(&where, " OR (id = %s AND name = %s)",
		    relmq__trace_literal(t, what, (size_t) (slash - what)),
		    relmq__trace_literal(t, slash + 1, strcspn(slash + 1, "/")));
	return relmq__trace_take(t, &where);
}

void relmq__trace_find_sagas(relmq__trace_search *s, const char *what, bool by_key, relmq__sagas *out)
{
	relmq__trace *t = s->trace;
	relmq__sagas_query query = { "PRIMARY", saga_ids(t, what), "id, name", NULL, RELMQ__TRACE_SAGAS_MAX + 1, true };
	bool readable = false;

	if (by_key) {
		query.index = "business_key";
		query.where = relmq__trace_format(t, "business_key = %s", relmq__trace_literal(t, what, strlen(what)));
		query.order = "business_key DESC, id DESC, name DESC";
	}

	if (s->code == RELMQ_OK)
		s->code = relmq__schema_has(s->db, "message_saga", "state", &readable, s->err);
	if (readable && !t->failed)
		s->code = relmq__sagas_read(s->db, &query, out, s->err);
	else if (s->settings->saga_count > 0)
		relmq__trace_add_note(t, RELMQ__SAGAS_UNREADABLE);
}
