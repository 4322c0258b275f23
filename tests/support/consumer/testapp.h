/* support/consumer/testapp.h - an application that embeds relmq/consumer.h: its options, a handler that writes effects,
 * and the consumer. One for each process. */
#ifndef RELMQ_TEST_APP_H
#define RELMQ_TEST_APP_H

#include <relmq/consumer.h>

#include "support/consumer/testconsumer.h"

typedef struct app {
	_Atomic int calls;
	int stop_after; /* calls; 0: never */
} app;

extern env e;
extern relmq_consumer *consumer;

/** A TestSuite's .init and .fini. */
void open_env(void);
void close_env(void);

relmq_consumer_opts options(void);
/** RETRY after a SQL error by which relmq knows that the message is at fault, so that it costs an attempt. */
relmq_verdict retry_bad_message(MYSQL *tx);
/** Says what the message's type wants: "bad" is rejected, "again" retried once. `arg` is an app. */
relmq_verdict write_effect(relmq_delivery *d, MYSQL *tx, void *arg);
void open_consumer(relmq_consumer_opts o, app *a);
/** Runs the consumer until it is stopped, and expects success. */
void run_well(void);

#endif
