/* consumer/transaction/opening.h - the statements that open a single message's transaction, for a handler that sends
 * them in one round trip with its own:
 *
 *     SELECT ...           fails if the message's key has a list; only if the worker asks for it
 *     START TRANSACTION
 *     INSERT ...           the claim, which fails if the id has a row
 *     INSERT ...           with once_per: the claim of the step, which fails likewise
 *
 * The server stops at the first failure, so no statement of the handler runs without the claim. */
#ifndef RELMQ_CONSUMER_TRANSACTION_OPENING_H
#define RELMQ_CONSUMER_TRANSACTION_OPENING_H

#include "consumer/delivery/delivery.h"
#include "db/multi_query.h"

typedef struct relmq__opening {
	bool checks_list;  /* set by the worker */
	size_t count;      /* of statements */
	size_t steps_from; /* the position of the first statement behind the claim of the id */
	bool has_claimed_id;
	bool has_claimed;  /* all statements have succeeded */
	bool saw_no_lists; /* with checks_list: no key of the queue had a list */
	/* Set by the handler: a statement's warning went unread, so the message must run again. */
	bool has_missed_warning;
	relmq__error error; /* why a statement failed; RELMQ_OK also if none was sent */
} relmq__opening;

/** Adds the opening of `d` to an empty multi-query. */
void relmq__opening_add(relmq_delivery *d, const relmq__db *db, relmq__multi_query *multi, relmq__buf *sql);
/** Call after the multi-query has run, with its error. */
void relmq__opening_read(relmq__opening *o, const relmq__multi_query *multi, const relmq__error *err);

#endif
