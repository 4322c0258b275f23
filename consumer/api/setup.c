/* consumer/api/setup.c - relmq/setup.h: reads the options, connects, and runs the migrations or the declarations. */
#include "consumer/api/setup.h"

#include <relmq/setup.h>

#include <string.h>

#include "base/error.h"
#include "base/log.h"
#include "base/opts.h"
#include "dlx/ladder/ladder.h"
#include "outbox/indexes.h"
#include "program/sigpipe.h"
#include "settings/uri.h"

/* The caller frees `s`, also after a failure. */
static relmq_code configure(relmq__settings *s, relmq_setup_opts *o, const relmq_setup_opts *given, relmq_error *err)
{
	memset(s, 0, sizeof(*s));
	relmq_code code = relmq__opts_read(o, sizeof(*o), given, "RELMQ_SETUP_OPTS_INIT", err);
	return code == RELMQ_OK ? relmq__uri_configure(s, o->config_file, o->config, o->amqp_uri, o->mysql_dsn, err)
	                        : code;
}

/* --- tables ------------------------------------------------------------------------------- */

static void log_note(bool mended, const char *line)
{
	RELMQ_LOG(mended ? RELMQ_LOG_INFO : RELMQ_LOG_WARN, "migrate", "%s", line);
}

static relmq_code migrate(const relmq__settings *s, const relmq_setup_opts *o, relmq_error *err)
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
		code = relmq__migrate_to(&db, &relmq__versions, (int) target, log_note, &done, err);
	if (code == RELMQ_OK && o->indexes != NULL)
		code = relmq__indexes_set(&db, s, strcmp(o->indexes, "all") == 0, plan, err);
	relmq__db_close(&db);
	relmq__sigpipe_release(&sigpipe);
	return code;
}

relmq_code relmq_migrate(const relmq_setup_opts *opts, relmq_error *err)
{
	relmq__settings s;
	relmq_setup_opts o;
	relmq_error failure = RELMQ_ERROR_INIT; /* the caller's may be NULL, and is written only after a failure */
	relmq_code code = configure(&s, &o, opts, &failure);
	if (code == RELMQ_OK)
		code = migrate(&s, &o, &failure);
	relmq__settings_free(&s);
	if (code != RELMQ_OK && err != NULL)
		*err = failure;
	return code;
}

/* --- queues ------------------------------------------------------------------------------- */

/* All existing queues are compared first, so that a difference shows before any queue is made. */
relmq_code relmq__setup_declare(
    const relmq__rabbitmq_settings *broker, const relmq__dlx_queue *queues, size_t count, relmq_error *err)
{
	relmq__conn conn = { 0 };
	relmq__sigpipe sigpipe;
	relmq_error failure = RELMQ_ERROR_INIT; /* each missing queue leaves a 404 here */
	relmq__sigpipe_hold(&sigpipe);
	relmq_code code = relmq__conn_open_any(&conn, broker, "relmq declare", &failure);
	for (size_t i = 0; i < count && code == RELMQ_OK; i++)
		code = relmq__ladder_compare(&conn, &queues[i], &failure);
	for (size_t i = 0; i < count && code == RELMQ_OK; i++)
		code = relmq__ladder_declare(&conn, &queues[i], &failure);
	relmq__conn_close(&conn, true);
	relmq__sigpipe_release(&sigpipe);
	if (code != RELMQ_OK && err != NULL)
		*err = failure;
	return code;
}

relmq_code relmq_declare(const relmq_setup_opts *opts, relmq_error *err)
{
	relmq__settings s;
	relmq_setup_opts o;
	relmq_code code = configure(&s, &o, opts, err);
	if (code == RELMQ_OK && s.dlx.queue_count == 0)
		code = relmq__fail(err, RELMQ_ECONFIG, RELMQ_F_FATAL, "dlx.queues is empty: name at least one queue");
	if (code == RELMQ_OK)
		code = relmq__setup_declare(&s.rabbitmq, s.dlx.queues, s.dlx.queue_count, err);
	relmq__settings_free(&s);
	return code;
}
