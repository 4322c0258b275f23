/* needs/broker.h - the permissions and tags that each program needs in the broker. */
#ifndef RELMQ_NEEDS_BROKER_H
#define RELMQ_NEEDS_BROKER_H

#include <stdio.h>

#include "needs/needs.h"

/** Writes the rows as a Markdown table, for docs/reference/RIGHTS.md. */
void relmq__broker_needs_describe(FILE *out);

#endif
