/* admin/reconcile/select.h - a side that is a SELECT: a read-only session of its own, whose clock stands
 * still. */
#ifndef RELMQ_ADMIN_RECONCILE_SELECT_H
#define RELMQ_ADMIN_RECONCILE_SELECT_H

#include "admin/reconcile/result.h"
#include "admin/reconcile/sink.h"
#include "db/session.h"

typedef struct relmq__select {
	const char *sql;    /* NULL: not opened */
	relmq__buf stopped; /* holds `sql` if the clock had to be stopped in the text */
	relmq__mysql_settings settings;
	char *password; /* of another server */
	relmq__db db;
	int socket; /* a duplicate, which stays valid when the client library closes its own */
	unsigned columns;
	enum enum_field_types types[RELMQ__CHECK_COLUMNS];
	bool has_json[RELMQ__CHECK_COLUMNS];
	bool lacks_zone; /* the server does not know the name of the check's zone */
} relmq__select;

/** Asks no server. RELMQ_ECONFIG: the text is not one SELECT that returns its rows. */
RELMQ_CHECK relmq_code relmq__select_check(const char *sql, relmq_error *err);
/** Connects and learns the columns, without reading a row. Close `q` after a failure too. */
RELMQ_CHECK relmq_code relmq__select_open(relmq__select *q, const relmq__settings *s, const relmq__check_side *side,
    const relmq__check_result *run, relmq_error *err);
/** A zero struct is allowed. */
void relmq__select_close(relmq__select *q);
/** `zone` is an offset, or has passed relmq__zone_enter(). */
RELMQ_CHECK relmq_code relmq__select_set_zone(relmq__select *q, const char *zone, relmq_error *err);
/** Adds to `form` what the type of a column says. `by_offset`: the session has an offset in place of the zone. */
void relmq__select_form(const relmq__select *q, unsigned column, bool by_offset, relmq__form *form);
/** Runs the SELECT. For a thread that ends afterwards. */
RELMQ_CHECK relmq_code relmq__select_read(relmq__select *q, relmq__sink *sink, relmq_error *err);
/** Makes relmq__select_read() fail at once. Any thread may call this. */
void relmq__select_cancel(const relmq__select *q);

#endif
