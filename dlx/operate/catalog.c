/* dlx/operate/catalog.c - streams the waiting rows, decides when a queue is copied again, and filters both. */
#include "dlx/operate/catalog.h"

#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/clock.h"
#include "base/error.h"
#include "base/failpoint.h"
#include "base/fit.h"
#include "db/literal.h"
#include "dlx/table/parked_table.h"
#include "mq/connection.h"
#include "mq/encoding.h"
#include "records/message/conflict.h"
#include "records/queues/ladder_names.h"

enum {
	QUICK_MS = 500,  /* a queue that is copied in less time is copied for every search */
	USE_FACTOR = 20, /* a slower copy stays in use for this multiple of the time that it took */
	PING_MS = 10000,
	LOCK_WAIT_S = 1
};

typedef struct cached_queue {  /* the copy of one parking queue */
	pthread_mutex_t mutex; /* held while the copy is made, so that other searches wait for the new copy */
	relmq__queue_copy copy;
	/* relmq__selection_last_touch() of the copy; another process's action changes it, which outdates the copy */
	uint64_t last_touch;
	int64_t made_ms, good_until_ms;
} cached_queue;

struct relmq__catalog {
	const relmq__settings *settings;
	atomic_bool stop;
	cached_queue cached[]; /* in the order of dlx.queues */
};

typedef struct run {
	relmq__catalog *catalog;
	relmq__db *db;
	relmq__search *search;
	const char *queue;
	uint64_t left_out;          /* of the table or the queue that is being searched: messages that may match */
	uint64_t compressed;        /* likewise: those whose body cannot be searched */
	bool no_broker;             /* none is configured, or it does not answer */
	volatile sig_atomic_t stop; /* a copy of the catalog's `stop`, in the type that a walk reads */
} run;

relmq__catalog *relmq__catalog_new(const relmq__settings *s)
{
	relmq__catalog *c = calloc(1, sizeof(*c) + s->dlx.queue_count * sizeof(cached_queue));
	if (c != NULL)
		c->settings = s;
	for (size_t i = 0; c != NULL && i < s->dlx.queue_count; i++)
		c->cached[i].mutex = (pthread_mutex_t) PTHREAD_MUTEX_INITIALIZER;
	return c;
}

void relmq__catalog_stop(relmq__catalog *c)
{
	atomic_store(&c->stop, true);
}

bool relmq__catalog_is_stopped(relmq__catalog *c)
{
	return atomic_load(&c->stop);
}

const relmq__settings *relmq__catalog_settings(const relmq__catalog *c)
{
	return c->settings;
}

void relmq__catalog_free(relmq__catalog *c)
{
	for (size_t i = 0; c != NULL && i < c->settings->dlx.queue_count; i++) {
		relmq__copy_free(&c->cached[i].copy);
		(void) pthread_mutex_destroy(&c->cached[i].mutex);
	}
	free(c);
}

static void add_note(const run *r, const char *text, const char *detail)
{
	relmq__search *s = r->search;
	(void) relmq__fit_text(
	    s->note, sizeof(s->note), "%s%s%s: %s%s", s->note, s->note[0] != '\0' ? "; " : "", r->queue, text, detail);
}

static void note_left_out(run *r, const char *why)
{
	char count[64];
	(void) snprintf(
	    count, sizeof(count), "%llu message(s) are left out, because ", (unsigned long long) r->left_out);
	if (r->left_out > 0)
		add_note(r, count, why);
	r->left_out = 0;
}

static void note_compressed(run *r)
{
	r->left_out = r->compressed;
	r->compressed = 0;
	note_left_out(r, "compressed bodies are not searched");
}

static bool is_compressed(const relmq__found *m)
{
	static const char member[] = "\"content_encoding\"";
	const char *at = strstr(m->parts[RELMQ__FOUND_PROPERTIES].bytes, member);
	if (at == NULL)
		return false;

	at += strlen(member);
	at += strspn(at, " :\"");
	return relmq__encoding_next(&(amqp_bytes_t){ strcspn(at, "\""), (void *) at }) != NULL;
}

static bool names_handles(const relmq__search *s, bool of_rows)
{
	bool some = s->handle_count == 0;
	for (size_t i = 0; i < s->handle_count; i++)
		some = some || ((s->handles[i] & RELMQ__NO_ROW) == 0) == of_rows;
	return some;
}

/* --- the table -------------------------------------------------------------------------------- */

enum { R_ID = RELMQ__FOUND_PARTS, R_QUEUE, R_SIZE, R_ATTEMPTS, R_WRITTEN, R_BORN, R_IS_CONFLICT, R_HAS_TEXT };

static void add_condition(relmq__buf *sql, const char *before, const char *value, const char *after)
{
	if (value == NULL)
		return;
	relmq__sql_addf(sql, "%s%s:bytes%s", before, value, after);
}

static const char *index_for(const relmq__search *s)
{
	if (s->handle_count > 0)
		return "PRIMARY";
	return s->msg_id != NULL ? "msg_id" : "replay";
}

static void add_has_text(relmq__buf *sql, const char *text)
{
	static const char *const searched[] = { "msg_id", "business_key", "type", "reason", "payload" };
	if (text == NULL) {
		relmq__buf_adds(sql, "TRUE");
		return;
	}

	for (size_t i = 0; i <= RELMQ__FOUND_BODY; i++)
		relmq__sql_addf(sql, "%sINSTR(CAST(%s AS BINARY), %s:bytes)", i == 0 ? "(" : " OR ", searched[i], text);
	relmq__buf_adds(sql, ") IS TRUE");
}

/* Builds the search in message_parked. The index `replay` has the waiting rows together, in the order of their ids,
 * except for those with a replay_at. */
static void select_rows(relmq__buf *sql, const relmq__search *s)
{
	relmq__buf_adds(sql, "SELECT COALESCE(msg_id, ''), business_key, type, reason, ");
	if (s->whole)
		relmq__buf_addf(sql, "LEFT(payload, %d), properties, headers", RELMQ__FOUND_BODY_MAX);
	else
		relmq__buf_adds(sql, s->text != NULL ? "'', properties, ''" : "'', '', ''");
	relmq__buf_adds(sql,
	    ", id, queue, OCTET_LENGTH(payload), attempts, COALESCE(FLOOR(UNIX_TIMESTAMP(published_at)), -1),"
	    " " RELMQ__PARKED_BORN_US ", " RELMQ__SQL_CONFLICT_STAYS_PARKED ", ");
	add_has_text(sql, s->text);
	relmq__buf_addf(sql, " FROM message_parked FORCE INDEX (%s) WHERE replayed_at IS NULL", index_for(s));

	for (size_t i = 0; i < s->handle_count; i++)
		relmq__buf_addf(sql, "%s%llu%s", i == 0 ? " AND id IN (" : ",", (unsigned long long) s->handles[i],
		    i + 1 == s->handle_count ? ")" : "");
	add_condition(sql, " AND queue = ", s->queue, "");
	add_condition(sql, " AND msg_id = ", s->msg_id, "");

	/* Rows that may be compressed are read too, so that they can be counted. */
	if (s->text != NULL) {
		relmq__buf_adds(sql, " AND (INSTR(properties, 'content_encoding') OR ");
		add_has_text(sql, s->text);
		relmq__buf_adds(sql, ")");
	}

	relmq__buf_addf(sql, " LIMIT %d", s->whole ? 1 : RELMQ__FOUND_MAX);
}

static void offer_row(run *r, MYSQL_ROW row, const unsigned long *lengths)
{
	const relmq__dlx_queue *queue = relmq__settings_dlx(r->catalog->settings, row[R_QUEUE]);
	relmq__found m = { strtoull(row[R_ID], NULL, 10), relmq__pattern_of(row[RELMQ__FOUND_REASON]).group,
		strtoull(row[R_SIZE], NULL, 10), strtoll(row[R_ATTEMPTS], NULL, 10),
		.written_s = strtoll(row[R_WRITTEN], NULL, 10), .born_us = strtoull(row[R_BORN], NULL, 10),
		.is_conflict = relmq__field_number(row[R_IS_CONFLICT]) != 0, .dead_lettered_s = -1 };
	for (int i = 0; i < RELMQ__FOUND_PARTS; i++)
		m.parts[i] = (relmq__part){ row[i] != NULL ? row[i] : "", lengths[i] };

	if (r->search->group != 0 && m.group != r->search->group)
		return;
	if (relmq__field_number(row[R_HAS_TEXT]) == 0)
		r->compressed += is_compressed(&m);
	else if (queue == NULL)
		r->left_out++;
	else
		r->search->found(r->search->arg, queue->queue, &m);
}

static relmq_code search_table(run *r, relmq__error *err)
{
	relmq__buf sql = { 0 };
	MYSQL_RES *res = NULL;
	size_t count = 0;
	r->queue = "message_parked";
	select_rows(&sql, r->search);

	relmq_code code = relmq__db_stream(r->db, &sql, &res, err);
	relmq__buf_free(&sql);
	if (code != RELMQ_OK)
		return code;

	for (MYSQL_ROW row; (row = mysql_fetch_row(res)) != NULL; count++)
		offer_row(r, row, mysql_fetch_lengths(res));
	note_left_out(r, "their queue is not configured");
	note_compressed(r);
	if (count == RELMQ__FOUND_MAX)
		add_note(r, "only the first million rows were read", "");

	return relmq__db_end(r->db, res, err);
}

/* --- the queues ------------------------------------------------------------------------------- */

static void offer_copied(void *arg, const relmq__found *m)
{
	run *r = arg;
	const relmq__search *s = r->search;
	bool named = s->handle_count == 0, has_text = s->text == NULL;
	for (size_t i = 0; i < s->handle_count && !named; i++)
		named = s->handles[i] == m->handle;

	if (!named || (s->group != 0 && m->group != s->group) ||
	    (s->msg_id != NULL && strcmp(s->msg_id, m->parts[RELMQ__FOUND_ID].bytes) != 0))
		return;

	for (int i = 0; i <= RELMQ__FOUND_BODY && !has_text; i++)
		has_text = memmem(m->parts[i].bytes, m->parts[i].len, s->text, strlen(s->text)) != NULL;
	if (has_text)
		s->found(s->arg, r->queue, m);
	else if (is_compressed(m))
		r->compressed++;
	else if (m->parts[RELMQ__FOUND_BODY].len < m->size)
		r->left_out++;
}

/* Keeps the database session alive during a long copy: it holds the queue's lock, and the server would end it after a
 * minute of silence. */
static void while_copying(void *arg)
{
	run *r = arg;
	relmq__error unread;
	r->stop = relmq__catalog_is_stopped(r->catalog);
	if (relmq__now_ms() - r->db->used_ms > PING_MS)
		(void) relmq__db_runf(r->db, NULL, &unread, "DO 1");
}

static void copy_queue(run *r, cached_queue *s)
{
	relmq__error err;
	relmq__walk w = { &r->catalog->settings->rabbitmq, r->queue, .meanwhile = while_copying, .arg = r,
		.stop = &r->stop };
	int64_t from_ms = relmq__now_ms();

	relmq_code code = relmq__copy_make(&s->copy, &w, &err);
	s->made_ms = relmq__now_ms();
	s->good_until_ms = 0;
	r->no_broker = code == RELMQ_EBROKER && !relmq__queue_is_away(&err) && err.native != RELMQ__PARKING_BUSY &&
	    err.native != AMQP_ACCESS_REFUSED;

	if (code != RELMQ_OK)
		add_note(r, "the parking queue cannot be read: ", err.text);
	else if (w.shared || (s->copy.count < w.there && !s->copy.full))
		add_note(r, "another reader holds parked messages, and those are left out", "");
	else if (s->made_ms - from_ms >= RELMQ_FAIL_NUMBER("dlx.quick_ms", QUICK_MS))
		s->good_until_ms = s->made_ms + USE_FACTOR * (s->made_ms - from_ms);
}

/* Copies the parking queue again if its copy is outdated. That happens under the queue's lock, because a walk beside an
 * action would hide messages from the action. */
static relmq_code renew(run *r, cached_queue *s, relmq__error *err)
{
	uint64_t last_touch;
	bool mine = false;
	relmq_code code = relmq__selection_last_touch(r->db, r->queue, &last_touch, err);
	if (code != RELMQ_OK || (last_touch == s->last_touch && relmq__now_ms() < s->good_until_ms))
		return code;

	code = relmq__subject_lock(r->db, r->queue, LOCK_WAIT_S, &mine, err);
	if (mine && !relmq__reading_begin(r->db, r->queue, LOCK_WAIT_S)) {
		relmq__subject_unlock(r->db, r->queue);
		mine = false;
	}

	if (code == RELMQ_OK && !mine)
		add_note(
		    r, "an action or another reader works on the parking queue, so this list may be out of date", "");
	if (!mine)
		return code;

	code = relmq__selection_last_touch(r->db, r->queue, &s->last_touch, err);
	if (code == RELMQ_OK)
		copy_queue(r, s);
	relmq__reading_end(r->db, r->queue);
	relmq__subject_unlock(r->db, r->queue);
	return code;
}

static relmq_code search_queue(run *r, cached_queue *s, relmq__error *err)
{
	(void) pthread_mutex_lock(&s->mutex);
	relmq_code code = renew(r, s, err);

	if (s->made_ms > 0 && relmq__now_ms() - s->made_ms > r->search->age_ms)
		r->search->age_ms = relmq__now_ms() - s->made_ms;
	if (s->copy.full)
		add_note(r, "only the first messages of the parking queue were read", "");
	if (s->copy.count > 0 && s->last_touch < r->search->last_touch)
		r->search->last_touch = s->last_touch;

	if (code == RELMQ_OK)
		code = relmq__copy_each(&s->copy, offer_copied, r, err);
	note_left_out(r, "of large bodies only the beginning was searched");
	note_compressed(r);

	(void) pthread_mutex_unlock(&s->mutex);
	return code;
}

void relmq__catalog_removed(relmq__catalog *c, relmq__db *db, const char *queue, uint64_t last_touch,
    const relmq__idset *handles, uint64_t count)
{
	relmq__error unread;
	cached_queue *s = &c->cached[relmq__settings_dlx(c->settings, queue) - c->settings->dlx.queues];

	(void) pthread_mutex_lock(&s->mutex);
	bool is_current = s->last_touch == last_touch && !s->copy.full;
	if (is_current)
		is_current = relmq__copy_remove(&s->copy, handles, count);
	if (is_current)
		is_current = relmq__selection_last_touch(db, queue, &s->last_touch, &unread) == RELMQ_OK;
	if (!is_current)
		s->good_until_ms = 0;
	(void) pthread_mutex_unlock(&s->mutex);
}

relmq_code relmq__catalog_search(relmq__catalog *c, relmq__db *db, relmq__search *s, relmq__error *err)
{
	const relmq__dlx_settings *dlx = &c->settings->dlx;
	run r = { c, db, .search = s, .no_broker = c->settings->broker == RELMQ__BROKER_NONE };
	s->last_touch = UINT64_MAX;
	s->text = s->text != NULL && s->text[0] != '\0' ? s->text : NULL;

	if (s->queue != NULL && relmq__settings_dlx(c->settings, s->queue) == NULL)
		return relmq__fail(err, RELMQ_EINVAL, 0, "queue %s is not configured", s->queue);

	relmq_code code = names_handles(s, true) ? search_table(&r, err) : RELMQ_OK;
	for (size_t i = 0; i < dlx->queue_count && code == RELMQ_OK && !r.no_broker && names_handles(s, false); i++) {
		r.queue = dlx->queues[i].queue;
		if (s->queue == NULL || strcmp(s->queue, r.queue) == 0)
			code = search_queue(&r, &c->cached[i], err);
		if (relmq__catalog_is_stopped(c))
			code = relmq__fail(err, RELMQ_ECLOSED, 0, "the program is stopping");
	}
	return code;
}
