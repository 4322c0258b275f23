/* admin/reconcile/parts.h - what the files of this folder offer each other, from the lowest file upwards. */
#ifndef RELMQ_ADMIN_RECONCILE_PARTS_H
#define RELMQ_ADMIN_RECONCILE_PARTS_H

#include <signal.h>
#include <stdatomic.h>

#include "admin/reconcile/form.h"
#include "admin/reconcile/line.h"
#include "admin/reconcile/result.h"
#include "admin/reconcile/sorter.h"
#include "base/buf.h"
#include "db/session.h"
#include "program/progress.h"

/* --- sink.c ---------------------------------------------------------------------------------- */

/* Where the rows of one side go, whether a SELECT or a command delivers them. */

typedef struct relmq__sink {
	relmq__sorter *sorter;
	relmq__form key_form;
	relmq__buf key_room; /* the owner frees it */
	unsigned columns;
	_Atomic uint64_t rows; /* another thread may read this */
	atomic_bool cancelled; /* another thread may set this */
} relmq__sink;

/** RELMQ_EINVAL: the key is NULL, or an item is too long. */
RELMQ_CHECK relmq_code relmq__sink_add(
    relmq__sink *sink, const relmq__check_value items[RELMQ__CHECK_COLUMNS], relmq_error *err);

/* --- select.c -------------------------------------------------------------------------------- */

/* A side that is a SELECT: a read-only session of its own, whose clock stands still. */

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

/* --- side_command.c -------------------------------------------------------------------------- */

/* A side that is a command: runs the command and reads its output. */

/** Blocks until the command has ended or the sink is cancelled. Only exit status 0 is a success. `look` is 1 or 2. */
RELMQ_CHECK relmq_code relmq__output_read(
    const relmq__check_side *side, const relmq__check_result *run, int look, relmq__sink *sink, relmq_error *err);

/* --- look.c ---------------------------------------------------------------------------------- */

/* One look: reads both sides at the same time, each in a thread, into sorted lists. */

/** What the main thread attends to during long work: signals, the progress line, and the session that holds the check's
 *  lock. */
typedef struct relmq__heartbeat {
	const char *name; /* of the check */
	const volatile sig_atomic_t *stop;
	relmq__db *db;
	relmq__progress progress;
} relmq__heartbeat;

/** The text is the progress, which only a terminal gets. Fails when the run must end. */
RELMQ_CHECK relmq_code relmq__heartbeat_tick(relmq__heartbeat *p, relmq_error *err, const char *fmt, ...)
    __attribute__((format(printf, 3, 4)));

typedef struct relmq__look {
	int number; /* from 1, set by the caller */
	relmq__sorter *expected, *found;
	relmq__form value_form;
	const char *keys_only; /* the name of a side without values, or NULL */
} relmq__look;

/** Sets the rows and `has_msg_ids` of `run`. When a side fails, the other is cancelled. Free `look` in any case. */
RELMQ_CHECK relmq_code relmq__look_read(relmq__look *look, const relmq__settings *s, relmq__check_result *run,
    relmq__heartbeat *heartbeat, relmq_error *err);
void relmq__look_free(relmq__look *look);

/* --- compare.c ------------------------------------------------------------------------------- */

/* Finds where the sides of a check differ, in up to five looks. */

/** Takes `check` and `started_us` from `run`, and sets outcome, rows, counts and findings. A look follows as long as
 *  a finding is new or changing. The caller has entered the check's zone, and frees the findings in any case. */
RELMQ_CHECK relmq_code relmq__check_compare(
    const relmq__settings *s, relmq__check_result *run, relmq__heartbeat *heartbeat, relmq_error *err);

/* --- history.c ------------------------------------------------------------------------------- */

/* The rows of message_check, and the lock that allows one run of a check at a time. The name of a check needs no
 * escaping. */

/** Does not wait. The lock ends with the session, so a killed run leaves none. */
RELMQ_CHECK relmq_code relmq__check_lock(relmq__db *db, const char *name, bool *taken, relmq_error *err);
/** The server notices a closed session only a moment later, and the next run may come before that. */
void relmq__check_unlock(relmq__db *db, const char *name);
/** Sets the start and the usual rows of `run`. *last_ms is the start of the last complete run, or 0. */
RELMQ_CHECK relmq_code relmq__check_begin(relmq__db *db, relmq__check_result *run, int64_t *last_ms, relmq_error *err);
/** Writes the row of a complete run and sets its id. The run's rows become the usual ones unless `shrunk` is set. */
RELMQ_CHECK relmq_code relmq__check_record(
    relmq__db *db, relmq__check_result *run, const relmq__buf *examples, relmq_error *err);
RELMQ_CHECK relmq_code relmq__check_record_failure(
    relmq__db *db, const relmq__check_result *run, const char *why, relmq_error *err);
/** Notes the repairs of a recorded run. `accepted`: its rows become the usual ones. */
RELMQ_CHECK relmq_code relmq__check_amend(
    relmq__db *db, const relmq__check_result *run, uint64_t repaired, bool accepted, relmq_error *err);
/** Deletes old rows of one check, but not its last run or its last complete run. */
RELMQ_CHECK relmq_code relmq__check_purge(relmq__db *db, const char *name, int64_t retention_ms, relmq_error *err);

/* --- print.c --------------------------------------------------------------------------------- */

/* Shows a complete run to people and to programs. `limit` is the number of keys of each kind. */

RELMQ_CHECK relmq_code relmq__check_print(const relmq__check_result *run, uint64_t limit, relmq_error *err);
/** Adds members to the JSON object in `out`, and flushes `out` to stdout after each finding. */
RELMQ_CHECK relmq_code relmq__check_print_json(
    const relmq__check_result *run, uint64_t limit, relmq__buf *out, relmq_error *err);
/** Appends the JSON array for message_check.examples. */
RELMQ_CHECK relmq_code relmq__check_examples(const relmq__check_result *run, relmq__buf *out, relmq_error *err);

#endif
