/* random_model.h - what the relay of test_publisher_random.c may do, given what the broker has done: nothing is lost, a
 * key keeps its order, and a row is charged for its own refusals and no other's. */
#ifndef RELMQ_TEST_RANDOM_MODEL_H
#define RELMQ_TEST_RANDOM_MODEL_H

#include <stdio.h>

#include "support/fakes/fakebroker.h"

enum { ROWS = 72, MAX_ATTEMPTS = 4, SESSIONS = 4096 };

/* How the broker's side of a session ended. */
typedef enum {
	LIVE,
	READ /* the relay read all answers */,
	TORN /* the relay may have missed answers */
} session_end;

typedef struct row {
	char id[16];
	int key; /* -1: none                                     */
	int destination;
	bool scheduled;  /* holds no key and has no place in the order until sent */
	bool failed;     /* FAILED before the relay started, so it holds its key */
	bool impossible; /* AMQP cannot carry it                          */
	bool unlucky;    /* refused until the broker behaves              */
	int killer;      /* code that its publish closes with; 0: none    */
	/* what happened */
	int publishes, session; /* of the last publish                    */
	unsigned at;            /* its number among all publishes */
	bool answered;          /* the last publish                       */
	bool refused;           /* the last publish, not yet counted      */
	int acked_in;           /* session of the last ack; 0: none       */
	int sure, maybe;        /* refusals that the relay knows of       */
} row;

typedef struct model {
	unsigned seed, steps;
	row rows[ROWS];
	size_t written; /* rows that are in the table */
	session_end ends[SESSIONS];
	const fake_publish *open[ROWS]; /* unanswered, of the session of the moment */
	size_t open_count;
	unsigned published, ticks, blocked_until;
	bool calm;
	bool ordered;   /* ordering: not "none" */
	bool pipelined; /* of a pipeline's refused rows, only the first is charged */
	int joined;     /* publishes behind an unanswered row of the same key */
	const fake_publish *swallowed;
	int swallows;    /* confirms that will never come, until the relay gives up waiting */
	bool breakers;   /* what a destination refuses may be charged to no row */
	bool robbed;     /* what was settled under a lease that was lost goes again, charged nothing */
	char wrong[512]; /* the first promise that was broken */
	char *trace;
	size_t trace_len;
	FILE *story;
} model;

extern model m;

/** Adds to the story that a failed seed prints. */
void model_tell(const char *fmt, ...) __attribute__((format(printf, 1, 2)));
row *model_row_of(const fake_publish *p);
void model_begin_session(int session);
void model_count_refusal(row *r, bool is_known);
/** The checks leave the first broken promise in m.wrong. */
void model_check_publish(const row *r, int session);
void model_check_row(const row *r, int status, int charged, bool kept);

#endif
