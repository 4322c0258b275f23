/* admin/install/remove/remove.h - what `relmq queue retire`, `relmq uninstall` and `relmq setup` share.
 *
 * All checks come before the first removal. Each step may be repeated, and the queue's row goes last, so the next run
 * finishes one that was killed. */
#ifndef RELMQ_ADMIN_INSTALL_REMOVE_REMOVE_H
#define RELMQ_ADMIN_INSTALL_REMOVE_REMOVE_H

#include <string.h>

#include "http/management.h"
#include "mq/topology.h"
#include "records/homes/broker_row.h"
#include "records/queues/queue_row.h"
#include "records/routes/bindings.h"
#include "records/saga/saga_needs.h"

typedef struct relmq__remover {
	const relmq__settings *settings;
	bool changes; /* false: a dry run */
	bool retires; /* false: the outbox is removed too */
	bool forces;  /* moves messages although that may reorder or repeat their effects */
	relmq__db db;
	relmq__conn conn;
	relmq__management api; /* api.broker is NULL without rabbitmq.management_url */
	relmq__queue_rows rows;
	relmq__layouts layouts;
	relmq__bindings bindings;
	relmq__broker_row choice;
	relmq__error err;
} relmq__remover;

enum { RELMQ__MEMBERS_MAX = 256 };

/** What still depends on one work queue. */
typedef struct relmq__inventory {
	const char *queue; /* NULL: on any queue, as far as the tables tell */
	const char *heir;  /* the queue that gets its messages, or NULL */
	bool keeps_work;   /* the work queue itself stays, and is not among `members` */
	/* results */
	const char *inbox;
	bool only_rows; /* remove nothing from the broker: there is none, or another database uses the queue */
	struct relmq__member {
		char name[RELMQ__QUEUE_NAME_SIZE];
		int64_t ready, consumers;
		bool parks;
	} members[RELMQ__MEMBERS_MAX]; /* the queues that exist: old tiers, partitions, work and parking queue */
	size_t member_count;
	int64_t deferred, parked, unsent;    /* rows of message_deferred, message_parked and message_outbox */
	int64_t waiting;                     /* messages in the member queues and in the tables together */
	int64_t consumers, relays;           /* that run; relays depend on no single queue */
	int64_t losses, missing;             /* open losses, and the messages that the audit misses */
	int64_t sagas;                       /* open ones; counted only for all queues together */
	char saga[RELMQ__SAGA_EXAMPLE_SIZE]; /* an open saga that needs the queue, or "" */
	const char *sharer; /* another queue with the same name in the inbox, which runs the rows of message_deferred */
} relmq__inventory;

/** The queue that stands for this one afterwards, with its name in the inbox and all its messages; or NULL. */
static inline const char *relmq__renamed_to(const relmq__remover *r, const relmq__inventory *inventory)
{
	bool stays_for_another =
	    inventory->keeps_work || (inventory->only_rows && r->settings->broker != RELMQ__BROKER_NONE);
	bool has_messages =
	    inventory->sharer != NULL && (inventory->heir == NULL || strcmp(inventory->heir, inventory->sharer) == 0);
	return r->retires && has_messages && !stays_for_another ? inventory->sharer : NULL;
}

/* --- inventory.c: changes nothing ---------------------------------------------------- */

/** The caller sets `settings` and `changes`, and zeroes the rest. Close `r` also after a failure. */
[[nodiscard]] relmq_code relmq__remover_open(relmq__remover *r);
void relmq__remover_free(relmq__remover *r);
/** Frees, prints r->err after a failure, and returns the exit status. */
int relmq__remover_close(relmq__remover *r, const char *command, relmq_code code);
/** Runs `sql`, followed by `name` as a literal unless `name` is NULL. `number` gets the result of a SELECT, and is NULL
 *  for other statements. A missing table counts as empty. */
[[nodiscard]] relmq_code relmq__remover_sql(relmq__remover *r, const char *sql, const char *name, int64_t *number);
/** Prints a line such as "removed queue orders", or "would remove ...". */
void relmq__remover_say(const relmq__remover *r, const char *what, const char *name);

[[nodiscard]] relmq_code relmq__inventory_take(relmq__remover *r, relmq__inventory *inventory);
/** The part of relmq__inventory_take() that asks the broker: fills `members`, and raises `waiting` and `consumers`. */
[[nodiscard]] relmq_code relmq__inventory_of_broker(relmq__remover *r, relmq__inventory *inventory);
/** Prints a line for each thing that depends on the queue. */
void relmq__inventory_print(const relmq__inventory *inventory);
/** Does anything depend on the queue that no move of its messages can end? */
bool relmq__inventory_is_needed(const relmq__inventory *inventory);

/* --- removal.c ----------------------------------------------------------------------- */

/** Fails unless the queue's leader confirms that it has no message and no consumer. Stays subscribed until
 *  the next call. */
[[nodiscard]] relmq_code relmq__remover_check_empty(relmq__remover *r, const char *queue);
/** Deletes a queue that passes relmq__remover_check_empty(). A message that comes in between is recorded as lost. */
[[nodiscard]] relmq_code relmq__remover_delete_queue(relmq__remover *r, const char *queue);
/** Removes those of the policies relmq.KIND.QUEUE that exist. `kinds` ends with NULL. */
[[nodiscard]] relmq_code relmq__remover_remove_policies(relmq__remover *r, const char *queue, const char *const *kinds);
/** Removes the bindings that relmq has made, so that no more events come. May be repeated. */
[[nodiscard]] relmq_code relmq__inventory_unbind(relmq__remover *r, const relmq__inventory *inventory);
/** Removes the partitions that the queue no longer uses, which must be empty. No consumer may run. */
[[nodiscard]] relmq_code relmq__inventory_trim(relmq__remover *r, const relmq__inventory *inventory);
/** Removes the bindings, the member queues, which must be empty, the policies, and the queue's rows. The heir and the
 *  sharer get the rows that they still need. */
[[nodiscard]] relmq_code relmq__inventory_remove(relmq__remover *r, const relmq__inventory *inventory);

#endif
