/* admin/checks/parts.h - what the files of this folder offer each other, from the lowest file upwards. */
#ifndef RELMQ_ADMIN_CHECKS_PARTS_H
#define RELMQ_ADMIN_CHECKS_PARTS_H

#include <signal.h>
#include <stdatomic.h>

#include "admin/checks/form.h"
#include "admin/checks/line.h"
#include "admin/checks/result.h"
#include "admin/checks/sorter.h"
#include "base/buf.h"
#include "db/session.h"
#include "program/progress.h"

/* --- sink.c ---------------------------------------------------------------------------------- */

/* Where the rows of one side go, whether a SELECT or a command delivers them. */

typedef struct relmq__sink {
	relmq__sorter *sorter;
	relmq__normal_form key_form;
	relmq__buf key_room; /* a buffer for keys, which the sink's owner frees */
	unsigned columns;
	_Atomic uint64_t rows; /* another thread may read this */
	atomic_bool cancelled; /* another thread may set this */
} relmq__sink;

/** RELMQ_EINVAL: the key is NULL, or an item is too long. */
[[nodiscard]] relmq_code relmq__sink_add(
    relmq__sink *sink, const relmq__check_value items[RELMQ__CHECK_COLUMNS], relmq__error *err);

/* --- select.c -------------------------------------------------------------------------------- */

/* A side that is a SELECT: a read-only session of its own, in which NOW() is fixed at the run's start. */

typedef struct relmq__sql_side {
	const char *sql;    /* NULL: not opened */
	relmq__buf stopped; /* holds `sql` if NOW() and the like had to be replaced in its text */
	relmq__mysql_settings settings;
	char *password; /* of a server in reconcile.servers; or NULL */
	relmq__db db;
	int socket; /* a duplicate of the session's socket, valid even after the client library closes its own */
	unsigned columns;
	enum enum_field_types types[RELMQ__CHECK_COLUMNS];
	bool has_json[RELMQ__CHECK_COLUMNS];
	bool lacks_zone; /* the server does not know the name of the check's zone */
} relmq__sql_side;

/** Connects and learns the columns, without reading a row. Close `q` after a failure too. */
[[nodiscard]] relmq_code relmq__sql_side_open(relmq__sql_side *q, const relmq__settings *s,
    const relmq__check_side *side, const relmq__check_result *run, relmq__error *err);
/** Also accepts a zeroed struct. */
void relmq__sql_side_close(relmq__sql_side *q);
/** `zone` is an offset, or has passed relmq__zone_enter(). */
[[nodiscard]] relmq_code relmq__sql_side_set_zone(relmq__sql_side *q, const char *zone, relmq__error *err);
/** Adds to `form` what the type of a column says. `by_offset`: the session has an offset in place of the zone. */
void relmq__sql_side_form(const relmq__sql_side *q, unsigned column, bool by_offset, relmq__normal_form *form);
/** Runs the SELECT into `sink`. Calls mysql_thread_end(), so the calling thread must end afterwards. */
[[nodiscard]] relmq_code relmq__sql_side_read(relmq__sql_side *q, relmq__sink *sink, relmq__error *err);
/** Makes relmq__sql_side_read() fail at once. Any thread may call this. */
void relmq__sql_side_cancel(const relmq__sql_side *q);

/* --- side_command.c -------------------------------------------------------------------------- */

/** Runs a side that is a command, and passes its rows to `sink`. Blocks until the command has ended or the sink is
 *  cancelled. Only exit status 0 is a success. `look` is the look's number, from 1. */
[[nodiscard]] relmq_code relmq__output_read(
    const relmq__check_side *side, const relmq__check_result *run, int look, relmq__sink *sink, relmq__error *err);

/* --- look.c ---------------------------------------------------------------------------------- */

/** What the main thread attends to during long work: signals, the progress line, and the session that holds the check's
 *  lock. */
typedef struct relmq__supervision {
	const char *name; /* of the check */
	const volatile sig_atomic_t *stop;
	relmq__db *db;
	relmq__progress_line progress;
} relmq__supervision;

/** Checks for a stop signal and for the session with the lock, and fails if the run must end. The text is the progress
 *  line, which only a terminal gets. */
[[nodiscard]] relmq_code relmq__supervision_tick(relmq__supervision *p, relmq__error *err, const char *fmt, ...)
    __attribute__((format(printf, 3, 4)));

typedef struct relmq__look {
	int number; /* from 1, set by the caller */
	relmq__sorter *expected, *found;
	relmq__normal_form value_form;
	const char *keys_only; /* the name of a side without values, or NULL */
} relmq__look;

/** One look: reads both sides at the same time, each in a thread, into sorted lists. Sets the row counts and
 *  `has_msg_ids` of `run`. When a side fails, the other is cancelled. Free `look` in any case. */
[[nodiscard]] relmq_code relmq__look_read(relmq__look *look, const relmq__settings *s, relmq__check_result *run,
    relmq__supervision *supervision, relmq__error *err);
void relmq__look_free(relmq__look *look);

/* --- compare.c ------------------------------------------------------------------------------- */

/** Finds where the sides of a check differ. Takes `check` and `started_us` from `run`, and sets outcome, rows, counts
 *  and findings. Looks again while a finding is new or changing, up to five looks. The caller has entered the check's
 *  zone, and frees the findings in any case. */
[[nodiscard]] relmq_code relmq__check_compare(
    const relmq__settings *s, relmq__check_result *run, relmq__supervision *supervision, relmq__error *err);

/* --- history.c ------------------------------------------------------------------------------- */

/* The rows of message_check, and the lock that allows one run of a check at a time. The name of a check needs no
 * escaping. */

/** Takes the check's named lock, without waiting. The lock ends with the session, so a killed run leaves none. */
[[nodiscard]] relmq_code relmq__check_lock(relmq__db *db, const char *name, bool *taken, relmq__error *err);
/** Call before closing the session: the server notices a closed session only a moment later, and the next run may ask
 *  for the lock before that. */
void relmq__check_unlock(relmq__db *db, const char *name);
/** Sets the start of `run`, and each side's usual number of rows. *last_ms is the start of the last complete run, or
 *  0. */
[[nodiscard]] relmq_code relmq__check_begin(
    relmq__db *db, relmq__check_result *run, int64_t *last_ms, relmq__error *err);
/** Writes a complete run to message_check, and sets its id. Its row counts become the usual ones unless `shrunk` is
 *  set. */
[[nodiscard]] relmq_code relmq__check_record(
    relmq__db *db, relmq__check_result *run, const relmq__buf *examples, relmq__error *err);
[[nodiscard]] relmq_code relmq__check_record_failure(
    relmq__db *db, const relmq__check_result *run, const char *why, relmq__error *err);
/** Notes the repairs of a recorded run. `accepted`: its row counts become the usual ones, although a side has
 *  shrunk. */
[[nodiscard]] relmq_code relmq__check_amend(
    relmq__db *db, const relmq__check_result *run, uint64_t repaired, bool accepted, relmq__error *err);
/** Deletes old rows of one check, but not its last run or its last complete run. */
[[nodiscard]] relmq_code relmq__check_purge(relmq__db *db, const char *name, int64_t retention_ms, relmq__error *err);

/* --- print.c --------------------------------------------------------------------------------- */

/* Prints a complete run as text. `limit` is the number of keys to show of each kind. */

[[nodiscard]] relmq_code relmq__check_print(const relmq__check_result *run, uint64_t limit, relmq__error *err);
/** Adds members to the JSON object in `out`, and flushes `out` to stdout after each finding. */
[[nodiscard]] relmq_code relmq__check_print_json(
    const relmq__check_result *run, uint64_t limit, relmq__buf *out, relmq__error *err);
/** Appends the JSON array for message_check.examples. */
[[nodiscard]] relmq_code relmq__check_examples(const relmq__check_result *run, relmq__buf *out, relmq__error *err);

#endif
