/* publisher/scan/payload.c - selects the columns of chosen rows, and makes each into a message.
 *
 * Small payloads come many in a statement; a large one is left out there (its length
 * comes instead) and read by itself, so that one page never holds more than the room. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/error.h"
#include "base/failpoint.h"
#include "base/minmax.h"
#include "db/list.h"
#include "db/times.h"
#include "publisher/scan/state.h"
#include "publisher/store/settle.h"
#include "records/message/envelope.h"

enum {
	PAGE_ROWS = 2000,            /* the followers of a default window in one round trip; the rows are streamed */
	LIST_ROWS = 500,             /* in a page that is not read as a range */
	NEW_IDS = 256,               /* ids searched for the newest rows; a cluster gives ids in steps */
	SPARE_PART = 4,              /* a range may span 1/4 more ids than were chosen */
	RANGE_ROWS = 100,            /* a shorter range is not worth a statement of its own */
	SMALL_BYTES = 16384,         /* a larger payload is read by a statement of its own */
	HEADERS_MAX_BYTES = 1 << 20, /* longer JSON is cut here, and the row is refused */
};

typedef struct page {
	relmq__candidate *c;
	size_t n;
	size_t used;
	const relmq__payload_limits *limits;
	bool large;      /* a large payload was handed out */
	bool full;       /* a row found no room, and is left for the next scan */
	bool by_id;      /* see relmq__scan */
	bool left_large; /* a large payload of this page is still to be read */
	size_t cut; /* with `by_id`: the page ends before this row, which would overtake a large one; 0: no such row */
	relmq__keep_fn keeps;
	relmq__accept_fn fn;
	void *arg;
	bool nomem;
} page;

enum {
	COL_ID,
	COL_RETRY,
	COL_CREATED,
	COL_MSG_HASH,
	COL_LENGTH,
	COL_DUE,
	COL_UPDATED,
	COL_STATUS,
	COL_IS_EARLY,
	COL_MESSAGE, /* the first of relmq__message_columns */
	COL_EXCHANGE = COL_MESSAGE + RELMQ__MESSAGE_COLUMN_exchange,
	COL_RKEY = COL_MESSAGE + RELMQ__MESSAGE_COLUMN_routing_key,
	COL_PAYLOAD = COL_MESSAGE + RELMQ__MESSAGE_COLUMN_payload
};

static void add_column(relmq__buf *sql, const relmq__outbox_column *c, size_t largest)
{
	if (c->kind == RELMQ__COLUMN_PAYLOAD)
		relmq__buf_addf(sql, ", CASE WHEN OCTET_LENGTH(o.%s) <= %zu THEN o.%s END", c->name, largest, c->name);
	else if (c->kind == RELMQ__COLUMN_JSON)
		relmq__buf_addf(sql, ", LEFT(o.%s, %d)", c->name, HEADERS_MAX_BYTES);
	else
		relmq__buf_addf(sql, ", o.%s", c->name);
}

/* A range of the table costs the server half as much for each row as a lookup by id. So a range is cheaper, even if a
 * few of its rows were not chosen. */
static bool is_dense(const relmq__candidate *c, size_t n)
{
	return c[n - 1].id - c[0].id < n + n / SPARE_PART;
}

/* How many of the rows the next statement reads. If a few scattered rows precede a dense run, they are read by
 * themselves, so that the run can be read as a range. */
static size_t page_length(const relmq__candidate *c, size_t n)
{
	while (n > LIST_ROWS && !is_dense(c, n))
		n--;
	for (size_t i = 0; i + RANGE_ROWS <= n; i++)
		if (is_dense(c + i, n - i))
			return i > 0 ? i : n;
	return n;
}

static void build_columns(relmq__buf *sql, size_t largest)
{
	relmq__buf_reset(sql);
	relmq__buf_addf(sql,
	    "SELECT o.id, o.retry_count, %s, CRC32(o.msg_id), OCTET_LENGTH(o.payload),"
	    " CASE WHEN o.status = " RELMQ__SQL_SCHEDULED " OR %s THEN %s END,"
	    " CASE WHEN o.status = " RELMQ__SQL_SCHEDULED " THEN " RELMQ__UPDATED_US " END, o.status, " RELMQ__IS_EARLY,
	    RELMQ__TIMESTAMP_US("o.created_at"), RELMQ__IS_TAKEN, RELMQ__TIMESTAMP_US("o.next_retry_at"));
	for (size_t i = 0; i < RELMQ__MESSAGE_COLUMN_COUNT; i++)
		add_column(sql, &relmq__message_columns[i], largest);
}

/* Reads only PENDING rows: SCHEDULED rows may have the next ids, and each poll would fetch their payloads again. */
void relmq__scan_build_new_rows(relmq__scan *s)
{
	build_columns(&s->sql, relmq__min(s->max_bytes, SMALL_BYTES));
	relmq__buf_addf(&s->sql,
	    " FROM message_outbox o FORCE INDEX (PRIMARY) WHERE o.id > %llu AND o.id <= %llu"
	    " AND o.status = " RELMQ__SQL_PENDING " ORDER BY o.id LIMIT %d",
	    (unsigned long long) s->newest_id, (unsigned long long) s->newest_id + NEW_IDS, RELMQ__NEW_ROWS);
}

static void build(relmq__buf *sql, const relmq__candidate *c, size_t n, size_t largest)
{
	build_columns(sql, largest);

	if (is_dense(c, n)) {
		relmq__buf_addf(sql,
		    " FROM message_outbox o FORCE INDEX (PRIMARY) WHERE o.id BETWEEN %llu AND %llu ORDER BY o.id",
		    (unsigned long long) c[0].id, (unsigned long long) c[n - 1].id);
		return;
	}

	relmq__list_begin(sql, " FROM");
	for (size_t i = 0; i < n; i++)
		relmq__list_number(sql, c[i].id);
	relmq__list_end(sql, RELMQ__LIST_ID, RELMQ__JOIN_BY_ID("message_outbox", "o"));
}

static int compare_id(const void *id, const void *candidate)
{
	uint64_t want = *(const uint64_t *) id;
	uint64_t have = ((const relmq__candidate *) candidate)->id;
	return want < have ? -1 : want > have;
}

/* False: the payload cannot be sent, and item.reason says why. */
static bool payload_fits(const page *p, MYSQL_ROW row, relmq__row *r)
{
	size_t bytes = row[COL_LENGTH] != NULL ? strtoull(row[COL_LENGTH], NULL, 10) : 0;

	if (row[COL_LENGTH] == NULL) /* written with the table's constraints switched off */
		(void) snprintf(r->item.reason, sizeof(r->item.reason), "payload is NULL");
	else if (bytes > p->limits->message)
		(void) snprintf(r->item.reason, sizeof(r->item.reason),
		    "body of %zu bytes is over max_message_bytes (%zu)", bytes, p->limits->message);
	else
		return true;
	return false;
}

/* A row that a relay has taken counts as SCHEDULED in memory, although the table says PENDING. */
static uint8_t status_of(const relmq__candidate *c, MYSQL_ROW row)
{
	return row[COL_DUE] != NULL ? RELMQ__SCHEDULED : c->status;
}

/* NULL: out of memory. A row that AMQP cannot carry is returned as REFUSED. */
static relmq__row *make_row(const page *p, const relmq__candidate *c, MYSQL_ROW row, const unsigned long *len)
{
	relmq__row *r = relmq__row_new();
	if (r == NULL)
		return NULL;

	relmq__row_columns columns = {
		.default_content_type = p->limits->default_content_type,
		.created_us = strtoull(row[COL_CREATED], NULL, 10),
		.due_us = row[COL_DUE] != NULL ? strtoull(row[COL_DUE], NULL, 10) : 0,
	};
	for (size_t i = 0, at = COL_MESSAGE; i < RELMQ__MESSAGE_COLUMN_COUNT; i++, at++)
		*relmq__row_column(&columns, i) = (relmq__column){ row[at], row[at] != NULL ? len[at] : 0 };

	r->id = c->id;
	r->epoch = c->epoch;
	r->key_hash = c->key_hash;
	r->shard = c->shard;
	r->status = status_of(c, row);
	r->to_take = c->status == RELMQ__SCHEDULED;
	r->updated_us = r->to_take ? strtoull(row[COL_UPDATED], NULL, 10) : 0;
	r->created_us = columns.created_us;
	r->msg_hash = (uint32_t) strtoul(row[COL_MSG_HASH], NULL, 10);
	r->retry_count = (uint32_t) strtoul(row[COL_RETRY], NULL, 10);
	r->outcome = RELMQ__UNKNOWN;

	if (relmq__envelope(&r->item, r->msg, &columns) && payload_fits(p, row, r))
		return r;
	if (r->item.reason[0] == '\0') {
		relmq__row_free(r);
		return NULL;
	}

	r->outcome = RELMQ__REFUSED;
	r->item.permanent = true;
	return r;
}

/* The length of a large payload that the page left out, to be read by itself; otherwise 0. */
static uint32_t left_out(const page *p, MYSQL_ROW row)
{
	if (row[COL_PAYLOAD] != NULL || row[COL_LENGTH] == NULL)
		return 0;
	uint64_t bytes = strtoull(row[COL_LENGTH], NULL, 10);
	return bytes <= p->limits->message ? (uint32_t) bytes : 0;
}

static bool has_room(page *p, size_t bytes)
{
	bool fits = p->used == 0 || p->used + bytes <= p->limits->room;
	p->full = p->full || !fits;
	return fits;
}

static void accept_row(page *p, MYSQL_ROW row, const unsigned long *len)
{
	uint64_t id = strtoull(row[COL_ID], NULL, 10);
	relmq__candidate *c = bsearch(&id, p->c, p->n, sizeof(*c), compare_id);

	if (c == NULL || c->status != strtoul(row[COL_STATUS], NULL, 10))
		return;
	c->early = row[COL_IS_EARLY] != NULL && row[COL_IS_EARLY][0] == '1';
	if (c->early)
		return;

	bool page_has_ended = p->full || p->cut > 0;
	if (p->by_id && (page_has_ended || c->handed))
		return;

	relmq__row bare = { .id = id, .key_hash = c->key_hash, .status = status_of(c, row) };
	bare.item.exchange = (amqp_bytes_t){ len[COL_EXCHANGE], row[COL_EXCHANGE] };
	bare.item.routing_key = (amqp_bytes_t){ len[COL_RKEY], row[COL_RKEY] };
	bare.destination = relmq__destination_hash(bare.item.exchange, bare.item.routing_key);
	if (!c->follows && p->keeps(p->arg, &bare))
		return;

	c->large = left_out(p, row);
	p->left_large = p->left_large || (c->large > 0 && !c->follows);
	if (p->by_id && p->left_large && c->large == 0)
		p->cut = (size_t) (c - p->c);
	if (c->large > 0 || p->cut > 0 || !has_room(p, len[COL_PAYLOAD]))
		return;

	relmq__row *r = make_row(p, c, row, len);
	if (r == NULL) {
		p->nomem = true;
		return;
	}

	r->destination = bare.destination;
	c->handed = p->fn(p->arg, r, c->follows);
	if (!c->handed) {
		relmq__row_free(r);
		return;
	}
	p->used += len[COL_PAYLOAD];
}

static relmq_code read_page(relmq__db *db, relmq__buf *sql, page *p, size_t largest, relmq__error *err)
{
	MYSQL_RES *res;

	RELMQ_FAIL_POINT("publisher.before_read");
	build(sql, p->c, p->n, relmq__min(largest, p->limits->message));
	relmq_code code = relmq__db_stream(db, sql, &res, err);
	if (code != RELMQ_OK)
		return code;

	for (MYSQL_ROW row; (row = mysql_fetch_row(res)) != NULL;)
		accept_row(p, row, mysql_fetch_lengths(res));
	code = relmq__db_end(db, res, err);
	return code == RELMQ_OK && p->nomem ? relmq__fail_nomem(err) : code;
}

static bool has_all(MYSQL_RES *rows, const page *p)
{
	size_t i = 0;
	mysql_data_seek(rows, 0);
	for (MYSQL_ROW row; i < p->n && (row = mysql_fetch_row(rows)) != NULL;)
		i += strtoull(row[COL_ID], NULL, 10) == p->c[i].id;
	mysql_data_seek(rows, 0);
	return i == p->n;
}

static relmq_code read_small(relmq__scan *s, relmq__db *db, page *p, relmq__error *err)
{
	if (s->new_rows == NULL || !has_all(s->new_rows, p))
		return read_page(db, &s->sql, p, SMALL_BYTES, err);
	for (MYSQL_ROW row; (row = mysql_fetch_row(s->new_rows)) != NULL;)
		accept_row(p, row, mysql_fetch_lengths(s->new_rows));
	return p->nomem ? relmq__fail_nomem(err) : RELMQ_OK;
}

/* Reads the large payloads that the page left out, one by one while there is room. The first is always read, or a
 * steady flow of small payloads could delay it for ever. No large payload is read ahead: another scan costs its key
 * little, and other keys need the room. */
static relmq_code read_large(relmq__db *db, relmq__buf *sql, page *p, relmq__error *err)
{
	relmq_code code = RELMQ_OK;
	for (size_t i = 0; i < p->n && code == RELMQ_OK; i++) {
		relmq__candidate *c = &p->c[i];
		if (c->large == 0 || c->follows)
			continue;
		if (p->large && !has_room(p, c->large))
			continue;

		page one = *p;
		one.c = c;
		one.n = 1;
		one.used = 0;
		code = read_page(db, sql, &one, SIZE_MAX, err);
		p->used += one.used;
		p->large = p->large || one.used > 0;

		if (!c->handed)
			break; /* its destination's window is probably full: do not read more large payloads in vain */
	}
	return code;
}

relmq_code relmq__scan_payloads(relmq__scan *s, relmq__db *db, relmq__candidate *c, size_t n,
    const relmq__payload_limits *limits, relmq__keep_fn keeps, relmq__accept_fn fn, void *arg, relmq__error *err)
{
	relmq_code code = RELMQ_OK;
	page p = { .limits = limits, .by_id = s->by_id, .keeps = keeps, .fn = fn, .arg = arg };
	size_t most = PAGE_ROWS; /* less after a cut, because the rest of a page is read again */

	for (size_t at = 0; at < n && code == RELMQ_OK && !p.full; at += p.n) {
		if (at > 0 && p.used >= limits->room)
			break;
		size_t fit = (limits->room - p.used) / limits->row + 1;
		p.c = c + at;
		p.n = relmq__min(n - at, most);
		p.n = page_length(p.c, relmq__min(p.n, fit));

		code = read_small(s, db, &p, err);

		if (p.cut > 0)
			p.n = most = p.cut;
		most = relmq__min(2 * most, PAGE_ROWS);
		p.cut = 0;
		p.left_large = false;

		if (code == RELMQ_OK)
			code = read_large(db, &s->sql, &p, err);
	}
	return code;
}
