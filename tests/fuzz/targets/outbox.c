/* outbox.c - the relay can send, unchanged, every message that relmq_outbox_add() accepts or a handler emits. Otherwise
 * the writer would get no error, and the row would wait for an operator. Parts: the nine texts listed below, then names
 * and values of headers. */
#include "fuzz/fuzz.h"
#include "outbox/json.h"
#include "publisher/row.h"
#include "records/message/envelope.h"

enum { TEXTS = 9, HEADERS = 8, PARTS = TEXTS + 2 * HEADERS };

static relmq__column column(const char *text)
{
	return (relmq__column){ text, text != NULL ? strlen(text) : 0 };
}

static bool says(amqp_bytes_t bytes, const char *text)
{
	size_t len = text != NULL ? strlen(text) : 0;
	return bytes.len == len && (len == 0 || memcmp(bytes.bytes, text, len) == 0);
}

/* The relay sets or removes these headers. */
static bool is_ours(const char *name)
{
	static const char *const ours[] = { "x-relmq-key", "x-relmq-created-us", "x-relmq-due-us", "x-relmq-exchange",
		"x-relmq-routing-key" };
	for (size_t i = 0; i < sizeof(ours) / sizeof(ours[0]); i++)
		if (strcmp(name, ours[i]) == 0)
			return true;
	return false;
}

static void check_row(const relmq__row *row, const relmq_msg *m)
{
	const amqp_basic_properties_t *p = row->item.props;
	FUZZ_CHECK(
	    says(row->item.routing_key, m->routing_key) && says(row->item.exchange, m->exchange), "goes elsewhere");
	FUZZ_CHECK(says(p->reply_to, m->reply_to) && says(p->app_id, m->app_id) && says(p->type, m->type) &&
	        says(p->content_type, m->content_type),
	    "has other properties");
	for (size_t i = 0; i < m->header_count; i++) {
		const relmq_header *h = &m->headers[i];
		FUZZ_CHECK(is_ours(h->name) || says(relmq__msg_header_bytes(row->msg, h->name), h->value),
		    "%s is not %s", h->name, h->value);
	}
}

static void send(const relmq_msg *m)
{
	relmq__error err = {};
	relmq__buf headers = { 0 }, properties = { 0 };
	relmq__row *row = relmq__row_new();
	FUZZ_CHECK(relmq__outbox_headers(&headers, m, &err) == RELMQ_OK &&
	        relmq__outbox_properties(&properties, m, &err) == RELMQ_OK,
	    "%s", err.text);
	const relmq__row_columns c = { .headers = column(headers.len > 0 ? headers.data : NULL),
		.properties = column(properties.len > 0 ? properties.data : NULL),
		.payload = column(""),
		.msg_id = column(m->message_id),
		.business_key = column(m->business_key),
		.exchange = column(m->exchange),
		.routing_key = column(m->routing_key),
		.type = column(m->type),
		.content_type = column(m->content_type),
		.created_us = 1 };
	FUZZ_CHECK(relmq__envelope(&row->item, row->msg, &c), "%s", row->item.reason);
	check_row(row, m);
	relmq__row_free(row);
	relmq__buf_free(&headers);
	relmq__buf_free(&properties);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	relmq__buf parts[PARTS];
	relmq_header headers[HEADERS];
	relmq_msg given = RELMQ_MSG_INIT, m;
	relmq__error err = {};
	fuzz_input in = fuzz_begin(data, size);
	const char **const texts[TEXTS] = { &given.routing_key, &given.exchange, &given.business_key, &given.type,
		&given.content_type, &given.message_id, &given.correlation_id, &given.reply_to, &given.app_id };
	for (size_t i = 0; i < PARTS; i++)
		parts[i] = fuzz_next(&in);
	for (size_t i = 0; i < TEXTS; i++)
		*texts[i] = parts[i].data;
	for (size_t i = TEXTS; i + 1 < PARTS && parts[i + 1].data != NULL; i += 2)
		headers[given.header_count++] = (relmq_header){ parts[i].data, parts[i + 1].data };
	given.headers = headers;
	if (relmq__outbox_check(&given, &err) == RELMQ_OK && relmq__outbox_read(&m, &given, &err) == RELMQ_OK)
		send(&m);
	else
		FUZZ_CHECK(err.text[0] != '\0', "refused without a reason");
	for (size_t i = 0; i < PARTS; i++)
		relmq__buf_free(&parts[i]);
	return 0;
}
