/* tests/unit/handlers/test_answer.c - the answers of an external handler and its emitted messages: which are accepted,
 * and the reason for each refusal. Also base64, which both use. */
#include <criterion/criterion.h>
#include <stdlib.h>
#include <string.h>

#include "base/base64.h"
#include "consumer/delivery/emit.h"
#include "consumer/handlers/exec/protocol.h"

static relmq_delivery *apply(const char *text)
{
	json_error_t where;
	relmq__msg *m = relmq__msg_new();
	relmq_delivery *d = m != NULL ? relmq__delivery_new(m) : NULL;
	json_t *answer = json_loads(text, JSON_ALLOW_NUL, &where);
	cr_assert_not_null(d);
	cr_assert_not_null(answer, "%s: %s", text, where.text);
	relmq__delivery_move(d, RELMQ__DELIVERY_CLAIMED);
	relmq__delivery_move(d, RELMQ__DELIVERY_IN_CALL);
	relmq__answer_apply(d, answer);
	json_decref(answer);
	return d;
}

#define SENSE        "the handler's answer makes no sense: "
#define EMIT(m)      "{\"verdict\":\"done\",\"emit\":[" m "]}"
#define ROUTED(more) EMIT("{\"routing_key\":\"q\"," more "}")

static const struct {
	const char *answer;
	relmq_verdict verdict;
	const char *reason;
} answers[] = {
	{ "{\"verdict\":\"done\"}", RELMQ_DONE, "" },
	{ "{\"verdict\":\"done\",\"reason\":\"x\",\"emit\":null,\"more\":[1]}", RELMQ_DONE, "" },
	{ "{\"verdict\":\"done\",\"emit\":[]}", RELMQ_DONE, "" },
	{ "{\"verdict\":\"retry\",\"reason\":\"too early\"}", RELMQ_RETRY, "too early" },
	{ "{\"verdict\":\"reject\",\"reason\":{\"code\":5}}", RELMQ_REJECT, "{\"code\": 5}" },
	{ "{\"verdict\":\"reject\",\"reason\":null}", RELMQ_REJECT, "" },
	{ "{}", RELMQ_RETRY, SENSE "its verdict must be \"done\", \"retry\" or \"reject\"" },
	{ "{\"verdict\":\"DONE\"}", RELMQ_RETRY, SENSE "its verdict must be \"done\", \"retry\" or \"reject\"" },
	{ "{\"verdict\":1}", RELMQ_RETRY, SENSE "its verdict must be \"done\", \"retry\" or \"reject\"" },
	{ "{\"verdict\":\"reject\",\"emit\":[{\"routing_key\":\"q\"}]}", RELMQ_RETRY,
	    SENSE "emit is for the verdict \"done\"" },
	{ "{\"verdict\":\"done\",\"emit\":{}}", RELMQ_RETRY, SENSE "emit: is not an array" },
	{ "{\"verdict\":\"done\",\"Emit\":[{}]}", RELMQ_RETRY, SENSE "write the members emit and reply exactly so" },
	{ "{\"verdict\":\"done\",\"emits\":[{}]}", RELMQ_RETRY, SENSE "write the members emit and reply exactly so" },
	{ "{\"verdict\":\"done\",\"Emit\":null,\"emits\":[]}", RELMQ_DONE, "" },
	{ EMIT("1"), RELMQ_RETRY, SENSE "emit[0]: is not an object" },
	{ EMIT("{\"routing_key\":\"q\"},{}"), RELMQ_RETRY, SENSE "emit[1]: message: routing_key must not be empty" },
	{ ROUTED("\"key\":5"), RELMQ_RETRY, SENSE "emit[0].key: is not plain text" },
	{ ROUTED("\"key\":\"a\\u0000b\""), RELMQ_RETRY, SENSE "emit[0].key: is not plain text" },
	{ ROUTED("\"delay_ms\":\"5\""), RELMQ_RETRY, SENSE "emit[0].delay_ms: is not a whole number" },
	{ ROUTED("\"mandatory\":0"), RELMQ_RETRY, SENSE "emit[0].mandatory: is neither true nor false" },
	{ ROUTED("\"priority\":256"), RELMQ_RETRY, SENSE "emit[0]: message: priority must be 0 to 255" },
	{ ROUTED("\"headers\":[]"), RELMQ_RETRY, SENSE "emit[0].headers: is not an object" },
	{ ROUTED("\"headers\":{\"a\":1}"), RELMQ_RETRY, SENSE "emit[0].headers: has a value that is not plain text" },
	{ ROUTED("\"headers\":{\"CC\":\"a\"}"), RELMQ_RETRY,
	    SENSE "emit[0]: message: header CC must be an array of strings: INSERT the row yourself" },
	{ ROUTED("\"body\":{\"a\":1}"), RELMQ_RETRY, SENSE "emit[0].body: is not text" },
	{ ROUTED("\"body_base64\":\"ab=c\""), RELMQ_RETRY, SENSE "emit[0].body_base64: is not base64" },
	{ ROUTED("\"body\":\"\",\"body_base64\":\"\""), RELMQ_RETRY, SENSE "emit[0]: has body and body_base64" },
};

Test(answer, gives_outcome_and_reason)
{
	for (size_t i = 0; i < sizeof(answers) / sizeof(answers[0]); i++) {
		relmq_delivery *d = apply(answers[i].answer);
		cr_expect_eq(d->verdict, answers[i].verdict, "%s", answers[i].answer);
		cr_expect_str_eq(d->reason, answers[i].reason);
		cr_expect_null(d->handler.emit, "%s", answers[i].answer);
		relmq__delivery_free(d);
	}
}

Test(answer, whole_messages_to_be_sent)
{
	relmq_delivery *d = apply(EMIT("{\"routing_key\":\"r\",\"exchange\":\"e\",\"key\":\"k\",\"type\":\"t\","
	                               "\"content_type\":\"text/plain\",\"id\":\"1\",\"correlation_id\":\"c\","
	                               "\"reply_to\":\"a\",\"app_id\":\"b\",\"delay_ms\":5,\"expiration_ms\":6,"
	                               "\"priority\":7,\"headers\":{\"h\":\"v\"},\"body\":\"a\\u0000b\"},"
	                               "{\"routing_key\":\"r\",\"key\":null,\"body\":null,\"body_base64\":\"AP8=\"}"));
	cr_expect_eq(d->verdict, RELMQ_DONE, "%s", d->reason);
	cr_expect_not_null(d->handler.emit);
	relmq__delivery_free(d);
}

/* --- base64 ----------------------------------------------------------------------------------- */

static const struct {
	const char *bytes;
	size_t n;
	const char *text;
} pairs[] = {
	{ "", 0, "" },
	{ "f", 1, "Zg==" },
	{ "fo", 2, "Zm8=" },
	{ "foo", 3, "Zm9v" },
	{ "\0\xff\xfe\0", 4, "AP/+AA==" },
};

Test(base64, there_and_back)
{
	for (size_t i = 0; i < sizeof(pairs) / sizeof(pairs[0]); i++) {
		relmq__buf text = { 0 }, bytes = { 0 };
		relmq__base64_add(&text, pairs[i].bytes, pairs[i].n);
		cr_expect_eq(text.len, strlen(pairs[i].text));
		cr_expect_eq(memcmp(text.len > 0 ? text.data : "", pairs[i].text, text.len), 0);
		cr_expect(relmq__base64_read(&bytes, pairs[i].text, strlen(pairs[i].text)));
		cr_expect_eq(bytes.len, pairs[i].n);
		cr_expect_eq(memcmp(pairs[i].n > 0 ? bytes.data : "", pairs[i].bytes, bytes.len), 0);
		relmq__buf_free(&text);
		relmq__buf_free(&bytes);
	}
}

/* More than one part, and the last one padded. */
Test(base64, a_large_one)
{
	enum { SIZE = (5 << 20) + 1 };
	relmq__buf text = { 0 }, back = { 0 };
	char *bytes = malloc(SIZE);
	cr_assert_not_null(bytes);
	for (size_t i = 0; i < SIZE; i++)
		bytes[i] = (char) (i * 7 + i / 1000);
	relmq__base64_add(&text, bytes, SIZE);
	cr_assert_eq(text.len, (SIZE + 2) / 3 * 4);
	cr_assert(relmq__base64_read(&back, text.data, text.len));
	cr_assert_eq(back.len, SIZE);
	cr_assert_eq(memcmp(back.data, bytes, SIZE), 0);
	relmq__buf_free(&text);
	relmq__buf_free(&back);
	free(bytes);
}

Test(base64, refuses_invalid_text)
{
	static const char *const texts[] = { "Zg=", "Zg", "Zg==Zg==", "Z===", "====", "Zm9\n", " Zg==", "Zm9*",
		"Zm=v" };
	for (size_t i = 0; i < sizeof(texts) / sizeof(texts[0]); i++) {
		relmq__buf out = { 0 };
		cr_expect_not(relmq__base64_read(&out, texts[i], strlen(texts[i])), "%s", texts[i]);
		relmq__buf_free(&out);
	}
}
