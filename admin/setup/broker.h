/* admin/setup/broker.h - the broker's part of `relmq setup`. A step prints its own lines, and returns false if the
 * command cannot go on. */
#ifndef RELMQ_ADMIN_SETUP_BROKER_H
#define RELMQ_ADMIN_SETUP_BROKER_H

#include "admin/setup/policy.h"
#include "dlx/ladder/ladder.h"
#include "http/management.h"
#include "records/bindings.h"
#include "records/broker_row.h"
#include "records/queue_row.h"

enum { RELMQ__SETUP_LOCK_WAIT_S = 10 };

typedef struct relmq__setup {
	const relmq__settings *settings;
	relmq__dlx_queue *ladders; /* of `settings`. Their `partitions` grow to the number that exists */
	bool dry_run, force, prune;
	relmq__db db;
	relmq__broker_row choice; /* these three as they were before any change */
	relmq__queue_rows rows;
	relmq__bindings bindings;
	relmq__cluster cluster;
	relmq__conn conn;
	relmq__management api;
	int faults; /* lines that make the exit status 1 */
} relmq__setup;

/** One queue of a ladder. */
typedef struct relmq__place {
	const relmq__dlx_queue *ladder;
	relmq__ladder_part part;
	relmq__policy policy;
	const json_t *listed; /* as the management API shows the queue; NULL: there is none */
} relmq__place;

/** Connects, and reads the version. With `management_url` also the policies, the partitions, and the nodes
 *  unless they are known. */
bool relmq__setup_connect(relmq__setup *u);
/** Checks what exists, then sets the policies, declares the queues, and verifies them. A queue that fails the
 *  verification is in use all the same, so that only counts as a fault, and it still gets its bindings. */
bool relmq__setup_broker(relmq__setup *u);
void relmq__setup_close(relmq__setup *u);

typedef bool relmq__policy_step(relmq__setup *u, const relmq__policy *p, void *arg);
/** Takes the step for the three policies of each work queue. */
bool relmq__setup_each_policy(relmq__setup *u, relmq__policy_step *take, void *arg);

/** Names what is in force for a queue and should not be. A dry run takes relmq's policy as set. */
bool relmq__setup_verify(relmq__setup *u, const relmq__place *at);
/** Prints the policies and queues in RabbitMQ's import format; `with_vhost`: and the virtual host. */
bool relmq__setup_print_definitions(relmq__setup *u, bool with_vhost);

/* --- rows.c ---------------------------------------------------------------------------------- */

/** Opens u->db, unless it is still open. */
RELMQ_CHECK relmq_code relmq__setup_session(relmq__setup *u, relmq_error *err);
/** Reads the queues' rows and the bindings. */
RELMQ_CHECK relmq_code relmq__setup_read_rows(relmq__setup *u, relmq_error *err);
/** False: the queue's row is that of another virtual host. */
bool relmq__setup_owns_row(const relmq__setup *u, const char *queue);
/** Before the queues are `declared`, records those that the broker has lost. Afterwards, gives each queue its row. */
bool relmq__setup_rows(relmq__setup *u, bool declared);
/** Reports a failure to write `what`. A missing right is only a warning. */
bool relmq__setup_rows_written(relmq_code code, const char *what, const relmq_error *err);
/** Names the queues of other services that would miss messages, and the next step of an outbox without a broker. */
void relmq__setup_tell_of_others(relmq__setup *u);

/* --- bindings.c ------------------------------------------------------------------------------ */

/** Changes nothing. False: a binding cannot work. */
bool relmq__setup_check_bindings(relmq__setup *u);
bool relmq__setup_bindings(relmq__setup *u);

/* --- no_broker.c and way_back.c: `err` is required, and the caller reports it ---------------- */

/** All that follows the tables when there is no broker. */
RELMQ_CHECK relmq_code relmq__setup_without_broker(relmq__setup *u, relmq_error *err);
/** In the transaction that has locked the broker's row. */
RELMQ_CHECK relmq_code relmq__setup_leave_broker(relmq__setup *u, relmq_error *err);

/* --- refusals.c: both return false ----------------------------------------------------------- */

bool relmq__setup_fail_amqp(const relmq__setup *u, bool logged_in, const relmq_error *err);
bool relmq__setup_fail_api(relmq__setup *u, const relmq_error *err);

/* --- say.c ----------------------------------------------------------------------------------- */

/** Prints "WHAT NAME: HOW". In a dry run, a `change` begins with "would change". */
void relmq__setup_say(const relmq__setup *u, bool change, const char *what, const char *name, const char *how);
void relmq__setup_say_binding(const relmq__setup *u, const relmq__queue_binding *b, const char *how);
/** Is the binding to be removed? Warns of one that only --prune would remove. */
bool relmq__setup_prunes(const relmq__setup *u, const relmq__queue_binding *b);

#endif
