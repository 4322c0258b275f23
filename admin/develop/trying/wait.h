/* admin/develop/trying/wait.h - follows a message that has just been written, for `relmq send --wait`. Reads only
 * tables. */
#ifndef RELMQ_ADMIN_DEVELOP_TRYING_WAIT_H
#define RELMQ_ADMIN_DEVELOP_TRYING_WAIT_H

#include "admin/trace/timeline/timeline.h"
#include "records/routes/routes.h"

enum { RELMQ__EXIT_MESSAGE_FAILED = 4 };

typedef struct relmq__wait {
	const relmq__settings *settings;
	relmq__db *db;               /* is opened again after an outage */
	const relmq__routes *routes; /* its `chosen` queues get the message; other queues may get it too */
	const char *id;
	int64_t written_us; /* by the database's clock; earlier events are of another message with this id */
	int64_t timeout_ms;
	relmq__buf *json; /* an open object, which gets the result; NULL: the result is printed as text */
} relmq__wait;

/** Says on stderr what it waits for. Returns RELMQ__EXIT_OK if every queue has done the message, and
 *  RELMQ__EXIT_STOPPED if the time or a signal came before the last outcome. */
int relmq__wait_for_message(const relmq__wait *w);

#endif
