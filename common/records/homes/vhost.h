/* records/homes/vhost.h - the one virtual host to which a database's outbox is sent. Any relay may get any row, so a
 * relay of a second virtual host would deliver a share of the messages there. README.md has the rules.
 *
 * The record lies in outbox_lease, which every relay's account may write. `err` is required everywhere. */
#ifndef RELMQ_RECORDS_HOMES_VHOST_H
#define RELMQ_RECORDS_HOMES_VHOST_H

#include "records/queues/queue_row.h"

enum { RELMQ__VHOST_SIZE = 256 };

/* The ways that work for a file of another virtual host. The command has no backticks, which would add the reader's
 * file to it: with an old file, it would undo a move. */
#define RELMQ__VHOST_REMEDY                                                  \
	"correct rabbitmq.vhost, or give that file a second relmq database;" \
	" only a move needs relmq setup --move-outbox"

typedef struct relmq__vhost_record {
	bool has_row;                   /* false: outbox_lease was emptied, and the rest is empty */
	char name[RELMQ__VHOST_SIZE];   /* "": none */
	char former[RELMQ__VHOST_SIZE]; /* the virtual host that the outbox has left, while queues may still be there */
	int64_t moved_us;               /* when it left `former`: since 1970, by the database's clock */
	bool is_pinned;                 /* no relay of 0.7.0 moves the outbox either */
	bool has_run;                   /* a relay has had a shard */
} relmq__vhost_record;

/** A configuration, compared with the outbox. */
typedef struct relmq__vhost {
	relmq__vhost_record record;
	bool without_broker;          /* the outbox or the configuration; a record then means nothing */
	char name[RELMQ__VHOST_SIZE]; /* the outbox's virtual host: the recorded one, or else the queues'; or "" */
	bool is_unclear;              /* none is recorded, and the queues have several */
	bool fits;                    /* the file has the outbox's virtual host, or one of the two has none */
} relmq__vhost;

/** The live relays with RabbitMQ, without those that report a given virtual host. */
typedef struct relmq__other_relays {
	unsigned live, sending; /* sending: they hold a shard */
} relmq__other_relays;

/* --- vhost.c: reads take no lock --------------------------------------------------------------- */

[[nodiscard]] relmq_code relmq__vhost_read(relmq__db *db, relmq__vhost_record *out, relmq__error *err);
/** One statement if the file's virtual host is the recorded one. */
[[nodiscard]] relmq_code relmq__vhost_compare(
    relmq__db *db, const relmq__settings *s, relmq__vhost *out, relmq__error *err);
[[nodiscard]] relmq_code relmq__vhost_other_relays(
    relmq__db *db, const char *vhost, relmq__other_relays *out, relmq__error *err);

/** RELMQ_ECONFIG: a relay with this file must end. */
[[nodiscard]] relmq_code relmq__vhost_check_relay(const relmq__vhost *v, relmq__error *err);
/** RELMQ_ECONFIG: a relay with this file must end, and no other relay runs. */
[[nodiscard]] relmq_code relmq__vhost_check_sending(
    relmq__db *db, const relmq__vhost *v, const relmq__settings *s, const relmq__queue_rows *rows, relmq__error *err);
/** RELMQ_ECONFIG: a handler of this file answers through the outbox, and the answer would not arrive. */
[[nodiscard]] relmq_code relmq__vhost_check_answers(
    const relmq__vhost *v, const relmq__settings *s, const relmq__queue_rows *rows, relmq__error *err);

/** Records `vhost` with one statement, which changes nothing if the record is no longer the one in `v`. */
[[nodiscard]] relmq_code relmq__vhost_write(relmq__db *db, const relmq__vhost *v, const char *vhost, relmq__error *err);
/** Replaces the whole record by `vhost`, which may be "". */
[[nodiscard]] relmq_code relmq__vhost_reset(relmq__db *db, const char *vhost, relmq__error *err);
/** Writes the rows of an emptied outbox_lease, without owners and with `record`. Rows that exist stay as they are. */
[[nodiscard]] relmq_code relmq__vhost_refill_leases(
    relmq__db *db, const relmq__vhost_record *record, relmq__error *err);
/** Clears `former`, if no queue is recorded there and no loss is open. */
[[nodiscard]] relmq_code relmq__vhost_forget_former(relmq__db *db, relmq__error *err);
/** Clears `former` if it has this name, whatever is left there. `ended` becomes 1 or 0. */
[[nodiscard]] relmq_code relmq__vhost_end_move(relmq__db *db, const char *former, uint64_t *ended, relmq__error *err);

/* --- queue_move.c ----------------------------------------------------------------------------- */

typedef enum relmq__queue_move {
	RELMQ__MOVE_WAITS,    /* a consumer of this database still uses the row's virtual host, or a relay may */
	RELMQ__MOVE_STRANGER, /* the queue has another consumer there */
	RELMQ__MOVE_DONE,
	RELMQ__MOVE_UNCOUNTED /* done, but the old queue could not be counted, which is recorded as a loss */
} relmq__queue_move;

/** Gives a queue's row to the file's virtual host, and records the messages that are left in the old one as a loss.
 *  `outbox` is the outbox's virtual host. Opens a connection to the old one, with the file's account. */
[[nodiscard]] relmq_code relmq__queue_move_here(relmq__db *db, const relmq__settings *s, const relmq__queue_row *row,
    const char *outbox, relmq__queue_move *out, relmq__error *err);
/** Changes nothing: the messages that such a move would leave behind now; -1: they cannot be counted. */
[[nodiscard]] relmq_code relmq__queue_count_left(
    relmq__db *db, const relmq__settings *s, const relmq__queue_row *row, int64_t *messages, relmq__error *err);

#endif
