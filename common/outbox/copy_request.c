/* outbox/copy_request.c - the statements that request copies of sent rows, and that fulfil the requests. */
#include "outbox/copy_request.h"

#include <jansson.h>
#include <stdlib.h>
#include <string.h>

#include "base/error.h"
#include "base/failpoint.h"
#include "db/list.h"
#include "outbox/edit.h"

#define JOIN_ROWS   RELMQ__JOIN_BY_ID("message_outbox", "o")
#define KEEPS_TIME  "o.updated_at = o.updated_at" /* the server would set that column by itself */
#define EVERY_SHARD "o.shard IN (0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15)"
/* A row that an older relay has abandoned, and a person has retried, has that relay's error. In a SENT row, any error
 * would mean that the event was dropped. */
#define END_REQUEST                                                          \
	" SET o.status = " RELMQ__SQL_SENT ", " KEEPS_TIME ","               \
	" o.properties = JSON_REMOVE(o.properties, '$." RELMQ__COPY_TO "')," \
	" o.last_error = IF(o.last_error = '" RELMQ__DROPPED_ERROR "', o.last_error, NULL)"

/* An INSERT ... SELECT can hold the outbox's AUTO_INCREMENT lock, and so the application's writers, to its end. */
enum { PAGE_ROWS = 200, PAGE_BYTES = 1 << 20 };
enum { QUEUE_SIZE = 256 };

relmq_code relmq__copies_request(
    relmq__db *db, const relmq__buf *ids, const char *queue, uint64_t *requested, relmq_error *err)
{
	relmq__buf sql = { 0 };
	relmq__list_join(&sql, "UPDATE", ids, RELMQ__LIST_ID,
	    JOIN_ROWS " AND (o.status = " RELMQ__SQL_SENT " OR " RELMQ__REQUESTS_COPIES("o") ")");
	relmq__sql_addf(&sql,
	    " SET o.status = " RELMQ__SQL_PENDING ", " KEEPS_TIME ", o.properties = JSON_MERGE_PATCH("
	    "COALESCE(o.properties, '{}'), CONCAT('{\"" RELMQ__COPY_TO "\": {\"', HEX(%s:bytes), '\": true}}'))",
	    queue);

	relmq_code code = relmq__db_run(db, &sql, requested, err);
	relmq__buf_free(&sql);
	return code;
}

relmq_code relmq__copies_withdraw(relmq__db *db, const relmq__buf *ids, relmq_error *err)
{
	relmq__buf sql = { 0 };
	relmq__list_join(
	    &sql, "UPDATE", ids, RELMQ__LIST_ID, JOIN_ROWS " AND " RELMQ__REQUESTS_COPIES("o") END_REQUEST);

	relmq_code code = relmq__db_run(db, &sql, NULL, err);
	relmq__buf_free(&sql);
	return code;
}

/* --- reading a request ------------------------------------------------------------------------ */

/* False: the digits are no name of a queue. */
static bool decode_queue(const char *digits, char queue[QUEUE_SIZE])
{
	size_t len = strlen(digits) / 2;
	if (len == 0 || len >= QUEUE_SIZE || digits[2 * len] != '\0' || strspn(digits, "0123456789ABCDEF") != 2 * len)
		return false;

	for (size_t i = 0; i < len; i++)
		queue[i] = (char) strtol((char[]){ digits[2 * i], digits[2 * i + 1], '\0' }, NULL, 16);
	queue[len] = '\0';
	return strlen(queue) == len;
}

/* The object of the request, which the caller frees; NULL: the properties have none that is well-formed. */
static json_t *parse_request(const char *properties, size_t len)
{
	json_t *root = properties != NULL ? json_loadb(properties, len, JSON_REJECT_DUPLICATES, NULL) : NULL;
	json_t *request = json_incref(json_object_get(root, RELMQ__COPY_TO));
	json_decref(root);

	char queue[QUEUE_SIZE];
	bool is_valid = json_object_size(request) > 0;
	for (void *at = json_object_iter(request); is_valid && at != NULL; at = json_object_iter_next(request, at))
		is_valid = decode_queue(json_object_iter_key(at), queue);
	if (is_valid)
		return request;

	json_decref(request);
	return NULL;
}

bool relmq__copies_are_requested(const char *properties, size_t len)
{
	json_t *request = parse_request(properties, len);
	bool is_valid = request != NULL;
	json_decref(request);
	return is_valid;
}

/* --- fulfilling a page of requests ------------------------------------------------------------ */

typedef struct page {
	struct {
		uint64_t id;
		json_t *queues;
	} rows[PAGE_ROWS];
	size_t count;
} page;

static void list_ids(relmq__buf *sql, const page *p, const char *head, const char *tail)
{
	relmq__list_begin(sql, head);
	for (size_t i = 0; i < p->count; i++)
		relmq__list_number(sql, p->rows[i].id);
	relmq__list_end(sql, RELMQ__LIST_ID, tail);
}

/* Takes no lock, so that it waits for no row that an application has not committed. */
static relmq_code read_page(relmq__db *db, uint64_t last_id, page *p, relmq_error *err)
{
	enum { ID, PROPERTIES, BYTES };
	MYSQL_RES *rows = NULL;
	relmq_code code = relmq__db_askf(db, &rows, err,
	    "SELECT id, properties, OCTET_LENGTH(payload) FROM message_outbox o FORCE INDEX (ready)"
	    " WHERE %s AND " EVERY_SHARD " AND id <= %llu ORDER BY id LIMIT %d",
	    RELMQ__REQUESTS_COPIES("o"), (unsigned long long) last_id, PAGE_ROWS);

	int64_t bytes = 0;
	for (MYSQL_ROW row; code == RELMQ_OK && bytes < PAGE_BYTES && (row = mysql_fetch_row(rows)) != NULL;) {
		json_t *queues = parse_request(row[PROPERTIES], mysql_fetch_lengths(rows)[PROPERTIES]);
		if (queues == NULL)
			continue;
		p->rows[p->count].id = strtoull(row[ID], NULL, 10);
		p->rows[p->count++].queues = queues;
		bytes += relmq__field_number(row[BYTES]);
	}
	mysql_free_result(rows);
	return code;
}

/* Another relay may have been faster, and `relmq resend` may have added a queue. That queue's earlier requests may lie
 * before the page, so a page that has changed must be read anew. */
static relmq_code lock_page(relmq__db *db, const page *p, bool *is_unchanged, relmq_error *err)
{
	MYSQL_RES *rows = NULL;
	relmq__buf sql = { 0 };
	list_ids(&sql, p, "SELECT o.properties FROM" RELMQ__DERIVED,
	    RELMQ__DERIVED_END JOIN_ROWS " WHERE o.status = " RELMQ__SQL_PENDING " ORDER BY o.id FOR UPDATE");
	relmq_code code = relmq__db_ask(db, &sql, &rows, err);
	relmq__buf_free(&sql);

	*is_unchanged = code == RELMQ_OK && mysql_num_rows(rows) == p->count;
	for (size_t i = 0; *is_unchanged && i < p->count; i++) {
		MYSQL_ROW row = mysql_fetch_row(rows);
		json_t *queues = parse_request(row[0], mysql_fetch_lengths(rows)[0]);
		*is_unchanged = json_equal(queues, p->rows[i].queues);
		json_decref(queues);
	}
	mysql_free_result(rows);
	return code;
}

static relmq_code make_sent(relmq__db *db, const page *p, relmq_error *err)
{
	relmq__buf sql = { 0 };
	list_ids(&sql, p, "UPDATE", JOIN_ROWS END_REQUEST);

	relmq_code code = relmq__db_run(db, &sql, NULL, err);
	relmq__buf_free(&sql);
	return code;
}

/* Copies all rows that ask for the queue with these digits, and takes that queue out of their requests. */
static relmq_code copy_for_queue(relmq__db *db, page *p, const char *digits, relmq_error *err)
{
	char key[2 * QUEUE_SIZE], queue[QUEUE_SIZE];
	(void) snprintf(key, sizeof(key), "%s", digits); /* `digits` belongs to a member that is deleted below */
	(void) decode_queue(key, queue);

	relmq__buf ids = { 0 };
	for (size_t i = 0; i < p->count; i++) {
		bool was_requested = json_object_del(p->rows[i].queues, key) == 0;
		if (was_requested)
			relmq__list_number(&ids, p->rows[i].id);
	}

	relmq_code code = relmq__outbox_copy_rows(db, &ids, queue, NULL, err);
	relmq__buf_free(&ids);
	return code;
}

static relmq_code fulfil(relmq__db *db, page *p, relmq_error *err)
{
	bool is_unchanged = false;
	relmq_code code = lock_page(db, p, &is_unchanged, err);
	if (!is_unchanged)
		return code;

	/* The request must be gone first, or the copies would have it too. */
	code = make_sent(db, p, err);
	RELMQ_FAIL_POINT("publisher.copying");

	for (size_t i = 0; i < p->count; i++) {
		json_t *queues = p->rows[i].queues;
		while (code == RELMQ_OK && json_object_size(queues) > 0)
			code = copy_for_queue(db, p, json_object_iter_key(json_object_iter(queues)), err);
	}
	return code;
}

relmq_code relmq__copies_write(relmq__db *db, uint64_t last_id, relmq_error *err)
{
	page p = { 0 };
	relmq_code code = read_page(db, last_id, &p, err);
	if (code == RELMQ_OK && p.count > 0) {
		code = relmq__db_begin(db, err);
		if (code == RELMQ_OK)
			code = fulfil(db, &p, err);
		code = relmq__db_finish(db, code, err);
	}

	for (size_t i = 0; i < p.count; i++)
		json_decref(p.rows[i].queues);
	return code;
}
