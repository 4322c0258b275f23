/* admin/audit/services/own_queue.c - reads from this database's tables what another service tells about its queues:
 * which events a queue expects, and how long its inbox remembers. */
#include <string.h>

#include "admin/audit/services/subscriber.h"
#include "admin/health/inspect/obstacles.h"
#include "base/minmax.h"
#include "db/times.h"
#include "records/homes/home.h"
#include "records/losses/loss.h"
#include "records/queues/retention.h"
#include "records/routes/routes.h"

enum { EXCHANGE, ROUTING_KEY, RECORDED_US, TYPE };

/* Set-up allows no pattern for a direct exchange, so the rule of topics fits it too. For an exchange of another or of
 * an unknown type, that rule is only a guess. */
static relmq__expected expected_by(const relmq__queue_binding *b, const char *type, int64_t since_us)
{
	bool by_key = strcmp(type, "topic") == 0 || strcmp(type, "direct") == 0;
	bool is_certain = by_key || strcmp(type, "fanout") == 0 || strcmp(type, "headers") == 0;
	by_key = by_key || (!is_certain && b->routing_key[0] != '\0');
	return (relmq__expected){ b->exchange, by_key ? b->routing_key : NULL, since_us, is_certain };
}

relmq_code relmq__subscriber_read_bindings(
    relmq__subscriber *to, relmq__db *db, const relmq__settings *s, const relmq__bindings *all, relmq__error *err)
{
	MYSQL_RES *rows = NULL;
	relmq_code code = relmq__db_askf(db, &rows, err,
	    "SELECT exchange, routing_key, %s, COALESCE(e.type, '') FROM relmq_binding"
	    " LEFT JOIN relmq_exchange e USING (exchange) WHERE queue = %s:bytes LIMIT %d",
	    RELMQ__EPOCH_US("recorded_at"), to->queue, RELMQ__BINDINGS_MAX);

	to->binding_count = 0;
	for (MYSQL_ROW row; code == RELMQ_OK && (row = mysql_fetch_row(rows)) != NULL;) {
		const relmq__queue_binding *b = relmq__bindings_find(all, to->queue, row[EXCHANGE], row[ROUTING_KEY]);
		if (b != NULL && !b->dropped)
			to->bindings[to->binding_count++] =
			    expected_by(b, s->broker == RELMQ__BROKER_NONE ? "topic" : row[TYPE],
			        relmq__field_number(row[RECORDED_US]));
	}

	mysql_free_result(rows);
	return code;
}

const relmq__expected *relmq__subscriber_expects(
    const relmq__subscriber *to, const char *exchange, amqp_bytes_t routing_key, int64_t sent_us)
{
	for (const relmq__expected *b = to->bindings; b < to->bindings + to->binding_count; b++)
		if (strcmp(b->exchange, exchange) == 0 && sent_us > b->since_us &&
		    (b->pattern == NULL || relmq__topic_matches(amqp_cstring_bytes(b->pattern), routing_key)))
			return b;
	return NULL;
}

bool relmq__subscriber_is_named(const relmq__subscriber *to, const char *queue, int64_t sent_us)
{
	for (size_t i = 0; i < to->former.count; i++)
		if (strcmp(to->former.all[i].queue, queue) == 0 && sent_us <= to->former.all[i].until_us)
			return true;
	return strcmp(to->queue, queue) == 0 && sent_us > to->former.own_until_us;
}

relmq_code relmq__subscriber_given_up(
    const relmq__subscriber *to, relmq__db *db, bool of_database, int64_t *until_us, relmq__error *err)
{
	relmq_code code = relmq__loss_given_up(db, to->queue, of_database, until_us, err);
	for (size_t i = 0; code == RELMQ_OK && i < to->former.count; i++) {
		int64_t its_us = 0;
		code = relmq__loss_given_up(db, to->former.all[i].queue, false, &its_us, err);
		*until_us = relmq__max(its_us, *until_us);
	}
	return code;
}

/* If the queue's consumers record no retention, the configured one applies only to a queue in consumer.queues. */
relmq_code relmq__subscriber_read_inbox(
    relmq__subscriber *to, relmq__db *db, const relmq__settings *s, int64_t now_us, relmq__error *err)
{
	relmq__retention kept;
	int64_t is_shared = 0;
	bool is_configured = relmq__settings_consumed(s, to->queue) != NULL;
	relmq_code code = relmq__retention_read(db, s, to->queue, &kept, err);
	if (code == RELMQ_OK && !is_configured)
		code = relmq__retention_prove(db, to->queue, to->inbox, &kept, err);
	if (code == RELMQ_OK)
		code = relmq__retired_read(db, to->queue, &to->former, err);

	int64_t by_file_us = kept.ms > 0 ? now_us - kept.ms * 900 : 0;
	to->forgotten_us = relmq__max(by_file_us, kept.forgotten_us);
	to->lacks_retention = !kept.recorded && !is_configured;

	if (code != RELMQ_OK || s->broker == RELMQ__BROKER_NONE)
		return code;

	code = relmq__db_number(db, 0, &is_shared, err,
	    "SELECT home = '" RELMQ__HOME_SHARED "' FROM relmq_layout WHERE queue = %s:bytes", to->queue);
	if (is_shared != 0)
		to->watermark = (relmq__watermark){ .begins_anew = true, .obstacle = RELMQ__OBSTACLE_SHARED };
	return code == RELMQ_EDB && err->native == ER_BAD_FIELD_ERROR ? RELMQ_OK : code; /* before addition 18 */
}
