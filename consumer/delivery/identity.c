/* consumer/delivery/identity.c - fills in a missing id, type or key, from its source or from a CloudEvent. */
#include "consumer/delivery/identity.h"

#include <string.h>

#include "base/error.h"
#include "consumer/delivery/cloudevent.h"
#include "mq/fields.h"

relmq_code relmq__identity_parse(relmq__source *id, const char *from, relmq__error *err)
{
	if (relmq__source_parse(id, from))
		return RELMQ_OK;

	if (strcmp(from, "correlation_id") == 0)
		id->source = RELMQ__SOURCE_CORRELATION_ID;
	else if (strcmp(from, "random") == 0)
		id->source = RELMQ__SOURCE_RANDOM;
	else if (strcmp(from, "cloudevent") == 0)
		id->source = RELMQ__SOURCE_CLOUDEVENT;
	else
		return relmq__fail(err, RELMQ_ECONFIG, RELMQ_F_FATAL,
		    "id_from must be header.NAME, payload.path.to[0].field, correlation_id, cloudevent or random, is "
		    "\"%s\"",
		    from);
	return RELMQ_OK;
}

relmq_code relmq__identity_parse_type(relmq__source *type, const char *from, relmq__error *err)
{
	if (relmq__source_parse(type, from))
		return RELMQ_OK;
	return relmq__fail(err, RELMQ_ECONFIG, RELMQ_F_FATAL,
	    "type_from must be header.NAME or payload.path.to[0].field, is \"%s\"", from);
}

typedef struct property {
	const char *name;
	amqp_bytes_t *value;
	amqp_flags_t flag;
} property;

static property id_of(const relmq_delivery *d)
{
	return (property){ "message_id", &d->msg->props.message_id, AMQP_BASIC_MESSAGE_ID_FLAG };
}

static property type_of(const relmq_delivery *d)
{
	return (property){ "type", &d->msg->props.type, AMQP_BASIC_TYPE_FLAG };
}

static bool set_property(relmq_delivery *d, property p, const relmq__buf *found)
{
	amqp_bytes_t copy = relmq__msg_bytes(d->msg, found->data, found->len);
	if (copy.bytes == NULL)
		return false;
	*p.value = copy;
	d->msg->props._flags |= p.flag;
	return true;
}

static bool give(const relmq__source *id, relmq_delivery *d, property p)
{
	char why[RELMQ__SOURCE_WHY_SIZE];
	amqp_bytes_t value = relmq__source_read(id, d->msg, why);
	if (value.len == 0) {
		relmq_delivery_reason(d, "the message has no %s, and %s %s", p.name, id->from, why);
		return false;
	}

	*p.value = value;
	d->msg->props._flags |= p.flag;
	return true;
}

/* A message that relmq has sent keeps its id: a repair or a saga's command repeats a CloudEvent, but is a new
 * message. */
static bool is_from_relmq(const relmq_delivery *d)
{
	for (size_t i = 0; relmq_delivery_header_name(d, i) != NULL; i++)
		if (strncmp(relmq_delivery_header_name(d, i), "x-relmq-", 8) == 0)
			return true;
	return false;
}

/* Gives the delivery the CloudEvent's type, and its id unless `keeps_id`. Returns NULL, or what is wrong. */
static const char *take_event(relmq_delivery *d, const relmq__cloudevent *e, bool keeps_id)
{
	relmq__buf id = { 0 };
	if (e->id.len == 0 || e->source.len == 0 || e->type.len == 0)
		return "is a CloudEvent that lacks id, source or type as text";

	relmq__cloudevent_identity(e, &id);
	bool is_read = !e->id.failed && !e->source.failed && !e->type.failed;
	bool ok = is_read && !id.failed;

	bool takes_type = relmq__delivery_type_bytes(d).len == 0 && e->type.len <= RELMQ__SOURCE_MAX;
	if (ok && takes_type)
		ok = set_property(d, type_of(d), &e->type);
	if (ok && !keeps_id)
		ok = set_property(d, id_of(d), &id);
	relmq__buf_free(&id);
	return ok ? NULL : "does not fit into memory";
}

void relmq__identity_give(const relmq__source *id, relmq_delivery *d)
{
	relmq__cloudevent e = { 0 };
	bool has_id = relmq__delivery_id_bytes(d).len > 0, asked = id->source == RELMQ__SOURCE_CLOUDEVENT;
	if (has_id && !asked)
		return;

	if (id->source != RELMQ__SOURCE_NONE && !asked) {
		(void) give(id, d, id_of(d));
		return;
	}

	const char *wrong = asked ? "is no CloudEvent" : "its queue no id_from";
	if (relmq__cloudevent_read(&e, d->msg))
		wrong = take_event(d, &e, has_id && is_from_relmq(d));
	if (wrong != NULL && !has_id)
		relmq_delivery_reason(d, "the message has no message_id, and %s", wrong);
	relmq__cloudevent_free(&e);
}

bool relmq__identity_give_type(const relmq__source *type, relmq_delivery *d)
{
	return type->source == RELMQ__SOURCE_NONE || relmq__delivery_type_bytes(d).len > 0 || give(type, d, type_of(d));
}

/* A row's order is that of the list which it is in, even if key_from has changed since the row was written. */
void relmq__identity_give_key(const relmq__source *key, relmq_delivery *d)
{
	char why[RELMQ__SOURCE_WHY_SIZE] = "does not fit into memory";
	relmq__key_batch *batch = d->row.key_batch;

	d->key.whole_queue = batch != NULL
	    ? relmq__bytes_are((amqp_bytes_t){ batch->list_len, batch->list }, RELMQ__WHOLE_QUEUE)
	    : key->source == RELMQ__SOURCE_QUEUE;
	d->key.unordered = relmq__delivery_order_key(d).len == 0;

	/* A relay promises an order only within a business key, so key_from may come too late for its messages. */
	bool is_relayed = batch == NULL && relmq__msg_header(d->msg, "x-relmq-created-us") != NULL;
	if (key->source == RELMQ__SOURCE_QUEUE && d->attempt == 1)
		d->key.unordered = !d->key.whole_queue || (is_relayed && relmq__delivery_key_bytes(d).len == 0);

	if (key->source == RELMQ__SOURCE_NONE || key->source == RELMQ__SOURCE_QUEUE)
		return;
	bool is_rejected = relmq__delivery_id_bytes(d).len == 0 || d->state != RELMQ__DELIVERY_QUEUED;
	if (relmq__delivery_key_bytes(d).len > 0 || is_rejected)
		return;

	amqp_bytes_t value = relmq__source_read(key, d->msg, why);
	if (value.len > 0 && relmq__source_set_key(d->msg, value)) {
		d->key.unordered = d->key.unordered && (batch != NULL || is_relayed);
		return;
	}

	relmq_delivery_reason(d, "the message has no key, and key_from %s %s", key->from, why);
	relmq__delivery_move(d, RELMQ__DELIVERY_REJECT);
}
