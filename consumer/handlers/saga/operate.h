/* consumer/handlers/saga/operate.h - the transitions that an operator causes. They need no configuration and no
 * broker. */
#ifndef RELMQ_CONSUMER_HANDLERS_SAGA_OPERATE_H
#define RELMQ_CONSUMER_HANDLERS_SAGA_OPERATE_H

#include "db/session.h"
#include "records/saga/transitions.h"

typedef struct relmq__saga_order {
	const char *name, *id;
	relmq__saga_event event; /* RELMQ__SAGA_ON_RETRY, _SKIP or _UNDO */
	bool forced;             /* for a skip: do not ask the participant to confirm it */
	const char *step;        /* nothing changes unless this step is awaited; NULL: any */
} relmq__saga_order;

typedef struct relmq__saga_change {
	bool found;
	bool changed; /* false: another step is awaited, or the event does nothing in the state `before` */
	relmq__saga_state before, after;
	char step[RELMQ__SAGA_NAME_MAX + 1];   /* the step that is awaited afterwards; "": none */
	char passed[RELMQ__SAGA_NAME_MAX + 1]; /* the step that was skipped without a confirmation; "": none */
	const char *why_passed;
} relmq__saga_change;

/** Would the operator's order change a saga in this state? */
bool relmq__saga_order_applies(const relmq__saga_order *order, relmq__saga_state state);
/** Applies the order in a transaction of its own. Waits for the row as long as the session allows. RELMQ_OK also when
 *  nothing was found or changed. RELMQ_EINVAL: the row is damaged. */
[[nodiscard]] relmq_code relmq__saga_operate(
    relmq__db *db, const relmq__saga_order *order, relmq__saga_change *out, relmq__error *err);

#endif
