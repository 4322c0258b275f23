/* dlx/ladder/parked.c - reads the x-relmq headers and the broker's x-death. */
#include "dlx/ladder/parked.h"

#include <string.h>
#include <time.h>

#include "mq/fields.h"
#include "records/message/conflict.h"
#include "records/message/replay.h"
#include "records/queues/ladder_names.h"
#include "json/write.h"

static const char *text(amqp_bytes_t bytes)
{
	return bytes.bytes != NULL ? bytes.bytes : "";
}

/* --- x-death: why the broker moved a message, latest first ------------------------------------- */

static const amqp_field_value_t *death_field(const amqp_field_value_t *death, const char *name)
{
	return death->kind == AMQP_FIELD_KIND_TABLE ? relmq__entry_find(&death->value.table, name) : NULL;
}

/* The field's text, or the first text of an array. NULL: the entry has no such text. */
static const char *death_text(const amqp_field_value_t *death, const char *name)
{
	const amqp_field_value_t *v = death_field(death, name);
	if (v != NULL && v->kind == AMQP_FIELD_KIND_ARRAY && v->value.array.num_entries > 0)
		v = &v->value.array.entries[0];
	return v != NULL && v->kind == AMQP_FIELD_KIND_UTF8 ? text(v->value.bytes) : NULL;
}

static const amqp_array_t *deaths_of(const relmq__msg *msg)
{
	const amqp_field_value_t *v = relmq__msg_header(msg, "x-death");
	bool some = v != NULL && v->kind == AMQP_FIELD_KIND_ARRAY && v->value.array.num_entries > 0;
	return some ? &v->value.array : NULL;
}

static const char *explain(const char *broker_reason)
{
	static const struct {
		const char *name, *meaning;
	} reasons[] = {
		{ "delivery_limit", "delivery_limit: its consumers died of it, or gave it back, too often" },
		{ "expired", "expired: it was not consumed within the time that it had" },
		{ "maxlen", "maxlen: its queue was full" },
		{ "rejected", "rejected: a consumer refused it and left no reason" },
	};

	for (size_t i = 0; i < sizeof(reasons) / sizeof(reasons[0]); i++)
		if (strcmp(broker_reason, reasons[i].name) == 0)
			return reasons[i].meaning;
	return broker_reason;
}

/* --- all facts of a message ---------------------------------------------------------------------- */

/* relmq removes x-death when it parks a message. So the broker parked a message that has x-death, and its
 * x-relmq-reason belongs to an earlier attempt. */
static const char *reason_of(const relmq__msg *msg, const amqp_array_t *deaths)
{
	const char *why = deaths != NULL ? death_text(&deaths->entries[0], "reason") : NULL;
	return why != NULL ? explain(why) : text(relmq__msg_header_bytes(msg, "x-relmq-reason"));
}

static void read_origin(const relmq__msg *msg, const amqp_array_t *deaths, relmq__parked *out)
{
	out->exchange = out->routing_key = NULL;
	if (relmq__msg_header(msg, "x-relmq-exchange") != NULL) {
		out->exchange = text(relmq__msg_header_bytes(msg, "x-relmq-exchange"));
		out->routing_key = text(relmq__msg_header_bytes(msg, "x-relmq-routing-key"));
	} else if (deaths != NULL) {
		const amqp_field_value_t *first = &deaths->entries[deaths->num_entries - 1];
		out->exchange = death_text(first, "exchange");
		out->routing_key = death_text(first, "routing-keys");
	}
}

/* A time slightly ahead comes from a clock that differs, and gives 0. One far ahead, such as a timestamp in
 * milliseconds, tells nothing. */
static int64_t age_of(const relmq__msg *msg)
{
	enum { AHEAD_MAX_S = 3600 };
	int64_t now_s = (int64_t) time(NULL);
	int64_t created_s = relmq__msg_header_int(msg, "x-relmq-created-us", -1'000'000) / 1'000'000;
	if (created_s < 0 && (msg->props._flags & AMQP_BASIC_TIMESTAMP_FLAG) != 0)
		created_s = (int64_t) msg->props.timestamp;
	if (created_s < 0 || created_s > now_s + AHEAD_MAX_S)
		return -1;
	return now_s > created_s ? now_s - created_s : 0;
}

/* A message that has left the parking queue by a time-to-live was parked before that. */
static int64_t dead_lettered_at(const relmq__msg *msg, const amqp_array_t *deaths)
{
	enum { LAST_TIMESTAMP = INT32_MAX };
	int64_t at_s = relmq__msg_header_int(msg, RELMQ__REPLAY_H_DEAD_LETTERED, -1);

	for (int i = 0; at_s < 0 && deaths != NULL && i < deaths->num_entries; i++) {
		const char *queue = death_text(&deaths->entries[i], "queue");
		const amqp_field_value_t *time = death_field(&deaths->entries[i], "time");
		if (queue != NULL && time != NULL && time->kind == AMQP_FIELD_KIND_TIMESTAMP &&
		    !relmq__ladder_is_parked_name(queue))
			at_s = (int64_t) time->value.u64;
	}
	return at_s >= 0 && at_s < LAST_TIMESTAMP ? at_s : -1;
}

/* Any other queue in x-death is a retry tier of 0.7.0, or one whose dead letters are this queue's ordinary input. */
bool relmq__parked_comes_back(const relmq__msg *msg, const char *queue)
{
	const amqp_array_t *deaths = deaths_of(msg);
	if (deaths == NULL)
		return relmq__msg_header(msg, "x-relmq-reason") != NULL;

	const char *left = death_text(&deaths->entries[0], "queue");
	if (left == NULL || strncmp(left, queue, strlen(queue)) != 0)
		return false;

	const char *suffix = left + strlen(queue);
	bool is_partition = strncmp(suffix, ".p", 2) == 0 && suffix[2] >= '0' && suffix[2] <= '9';
	return suffix[0] == '\0' || is_partition || relmq__ladder_is_parked_name(suffix);
}

void relmq__parked_read(const relmq__msg *msg, const char *work_queue, relmq__parked *out)
{
	const amqp_basic_properties_t *p = &msg->props;
	const amqp_array_t *deaths = deaths_of(msg);
	amqp_bytes_t key = relmq__msg_header_bytes(msg, "x-relmq-key");
	amqp_bytes_t failed_in = relmq__msg_header_bytes(msg, "x-relmq-queue");

	out->id = (p->_flags & AMQP_BASIC_MESSAGE_ID_FLAG) != 0 ? text(p->message_id) : "";
	out->type = (p->_flags & AMQP_BASIC_TYPE_FLAG) != 0 ? text(p->type) : "";
	out->type_len = (p->_flags & AMQP_BASIC_TYPE_FLAG) != 0 ? p->type.len : 0;
	out->key = text(key);
	out->key_len = key.len;
	out->queue = failed_in.len > 0 ? text(failed_in) : work_queue;
	out->reason = reason_of(msg, deaths);
	out->is_conflict = relmq__conflict_stays_parked(msg);
	out->attempts = relmq__msg_header_int(msg, "x-relmq-attempt", 1);
	out->age_s = age_of(msg);
	out->dead_lettered_s = dead_lettered_at(msg, deaths);
	read_origin(msg, deaths, out);
}

void relmq__parked_members(relmq__buf *out, const relmq__parked *m)
{
	relmq__json_id(out, "id", m->id);
	relmq__json_idn(out, "key", m->key, m->key_len);
	relmq__json_idn(out, "type", m->type, m->type_len);
	relmq__json_id(out, "queue", m->queue);
	relmq__json_id(out, "exchange", m->exchange);
	relmq__json_id(out, "routing_key", m->routing_key);
	relmq__json_int(out, "attempts", m->attempts);
	relmq__json_count(out, "age_s", m->age_s);
	relmq__json_id(out, "reason", m->reason);
}
