/* rules/consumers.c - the cases of the rules that rest on the consumers' reports. */
#include "unit/rules/cases.h"

#define NO_REPORT "no live consumer reports"

/* For a rule that needs a live consumer's report. */
static void not_known_without_a_report(void)
{
	NOT_KNOWN_IF(NO_REPORT, consumer_ended(MINUTE));
	NOT_KNOWN_IF(NO_REPORT, s->consumers.process_count = 0);
	NOT_KNOWN_IF(IS_READ_ONLY, read_only());
}

static void bottleneck(relmq__cause cause, int64_t for_ms)
{
	r->bottleneck = (relmq__report_bottleneck){ cause, for_ms, .limit = 8, .allowed = 3, .reason = "HTTP 503" };
}

/* --- limits of the servers ---------------------------------------------------------- */

RULE(sessions_lacking, "orders")
{
	not_known_without_a_report();
	GIVEN(second_consumer(), second->report.sessions = (relmq__report_sessions){ 3, .refusal = "error 1226" });
	YES("process 42 on app2 needs 3 more (error 1226); raise the limit, or lower consumer.workers",
	    .command = MYSQL_RUNS("SELECT @@max_connections, @@max_user_connections; SHOW PROCESSLIST"), .flow = MOVES);
	NO_IF(second->report.sessions.lacking = 0);
	NO_IF(second->live = false);
	NO_IF(TEXT(second->queue, "mail"));
}

RULE(connections_lacking, "orders")
{
	not_known_without_a_report();
	GIVEN(second_consumer(), TEXT(second->report.sessions.broker_limit, "connection limit (2) is reached"));
	YES("process 42 on app2 ... limit (2) ... raise max-connections or max-channels ... partitions",
	    .command = "rabbitmqctl list_connections vhost user channels", .flow = MOVES);
	YES_IF((broker_down()), "process 42"); /* the limit refuses the inspection too */
	NO_IF(second->report.sessions.broker_limit[0] = '\0');
	NO_IF(second->live = false);
	NO_IF(TEXT(second->queue, "mail"));

	GIVEN(second_consumer(), second->report.subscribed = true,
	    TEXT(second->report.sessions.broker_denial, "expired"));
	YES("process 42 on app2 cannot retry ... (expired) ... renew",
	    .command = "rabbitmqctl list_connections vhost user channels", .flow = MOVES);
	NO_IF(second->report.subscribed = false);
	NO_IF(without_broker());
}

/* --- incidents ---------------------------------------------------------------------- */

static void repeated(size_t count)
{
	for (size_t i = 0; i < count; i++) {
		r->repeats[i].at_ms = AGO_MS((int64_t) i * 3 * MINUTE);
		(void) snprintf(r->repeats[i].msg_id, sizeof(r->repeats[i].msg_id), "twice-%zu", i);
	}
}

RULE(transaction_ended, "orders")
{
	NO_IF(s->consumers.process_count = 0);
	GIVEN(r->ended = (relmq__report_incident){ AGO_MS(20 * HOUR), "m-1" });
	YES("20h ago ... m-1 ... COMMIT ... restart the consumer", .command = "relmq trace m-1", .flow = MOVES);
	YES_IF((repeated(2)), "may have run twice: twice-0 (0s ago), twice-1 (3m ago)");
	YES_IF((repeated(8)), "twice-7 ... others in the log");
	YES_IF((r->ended.at_ms = AGO_MS(-MINUTE)), "last time was 0s ago");
	YES_IF((second_consumer()), "m-1");
	NO_IF(second_consumer(), TEXT(p->queue, "mail"));
	NOT_KNOWN_IF(IS_READ_ONLY, read_only());

	/* The consumer was restarted. */
	GIVEN(r->ended = (relmq__report_incident){ AGO_MS(HOUR - 1), "m-1" }, second_consumer(), p->live = false);
	YES("59m ago ... m-1");
	NO_IF(r->ended.at_ms = AGO_MS(HOUR));
}

RULE(effect_uncertain, "orders")
{
	NO_IF(s->consumers.process_count = 0);
	GIVEN(r->uncertain = (relmq__report_failure){ AGO_MS(HOUR - 1), "m-1", "an unknown member" });
	YES("59m ago, message m-1: an unknown member", .command = "relmq trace m-1", .flow = MOVES);
	YES_IF((consumer_ended(MINUTE)), "m-1");
	YES_IF((r->uncertain.at_ms = AGO_MS(-MINUTE)), "last was 0s ago");
	NO_IF(r->uncertain.at_ms = AGO_MS(HOUR));
	NO_IF(r->uncertain.at_ms = 0);
	NOT_KNOWN_IF(IS_READ_ONLY, read_only());
}

/* --- work that is slow or fails ----------------------------------------------------- */

RULE(queue_paused, "orders")
{
	not_known_without_a_report();
	GIVEN(bottleneck(RELMQ__CAUSE_PAUSE, 5 * MINUTE));
	YES("orders wait for their handler: for 5m ... HTTP 503 ... tries again", .command = LISTS_WAITING,
	    .since_ms = 5 * MINUTE, .flow = STANDS_STILL);
	YES_IF((r->bottleneck.reason[0] = '\0', q->row = NULL), "no reason given");
	YES_IF((bottleneck(RELMQ__CAUSE_PAUSE, SECOND), the.row.failing_ms = HOUR), "HTTP 503", .since_ms = HOUR);
	YES_IF((bottleneck(RELMQ__CAUSE_REFUSAL, SECOND)), "refused ... proxy ... headers_file", .flow = MOVES);
	NO_IF(bottleneck(RELMQ__CAUSE_PAUSE, 5 * MINUTE - 1));
	NO_IF(bottleneck(RELMQ__CAUSE_OVERLOAD, HOUR));
	NO_IF(paused_by_hand(SECOND));
	HIDDEN_IF("broker-down", broker_down());

	/* The clock is at 2027-01-15 08:00 UTC. */
	GIVEN(bottleneck(RELMQ__CAUSE_PAUSE, HOUR), the.consumer.outage_limit_ms = 6 * HOUR,
	    q->deferred.in_outage = q->deferred.waits_at_no_cost = true, q->deferred.failing_us = AGO_US(HOUR));
	YES("HTTP 503 ... no attempts are counted ... from 2027-01-15 13:00 UTC ... `relmq waiting park --state service"
	    " --queue orders`");
	YES_IF((q->deferred.failing_us = 0), "no attempts are counted ... if the calls reach the service");
	YES_IF((the.consumer.outage_limit_ms = HOUR), "HTTP 503 ... tries again");
	HIDDEN_IF("statement-fails", r->database_fault.at_ms = AGO_MS(0));
}

RULE(statement_fails, "orders")
{
	GIVEN(r->database_fault = (relmq__report_failure){ AGO_MS(89 * SECOND), "m-1", "no table stock" },
	    q->deferred.part.known = true, the.consumer.outage_limit_ms = 6 * HOUR, q->deferred.in_outage = true,
	    q->deferred.failing_us = AGO_US(HOUR));
	YES("last for message m-1 (no table stock) ... no attempts are counted before 2027-01-15 13:00 UTC",
	    .command = LISTS_WAITING, .since_ms = HOUR, .flow = MOVES);
	YES_IF((the.consumer.outage_limit_ms = HOUR), "each failure costs an attempt");
	YES_IF((q->deferred.in_outage = false, r->longest_ms = 2 * SECOND), "no table stock");
	NO_IF(q->deferred.in_outage = false);
	NO_IF(r->database_fault.at_ms = AGO_MS(90 * SECOND));
	NO_IF(paused_by_hand(SECOND));
	NOT_KNOWN_IF(UNREADABLE, q->deferred.in_outage = false, MISSING(q->deferred.part));
}

RULE(message_stuck, "orders")
{
	not_known_without_a_report();
	GIVEN(r->longest_ms = 5 * MINUTE, TEXT(r->longest_id, "m-1"), q->progress.finished_us = AGO_US(SECOND));
	YES("process 41 on app1 ... m-1 for 5m", .command = "relmq trace m-1", .since_ms = 5 * MINUTE, .flow = MOVES);
	YES_IF((q->progress.finished_us = AGO_US(HOUR)), "m-1", .flow = STANDS_STILL);
	NO_IF(r->longest_ms--);
	NO_IF(limits->message_stuck_ms++);
	NO_IF(paused_by_hand(SECOND));
	HIDDEN_IF("queue-paused", bottleneck(RELMQ__CAUSE_REFUSAL, SECOND));
}

static void attempts(uint64_t retried, uint64_t done, uint64_t parked)
{
	r->recent = (relmq__report_counts){ .retried = retried, .done = done, .parked = parked };
}

RULE(retrying, "orders")
{
	not_known_without_a_report();
	GIVEN(attempts(10, 89, 0), r->failure = (relmq__report_failure){ AGO_MS(SECOND), "m-1", "deadlock" });
	YES("10 of 99 attempts have failed in the last 5m ... m-1 (deadlock)",
	    .command = "relmq waiting list --queue orders", .flow = MOVES);
	NO_IF(attempts(9, 0, 0));
	NO_IF(attempts(10, 90, 0)); /* 10 % must be exceeded */
	NO_IF(attempts(10, 89, 1));
	NO_IF(limits->retrying_messages = 11);
	NO_IF(limits->retrying_percent = 11);
}

/* The consumer's counts, oldest first, end with the broker's present one. */
static void counted(const int64_t *counts, size_t count)
{
	for (r->ready_count = 0; r->ready_count < count; r->ready_count++)
		q->work.ready = r->ready[r->ready_count] = counts[r->ready_count];
}
#define COUNTED(...) counted((int64_t[]){ __VA_ARGS__ }, sizeof((int64_t[]){ __VA_ARGS__ }) / sizeof(int64_t))

RULE(queue_growing, "orders")
{
	NO_IF(s->consumers.process_count = 0); /* a short queue needs no report */
	NOT_KNOWN_IF("often enough", q->work.ready = 1001);

	GIVEN(COUNTED(500, 500, 600, 700, 800, 900, 1001));
	YES("from 500 to 1001",
	    .command = "rabbitmqctl list_queues --vhost / name messages_ready messages_unacknowledged",
	    .since_ms = 5 * MINUTE, .flow = MOVES);
	YES_IF((without_broker()), "from 500 to 1001", .command = LISTS_WAITING);
	NO_IF(COUNTED(500, 500, 600, 700, 800, 900, 1000));
	NO_IF(COUNTED(500, 600, 600, 700, 800, 900, 1001));
	NO_IF(COUNTED(500, 500, 600, 700, 800, 900, 1000), broker_down());
	NO_IF(q->work.ready = 1000);
	NO_IF(limits->growing_rises = 6);
	NO_IF(paused_by_hand(SECOND));
	HIDDEN_IF("broker-down", broker_down());
	NOT_KNOWN_IF("often enough", COUNTED(600, 700, 800, 900, 1001));
	NOT_KNOWN_IF("often enough", COUNTED(-1, 600, 700, 800, 900, 1001));
	NOT_KNOWN_IF("often enough", COUNTED(2000, -1));
	NOT_KNOWN_IF("more messages wait than are counted", without_broker(), COUNTED(2000, 2000),
	    q->deferred.of[RELMQ__DEFERRED_WAITING].cut = true);
	NO_IF(without_broker(), COUNTED(2000, 2000));
	not_known_without_a_report();

	/* The text names the bottleneck, and what to change. */
	YES_IF((bottleneck(RELMQ__CAUSE_WORKERS, 3 * MINUTE)), "for 3m ... consumer.workers is 8; raise it");
	YES_IF((bottleneck(RELMQ__CAUSE_WORKERS, MINUTE), q->consumer = NULL), "consumer.workers is 8; raise it");
	YES_IF((bottleneck(RELMQ__CAUSE_WORKERS, MINUTE), the.consumer.handler.kind = RELMQ__HANDLER_HTTP),
	    "set the queue's concurrency");
	YES_IF((bottleneck(RELMQ__CAUSE_PREFETCH, MINUTE)), "8 prefetched ... raise consumer.prefetch");
	YES_IF((bottleneck(RELMQ__CAUSE_CONCURRENCY, MINUTE)), "concurrency is 8; raise it");
	YES_IF((bottleneck(RELMQ__CAUSE_OVERLOAD, MINUTE)), "overloaded ... 3 calls ... is 8 ... lower concurrency");
	YES_IF((bottleneck(RELMQ__CAUSE_RATE, MINUTE), r->rate = 2500), "2.5 a second; raise it");
}

/* Adds recent messages to the histogram. */
static void took(int64_t ms, uint64_t messages)
{
#define X(bound_ms) bound_ms,
	static const int64_t bounds_ms[] = { RELMQ_LATENCY_BOUNDS_MS(X) INT64_MAX };
#undef X
	size_t bucket = 0;
	while (bounds_ms[bucket] < ms)
		bucket++;
	r->recent.latency.buckets[bucket] += messages;
	r->recent.latency.count += messages;
}

RULE(latency, "orders")
{
	not_known_without_a_report();
	NO_IF(took(HOUR, 19));
	NO_IF(took(5 * SECOND, 100));

	GIVEN(took(5 * SECOND + 1, 1), took(1, 19));
	YES("1 of 20 in the last 5m took longer than 5s", .command = LISTS_QUEUES, .flow = MOVES);
	YES_IF((took(1, 79)), "1 of 99");
	YES_IF((limits->latency_ms = 3 * SECOND), "longer than 5s"); /* is rounded up to a bucket */
	YES_IF((limits->latency_ms = MINUTE, took(HOUR, 1)), "1 of 21 ... longer than 1m");
	YES_IF((bottleneck(RELMQ__CAUSE_WORKERS, MINUTE)), "consumer.workers");
	NO_IF(took(1, 80)); /* 1 % must be exceeded */
	NO_IF(limits->latency_ms = 6 * SECOND);
	NO_IF(limits->latency_ms = 2 * MINUTE);
	NO_IF(r->rate = 1000);
	NO_IF(paused_by_hand(SECOND));
	HIDDEN_IF("rows-old", s->oldest_ready_us = US(HOUR));
	HIDDEN_IF("retrying", r->recent.retried = 10);
	NOT_KNOWN_IF("above 1m", limits->latency_ms = 2 * MINUTE, took(HOUR, 1));
}
