/* consumer/handlers/exec/delivery_json.c - writes the members of a message, and matches an answer's id to it. */
#include <string.h>

#include "base/base64.h"
#include "base/utf8.h"
#include "consumer/handlers/exec/protocol.h"
#include "mq/encoding.h"
#include "mq/fields.h"
#include "mq/table.h"
#include "mq/typed_json.h"
#include "records/message/inbox.h"
#include "json/write.h"

static void add_text(relmq__buf *out, const char *name, amqp_bytes_t value)
{
	relmq__bytes_to_json(relmq__json_name(out, name), value);
}

static void add_body(relmq__buf *out, amqp_bytes_t body)
{
	if (body.len == 0)
		relmq__json_string(out, "body", "");
	else if (relmq__is_json_text(body))
		relmq__json_stringn(out, "body", body.bytes, body.len);
	else
		relmq__json_base64(out, "body_base64", body.bytes, body.len);
}

static void add_inbox(relmq__buf *out, const relmq_delivery *d)
{
	char name[RELMQ__INBOX_TEXT_SIZE], id[RELMQ__INBOX_TEXT_SIZE];
	amqp_bytes_t raw = relmq__delivery_idempotency_key(d);
	if (!relmq__inbox_handler_name(name, d->consumer) || !relmq__inbox_handler_id(id, raw.bytes, raw.len)) {
		out->failed = true;
		return;
	}

	relmq__json_string(out, "inbox", name);
	relmq__json_string(out, "inbox_id", id);
}

void relmq__delivery_json(relmq__buf *out, const relmq_delivery *d)
{
	const amqp_basic_properties_t *p = &d->msg->props;
	int64_t created_us = relmq__msg_header_int(d->msg, "x-relmq-created-us", 0);

	relmq__json_object(out, NULL);
	add_text(out, "id", relmq__delivery_id_bytes(d));
	add_text(out, "key", relmq__msg_header_bytes(d->msg, "x-relmq-key"));
	add_text(out, "type", p->type);
	add_text(out, "exchange", amqp_cstring_bytes(relmq_delivery_exchange(d)));
	add_text(out, "routing_key", relmq__delivery_routing_key_bytes(d));
	add_text(out, "queue", amqp_cstring_bytes(relmq_delivery_queue(d)));
	relmq__table_to_json(relmq__json_name(out, "headers"), &p->headers);
	relmq__json_uint(out, "attempt", relmq_delivery_attempt(d));
	add_text(out, "content_type", p->content_type);

	if (relmq__encoding_of(d->msg).len > 0)
		add_text(out, "content_encoding", relmq__encoding_of(d->msg));
	if (p->correlation_id.len > 0)
		add_text(out, "correlation_id", p->correlation_id);
	if (relmq__delivery_reply_to_bytes(d).len > 0)
		add_text(out, "reply_to", p->reply_to);
	if (created_us > 0)
		relmq__json_int(out, "created_us", created_us);

	add_inbox(out, d);
	add_body(out, d->msg->body);

	relmq__json_end_object(out);
	relmq__buf_adds(out, "\n");
}

bool relmq__delivery_json_is(const relmq_delivery *d, const char *text, size_t len)
{
	static const char lead[] = "base64:";
	const size_t lead_len = sizeof(lead) - 1;
	amqp_bytes_t id = relmq__delivery_id_bytes(d);
	if (relmq__utf8_ok(id.bytes, id.len))
		return relmq__bytes_equal(id, (amqp_bytes_t){ len, (char *) text });

	if (len < lead_len || memcmp(text, lead, lead_len) != 0)
		return false;

	relmq__buf bytes = { 0 };
	bool same = relmq__base64_read(&bytes, text + lead_len, len - lead_len) &&
	    relmq__bytes_equal(id, (amqp_bytes_t){ bytes.len, bytes.data });
	relmq__buf_free(&bytes);
	return same;
}
