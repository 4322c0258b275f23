/* mq/fields.h - compares AMQP bytes, and makes and finds the entries of AMQP tables. Copies nothing. */
#ifndef RELMQ_MQ_FIELDS_H
#define RELMQ_MQ_FIELDS_H

#include <string.h>

#include "base/minmax.h"
#include "mq/amqp.h"

static inline bool relmq__bytes_equal(amqp_bytes_t a, amqp_bytes_t b)
{
	return a.len == b.len && (a.len == 0 || memcmp(a.bytes, b.bytes, a.len) == 0);
}

static inline bool relmq__bytes_are(amqp_bytes_t bytes, const char *text)
{
	return relmq__bytes_equal(bytes, (amqp_bytes_t){ strlen(text), (char *) text });
}

/** Compares as strcmp() does. */
static inline int relmq__bytes_compare(amqp_bytes_t a, amqp_bytes_t b)
{
	size_t common = relmq__min(a.len, b.len);
	int order = common > 0 ? memcmp(a.bytes, b.bytes, common) : 0;
	return order != 0 ? order : (a.len > b.len) - (a.len < b.len);
}

static inline amqp_table_entry_t relmq__entry_text(const char *name, amqp_bytes_t text)
{
	return (amqp_table_entry_t){ amqp_cstring_bytes(name), { AMQP_FIELD_KIND_UTF8, { .bytes = text } } };
}

static inline amqp_table_entry_t relmq__entry_int(const char *name, int64_t value)
{
	return (amqp_table_entry_t){ amqp_cstring_bytes(name), { AMQP_FIELD_KIND_I64, { .i64 = value } } };
}

static inline amqp_table_entry_t relmq__entry_true(const char *name)
{
	return (amqp_table_entry_t){ amqp_cstring_bytes(name), { AMQP_FIELD_KIND_BOOLEAN, { .boolean = 1 } } };
}

/** The value of the first entry with exactly this name, or NULL. */
static inline const amqp_field_value_t *relmq__entry_find(const amqp_table_t *table, const char *name)
{
	const amqp_bytes_t wanted = { strlen(name), (char *) name };
	for (int i = 0; i < table->num_entries; i++)
		if (relmq__bytes_equal(table->entries[i].key, wanted))
			return &table->entries[i].value;
	return NULL;
}

#endif
