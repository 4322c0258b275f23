/* needs/broker.c - the table of what each program needs in the broker. */
#include "needs/broker.h"

void relmq__broker_needs_describe(FILE *out)
{
	(void) out;
}
