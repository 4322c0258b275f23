/* admin/health/inspect/obstacles.h - the obstacles of the audit that belong to healthy operation, and so are never the
 * problem audit-stalled. Other services and relmq_audit pass an obstacle on only as text, so keep these texts as they
 * are. */
#ifndef RELMQ_ADMIN_HEALTH_INSPECT_OBSTACLES_H
#define RELMQ_ADMIN_HEALTH_INSPECT_OBSTACLES_H

#include <string.h>

#define RELMQ__OBSTACLE_PAUSED     "the queue is paused by hand"
#define RELMQ__OBSTACLE_SHARED     "other databases consume the queue too"
#define RELMQ__OBSTACLE_SUBSCRIBED "a consumer has just subscribed, or given messages back"
#define RELMQ__OBSTACLE_BACKLOG    "messages wait, and no consumer has one that shows how far the queue has come"
#define RELMQ__OBSTACLE_PRIORITY   "messages with a priority are not found, and may still wait in the queue"
/* The other service has retired or renamed the queue. */
#define RELMQ__OBSTACLE_RETIRED "the service does not consume this queue"
/* Ends when the consumer's report is deleted. A consumer that hangs is then one that does not report. */
#define RELMQ__OBSTACLE_SILENT "a consumer has stopped reporting, and may still have messages"

/* Not harmless, and always about the database that audits, even in the row of another service's queue. */
#define RELMQ__OBSTACLE_OWN_TABLES \
	"the audit lacks a table, an index or a right: run `relmq setup`, and check the account's rights"

static inline bool relmq__obstacle_is_harmless(const char *obstacle)
{
	static const char *const all[] = { RELMQ__OBSTACLE_PAUSED, RELMQ__OBSTACLE_SHARED, RELMQ__OBSTACLE_SUBSCRIBED,
		RELMQ__OBSTACLE_BACKLOG, RELMQ__OBSTACLE_PRIORITY, RELMQ__OBSTACLE_RETIRED, RELMQ__OBSTACLE_SILENT };
	for (size_t i = 0; i < sizeof(all) / sizeof(all[0]); i++)
		if (strstr(obstacle, all[i]) != NULL)
			return true;
	return false;
}

#endif
