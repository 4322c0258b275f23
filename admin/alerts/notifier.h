/* admin/alerts/notifier.h - sends one alert to alerts.command or alerts.url. Knows no database. */
#ifndef RELMQ_ADMIN_ALERTS_NOTIFIER_H
#define RELMQ_ADMIN_ALERTS_NOTIFIER_H

#include <stdatomic.h>

#include "admin/alerts/tickets.h"
#include "child/command.h"

typedef struct relmq__notifier {
	const relmq__settings *settings;
	relmq__child_command command;
	bool has_curl;
	_Atomic int64_t stop_at_ms; /* monotonic: sending gives up then, if alerts.timeout is not earlier */
} relmq__notifier;

/** `n` is zero. Free it after a failure too. */
RELMQ_CHECK relmq_code relmq__notifier_init(relmq__notifier *n, const relmq__settings *s, relmq_error *err);
void relmq__notifier_free(relmq__notifier *n);
/** Sends the alert that follows t->told[to]. Blocks for alerts.timeout, and two seconds to kill a command. The thread
 *  must block SIGPIPE. False: not accepted, and `err` has the reason without the address. */
bool relmq__notifier_send(const relmq__notifier *n, relmq__recipient to, const relmq__ticket *t, relmq_error *err);

#endif
