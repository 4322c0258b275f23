/* consumer/trial/parts.h - what the files of this folder share. */
#ifndef RELMQ_CONSUMER_TRIAL_PARTS_H
#define RELMQ_CONSUMER_TRIAL_PARTS_H

#include "consumer/delivery/delivery.h"
#include "consumer/queue/work_queue.h"

enum { RELMQ__TRIAL_LOCK_WAIT_S = 5 };

typedef struct relmq__trial relmq__trial;

struct relmq__trial {
	const relmq__settings *settings;
	relmq__work_queue queue; /* without a handler, if that is a plugin and `may_act` is false */
	bool may_act;
	bool has_compared;           /* the configuration with that of the running consumers */
	relmq__mysql_settings mysql; /* of `db`: the configured ones, with the handler's time-out */
	relmq__db db;                /* a new session for each message, so that no user variable carries over */
	char xid[64];                /* of the XA transaction; "": the server has no XA */
	bool is_restored, lasts;     /* relmq__trial_restore() has run; it found changes that no rollback undoes */
	int64_t last_row;            /* the highest id in message_outbox before the handler; -1: not known */
};

/* --- print.c --------------------------------------------------------------------------------- */

/** Prints a line, and escapes each byte that could harm a terminal. */
void relmq__trial_say(const char *fmt, ...) __attribute__((format(printf, 1, 2)));
/** Prints the beginning of a payload of `size` bytes, indented. */
void relmq__trial_say_body(const char *bytes, size_t len, size_t size);

/* --- transaction.c --------------------------------------------------------------------------- */

/** Begins an XA transaction, which no statement can commit. On a server without XA, begins a plain one; `xid` is "". */
[[nodiscard]] relmq_code relmq__trial_begin(relmq__trial *t, relmq__error *err);
/** Call after the handler: undoes what it has done to the session. */
[[nodiscard]] relmq_code relmq__trial_restore(relmq__trial *t, relmq__error *err);
/** Prints the rows that the transaction has added to the outbox. */
[[nodiscard]] relmq_code relmq__trial_say_emits(relmq__trial *t, relmq__error *err);
/** Rolls back, says so, and closes the session. */
void relmq__trial_roll_back(relmq__trial *t);

/* --- lasting.c ------------------------------------------------------------------------------- */

/** Says in `why` what a statement may change for good: a table without transactions, a file, or
 *  the server's variables and sessions; nothing if there is none. Follows names through the views, triggers and
 *  routines that the account sees, and errs on the safe side. */
[[nodiscard]] relmq_code relmq__trial_find_lasting(
    relmq__trial *t, const char *sql, relmq__buf *why, relmq__error *err);

/* --- statements.c ---------------------------------------------------------------------------- */

/** For `sql`: says which of the message's statements no rollback would undo. */
[[nodiscard]] relmq_code relmq__trial_check_statements(
    relmq__trial *t, relmq_delivery *d, bool *lasts, relmq__error *err);
/** Runs the `sql` handler, and prints each statement with its values and its result. */
relmq_verdict relmq__trial_run_statements(relmq__trial *t, relmq_delivery *d, relmq__buf *scratch);

/* --- once_per.c ------------------------------------------------------------------------------ */

/** For a delivery with a step: names it, and sets `once.found`. If the step is done, prints that as the outcome. A
 *  repair may move to REJECT. */
[[nodiscard]] relmq_code relmq__trial_say_step(relmq__trial *t, relmq_delivery *d, relmq__error *err);
/** After that: whether a consumer could repeat the effect of a call that is made now. */
bool relmq__trial_may_repeat_step(const relmq_delivery *d);

/* --- call.c ---------------------------------------------------------------------------------- */

/** Prints what an external handler would get. */
[[nodiscard]] relmq_code relmq__trial_say_request(const relmq__trial *t, relmq_delivery *d, relmq__error *err);
/** Makes one call. The delivery has no verdict if the service never had it; the log says why. */
[[nodiscard]] relmq_code relmq__trial_call(relmq__trial *t, relmq_delivery *d, relmq__error *err);

/* --- twice.c --------------------------------------------------------------------------------- */

/** Like relmq__trial_call(), but repeats a successful call, and says after each answer whether the service's claim is
 *  committed. The delivery has the last call's verdict. */
[[nodiscard]] relmq_code relmq__trial_call_and_repeat(relmq__trial *t, relmq_delivery *d, relmq__error *err);

#endif
