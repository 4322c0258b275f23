/* records/routes/bindings.c - the statements on relmq_binding and relmq_binding_guard. */
#include "records/routes/bindings.h"

#include <stdlib.h>
#include <string.h>
#include <zlib.h>

#include "base/error.h"
#include "db/literal.h"
#include "records/reports/report_read.h"

#define OF_BINDING " WHERE (queue, exchange, routing_key) ="

/* The values of relmq_binding_guard.postponed. Earlier releases also wrote 2, which means the same as 0. */
enum { NOT_POSTPONED, POSTPONED };

static relmq__queue_binding named(const char *queue, const char *exchange, const char *routing_key)
{
	relmq__queue_binding b = { 0 };
	(void) snprintf(b.queue, sizeof(b.queue), "%s", queue);
	(void) snprintf(b.exchange, sizeof(b.exchange), "%s", exchange);
	(void) snprintf(b.routing_key, sizeof(b.routing_key), "%s", routing_key);
	return b;
}

static int compare(const void *left, const void *right)
{
	const relmq__queue_binding *a = left, *b = right;
	int order = strcmp(a->queue, b->queue);
	order = order != 0 ? order : strcmp(a->exchange, b->exchange);
	return order != 0 ? order : strcmp(a->routing_key, b->routing_key);
}

static bool is_removed(const relmq__queue_binding *b)
{
	return !b->configured && !b->recorded && !b->postponed;
}

static int removed_last(const void *left, const void *right)
{
	int order = is_removed(left) - is_removed(right);
	return order != 0 ? order : compare(left, right);
}

static void merge(relmq__bindings *out, const relmq__settings *s)
{
	size_t count = out->count;
	qsort(out->all, count, sizeof(*out->all), compare);

	out->count = 0;
	for (size_t i = 0; i < count; i++) {
		const relmq__queue_binding next = out->all[i];
		if (out->count == 0 || compare(&out->all[out->count - 1], &next) != 0)
			out->all[out->count++] = next;

		relmq__queue_binding *b = &out->all[out->count - 1];
		b->configured = b->configured || next.configured;
		b->recorded = b->recorded || next.recorded;
		b->guarded = b->guarded || next.guarded;
		b->postponed = (b->postponed || next.postponed) && !b->recorded;
		b->consumed = b->consumed || next.consumed;
		b->dropped = !b->configured && relmq__settings_consumed(s, b->queue) != NULL;
	}

	qsort(out->all, out->count, sizeof(*out->all), removed_last);
	for (; out->count > 0 && is_removed(&out->all[out->count - 1]); out->count--)
		out->removed++;
}

static bool join(relmq__bindings *out, const relmq__settings *s, MYSQL_RES *rows)
{
	const relmq__consumer_settings *c = &s->consumer;
	size_t max = rows != NULL ? (size_t) mysql_num_rows(rows) : 0;

	for (size_t i = 0; i < c->queue_count; i++)
		max += c->queues[i].binding_count;
	out->all = calloc(max + 1, sizeof(*out->all));
	if (out->all == NULL)
		return false;

	for (const relmq__consumer_queue *q = c->queues; q < c->queues + c->queue_count; q++) {
		for (size_t i = 0; i < q->binding_count; i++) {
			out->all[out->count] = named(q->queue, q->bindings[i].exchange, q->bindings[i].routing_key);
			out->all[out->count++].configured = true;
		}
	}

	for (MYSQL_ROW row; rows != NULL && (row = mysql_fetch_row(rows)) != NULL;) {
		relmq__queue_binding *b = &out->all[out->count++];
		*b = named(row[0], row[1], row[2]);
		b->guarded = row[3] != NULL;
		b->recorded = !b->guarded;
		b->postponed = relmq__field_number(row[3]) == POSTPONED;
		b->consumed = relmq__field_number(row[4]) != 0;
	}

	merge(out, s);
	return true;
}

uint32_t relmq__binding_checksum(const char *exchange, const char *routing_key)
{
	uLong sum = crc32(0, (const Bytef *) exchange, (uInt) strlen(exchange) + 1);
	return (uint32_t) crc32(sum, (const Bytef *) routing_key, (uInt) strlen(routing_key));
}

bool relmq__binding_is_reported(const relmq__queue_binding *b, const relmq__report *report)
{
	uint32_t checksum = relmq__binding_checksum(b->exchange, b->routing_key);
	for (size_t i = 0; i < report->binding_count; i++)
		if (report->bindings[i] == checksum)
			return true;
	return false;
}

/* Without a broker, a process gets the events of every queue that has its name in the inbox, as during a rename. */
static bool lacks(const relmq__process_report *p, const relmq__settings *s, const relmq__queue_binding *b)
{
	const relmq__report_wants *w = &p->report.wants;
	const relmq__consumer_queue *entry = relmq__settings_consumed(s, b->queue);
	bool shares_rows = w->without_broker && entry != NULL && strcmp(w->inbox, entry->name) == 0;
	return p->live && (strcmp(p->queue, b->queue) == 0 || shares_rows) &&
	    !relmq__binding_is_reported(b, &p->report) &&
	    (s->broker == RELMQ__BROKER_NONE || w->without_broker || w->vhost[0] == '\0' ||
	        strcmp(w->vhost, s->rabbitmq.vhost) == 0);
}

/* Reads the reports only if a binding has no row. If the account may not read them, a postponed binding stays so. */
static relmq_code find_holders(relmq__db *db, const relmq__settings *s, relmq__bindings *all, relmq__error *err)
{
	relmq__reports r = { 0 };
	relmq_code code = RELMQ_OK;

	for (relmq__queue_binding *b = all->all; b < all->all + all->count; b++) {
		if (!b->recorded && code == RELMQ_OK && r.processes == NULL)
			code = relmq__reports_read(db, &r, err);
		if (code != RELMQ_OK && b->postponed)
			(void) snprintf(b->holder, sizeof(b->holder), "(not known: relmq_consumer cannot be read)");

		for (size_t i = 0; !b->recorded && i < r.process_count; i++) {
			const relmq__report *its = &r.processes[i].report;
			if (lacks(&r.processes[i], s, b))
				(void) snprintf(
				    b->holder, sizeof(b->holder), "pid %lld on %.40s", (long long) its->pid, its->host);
		}
	}

	relmq__reports_free(&r);
	return code == RELMQ_ESCHEMA ? RELMQ_OK : code;
}

relmq_code relmq__bindings_read(relmq__db *db, const relmq__settings *s, relmq__bindings *out, relmq__error *err)
{
	static const char sql[] =
	    "SELECT queue, exchange, routing_key, NULL, NULL FROM relmq_binding"
	    " UNION ALL SELECT queue, exchange, routing_key, postponed, consumed FROM relmq_binding_guard";
	MYSQL_RES *rows = NULL;
	relmq_code code = db != NULL ? relmq__db_askf(db, &rows, err, "%s", sql) : RELMQ_OK;

	*out = (relmq__bindings){ .unreadable = db == NULL || (code == RELMQ_EDB && db->class == RELMQ__DB_PERMANENT) };
	if (code != RELMQ_OK && !out->unreadable)
		return code;

	bool joined = join(out, s, rows);
	mysql_free_result(rows);
	if (!joined)
		return relmq__fail_nomem(err);
	return out->unreadable ? code : find_holders(db, s, out, err);
}

const relmq__queue_binding *relmq__bindings_find(
    const relmq__bindings *bindings, const char *queue, const char *exchange, const char *routing_key)
{
	relmq__queue_binding wanted = named(queue, exchange, routing_key);
	return bindings->count > 0 ? bsearch(&wanted, bindings->all, bindings->count, sizeof(wanted), compare) : NULL;
}

void relmq__bindings_free(relmq__bindings *bindings)
{
	free(bindings->all);
	*bindings = (relmq__bindings){ 0 };
}

static relmq_code run_on_row(
    relmq__db *db, const char *before, const relmq__queue_binding *b, const char *after, relmq__error *err)
{
	return relmq__db_runf(
	    db, NULL, err, "%s (%s:bytes, %s:bytes, %s:bytes%s", before, b->queue, b->exchange, b->routing_key, after);
}

relmq_code relmq__binding_record(relmq__db *db, const relmq__queue_binding *b, relmq__error *err)
{
	relmq_code code = run_on_row(db, "INSERT INTO relmq_binding (queue, exchange, routing_key) VALUES", b,
	    ") ON DUPLICATE KEY UPDATE queue = queue", err);
	if (code != RELMQ_OK || !b->postponed)
		return code;
	return run_on_row(db, "UPDATE relmq_binding_guard SET postponed = 0" OF_BINDING, b, ")", err);
}

relmq_code relmq__binding_add(relmq__db *db, relmq__queue_binding *b, bool guards, relmq__error *err)
{
	relmq_code code;
	if (guards)
		code = relmq__db_runf(db, NULL, err,
		    "INSERT INTO relmq_binding_guard (queue, exchange, routing_key, postponed)"
		    " VALUES (%s:bytes, %s:bytes, %s:bytes, %d) ON DUPLICATE KEY UPDATE postponed = VALUES(postponed)",
		    b->queue, b->exchange, b->routing_key, b->holder[0] != '\0' ? POSTPONED : NOT_POSTPONED);
	else
		code = run_on_row(db, "DELETE FROM relmq_binding_guard" OF_BINDING, b, ")", err);

	if (!guards)
		b->holder[0] = '\0';
	return code == RELMQ_OK && b->holder[0] == '\0' ? relmq__binding_record(db, b, err) : code;
}

relmq_code relmq__binding_consumed(relmq__db *db, const relmq__queue_binding *b, relmq__error *err)
{
	return run_on_row(db, "UPDATE relmq_binding_guard SET consumed = 1" OF_BINDING, b, ")", err);
}

/* The guard is changed first, so that a kill in between leaves no guard that would make the binding again. */
relmq_code relmq__binding_remove(relmq__db *db, const relmq__queue_binding *b, relmq__guard guard, relmq__error *err)
{
	const char *change = guard == RELMQ__GUARD_ENDS ? "DELETE FROM relmq_binding_guard" OF_BINDING
	                                                : "UPDATE relmq_binding_guard SET postponed = 0" OF_BINDING;
	relmq_code code = b->guarded ? run_on_row(db, change, b, ")", err) : RELMQ_OK;
	return code == RELMQ_OK && b->recorded ? run_on_row(db, "DELETE FROM relmq_binding" OF_BINDING, b, ")", err)
	                                       : code;
}

relmq_code relmq__guards_hand_over(relmq__db *db, const char *queue, const char *heir, relmq__error *err)
{
	return relmq__db_runf(db, NULL, err,
	    "UPDATE IGNORE relmq_binding_guard SET queue = %s:bytes WHERE queue = %s:bytes", heir, queue);
}

relmq_code relmq__bindings_backdate(relmq__db *db, const char *queue, const char *renamed_to, relmq__error *err)
{
	return relmq__db_runf(db, NULL, err,
	    "UPDATE relmq_binding b JOIN relmq_binding former USING (exchange, routing_key)"
	    " SET b.recorded_at = LEAST(b.recorded_at, former.recorded_at)"
	    " WHERE former.queue = %s:bytes AND b.queue = %s:bytes",
	    queue, renamed_to);
}

relmq_code relmq__guards_delete(relmq__db *db, const char *queue, relmq__error *err)
{
	return relmq__db_runf(db, NULL, err, "DELETE FROM relmq_binding_guard WHERE queue = %s:bytes", queue);
}

const char *relmq__binding_text(const relmq__queue_binding *b, char out[RELMQ__BINDING_TEXT_SIZE])
{
	(void) snprintf(out, RELMQ__BINDING_TEXT_SIZE, "%s \"%s\" -> %s", b->exchange, b->routing_key, b->queue);
	return out;
}
