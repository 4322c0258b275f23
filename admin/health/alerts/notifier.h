/* admin/health/alerts/notifier.h - sends one message to alerts.command or alerts.url. Knows no database. */
#ifndef RELMQ_ADMIN_HEALTH_ALERTS_NOTIFIER_H
#define RELMQ_ADMIN_HEALTH_ALERTS_NOTIFIER_H

#include <stdatomic.h>

#include "admin/health/alerts/formats.h"
#include "child/command.h"

typedef struct relmq__notifier {
	const relmq__settings *settings;
	relmq__child_command command;
	const relmq__alert_service *service; /* the service at alerts.url; or NULL */
	bool has_curl;
	_Atomic int64_t stop_at_ms; /* monotonic: sending gives up then, if alerts.timeout is not earlier */
} relmq__notifier;

/** For --check-config: fails if alerts.format needs a secret that is missing. */
[[nodiscard]] relmq_code relmq__notifier_check(const relmq__alerts_settings *s, relmq__error *err);
/** `n` must be zeroed. Free it after a failure too. */
[[nodiscard]] relmq_code relmq__notifier_init(relmq__notifier *n, const relmq__settings *s, relmq__error *err);
void relmq__notifier_free(relmq__notifier *n);

typedef struct relmq__sending { /* one message */
	relmq__recipient to;
	const relmq__ticket *tickets;
	size_t count;    /* above 1 only for a chat */
	int64_t wait_ms; /* result: the pause that the service asks for; 0: none */
	bool missed;     /* result: one of the addresses in alerts.url has not accepted, and `err` says which */
} relmq__sending;

/** Sends each ticket's next alert. Blocks for alerts.timeout, and two seconds to kill a command. The thread
 *  must block SIGPIPE. False: no address has accepted, and `err` has the reason without the address. */
bool relmq__notifier_send(const relmq__notifier *n, relmq__sending *m, relmq__error *err);
/** True if the recipient wants openings and closings repeated. */
bool relmq__notifier_repeats(const relmq__notifier *n, relmq__recipient to);

#endif
