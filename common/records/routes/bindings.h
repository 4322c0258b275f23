/* records/routes/bindings.h - the bindings that the configuration names, joined with those that `relmq setup` has
 * recorded in relmq_binding. The rows also show the subscriptions of other services, whose files a program never
 * sees. */
#ifndef RELMQ_RECORDS_ROUTES_BINDINGS_H
#define RELMQ_RECORDS_ROUTES_BINDINGS_H

#include "db/session.h"
#include "records/queues/ladder_names.h"
#include "records/reports/report.h"

enum { RELMQ__BINDING_TEXT_SIZE = 3 * RELMQ__QUEUE_NAME_SIZE + 8 };

typedef struct relmq__queue_binding {
	char queue[RELMQ__QUEUE_NAME_SIZE], exchange[256], routing_key[256];
	bool configured, recorded;
	bool dropped; /* recorded or postponed, but removed from its queue's entry in consumer.queues */
	bool guarded, postponed, consumed; /* it has a row in relmq_binding_guard, and that row's columns */
	char holder[100];                  /* if not recorded: a live consumer of the queue that lacks it; or "" */
} relmq__queue_binding;

typedef struct relmq__bindings {
	relmq__queue_binding *all; /* each once, sorted by queue, exchange and routing key */
	size_t count;
	size_t
	    removed; /* more entries, after those: removed bindings that are not configured, and still have a guard */
	bool unreadable; /* the table is missing, or the account may not read it */
} relmq__bindings;

/** Takes no lock. With a NULL `db`, and after the failure of an unreadable table, only the configured bindings are
 *  listed. Free `out` also after a failure. */
[[nodiscard]] relmq_code relmq__bindings_read(
    relmq__db *db, const relmq__settings *s, relmq__bindings *out, relmq__error *err);
/** The binding with these names, borrowed; or NULL. */
const relmq__queue_binding *relmq__bindings_find(
    const relmq__bindings *bindings, const char *queue, const char *exchange, const char *routing_key);
void relmq__bindings_free(relmq__bindings *bindings);

/** Records a new binding, or postpones it if it has a `holder`. Without `guards`, or without relmq_binding_guard,
 *  clears `holder` first. consumer/queue/README.md has the rules. */
[[nodiscard]] relmq_code relmq__binding_add(relmq__db *db, relmq__queue_binding *b, bool guards, relmq__error *err);
/** Write the binding's row, and note that a consumer's file has the binding. Both may be repeated. */
[[nodiscard]] relmq_code relmq__binding_record(relmq__db *db, const relmq__queue_binding *b, relmq__error *err);
[[nodiscard]] relmq_code relmq__binding_consumed(relmq__db *db, const relmq__queue_binding *b, relmq__error *err);

typedef enum relmq__guard { /* what becomes of the guard of a removed binding */
	RELMQ__GUARD_ENDS,
	RELMQ__GUARD_STAYS
} relmq__guard;

/** Changes the binding's guard, if it has one, and deletes its row, if it is recorded. May be repeated. */
[[nodiscard]] relmq_code relmq__binding_remove(
    relmq__db *db, const relmq__queue_binding *b, relmq__guard guard, relmq__error *err);
/** For a queue that is removed: gives its guards to `heir`, and deletes those that are left. */
[[nodiscard]] relmq_code relmq__guards_hand_over(relmq__db *db, const char *queue, const char *heir, relmq__error *err);
[[nodiscard]] relmq_code relmq__guards_delete(relmq__db *db, const char *queue, relmq__error *err);

/** Does the report list the binding among those of its process's file? */
bool relmq__binding_is_reported(const relmq__queue_binding *b, const relmq__report *report);
/** After a rename: the queue `renamed_to` expects the events of each common binding since `queue` has. */
[[nodiscard]] relmq_code relmq__bindings_backdate(
    relmq__db *db, const char *queue, const char *renamed_to, relmq__error *err);

/** How a report names a binding: the names themselves could outgrow the report's column. */
uint32_t relmq__binding_checksum(const char *exchange, const char *routing_key);
/** Writes `shop "order.*" -> billing`, without escaping anything, and returns `out`. */
const char *relmq__binding_text(const relmq__queue_binding *b, char out[RELMQ__BINDING_TEXT_SIZE]);

#endif
