/* consumer/worker/bindings.c - keeps events from a handler that is older than their binding, and makes postponed
 * bindings. ../queue/README.md has the rules. */
#include <string.h>

#include "base/failpoint.h"
#include "base/log.h"
#include "consumer/worker/agreement.h"
#include "mq/topology.h"
#include "records/queues/queue_write.h"
#include "records/routes/routes.h"

static bool has_name(const relmq__queue_rows *rows, const relmq__queue_binding *b, const relmq__work_queue *q)
{
	const relmq__queue_row *row = relmq__queue_rows_find(rows, b->queue);
	return strcmp(b->queue, q->settings->queue) == 0 || (row != NULL && strcmp(row->inbox, q->consumer) == 0);
}

/* The guards of a queue with the same name in the inbox count too, because this process runs that queue's rows of
 * message_deferred. A file without any binding for the queue may simply not be the one that `relmq setup` gets. It
 * counts as older only if some consumer has had the binding, or if the queue has no binding left. */
void relmq__foreign_bindings_note(relmq__work_queue *q, const relmq__queue_rows *rows, const relmq__bindings *bindings)
{
	const relmq__queue_binding *all = bindings->all;
	bool is_bound = false;

	for (const relmq__queue_binding *b = all; b < all + bindings->count; b++)
		is_bound = is_bound || (b->recorded && strcmp(b->queue, q->settings->queue) == 0);

	(void) pthread_mutex_lock(&q->foreign.lock);
	relmq__buf_reset(&q->foreign.names);
	for (const relmq__queue_binding *b = all; b < all + bindings->count + bindings->removed; b++) {
		if (!b->guarded || b->configured || !has_name(rows, b, q))
			continue;

		bool has_no_binding_left = !is_bound && !b->postponed;
		if (b->consumed || q->settings->binding_count > 0 || has_no_binding_left)
			relmq__buf_addf(&q->foreign.names, "%s%c%s%c", b->exchange, '\0', b->routing_key, '\0');
	}
	atomic_store(&q->foreign.any, q->foreign.names.len > 0);
	(void) pthread_mutex_unlock(&q->foreign.lock);
}

relmq_code relmq__foreign_bindings_renew(
    relmq__db *db, const relmq__settings *s, relmq__work_queue *q, relmq__error *err)
{
	relmq__queue_rows rows = { 0 };
	relmq__bindings bindings = { 0 };

	relmq_code code = relmq__queue_rows_read(db, &rows, err);
	if (code == RELMQ_OK)
		code = relmq__bindings_read(db, s, &bindings, err);
	if (code == RELMQ_OK)
		relmq__foreign_bindings_note(q, &rows, &bindings);

	relmq__queue_rows_free(&rows);
	relmq__bindings_free(&bindings);
	return code;
}

static bool includes(const relmq__queue_binding *a, const relmq__queue_binding *b)
{
	return a->recorded && b->recorded && strcmp(a->exchange, b->exchange) == 0 &&
	    relmq__topic_matches(amqp_cstring_bytes(a->routing_key), amqp_cstring_bytes(b->routing_key));
}

bool relmq__bindings_give_copies(const relmq__work_queue *q, const relmq__queue_rows *rows, const relmq__bindings *all)
{
	const relmq__queue_binding *end = all->all + all->count;
	for (const relmq__queue_binding *a = all->all; !q->without_broker && a < end; a++)
		for (const relmq__queue_binding *b = all->all; has_name(rows, a, q) && b < end; b++)
			if (strcmp(a->queue, b->queue) != 0 && includes(a, b) && has_name(rows, b, q))
				return true;
	return false;
}

static bool matches(const relmq_delivery *d, const char *exchange, const char *pattern)
{
	return strcmp(exchange, relmq_delivery_exchange(d)) == 0 &&
	    relmq__topic_matches(amqp_cstring_bytes(pattern), relmq__delivery_routing_key_bytes(d));
}

bool relmq__foreign_bindings_match(relmq__work_queue *q, const relmq_delivery *d)
{
	bool found = false;
	if (!atomic_load(&q->foreign.any))
		return false;

	(void) pthread_mutex_lock(&q->foreign.lock);
	for (const char *at = q->foreign.names.data, *key; !found && *at != '\0'; at = key + strlen(key) + 1) {
		key = at + strlen(at) + 1;
		found = matches(d, at, key);
	}
	(void) pthread_mutex_unlock(&q->foreign.lock);

	for (size_t i = 0; found && i < q->settings->binding_count; i++)
		found = !matches(d, q->settings->bindings[i].exchange, q->settings->bindings[i].routing_key);
	return found;
}

/* The binding counts as postponed until it is recorded, so after a kill or a refusal it is made again. */
static relmq_code make(relmq__db *db, const relmq__settings *s, const relmq__queue_binding *b, relmq__error *err)
{
	char name[RELMQ__BINDING_TEXT_SIZE];
	relmq__conn conn = { 0 };

	relmq_code code = s->broker == RELMQ__BROKER_NONE
	    ? relmq__queue_lacks_bindings(db, b->queue, true, err)
	    : relmq__conn_open_any(&conn, &s->rabbitmq, "relmq bind", err);
	if (code == RELMQ_OK && s->broker != RELMQ__BROKER_NONE)
		code = relmq__queue_bind(&conn, b->queue, b->exchange, b->routing_key, err);
	relmq__conn_close(&conn, true);

	RELMQ_FAIL_POINT("consumer.bound");
	if (code == RELMQ_OK)
		code = relmq__binding_record(db, b, err);
	if (code == RELMQ_OK)
		LOG_INFO("worker", "binding %s is in force: all consumers have it", relmq__binding_text(b, name));
	return code;
}

/* A consumer without a broker makes no binding once the outbox goes to RabbitMQ: a row would not route anything. */
relmq_code relmq__own_bindings_complete(
    relmq__db *db, const relmq__settings *s, const relmq__work_queue *q, const relmq__bindings *all, relmq__error *err)
{
	relmq_code code = RELMQ_OK;
	bool may_make = !q->without_broker || atomic_load(&q->agreed.gets_appends);

	for (const relmq__queue_binding *b = all->all; code == RELMQ_OK && b < all->all + all->count; b++) {
		if (!b->configured || strcmp(b->queue, q->settings->queue) != 0)
			continue;

		if (b->postponed && b->holder[0] == '\0' && may_make)
			code = make(db, s, b, err);
		if (code == RELMQ_OK && b->guarded && !b->consumed)
			code = relmq__binding_consumed(db, b, err);
	}

	return code;
}
