/* admin/install/setup/broker.h - the broker's part of `relmq setup`. A step prints its own lines, and returns false if
 * the command cannot go on. */
#ifndef RELMQ_ADMIN_INSTALL_SETUP_BROKER_H
#define RELMQ_ADMIN_INSTALL_SETUP_BROKER_H

#include "admin/broker/verify/verify.h"
#include "records/homes/broker_row.h"
#include "records/homes/home.h"
#include "records/homes/vhost.h"
#include "records/queues/queue_row.h"
#include "records/routes/bindings.h"

enum { RELMQ__SETUP_LOCK_WAIT_S = 10 };

typedef struct relmq__setup {
	const relmq__settings *settings;
	relmq__dlx_queue *ladders; /* a copy of dlx.queues, whose `partitions` are raised to those that exist */
	bool dry_run, force, prune, binds_now, moves_outbox;
	bool shares_name; /* a new queue may have another queue's name in the inbox */
	relmq__home_wish wish;
	relmq__home *homes;                  /* for each entry of consumer.queues */
	bool is_made[2 * RELMQ__QUEUES_MAX]; /* for each of `ladders`: this run has made the work queue in RabbitMQ */
	relmq__queue_control controls[2 * RELMQ__QUEUES_MAX]; /* for each of `ladders`: who controls the work queue */
	relmq__db db;
	relmq__broker_row choice; /* `choice`, `rows` and `bindings` are as before any change */
	relmq__queue_rows rows;
	relmq__bindings bindings;
	relmq__cluster cluster;
	relmq__conn conn;
	relmq__management api;
	int faults; /* problems that were reported; any makes the exit status 1 */
} relmq__setup;

/** Connects to the broker, and reads its version. With `management_url` it also reads the policies, the partitions, and
 *  the number of nodes unless that is known. */
bool relmq__setup_connect(relmq__setup *setup);
/** Checks what exists, then sets the policies, declares the queues, and verifies them. A queue that fails the
 *  verification is in use all the same, so that only counts as a fault, and it still gets its bindings. */
bool relmq__setup_broker(relmq__setup *setup);
void relmq__setup_close(relmq__setup *setup);

typedef bool relmq__policy_step(relmq__setup *setup, const relmq__policy *p, void *arg);
/** Calls `take` for the two policies of each work queue, without the first for a queue that keeps its owner's. */
bool relmq__setup_each_policy(relmq__setup *setup, relmq__policy_step *take, void *arg);

/** Prints the policies and queues in RabbitMQ's import format; `with_vhost`: and the virtual host. */
bool relmq__setup_print_definitions(relmq__setup *setup, bool with_vhost);

/* --- ladders.c ------------------------------------------------------------------------------- */

/** Changes nothing. False: a queue exists with other arguments. */
bool relmq__setup_compare_ladders(relmq__setup *setup);
/** Creates the queues that are missing. */
bool relmq__setup_declare_ladders(relmq__setup *setup);

/* --- old_tiers.c ----------------------------------------------------------------------------- */

/** Deletes the retry tiers of 0.7.0 that nothing needs any more, and says why the others stay. Call when the queues
 *  have their rows. */
void relmq__setup_delete_old_tiers(relmq__setup *setup);

/* --- rows.c ---------------------------------------------------------------------------------- */

/** Opens setup->db, unless it is still open. */
[[nodiscard]] relmq_code relmq__setup_session(relmq__setup *setup, relmq__error *err);
/** Reads the queues' rows and the bindings. */
[[nodiscard]] relmq_code relmq__setup_read_rows(relmq__setup *setup, relmq__error *err);
/** A dry run has not migrated the database. So for it, a missing table or column is no failure. */
[[nodiscard]] relmq_code relmq__setup_unless_unmigrated(
    const relmq__setup *setup, relmq_code code, const relmq__error *err);
/** False: the queue's row is that of another virtual host. */
bool relmq__setup_owns_row(const relmq__setup *setup, const char *queue);
/** Call before the queues are `declared`, to record those that the broker has lost, and afterwards, to give each queue
 *  its row in relmq_layout. */
bool relmq__setup_rows(relmq__setup *setup, bool declared);
/** Reports a failure to write `what`. A missing right is only a warning. */
bool relmq__setup_rows_written(relmq_code code, const char *what, const relmq__error *err);
/** Call after the bindings. Warns of other services' queues that the broker lacks. If the outbox still has no broker,
 *  records that the configured queues are ready for RabbitMQ, and prints what the change still waits for. */
bool relmq__setup_tell_of_others(relmq__setup *setup);

/* --- vhost.c --------------------------------------------------------------------------------- */

/** Call before the broker is changed. False: a handler could not answer from here, or the outbox cannot move. */
bool relmq__setup_check_vhost(relmq__setup *setup);
/** Call before the queues are declared. Records a loss for each that has missed events since the outbox moved. */
bool relmq__setup_note_late_queues(relmq__setup *setup);
/** In place of relmq__setup_vhost(), for a file without queues. Needs no broker. */
bool relmq__setup_record_vhost(relmq__setup *setup);
/** Call after the bindings. Reads setup->rows and setup->bindings again if a queue has moved. */
bool relmq__setup_vhost(relmq__setup *setup);

/* --- homes.c -------------------------------------------------------------------------------- */

/** Changes nothing. False: another database consumes a queue. */
bool relmq__setup_check_homes(relmq__setup *setup);
/** Call when the queues have their rows. */
bool relmq__setup_record_homes(relmq__setup *setup);

/* --- bindings.c ------------------------------------------------------------------------------ */

/** Changes nothing. False: a binding cannot work. */
bool relmq__setup_check_bindings(relmq__setup *setup);
/** Creates those of `publisher.exchanges` that are missing. relmq__setup_bindings() begins with that. */
bool relmq__setup_exchanges(relmq__setup *setup);
bool relmq__setup_bindings(relmq__setup *setup);

/* --- prune.c --------------------------------------------------------------------------------- */

/** Is the binding to be removed? Warns of one that only --prune would remove. */
bool relmq__setup_prunes(const relmq__setup *setup, const relmq__queue_binding *b);
/** Deletes the binding's row through setup->db, which must be open. Its guard stays, except with --bind-now. */
[[nodiscard]] relmq_code relmq__setup_remove_binding(
    relmq__setup *setup, const relmq__queue_binding *b, relmq__error *err);
/** Ends the guard of each binding that an earlier set-up has removed, if none of its events can be left. A failure is
 *  only a warning. */
void relmq__setup_review_guards(relmq__setup *setup);

/* --- names.c --------------------------------------------------------------------------------- */

/** Fails if the file gives a queue another name than the recorded one. Needs the session. */
[[nodiscard]] relmq_code relmq__setup_check_names(relmq__setup *setup, relmq__error *err);
/** Says which queues share a name in the inbox, and which seem to be renamed without keeping theirs. */
void relmq__setup_tell_of_names(const relmq__setup *setup);
/** With RabbitMQ a queue's first consumer records its name. But a shared name must be known also if a deploy is rolled
 *  back before that. Call when the queues have their rows. */
bool relmq__setup_record_shared_names(relmq__setup *setup);
/** For a queue that this run has made, before it gets its name: takes over the retention recorded for that name.
 *  Otherwise the next consumer would count all ids before the inbox's oldest as forgotten. */
[[nodiscard]] relmq_code relmq__setup_inherit_retention(
    relmq__setup *setup, const relmq__consumer_queue *q, relmq__error *err);

/* --- sagas.c --------------------------------------------------------------------------------- */

/** Fails if a saga's retention is shorter than a participant's inbox_retention, as far as the file or the database
 *  tells. Needs the session. */
[[nodiscard]] relmq_code relmq__setup_check_saga_retentions(relmq__setup *setup, relmq__error *err);

/* --- no_broker.c and way_back.c: `err` is required, and the caller reports it ---------------- */

/** The rest of the set-up after the tables, with "broker": "none": writes the rows of the queues and bindings. */
[[nodiscard]] relmq_code relmq__setup_without_broker(relmq__setup *setup, relmq__error *err);
/** Changes the outbox from RabbitMQ to no broker, if nothing speaks against it. Call in the transaction that has locked
 *  the row of relmq_broker. */
[[nodiscard]] relmq_code relmq__setup_leave_broker(relmq__setup *setup, relmq__error *err);

/* --- refusals.c: both return false ----------------------------------------------------------- */

bool relmq__setup_fail_amqp(const relmq__setup *setup, bool logged_in, const relmq__error *err);
bool relmq__setup_fail_api(relmq__setup *setup, const relmq__error *err);

/* --- say.c ----------------------------------------------------------------------------------- */

/** Prints "WHAT NAME: HOW". In a dry run, a `change` begins with "would change". */
void relmq__setup_say(const relmq__setup *setup, bool change, const char *what, const char *name, const char *how);
/** Says that a configured binding is postponed instead, if it has a holder. */
void relmq__setup_say_binding(const relmq__setup *setup, const relmq__queue_binding *b, const char *how);
/** Says what a foreign work queue lacks, if anything. `listed` is NULL without the management API. */
void relmq__setup_say_foreign(const relmq__setup *setup, const relmq__dlx_queue *q, const json_t *listed);

/** The state of a verifier that prints each flaw, and counts it in setup->faults unless it is a warning or a doubt. */
typedef struct relmq__setup_verifier {
	relmq__verifier verifier;
	relmq__setup *setup;
	const char *what, *name; /* the subject, such as "queue" and its name */
} relmq__setup_verifier;

void relmq__setup_verifier_init(relmq__setup_verifier *v, relmq__setup *setup, const char *what, const char *name);

#endif
