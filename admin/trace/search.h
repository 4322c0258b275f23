/* admin/trace/search.h - finds the ids that a trace covers, and reads their rows. Every statement reads a bounded range
 * of an index, except in an outbox whose index `msg_id` was dropped, and in the search for a row's holder. */
#ifndef RELMQ_ADMIN_TRACE_SEARCH_H
#define RELMQ_ADMIN_TRACE_SEARCH_H

#include "admin/lookup/sagas.h"
#include "admin/lookup/where.h"
#include "admin/trace/timeline.h"
#include "records/deferred_state.h"

enum { RELMQ__TRACE_ID_MAX = 255, RELMQ__TRACE_CONSUMERS_MAX = 200, RELMQ__TRACE_SAGAS_MAX = 20 };

typedef struct relmq__trace_id {
	char bytes[RELMQ__TRACE_ID_MAX];
	size_t len;
} relmq__trace_id;

typedef struct relmq__trace_search {
	relmq__trace *trace;
	relmq__db *db;
	const relmq__settings *settings;
	relmq_code code; /* the first failure, after which no statement is sent */
	relmq_error *err;
	relmq__finder finder;
	relmq__deferred_sql deferred;
	const char *msg_id_index; /* the index of message_outbox to force for msg_id; see outbox/indexes.h */
	int64_t now_us;
	const char *consumers; /* the consumers' names in the inbox, as a list for SQL's IN */
	relmq__trace_id ids[RELMQ__TRACE_MESSAGES_MAX];
	size_t id_count;
	bool has_sought;   /* message_sought can be read */
	bool has_once_per; /* the columns of addition 32 can be read in message_inbox */
	bool few_keys;     /* the trace is of one key, or of few messages */
} relmq__trace_search;

/** The result of a statement, to be freed; NULL after a failure. */
MYSQL_RES *relmq__trace_ask(relmq__trace_search *s, const char *sql);
/** Any bytes as an SQL literal, which the trace owns. */
const char *relmq__trace_literal(relmq__trace *t, const char *bytes, size_t len);
/** Finds the ids that the id, prefix or key `what` stands for, and sets `consumers` and `ids`. `what` has 1 to
 *  RELMQ__TRACE_ID_MAX bytes. */
void relmq__trace_find(relmq__trace_search *s, const char *what, bool by_key);
/** Appends the sagas whose id, prefix or key is `what`, and the saga to which a message with the id `what` belongs.
 *  Stops at one more than RELMQ__TRACE_SAGAS_MAX. */
void relmq__trace_find_sagas(relmq__trace_search *s, const char *what, bool by_key, relmq__sagas *out);
/** Turns the rows of one id into events and places. Adds nothing if no table knows the id. */
void relmq__trace_message(relmq__trace_search *s, const relmq__trace_id *id);

#endif
