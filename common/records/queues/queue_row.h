/* records/queues/queue_row.h - what the consumers of a work queue must agree on. Each queue that was set up or consumed
 * has a row in relmq_layout; layout.h reads its partitions, and this file the rest. consumer/queue/README.md has the
 * rules. */
#ifndef RELMQ_RECORDS_QUEUES_QUEUE_ROW_H
#define RELMQ_RECORDS_QUEUES_QUEUE_ROW_H

#include "records/queues/layout.h"

#define RELMQ__SQL_PAUSED "(paused_at IS NOT NULL AND resumed_at IS NULL)"
/* Takes the other queue and the name. */
#define RELMQ__SHARED_NAME                                                                                   \
	"queue %s has the same \"name\", %s, so both share their ids and waiting messages: after a rename, " \
	"retire the queue that is no longer used; otherwise give each its own name"

typedef struct relmq__hand_pause { /* times are since 1970, by the database's clock */
	int64_t since_us;          /* 0: the queue is not paused by hand */
	int64_t resumed_us;        /* the end of the last pause; 0: none, or the queue is paused */
	int64_t lasted_ms;         /* the present pause so far, or the last one */
	int64_t ended_ms;          /* since resumed_us */
	char who[256], why[256];   /* of the present or last pause; they come from users */
} relmq__hand_pause;

typedef struct relmq__queue_row {
	char queue[RELMQ__QUEUE_NAME_SIZE];
	char vhost[256];
	char tiers[1001]; /* the delays of the retry tiers that 0.7.0 has made, until setup deletes those: "5s,30s" */
	relmq__hand_pause pause;
	/* The members below are zero until a consumer has written them. */
	char inbox[256]; /* the name in message_inbox and message_deferred */
	int64_t prefetch;
	bool holds_keys;
	int64_t failing_ms;            /* how long the handler's service has failed without accepting a message */
	relmq__partition_set refusing; /* no router subscribes until these partitions take messages again */
} relmq__queue_row;

typedef struct relmq__queue_rows {
	relmq__queue_row *all; /* sorted by queue */
	size_t count;
	bool unreadable; /* after a failure: the table or its columns are missing, or the account may not read them */
} relmq__queue_rows;

/** Reads all rows with one statement, which takes no lock. After a failure there are none. */
[[nodiscard]] relmq_code relmq__queue_rows_read(relmq__db *db, relmq__queue_rows *out, relmq__error *err);
/** The queue's row, borrowed; NULL: the queue has no row. */
const relmq__queue_row *relmq__queue_rows_find(const relmq__queue_rows *rows, const char *queue);
/** The name of a queue other than `queue` whose name in the inbox is `inbox`, borrowed; NULL: there is none. */
const char *relmq__queue_rows_sharer(const relmq__queue_rows *rows, const char *queue, const char *inbox);
/** A recorded name in the inbox never changes: the queue would forget its ids, and leave its waiting messages behind.
 *  @retval RELMQ_ECONFIG with RELMQ_F_FATAL: the row has another name than `inbox` */
[[nodiscard]] relmq_code relmq__queue_row_check_name(const relmq__queue_row *row, const char *inbox, relmq__error *err);
/** Refuses a name in the inbox that another queue has, unless `queue` has it already, or one of the two queues is
 *  called by that name, which shows a rename or its rollback. @retval RELMQ_ECONFIG with RELMQ_F_FATAL */
[[nodiscard]] relmq_code relmq__queue_rows_check_sharing(
    const relmq__queue_rows *rows, const char *queue, const char *inbox, relmq__error *err);
void relmq__queue_rows_free(relmq__queue_rows *rows);

#endif
