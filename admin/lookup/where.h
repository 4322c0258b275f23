/* admin/lookup/where.h - answers what a message is doing, by its id. README.md says which row counts if several tables
 * know it. Takes no lock, reads no payload, and does not ask the broker. One SELECT searches all the tables, for up to
 * 1,000 ids, so a message that moves from one table to another meanwhile is not missed. */
#ifndef RELMQ_ADMIN_LOOKUP_WHERE_H
#define RELMQ_ADMIN_LOOKUP_WHERE_H

#include "admin/lookup/state.h"
#include "outbox/status.h"
#include "records/queues/queue_row.h"
#include "records/waiting/deferred_state.h"

typedef struct relmq__where {
	/* Input; the texts are borrowed. With the queue "", only `inbox` and the outbox are searched. */
	const char *id;
	size_t id_len;
	const char *queue, *inbox; /* inbox NULL: the name that the queue has in the inbox */
	/* Result. Times are since 1970, by the database's clock; 0: none. */
	relmq__message_state state;
	int64_t at_us; /* of a done, replayed or lost message: when that was; of RETRYING_ELSEWHERE: when it is due */
	int64_t failed_us, handled_us; /* in any state: the last failure; the last time that a handler had the id */
	int64_t attempted_us;          /* like failed_us, but only a failure that a consumer has recorded */
	int64_t parked_us;             /* in any state: the last time that it is known to have been parked */
	int64_t payload_hash;   /* of a done message: that of the payload that has run, without its last bit; or 0 */
	bool is_duplicate;      /* of a done message: once_per has dropped it */
	bool is_redirected;     /* since its last failure, a replay has had another destination than the queue */
	int64_t rank, since_us; /* private: of the row that gave `state` */
	int64_t redirected_us;  /* private */
} relmq__where;

/** Whether a drop or a replay concerns the message that was written at `written_us`. If not, the id was used anew. */
static inline bool relmq__where_is_after(const relmq__where *w, int64_t written_us)
{
	return w->at_us >= written_us;
}

/** Whether a message was sent, has failed, was replayed or was still parked after `since_us`, so no earlier loss has
 *  taken it. */
static inline bool relmq__where_is_seen_since(const relmq__where *w, int64_t sent_us, int64_t since_us)
{
	return sent_us > since_us || w->failed_us > since_us || w->state == RELMQ__IS_PARKED ||
	    ((w->state == RELMQ__IS_REPLAYED || w->state == RELMQ__IS_LOST) && w->at_us > since_us);
}

typedef struct relmq__finder {
	relmq__db *db;
	const relmq__settings *settings;
	relmq__queue_rows queues;
	bool has_failures, has_actions, has_losses; /* message_failure, message_action and relmq_loss can be read */
	bool has_duplicates;                        /* message_inbox has the column duplicate_of */
	relmq__deferred_sql deferred;
	MYSQL_RES *names; /* private: the consumers' names in the inbox */
} relmq__finder;

/** Borrows `db` and `s`. Free `f` also after a failure. */
[[nodiscard]] relmq_code relmq__finder_open(
    relmq__finder *f, relmq__db *db, const relmq__settings *s, relmq__error *err);
/** For a command that acts on what it finds. RELMQ_ESCHEMA: a table that the finder has left out cannot be read. */
[[nodiscard]] relmq_code relmq__finder_require_all(const relmq__finder *f, relmq__error *err);
void relmq__finder_free(relmq__finder *f);
/** The queue's name in the inbox, from its row in relmq_layout or else from the configuration; NULL: in neither. */
const char *relmq__finder_inbox(const relmq__finder *f, const char *queue);
/** Sets the state and the times of each message in `all`. `in_outbox`: also finds unsent rows, which reads the whole
 *  outbox if its optional index `msg_id` was dropped. */
[[nodiscard]] relmq_code relmq__where_find(
    const relmq__finder *f, relmq__where *all, size_t count, bool in_outbox, relmq__error *err);
/** Counts in names[i] the earlier names under which the inbox has finished all[i]: those that no queue has now, or was
 *  retired with. A copy of such a message may take effect again. */
[[nodiscard]] relmq_code relmq__where_renamed(
    relmq__finder *f, const relmq__where *all, size_t count, unsigned *names, relmq__error *err);

/* SQL for the id of the row that the outbox's row `o` waits for, or NULL: its key's first FAILED row, or else its first
 * PENDING row, as in publisher/scan/choice.c. The search for the latter can read a shard's whole backlog, so it runs
 * only if the SQL condition `pending` holds. With publisher.ordering "none", the result means nothing. */
/* clang-format off */
#define RELMQ__FIRST_OF_KEY(state) "(SELECT h.id FROM message_outbox h FORCE INDEX (ready) WHERE h.status = " state \
	" AND h.shard = o.shard AND h.key_hash = o.key_hash ORDER BY h.status, h.shard, h.id LIMIT 1)"
#define RELMQ__HOLDER(pending) "IF(o.status = " RELMQ__SQL_PENDING " OR o.status = " RELMQ__SQL_FAILED             \
	" OR o.status = " RELMQ__SQL_SCHEDULED " AND o.next_retry_at <= NOW(6), NULLIF(COALESCE("                  \
	RELMQ__FIRST_OF_KEY(RELMQ__SQL_FAILED) ", IF(" pending ", LEAST(" RELMQ__FIRST_OF_KEY(RELMQ__SQL_PENDING)  \
	", o.id), NULL)), o.id), NULL)"
/* clang-format on */

/** Does a live relay report this destination, or its whole exchange, as paused? No, if the reports cannot be read. */
bool relmq__destination_is_paused(relmq__db *db, const char *exchange, const char *routing_key);

#endif
