/* consumer/handlers/sql/reach.h - follows statements to the routines and triggers that they run, and to the tables that
 * all of them write, in any database. Finds only what the account may see. This file knows no message. */
#ifndef RELMQ_CONSUMER_HANDLERS_SQL_REACH_H
#define RELMQ_CONSUMER_HANDLERS_SQL_REACH_H

#include "consumer/handlers/sql/statement.h"

/* One piece of code: a statement of the handler, a routine or a trigger. */
typedef struct relmq__sql_unit {
	char *name;       /* of a routine, or of a trigger's table; NULL: a statement of the handler */
	const char *kind; /* for people, before the name: "procedure", "function" or "a trigger of" */
	char *text;
	size_t statement;  /* the index of the first statement that leads here */
	bool runs_strings; /* it has PREPARE or EXECUTE IMMEDIATE, so its strings may be code */
	bool is_called;    /* a procedure to which only CALLs lead, and no trigger or function */
} relmq__sql_unit;

typedef struct relmq__sql_reach {
	relmq__sql_unit *units;
	size_t count, capacity;
	bool has_hidden_code;   /* the account may not read some routine or trigger that runs */
	struct {                /* the first written table that has no transactions */
		char text[600]; /* as "shop.log, a MyISAM table"; "": there is none */
		size_t statement;
	} lasting;
	/* Once an AUTO_INCREMENT column has run out, MySQL gives each new row the highest id. An upsert, REPLACE or IGNORE
	 * takes that for an ordinary duplicate, and its result does not differ. This query names each column that such a
	 * statement fills and that holds its highest id. Empty if there is none to ask for. */
	relmq__buf ask_ids;
} relmq__sql_reach;

/** Fills a zeroed `reach`, which must be freed in any case. Fails after an outage or a conflict. */
[[nodiscard]] relmq_code relmq__sql_reach_find(
    relmq__sql_reach *reach, relmq__db *db, const relmq__sql_statement *all, size_t count, relmq__error *err);
void relmq__sql_reach_free(relmq__sql_reach *reach);

/* --- writes.c -------------------------------------------------------------------------------- */

/* Finds the tables that a statement writes, by its tokens alone. */

enum {
	RELMQ__SQL_INSERTS = 1,
	RELMQ__SQL_UPDATES = 2,
	RELMQ__SQL_DELETES = 4,
	RELMQ__SQL_SKIPS = 8 /* no trigger has this event: a duplicate key may go without an error */
};

/** `table` is the name with its database, if it has one. `events` are those for which its triggers may run. */
typedef void (*relmq__sql_write_fn)(void *arg, const relmq__sql_tokens *s, relmq__sql_span table, unsigned events);

/** Calls `found` for each table that the statement may write, and for none that it only reads. */
void relmq__sql_writes_find(const relmq__sql_tokens *s, relmq__sql_write_fn found, void *arg);
/** Calls `found` for each table in the FROM of a view's definition, which a write to the view may change. */
void relmq__sql_writes_of_view(const relmq__sql_tokens *s, unsigned events, relmq__sql_write_fn found, void *arg);

/* --- procedures.c ---------------------------------------------------------------------------- */

/** RELMQ_ECONFIG if the code could repeat an effect at a retry, or store a cut value unnoticed. *statement is then the
 *  index of the statement that leads there. No I/O. */
[[nodiscard]] relmq_code relmq__sql_reach_check(const relmq__sql_reach *reach, size_t *statement, relmq__error *err);

#endif
