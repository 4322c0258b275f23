/* admin/audit/services/subscriber.h - what the audit and `relmq resend` need to know of a queue's consumers. It has one
 * form, whether this database or another service has them. Times are microseconds since 1970, by this database's
 * clock. */
#ifndef RELMQ_ADMIN_AUDIT_SERVICES_SUBSCRIBER_H
#define RELMQ_ADMIN_AUDIT_SERVICES_SUBSCRIBER_H

#include "admin/audit/services/answer.h"
#include "admin/lookup/where.h"
#include "mq/amqp.h"
#include "records/queues/retired.h"
#include "records/reports/report.h"
#include "records/routes/bindings.h"

typedef struct relmq__watermark {
	int64_t at_us;    /* what the queue got before this time is neither ready nor unacknowledged; 0: not known */
	bool none_ready;  /* the same holds for messages with a priority */
	bool begins_anew; /* what was sent until now cannot be audited */
	const char *obstacle; /* why at_us is 0, or why the audit begins anew; else "". Borrowed. */
} relmq__watermark;

typedef struct relmq__failed {
	bool has_unrecorded; /* the parking queue may have messages that no table knows */
	bool has_reader;     /* a consumer of the parking queue may hold messages; implies has_unrecorded */
	int64_t unexplained; /* if above 0: at most so many messages that no table knows are parked */
	bool lacks_parked;   /* the parking queue has some messages, but fewer than the tables say */
	bool is_empty;       /* the parking queue was empty at the last count */
	int64_t emptied_us;  /* what was parked until this time has left the parking queue; 0: not known */
} relmq__failed;

typedef struct relmq__expected {
	const char *exchange, *pattern; /* pattern NULL: the exchange ignores routing keys */
	int64_t since_us;               /* set-up has recorded the binding, and makes it next */
	bool is_certain;                /* the exchange's rule is known */
} relmq__expected;

typedef struct relmq__subscriber { /* borrows its texts from a snapshot, or from `answer` */
	const char *queue, *inbox;
	relmq__watermark watermark;
	int64_t forgotten_us; /* a message that was written earlier may be done, although the inbox lacks its id */
	bool lacks_retention; /* forgotten_us is only what the oldest id in the inbox proves */
	relmq__failed failed;
	relmq__expected bindings[RELMQ__BINDINGS_MAX];
	size_t binding_count;
	relmq__former_queues former; /* were renamed to this queue */

	/* Only of another service. */
	relmq__service_answer answer; /* answer.service is NULL for a queue of this database */
	int64_t ahead_us;             /* this database's clock is ahead of the service's by at most so much */
	int64_t restored_us; /* by its own clock, when the service last noticed that its database went back; 0: never */
} relmq__subscriber;

/* --- own_queue.c: `to` has `queue` and `inbox` ----------------------------------------------- */

/** Sets `bindings`, which borrow from `all`. */
[[nodiscard]] relmq_code relmq__subscriber_read_bindings(
    relmq__subscriber *to, relmq__db *db, const relmq__settings *s, const relmq__bindings *all, relmq__error *err);
/** Sets `forgotten_us`, `lacks_retention` and `former`; also `watermark`, if other databases share the queue. */
[[nodiscard]] relmq_code relmq__subscriber_read_inbox(
    relmq__subscriber *to, relmq__db *db, const relmq__settings *s, int64_t now_us, relmq__error *err);
/** Like relmq__loss_given_up(), for any subscriber and its former queues. */
[[nodiscard]] relmq_code relmq__subscriber_given_up(
    const relmq__subscriber *to, relmq__db *db, bool of_database, int64_t *until_us, relmq__error *err);
/** Whether what was sent to `queue` at `sent_us` is any subscriber's, now or before a rename. Does no I/O. */
bool relmq__subscriber_is_named(const relmq__subscriber *to, const char *queue, int64_t sent_us);
/** The binding by which any subscriber expects an event that was sent at `sent_us`, or NULL. Does no I/O. */
const relmq__expected *relmq__subscriber_expects(
    const relmq__subscriber *to, const char *exchange, amqp_bytes_t routing_key, int64_t sent_us);

/* --- subscriber.c ---------------------------------------------------------------------------- */

/* The next two functions block for the service's time-out at most. After a failure that is not the service's refusal of
 * this one queue, `answer.why` is set, and further calls fail at once. */

/** Fills in a subscriber that has `queue`, `answer.service` and `failed.emptied_us`. Free answer.json afterwards,
 *  but not between calls. */
[[nodiscard]] relmq_code relmq__subscriber_ask(relmq__subscriber *to, relmq__db *db, relmq__error *err);
/** Like relmq__where_find(), for at most RELMQ__ANSWER_IDS messages; sets only `state`, `at_us` and `is_redirected`.
 *  Unless `names` is NULL, also fills it as relmq__where_renamed() does, but with 1 at most. */
[[nodiscard]] relmq_code relmq__subscriber_find(
    relmq__subscriber *at, relmq__where *all, size_t count, unsigned *names, relmq__error *err);

/* The answering side. */

[[nodiscard]] relmq_code relmq__subscriber_write(
    relmq__buf *out, relmq__db *db, const relmq__subscriber *own, relmq__error *err);
/** `ids` is the field that relmq__subscriber_find() sends. RELMQ_EINVAL: it is not. */
[[nodiscard]] relmq_code relmq__subscriber_write_ids(relmq__buf *out, relmq__finder *f, const char *queue,
    const char *inbox, const char *ids, bool with_renamed, relmq__error *err);

#endif
