/* admin/audit/recover/resend.h - what the files of `relmq resend` offer each other. The command pairs each sent row
 * with each queue that should have got its message, and gives each pair a verdict. Times are microseconds since 1970,
 * by the database's clock. */
#ifndef RELMQ_ADMIN_AUDIT_RECOVER_RESEND_H
#define RELMQ_ADMIN_AUDIT_RECOVER_RESEND_H

#include "admin/audit/services/subscriber.h"
#include "base/idset.h"
#include "records/actions/action_table.h"

enum { RELMQ__RESEND_PAGE = RELMQ__ANSWER_IDS };

typedef enum relmq__resend_verdict {
	/* The message may be lost, and is not sent. */
	TOO_OLD,
	NO_RETENTION,
	NOT_COMPARED,
	UNKNOWN_QUEUE,
	UNKNOWN_BINDINGS,
	UNANSWERED,
	RENAMED,
	WITHHELD,
	NO_RIGHT,
	NO_ROW,
	/* The message is not sent, and need not be. */
	EXPIRED,
	DONE_BEFORE_RENAMING,
	REDIRECTED,
	GIVEN_UP,
	UNSENT,
	ARRIVED,
	/* The message is sent again. */
	MISSING,
	VERDICTS
} relmq__resend_verdict;

typedef struct relmq__receiver { /* a queue whose messages are compared */
	relmq__subscriber to;    /* to.inbox is NULL if neither this database nor a service consumes the queue */
	int64_t given_up_us;     /* a person has acknowledged the loss of what the queue lacked until this time */
	int64_t first_id_us;     /* the time of the oldest id under its present name; 0: none, or not known */
	bool is_chosen;          /* by the options; the others are only asked by all_queues.c */
	unsigned long long missing;
} relmq__receiver;

typedef struct relmq__sent_row {
	int64_t id, created_us, sent_us;
	amqp_bytes_t msg_id, routing_key; /* both end with a NUL */
	const char *exchange;
	bool has_expired; /* its expiration has passed since it was sent */
	bool has_cc;      /* headers route it to further queues */
	bool was_dropped; /* by publisher.unroutable */
	/* Results. */
	bool has_receiver;
	bool harms_a_queue;     /* the event must not reach one of its receivers again */
	unsigned earlier_names; /* of queues, under which the inbox has the id */
	unsigned claimants; /* the queues that lack the id under their present names, and may have had such a name */
	unsigned claiming_pairs; /* of chosen claimants; they are counted when the page ends */
} relmq__sent_row;

typedef struct relmq__pair {
	relmq__sent_row *row;
	bool is_named;    /* the audit has not found the message at this queue */
	bool is_given_up; /* the audit had named it, and a person has acknowledged that */
	bool shares_id;   /* the audit may mean another row with this id */
	relmq__resend_verdict verdict;
} relmq__pair;

typedef struct relmq__resender {
	const relmq__settings *settings;
	const char *queue, *exchange, *routing_key; /* options; NULL: any */
	int64_t since_ms;                           /* 0: any time */
	bool all, only_missing, with_given_up, changes;
	bool is_quiet; /* only counts, and prints no ids */
	relmq__db db;
	relmq__record *record;
	relmq__finder finder;
	int64_t now_us;
	bool has_index; /* the outbox has the index msg_id */

	/* receivers.c */
	relmq__service_answer services[RELMQ__SERVICES_MAX];
	size_t service_count;
	relmq__bindings bindings;
	relmq__receiver *receivers;
	size_t receiver_count;
	bool has_others; /* the queues that --queue leaves out are listed too */

	/* list.c: a page of rows, and its pairs with one receiver */
	relmq__sent_row rows[RELMQ__RESEND_PAGE];
	relmq__pair pairs[RELMQ__RESEND_PAGE];
	relmq__where places[RELMQ__RESEND_PAGE]; /* one for each pair */
	size_t row_count, pair_count;
	relmq__idset listed; /* hashes of the queue and id of each missing message */

	/* unknown_queues.c */
	json_t *exchanges; /* by name, what the management API has said of each; NULL: nothing was asked */

	/* send.c */
	bool lacks_insert; /* the account may not write copies */
	bool copies;       /* an event has got a new row, so later messages get one too, and keep their order */
	size_t copy_rows;  /* in one statement */

	unsigned long long counts[VERDICTS], through_exchange;
	unsigned long long unjudged; /* messages that the audit names, and that have no row for the filters to judge */
	bool has_events;             /* an event was compared */
	const char *cause[VERDICTS]; /* the last queue that has had the verdict; or NULL */
} relmq__resender;

/** With --all and no --queue, an event is for subscribers that relmq does not know, so it goes through its exchange. */
static inline bool relmq__goes_through_exchange(const relmq__resender *r, const relmq__sent_row *row)
{
	return r->all && r->queue == NULL && row->exchange[0] != '\0';
}

/* --- receivers.c ----------------------------------------------------------------------------- */

/** Lists the queues of this database and of `services`, or only r->queue. A service's failure is no failure. Free the
 *  list also after a failure. */
[[nodiscard]] relmq_code relmq__receivers_read(relmq__resender *r, relmq__error *err);
/** Also lists the queues that r->queue leaves out, once. That moves r->receivers. */
[[nodiscard]] relmq_code relmq__receivers_add_others(relmq__resender *r, relmq__error *err);
void relmq__receivers_free(relmq__resender *r);
/** A service that may consume chosen queues, and has not answered; or NULL. */
const relmq__service_answer *relmq__receivers_unanswered(const relmq__resender *r);
/** Whether the queue has a binding to the exchange. If so, sets *is_certain: the exchange's rule is known. */
bool relmq__receiver_is_bound(const relmq__receiver *receiver, const char *exchange, bool *is_certain);
/** Whether the event may reach the queue if it passes its exchange now. */
bool relmq__exchange_reaches(const relmq__resender *r, const relmq__receiver *receiver, const relmq__sent_row *row);

/* --- judge.c --------------------------------------------------------------------------------- */

/** Gives each of r->pairs its verdict. With a `receiver` of NULL, the pairs are rows of no receiver. */
[[nodiscard]] relmq_code relmq__pairs_judge(relmq__resender *r, relmq__receiver *receiver, relmq__error *err);

/* --- all_queues.c ---------------------------------------------------------------------------- */

/** Whether the queue, which may be NULL, can have done the message under an earlier name. */
bool relmq__may_claim(const relmq__receiver *receiver, const relmq__sent_row *row);
/** Gives the page's claiming pairs their verdicts in r->counts. If there are any, ask all queues first. */
void relmq__count_claims(relmq__resender *r);
/** Sets `claimants` of the page's rows. Overwrites r->pairs, and moves r->receivers. */
[[nodiscard]] relmq_code relmq__ask_all_queues(relmq__resender *r, relmq__error *err);

/* --- unknown_queues.c ------------------------------------------------------------------------ */

/** Counts the page's events that the broker also routes to a queue which was not compared. Needs
 *  rabbitmq.management_url, and asks twice for each new exchange. A failure of the API is counted too. */
[[nodiscard]] relmq_code relmq__count_unknown_queues(relmq__resender *r, relmq__error *err);

/* --- send.c ---------------------------------------------------------------------------------- */

/** Sets r->may_insert. */
[[nodiscard]] relmq_code relmq__resend_prepare(relmq__resender *r, relmq__error *err);
/** Counts the verdicts of r->pairs, prints the first missing ids, and with --yes gives those messages to the relay. */
[[nodiscard]] relmq_code relmq__pairs_send(relmq__resender *r, relmq__receiver *receiver, relmq__error *err);

/* --- list.c ---------------------------------------------------------------------------------- */

/** Walks the chosen rows of the outbox, and judges and sends their pairs page by page. */
[[nodiscard]] relmq_code relmq__resend_list(relmq__resender *r, relmq__error *err);

#endif
