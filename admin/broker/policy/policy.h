/* admin/broker/policy/policy.h - the policies that a ladder should have, from the files of rabbit-policies/.
 * rabbit-policies/lib has the same rules for the scripts, and a test compares the results. */
#ifndef RELMQ_ADMIN_BROKER_POLICY_POLICY_H
#define RELMQ_ADMIN_BROKER_POLICY_POLICY_H

#include <jansson.h>

#include "base/buf.h"
#include "settings/values.h"

enum { RELMQ__POLICY_PRIORITY = 100, RELMQ__RABBITMQ_3_12 = 31200, RELMQ__RABBITMQ_4_3 = 40300 };

typedef struct relmq__cluster {
	unsigned version;             /* as relmq__conn_version() */
	size_t nodes;                 /* 0: not known */
	json_t *policies, *operators; /* policies and operator policies of the virtual host; NULL: not known */
} relmq__cluster;

typedef struct relmq__policy {
	json_t *file;      /* work.json or parked.json, for this work queue */
	json_t *wanted;    /* the policy to be set, in the format of the management API */
	const json_t *now; /* the broker's policy of that name, borrowed from the cluster; or NULL */
	const char *name;
} relmq__policy;

/** `kind` is "work" or "parked". Keys that relmq has no value for stay as they are. False: out of memory. Free
 *  `out` in both cases. */
bool relmq__policy_make(
    const relmq__settings *s, const relmq__dlx_queue *q, const char *kind, const relmq__cluster *c, relmq__policy *out);
void relmq__policy_free(relmq__policy *p);
/** Has p->now the priority, and one of the patterns, that relmq gives it? */
bool relmq__policy_has_own_reach(const relmq__policy *p);
/** Appends how p->wanted differs from p->now. True: p->wanted would replace a value that a person has chosen. */
bool relmq__policy_changes(const relmq__policy *p, relmq__buf *out);

/** Does the broker's `version` know this key of a policy file's "definition"? */
bool relmq__policy_key_exists(const json_t *key, unsigned version);
/** The longest `handler_timeout` of the external handlers, or 0. */
int64_t relmq__policy_handler_ms(const relmq__settings *s);
bool relmq__policy_holds_keys(const relmq__settings *s, const char *queue);
/** How long a message of the queue may stay unacknowledged; 0: the broker's own limit will do. */
int64_t relmq__policy_unacked_ms(const relmq__settings *s, const relmq__dlx_queue *q);

typedef enum relmq__fit { RELMQ__FITS_NOT, RELMQ__FITS_PERHAPS, RELMQ__FITS } relmq__fit;

/** Does the policy apply to a quorum queue of this name? FITS_PERHAPS: the pattern uses syntax that only the broker can
 *  evaluate. */
relmq__fit relmq__policy_fits(const json_t *policy, const char *queue);

long long relmq__policy_priority(const json_t *policy);
/** Appends a value as JSON, or "not set". */
void relmq__add_value(relmq__buf *out, const json_t *value);

/* --- plan.c ---------------------------------------------------------------------------------- */

/** `relmq setup --print plan`. Returns the exit status. */
int relmq__policy_print_plan(const relmq__settings *s);

/* --- nodes.c --------------------------------------------------------------------------------- */

struct relmq__management;

/** Lowers c->version to that of the oldest node, as during a rolling upgrade, and sets c->nodes unless that is known.
 *  Changes nothing if the account lacks the tag monitoring, or the management API gives no answer.
 *  False: a request has failed. */
bool relmq__cluster_read_nodes(relmq__cluster *c, struct relmq__management *api);
/** If the number of nodes is not known, takes it from a listed quorum queue that has three or more members. */
void relmq__cluster_count_members(relmq__cluster *c, const json_t *queue);

/* --- foreign.c ------------------------------------------------------------------------------- */

/** Who chooses a queue's settings. Only a foreign work queue can be left to its owner. */
typedef enum relmq__queue_control {
	RELMQ__RELMQ_CONTROLS,
	RELMQ__OWNER_CLASSIC,      /* the broker applies no policy with a delivery-limit to a classic queue */
	RELMQ__OWNER_DEAD_LETTERS, /* a quorum queue whose arguments name another target than the parking queue */
	RELMQ__OWNER_OVERFLOW,     /* a quorum queue that drops its oldest messages when it is full */
	RELMQ__OWNER_POLICY        /* a quorum queue that is under another policy than relmq's */
} relmq__queue_control;

/** `listed` is any queue of q's ladder as the management API lists it, or NULL. */
relmq__queue_control relmq__policy_control(const relmq__dlx_queue *q, const json_t *listed);
/** Writes into the empty `out` what the foreign work queue lacks, if anything. `listed` is NULL without the management
 *  API: AMQP shows no type. */
void relmq__foreign_lacks(const relmq__dlx_queue *q, const json_t *listed, relmq__buf *out);

/* --- in_force.c ------------------------------------------------------------------------------ */

/** A queue that is under one of relmq's policies. Everything is borrowed. */
typedef struct relmq__in_force {
	const relmq__cluster *cluster;
	const relmq__policy *policy;
	const char *queue;
	const json_t *listed; /* the queue as the management API gives it, with its arguments; or NULL */
	bool as_if_set;       /* assumes the wanted policy in place of the broker's */
	bool without_arguments, without_operators; /* leave out what a foreign queue's owner or operator has chosen */
} relmq__in_force;

typedef struct relmq__setting {
	const json_t *value; /* NULL: not set */
	const char *source;  /* how to change the value */
} relmq__setting;

relmq__setting relmq__in_force_of(const relmq__in_force *f, const char *key);
/** Appends a line for each setting that is not as `relmq setup` wants it on the cluster's version. */
void relmq__in_force_compare(const relmq__in_force *f, relmq__buf *out);

#endif
