/* admin/recover/resend.h - what `relmq resend` concludes about a sent row, and its questions to other services. */
#ifndef RELMQ_ADMIN_RECOVER_RESEND_H
#define RELMQ_ADMIN_RECOVER_RESEND_H

#include "admin/services/subscriber.h"

typedef enum verdict {
	TOO_OLD,
	NOT_KNOWN,
	UNANSWERED,
	NOT_COMPARED,
	RENAMED,
	EXPIRED,
	REDIRECTED,
	ARRIVED,
	MISSING,
	VERDICTS
} verdict;

typedef struct relmq__sent_row {
	int64_t id;
	verdict verdict;
	int64_t created_us;
	const char *exchange;
	bool is_missed;   /* by the audit */
	bool has_expired; /* its expiration has passed since it was sent */
} relmq__sent_row;

/** Corrects the row's verdict by what the tables of its queue say. `redirected_us`: see relmq__where_redirected(). */
void relmq__sent_row_judge(relmq__sent_row *row, const relmq__where *place, int64_t redirected_us, bool with_broker);

typedef struct relmq__elsewhere {
	relmq__service_answer services[RELMQ__SERVICES_MAX]; /* their summaries; `why` is set if one has failed */
	size_t count;
} relmq__elsewhere;

/** Asks all services, and keeps those that share the broker or do not answer. */
void relmq__elsewhere_open(relmq__elsewhere *e, const relmq__settings *s);
void relmq__elsewhere_free(relmq__elsewhere *e);
bool relmq__elsewhere_consumes(const relmq__elsewhere *e, const char *queue);
/** Corrects the verdicts on at most RELMQ__ANSWER_IDS rows, each with its message, by what the services say. A
 *  service's failure is no failure: the rows that may reach it are left alone. */
RELMQ_CHECK relmq_code relmq__elsewhere_compare(relmq__elsewhere *e, relmq__db *db, relmq__sent_row *rows,
    const relmq__where *messages, size_t count, relmq_error *err);

#endif
