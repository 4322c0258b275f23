/* consumer/transaction/step.h - what stands behind relmq/step.h: a worker's second session, on which the steps
 * of its handlers are taken. Knows no AMQP. */
#ifndef RELMQ_CONSUMER_TRANSACTION_STEP_H
#define RELMQ_CONSUMER_TRANSACTION_STEP_H

#include "consumer/delivery/delivery.h"
#include "db/session.h"

typedef struct relmq__step_faults {
	bool ended;      /* a step's function has ended its transaction */
	bool may_repeat; /* and an effect of it may be committed without the mark */
} relmq__step_faults;

typedef struct relmq__steps {
	const relmq__db *beside; /* the worker's own session: its settings, its server */
	relmq__db db;            /* closed until the first step */
	relmq__buf sql;
	bool running;
	relmq__step_faults faults; /* since the worker last asked */
	relmq_error lost;          /* RELMQ_EDB: a step of the handler that runs, or has just run, could not
	                   * be taken, and the database is the cause: the handler is to run again */
	bool is_test;              /* relmq_test_deliver(): `db` has the test's connection or none, `sql`
	                   * the names of the steps that were taken */
	bool skips_marked;         /* with `is_test`, for `relmq try`: message_step is read */
} relmq__steps;

void relmq__steps_free(relmq__steps *s);

#endif
