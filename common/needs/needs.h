/* needs/needs.h - the programs that can have accounts of their own, and the features for which they need rights.
 * tables.c says what each needs in the database, and broker.c what it needs in the broker. The printed hand-over, the
 * checks at the start and docs/reference/RIGHTS.md are made from those rows. */
#ifndef RELMQ_NEEDS_NEEDS_H
#define RELMQ_NEEDS_NEEDS_H

#include "settings/values.h"

/** One bit each, so that an `unsigned` holds the programs that share an account. */
typedef enum relmq__needer {
	RELMQ__FOR_RELAY = 1,
	RELMQ__FOR_CONSUMER = 2,
	RELMQ__FOR_SERVE = 4,
	RELMQ__FOR_ADMIN = 8, /* `relmq setup`, and the operators' commands */
	RELMQ__FOR_ALL = 15
} relmq__needer;

typedef enum relmq__feature {
	RELMQ__ALWAYS,
	RELMQ__WITHOUT_BROKER,
	RELMQ__WITH_BINDINGS,
	RELMQ__WITH_SAGAS,
	RELMQ__WITH_AUDIT,
	RELMQ__WITH_ACTIONS,
	RELMQ__WITH_ACTIONS_WITHOUT_BROKER,
	RELMQ__FEATURES
} relmq__feature;

/** "relay", "consumer", "serve" or "admin". */
const char *relmq__needer_name(relmq__needer program);
bool relmq__feature_is_used(relmq__feature feature, const relmq__settings *s);
/** Completes "if the configuration has ...". Keys stand in backticks. NULL for RELMQ__ALWAYS. */
const char *relmq__feature_name(relmq__feature feature);

#endif
