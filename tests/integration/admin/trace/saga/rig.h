/* saga/rig.h - runs `relmq`, and looks at its output. */
#ifndef RELMQ_TEST_SAGA_COMMANDS_RIG_H
#define RELMQ_TEST_SAGA_COMMANDS_RIG_H

#include "integration/admin/health/problems/rig.h"

static env e;
static char output[1 << 16]; /* of the last call */

/** Output that begins like JSON must be JSON, and no output may have an escape character. */
static inline void run_relmq(int status, char *const *args)
{
	char *said = NULL;
	int got = env_run(&e, &said, "relmq", args);
	(void) snprintf(output, sizeof(output), "%s", said);
	free(said);
	cr_expect_eq(got, status, "exit status %d: %s", got, output);
	cr_expect_null(strchr(output, '\033'), "%s", output);
	json_t *json = json_loads(output, JSON_REJECT_DUPLICATES, NULL);
	cr_expect(output[0] != '{' || json != NULL, "%s", output);
	json_decref(json);
}

static inline void expect_in_order(const char *const *texts)
{
	for (const char *at = output; at != NULL && *texts != NULL; texts++) {
		at = strstr(at, *texts);
		cr_expect_not_null(at, "no '%s' at its place in: %s", *texts, output);
	}
}

#define RELMQ(status, ...)         run_relmq(status, (char *[]){ __VA_ARGS__, NULL })
#define SHOWS(...)                 expect_in_order((const char *[]){ __VA_ARGS__, NULL })
#define LACKS(text)                cr_expect_null(strstr(output, text), "'%s' in: %s", text, output)
#define REFUSED(status, text, ...) env_expect_line(&e, "relmq", (char *[]){ __VA_ARGS__, NULL }, status, text)

#endif
