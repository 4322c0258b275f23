/* rules/cases.h - the form of a rule's cases. Take their values from the manual, not from the rule's code.
 *
 *	RULE(parked, "orders")				the rule's name with '_' for '-', and the subject to ask about
 *	{
 *		GIVEN(q->parking.ready = 3);		changes the healthy facts, until the next GIVEN
 *		YES("3 in ... .parked", .command = "relmq parked list --by reason --queue orders");
 *		NO_IF(limits->parked_messages = 4);	changes the given facts, for this case only
 *		NOT_KNOWN_IF(BROKER_IS_DOWN, broker_down());
 *	}
 *
 * In an expected text, " ... " stands for any words. A rule's test fails unless it has a yes with a command, a no, and
 * a not known. */
#ifndef RELMQ_TEST_PROBLEMS_CASES_H
#define RELMQ_TEST_PROBLEMS_CASES_H

#include <criterion/criterion.h>

#include "unit/rules/healthy.h"

#define MYSQL_RUNS(sql) "mysql --no-defaults --host=127.0.0.1 --port=3306 --user=relmq --database=shop -e '" sql "'"

#define LISTS_QUEUES    "rabbitmqctl list_queues --vhost / name messages_ready messages_unacknowledged"
#define LISTS_CONSUMERS "rabbitmqctl list_consumers --vhost /"
#define LISTS_WAITING   "relmq waiting list --queue orders"

typedef enum flow { STANDS_STILL = 1, MOVES } flow;

typedef struct expected {
	relmq__rule_answer answer;
	const char *says;      /* in the sentence of a yes, or the reason of a not known */
	const char *hidden_by; /* NULL: no cause hides a yes */
	/* These are checked unless they are zero. */
	const char *command; /* all of it */
	int64_t since_ms;    /* before the snapshot's clock */
	flow flow;
} expected;

#define GIVEN(...) (healthy(), (void) (__VA_ARGS__), keep_given())
#define CASE(changes, ...) \
	(restore_given(), (void) changes, expect_answer(__FILE__, __LINE__, (expected){ __VA_ARGS__ }))

#define YES(...)               YES_IF((0), __VA_ARGS__)
#define YES_IF(changes, ...)   CASE(changes, .answer = RELMQ__YES, .says = __VA_ARGS__) /* changes in parentheses */
#define NO_IF(...)             CASE((__VA_ARGS__), .answer = RELMQ__NO)
#define NOT_KNOWN_IF(why, ...) CASE((__VA_ARGS__), .answer = RELMQ__NOT_KNOWN, .says = why)
#define HIDDEN_IF(cause, ...)  CASE((__VA_ARGS__), .answer = RELMQ__YES, .hidden_by = cause)

#define RULE(name, about)                                          \
	static void cases_of_##name(void);                         \
	__attribute__((constructor)) static void list_##name(void) \
	{                                                          \
		list_rule(#name, cases_of_##name);                 \
	}                                                          \
	Test(rules, name)                                          \
	{                                                          \
		run_cases(#name, about, cases_of_##name);          \
	}                                                          \
	static void cases_of_##name(void)

/** Is there a RULE for this name of the rules' table? */
bool rule_has_cases(const char *name);
/** For a rule whose yes is that a fact is missing, and which therefore has no not known. */
void rule_is_always_known(void);

/** Calls `visit` with the facts of each case of each rule, instead of comparing the answer. */
void visit_all_cases(void (*visit)(void));

/* For the macros. */
void list_rule(const char *name, void (*cases)(void));
void run_cases(const char *name, const char *subject, void (*cases)(void));
void keep_given(void);
void restore_given(void);
void expect_answer(const char *file, int line, expected e);

#endif
