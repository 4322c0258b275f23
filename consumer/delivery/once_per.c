/* consumer/delivery/once_per.c - joins the parts of an entity, finds the step, and hashes the compared values. */
#include "consumer/delivery/once_per.h"

#include <stdio.h>
#include <string.h>
#include <zlib.h>

#include "base/hash.h"
#include "consumer/delivery/cloudevent.h"
#include "mq/encoding.h"
#include "mq/fields.h"
#include "records/message/step_row.h"
#include "json/text.h"

/* --- parsing ---------------------------------------------------------------------------------- */

static bool parse_part(relmq__source *part, const char *from)
{
	relmq__error ignored;
	if (strcmp(from, "business_key") == 0) {
		*part = (relmq__source){ .from = from, .source = RELMQ__SOURCE_BUSINESS_KEY };
		return true;
	}

	if (relmq__source_parse_key(part, from, &ignored) != RELMQ_OK)
		return false;
	part->must_agree = true;
	return part->source != RELMQ__SOURCE_NONE && part->source != RELMQ__SOURCE_QUEUE;
}

relmq_code relmq__once_per_parse(relmq__once_per *o, const relmq__consumer_queue *entry, relmq__error *err)
{
	o->part_count = 0;
	if (entry->once_per == NULL || entry->once_per[0] == '\0')
		return RELMQ_OK;

	(void) snprintf(o->text, sizeof(o->text), "%s", entry->once_per);
	o->hash = (uint32_t) crc32_z(0, (const Bytef *) o->text, strlen(o->text));

	for (char *rest = o->text; rest != NULL;) {
		const char *from = strsep(&rest, "\n");
		if (o->part_count == RELMQ__ONCE_PER_PARTS_MAX)
			return relmq__fail(err, RELMQ_ECONFIG, RELMQ_F_FATAL, "once_per has more than %d parts",
			    RELMQ__ONCE_PER_PARTS_MAX);
		if (!parse_part(&o->parts[o->part_count++], from))
			return relmq__fail(err, RELMQ_ECONFIG, RELMQ_F_FATAL,
			    "once_per must be business_key, header.NAME, payload.path.to[0].field, correlation_id or"
			    " routing_key, is \"%s\"",
			    from);
	}
	return RELMQ_OK;
}

relmq_code relmq__once_per_parse_compare(relmq__once_per *o, const relmq__consumer_queue *entry, relmq__error *err)
{
	o->compares_payload = false;
	o->compared_count = 0;

	for (size_t i = 0; i < entry->compare_count; i++) {
		relmq__source *path = &o->compared[o->compared_count];
		if (strcmp(entry->compare[i], "payload") == 0)
			o->compares_payload = true;
		else if (relmq__source_parse(path, entry->compare[i]) && path->source == RELMQ__SOURCE_PAYLOAD)
			o->compared_count++;
		else
			return relmq__fail(err, RELMQ_ECONFIG, RELMQ_F_FATAL,
			    "each item of compare must be payload or one payload.path.to[0].field, is \"%s\"",
			    entry->compare[i]);
	}

	if (o->part_count == 0 && o->compared_count > 0)
		return relmq__fail(err, RELMQ_ECONFIG, RELMQ_F_FATAL,
		    "compare applies only to the repeats of once_per: set once_per, or remove compare");
	return RELMQ_OK;
}

/* --- the entity ------------------------------------------------------------------------------- */

/* Empty: the message has no entity, and d->reason says why. */
static amqp_bytes_t read_entity(const relmq__once_per *o, relmq_delivery *d, relmq__source_body *body)
{
	char why[RELMQ__SOURCE_WHY_SIZE];
	[[gnu::cleanup(relmq__buf_free)]] relmq__buf joined = { 0 };

	for (const relmq__source *part = o->parts; part < o->parts + o->part_count; part++) {
		amqp_bytes_t value = relmq__source_read_with(part, d->msg, body, why);
		if (value.len == 0)
			relmq_delivery_reason(d, "the message has no value for once_per: %s %s", part->from, why);
		if (value.len == 0 || o->part_count == 1)
			return value;
		relmq__entity_add_part(&joined, value.bytes, value.len);
	}

	amqp_bytes_t entity = amqp_empty_bytes;
	if (!joined.failed && joined.len <= RELMQ__SOURCE_MAX)
		entity = relmq__msg_bytes(d->msg, joined.data, joined.len);
	if (entity.bytes != NULL)
		return entity;

	relmq_delivery_reason(d, "the message has no value for once_per: its parts have more than 255 bytes together");
	return amqp_empty_bytes;
}

/* --- the step --------------------------------------------------------------------------------- */

/* A CloudEvent that has a message_id has not got its type yet. Most bodies are none, and need not be parsed. */
static amqp_bytes_t type_of_event(relmq_delivery *d)
{
	static const char member[] = "specversion";
	const relmq__msg *m = d->msg;
	relmq__cloudevent e = { 0 };
	amqp_bytes_t type = amqp_empty_bytes;

	bool may_be_in_body = relmq__encoding_of(m).len > 0 ||
	    (m->body.len > 0 && memmem(m->body.bytes, m->body.len, member, strlen(member)) != NULL);
	if (relmq__cloudevent_prefix(m) == NULL && !may_be_in_body)
		return type;

	bool is_event = relmq__cloudevent_read(&e, m);
	if (is_event && e.type.len > 0)
		type = relmq__msg_bytes(d->msg, e.type.data, e.type.len);

	relmq__cloudevent_free(&e);
	return type;
}

static amqp_bytes_t step_of(relmq_delivery *d)
{
	amqp_bytes_t type = relmq__delivery_type_bytes(d), routing_key = relmq__delivery_routing_key_bytes(d);
	if (type.len == 0)
		type = type_of_event(d);
	if (type.len > 0)
		return type;

	bool is_event = relmq_delivery_exchange(d)[0] != '\0' && routing_key.len > 0;
	return is_event ? routing_key : amqp_cstring_bytes(RELMQ__STEP_WITHOUT_TYPE);
}

void relmq__once_per_set_step(relmq_delivery *d, amqp_bytes_t step)
{
	d->once.step = step;
	d->once.hash = relmq__hash(d->once.entity.bytes, d->once.entity.len) ^ relmq__hash(step.bytes, step.len) >> 1;
}

/* --- the compared values ---------------------------------------------------------------------- */

/* The hash covers the paths too, so hashes of two different `compare` are never equal. A message that lacks a value
 * gets no hash: a misspelt path would otherwise make all messages equal. */
static void hash_compared(const relmq__once_per *o, relmq_delivery *d, relmq__source_body *body)
{
	[[gnu::cleanup(relmq__buf_free)]] relmq__buf all = { 0 }, text = { 0 };
	bool is_json = relmq__source_open_body(body, d->msg);

	for (const relmq__source *path = o->compared; path < o->compared + o->compared_count; path++) {
		relmq__json_value v = { RELMQ__JSON_MISSING };
		if (is_json)
			v = relmq__json_find(body->json.bytes, body->json.len, path->steps, path->count);
		if (v.kind == RELMQ__JSON_MISSING || v.kind == RELMQ__JSON_TWICE) {
			d->once.uncompared = path->from;
			return;
		}

		relmq__buf_reset(&text);
		if (v.kind == RELMQ__JSON_STRING)
			relmq__json_unescape(&text, v.text, v.len);
		else
			relmq__buf_add(&text, v.text, v.len);

		uint64_t hash = text.failed ? 0 : relmq__payload_hash(relmq__buf_text(&text), text.len);
		if (hash == 0)
			return;
		relmq__buf_addf(&all, "%s %c %016llx\n", path->from, v.kind == RELMQ__JSON_STRING ? 's' : 'j',
		    (unsigned long long) hash);
	}

	if (!all.failed)
		d->once.compare_hash = relmq__payload_hash(all.data, all.len);
}

void relmq__once_per_read(const relmq__once_per *o, relmq_delivery *d)
{
	[[gnu::cleanup(relmq__source_close_body)]] relmq__source_body body = { 0 };
	amqp_bytes_t entity = read_entity(o, d, &body);
	if (entity.len == 0) {
		relmq__delivery_move(d, RELMQ__DELIVERY_REJECT);
		return;
	}

	amqp_bytes_t step = step_of(d);
	if (step.len > RELMQ__SOURCE_MAX) {
		relmq_delivery_reason(d, "the message has no step for once_per: its type or routing key is too long");
		relmq__delivery_move(d, RELMQ__DELIVERY_REJECT);
		return;
	}

	d->once.entity = entity;
	d->once.once_per_hash = o->hash;
	relmq__once_per_set_step(d, step);

	d->once.compares_nothing = !o->compares_payload && o->compared_count == 0;
	if (!o->compares_payload && o->compared_count > 0)
		hash_compared(o, d, &body);
}
