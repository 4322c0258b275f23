/* headers.c - the JSON headers of a row stay the same when converted to an AMQP table and back. A number that AMQP
 * cannot hold becomes a text of its digits. */
#include <jansson.h>

#include "fuzz/fuzz.h"
#include "mq/encode.h"
#include "mq/table.h"
#include "json/text.h"

static relmq__buf to_json(const relmq__msg *m)
{
	relmq__buf text = { 0 };
	relmq__table_to_json(&text, &m->props.headers);
	FUZZ_CHECK(!text.failed, "no memory");
	return text;
}

static void check_meaning(const relmq__buf *in, const relmq__buf *out)
{
	json_error_t where;
	bool changed;
	relmq__buf kept = { 0 };
	relmq__json_keep_digits(in->data, in->len, &kept, &changed);
	const relmq__buf *from = changed ? &kept : in;
	json_t *before = json_loadb(from->data, from->len, JSON_REJECT_DUPLICATES, &where);
	json_t *after = json_loadb(out->data, out->len, JSON_REJECT_DUPLICATES, &where);
	FUZZ_CHECK(json_equal(before, after), "%.*s became %.*s", FUZZ_TEXT(in), FUZZ_TEXT(out));
	json_decref(before);
	json_decref(after);
	relmq__buf_free(&kept);
}

/* The headers survive AMQP encoding and decoding. */
static void check_sent(const relmq__msg *m, const relmq__buf *text)
{
	relmq__buf props = { 0 }, headers = { 0 };
	relmq__msg *came = relmq__msg_new();
	relmq__props_encode(&m->props, &props, &headers);
	FUZZ_CHECK(!props.failed && !headers.failed, "cannot be sent: %.*s", FUZZ_TEXT(text));
	FUZZ_CHECK(relmq__props_decode(
	               came, (amqp_bytes_t){ props.len, props.data }, (amqp_bytes_t){ headers.len, headers.data }),
	    "cannot be read: %.*s", FUZZ_TEXT(text));
	relmq__buf again = to_json(came);
	FUZZ_CHECK(fuzz_same(text, &again), "%.*s came as %.*s", FUZZ_TEXT(text), FUZZ_TEXT(&again));
	relmq__buf_free(&again);
	relmq__buf_free(&props);
	relmq__buf_free(&headers);
	relmq__msg_free(came);
}

/* No number is too large: its digits are kept. */
static void check_refusal(const relmq__buf *text, const char *why)
{
	static const char big[] = "not a JSON object: too big", real[] = "not a JSON object: real number";
	char ignored[96];
	FUZZ_CHECK(why[0] != '\0', "refused without a reason: %.*s", FUZZ_TEXT(text));
	if (relmq__json_check(text->data, text->len, ignored, sizeof(ignored)))
		FUZZ_CHECK(
		    strncmp(why, big, sizeof(big) - 1) != 0 && strncmp(why, real, sizeof(real) - 1) != 0, "%s", why);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	char why[160];
	fuzz_input in = fuzz_begin(data, size);
	relmq__buf text = fuzz_next(&in);
	relmq__msg *m = relmq__msg_new();
	if (relmq__table_from_json(m, text.data, text.len, &m->props.headers, why, sizeof(why))) {
		relmq__buf out = to_json(m);
		check_meaning(&text, &out);
		check_sent(m, &out);
		relmq__buf_free(&out);
	} else {
		check_refusal(&text, why);
	}
	relmq__msg_free(m);
	relmq__buf_free(&text);
	return 0;
}
