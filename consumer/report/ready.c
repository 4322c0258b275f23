/* consumer/report/ready.c - counts the messages that are ready in each queue: at the broker, or else in the table. */
#include <string.h>

#include "base/clock.h"
#include "consumer/report/state.h"
#include "db/literal.h"
#include "records/queues/sift.h"

enum { ROWS_MAX = 100000 }; /* the most rows of message_deferred that are counted for a queue */

/* The queue's ready messages; -1: not known. A quorum queue without a leader answers with no messages and no
 * consumers. */
static int64_t ask_ready(relmq__conn *conn, const char *queue, int64_t if_missing)
{
	relmq__error err;
	relmq__queue_info info;
	if (conn->state == NULL)
		return -1;

	if (relmq__queue_inspect(conn, queue, &info, &err) == RELMQ_OK)
		return info.ready > 0 || info.consumers > 0 ? (int64_t) info.ready : -1;

	if (!relmq__queue_is_away(&err) && err.native != AMQP_ACCESS_REFUSED)
		relmq__conn_close(conn, false);
	return err.native == AMQP_NOT_FOUND ? if_missing : -1;
}

static int64_t ask_with_partitions(relmq__reporter *r, const relmq__reported_queue *q, int64_t end_ms)
{
	char name[RELMQ__QUEUE_NAME_SIZE];
	int64_t sum = q->report.subscribed ? ask_ready(&r->conn, q->name, -1) : -1;
	for (unsigned i = 0; sum >= 0 && i < atomic_load(&q->highest); i++) {
		relmq__partition_name(name, q->name, i);
		int64_t ready = relmq__now_ms() < end_ms ? ask_ready(&r->conn, name, 0) : -1;
		sum = ready >= 0 ? sum + ready : -1;
	}
	return sum;
}

/* Counts the ready messages without a broker; -1: not known. A queue whose lists all wait for a retry has none
 * ready. */
static int64_t count_rows(relmq__reporter *r, const relmq__reported_queue *q)
{
	relmq__error ignored; /* a lost session fails the next report too */
	int64_t rows = -1;
	if (r->db.mysql == NULL)
		return -1;

	relmq_code code = relmq__db_number(&r->db, -1, &rows, &ignored,
	    "SELECT IF(%d OR EXISTS (SELECT 1 FROM message_deferred FORCE INDEX (due) WHERE next_attempt_at <= NOW(6)"
	    " AND consumer = %s:bytes"
	    "), COUNT(*), 0) FROM (SELECT 1 FROM message_deferred FORCE INDEX (due) WHERE consumer = %s:bytes"
	    " LIMIT %d) d",
	    q->progress.has_work, q->inbox, q->inbox, ROWS_MAX);
	return code == RELMQ_OK ? rows : -1;
}

/* Leaves in r->names the queues that may have a due row. */
static void sift_due(relmq__reporter *r)
{
	relmq__error ignored; /* then each queue is counted */
	relmq__sought_rows due = relmq__any_deferred_row;
	due.condition = "next_attempt_at <= NOW(6)";
	for (size_t i = 0; i < r->queue_count; i++)
		r->names[i] = r->queues[i].inbox;
	if (r->db.mysql != NULL)
		(void) relmq__sift(&r->db, &due, r->names, r->queue_count, &ignored);
}

static int64_t count_queue(relmq__reporter *r, const relmq__reported_queue *q, int64_t end_ms)
{
	if (r->without_broker && r->names[q - r->queues] == NULL && !q->progress.has_work)
		return 0;
	if (relmq__now_ms() >= end_ms || atomic_load(&r->stop))
		return -1;
	return r->without_broker ? count_rows(r, q) : ask_with_partitions(r, q, end_ms);
}

static void add_ready(relmq__report *report, int64_t ready)
{
	if (report->ready_count == RELMQ__READY_SAMPLES)
		memmove(report->ready, report->ready + 1, --report->ready_count * sizeof(report->ready[0]));
	report->ready[report->ready_count++] = ready;
}

/* Uses a short connection of its own: on the receiver's channel a slow answer would delay deliveries and acks. */
void relmq__reporter_count_ready(relmq__reporter *r)
{
	relmq__error ignored; /* the receiver logs an outage */
	bool subscribed = false;

	r->ready_at_ms = relmq__now_ms() + r->ready_every_ms;
	for (size_t i = 0; i < r->queue_count; i++)
		subscribed = subscribed || r->queues[i].report.subscribed;
	if (subscribed && !r->without_broker)
		(void) relmq__conn_open(&r->conn, &r->servers.rabbitmq, "relmq-consumer reporter", &ignored);

	int64_t end_ms = relmq__now_ms() + RELMQ__REPORTER_BROKER_MS;
	if (r->without_broker)
		sift_due(r);
	for (size_t i = 0; i < r->queue_count; i++) {
		add_ready(&r->queues[i].report, count_queue(r, &r->queues[i], end_ms));
		r->queues[i].progress.counted = true;
	}

	relmq__conn_close(&r->conn, true);
}
