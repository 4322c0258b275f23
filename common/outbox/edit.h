/* outbox/edit.h - changes rows of message_outbox for an operator, a saga's skip or a repair.
 *
 * A relay may have the same row in flight. So each change is one statement that names the old states, and a relay
 * records a refusal only if the row is still as the relay read it. A later confirm clears the row after any change,
 * because the broker has the message. */
#ifndef RELMQ_OUTBOX_EDIT_H
#define RELMQ_OUTBOX_EDIT_H

#include "db/session.h"
#include "outbox/status.h"

/* The property of a row that relmq__outbox_copy_rows() has written: the first exchange and routing key, in hex. */
#define RELMQ__RESENT_FROM "resent_from"

typedef enum relmq__edit_kind {
	/* Makes a FAILED row due now and resets its attempts, so the refusal of an attempt in flight changes nothing.
	 * Makes an ABANDONED row PENDING, not FAILED, because the scan relies on at most one FAILED row for each key. */
	RELMQ__EDIT_RETRY,
	/* Changes the destination of unsent rows, and makes FAILED and ABANDONED rows PENDING. A relay notices that by
	 * itself (publisher/scan/scan.c), and does not record a refusal by the old destination. */
	RELMQ__EDIT_REDIRECT,
	RELMQ__EDIT_YIELD,   /* makes a FAILED row PENDING, so that an earlier row of its key goes first */
	RELMQ__EDIT_SKIP,    /* abandons a PENDING or FAILED row; its key continues when no attempt is in flight */
	RELMQ__EDIT_RESEND,  /* makes a SENT row PENDING */
	RELMQ__EDIT_WITHDRAW /* deletes an unsent row */
} relmq__edit_kind;

typedef struct relmq__outbox_edit {
	relmq__edit_kind kind;
	const char *exchange, *routing_key; /* the new destination of a redirection; NULL: unchanged */
} relmq__outbox_edit;

typedef struct relmq__outbox_header {
	const char *name, *text; /* a byte that is not UTF-8 becomes "?" */
	int64_t number;          /* the value if `text` is NULL */
} relmq__outbox_header;

/** The states of the rows that `kind` changes, a bit each. */
unsigned relmq__outbox_edited_states(relmq__edit_kind kind);
/** Appends " AND o.status IN (...)" for the states, a bit each. */
void relmq__outbox_add_states(relmq__buf *sql, unsigned states);

/** Changes those rows of `ids`, a list of db/list.h, whose state allows the edit. `changed` may be NULL. */
[[nodiscard]] relmq_code relmq__outbox_edit_rows(
    relmq__db *db, relmq__outbox_edit edit, const relmq__buf *ids, uint64_t *changed, relmq__error *err);
/** Writes a PENDING copy of each SENT row of `ids`, in their order, for the work queue `queue` alone. A copy keeps the
 *  message's id and its time of writing. */
[[nodiscard]] relmq_code relmq__outbox_copy_rows(
    relmq__db *db, const relmq__buf *ids, const char *queue, uint64_t *copied, relmq__error *err);
/** Addresses all unsent rows of the work queue `from` to the work queue `to`. Their states stay. */
[[nodiscard]] relmq_code relmq__outbox_change_queue(relmq__db *db, const char *from, const char *to, relmq__error *err);
/** Adds headers to the row `id`, which the caller's transaction has inserted. */
[[nodiscard]] relmq_code relmq__outbox_add_headers(
    relmq__db *db, uint64_t id, const relmq__outbox_header *headers, size_t count, relmq__error *err);

#endif
