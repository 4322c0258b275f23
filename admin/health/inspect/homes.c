/* admin/health/inspect/homes.c - looks for a stranger on a queue: another database that the broker names
 * (records/homes/home.h), or a consumer that does not report to this database. Either takes messages without an
 * error. */
#include "admin/health/inspect/parts.h"
#include "base/clock.h"
#include "base/error.h"
#include "base/minmax.h"
#include "http/management.h"

enum { LOCK_WAIT_S = 5 };

/* Reads each consumed queue's home. A missing column or right is no failure: no home was recorded then. */
void relmq__inspect_homes(relmq__db *db, relmq__snapshot *s)
{
	relmq__error err = {};
	size_t count = 0;

	relmq__home **homes = calloc(s->queue_count + 1, sizeof(relmq__home *));
	for (relmq__seen_queue *q = s->queues; q < s->queues + s->queue_count; q++) {
		q->home.seen.queue = q->name;
		if (homes != NULL && q->consumer != NULL)
			homes[count++] = &q->home.seen;
	}

	relmq_code code =
	    homes != NULL ? relmq__homes_read(homes, count, db, s->settings, &err) : relmq__fail_nomem(&err);
	code = code != RELMQ_OK && !relmq__home_is_denied(db, &err) ? code : RELMQ_OK;
	for (relmq__seen_queue *q = s->queues; q < s->queues + s->queue_count; q++)
		(void) relmq__known_set(&q->home.part, q->consumer != NULL ? code : RELMQ_OK, &err);

	free(homes);
}

/* Counts the queue's reports, also expired ones: the broker takes a while to notice a dead consumer. */
static int64_t count_reports(const relmq__reports *all, const char *queue)
{
	int64_t count = 0;
	for (size_t i = 0; i < all->process_count; i++)
		count += strcmp(all->processes[i].queue, queue) == 0;
	return count;
}

/* Counts the queue's consumers and notes their hosts. Only the management API's list has those that stand by. */
static int64_t count_listed(const json_t *listed, relmq__seen_queue *q)
{
	int64_t count = 0;
	for (size_t i = 0; i < json_array_size(listed); i++) {
		const json_t *c = json_array_get(listed, i);
		const char *host = relmq__member_text(json_object_get(c, "channel_details"), "peer_host");
		if (strcmp(relmq__member_text(json_object_get(c, "queue"), "name"), q->name) != 0 || host[0] == '\0' ||
		    relmq__member_text(c, "consumer_tag")[0] == '~')
			continue;

		size_t len = strlen(q->home.hosts);
		(void) snprintf(
		    q->home.hosts + len, sizeof(q->home.hosts) - len, "%s%s", count++ > 0 ? ", " : "", host);
	}
	return count;
}

/* Counts the queue's reports anew, as a consumer may have started since the snapshot. INT64_MAX after a failure. */
static int64_t count_reports_again(const relmq__snapshot *s, const char *queue)
{
	relmq__db db;
	relmq__error ignored;
	relmq__reports all = { 0 };

	relmq_code code = relmq__db_open_any(&db, &s->settings->mysql, LOCK_WAIT_S, false, &ignored);
	if (code == RELMQ_OK)
		code = relmq__reports_read(&db, &all, &ignored);
	int64_t count = code == RELMQ_OK ? count_reports(&all, queue) : INT64_MAX;

	relmq__reports_free(&all);
	relmq__db_close(&db);
	return count;
}

/* Counts the queue's consumers that do not report to this database. Skips a queue that has never had a report: its
 * consumers may be unable to write one. */
static void count_strangers(const relmq__snapshot *s, relmq__seen_queue *q, const json_t *listed)
{
	if (!s->reports.known || q->report == NULL || q->work.consumers <= 0 ||
	    (q->ladder != NULL && q->ladder->work_queue == RELMQ__QUEUE_FOREIGN))
		return;
	int64_t all = count_listed(listed, q), own = count_reports(&s->consumers, q->name);
	all = relmq__max(all, q->work.consumers);
	int64_t later = all > own ? count_reports_again(s, q->name) : own;
	q->home.strangers = all - relmq__max(later, own);
}

static json_t *list_consumers(const relmq__snapshot *s)
{
	relmq__management api;
	relmq__error ignored;
	json_t *listed = NULL;
	const relmq__rabbitmq_settings *broker = &s->settings->rabbitmq;
	if (broker->management_url[0] == '\0' || s->consumers.process_count == 0)
		return NULL;

	relmq__management_open(&api, broker, relmq__now_ms() + broker->connect_timeout_ms);
	relmq__management_request r = { .resource = "consumers", .vhost = broker->vhost };
	(void) relmq__management_ask(&api, r, &listed, &ignored);
	relmq__management_close(&api);
	return listed;
}

/* Asks the broker for a queue's home only if the database has recorded one, or if the queue has consumers and none
 * reports here: the broker logs each question for a missing exchange as an error. */
void relmq__inspect_queue_homes(relmq__snapshot *s, relmq__conn *c, int64_t deadline_ms)
{
	relmq__error err = {};

	for (relmq__seen_queue *q = s->queues; q < s->queues + s->queue_count; q++) {
		relmq__home *h = &q->home.seen;
		if (q->rests)
			continue;
		if (h->here[0] == '\0' || (h->name[0] == '\0' && (q->work.consumers <= 0 || h->has_consumer)))
			continue;

		relmq_code code = relmq__now_ms() > deadline_ms
		    ? relmq__fail(&err, RELMQ_ETIMEDOUT, 0, "other queues used up rabbitmq.connect_timeout")
		    : relmq__home_ask(h, c, &err);
		(void) relmq__known_set(&q->home.part, code, &err);
		if (code != RELMQ_OK && err.native != AMQP_ACCESS_REFUSED)
			deadline_ms = 0;
	}
}

void relmq__inspect_strangers(relmq__snapshot *s)
{
	json_t *listed = list_consumers(s);
	for (relmq__seen_queue *q = s->queues; q < s->queues + s->queue_count; q++)
		if (q->consumer != NULL && strcmp(q->home.seen.name, RELMQ__HOME_SHARED) != 0)
			count_strangers(s, q, listed);
	json_decref(listed);
}
