/* records/vhost.h - the one virtual host to which a database's outbox is sent. Any relay may get any row, so a relay of
 * a second virtual host would deliver a share of the messages there. README.md has the rules.
 *
 * The record lies in outbox_lease, which every relay's account may write. `err` is required everywhere. */
#ifndef RELMQ_RECORDS_VHOST_H
#define RELMQ_RECORDS_VHOST_H

#include "records/queue_row.h"
#include "records/report_read.h"

enum { RELMQ__VHOST_SIZE = 256 };

/* The ways that work for a file of another virtual host. The command has no backticks, which would add the reader's
 * file to it: with an old file, it would undo a move. */
#define RELMQ__VHOST_REMEDY                                                  \
	"correct rabbitmq.vhost, or give that file a second relmq database;" \
	" only a move needs relmq setup --move-outbox"

typedef struct relmq__vhost_record {
	bool is_readable;               /* false: the columns or the right are missing, and the rest is empty */
	char name[RELMQ__VHOST_SIZE];   /* "": none */
	char former[RELMQ__VHOST_SIZE]; /* the virtual host that the outbox has left, while queues may still be there */
	int64_t moved_us;               /* when it left `former`: since 1970, by the database's clock */
	bool is_pinned;                 /* only `relmq setup --move-outbox` moves the outbox */
	bool has_run;                   /* a relay has had a shard */
} relmq__vhost_record;

typedef enum relmq__vhost_fit {
	RELMQ__VHOST_FITS,   /* the file has the outbox's virtual host, or one of the two has none */
	RELMQ__VHOST_EDITED, /* it has another one, but queues that are recorded in the outbox's: a move */
	RELMQ__VHOST_SECOND, /* it has another one, with queues of its own */
	RELMQ__VHOST_UNCLEAR /* it has another one, and no queue tells why */
} relmq__vhost_fit;

/** A configuration, compared with the outbox. */
typedef struct relmq__vhost {
	relmq__vhost_record record;
	bool without_broker;          /* the outbox or the configuration; a record then means nothing */
	char name[RELMQ__VHOST_SIZE]; /* the outbox's virtual host, or "" */
	/* The next three are false if a virtual host is recorded. */
	bool is_presumed;       /* no running relay tells `name`, so it is the oldest queue's */
	bool is_seen;           /* the running relays have `name`, and have reached it */
	bool has_unknown_relay; /* a relay of 0.5.0 or earlier sends, and nothing tells where to */
	/* What becomes `former` when the file's virtual host is recorded; "": nothing is left. */
	char leaves[RELMQ__VHOST_SIZE];
	relmq__vhost_fit fit;
	bool has_consumer; /* unless the file fits: a consumer lives in `name` */
} relmq__vhost;

/** Whether the file seems to have moved with 0.5.0 or earlier, which left the old virtual host in the queues' rows. */
static inline bool relmq__vhost_has_moved_before(const relmq__vhost *v)
{
	return v->is_presumed && v->fit == RELMQ__VHOST_EDITED && !v->has_consumer;
}

/** The live relays with RabbitMQ, without those that report a given virtual host. */
typedef struct relmq__other_relays {
	unsigned live, sending; /* sending: they hold a shard */
	unsigned older;         /* they report no virtual host, as before 0.6.0 */
} relmq__other_relays;

/* --- vhost.c: reads take no lock, and an unreadable table counts as empty ---------------------- */

RELMQ_CHECK relmq_code relmq__vhost_read(relmq__db *db, relmq__vhost_record *out, relmq_error *err);
/** One statement if the file's virtual host is the recorded one. */
RELMQ_CHECK relmq_code relmq__vhost_compare(
    relmq__db *db, const relmq__settings *s, relmq__vhost *out, relmq_error *err);
RELMQ_CHECK relmq_code relmq__vhost_other_relays(
    relmq__db *db, const char *vhost, relmq__other_relays *out, relmq_error *err);
/** For how long the file's virtual host, which is another, has had queues while the outbox's relays still ran.
 *  Negative: those relays had ended before. 0: not known. */
RELMQ_CHECK relmq_code relmq__vhost_overlap(
    relmq__db *db, const relmq__settings *s, const relmq__vhost *v, int64_t *overlap_us, relmq_error *err);
/** A relay of 0.5.0 or earlier reports no virtual host. Under `relmq run`, the consumer of its process does: returns
 *  that one, borrowed; or NULL. */
const char *relmq__vhost_of_process(const relmq__reports *reports, const char *relay);

/** RELMQ_ECONFIG: a relay with this file must end. */
RELMQ_CHECK relmq_code relmq__vhost_check_relay(const relmq__vhost *v, const relmq__settings *s, relmq_error *err);
/** RELMQ_ECONFIG: a relay with this file must end, and no other relay runs. */
RELMQ_CHECK relmq_code relmq__vhost_check_sending(
    relmq__db *db, const relmq__vhost *v, const relmq__settings *s, const relmq__queue_rows *rows, relmq_error *err);
/** RELMQ_ECONFIG: a handler of this file answers through the outbox, and the answer would not arrive. */
RELMQ_CHECK relmq_code relmq__vhost_check_answers(
    const relmq__vhost *v, const relmq__settings *s, const relmq__queue_rows *rows, relmq_error *err);

/** Records `vhost` with one statement, which changes nothing if the record is no longer the one in `v`. */
RELMQ_CHECK relmq_code relmq__vhost_write(
    relmq__db *db, const relmq__vhost *v, const char *vhost, bool pins, relmq_error *err);
/** Replaces the whole record by `vhost`, which may be "". A missing column or right is no failure. */
RELMQ_CHECK relmq_code relmq__vhost_reset(relmq__db *db, const char *vhost, relmq_error *err);
/** Writes the rows of an emptied outbox_lease, without owners and with `record`. Rows that exist stay as they are. */
RELMQ_CHECK relmq_code relmq__vhost_refill_leases(relmq__db *db, const relmq__vhost_record *record, relmq_error *err);
/** Clears `former`, if no queue is recorded there and no loss is open. A missing column or right is no failure. */
RELMQ_CHECK relmq_code relmq__vhost_forget_former(relmq__db *db, relmq_error *err);
/** Clears `former` if it has this name, whatever is left there. `ended` becomes 1 or 0. */
RELMQ_CHECK relmq_code relmq__vhost_end_move(relmq__db *db, const char *former, uint64_t *ended, relmq_error *err);

/* --- queue_move.c ----------------------------------------------------------------------------- */

typedef enum relmq__queue_move {
	RELMQ__MOVE_WAITS,    /* a consumer of this database still uses the row's virtual host, or a relay may */
	RELMQ__MOVE_STRANGER, /* the queue has another consumer there */
	RELMQ__MOVE_DONE,
	RELMQ__MOVE_UNCOUNTED /* done, but the old queue could not be counted, which is recorded as a loss */
} relmq__queue_move;

/** Gives a queue's row to the file's virtual host, and records the messages that are left in the old one as a loss.
 *  `outbox` is the outbox's virtual host. Opens a connection to the old one, with the file's account. */
RELMQ_CHECK relmq_code relmq__queue_move_here(relmq__db *db, const relmq__settings *s, const relmq__queue_row *row,
    const char *outbox, relmq__queue_move *out, relmq_error *err);
/** Changes nothing: the messages that such a move would leave behind now; -1: they cannot be counted. */
RELMQ_CHECK relmq_code relmq__queue_count_left(
    relmq__db *db, const relmq__settings *s, const relmq__queue_row *row, int64_t *messages, relmq_error *err);

#endif
