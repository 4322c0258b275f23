/* envelope.c - a row of message_outbox with arbitrary columns becomes a message that can be sent, or is refused with a
 * reason. Parts: headers, properties, payload, message id, business key, exchange, routing key, type, content type. */
#include "records/message/envelope.h"

#include "fuzz/fuzz.h"
#include "mq/encode.h"
#include "publisher/row.h"

enum { COLUMNS = 9 };

static relmq__column column(const relmq__buf *part)
{
	return (relmq__column){ part->data, part->len };
}

static relmq__column text_column(const relmq__buf *part)
{
	return (relmq__column){ part->data != NULL ? part->data : "", part->len };
}

static void check_texts(const amqp_basic_properties_t *p)
{
	const amqp_bytes_t texts[] = { p->content_type, p->correlation_id, p->reply_to, p->expiration, p->message_id,
		p->type, p->app_id };
	for (size_t i = 0; i < sizeof(texts) / sizeof(texts[0]); i++)
		FUZZ_CHECK(texts[i].len <= 255, "text %zu has %zu bytes", i, texts[i].len);
}

/* The encoded properties fit into the size that was computed beforehand. */
static void check_sent(const amqp_basic_properties_t *p)
{
	relmq__buf props = { 0 }, headers = { 0 }, props_again = { 0 }, headers_again = { 0 };
	relmq__msg *came = relmq__msg_new();
	relmq__props_encode(p, &props, &headers);
	FUZZ_CHECK(!props.failed && !headers.failed, "cannot be sent");
	FUZZ_CHECK(12 + props.len + headers.len <= relmq__props_size(p), "%zu and %zu bytes, not %zu", props.len,
	    headers.len, relmq__props_size(p));
	FUZZ_CHECK(relmq__props_decode(
	               came, (amqp_bytes_t){ props.len, props.data }, (amqp_bytes_t){ headers.len, headers.data }),
	    "cannot be read");
	relmq__props_encode(&came->props, &props_again, &headers_again);
	FUZZ_CHECK(fuzz_same(&props, &props_again) && fuzz_same(&headers, &headers_again), "came as something else");
	relmq__buf_free(&props);
	relmq__buf_free(&headers);
	relmq__buf_free(&props_again);
	relmq__buf_free(&headers_again);
	relmq__msg_free(came);
}

static void check_row(const relmq__row *row, const relmq__row_columns *c)
{
	amqp_bytes_t key = relmq__msg_header_bytes(row->msg, "x-relmq-key");
	FUZZ_CHECK(
	    key.len == c->business_key.len && (key.len == 0 || memcmp(key.bytes, c->business_key.data, key.len) == 0),
	    "another key: %.*s", (int) key.len, (const char *) key.bytes);
	FUZZ_CHECK(relmq__msg_header_int(row->msg, "x-relmq-created-us", 0) == (int64_t) c->created_us, "another time");
	FUZZ_CHECK(row->item.body.len == c->payload.len, "another payload");
	check_texts(row->item.props);
	check_sent(row->item.props);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	relmq__buf parts[COLUMNS];
	fuzz_input in = fuzz_begin(data, size);
	relmq__row *row = relmq__row_new();
	for (size_t i = 0; i < COLUMNS; i++)
		parts[i] = fuzz_next(&in);
	const relmq__row_columns c = { .headers = column(&parts[0]),
		.properties = column(&parts[1]),
		.payload = text_column(&parts[2]),
		.msg_id = text_column(&parts[3]),
		.business_key = text_column(&parts[4]),
		.exchange = text_column(&parts[5]),
		.routing_key = text_column(&parts[6]),
		.type = text_column(&parts[7]),
		.content_type = text_column(&parts[8]),
		.created_us = 1760000000000000 };
	if (relmq__envelope(&row->item, row->msg, &c))
		check_row(row, &c);
	else
		FUZZ_CHECK(row->item.reason[0] != '\0', "refused without a reason");
	relmq__row_free(row);
	for (size_t i = 0; i < COLUMNS; i++)
		relmq__buf_free(&parts[i]);
	return 0;
}
