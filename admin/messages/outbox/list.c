/* admin/messages/outbox/list.c - `relmq outbox list`: a table for people, or one JSON object a line. */
#include <inttypes.h>
#include <stdlib.h>

#include "admin/messages/outbox/outbox.h"
#include "outbox/status.h"
#include "program/program.h"
#include "program/table.h"
#include "json/write.h"

enum { DEFAULT_LIMIT = 100 };

#define NEXT_ATTEMPT "IF(o.status = " RELMQ__SQL_SENT ", NULL, o.next_retry_at)" /* the audit dates SENT rows there */

static const char columns[] =
    "o.id, o.msg_id, o.status, o.retry_count, TIMESTAMPDIFF(SECOND, NOW(6), " NEXT_ATTEMPT "),"
    " TIMESTAMPDIFF(SECOND, o.created_at, NOW(6)), o.business_key, o.exchange, o.routing_key,"
    " o.last_error, DATE_FORMAT(" NEXT_ATTEMPT ", '%Y-%m-%dT%H:%i:%s.%fZ'),"
    " DATE_FORMAT(o.created_at, '%Y-%m-%dT%H:%i:%s.%fZ')";
enum { ID, MSG_ID, STATUS, ATTEMPTS, WAIT, AGE, KEY, EXCHANGE, RKEY, ERROR, NEXT_AT, CREATED_AT };

typedef struct listing {
	const relmq__outbox_request *request;
	int64_t limit, count;
	bool more, nomem;
	relmq__table table;
} listing;

static const relmq__table_column layout[] = {
	{ "ID", 8, .whole = true },
	{ "MSG_ID", .width = 36 },
	{ "STATE", .width = 9 },
	{ "ATTEMPTS", .width = 8 },
	{ "NEXT", .width = 5 },
	{ "AGE", .width = 5 },
	{ "KEY", .width = 16 },
	{ "EXCHANGE", .width = 12 },
	{ "ROUTING KEY", .width = 20 },
	{ "LAST ERROR", .width = 100 },
	{ 0 },
};

static void print_row(relmq__table *t, MYSQL_ROW row, const unsigned long *lengths)
{
	int64_t wait_s = row[WAIT] != NULL ? strtoll(row[WAIT], NULL, 10) : 0;
	int64_t age_s = row[AGE] != NULL ? strtoll(row[AGE], NULL, 10) : -1;

	relmq__table_text(t, row[ID]);
	relmq__table_bytes(t, row[MSG_ID], lengths[MSG_ID]);
	relmq__table_text(t, relmq__outbox_state_of(row[STATUS]));
	relmq__table_text(t, row[ATTEMPTS]);
	if (wait_s > 0)
		relmq__table_age(t, wait_s);
	else
		relmq__table_text(t, row[WAIT] != NULL ? "due" : "-");
	relmq__table_age(t, row[AGE] != NULL && age_s < 0 ? 0 : age_s); /* created_at may be in the future */
	for (int i = KEY; i <= ERROR; i++)
		relmq__table_bytes(t, row[i] != NULL ? row[i] : "", lengths[i]);
}

static bool print_json(MYSQL_ROW row, const unsigned long *lengths)
{
	relmq__buf b = { 0 };

	relmq__json_object(&b, NULL);
	relmq__json_raw(&b, "id", row[ID]);
	relmq__json_idn(&b, "msg_id", row[MSG_ID], lengths[MSG_ID]);
	relmq__json_string(&b, "state", relmq__outbox_state_of(row[STATUS]));
	relmq__json_raw(&b, "attempts", row[ATTEMPTS]);
	relmq__json_string(&b, "next_attempt_at", row[NEXT_AT]);
	relmq__json_string(&b, "created_at", row[CREATED_AT]);
	relmq__json_raw(&b, "age_s", row[AGE]);
	relmq__json_idn(&b, "key", row[KEY], lengths[KEY]);
	relmq__json_idn(&b, "exchange", row[EXCHANGE], lengths[EXCHANGE]);
	relmq__json_idn(&b, "routing_key", row[RKEY], lengths[RKEY]);
	relmq__json_idn(&b, "last_error", row[ERROR], lengths[ERROR]);
	relmq__json_end_object(&b);

	return relmq__json_put(&b, stdout);
}

static bool list_one(void *arg, MYSQL_ROW row, const unsigned long *lengths)
{
	listing *l = arg;
	l->more = l->count == l->limit;
	if (l->more)
		return false;

	l->count++;
	if (l->request->json)
		l->nomem = !print_json(row, lengths);
	else
		print_row(&l->table, row, lengths);
	return !l->nomem;
}

int relmq__outbox_list(relmq__db *db, const relmq__outbox_request *r)
{
	relmq__error err = {};
	listing l = {
		.request = r, .limit = r->limit != 0 ? r->limit : DEFAULT_LIMIT, .table = { stdout, .columns = layout }
	};
	relmq__outbox_filter filter = r->filter;

	if (filter.states == 0)
		filter.states = 1U << RELMQ__FAILED | 1U << RELMQ__ABANDONED;

	relmq_code code = relmq__outbox_each(db, &filter, columns, list_one, &l, &err);
	if (code != RELMQ_OK)
		return relmq__program_fail("outbox list: %s", err.text);
	if (l.nomem)
		return relmq__program_fail("outbox list: out of memory");

	if (!r->json)
		(void) printf(
		    "%" PRId64 " row(s)%s\n", l.count, l.more ? ", and there are more: --limit N shows more" : "");
	(void) fflush(stdout);

	if (r->json && l.more && r->limit == 0)
		(void) relmq__program_fail("warning: more than %d rows match: --limit N shows more", DEFAULT_LIMIT);
	return RELMQ__EXIT_OK;
}
