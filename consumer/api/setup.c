/* consumer/api/setup.c - relmq/setup.h: reads the options, connects, and runs the migrations or the declarations. */
#include "consumer/api/setup.h"

#include <relmq/setup.h>

#include <string.h>

#include "base/error.h"
#include "base/log.h"
#include "base/opts.h"
#include "base/shipped.h"
#include "dlx/ladder/ladder.h"
#include "outbox/indexes.h"
#include "program/sigpipe.h"
#include "records/homes/broker_row.h"
#include "records/queues/queue_write.h"
#include "records/routes/bindings.h"
#include "settings/uri.h"

enum { LOCK_WAIT_S = 10 };

/* The caller frees `s`, also after a failure. */
static relmq_code configure(relmq__settings *s, relmq_setup_opts *o, const relmq_setup_opts *given, relmq__error *err)
{
	memset(s, 0, sizeof(*s));
	relmq_code code = relmq__opts_read(o, sizeof(*o), given, "RELMQ_SETUP_OPTS_INIT", err);
	return code == RELMQ_OK ? relmq__uri_configure(s, o->config_file, o->config, o->amqp_uri, o->mysql_dsn, err)
	                        : code;
}

/* --- tables ------------------------------------------------------------------------------- */

static void log_note(bool fixed, const char *line)
{
	RELMQ_LOG(fixed ? RELMQ_LOG_INFO : RELMQ_LOG_WARN, "migrate", "%s", line);
}

static relmq_code migrate(const relmq__settings *s, const relmq_setup_opts *o, relmq__error *err)
{
	relmq__db db;
	relmq__sigpipe sigpipe;
	relmq__migrated done;
	relmq__index_plan plan[RELMQ__INDEXES];
	relmq__mysql_settings long_timeouts = s->mysql;
	int64_t target = o->schema_version != 0 ? o->schema_version : RELMQ__SCHEMA_BASE;

	if (target < RELMQ__SCHEMA_BASE || target > relmq__schema_newest())
		return relmq__fail(err, RELMQ_EINVAL, 0, "opts: schema_version must be %d to %d, is %lld",
		    RELMQ__SCHEMA_BASE, relmq__schema_newest(), (long long) target);
	if (o->indexes != NULL && strcmp(o->indexes, "needed") != 0 && strcmp(o->indexes, "all") != 0)
		return relmq__fail(err, RELMQ_EINVAL, 0, "opts: indexes must be \"needed\" or \"all\"");

	relmq__sigpipe_hold(&sigpipe);
	relmq_code code = relmq__migrate_open(&db, &long_timeouts, err);
	if (code == RELMQ_OK)
		code = relmq__migrate_with_indexes(
		    &db, s, (int) target, relmq__index_choice_of(o->indexes), log_note, &done, err);
	if (code == RELMQ_OK && o->indexes != NULL)
		code = relmq__indexes_set(&db, s, relmq__index_choice_of(o->indexes), plan, err);

	relmq__db_close(&db);
	relmq__sigpipe_release(&sigpipe);
	return code;
}

relmq_code relmq_migrate(const relmq_setup_opts *opts, relmq_error *err)
{
	relmq__settings s;
	relmq_setup_opts o;
	relmq__error failure = {};

	relmq_code code = configure(&s, &o, opts, &failure);
	if (code == RELMQ_OK)
		code = migrate(&s, &o, &failure);
	relmq__settings_free(&s);
	return relmq__error_return(code, &failure, err);
}

/* --- queues ------------------------------------------------------------------------------- */

static bool is_missing(relmq__conn *conn, const relmq__dlx_queue *q)
{
	relmq__error why = {};
	relmq__queue_info info;
	if (q->work_queue == RELMQ__QUEUE_FOREIGN)
		return false;

	relmq_code code = relmq__queue_inspect(conn, q->queue, &info, &why);
	return code != RELMQ_OK && why.native == AMQP_NOT_FOUND;
}

/* AMQP can neither set nor show a policy. A queue that exists may be from `relmq setup`, so only a new one is worth a
 * warning. */
static relmq_code declare_ladder(relmq__conn *conn, const relmq__dlx_queue *q, relmq__error *err)
{
	bool is_new = is_missing(conn, q);
	relmq_code code = relmq__ladder_declare(conn, q, err);

	if (code == RELMQ_OK)
		RELMQ_LOG(is_new ? RELMQ_LOG_WARN : RELMQ_LOG_INFO, "declare",
		    "queue %s is %s, but the library neither sets nor verifies its policies: unless they are set, "
		    "run `relmq setup` with rabbitmq.management_url, or %s",
		    q->queue, is_new ? "created" : "declared", relmq__shipped("rabbit-policies/apply.sh").path);
	return code;
}

/* Which bindings a running consumer lacks is in the database. Without a consumer nobody lacks one, and the database is
 * left alone: the caller need not have one. */
static relmq_code read_bindings(
    relmq__conn *conn, const relmq__settings *s, const char *queue, relmq__bindings *out, relmq__error *err)
{
	relmq__db db;
	relmq__queue_info info = { 0 };

	relmq_code code = relmq__queue_inspect(conn, queue, &info, err);
	if (code != RELMQ_OK || info.consumers == 0)
		return code != RELMQ_OK && err->native != AMQP_NOT_FOUND ? code : RELMQ_OK;

	code = relmq__db_open_any(&db, &s->mysql, LOCK_WAIT_S, false, err);
	if (code == RELMQ_OK)
		code = relmq__bindings_read(&db, s, out, err);
	relmq__db_close(&db);
	return code;
}

/* Makes no binding that a running consumer lacks, whose handler would get events that it does not know. If
 * `relmq setup` has postponed such a binding, the consumers make it later. */
static relmq_code bind_queue(relmq__conn *conn, const relmq__settings *s, const relmq__dlx_queue *q, relmq__error *err)
{
	const relmq__consumer_queue *entry = relmq__settings_consumed(s, q->queue);
	[[gnu::cleanup(relmq__bindings_free)]] relmq__bindings known = { 0 };
	relmq__binding safe[RELMQ__BINDINGS_MAX];
	char name[RELMQ__BINDING_TEXT_SIZE];
	if (entry == NULL || entry->binding_count == 0)
		return RELMQ_OK;

	relmq_code code = read_bindings(conn, s, q->queue, &known, err);
	if (code != RELMQ_OK)
		return code;

	relmq__consumer_queue with_safe = *entry;
	with_safe.bindings = safe;
	with_safe.binding_count = 0;
	for (const relmq__binding *wanted = entry->bindings; wanted < entry->bindings + entry->binding_count;
	     wanted++) {
		const relmq__queue_binding *b =
		    relmq__bindings_find(&known, q->queue, wanted->exchange, wanted->routing_key);
		if (b == NULL || b->holder[0] == '\0')
			safe[with_safe.binding_count++] = *wanted;
		else if (!b->postponed)
			return relmq__fail(err, RELMQ_ECONFIG, RELMQ_F_FATAL,
			    "a running consumer lacks the binding %s: run `relmq setup`, which postpones it, or stop %s",
			    relmq__binding_text(b, name), b->holder);
	}
	return relmq__ladder_bind(conn, &with_safe, q, err);
}

/* All existing queues are compared first, so that a difference shows before any queue is made. */
static relmq_code declare_on_broker(
    const relmq__settings *s, const relmq__dlx_queue *queues, size_t count, relmq__error *err)
{
	relmq__conn conn = { 0 };
	relmq_code code = relmq__conn_open_any(&conn, &s->rabbitmq, "relmq declare", err);

	for (size_t i = 0; i < count && code == RELMQ_OK; i++)
		code = relmq__ladder_compare(&conn, &queues[i], err);
	for (size_t i = 0; i < count && code == RELMQ_OK; i++)
		code = declare_ladder(&conn, &queues[i], err);
	for (size_t i = 0; i < count && code == RELMQ_OK; i++)
		code = bind_queue(&conn, s, &queues[i], err);

	relmq__conn_close(&conn, true);
	return code;
}

static relmq_code add_queue_row(relmq__db *db, const relmq__queue_rows *rows, const relmq__consumer_settings *c,
    const char *queue, relmq__error *err)
{
	const relmq__consumer_queue *entry = NULL;
	for (size_t i = 0; i < c->queue_count; i++)
		if (strcmp(c->queues[i].queue, queue) == 0)
			entry = &c->queues[i];

	const char *name = entry != NULL ? entry->name : queue;
	relmq_code code = relmq__queue_rows_check_sharing(rows, queue, name, err);
	if (code == RELMQ_OK)
		code = relmq__queue_row_add_named(db, queue, name, err);
	return code == RELMQ_OK && entry != NULL ? relmq__queue_row_set_key_from(db, entry, err) : code;
}

/* Without a broker, declaring a queue or a binding writes its row. A relay with another configuration routes by those
 * rows. */
static relmq_code declare_in_tables(
    const relmq__settings *s, const relmq__dlx_queue *queues, size_t count, relmq__error *err)
{
	relmq__db db;
	relmq__bindings bindings = { 0 };
	relmq__queue_rows rows = { 0 };

	relmq_code code = relmq__db_open_any(&db, &s->mysql, LOCK_WAIT_S, true, err);
	if (code == RELMQ_OK)
		code = relmq__broker_row_require_none(&db, err);
	if (code == RELMQ_OK)
		code = relmq__bindings_read(&db, s, &bindings, err);
	if (code == RELMQ_OK)
		code = relmq__queue_rows_read(&db, &rows, err);

	for (size_t i = 0; i < count && code == RELMQ_OK; i++) {
		code = add_queue_row(&db, &rows, &s->consumer, queues[i].queue, err);
		for (size_t n = 0; n < bindings.count && code == RELMQ_OK; n++)
			if (bindings.all[n].configured && !bindings.all[n].recorded &&
			    strcmp(bindings.all[n].queue, queues[i].queue) == 0)
				code = relmq__binding_add(&db, &bindings.all[n], true, err);
	}

	relmq__queue_rows_free(&rows);
	relmq__bindings_free(&bindings);
	relmq__db_close(&db);
	return code;
}

relmq_code relmq__setup_declare(
    const relmq__settings *s, const relmq__dlx_queue *queues, size_t count, relmq__error *err)
{
	relmq__sigpipe sigpipe;
	relmq__sigpipe_hold(&sigpipe);
	relmq_code code = s->broker == RELMQ__BROKER_NONE ? declare_in_tables(s, queues, count, err)
	                                                  : declare_on_broker(s, queues, count, err);
	relmq__sigpipe_release(&sigpipe);
	return code;
}

relmq_code relmq_declare(const relmq_setup_opts *opts, relmq_error *err)
{
	relmq__settings s;
	relmq_setup_opts o;
	relmq__error failure = {};

	relmq_code code = configure(&s, &o, opts, &failure);
	if (code == RELMQ_OK && s.dlx.queue_count == 0)
		code =
		    relmq__fail(&failure, RELMQ_ECONFIG, RELMQ_F_FATAL, "dlx.queues is empty: name at least one queue");
	if (code == RELMQ_OK)
		code = relmq__setup_declare(&s, s.dlx.queues, s.dlx.queue_count, &failure);

	relmq__settings_free(&s);
	return relmq__error_return(code, &failure, err);
}
