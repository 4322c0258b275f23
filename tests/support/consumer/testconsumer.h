/* support/consumer/testconsumer.h - a work queue with its ladder, a consumer on it, messages that
 * tell the test plugin what to do, and what became of them.
 *
 * Message N has the id "m-N" (six digits), the same as body, and the key "k-" N mod KEYS. */
#ifndef RELMQ_TEST_CONSUMER_H
#define RELMQ_TEST_CONSUMER_H

#include "support/env/testenv.h"

#define PLUGIN      "{\"kind\":\"plugin\",\"path\":\"" RELMQ_BINARY_DIR "/tests/test_plugin.so\"}"
#define PLUGIN_LATE /* writes to the table `late`, which the test creates */           \
	"{\"kind\":\"plugin\",\"path\":\"" RELMQ_BINARY_DIR "/tests/test_plugin.so\"," \
	"\"argument\":\"late\"}"

/* RELMQ_FAIL for a consumer whose last report a test reads. Otherwise a stop waits only a second for that report. */
#define LAST_REPORT "reporter.stop_ms=10000"

#define LOGS_EACH   ",\"log\":{\"level\":\"debug\"}"

/* Parts of the configuration. A NULL member takes the default in its comment. */
typedef struct setup {
	const char *tiers;    /* "\"200ms\""                                          */
	const char *consumer; /* keys of section consumer, e.g. "\"workers\":3"       */
	const char *queue;    /* keys of the queue, e.g. "\"max_attempts\":3"         */
	const char *handler;  /* PLUGIN                                               */
	const char *ladder;   /* keys of its ladder, e.g. work_queue                  */
	bool undeclared;      /* the test declares the queues itself */
	bool keeps_order;     /* delivery-limit, so that redelivered messages keep their place */
	bool logs_each;       /* a line for each failed message, not one a minute */
} setup;

/** env_open(), the table `effects`, the configuration, and the queues. */
void consumer_open(env *e, const setup *s);
/** Write the configuration anew. */
void consumer_config(env *e, const setup *s);
/** Removes the queues too. */
void consumer_close(env *e);
/** relmq-consumer; `fail` is RELMQ_FAIL or NULL. */
proc consumer_start(env *e, const char *fail);
/** Waits until the consumer logs that it consumes. */
void consumer_consumes(proc *p);
/** One of the totals that the consumer logs at its stop, e.g. "duplicates"; -1: not logged. */
int64_t consumer_total(const proc *p, const char *what);
/** Sends SIGTERM, and expects success. */
void consumer_stop(proc *p);

/** relmq parked with these operands (NULL-ended list): its exit status. */
int dlx(env *e, char **output, ...) __attribute__((sentinel));

/* --- messages --- */
typedef struct note {
	const char *id;    /* NULL: none                                          */
	const char *key;   /* NULL: none                                          */
	const char *order; /* header x-test-verdict; NULL: none                   */
	amqp_bytes_t body; /* empty: the id, unless `hollow`                      */
	bool hollow;
	amqp_bytes_t type;
	const amqp_table_entry_t *header; /* one more, or NULL                    */
} note;

/** Publish with confirms, on one connection, in this order. */
void put(env *e, const char *queue, const note *notes, size_t count);
/** For `keys`. The retry of a message without a key has a list of its own, and holds nothing back. */
enum { NO_KEY = 0 };
/** Messages FIRST to FIRST + COUNT - 1, all with this order (or NULL). */
void put_numbered(env *e, const char *queue, int first, int count, int keys, const char *order);

/** Publishes a message that expires at once in its work queue, so that the broker itself parks it. */
void put_expiring(env *e, const char *id);

/** The name of the parking queue; valid until the next few calls. */
const char *parked(const env *e);
const char *text_of(amqp_bytes_t bytes);
/** A header of a message as text, "" when it has none. */
const char *header_of(const relmq__msg *msg, const char *name);

/* --- retries --- */
/** The rows of message_deferred that have used an attempt. */
int64_t retries_waiting(env *e);
/** The attempts that the message's row in message_deferred has used; 0 also if it has no row. */
int64_t attempts_in_row(env *e, const char *id);
/** Ends the delay of the message's row. */
void retry_now(env *e, const char *id);

/* --- effects --- */
int64_t effects(env *e);
int64_t effects_of(env *e, const char *id);
/** Includes effects that are not committed yet. */
int64_t effects_begun(env *e);
/** Each of the numbered messages has its effect, once, and there are no others. */
void effects_are(env *e, int first, int count);
/** Within each key the effects are in the order of the numbers. */
void effects_in_order(env *e);

#endif
