/* import.c - a line that `relmq parked import` accepts is a message that can be sent, and `export` writes that message
 * as an equivalent line. */
#include "dlx/table/parked_json.h"
#include "fuzz/fuzz.h"
#include "mq/encode.h"

static relmq__buf export(const relmq__msg *m, const char *queue)
{
	relmq__buf line = { 0 };
	relmq__parked_to_json(&line, m, queue);
	FUZZ_CHECK(!line.failed, "no memory");
	return line;
}

static void check_sent(const relmq__msg *m, const relmq__buf *line)
{
	relmq__buf props = { 0 }, headers = { 0 };
	relmq__msg *came = relmq__msg_new();
	relmq__props_encode(&m->props, &props, &headers);
	FUZZ_CHECK(!props.failed && !headers.failed, "cannot be sent: %.*s", FUZZ_TEXT(line));
	FUZZ_CHECK(relmq__props_decode(
	               came, (amqp_bytes_t){ props.len, props.data }, (amqp_bytes_t){ headers.len, headers.data }),
	    "cannot be read: %.*s", FUZZ_TEXT(line));
	relmq__buf_free(&props);
	relmq__buf_free(&headers);
	relmq__msg_free(came);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	char why[200];
	const char *queue, *queue_again;
	fuzz_input in = fuzz_begin(data, size);
	relmq__buf line = fuzz_next(&in);
	relmq__msg *m = relmq__parked_from_json(line.data, line.len, &queue, why, sizeof(why));
	if (m != NULL) {
		relmq__buf first = export(m, queue);
		relmq__msg *again = relmq__parked_from_json(first.data, first.len, &queue_again, why, sizeof(why));
		FUZZ_CHECK(again != NULL, "%s: %.*s", why, FUZZ_TEXT(&first));
		relmq__buf second = export(again, queue_again);
		FUZZ_CHECK(fuzz_same(&first, &second), "%.*s, and then %.*s", FUZZ_TEXT(&first), FUZZ_TEXT(&second));
		check_sent(m, &first);
		relmq__buf_free(&first);
		relmq__buf_free(&second);
		relmq__msg_free(again);
		relmq__msg_free(m);
	} else {
		FUZZ_CHECK(why[0] != '\0', "refused without a reason: %.*s", FUZZ_TEXT(&line));
	}
	relmq__buf_free(&line);
	return 0;
}
