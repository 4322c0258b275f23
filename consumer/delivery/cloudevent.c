/* consumer/delivery/cloudevent.c - tries each prefix that producers use, and then the body. */
#include "consumer/delivery/cloudevent.h"

#include <string.h>
#include <strings.h>

#include "base/hash.h"
#include "mq/encoding.h"
#include "json/path.h"
#include "json/text.h"

const char *relmq__cloudevent_name(const amqp_table_entry_t *header, const char *prefix)
{
	size_t len = strlen(prefix);
	const char *name = header->key.bytes;
	return header->key.len > len && strncasecmp(name, prefix, len) == 0 ? name + len : NULL;
}

static const amqp_table_entry_t *find_header(const relmq__msg *m, const char *prefix, const char *attribute)
{
	for (int i = 0; i < m->props.headers.num_entries; i++) {
		const char *name = relmq__cloudevent_name(&m->props.headers.entries[i], prefix);
		if (name != NULL && strcasecmp(name, attribute) == 0)
			return &m->props.headers.entries[i];
	}
	return NULL;
}

/* Tries the prefixes of the CloudEvents bindings for AMQP (two), HTTP and Kafka. Knative's broker writes no prefix. */
const char *relmq__cloudevent_prefix(const relmq__msg *m)
{
	static const char *const prefixes[] = { "cloudEvents_", "cloudEvents:", "ce-", "ce_", "" };
	for (size_t i = 0; i < sizeof(prefixes) / sizeof(prefixes[0]); i++)
		if (find_header(m, prefixes[i], "specversion") != NULL)
			return prefixes[i];
	return NULL;
}

static void read_header(relmq__buf *out, const relmq__msg *m, const char *prefix, const char *attribute)
{
	const amqp_table_entry_t *h = find_header(m, prefix, attribute);
	amqp_bytes_t value = h != NULL ? relmq__msg_header_bytes(m, h->key.bytes) : amqp_empty_bytes;
	relmq__buf_add(out, value.bytes, value.len);
}

/* Appends a member of the JSON body to `out`, which may be NULL. False: the member is no text. */
static bool read_member(relmq__buf *out, amqp_bytes_t body, const char *attribute)
{
	relmq__json_step step = { .name = attribute, .len = strlen(attribute) };
	relmq__json_value v = relmq__json_find(body.bytes, body.len, &step, 1);
	if (v.kind == RELMQ__JSON_STRING && out != NULL)
		relmq__json_unescape(out, v.text, v.len);
	return v.kind == RELMQ__JSON_STRING;
}

/* Reads a CloudEvent from the body, whatever the content type: some producers call every body text/plain. */
static bool read_body(relmq__cloudevent *e, const relmq__msg *m)
{
	char why[96];
	amqp_bytes_t body;
	relmq__buf decompressed = { 0 };

	bool is_event = relmq__encoding_json(m, &decompressed, &body) == NULL &&
	    relmq__json_check(body.bytes, body.len, why, sizeof(why)) && read_member(NULL, body, "specversion");
	if (is_event)
		(void) (read_member(&e->id, body, "id") && read_member(&e->source, body, "source") &&
		    read_member(&e->type, body, "type"));

	relmq__buf_free(&decompressed);
	return is_event;
}

bool relmq__cloudevent_read(relmq__cloudevent *e, const relmq__msg *m)
{
	const char *prefix = relmq__cloudevent_prefix(m);
	if (prefix == NULL)
		return read_body(e, m);
	read_header(&e->id, m, prefix, "id");
	read_header(&e->source, m, prefix, "source");
	read_header(&e->type, m, prefix, "type");
	return true;
}

/* A hash contains no '#', so it cannot equal an id of the form SOURCE#ID. */
void relmq__cloudevent_identity(const relmq__cloudevent *e, relmq__buf *out)
{
	unsigned char digest[RELMQ__DIGEST_SIZE];
	const relmq__part parts[] = { { e->source.data, e->source.len }, { e->id.data, e->id.len } };

	if (e->source.len + 1 + e->id.len <= UINT8_MAX && memchr(e->source.data, '#', e->source.len) == NULL) {
		relmq__buf_add(out, e->source.data, e->source.len);
		relmq__buf_adds(out, "#");
		relmq__buf_add(out, e->id.data, e->id.len);
	} else if (relmq__digest(digest, parts, 2)) {
		relmq__buf_add_hex(out, digest, sizeof(digest));
	} else {
		out->failed = true;
	}
}

void relmq__cloudevent_free(relmq__cloudevent *e)
{
	relmq__buf_free(&e->id);
	relmq__buf_free(&e->source);
	relmq__buf_free(&e->type);
}
