/* needs/broker.h - the permissions and tags that each program needs in the broker. */
#ifndef RELMQ_NEEDS_BROKER_H
#define RELMQ_NEEDS_BROKER_H

#include <stdio.h>

#include "base/buf.h"
#include "needs/needs.h"

/** In the order of the arguments of `rabbitmqctl set_permissions`. */
typedef enum relmq__permission {
	RELMQ__MAY_CONFIGURE,
	RELMQ__MAY_WRITE,
	RELMQ__MAY_READ,
	RELMQ__PERMISSIONS
} relmq__permission;

/** "configure", "write" or "read". */
const char *relmq__permission_name(relmq__permission permission);

/** Writes into the empty `out` the pattern for an account that the `programs` share, which are bits of relmq__needer.
 *  Every "|" in it parts two whole alternatives, and a further queue or feature only adds alternatives. So a script can
 *  tell from two patterns whether one takes a permission away. "^$": the account needs none. */
void relmq__broker_needs_pattern(
    const relmq__settings *s, unsigned programs, relmq__permission permission, relmq__buf *out);
/** The tag that such an account needs, or "". */
const char *relmq__broker_needs_tag(const relmq__settings *s, unsigned programs);

/** The next of `publisher.exchanges` and the bindings' exchanges, each once; or NULL. `*at` is 0 at first. */
const char *relmq__next_exchange(const relmq__settings *s, size_t *at);

/** Writes the rows as a Markdown table, for docs/reference/RIGHTS.md. */
void relmq__broker_needs_describe(FILE *out);

#endif
