/* support/consumer/testhold.h - holds a program at a fail point (base/failpoint.h) for as long as a test wants. */
#ifndef RELMQ_TEST_HOLD_H
#define RELMQ_TEST_HOLD_H

#include "support/env/testenv.h"

typedef struct hold {
	char path[320];
	char fail[400]; /* RELMQ_FAIL for the program; join several with commas */
} hold;

/** The thread that reaches `point` the `hit`th time (from 1) waits there. */
hold hold_at(const env *e, const char *point, int hit);
/** Is a thread waiting at the point? */
bool hold_reached(const hold *h);
void hold_end(const hold *h);

#endif
