/* records/actions/action_table.h - the record of actions in message_action: one row for each action, and one for each
 * message that it touches. The texts come from users: escape them before showing them. */
#ifndef RELMQ_RECORDS_ACTIONS_ACTION_TABLE_H
#define RELMQ_RECORDS_ACTIONS_ACTION_TABLE_H

#include "db/session.h"
#include "records/actions/action.h"

typedef enum relmq__action_state {
	RELMQ__ACTION_RUNNING = 1,
	RELMQ__ACTION_DONE,
	RELMQ__ACTION_FAILED,   /* or was refused; `done` may be above 0 all the same */
	RELMQ__ACTION_CUT_SHORT /* never stored: the row says RUNNING, and its process has gone */
} relmq__action_state;

#define RELMQ__SQL_ACTION_DONE "2" /* as text, for SQL statements */

/* The SQL conditions for the two kinds of row: an action, and a message that an action has touched. */
#define RELMQ__SQL_IS_ACTION  "action_id IS NULL"
#define RELMQ__SQL_IS_TOUCHED "action_id IS NOT NULL"
/* A running action has no result. Whoever writes one asks the action to stop. */
#define RELMQ__SQL_NOT_STOPPED "result = ''"

/* What became of a message that an action has sent again. The numbers are stored in the column `outcome`. */
typedef enum relmq__action_outcome {
	RELMQ__OUTCOME_UNKNOWN,
	RELMQ__OUTCOME_SUCCEEDED,   /* it took effect; or the row left the outbox, or the saga ended */
	RELMQ__OUTCOME_FAILED,      /* it is parked, abandoned or stuck again */
	RELMQ__OUTCOME_DUPLICATE,   /* once_per has dropped it */
	RELMQ__OUTCOME_DONE_BEFORE, /* another copy had finished its id, so no handler ran */
	RELMQ__OUTCOME_LEFT,        /* a later action or a repair has taken it over */
	RELMQ__OUTCOME_RETRYING,    /* never stored: it has failed, and relmq tries it again */
	RELMQ__OUTCOMES
} relmq__action_outcome;

typedef struct relmq__seen_action {
	uint64_t id;
	relmq__action_kind kind;
	char kind_name[17]; /* as the record spells it, also if the kind is unknown */
	relmq__action_state state;
	int64_t began_us, ended_us; /* since 1970; ended_us 0: no end was written */
	int64_t seen_us;            /* when the action last wrote its progress */
	uint64_t done, total;       /* total 0: not known */
	char who[256], why[1024];
	char subject[256]; /* the work queue, or the kind of saga; "": the outbox */
	char what[1024];   /* which messages, and how, in words */
	char result[1024]; /* why it failed, or what it left out; or "" */
	struct {           /* what became of the action's messages; zero until admin/trace/actions/results.c fills it */
		int64_t of[RELMQ__OUTCOMES];
		int64_t read_to; /* the last row of the record that was looked at; -1: no row is left */
	} since;
} relmq__seen_action;

/** The `room` newest actions with an id up to `last_id`, newest first. For one action, check the id of the first.
 *  @retval RELMQ_ESCHEMA the table is missing, or the account may not read it */
[[nodiscard]] relmq_code relmq__actions_read(
    relmq__db *db, uint64_t last_id, relmq__seen_action *out, size_t room, size_t *count, relmq__error *err);
/** Asks a running action of any process to stop. The action ends as FAILED within seconds. An action that is not
 *  running is left alone. */
[[nodiscard]] relmq_code relmq__action_stop(relmq__db *db, uint64_t id, const char *who, relmq__error *err);
/** Ends the action as FAILED if it was cut short, and else leaves it alone. */
[[nodiscard]] relmq_code relmq__action_give_up(
    relmq__db *db, uint64_t id, const char *who, uint64_t *changed, relmq__error *err);
/** Stores outcomes in the rows of the action's messages that have none. `rows` is a list (db/list.h) of a row's id and
 *  its outcome. */
[[nodiscard]] relmq_code relmq__action_store_outcomes(
    relmq__db *db, uint64_t id, const relmq__buf *rows, relmq__error *err);
/** Deletes some pages of the actions that ended more than `retention_ms` ago, with the rows of their messages. */
[[nodiscard]] relmq_code relmq__actions_purge(relmq__db *db, int64_t retention_ms, relmq__error *err);

enum { RELMQ__READING_WAIT_S = 20 }; /* of a command, for the other readers of a parking queue */

/** Takes the turn to read the parking queue of `queue`. RabbitMQ does not show a reader that only holds messages, so a
 *  named lock does. False: another reader has kept its turn for `wait_s`. If the database fails, nobody has a turn, and
 *  the result is true. */
bool relmq__reading_begin(relmq__db *db, const char *queue, int wait_s);
void relmq__reading_end(relmq__db *db, const char *queue);
/** The same for a command. @retval RELMQ_EBROKER native AMQP_RESOURCE_LOCKED: the other reader has not ended in time */
[[nodiscard]] relmq_code relmq__reading_await(relmq__db *db, const char *queue, relmq__error *err);

/** Takes the named lock of an action's subject, such as a work queue. The lock ends with the session. `*mine` is false
 *  if another session has kept the lock for `wait_s`. */
[[nodiscard]] relmq_code relmq__subject_lock(
    relmq__db *db, const char *subject, int wait_s, bool *mine, relmq__error *err);
void relmq__subject_unlock(relmq__db *db, const char *subject);

/* The record of one action while it is written. After the first failure no more messages are listed; progress and the
 * end are still written. */
typedef struct relmq__record {
	/* set by the owner */
	relmq__db *db; /* never in a transaction; its named lock shows that the action still runs */
	const relmq__action *action;
	const char *subject, *what;
	bool required; /* if the record fails, the action must stop; else it goes on unrecorded */
	uint64_t done, total;
	const char *kind; /* with RELMQ__ACT_UNKNOWN: the name of a kind that only a command has */
	/* results */
	uint64_t id;          /* 0: not begun */
	bool repeated;        /* `id` is an earlier action with the same token */
	relmq__error failure; /* the first failure to write the record; RELMQ_OK: none */
	/* private */
	char lock[64]; /* the row's run_lock: after a restore or a failover, `id` may be another action's */
	bool stopped;
	relmq__buf rows;
	int64_t written_ms;
} relmq__record;

typedef struct relmq__touched { /* a message that an action touches */
	const char *msg_id;
	size_t msg_id_len;
	const char *before, *after; /* or NULL */
	size_t before_len, after_len;
} relmq__touched;

/** Call before the next change. Fails if a required record has failed, or (RELMQ_ECLOSED) somebody has stopped the
 *  action. */
[[nodiscard]] relmq_code relmq__record_check(const relmq__record *r, relmq__error *err);

/* relmq__record_begin(), _add() and _write() return false if a required record has failed. */

/** Writes the action's row, unless that was done. */
bool relmq__record_begin(relmq__record *r);
/** Adds a message of r->subject to the record's list, and writes the list when it is long. t->before is a line of
 *  dlx/table/parked_json.h. */
bool relmq__record_add(relmq__record *r, const relmq__touched *t);
/** Commits the messages that relmq__record_add() has listed. */
bool relmq__record_write(relmq__record *r);
/** Writes the listed messages and the progress, at most once a second. Call it during every wait, or the server ends
 *  the idle session. */
void relmq__record_tick(relmq__record *r);
/** Writes the outcome, through a new session if need be. The state RUNNING leaves the action as cut short. */
void relmq__record_end(relmq__record *r, relmq__action_state state, const char *result);

#endif
