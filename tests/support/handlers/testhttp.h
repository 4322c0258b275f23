/* tests/support/handlers/testhttp.h - the http kind without a worker, and a scripted server. A process has one of
 * each. */
#ifndef RELMQ_TEST_HTTP_H
#define RELMQ_TEST_HTTP_H

#include "consumer/delivery/delivery.h"
#include "consumer/queue/handler.h"
#include "support/fakes/fakeweb.h"
#include "support/tiers.h"

enum { PATIENT_MS = 15000 * RELMQ_TEST_SLOWER, MIB = 1 << 20 };

extern web server;
extern relmq__consumer_queue queue;
extern relmq__handler *handler;
extern int64_t paused_until_ms; /* the pause that the last run() asked for; 0: none */
extern int ticks;               /* of all runs */

/** A TestSuite's .init and .fini. */
void http_set_up(void);
void http_tear_down(void);

/** The server, and a handler that posts to it. */
void start(web_script script, const void *arg);
relmq_delivery *message(const char *id, const void *body, size_t len);
/** Calls the handler as a worker does. */
void run(relmq_delivery **ds, size_t n);

#endif
