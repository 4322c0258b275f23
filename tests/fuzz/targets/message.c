/* message.c - an arbitrary message, in every form in which relmq shows or forwards messages. No content ends a line or
 * a string early, and a form that can be read back gives the same message. Parts: headers in AMQP's encoding without
 * their length, body, message id, type, content type. */
#include <curl/curl.h>
#include <jansson.h>

#include "consumer/delivery/delivery.h"
#include "consumer/delivery/identity.h"
#include "consumer/handlers/exec/protocol.h"
#include "consumer/handlers/http/headers.h"
#include "dlx/ladder/parked.h"
#include "dlx/table/parked_json.h"
#include "fuzz/fuzz.h"
#include "mq/encode.h"

enum { PARTS = 5 };

/* --- from the bytes --------------------------------------------------------------------------------------- */

static bool read_headers(relmq__msg *m, const relmq__buf *part)
{
	static char no_properties[2];
	unsigned char *bytes = malloc(part->len + 4);
	FUZZ_CHECK(bytes != NULL, "no memory");
	for (int i = 0; i < 4; i++)
		bytes[i] = (unsigned char) (part->len >> (24 - 8 * i));
	memcpy(bytes + 4, part->data, part->len);
	bool ok = relmq__props_decode(
	    m, (amqp_bytes_t){ sizeof(no_properties), no_properties }, (amqp_bytes_t){ part->len + 4, bytes });
	free(bytes);
	return ok;
}

static void set_text(relmq__msg *m, amqp_bytes_t *to, amqp_flags_t flag, const relmq__buf *part)
{
	if (part->data == NULL)
		return;
	*to = relmq__msg_bytes(m, part->data, part->len < 255 ? part->len : 255);
	m->props._flags |= flag;
}

static relmq_delivery *message(const relmq__buf *parts)
{
	relmq__msg *m = relmq__msg_new();
	if (!read_headers(m, &parts[0])) {
		relmq__msg_free(m);
		return NULL;
	}
	set_text(m, &m->props.message_id, AMQP_BASIC_MESSAGE_ID_FLAG, &parts[2]);
	set_text(m, &m->props.type, AMQP_BASIC_TYPE_FLAG, &parts[3]);
	set_text(m, &m->props.content_type, AMQP_BASIC_CONTENT_TYPE_FLAG, &parts[4]);
	FUZZ_CHECK(relmq__msg_set_body(m, parts[1].data, parts[1].len), "no memory");
	relmq_delivery *d = relmq__delivery_new(m);
	d->queue = d->consumer = "orders";
	return d;
}

/* --- checks ------------------------------------------------------------------------------------------------- */

/* The text is one line of JSON. */
static json_t *check_line(const relmq__buf *line)
{
	json_error_t where;
	FUZZ_CHECK(line->len > 0 && memchr(line->data, '\n', line->len) == line->data + line->len - 1, "%.*s",
	    FUZZ_TEXT(line));
	json_t *root = json_loadb(line->data, line->len, JSON_ALLOW_NUL, &where);
	/* A name that has a NUL in it is more than jansson can hold. */
	FUZZ_CHECK(root != NULL || json_error_code(&where) == json_error_null_byte_in_key, "%s: %.*s", where.text,
	    FUZZ_TEXT(line));
	return root;
}

/* Checks the line that an exec handler gets, and that the handler may answer with the id in that line. */
static void check_exec(const relmq_delivery *d)
{
	relmq__buf line = { 0 };
	relmq__delivery_json(&line, d);
	json_t *root = check_line(&line);
	const json_t *id = json_object_get(root, "id");
	FUZZ_CHECK(root == NULL || relmq__delivery_json_is(d, json_string_value(id), json_string_length(id)),
	    "another id: %.*s", FUZZ_TEXT(&line));
	json_decref(root);
	relmq__buf_free(&line);
}

/* What `http` sends: no value ends its line. */
static void check_http(relmq_delivery *d)
{
	struct curl_slist *list = NULL;
	char source[] = "/fuzz";
	const relmq__handler_settings handler = { .cloudevents_source = source };
	FUZZ_CHECK(relmq__http_headers_of(&list, d, &handler), "no memory");
	for (const struct curl_slist *l = list; l != NULL; l = l->next)
		for (const char *c = l->data; *c != '\0'; c++)
			FUZZ_CHECK(*c >= ' ' && *c < 0x7f, "%s", l->data);
	curl_slist_free_all(list);
}

static relmq__buf encoded(const relmq__msg *m)
{
	relmq__buf all = { 0 }, headers = { 0 };
	relmq__props_encode(&m->props, &all, &headers);
	FUZZ_CHECK(!all.failed && !headers.failed, "cannot be sent");
	relmq__buf_add(&all, headers.data, headers.len);
	relmq__buf_add(&all, m->body.bytes, m->body.len);
	relmq__buf_free(&headers);
	return all;
}

/* `import` reads every byte that `export` writes. The first round sorts the headers. */
static void check_export(const relmq__msg *m, int times)
{
	char why[200];
	const char *queue;
	relmq__buf line = { 0 };
	relmq__parked_to_json(&line, m, "orders");
	json_decref(check_line(&line));
	relmq__msg *back = relmq__parked_from_json(line.data, line.len, &queue, why, sizeof(why));
	FUZZ_CHECK(back != NULL, "%s: %.*s", why, FUZZ_TEXT(&line));
	FUZZ_CHECK(strcmp(queue, "orders") == 0, "%s", queue);
	if (times > 1) {
		check_export(back, times - 1);
	} else {
		relmq__buf before = encoded(m), after = encoded(back);
		FUZZ_CHECK(fuzz_same(&before, &after), "another message: %.*s", FUZZ_TEXT(&line));
		relmq__buf_free(&before);
		relmq__buf_free(&after);
	}
	relmq__msg_free(back);
	relmq__buf_free(&line);
}

static void check_summary(const relmq__msg *m)
{
	relmq__parked what;
	relmq__buf line = { 0 };
	relmq__parked_read(m, "orders", &what);
	relmq__buf_adds(&line, "{");
	relmq__parked_members(&line, &what);
	relmq__buf_adds(&line, "}\n");
	json_decref(check_line(&line));
	relmq__buf_free(&line);
}

/* An accepted id fits into message_inbox. */
static void check_identity(relmq_delivery *d, const char *from)
{
	relmq__source id;
	relmq__error err = {};
	FUZZ_CHECK(relmq__identity_parse(&id, from, &err) == RELMQ_OK, "%s", err.text);
	d->msg->props._flags &= ~(amqp_flags_t) AMQP_BASIC_MESSAGE_ID_FLAG;
	d->reason[0] = '\0';
	relmq__identity_give(&id, d);
	size_t len = relmq__delivery_id_bytes(d).len;
	FUZZ_CHECK(len <= 255 && (len > 0) == (d->reason[0] == '\0'), "%zu bytes, %s", len, d->reason);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	relmq__buf parts[PARTS];
	fuzz_input in = fuzz_begin(data, size);
	for (size_t i = 0; i < PARTS; i++)
		parts[i] = fuzz_next(&in);
	relmq_delivery *d = message(parts);
	if (d != NULL) {
		check_exec(d);
		check_http(d);
		check_export(d->msg, 2);
		check_summary(d->msg);
		check_identity(d, "header.id");
		check_identity(d, "payload.id");
		relmq__delivery_free(d);
	}
	for (size_t i = 0; i < PARTS; i++)
		relmq__buf_free(&parts[i]);
	return 0;
}
