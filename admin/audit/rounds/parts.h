/* admin/audit/rounds/parts.h - what the files of this folder offer each other. Times are microseconds since 1970, by
 * the database's clock. */
#ifndef RELMQ_ADMIN_AUDIT_ROUNDS_PARTS_H
#define RELMQ_ADMIN_AUDIT_ROUNDS_PARTS_H

#include "admin/audit/rounds/audit.h"
#include "base/failpoint.h"

/* The cursor stays so far behind the watermark, because a row's time of sending is taken before its commit. */
#define RELMQ__AUDIT_LAG_US (RELMQ_FAIL_NUMBER("audit.lag_ms", 5000) * 1000)
/* A message that was not found is sought again when the watermark is so far past that search. The broker may have
 * written it to a dead connection, which the consumer notices only after two heartbeats. */
#define RELMQ__AUDIT_GRACE_US(s) \
	(2000 *                  \
	    RELMQ_FAIL_NUMBER("audit.lag_ms", (s)->rabbitmq.heartbeat_ms > 5000 ? (s)->rabbitmq.heartbeat_ms : 5000))

#define RELMQ__AUDIT_LOCK "LEFT(CONCAT('relmq.audit.', SHA2(DATABASE(), 256)), 64)"

/* SQL about a row of the outbox. */
#define RELMQ__HAS_PROPERTY(name) "JSON_EXTRACT(properties, '$." name "') IS NOT NULL"

/* --- watermark.c ---------------------------------------------------------------------------------- */

/** Does no I/O. */
relmq__watermark relmq__watermark_of(const relmq__snapshot *s, const relmq__seen_queue *q);

/* --- failed.c -------------------------------------------------------------------------------- */

/** `watermark_us` is the queue's watermark, or 0. With an `emptied_us` of -1, also notes in relmq_audit whether the
 *  parking queue is empty, and takes that time from there. */
[[nodiscard]] relmq_code relmq__failed_read(relmq__db *db, const relmq__snapshot *s, const relmq__seen_queue *q,
    int64_t watermark_us, int64_t emptied_us, relmq__failed *f, relmq__error *err);

/* --- store.c --------------------------------------------------------------------------------- */

typedef struct relmq__cursor {
	int64_t at_us, id;
} relmq__cursor;

typedef struct relmq__sought { /* a row of message_sought */
	const char *id;
	size_t id_len;
	relmq__sought_state state;
	int64_t written_us, sent_us;
	int64_t
	    due_us; /* only as read: the time that the last search has set for this one; 0: it is new, or has moved */
	bool has_priority;
	bool may_vanish;  /* has an expiration, or went through an exchange whose rule is not known */
	int64_t retry_us; /* only to write RELMQ__SOUGHT_RETRYING: when the retry is overdue */
} relmq__sought;

typedef struct relmq__sought_page {
	const relmq__sought *all;
	size_t count;
	bool are_new;       /* the cursor has just met them: one that was missing stays so, unless it was found */
	bool may_have_rows; /* message_sought may have some of them */
	int64_t unjudged;
	relmq__cursor cursor;
} relmq__sought_page;

/** Reads the cursor. First moves it, and the audit's beginning, past what cannot be audited any more. */
[[nodiscard]] relmq_code relmq__cursor_open(
    relmq__db *db, const relmq__settings *s, const relmq__subscriber *to, relmq__cursor *out, relmq__error *err);
/** In one transaction: stores the messages' states, counts the unjudged ones, and stores the cursor. */
[[nodiscard]] relmq_code relmq__sought_store(
    relmq__db *db, const relmq__settings *s, const char *queue, const relmq__sought_page *page, relmq__error *err);
/** Deletes some given-up messages of the queue that are older than every sent row, and tells whether it had any. */
[[nodiscard]] relmq_code relmq__sought_purge(relmq__db *db, const char *queue, bool *had_given_up, relmq__error *err);
/** Adds the sent messages whose state in message_failure is of this span, and leaves them with the broker. The cursor
 *  may have passed such a message while it was safe in message_deferred. They are due at once. */
[[nodiscard]] relmq_code relmq__sought_add_failed(
    relmq__db *db, const char *queue, int64_t from_us, int64_t until_us, relmq__error *err);
/** Makes the messages due that have moved in this span since they were last seen: those that were parked after a retry,
 *  and those that were replayed. They get the state RELMQ__SOUGHT_PARKED until they are sought. */
[[nodiscard]] relmq_code relmq__sought_note_moves(
    relmq__db *db, const char *queue, int64_t from_us, int64_t until_us, relmq__error *err);
/** Notes this round's count of the parking queue, and reads relmq__failed.emptied_us. */
[[nodiscard]] relmq_code relmq__audit_note_parking(
    relmq__db *db, const char *queue, bool is_empty, int64_t watermark_us, int64_t *emptied_us, relmq__error *err);
/** Sums the queue's rows of message_sought up in relmq_audit. Unless `moves_on`, accounted_at stays. It also stays
 *  while a message has moved and has not been sought since, because the cursor has passed that move already. */
[[nodiscard]] relmq_code relmq__audit_sum_up(
    relmq__db *db, const char *queue, const char *obstacle, bool moves_on, int64_t patience_ms, relmq__error *err);
/** SQL for the lock of a service's rounds, in `name`. Each service has its own, so a slow one delays no other. */
const char *relmq__audit_lock_of(relmq__buf *name, const char *service);

/* --- services.c ------------------------------------------------------------------------------ */

/** The service's queues to audit, each with its `name` and `audit.missing`. Free `*out`, which starts as NULL. */
[[nodiscard]] relmq_code relmq__audit_list_service(relmq__db *db, const relmq__snapshot *s,
    const relmq__service_answer *from, relmq__seen_queue **out, size_t *count, relmq__error *err);

#endif
