/* rig.h - a participant with one queue for commands and one for undos. The test plays the coordinator of the saga
 * "order" with the step "stock": it writes to the outbox, and a relay sends. */
#ifndef RELMQ_TEST_PARTICIPANT_RIG_H
#define RELMQ_TEST_PARTICIPANT_RIG_H

#include <criterion/criterion.h>

#include "support/consumer/testhold.h"
#include "support/handlers/testexec.h"

typedef enum kind { SQL, EXEC, OTHER } kind; /* OTHER: setup.handler, or the test plugin */

extern env e;
extern proc participant;
extern char undo_queue[], undo_parked[], saga_queue[];

/** Starts the relay, but not the participant. A message has two attempts. */
void rig_open(kind k, setup s);
void rig_close(void);
void start(const char *fail);

typedef struct how {
	const char *verdict; /* the header x-test-verdict; NULL: "done". The sql handler fails at any other */
	const char *queue, *command_queue; /* NULL: the right one */
	int command_days, undo_days;       /* ages */
	bool done, skip;
} how;

void send_message(const char *saga, const char *rest_of_id, const char *step, how h);
void command(const char *saga, how h);
void undo(const char *saga, how h);

/** Waits until the saga's answers are these, in order and with spaces between. */
void answers_are(const char *saga, const char *expected);
/** Expects that a header of the saga's last answer is LIKE the pattern. */
void last_answer_has(const char *saga, const char *header, const char *pattern);
/** Committed effects of the command and of the undo; for EXEC, calls. */
void runs_are(const char *saga, int commands, int undos);
/** Waits until the participant has handled all earlier commands, which share one key. */
void commands_are_through(void);

/* One test for each of the two ways to claim an id. The body has the parameter `k`. */
#define SQL_AND_EXEC(suite, name) \
	static void name(kind k); \
	Test(suite, sql_##name)   \
	{                         \
		name(SQL);        \
	}                         \
	Test(suite, exec_##name)  \
	{                         \
		name(EXEC);       \
	}                         \
	static void name(kind k)

#endif
