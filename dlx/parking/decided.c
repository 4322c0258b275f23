/* dlx/parking/decided.c - a sorted array of hashes of the messages' contents. */
#include "dlx/parking/decided.h"

#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/hash.h"
#include "mq/fields.h"

typedef struct relmq__decided_entry {
	uint64_t name, tag;
	bool in_doubt, passed;
} entry;

bool relmq__decided_init(relmq__decided *k)
{
	*k = (relmq__decided){ 0 };
	return relmq__idset_init(&k->leaving, 0);
}

void relmq__decided_free(relmq__decided *k)
{
	relmq__idset_free(&k->leaving);
	free(k->all);
}

static uint64_t hash_pair(uint64_t first, uint64_t second)
{
	return relmq__hash((const uint64_t[]){ first, second }, 2 * sizeof(uint64_t));
}

static uint64_t hash_value(const amqp_field_value_t *v);

static uint64_t hash_entry(const amqp_table_entry_t *e)
{
	return hash_pair(relmq__hash(e->key.bytes, e->key.len), hash_value(&e->value));
}

static uint64_t hash_value(const amqp_field_value_t *v)
{
	uint64_t hash = 0;

	switch (v->kind) {
	case AMQP_FIELD_KIND_UTF8:
	case AMQP_FIELD_KIND_BYTES:
		return relmq__hash(v->value.bytes.bytes, v->value.bytes.len);
	case AMQP_FIELD_KIND_TABLE:
		for (int i = 0; i < v->value.table.num_entries; i++)
			hash += hash_entry(&v->value.table.entries[i]);
		return hash;
	case AMQP_FIELD_KIND_ARRAY:
		for (int i = 0; i < v->value.array.num_entries; i++)
			hash = hash_pair(hash, hash_value(&v->value.array.entries[i]));
		return hash;
	case AMQP_FIELD_KIND_DECIMAL:
		return hash_pair(v->value.decimal.decimals, v->value.decimal.value);
	case AMQP_FIELD_KIND_BOOLEAN:
		return v->value.boolean != 0;
	case AMQP_FIELD_KIND_I8:
	case AMQP_FIELD_KIND_U8:
		return v->value.u8;
	case AMQP_FIELD_KIND_I16:
	case AMQP_FIELD_KIND_U16:
		return v->value.u16;
	case AMQP_FIELD_KIND_I32:
	case AMQP_FIELD_KIND_U32:
	case AMQP_FIELD_KIND_F32:
		return v->value.u32;
	case AMQP_FIELD_KIND_I64:
	case AMQP_FIELD_KIND_U64:
	case AMQP_FIELD_KIND_F64:
	case AMQP_FIELD_KIND_TIMESTAMP:
		return v->value.u64;
	default:
		return 0;
	}
}

/* Is this a header that a delivery changes, or the publish with which limit.c parks a message again? */
static bool is_rewritten(amqp_bytes_t name)
{
	static const char *const prefixes[] = { "x-relmq-", "x-first-death-", "x-last-death-" };
	static const char *const names[] = { "x-death", "x-delivery-count", "x-acquired-count", "CC", "BCC",
		"timestamp_in_ms", "x-routed-by" };

	for (size_t i = 0; i < sizeof(prefixes) / sizeof(prefixes[0]); i++)
		if (name.len >= strlen(prefixes[i]) && memcmp(name.bytes, prefixes[i], strlen(prefixes[i])) == 0)
			return true;
	for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++)
		if (relmq__bytes_are(name, names[i]))
			return true;
	return false;
}

/* A sum, because the broker sorts the headers at the second delivery. */
static uint64_t hash_headers(const amqp_table_t *headers)
{
	uint64_t sum = 0;
	for (int i = 0; i < headers->num_entries; i++)
		if (!is_rewritten(headers->entries[i].key))
			sum += hash_entry(&headers->entries[i]);
	return sum;
}

/* Leaves out expiration, user_id and delivery_mode, which parking a message again changes. */
static uint64_t hash_properties(const amqp_basic_properties_t *p)
{
	const struct {
		amqp_flags_t flag;
		const amqp_bytes_t *text;
	} texts[] = { { AMQP_BASIC_CORRELATION_ID_FLAG, &p->correlation_id },
		{ AMQP_BASIC_REPLY_TO_FLAG, &p->reply_to }, { AMQP_BASIC_APP_ID_FLAG, &p->app_id },
		{ AMQP_BASIC_CONTENT_TYPE_FLAG, &p->content_type },
		{ AMQP_BASIC_CONTENT_ENCODING_FLAG, &p->content_encoding } };

	uint64_t hash = hash_pair((p->_flags & AMQP_BASIC_TIMESTAMP_FLAG) != 0 ? p->timestamp : 0,
	    (p->_flags & AMQP_BASIC_PRIORITY_FLAG) != 0 ? p->priority : 0);
	for (size_t i = 0; i < sizeof(texts) / sizeof(texts[0]); i++) {
		const amqp_bytes_t text = (p->_flags & texts[i].flag) != 0 ? *texts[i].text : amqp_empty_bytes;
		hash = hash_pair(hash, relmq__hash(text.bytes, text.len));
	}
	return hash;
}

uint64_t relmq__decided_hash(const relmq__msg *msg, const relmq__parked *what)
{
	const uint64_t parts[] = { relmq__hash(msg->props.message_id.bytes, msg->props.message_id.len),
		relmq__hash(what->key, strlen(what->key)), relmq__hash(what->type, strlen(what->type)),
		relmq__hash(what->reason, strlen(what->reason)), relmq__hash(msg->body.bytes, msg->body.len),
		hash_properties(&msg->props), hash_headers(&msg->props.headers) };
	return relmq__hash(parts, sizeof(parts));
}

/* The first entry of an earlier session that has this hash and is not yet `passed`, or NULL. Among equal hashes, the
 * passed entries come first. */
static entry *next_of(const relmq__decided *k, uint64_t name)
{
	size_t low = 0, high = k->earlier;
	while (low < high) {
		size_t middle = low + (high - low) / 2;
		const entry *e = &k->all[middle];
		if (e->name < name || (e->name == name && e->passed))
			low = middle + 1;
		else
			high = middle;
	}
	return low < k->earlier && k->all[low].name == name ? &k->all[low] : NULL;
}

bool relmq__decided_pass(relmq__decided *k, const relmq__msg *msg, const relmq__parked *what, uint64_t tag)
{
	uint64_t name = relmq__decided_hash(msg, what);
	entry *e = next_of(k, name);
	if (e == NULL) {
		if (relmq__array_make_room(&k->all, k->count, &k->room, sizeof(*k->all)))
			k->all[k->count++] = (entry){ .name = name, .tag = tag };
		return false;
	}

	e->passed = true;
	k->doubts += e->in_doubt;
	return true;
}

void relmq__decided_leaves(relmq__decided *k, uint64_t tag)
{
	(void) relmq__idset_add(&k->leaving, tag); /* if this fails, a later equal message is skipped as not seen */
}

static int by_name(const void *a, const void *b)
{
	const entry *x = a, *y = b;
	return x->name != y->name ? (x->name > y->name) - (x->name < y->name) : x->in_doubt - y->in_doubt;
}

void relmq__decided_end(relmq__decided *k, bool acks_arrived)
{
	size_t kept = 0;
	for (size_t i = 0; i < k->count; i++) {
		bool acked = i >= k->earlier && relmq__idset_has(&k->leaving, k->all[i].tag);
		if (!acked || !acks_arrived)
			k->all[kept++] = (entry){ .name = k->all[i].name, .in_doubt = k->all[i].in_doubt || acked };
	}

	k->earlier = k->count = kept;
	k->doubts = 0;
	relmq__idset_clear(&k->leaving);

	if (kept > 0)
		qsort(k->all, kept, sizeof(*k->all), by_name);
}

void relmq__decided_end_doubts(relmq__decided *k)
{
	size_t kept = 0;
	for (size_t i = 0; i < k->count; i++)
		if (!k->all[i].in_doubt)
			k->all[kept++] = k->all[i];
	k->earlier = k->count = kept;
}
