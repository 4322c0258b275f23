/* support/env/testenv.h - the environment of an integration test: its own database and queues on the private stack,
 * programs started and ended by pid, and waits for a condition with a deadline.
 *
 * The stack's variables come from the environment (tests/support/with-stack.sh). A function that fails here fails the
 * test. Each test has one env; programs die with the test process. */
#ifndef RELMQ_TEST_ENV_H
#define RELMQ_TEST_ENV_H

#include <mysql.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>

#include "db/session.h"
#include "mq/connection.h"
#include "mq/message.h"
#include "settings/settings.h"
#include "support/tiers.h"

/* The program that only declares the configuration's queues: see support/declare.c. */
#define DECLARE "relmq-test-declare"
/* Keys of a queue, each for a test that is about what the key does. */
#define IN_BATCHES       "\"batch_max\":100"        /* a transaction has several messages */
#define ON_RETRY_PASS    "\"on_retry\":\"pass\""    /* later messages of its key overtake a retry */
#define ON_ERROR_ATTEMPT "\"on_error\":\"attempt\"" /* a failure of unknown cause costs an attempt at once */

typedef struct env {
	char name[64];            /* unique: the database, and the prefix of queues */
	char queue[96];           /* NAME.q */
	char dir[128];            /* scratch: configuration, logs */
	char config[256];         /* path of the configuration file */
	relmq__settings settings; /* only mysql and rabbitmq are meant to be used */
	relmq__db db;             /* on the test's own database */
	relmq__conn mq;           /* a channel for the test itself */
} env;

/** A fresh database with the schema, and connections. */
void env_open(env *e);
void env_close(env *e);

/** Write the configuration file. Host, port, user, frame_max and time-outs of the servers are
 *  those of `settings`, which a test may change before; `sections` is JSON text that follows mysql and rabbitmq,
 *  e.g. "\"publisher\":{\"lease\":\"2s\"}". printf-like. */
void env_config(env *e, const char *sections, ...) __attribute__((format(printf, 2, 3)));

/** Reaches both servers by verified TLS, with an account that requires TLS. With the variable RELMQ_TEST_TLS every env
 * starts like this, so any test can run over TLS. */
void env_use_tls(relmq__settings *s);
/** A list of servers, for `hosts` and `host_count` of a section; `second` may be NULL. */
void env_hosts(char ***hosts, size_t *count, const char *first, const char *second);

/* --- database --- */
void env_sql(env *e, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
int64_t env_number(env *e, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
/** First column of the first row; malloc'd, "" when there is none. */
char *env_text(env *e, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
/** Another session on the same database. */
void env_session(env *e, relmq__db *db);
/** Reconnect the test's own session or channel after a server was restarted. */
void env_reopen_db(env *e);
void env_reopen_mq(env *e);

/* --- broker --- */
typedef struct queue_args {
	bool single_active;
	int64_t max_length; /* 0: none; with overflow reject-publish */
} queue_args;
void env_declare(env *e, const char *queue, const queue_args *args); /* NULL: plain quorum queue */
/** Messages ready; -1: no such queue. Waits for a slow leader. */
int64_t env_ready(env *e, const char *queue);
/** The same on another connection. */
int64_t queue_ready(relmq__conn *mq, const char *queue);
void env_delete_queue(env *e, const char *queue);
/** Publish with confirm to a queue by the default exchange. `key` may be NULL. */
void env_publish(env *e, const char *queue, const char *id, const char *key, const void *body, size_t len);
/** Take one message (acked), or NULL when the queue is empty. Free with relmq__msg_free(). */
relmq__msg *env_get(env *e, const char *queue);
/** As env_get(), but the caller acks or rejects `*tag`. */
relmq__msg *env_get_unacked(env *e, const char *queue, uint64_t *tag);

/* --- programs --- */
typedef struct proc {
	pid_t pid; /* 0: not running */
	char log[320];
} proc;

/** Start NAME from the build folder, e.g. "relmq-publisher" or "relmq parked", with --config of this env.
 *  `fail` is RELMQ_FAIL for it, or NULL. `args` (NULL-ended) may be NULL. */
proc env_start(env *e, const char *name, const char *fail, char *const *args);
/** With SIGSTOP, returns when all threads have stopped. They run on until one of them has taken the signal. */
void proc_signal(const proc *p, int signal);
/** Wait for the end, as long as EVENTUALLY does: exit status, or 128 + signal; fails the test on time-out. */
int proc_wait(proc *p, int64_t ms);
/** SIGKILL and wait. */
void proc_kill(proc *p);
/** SIGTERM and wait; returns as proc_wait(). */
int proc_stop(proc *p, int64_t ms);
bool proc_running(proc *p);
/** Does the program's log hold this text? */
bool proc_said(const proc *p, const char *text);
int proc_said_times(const proc *p, const char *text);
/** The whole log; malloc'd. */
char *proc_log(const proc *p);

/** Run a program of the build folder to its end; stdout and stderr are collected. */
int env_run(env *e, char **output, const char *name, char *const *args);
/** The same; expects this exit status, and one line of output that holds `what`. */
void env_expect_line(env *e, const char *name, char *const *args, int status, const char *what);
/** tests/support/stack.sh COMMAND on the test's stack, e.g. "restart-broker". */
void env_stack(const char *command);
/** Runs rabbitmqctl on the test's stack. Returns the exit status. */
int env_ctl(const char *arguments);

/** Raises or clears the broker's memory alarm. env_close() clears it, too. */
void env_alarm(bool on);
/** Sets how long a message may stay unacked. The broker checks every `tick_ms` instead of once a minute. The setting
 * affects the whole stack: restore the default, also after a failure (.fini). */
void env_consumer_timeout(const char *ms, const char *tick_ms);
void env_default_timeout(void);
/** Makes a quorum queue stop answering, like a queue without a leader, or answer again. */
void env_silence(const char *queue, bool silent);
/** The largest message that the broker takes, in bytes; 0: the default again. */
void env_message_limit(int bytes);

/** A sanitizer keeps freed memory and adds its own, so a program's size means nothing in such a build. */
enum { MEMORY_IS_ITS_OWN = RELMQ_TEST_SLOWER == 1 };

int64_t now_ms(void);
/** The end of a wait of `ms` from now. A slow build gets several times as long (tests/CMakeLists.txt). */
int64_t deadline_ms(int64_t ms);
void pause_ms(int ms);
/** A look at a condition may cost a query or a process, so the pause grows from 10 to 100 ms in a long wait. */
void pause_in_wait(int64_t since_ms); /* only between two checks of a condition */

/* Polls a condition until it holds, at most until deadline_ms(ms). */
#define EVENTUALLY(ms, condition)                                                 \
	do {                                                                      \
		int64_t since_ms_ = now_ms();                                     \
		int64_t end_ms = deadline_ms(ms);                                 \
		bool holds;                                                       \
		while (!(holds = (condition)) && now_ms() < end_ms)               \
			pause_in_wait(since_ms_);                                 \
		cr_assert(holds, "not within %d ms: %s", (int) (ms), #condition); \
	} while (0)

#endif
