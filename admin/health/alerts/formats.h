/* admin/health/alerts/formats.h - the services that take alerts: the body of each, and the answer that means
 * "accepted". Does no input or output. */
#ifndef RELMQ_ADMIN_HEALTH_ALERTS_FORMATS_H
#define RELMQ_ADMIN_HEALTH_ALERTS_FORMATS_H

#include "admin/health/alerts/tickets.h"

/* Limits of one message to a chat, in alerts and in bytes. DingTalk and Feishu take a body of 20 KB. */
enum { RELMQ__BURST_MAX = 50, RELMQ__BURST_BYTES = 12000 };

typedef struct relmq__alert {
	const relmq__ticket *ticket;
	bool closing;
	size_t more; /* tickets that follow `ticket` in its array, for the same message to a chat */
	const char *database, *installation;
	const char *secret; /* alerts.secret; "": none */
	int64_t now_ms;     /* since 1970, by this machine's clock */
} relmq__alert;

typedef struct relmq__alert_answer { /* a service's HTTP response */
	long status;
	const char *text;
	const json_t *json; /* NULL: the text is no JSON object */
} relmq__alert_answer;

typedef struct relmq__alert_service {
	/** Appends the members of the body's object. A failure is in out->failed. */
	void (*compose)(const relmq__alert *alert, relmq__buf *out);
	/** Whether the body of a 2xx answer confirms the alert. NULL: the status alone decides. */
	bool (*accepted)(const relmq__alert_answer *answer);
	/** Appends the parameters that the URL needs; or NULL. */
	void (*sign)(const relmq__alert *alert, relmq__buf *query);
	const char *servers[3]; /* the vendor's own servers, which take no other format */
	int64_t gap_ms;         /* between two messages, by the vendor's limit */
	size_t burst_bytes;     /* of the alerts that share a message to a chat; 0: each alert goes alone */
	bool needs_secret;
	bool in_array; /* the body is a JSON array that holds the object */
	bool has_keys; /* a closing ends the alert with the same key, whoever has opened it */
	bool forgets;  /* the service keeps no state, so openings and closings are repeated */
} relmq__alert_service;

/** The service for alerts.format, unless `server` belongs to a known vendor. `server` is the URL's, from
 *  relmq__http_server(); or "". */
const relmq__alert_service *relmq__alert_service_of(relmq__alert_format format, const char *server);
/** Appends the body, as one line. */
void relmq__alert_body(const relmq__alert_service *service, const relmq__alert *alert, relmq__buf *out);
/** Does the service's answer say that the alert has arrived? */
bool relmq__alert_accepted(const relmq__alert_service *service, const relmq__alert_answer *answer);
/** What a service gives as the reason of a refusal; or "". It may quote the URL or the secret. */
const char *relmq__alert_refusal(const relmq__alert_answer *answer);

#endif
