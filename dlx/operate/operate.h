/* dlx/operate/operate.h - finds and fixes parked messages wherever they lie: in a parking queue or in message_parked.
 *
 * A parking queue can only be read whole. So a catalog keeps a copy of each in a file without a name, and uses a copy
 * that was slow to make for some time. Any thread may call, each with its own session. The texts come from users:
 * escape them before showing them. */
#ifndef RELMQ_DLX_OPERATE_OPERATE_H
#define RELMQ_DLX_OPERATE_OPERATE_H

#include <signal.h>

#include "base/hash.h"
#include "dlx/parking/walk.h"
#include "mq/message.h"
#include "records/actions/action_table.h"
#include "records/actions/selection.h"
#include "records/message/pattern.h"

enum { RELMQ__BROWSE_GROUPS = 50, RELMQ__BROWSE_ENTRIES = 50 };

typedef struct relmq__catalog relmq__catalog;

/** `s` must outlive the catalog. No I/O. NULL: out of memory. */
relmq__catalog *relmq__catalog_new(const relmq__settings *s);
/** Makes all calls on the catalog end soon, also later ones. A running action counts as cut short. */
void relmq__catalog_stop(relmq__catalog *c);
bool relmq__catalog_is_stopped(relmq__catalog *c);
const relmq__settings *relmq__catalog_settings(const relmq__catalog *c);
void relmq__catalog_free(relmq__catalog *c);

typedef struct relmq__parked_entry {
	uint64_t handle;   /* names the message within its queue; never 0 */
	const char *queue; /* the work queue, from the settings */
	char id[256], key[256], type[256], reason[1024];
	int64_t attempts;
	int64_t age_s; /* since the message was written; -1: not known */
	uint64_t size; /* of the body */
	bool in_table;
} relmq__parked_entry;

typedef struct relmq__parked_group { /* messages whose reasons have one pattern */
	uint64_t group;              /* never 0 */
	const char *queue;
	char reason[RELMQ__PATTERN_SIZE]; /* see relmq__pattern_name_group() */
	uint64_t count;
} relmq__parked_group;

typedef struct relmq__browse {
	/* Set by the caller. Zero and NULL mean any. */
	const char *queue;
	uint64_t group;
	const char *search; /* text to find in the id, key, type, reason or body */
	uint64_t offset;    /* how many matching entries to skip */
	/* Results. The groups are those of `queue` and `search`, whatever `group` is: the largest first. */
	relmq__parked_group groups[RELMQ__BROWSE_GROUPS];
	size_t group_count;
	uint64_t ungrouped;                                 /* messages of the groups that found no room in `groups` */
	relmq__parked_entry entries[RELMQ__BROWSE_ENTRIES]; /* the table's, then each queue's; oldest first */
	size_t entry_count;
	uint64_t count; /* of all entries on all pages */
	char note[400]; /* a sentence on what may be missing or out of date; or "" */
} relmq__browse;

/** Blocks while a parking queue is copied: some seconds for 100,000 messages. A queue that cannot be read gives a note.
 *  @retval RELMQ_EINVAL the queue is not configured */
[[nodiscard]] relmq_code relmq__catalog_browse(relmq__catalog *c, relmq__db *db, relmq__browse *b, relmq__error *err);

typedef struct relmq__opened {
	relmq__parked_entry entry;
	relmq__buf properties, headers; /* JSON objects */
	relmq__buf body;                /* may be only the beginning: compare with entry.size */
} relmq__opened;

/** The message with this handle, or with handle 0 the first with `msg_id`. `queue` may be NULL. Free `out` in any case.
 *  @retval RELMQ_EINVAL no such message is parked */
[[nodiscard]] relmq_code relmq__catalog_open(relmq__catalog *c, relmq__db *db, const char *queue, uint64_t handle,
    const char *msg_id, relmq__opened *out, relmq__error *err);
void relmq__opened_free(relmq__opened *o);
/** Replaces a line of an export by the message that a replay with the edit `a` would send. `source` names the body.
 *  @retval RELMQ_EINVAL such a replay would be refused */
[[nodiscard]] relmq_code relmq__edit_line(
    relmq__buf *line, const relmq__action *a, const char *source, relmq__error *err);

/** Calls `fn` for the first `limit` messages in the record of an action, with the body before an edit or a drop, and
 *  after an edit. `fn` must not use the session. */
[[nodiscard]] relmq_code relmq__touched_each(relmq__db *db, uint64_t action_id, size_t limit,
    void (*fn)(void *arg, const relmq__touched *t), void *arg, relmq__error *err);

/** Finds the messages of a replay, an edit or a drop, and gives them to `selection`. */
[[nodiscard]] relmq_code relmq__catalog_choose(
    relmq__catalog *c, relmq__db *db, const relmq__action *a, relmq__selection *selection, relmq__error *err);
/** Runs the record's action on the messages that `selection` has chosen. Counts them in r->done. */
[[nodiscard]] relmq_code relmq__catalog_act(
    relmq__catalog *c, relmq__record *r, const relmq__selection *selection, relmq__error *err);

typedef struct relmq__waiting_queue { /* where the messages of a work queue wait */
	const relmq__settings *settings;
	relmq__db *db;
	const char *queue, *inbox;
	bool paused;             /* by hand */
	bool shares_name;        /* with another queue, which runs some of the rows */
	int64_t resumed_us;      /* the end of its last pause by hand, since 1970; or 0 */
	relmq__catalog *catalog; /* these two stop a change; each may be NULL */
	const volatile sig_atomic_t *stop;
} relmq__waiting_queue;

/** Retries or parks waiting messages, as the record's action says, and counts them in r->done. Leaves out those that
 *  have gone, or that a consumer may have. A row's `handle` is its position, and its `size` that of its list's first
 *  row. Sorts `chosen`. */
[[nodiscard]] relmq_code relmq__waiting_change(
    const relmq__waiting_queue *q, relmq__record *r, relmq__chosen *chosen, size_t count, relmq__error *err);
/** Reads a waiting message, without its entry. Free `out` in any case. RELMQ_EINVAL: the message has gone. */
[[nodiscard]] relmq_code relmq__waiting_open(
    const relmq__waiting_queue *q, relmq__chosen c, relmq__opened *out, relmq__error *err);

/** As relmq__walk_run(), for a walk that only reads: it refuses a queue that may have a delivery limit. */
[[nodiscard]] relmq_code relmq__walk_unless_limited(relmq__walk *w, relmq__error *err);

typedef struct relmq__discarder {
	/** Called once for each message. True drops it, and no copy is saved. */
	bool (*drops)(void *arg, relmq__msg *msg);
	void (*meanwhile)(void *arg); /* called between two messages, and during a wait */
	void *arg;
	const volatile sig_atomic_t *stop;
} relmq__discarder;

/** Reads the parking queue of `queue`, if it exists. The messages that stay keep their order.
 *  @retval RELMQ_EBROKER also if another reader may have held messages back */
[[nodiscard]] relmq_code relmq__discard_parked(
    const relmq__rabbitmq_settings *broker, const char *queue, relmq__discarder *s, relmq__error *err);

/** Moves the messages of a queue that is retired, with their ids and with their attempts reset. */
typedef struct relmq__transfer {
	const relmq__rabbitmq_settings *broker;
	relmq__db *db;
	const char *inbox;    /* the old queue's name in message_inbox */
	const char *sent_to;  /* the old queue, if the outbox's sent rows are to follow the messages; or NULL */
	const char *heir;     /* the new work queue */
	bool shares_inbox;    /* it has the same name in message_inbox */
	uint64_t moved, done; /* so far; done: left out, because they have taken effect or were dropped */
	const relmq__settings *settings; /* if set and without a broker, messages are appended through `db` */
	/* If set, is asked before a message is sent that the new queue would run. A failure ends the move. */
	relmq_code (*check)(void *arg, const relmq__msg *m, relmq__error *err);
	void *arg;
	relmq__buf ids; /* private: of the batch in flight; the caller frees it */
} relmq__transfer;

[[nodiscard]] relmq_code relmq__transfer_deferred(relmq__transfer *t, const char *to, relmq__error *err);
/** Gives the waiting rows of message_parked to the work queue `to`. Does not count them. Call also if there are none,
 *  for the sent rows of the messages that stay in message_deferred under a shared name. */
[[nodiscard]] relmq_code relmq__transfer_parked(
    relmq__transfer *t, const char *from, const char *to, relmq__error *err);
/** Moves as many messages as the queue `from` has at the start. `parks`: both queues are parking queues. */
[[nodiscard]] relmq_code relmq__transfer_queue(
    relmq__transfer *t, const char *from, const char *to, bool parks, relmq__error *err);

#endif
