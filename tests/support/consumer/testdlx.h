/* support/consumer/testdlx.h - runs relmq parked and keeps its output. */
#ifndef RELMQ_TEST_DLX_H
#define RELMQ_TEST_DLX_H

#include <criterion/criterion.h>
#include <stdlib.h>

#include "support/consumer/testconsumer.h"

extern char *output; /* of the last run; the test frees it */

/* relmq parked with these words, in the test's own env `e`. */
#define RUN(status, ...)                                                                 \
	do {                                                                             \
		free(output);                                                            \
		cr_assert_eq(dlx(&e, &output, __VA_ARGS__, NULL), status, "%s", output); \
	} while (0)

/* The same for the declaration of the configuration's queues. */
#define RUN_DECLARE(status)                                                              \
	do {                                                                             \
		free(output);                                                            \
		cr_assert_eq(env_run(&e, &output, DECLARE, NULL), status, "%s", output); \
	} while (0)

/** Is it in `output`? */
bool printed(const char *text);

#endif
