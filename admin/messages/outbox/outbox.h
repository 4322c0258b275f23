/* admin/messages/outbox/outbox.h - inside `relmq outbox`: the request, and how its rows are found. Every query reads
 * short index ranges, never the whole table. */
#ifndef RELMQ_ADMIN_MESSAGES_OUTBOX_OUTBOX_H
#define RELMQ_ADMIN_MESSAGES_OUTBOX_OUTBOX_H

#include "admin/messages/outbox/order.h"
#include "outbox/edit.h"
#include "program/action.h"
#include "records/routes/bindings.h"
#include "records/saga/saga.h"

enum { RELMQ__OUTBOX_IDS_MAX = 1000 };

/* The names of the states, indexed by the column `status`. */
extern const char *const relmq__outbox_states[RELMQ__OUTBOX_STATES];
/** The name of a state, from the text of the column `status` in a result. */
const char *relmq__outbox_state_of(const char *status);

typedef struct relmq__outbox_filter {
	unsigned states;                          /* a bit for each value of the column `status` */
	const char *key, *exchange, *routing_key; /* NULL: any                           */
	const char *msg_id;                       /* NULL: any                           */
	uint64_t up_to;                           /* no row with a higher id; 0: no end  */
} relmq__outbox_filter;

typedef struct relmq__outbox_ref { /* how a person names a row */
	const char *msg_id;        /* NULL: by the id of the row */
	uint64_t id;
} relmq__outbox_ref;

typedef struct relmq__outbox_request {
	relmq__outbox_filter filter;                         /* filter.states is 0 without --status */
	int64_t limit;                                       /* 0: no --limit */
	const char *to_queue, *to_exchange, *to_routing_key; /* NULL: the option is not given */
	bool json, payload, all, yes, out_of_order;
	const relmq__settings *settings;
	relmq__outbox_ref refs[RELMQ__OUTBOX_IDS_MAX];
	int ref_count;
	relmq__command_action *change; /* the action and record of a retry or skip */
} relmq__outbox_request;

/* --- the sub-commands, which return the exit status ---------------------------------- */

int relmq__outbox_list(relmq__db *db, const relmq__outbox_request *r);
int relmq__outbox_show(relmq__db *db, const relmq__outbox_request *r);
int relmq__outbox_retry(relmq__db *db, const relmq__outbox_request *r); /* also redirects and skips */

/* --- finding rows --------------------------------------------------------------------- */

/** Called for each row. The result is stored on the client, so the function may use the session. False stops the
 * walk. */
typedef bool (*relmq__outbox_row_fn)(void *arg, MYSQL_ROW row, const unsigned long *lengths);

/** Calls `fn` for the rows that pass the filter, lowest id first, and reads a page in each statement. `columns` name
 *  the outbox as o. */
[[nodiscard]] relmq_code relmq__outbox_each(relmq__db *db, const relmq__outbox_filter *filter, const char *columns,
    relmq__outbox_row_fn fn, void *arg, relmq__error *err);

/** The rows that `ref` names, lowest id first: several rows may have one msg_id. */
[[nodiscard]] relmq_code relmq__outbox_named(
    relmq__db *db, const relmq__outbox_ref *ref, const char *columns, int limit, MYSQL_RES **out, relmq__error *err);

int relmq__outbox_compare_ids(const void *a, const void *b); /* for qsort() of uint64_t */
/** Writes "row 7" or "row with msg_id x", for an error message. */
void relmq__outbox_name(const relmq__outbox_ref *ref, char *out, size_t size);

/* --- changing rows -------------------------------------------------------------------- */

#define RELMQ__CHANGE_COLUMNS \
	"o.id, o.msg_id, o.status, o.exchange, o.routing_key, INSTR(o.headers, '\"" RELMQ__SAGA_H_ID "\"') > 0"
enum {
	RELMQ__CHANGE_ID,
	RELMQ__CHANGE_MSG_ID,
	RELMQ__CHANGE_STATUS,
	RELMQ__CHANGE_EXCHANGE,
	RELMQ__CHANGE_ROUTING_KEY,
	RELMQ__CHANGE_OF_SAGA /* "1": a saga's command, undo, reply or time-out; may be NULL */
};

typedef struct relmq__outbox_effect {
	bool changes;
	const char *text; /* what becomes of the row, or why nothing does */
} relmq__outbox_effect;

/** What a retry, a redirection or a skip does to a row whose column `status` has this value. */
relmq__outbox_effect relmq__outbox_effect_on(relmq__action_kind kind, const char *status);
/** The same for a row of RELMQ__CHANGE_COLUMNS that a person has named by itself. If it is pending, it is skipped only
 *  while its destination is paused: any other is about to be sent. */
relmq__outbox_effect relmq__outbox_effect_on_named(relmq__db *db, relmq__action_kind kind, MYSQL_ROW row);
/** A warning if the action skips a saga's message, or redirects the row to an event that publisher.unroutable drops;
 *  otherwise NULL. */
const char *relmq__outbox_drop_warning(
    const relmq__settings *s, const relmq__bindings *bindings, const relmq__action *a, MYSQL_ROW row);
/** Calls `fn` with RELMQ__CHANGE_COLUMNS of the rows that pass the filter and exist at the start. A filter without
 *  states means all states that `kind` changes. */
[[nodiscard]] relmq_code relmq__outbox_each_to_change(relmq__db *db, relmq__action_kind kind,
    relmq__outbox_filter filter, relmq__outbox_row_fn fn, void *arg, relmq__error *err);
/** Records and then changes those of the rows whose state allows the record's action. Counts them in r->done. `count`
 *  is at most RELMQ__CHANGE_ROWS. Leaves the rows that `judge` finds out of order, and counts them in `stayed`. */
[[nodiscard]] relmq_code relmq__outbox_change(relmq__record *r, relmq__order_judge *judge, const uint64_t *ids,
    size_t count, uint64_t stayed[RELMQ__ROW_ORDERS], relmq__error *err);

#endif
