/* rules/healthy.h - the snapshot of a healthy installation, and common ways to change it.
 *
 * The installation has the default thresholds, two relays, the check "totals", and the queue "orders" with its ladder.
 * Process 41 on app1 consumes that queue. The facts own no memory, so an assignment saves or restores all of them. */
#ifndef RELMQ_TEST_PROBLEMS_HEALTHY_H
#define RELMQ_TEST_PROBLEMS_HEALTHY_H

#include <stdio.h>

#include "admin/health/rules/findings.h"

enum { SECOND = 1000, MINUTE = 60 * SECOND, HOUR = 60 * MINUTE, DAY = 24 * HOUR }; /* all durations are in ms */

#define US(ms)            (INT64_C(1000) * (ms))
#define AGO_MS(ms)        (INT64_C(1800000000000) - (ms))
#define AGO_US(ms)        US(AGO_MS(ms))

#define TEXT(array, text) ((void) snprintf(array, sizeof(array), "%s", text))
#define NAME(name, word)  (TEXT((name).text, word), (name).len = sizeof(word) - 1)

/* Why a part is not known. */
#define UNREADABLE      "the table cannot be read"
#define BROKER_IS_DOWN  "the broker refuses connections"
#define IS_READ_ONLY    "no program can report to a read-only database"
#define MISSING(part)   ((part) = (relmq__known){ .why = UNREADABLE })
#define UNCOUNTED(name) uncounted(&(name), RELMQ__QUEUE_UNKNOWN)

typedef struct facts {
	const char *subject; /* that the cases ask about; NULL: that of the RULE */
	bool for_alerts;
	relmq__settings settings;
	relmq__consumer_queue consumer;
	relmq__dlx_queue ladder;
	relmq__check_settings check_settings;

	relmq__snapshot snapshot;
	relmq__seen_queue orders, legacy, *others[1];
	relmq__queue_row row;
	relmq__seen_partition partitions[4];
	relmq__process_report processes[2];
	relmq__queue_report sums[2];
	relmq__seen_relay relays[2];
	char relay_report[1024]; /* of relay-2, as JSON; "": none yet */
	relmq__seen_check check;

	/* These are in the snapshot when the count of their list is 1. */
	relmq__difference difference;
	relmq__seen_destination destination; /* for failed and for abandoned rows */
	relmq__loss loss;
	relmq__seen_kind kind;
	relmq__seen_saga saga;
} facts;

extern facts the;

/* Short names for parts of `the`. */
extern relmq__snapshot *const s;
extern relmq__alerts_settings *const limits;
extern relmq__seen_queue *const q;          /* orders */
extern relmq__process_report *const p;      /* process 41 on app1 */
extern relmq__report *const r;              /* its report, which is also the sum of its queue */
extern relmq__process_report *const second; /* after second_consumer() */

void healthy(void);
/** Adds the facts that an inspection derives from others, and applies all rules. Free the result. */
relmq__findings apply_rules(void);
/** The same, but calls `change` between the two steps. */
relmq__findings apply_rules_after(void (*change)(void));

/** Merges JSON, written with single quotes, into the report of relay-2, which has 12 of the 16 shards. */
void relay_reports(const char *json, ...) __attribute__((format(printf, 1, 2)));
/** Adds the healthy process 42 on app2, which stands by for orders. */
void second_consumer(void);
/** The consumer's report has expired, and the broker counts no consumer. */
void consumer_ended(int64_t ms_ago);
/** Adds the empty queue "legacy", which only the database names, and makes it the subject. */
void legacy_queue(void);
/** Gives orders four empty partitions, which process 41 routes to and consumes. */
void partitioned(void);
void paused_by_hand(int64_t ms_ago);
void resumed(int64_t ms_ago);
/** The configuration, the outbox and all processes have "broker": "none". */
void without_broker(void);

void uncounted(relmq__broker_queue *queue, relmq__queue_state state);
void broker_down(void);
void read_only(void);

#endif
