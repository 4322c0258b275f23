/* consumer/transaction/step.h - what stands behind relmq/step.h: a worker's second session, on which the steps
 * of its handlers are taken. Knows no AMQP. */
#ifndef RELMQ_CONSUMER_TRANSACTION_STEP_H
#define RELMQ_CONSUMER_TRANSACTION_STEP_H

#include "consumer/delivery/delivery.h"
#include "db/session.h"
#include "records/message/step_row.h"

typedef struct relmq__step_faults {
	bool ended;      /* a step's function has ended its transaction */
	bool may_repeat; /* with `ended`: the step's effect may be committed without its row */
} relmq__step_faults;

typedef struct relmq__steps {
	const relmq__db *beside; /* the worker's own session, whose settings and server `db` uses */
	relmq__db db;            /* closed until the first step */
	relmq__buf sql;
	bool running;
	bool has_asked, has_key_hash; /* whether message_step has that column: a user's view may lack it */
	relmq__time_limit limit;      /* of the current handler, and of each of its steps */
	relmq__isolation_level level; /* of the current handler, and of each of its steps */
	const char *zone;             /* likewise */
	bool exceeded;                /* the handler or a step has exceeded `limit` */
	relmq__step_faults faults;    /* since the worker last read and cleared them */
	relmq__db_cause cause;        /* of the SQL error with which the last step has failed */
	relmq__error lost; /* RELMQ_EDB: the database broke off a step, so the current handler must run again */
	bool is_test;      /* for relmq_test_deliver(): `db` is the test's or none; `sql` lists the steps taken */
	bool skips_marked; /* with `is_test`, for `relmq try`: skip the steps that message_step has */
} relmq__steps;

void relmq__steps_free(relmq__steps *s);

#endif
