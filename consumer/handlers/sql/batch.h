/* consumer/handlers/sql/batch.h - sends the statements of many messages in one round trip, and checks the results in
 * order. Knows no configuration.
 *
 * The server runs ahead of the checks (`changes`, warnings), so the caller rolls back after any failure. Two guards
 * between messages make the server itself stop: when the time is over, and when a procedure has ended the
 * transaction. */
#ifndef RELMQ_CONSUMER_HANDLERS_SQL_BATCH_H
#define RELMQ_CONSUMER_HANDLERS_SQL_BATCH_H

#include "consumer/handlers/sql/statement.h"
#include "consumer/transaction/opening.h"
#include "db/multi_query.h"

typedef enum relmq__sql_trust {
	RELMQ__SQL_UNTRIED = 0,
	RELMQ__SQL_KEEPS, /* the statements have run, and left the transaction open */
	RELMQ__SQL_ENDS   /* the statements have ended a transaction */
} relmq__sql_trust;

/* What the statements need because of the code that they lead to: see hidden.h. It never changes. Workers may still
 * read one that was replaced, so each lasts until the handler is closed. */
typedef struct relmq__sql_needs {
	bool reads_id;        /* some statement, routine or trigger may call LAST_INSERT_ID() */
	relmq__buf clear;     /* the SET that follows each message, and clears its user variables; or empty */
	relmq__buf ask_ids;   /* the query that follows each message: see relmq__sql_reach; or empty */
	bool has_hidden_code; /* a routine or trigger that relmq may not read can assign other variables */
	relmq__error refusal; /* why the statements must not run; its code is RELMQ_OK if they may */
	size_t refused_statement;
	struct relmq__sql_needs *replaced;
} relmq__sql_needs;

/* The statements of one entry of `when`, or the handler's own. */
typedef struct relmq__sql_set {
	const relmq__handler_case *when; /* borrowed; NULL: for all other messages */
	relmq__sql_statement *all;
	size_t count;
	bool reads_json; /* some statement reads the payload as JSON */
	bool shared;     /* a single INSERT that can serve many messages, unless a trigger assigns variables */
	bool may_end;    /* some statement may end the transaction */
	bool may_use;    /* some statement may select another database, which lacks the inbox */
	bool stepwise;   /* one by one: no statement may run after a required change that is missing */
	_Atomic relmq__sql_trust trust;
	relmq__buf variables;              /* the variables that hold a parameter's value: see carry.h */
	relmq__sql_needs own;              /* by the statements' own text */
	_Atomic(relmq__sql_needs *) found; /* by the last search of routines and triggers; NULL: there was none */
} relmq__sql_set;

static inline const relmq__sql_needs *relmq__sql_set_needs(const relmq__sql_set *set)
{
	const relmq__sql_needs *found = atomic_load(&set->found);
	return found != NULL ? found : &set->own;
}

/** Whether one INSERT can serve many messages now. */
static inline bool relmq__sql_set_is_shared(const relmq__sql_set *set)
{
	const relmq__sql_needs *needs = relmq__sql_set_needs(set);
	return set->shared && needs->clear.len == 0 && !needs->has_hidden_code;
}

/* For `relmq try`. The statements of an observed batch go one by one. */
typedef struct relmq__sql_observer {
	/** Called when `source` has given the statement its values, or has refused one. With for_each: for each
	 *  element, or once if there is none. */
	void (*rendered)(const relmq__sql_statement *s, size_t index, const relmq__sql_source *source);
	void (*ran)(const relmq__sql_statement *s, size_t element, const relmq__multi_query_result *result);
} relmq__sql_observer;

typedef struct relmq__sql_batch {
	/* Set by the caller. All other members start as zero. */
	relmq__db *db;
	relmq__buf *sql; /* a buffer for one statement */
	relmq_delivery **ds;
	size_t n;
	int64_t until_ms; /* no message begins later, except the first and those between two clock checks */
	size_t stride;    /* messages between two checks of the clock */
	relmq__sql_source source;
	const relmq__sql_observer *observer; /* may be NULL */
	bool may_repeat; /* a single message has its opening, and can run again without a trace of this run */

	relmq__opening *opening;   /* not NULL while `multi` begins with the opening */
	size_t added;              /* messages that are in the batch so far */
	relmq_delivery **unmarked; /* the first delivery that no multi-query marks DONE yet; NULL: none is marked */
	bool closed;               /* the batch takes no more messages */
	bool ended;                /* the last message has ended the transaction */
	bool skipped;              /* a statement that may end the transaction had no element to run for */
	bool has_saved_count;      /* the last statement's ROW_COUNT() is in a variable, for the next one */
	bool timed;                /* `until_ms` has been sent to the server */
	size_t since_clock_check;  /* messages since the last check of the clock */
	size_t failed_at;
	relmq_verdict failure; /* the verdict of the first failed message, ds[failed_at]; 0: none */
	relmq__multi_query multi;
	relmq__buf steps; /* what each statement of the multi-query is for */
} relmq__sql_batch;

/** Adds the opening of the transaction, if ds[0] has one. */
void relmq__sql_batch_begin(relmq__sql_batch *b);
/** Adds ds[added]. If the set is shared, up to `same` messages from there on, as many as fit, become one INSERT. `set`
 *  is NULL for a message that has no statements; its reason says why. */
void relmq__sql_batch_add(relmq__sql_batch *b, relmq__sql_set *set, size_t same);
/** Runs what was added, and frees the batch. RELMQ_DONE: the first *ran messages have had their effects. After any
 *  other verdict, the messages that are known to have failed are isolated and have a reason. */
relmq_verdict relmq__sql_batch_end(relmq__sql_batch *b, size_t *ran);

/* --- steps.c --------------------------------------------------------------------------------- */

/* The statements that a batch has yet to send, and what each is for. Only batch.c uses these. */

typedef enum relmq__sql_step_role {
	RELMQ__STEP_OWN,
	RELMQ__STEP_EFFECT,
	RELMQ__STEP_SAVED_COUNT,
	RELMQ__STEP_WARNINGS,
	RELMQ__STEP_VARIABLES,
	RELMQ__STEP_IDS,
	RELMQ__STEP_CLOCK_GUARD,
	RELMQ__STEP_SAVEPOINT,
	RELMQ__STEP_END_GUARD,
	RELMQ__STEP_FLAG
} relmq__sql_step_role;

typedef struct relmq__sql_step {
	relmq__sql_step_role role;
	size_t message, messages; /* the index of the first message, and how many share the statement */
	relmq__sql_set *set;
	size_t index;             /* of the statement in `set` */
	size_t element, elements; /* with for_each: the index of the first element, and how many share the statement */
} relmq__sql_step;

enum { RELMQ__STEP_NAME_SIZE = 200 };

/** Writes and returns "statement 2", or "statement 2 for payload.lines[7]". */
const char *relmq__sql_step_name(const relmq__sql_step *s, char out[RELMQ__STEP_NAME_SIZE]);
/** Appends the statement in b->sql. */
void relmq__sql_step_add(relmq__sql_batch *b, relmq__sql_step s, relmq__multi_query_kind kind);
/** Appends a statement of relmq's own. */
void relmq__sql_step_add_own(relmq__sql_batch *b, relmq__sql_step s, relmq__sql_step_role r, const char *sql);
/** Fails the batch, and isolates the message if it is at fault, slow, or waits for a lock. A deadlock or an outage
 *  isolates none. */
void relmq__sql_step_fail_with(relmq__sql_batch *b, const relmq__sql_step *s, const relmq__error *err);
void relmq__sql_batch_fail(relmq__sql_batch *b, size_t message, relmq_verdict verdict, bool is_message_fault);
/** Sends the waiting statements, and checks their results. False: the batch has failed, or was cut short. */
bool relmq__sql_batch_flush(relmq__sql_batch *b);

#endif
