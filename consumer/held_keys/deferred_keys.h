/* consumer/held_keys/deferred_keys.h - how the key scheduler uses message_deferred. When the first message of a key is
 * due, it is leased together with some later ones. When all are finished, one transaction records their outcomes.
 * admission/deferred.h appends to the lists. Knows no AMQP and no thread.
 *
 * The first row of a list stands for its key: only that row has next_attempt_at, and its removal gives a time to the
 * next. While messages are in flight the time is the end of their lease: see deferred_keys_lease.c. */
#ifndef RELMQ_CONSUMER_HELD_KEYS_DEFERRED_KEYS_H
#define RELMQ_CONSUMER_HELD_KEYS_DEFERRED_KEYS_H

#include "base/idset.h"
#include "consumer/delivery/delivery.h"
#include "consumer/held_keys/take_size.h"
#include "db/multi_query.h"
#include "records/waiting/deferred_row.h"

TAILQ_HEAD(relmq__key_batch_list, relmq__key_batch);

typedef struct relmq__deferred_keys {
	relmq__db *db;
	relmq__buf sql;
	relmq__multi_query multi; /* the statements of the open transaction, and their rows */
	relmq__buf named;         /* the rows for the next statement: see relmq__deferred_keys_name() */
	relmq__buf woken;         /* the key up to which relmq__deferred_keys_wake() has got; empty: none yet */
	int64_t lease_ms;
	int64_t opened_ms; /* when the session was opened */
	bool without_broker;
	char owner[48];             /* this process's name in lease_lock and relmq_lease*/
	bool has_lock;              /* the session holds the named lock `owner`, and free locks show dead sessions */
	int64_t trusts_locks_at_ms; /* after a lost session, live processes may lack their locks until then */
	bool has_lease;             /* relmq_lease has this process's row */
	bool in_grace;              /* the database was away, so no process counts as dead */
	bool has_far_leases;        /* a row's lease was renewed, so it may end later than a first one */
	bool gave_due_times;        /* the last relmq__deferred_keys_settle() may have given a row a due time */
} relmq__deferred_keys;

void relmq__deferred_keys_free(relmq__deferred_keys *keys);

constexpr int64_t RELMQ__BEFORE_ALL_ROWS_US = 86'400'000'000; /* as a due time */

/* A row is *waiting* if its message waits for the service, and otherwise *new*. Times in microseconds are since 1970,
 * by the database's clock. */
typedef struct relmq__next_due {
	const char *consumer;       /* NULL: this entry is skipped, and stays as it is */
	const char *only_of;        /* a work queue, if another has its name in the table too; else NULL */
	int64_t waits_before_us;    /* rows that are due before this time are waiting; 0: no waiting row is known */
	int64_t new_us;             /* the due time of the next new row; 0: there is none */
	int64_t empty_before_us;    /* the last poll found no row with an earlier due time; 0: not known */
	int64_t new_ms, waiting_ms; /* until such a row is due; 0: one is; INT64_MAX: there is none */
	bool waiting_was_first;     /* at the last take */
	int64_t uncalled_at_ms;     /* the next search for a waiting row that has never failed */
	int64_t quiet_until_ms;     /* only a new row or another process can make a row due before then */
	bool rests;     /* a full poll has found it quiet with nothing in flight, and no row has arrived since */
	size_t arrived; /* the due rows from new_us on, if the poll has counted them; else 0 */
} relmq__next_due;

/** Brings each entry up to date, by one statement at most. A `quick` poll reads only from empty_before_us to a second
 *  ahead, and so misses a row that has got an earlier time since. */
[[nodiscard]] relmq_code relmq__deferred_keys_due(
    relmq__deferred_keys *keys, relmq__next_due *due, size_t count, bool quick, relmq__error *err);
/** Sets those consumers to NULL that have no row which is due within a second, as relmq__sift() does. */
[[nodiscard]] relmq_code relmq__deferred_keys_sift_due(
    relmq__deferred_keys *keys, const char **consumers, size_t count, relmq__error *err);
/** Calls `fn` for each row above *position that has a due time, and raises *position to the last row. `due_us` is 0 if
 *  that time has not come. Sets *too_many instead of the calls if there are hundreds of rows. All this is a hint: a row
 *  can be committed after one with a higher position. */
[[nodiscard]] relmq_code relmq__deferred_keys_newest(relmq__deferred_keys *keys, int64_t *position, bool *too_many,
    void (*fn)(void *arg, const char *consumer, int64_t due_us), void *arg, relmq__error *err);
/** Makes stalled lists due: an operator deleted the first row, or the first row has had its effect because two
 *  consumers had it at once. Also cuts a lease that ends too far ahead, because the database's clock has gone back.
 *  Ends a placeholder whose parked message has gone. Reads up to *lists lists, and lowers that number. If it becomes 0,
 *  call again for the same consumer. */
[[nodiscard]] relmq_code relmq__deferred_keys_wake(
    relmq__deferred_keys *keys, const char *consumer, size_t *lists, relmq__error *err);

/** Writes or renews this process's row in relmq_lease. */
[[nodiscard]] relmq_code relmq__deferred_keys_hold_lease(relmq__deferred_keys *keys, relmq__error *err);
/** Deletes that row. Call when no key batch is in flight. */
[[nodiscard]] relmq_code relmq__deferred_keys_end_lease(relmq__deferred_keys *keys, relmq__error *err);
/** Deletes leases that ended long ago, and cuts those that end too far ahead. */
[[nodiscard]] relmq_code relmq__deferred_keys_tidy_leases(relmq__deferred_keys *keys, relmq__error *err);
/** Sets *checksum to a number that changes when a process dies: its lease has run out, or its named lock is free. 0:
 *  there is no such process. */
[[nodiscard]] relmq_code relmq__deferred_keys_find_dead(
    relmq__deferred_keys *keys, int64_t *checksum, relmq__error *err);

/* No index tells a lease from a retry's delay, so a search for leases reads the rows that are due later. */
typedef struct relmq__lease_search {
	bool reads_all;   /* else only as far ahead as a first lease ends */
	int64_t after_us; /* the due time at which the consumer's last page ended; 0: its first page is next */
	bool found;       /* some row was leased in vain */
} relmq__lease_search;

/** Sets those consumers to NULL that have no row for the search, as relmq__sift() does. */
[[nodiscard]] relmq_code relmq__deferred_keys_sift_leases(relmq__deferred_keys *keys, const relmq__lease_search *search,
    const char **consumers, size_t count, relmq__error *err);
/** Makes the rows of dead processes due, and those of this process whose positions are not `in_flight`. Handles one
 *  page. Unless search->after_us is then 0, call again for the same consumer. */
[[nodiscard]] relmq_code relmq__deferred_keys_end_dead_leases(relmq__deferred_keys *keys, const char *consumer,
    const relmq__idset *in_flight, relmq__lease_search *search, relmq__error *err);

/** Takes due messages within the bounds. Appends one key batch for each key to `out`. A delivery has its message,
 *  consumer, position, coming attempt, failure history and last reason, and may_crash if a consumer died with it. A
 *  damaged row gives the state REJECT. Begins to use due->waits_before_us if a waiting row is in the way.
 *
 * After a failure the caller frees the key batches in `out`, and calls relmq__deferred_keys_end_dead_leases() later. */
[[nodiscard]] relmq_code relmq__deferred_keys_take(relmq__deferred_keys *keys, relmq__next_due *due,
    const relmq__take *bounds, struct relmq__key_batch_list *out, relmq__error *err);
/** Renews those leases of one queue's key batches that need it. A locked row is skipped: no other consumer can take
 *  it. */
[[nodiscard]] relmq_code relmq__deferred_keys_renew(
    relmq__deferred_keys *keys, struct relmq__key_batch_list *list, unsigned queue_index, relmq__error *err);
/** Records finished key batches of one queue: removes, postpones or releases their rows, and makes the key's next row
 *  due. Doing it twice does no harm, nor does doing it in a database that has gone back. A key batch with a row that
 *  another session has locked moves from `list` to the end of `locked`. */
[[nodiscard]] relmq_code relmq__deferred_keys_settle(relmq__deferred_keys *keys, struct relmq__key_batch_list *list,
    struct relmq__key_batch_list *locked, relmq__error *err);

void relmq__key_batch_free(relmq__key_batch *batch); /* also frees the key batch's deliveries */

/* --- for the deferred_keys*.c files only ------------------------------------------------------ */

/* Among deleted entries of an index, MySQL notices the end of a range only without index condition pushdown. */
#define RELMQ__ENDS_AT_RANGE "/*+ NO_ICP(message_deferred) */"

void relmq__deferred_keys_begin(relmq__deferred_keys *keys, const char *text); /* begins a new statement in `sql` */
void relmq__deferred_keys_add_consumer(relmq__deferred_keys *keys, const char *consumer);
/** Appends the SET clause that leases the row `d` of a key batch that was taken at `taken_ms`. Returns the lease's
 *  end. */
int64_t relmq__deferred_keys_set_lease(const relmq__deferred_keys *keys, int64_t taken_ms, relmq__buf *how);
/** Appends the condition that a row of relmq_lease is that of another process, which is dead. */
void relmq__deferred_keys_add_is_dead(const relmq__deferred_keys *keys, relmq__buf *sql);
/** The longest time until any live consumer renews a lease, with a margin. */
long long relmq__deferred_keys_longest_lease_us(const relmq__deferred_keys *keys);

/* The functions below work in a transaction that relmq__multi_query_begin() has begun. A statement is sent only when a
 * later one needs an answer, so its failure shows then. Result rows are valid until relmq__deferred_keys_commit(). */

/** Runs the SELECT in keys->sql, after the statements that wait in keys->multi. */
[[nodiscard]] relmq_code relmq__deferred_keys_ask(relmq__deferred_keys *keys, MYSQL_RES **rows, relmq__error *err);
/** Adds a row to those that the next relmq__deferred_keys_lock(), _select(), _write() or _change() works on. Their SQL
 *  has the row as `d`, and the number `n` as `j.n`. */
void relmq__deferred_keys_name(relmq__deferred_keys *keys, uint64_t position, uint64_t n);
/** Like relmq__deferred_keys_name(), for a row that an earlier transaction has taken. Names no row if a newer row has
 *  got the same position, as after a failover. */
void relmq__deferred_keys_name_taken(relmq__deferred_keys *keys, const relmq_delivery *d, uint64_t n);
/** Locks and reads the named rows, except those that another session has locked. `select` ends with FROM. */
[[nodiscard]] relmq_code relmq__deferred_keys_lock(
    relmq__deferred_keys *keys, const char *select, MYSQL_RES **rows, relmq__error *err);
/** Adds a SELECT of the named rows to keys->multi, with or without locks. Returns its place in the multi-query. */
size_t relmq__deferred_keys_select(relmq__deferred_keys *keys, const char *select, bool locking);
/** Changes the named rows, if any, which this session must have locked. `how` is " SET .." or " AND ..", or
 *  NULL after a lack of memory. */
void relmq__deferred_keys_write(relmq__deferred_keys *keys, const char *verb, const char *how);
/** Locks and updates the named rows in a transaction of their own. Skips rows that another session has locked. */
[[nodiscard]] relmq_code relmq__deferred_keys_change(relmq__deferred_keys *keys, const char *how, relmq__error *err);
/** Commits if `code` is RELMQ_OK, and rolls back otherwise. */
[[nodiscard]] relmq_code relmq__deferred_keys_commit(relmq__deferred_keys *keys, relmq_code code, relmq__error *err);
/** The end of relmq__deferred_keys_commit(), for a caller that has run the COMMIT itself in order to read results. */
[[nodiscard]] relmq_code relmq__deferred_keys_end(relmq__deferred_keys *keys, relmq_code code);

typedef struct relmq__chosen_row {
	uint64_t position;
	bool first, may_crash; /* the row is its key's first; a consumer may have died while it had the row */
	amqp_bytes_t list;     /* the list's key; points into a result set of the transaction */
	relmq_delivery *d;
} relmq__chosen_row;

/** Locks due rows, and fills `rows` with the first rows of their lists, the longest due first. */
[[nodiscard]] relmq_code relmq__deferred_keys_choose(relmq__deferred_keys *keys, relmq__next_due *due,
    const relmq__take *bounds, relmq__chosen_row *rows, size_t *count, relmq__error *err);

#endif
