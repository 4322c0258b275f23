/* admin/audit/services/summary.h - the answer to RELMQ__ASK_STATUS: a service's problems, the queues that it consumes,
 * and the destinations to which it sends. */
#ifndef RELMQ_ADMIN_AUDIT_SERVICES_SUMMARY_H
#define RELMQ_ADMIN_AUDIT_SERVICES_SUMMARY_H

#include "admin/audit/services/answer.h"
#include "admin/health/rules/findings.h"

/** Reads a bounded part of the outbox. Without `db`, or after a failure, the summary has no destinations. */
void relmq__summary_write(relmq__buf *out, relmq__db *db, const relmq__snapshot *s, const relmq__findings *findings);
/** The position of a queue in the list "queues"; -1: the service does not consume it. `summary` may be NULL. */
int relmq__summary_queue(const json_t *summary, const char *queue);
/** Can the messages of this outbox reach the queues of the service? `summary` may be NULL. */
bool relmq__summary_shares_broker(const json_t *summary, const relmq__settings *s);

#endif
