/* admin/trace/actions/targets.h - for outbox rows, waiting messages, sagas and queues, what dlx/operate/operate.h has
 * for parked messages: one function gives the messages of an action to a selection, and one acts on those that a run's
 * selection has chosen. */
#ifndef RELMQ_ADMIN_TRACE_ACTIONS_TARGETS_H
#define RELMQ_ADMIN_TRACE_ACTIONS_TARGETS_H

#include "dlx/operate/operate.h"

typedef relmq_code relmq__choose_fn(
    relmq__catalog *c, relmq__db *db, const relmq__action *a, relmq__selection *selection, relmq__error *err);
typedef relmq_code relmq__act_fn(
    relmq__catalog *c, relmq__record *r, const relmq__selection *selection, relmq__error *err);

relmq__choose_fn relmq__choose_rows, relmq__choose_saga, relmq__choose_queue, relmq__choose_waiting;
relmq__act_fn relmq__act_on_rows, relmq__act_on_saga, relmq__act_on_queue, relmq__act_on_waiting;

#endif
