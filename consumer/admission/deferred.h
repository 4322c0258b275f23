/* consumer/admission/deferred.h - how a worker writes message_deferred. A message with RETRY begins a list. If that
 * is the list of its key, later messages of the key are appended. held_keys/deferred_keys.h takes them from there.
 * Knows no AMQP and no thread.
 *
 * A worker that appends keeps a row of the list locked, and the key scheduler needs that lock to remove the row. So a
 * list cannot end between being found and being appended to. */
#ifndef RELMQ_CONSUMER_ADMISSION_DEFERRED_H
#define RELMQ_CONSUMER_ADMISSION_DEFERRED_H

#include "consumer/delivery/bodies.h"
#include "records/waiting/deferred_table.h"

typedef struct relmq__deferred {
	relmq__db *db;
	const relmq__bodies *bodies;
	bool full;         /* set by the worker: the table is full, so only a held key may add rows */
	bool saw_no_lists; /* set by relmq__deferred_follow(): no key of the consumer had a list */
	relmq__buf sql;
	relmq__deferred_table table;
	relmq__multi_query multi;
	int64_t cost_ms; /* time spent on locked lists; halved whenever other deliveries go on */
} relmq__deferred;

void relmq__deferred_free(relmq__deferred *deferred);

/** False for a delivery that is never appended to a list: it has no key, or comes from a list. */
bool relmq__deferred_may_follow(const relmq_delivery *d);
/** Builds a SELECT that fails if the delivery's key has a list. It returns a row if any other key of the consumer has
 *  one. */
void relmq__deferred_build_guard(relmq__buf *sql, const relmq_delivery *d);

/** Appends those of ds[0..n) whose key has a list, in order and in one transaction (all QUEUED, one consumer, no id
 *  twice). Sorts `ds` into three groups.
 *
 * The first `settled` are DEFERRED, DUPLICATE, or REJECT with a reason if the table cannot take them. The next `unheld`
 *  have no list and may run. The rest cannot join their lists now, and wait until not_before_ms.
 *
 * RELMQ_EDB: an outage; nothing is settled. */
[[nodiscard]] relmq_code relmq__deferred_follow(
    relmq__deferred *deferred, relmq_delivery **ds, size_t n, size_t *settled, size_t *unheld, relmq__error *err);

/** Writes a delivery in state RETRY as the first row of the list that key.on_retry names, due in `delay_ms`; if another
 *  consumer has begun its key's list meanwhile, behind that. The delivery becomes DEFERRED, DUPLICATE, or REJECT if the
 *  table cannot take it. */
[[nodiscard]] relmq_code relmq__deferred_begin(
    relmq__deferred *deferred, relmq_delivery *d, int64_t delay_ms, relmq__error *err);

/** As relmq__deferred_prepare(), for a message that has failed. RELMQ_ETOOBIG also if its key is too long to hold. */
[[nodiscard]] relmq_code relmq__deferred_prepare_failed(
    relmq__deferred *deferred, relmq_delivery *d, relmq__error *err);
/** Whether the delivery's key has a list. */
[[nodiscard]] relmq_code relmq__deferred_has_list(
    relmq__deferred *deferred, const relmq_delivery *d, bool *has_list, relmq__error *err);
/** In the caller's transaction: writes a prepared delivery that has failed to the end of its key's list, and reads the
 *  position of its row; 0: the id had a row already, which only counts a copy. Changes no state. */
[[nodiscard]] relmq_code relmq__deferred_write_failed(
    relmq__deferred *deferred, relmq_delivery *d, uint64_t *position, relmq__error *err);
/** Rejects a message that message_deferred cannot take, with a reason that says what it could not do. */
void relmq__deferred_refuse(relmq_delivery *d, const char *why);

/** Counts the consumer's lists that no parked message holds, up to `max`. */
[[nodiscard]] relmq_code relmq__deferred_count_lists(
    relmq__deferred *deferred, const char *consumer, int64_t max, int64_t *lists, relmq__error *err);
/** Counts the consumer's retries, up to `max`: the first rows of lists that have used an attempt, and are not
 *  parked. */
[[nodiscard]] relmq_code relmq__deferred_count_retries(
    relmq__deferred *deferred, const char *consumer, int64_t max, int64_t *retries, relmq__error *err);
/** Counts the consumer's rows in message_deferred, up to `max`. */
[[nodiscard]] relmq_code relmq__deferred_count(
    relmq__deferred *deferred, const char *consumer, int64_t max, int64_t *rows, relmq__error *err);
/** Adds the headers that a message needs in message_deferred. RELMQ_ETOOBIG: the table cannot take the message. */
[[nodiscard]] relmq_code relmq__deferred_prepare(relmq__deferred *deferred, relmq_delivery *d, relmq__error *err);
/** Writes prepared deliveries to the ends of their lists, in one transaction, and changes no state. The row of a
 *  delivery with `deferral.leads` is due at once, unless its key has a list already. */
[[nodiscard]] relmq_code relmq__deferred_write(
    relmq__deferred *deferred, relmq_delivery *const *ds, size_t n, relmq__error *err);

#endif
