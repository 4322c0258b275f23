/* admin/broker/verify/flaw.h - the kinds of flaw that a verification finds, and who is told of them. */
#ifndef RELMQ_ADMIN_BROKER_VERIFY_FLAW_H
#define RELMQ_ADMIN_BROKER_VERIFY_FLAW_H

#include "admin/broker/policy/policy.h"

enum { RELMQ__FLAW_SIZE = 900 };

typedef enum relmq__flaw {
	RELMQ__FLAW_POLICY,  /* relmq's policy, or one of its settings, is not in force for a queue */
	RELMQ__FLAW_OTHER,   /* anything else that can lose, repeat or reorder messages */
	RELMQ__FLAW_WARNING, /* it works, but probably not as the configuration means it */
	RELMQ__FLAW_DOUBT    /* no flaw was found, but a person must look at what relmq cannot see */
} relmq__flaw;

typedef struct relmq__verifier {
	const relmq__settings *settings;
	const relmq__cluster *cluster;
	bool as_if_set; /* for a dry run: assumes relmq's policy in place of the broker's */
	void (*found)(void *arg, relmq__flaw kind, const char *text); /* the text says what is wrong, and what to do */
	void *arg;
} relmq__verifier;

void relmq__verifier_found(const relmq__verifier *v, relmq__flaw kind, const char *format, ...)
    __attribute__((format(printf, 3, 4)));

#endif
