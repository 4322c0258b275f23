/* support/consumer/testworker.h - one worker of the queue "q", without a thread. The test plays the receiver and the
 * failure publisher: it gives the worker deliveries, and sees in which states they come back. The worker's back-offs
 * are skipped, so nothing depends on time. One worker for each process.
 *
 * A message's key is the first letter of its id. The id "s/order/pay" makes a saga's command, and "s/order/pay/undo"
 * its undo. The queue "q" undoes the commands of the queue "commands". */
#ifndef RELMQ_TEST_WORKER_H
#define RELMQ_TEST_WORKER_H

#include <criterion/criterion.h>

#include "consumer/engine/engine.h"
#include "consumer/worker/parts.h"
#include "support/env/testenv.h"

#define REPAIR "r0000000-0000-7000-8000-000000000000"

/* Each handler writes the id into the table `effects`. The first two then obey the message's body:
 *   retry, reject  that verdict. Before a retry, the C handler has a SQL error that blames the message
 *   reject once    REJECT at the test's first call, and DONE afterwards
 *   commit         C only: COMMIT, then DONE; "commit, retry" says RETRY
 *   rollback       C only: ROLLBACK, then DONE; "begin anew" writes the id again in a new transaction
 *   step           C only: a step writes "step"; "step commits" then runs COMMIT, "step commits, retry" also fails
 *   emit           external only: DONE, with the outgoing message "out"
 * Any other body is DONE. */
typedef enum handler_kind { C_HANDLER, EXTERNAL_HANDLER, SQL_HANDLER } handler_kind;

enum { LARGE_BYTES = 100000 };

extern env e;
extern relmq__engine engine;
extern relmq__work_queue queue;
extern relmq__settings worker_settings;
extern relmq__worker_context worker;
extern void (*during_call)(void); /* runs once, in the next call of a C or external handler */
extern bool attach_fails;         /* the external handler cannot be set up */

/** The queue has batches, so deliveries that are given together run together. `keys` are further keys of the queue,
 *  each followed by a comma. */
void worker_open(handler_kind kind, const char *keys);
/** A TestSuite's .fini. */
void worker_close(void);

/** Gives the worker a delivery, which the test may still change. `headers` has names and values, and ends with NULL. */
relmq_delivery *give_with(const char *id, const char *body, const char *const *headers);
relmq_delivery *give(const char *id, const char *body);
/** Gives a repair with the id REPAIR. `earlier` lists the ids of earlier repairs. */
void give_repair(const char *original, const char *earlier);
/** The body, filled up with dots to LARGE_BYTES. Valid until the next call. */
const char *large(const char *body);
/** Moves a large body to the file of waiting bodies, and empties that file. */
void lose_body(relmq_delivery *d);
/** Appends a message to its key's list in message_deferred. The row of one that `leads` is due. */
void add_to_list(const char *id, const char *body, bool leads);
/** Inserts a row into message_inbox, with the assignments `set`. State 1 is DONE, and 2 is PROCESSING. */
void add_to_inbox(const char *id, const char *set);
/** Takes what follows CREATE TRIGGER. */
void create_trigger(const char *fmt, ...) __attribute__((format(printf, 1, 2)));

/** Runs turns until the worker has no delivery left, but at most `most`. True: it has none. */
bool run_turns(int most);
void run_to_end(void);
/** The states of the given deliveries, in order. COMMITTED and DUPLICATE are both "done". One that the worker still has
 *  is "kept". Valid until the next call. */
const char *states(void);
/** What is committed, as "effects=IDS done=IDS waiting=IDS parked=IDS sent=IDS answers=WORDS" without the empty parts.
 *  Effects and waiting rows are in order within each key. Valid until the next call. */
const char *tables(void);
void expect_now(const char *expected_states, const char *expected_tables);
/** run_to_end(), and expect_now(). */
void expect_end(const char *expected_states, const char *expected_tables);
void expect_reason(const relmq_delivery *d, const char *part);

/** Empties the tables and forgets the deliveries, for another round of the same test. */
void worker_reset(void);

#endif
