/* admin/health/rules/rule.h - what a rule is, and how a rule gives its answers. rules.c lists the rules. */
#ifndef RELMQ_ADMIN_HEALTH_RULES_RULE_H
#define RELMQ_ADMIN_HEALTH_RULES_RULE_H

#include "admin/health/rules/findings.h"
#include "base/cell.h"
#include "base/sentence.h"
#include "program/proposal.h"
#include "records/message/reason.h"

#define RELMQ__MYSQL      "mysql "
#define RELMQ__NO_COMMAND "" /* for a problem whose sentence has all that relmq knows */

typedef enum relmq__scope {
	RELMQ__OF_WHOLE,
	RELMQ__OF_TABLE,
	RELMQ__OF_SETTING,
	RELMQ__OF_FALLBACK,
	RELMQ__OF_RELAY,
	RELMQ__OF_DESTINATION,
	RELMQ__OF_QUEUE,
	RELMQ__OF_ANY_QUEUE, /* also queues outside the configuration; and once without a queue, for all that are gone */
	RELMQ__OF_SAGA,
	RELMQ__OF_CHECK,
	RELMQ__OF_SERVICE
} relmq__scope;

typedef struct relmq__evaluation relmq__evaluation;
/** Runs once, or once for each queue, check or service. A subject for which the function gives no answer gets a no. */
typedef void relmq__rule_fn(relmq__evaluation *e);

typedef struct relmq__rule {
	const char *name;
	relmq__scope scope;
	relmq__rule_fn *find; /* NULL: the answer is no */
	bool stands_still;
	const char *sentence; /* the subject replaces '@'; the details of a yes follow after a colon */
	/* Must do no harm if it is run unread, and show or do more than the sentence. The subject replaces '@' and the
	 * virtual host '^', each quoted. A rule can append operands. After RELMQ__MYSQL stands a statement for the
	 * database's own client. */
	const char *command;
	/* Earlier rules whose yes hides this rule. Within one scope the subjects must be equal. NULL ends the list. */
	const char *causes[24];
} relmq__rule;

extern const relmq__rule relmq__rules[]; /* a NULL name ends the table */

/** How a rule differs without a broker. With neither text, the rule is about the broker, and its answer is no. */
typedef struct relmq__rule_variant {
	const char *name, *sentence, *command;
} relmq__rule_variant;

extern const relmq__rule_variant relmq__rules_without_broker[]; /* a NULL name ends the table */

struct relmq__evaluation {
	const relmq__snapshot *snapshot;
	const relmq__alerts_settings *limits;
	const relmq__seen_queue *queue;     /* for RELMQ__OF_QUEUE */
	const relmq__seen_check *check;     /* for RELMQ__OF_CHECK */
	const relmq__seen_service *service; /* for RELMQ__OF_SERVICE */
	const char *subject;   /* of the next answer; a rule about tables, relays, destinations or sagas sets it */
	relmq__buf command;    /* of the next yes; starts as the command in the table */
	relmq__name example;   /* of the next yes: the id of a message that has the problem; starts empty */
	bool stands_still;     /* of the next yes; starts as in the table */
	bool only_standstills; /* set by a rule: a cause that leaves other messages moving does not explain its yes */
	bool no_cause;         /* set by a rule: no cause explains its yes */
	bool is_unread, has_lasted; /* of the next answer; see relmq__finding */
	bool is_for_alerts;         /* see relmq__findings_make_for_alerts() */
	bool withholds;             /* the next yes leaves out a reason or a key */
	relmq__reason_kind kind;    /* what relmq__evaluation_reason() has last returned for an alert */
	const relmq__rule *rule;
	relmq__findings *out;
	bool failed;
};

/** The first yes about a subject counts, and replaces a not known. `details` is a format of base/sentence.h. */
void relmq__evaluation_yes(relmq__evaluation *e, int64_t since_us, const char *details, ...)
    __attribute__((format(printf, 3, 4)));
/** What the next yes may say of a message's reason: all of it, or in an alert its kind. Valid until the next call. */
const char *relmq__evaluation_reason(relmq__evaluation *e, const char *reason);
/** bottleneck.c: relmq__bottleneck_say() for e->queue, with such a reason. */
relmq__bottleneck_text relmq__evaluation_bottleneck(relmq__evaluation *e, const char *lead);
/** For a limit of what relmq can know, which healthy operation may have for any time. */
void relmq__evaluation_not_known(relmq__evaluation *e, const char *why);
/** Not known, because a server did not give a fact. If that lasts, it is the problem cannot-check. */
void relmq__evaluation_unread(relmq__evaluation *e, const char *why);
/** Returns part->known, and answers unread when that is false. */
bool relmq__evaluation_knows(relmq__evaluation *e, const relmq__known *part);
/** Answers not known, and returns false, unless the broker has counted the queue, or said that it is missing or has no
 *  leader. */
bool relmq__evaluation_knows_queue(relmq__evaluation *e, const relmq__broker_queue *q);
/** Answers not known, and returns false, unless the queues' rows in relmq_layout were read. */
bool relmq__evaluation_knows_queue_rows(relmq__evaluation *e);
/** Replaces the command of the next yes by one that is written as in the table of rules. */
void relmq__evaluation_advise(relmq__evaluation *e, const char *command);
/** Replaces it by a command that runs this statement, which must change nothing. */
void relmq__evaluation_advise_sql(relmq__evaluation *e, const char *sql);
/** Appends `text`, and then `word` as one word of a shell, to the command. */
void relmq__evaluation_command(relmq__evaluation *e, const char *text, const char *word, size_t len);
/** Names a message that has the problem of the next yes, to which the page then links. The id may be empty. */
void relmq__evaluation_example(relmq__evaluation *e, const char *id, size_t len);
/** Does that, and appends the id as the operand of `relmq trace`. Without an id there is nothing to trace, and no
 *  command. */
void relmq__evaluation_trace(relmq__evaluation *e, const char *id, size_t len);
/** The age of a time on the snapshot's clock; "0s" for a later time. */
relmq__age relmq__evaluation_ago(const relmq__evaluation *e, int64_t at_ms);

#define RELMQ__LIST_WAITING  "relmq waiting list --queue @"
#define RELMQ__SHOW_SESSIONS RELMQ__MYSQL "SELECT @@max_connections, @@max_user_connections; SHOW PROCESSLIST"
#define RELMQ__MORE_SESSIONS "raise the limit, or lower consumer.workers"

/* servers.c */
relmq__rule_fn relmq__find_schema_differs, relmq__find_database_down, relmq__find_database_read_only,
    relmq__find_setting_unsafe, relmq__find_fallback, relmq__find_broker_down, relmq__find_database_login_refused,
    relmq__find_broker_login_refused;
/* versions.c */
relmq__rule_fn relmq__find_schema_behind;
/* broker.c */
relmq__rule_fn relmq__find_broker_differs;
/** A live consumer of the queue whose configuration has, or has not, "broker": "none"; or NULL. */
const relmq__process_report *relmq__consumer_with(const relmq__evaluation *e, bool none);
/* vhost.c */
relmq__rule_fn relmq__find_vhost_differs;
/* outbox.c */
relmq__rule_fn relmq__find_no_relay, relmq__find_clock_behind, relmq__find_relay_no_broker, relmq__find_relay_makes_way,
    relmq__find_relay_blocked, relmq__find_relay_fails, relmq__find_destination_paused, relmq__find_rows_failed,
    relmq__find_rows_abandoned, relmq__find_rows_locked, relmq__find_rows_overtaken, relmq__find_rows_old,
    relmq__find_delayed_unbound;
/* adoptions.c */
relmq__rule_fn relmq__find_adoption_unfinished, relmq__find_adoption_broken, relmq__find_adoption_stalled;
/* queues.c */
relmq__rule_fn relmq__find_queue_missing, relmq__find_queue_no_leader, relmq__find_no_consumer, relmq__find_parked,
    relmq__find_keys_held;
/* setup.c */
relmq__rule_fn relmq__find_policy_missing, relmq__find_queue_differs, relmq__find_exchange_differs,
    relmq__find_broker_unfit, relmq__find_database_unfit;
/* homes.c */
relmq__rule_fn relmq__find_queue_stranger;
/* bindings.c */
relmq__rule_fn relmq__find_binding_missing;
/* partitions.c */
relmq__rule_fn relmq__find_partition_no_consumer, relmq__find_partition_full, relmq__find_partitions_differ,
    relmq__find_resize_stuck;
/* consumers.c */
/** The live report about e->queue after `p`, which is NULL at first. NULL after the last. */
const relmq__process_report *relmq__next_consumer(const relmq__evaluation *e, const relmq__process_report *p);
relmq__rule_fn relmq__find_connections_lacking, relmq__find_effect_uncertain, relmq__find_statement_fails;
relmq__rule_fn relmq__find_sessions_lacking, relmq__find_transaction_ended, relmq__find_queue_paused,
    relmq__find_message_stuck, relmq__find_retrying, relmq__find_queue_growing, relmq__find_latency;
/* failing.c: for how long the calls of a queue have failed, whose report names a pause. */
int64_t relmq__seen_failing_ms(const relmq__seen_queue *q);
/* failing.c: when outage_limit ends for the queue's message that has failed longest; 0: not known. `q` may be NULL. */
int64_t relmq__seen_uncounted_until_us(const relmq__seen_queue *q);
/* failing.c: whether that time has not come, so that failures of a paused or failing queue cost no attempts. */
bool relmq__seen_is_uncounted(const relmq__snapshot *s, const relmq__seen_queue *q);
/* order.c */
relmq__rule_fn relmq__find_out_of_order;
/* progress.c */
relmq__rule_fn relmq__find_standstill, relmq__find_stranded, relmq__find_database_went_back, relmq__find_queue_lost;
/* pause.c */
relmq__rule_fn relmq__find_pause_ignored;
/** Is the queue paused by hand, or was it a moment ago? `q` may be NULL. */
bool relmq__seen_at_rest(const relmq__seen_queue *q);
/** True: the rule would only find what a pause by hand is meant to do, so its answer is no. */
bool relmq__pause_explains(const relmq__evaluation *e);
/* queues.c */
/** True: an autoscaler may have stopped the consumers of the queue, because no message is due. */
bool relmq__needs_no_consumer(const relmq__evaluation *e);
/* audit.c */
relmq__rule_fn relmq__find_messages_missing, relmq__find_audit_stalled;
/* unknown.c */
relmq__rule_fn relmq__find_service_down, relmq__find_cannot_check;
/* sagas.c */
relmq__rule_fn relmq__find_saga_stuck;
/* actions.c */
relmq__rule_fn relmq__find_action_cut_short;
/* alerts.c */
relmq__rule_fn relmq__find_alert_undelivered;
/* checks.c */
relmq__rule_fn relmq__find_check_differs, relmq__find_check_late;

#endif
