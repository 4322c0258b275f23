/* admin/health/rules/findings.h - what the rules say about a snapshot. Does no input or output. */
#ifndef RELMQ_ADMIN_HEALTH_RULES_FINDINGS_H
#define RELMQ_ADMIN_HEALTH_RULES_FINDINGS_H

#include "admin/health/inspect/snapshot.h"
#include "base/buf.h"

typedef enum relmq__rule_answer { RELMQ__NOT_KNOWN = 0, RELMQ__NO, RELMQ__YES } relmq__rule_answer;

/** The answer of one rule about one subject. The texts are printable UTF-8 in one line, and never NULL; but see
 *  `msg_id`. */
typedef struct relmq__finding {
	const char *name;
	char *subject; /* such as a queue or a table; "": the installation, or any subject without a finding */
	relmq__rule_answer answer;
	const char *hidden_by; /* the name of the problem that explains this yes or not known, or NULL */
	bool stands_still;     /* yes, and messages do not move, by this problem or one that it hides */
	bool is_unread;        /* not known, because a server did not give a fact that was asked for */
	bool has_lasted;       /* yes, and the ticket's wait counts from `since_us` */
	int64_t since_us;      /* on the snapshot's clock; 0: not known */
	char *sentence;        /* yes: what is wrong; not known: why */
	char *command;         /* yes: the command that helps */
	char *msg_id;          /* yes: a message that has the problem, as `msg_id_len` raw bytes; NULL: none is known */
	size_t msg_id_len;
} relmq__finding;

typedef struct relmq__findings {
	relmq__finding *items; /* in the order of the rules, causes first */
	size_t count;
	bool has_unread; /* if this lasts, it is the problem cannot-check */
} relmq__findings;

/** Applies every rule. The findings do not point into the snapshot. False: out of memory, and `out` is empty. */
[[nodiscard]] bool relmq__findings_make(const relmq__snapshot *snapshot, relmq__findings *out);
/** The same for tickets, which go to logs and chats. The sentences quote nothing that may come from a payload: they
 *  have only the kind of a reason, no business key, and no value from an error of the database. */
[[nodiscard]] bool relmq__findings_make_for_alerts(const relmq__snapshot *snapshot, relmq__findings *out);
void relmq__findings_free(relmq__findings *findings);
/** Keeps only the findings with these names, and the causes that hide them: a hidden problem is no all-clear. */
void relmq__findings_keep(relmq__findings *findings, char *const *names, size_t count);

/** True for a yes that no cause hides: these findings are shown and alerted. */
bool relmq__finding_is_problem(const relmq__finding *finding);
bool relmq__findings_have_problem(const relmq__findings *findings);
/** Whether `relmq status --problems` fails. */
bool relmq__findings_set_exit_status(const relmq__findings *findings);
/** Is the finding about this queue, or about sending to it? With NULL: about any queue or destination? */
bool relmq__finding_is_of_queue(const relmq__finding *finding, const char *queue);
/** The answer for a ticket. A hidden yes is not known, and so is a queue or check that is not configured. */
relmq__rule_answer relmq__findings_answer(const relmq__findings *findings, const char *name, const char *subject);

/** Appends two members of a JSON object: "problems":[{name, subject, since, stands_still, sentence, command}] and
 *  "not_known":[{name, subject, reason, hidden_by}]. */
void relmq__findings_json(const relmq__findings *findings, relmq__buf *out);

/** The names of the rules, from 0; NULL after the last. */
const char *relmq__rule_name(size_t index);

/* --- bottleneck.c ---------------------------------------------------------------------------- */

/* Puts into words what holds a queue back, for the rules, `relmq status` and the page. */

typedef struct relmq__bottleneck_text {
	char text[RELMQ_REASON_SIZE + 2048]; /* may quote a handler: escape it before showing it */
} relmq__bottleneck_text;

/** `lead`, then what holds the queue back, for how long, and what to do. "" if nothing does, or `q` is NULL. */
relmq__bottleneck_text relmq__bottleneck_say(const relmq__snapshot *s, const relmq__queue_report *q, const char *lead);
/** What batches would gain for a queue that is behind, and when they are safe; or "". `q` may be NULL. */
relmq__bottleneck_text relmq__batches_say(const relmq__queue_report *q);
/** How many of the queue's messages came without a key, and what gives them one; or "". `q` may be NULL. */
relmq__bottleneck_text relmq__keyless_say(const relmq__snapshot *s, const relmq__queue_report *q);
/** A line about the relay's ordering: a key that outruns it, or a queue for which "pipelined" is unsafe; or "". */
relmq__bottleneck_text relmq__ordering_say(const relmq__snapshot *s, const relmq__seen_relay *relay);

/* --- audit.c --------------------------------------------------------------------------------- */

typedef struct relmq__audit_text {
	char text[1400]; /* may quote ids: escape it before showing it */
} relmq__audit_text;

/** Such as "all accounted for up to 14:02:31 UTC", or what is missing, or why that is not known. */
relmq__audit_text relmq__audit_say(const relmq__snapshot *s, const relmq__seen_queue *q);

/* --- once_per.c ------------------------------------------------------------------------------ */

/* Hints for `relmq status` and the page. Each is "" if there is nothing to say, or `q` is NULL. */

/** That the messages' own ids overrule the queue's id_from. */
relmq__bottleneck_text relmq__unused_id_from_say(const relmq__snapshot *s, const relmq__queue_report *q);
/** That the queue gets a saga's messages, to which its once_per does not apply. */
relmq__bottleneck_text relmq__unused_once_per_say(const relmq__snapshot *s, const relmq__queue_report *q);

/* --- failing.c ------------------------------------------------------------------------------- */

/** A queue whose calls fail while no message is done. Whatever shows the problems shows these queues too, but they open
 *  no ticket and change no exit status. Borrows from the snapshot. */
typedef struct relmq__failing {
	const char *queue;
	int64_t since_us;
	const char *reason; /* may quote a handler: escape it before showing it */
	int64_t until_us;   /* when outage_limit ends for its oldest message; 0: not known */
	bool is_uncounted;  /* that time has not come, so the failures cost no attempts */
} relmq__failing;

/** False: the queue is not failing, or `findings` has that as the problem queue-paused or statement-fails. */
bool relmq__failing_of(
    const relmq__snapshot *s, const relmq__findings *findings, const relmq__seen_queue *q, relmq__failing *out);
/** The next failing queue; `*at` starts as 0. False after the last. */
bool relmq__failing_next(const relmq__snapshot *s, const relmq__findings *findings, size_t *at, relmq__failing *out);
size_t relmq__failing_count(const relmq__snapshot *s, const relmq__findings *findings);
/** "failing since 14:02 UTC: ", the reason, and what becomes of the messages. */
relmq__bottleneck_text relmq__failing_say(const relmq__failing *failing);
/** Appends a member of a JSON object: "failing":[{queue, since, reason, attempts_count_from}]. */
void relmq__failing_json(const relmq__snapshot *s, const relmq__findings *findings, relmq__buf *out);

#endif
