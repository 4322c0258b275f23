/* problems/rig.h - asks `relmq status --problems --json` about one rule. A NULL subject matches every subject. */
#ifndef RELMQ_TEST_PROBLEMS_RIG_H
#define RELMQ_TEST_PROBLEMS_RIG_H

#include <criterion/criterion.h>
#include <criterion/logging.h>
#include <jansson.h>
#include <stdlib.h>
#include <string.h>

#include "support/env/testenv.h"

typedef enum answer { NO, YES, NOT_KNOWN /* or hidden by a cause */ } answer;

static char problem_output[1 << 16]; /* of the last call */
static char problem_entry[1 << 13];  /* the members of the rule's entry in that output, as lines of "name=value" */

static inline bool problem_listed(json_t *list, const char *name, const char *subject)
{
	for (size_t i = 0; i < json_array_size(list); i++) {
		json_t *entry = json_array_get(list, i);
		if (strcmp(json_string_value(json_object_get(entry, "name")), name) != 0 ||
		    (subject != NULL && strcmp(json_string_value(json_object_get(entry, "subject")), subject) != 0))
			continue;
		for (void *at = json_object_iter(entry); at != NULL; at = json_object_iter_next(entry, at)) {
			const json_t *value = json_object_iter_value(at);
			const char *other = json_is_true(value) ? "true" : "";
			size_t len = strlen(problem_entry);
			(void) snprintf(problem_entry + len, sizeof(problem_entry) - len, "%s=%s\n",
			    json_object_iter_key(at), json_is_string(value) ? json_string_value(value) : other);
		}
		return true;
	}
	return false;
}

/** Inspects once, and checks that the exit status is 1 exactly when there is a problem. */
static inline answer problem_answer(env *on, const char *name, const char *subject)
{
	char *said = NULL;
	int status = env_run(on, &said, "relmq", (char *[]){ "status", "--problems", "--json", NULL });
	(void) snprintf(problem_output, sizeof(problem_output), "%s", said);
	free(said);
	problem_entry[0] = '\0';
	json_t *all = json_loads(problem_output, 0, NULL);
	cr_assert_not_null(all, "%s", problem_output);
	json_t *problems = json_object_get(all, "problems");
	cr_assert_eq(status, json_array_size(problems) > 0, "exit status %d: %s", status, problem_output);

	answer found = YES;
	if (!problem_listed(problems, name, subject))
		found = problem_listed(json_object_get(all, "not_known"), name, subject) ? NOT_KNOWN : NO;
	json_decref(all);
	return found;
}

static inline void problem_await(env *on, const char *name, const char *subject, answer wanted)
{
	int64_t end_ms = deadline_ms(30000);
	while (problem_answer(on, name, subject) != wanted) {
		/* The rule's own entry comes first, because Criterion cuts a long text. */
		cr_assert(now_ms() < end_ms, "%s does not get the answer %d: %s%s", name, (int) wanted, problem_entry,
		    problem_output);
		pause_ms(100);
	}
}

/** Call right after the fault. Waits for a yes, and logs how long that took (shown with --verbose). */
static inline void problem_begins(env *on, const char *name, const char *subject)
{
	int64_t fault_ms = now_ms();
	problem_await(on, name, subject, YES);
	cr_log_info("%s: shown %lld ms after the fault", name, (long long) (now_ms() - fault_ms));
}

static inline void problem_ends(env *on, const char *name, const char *subject)
{
	problem_await(on, name, subject, NO);
}

/** Expects text in the last entry, such as "hidden_by=no-relay" or "command=relmq trace a ". */
#define problem_says(text) cr_expect_not_null(strstr(problem_entry, text), "no '%s' in: %s", text, problem_output)

#endif
