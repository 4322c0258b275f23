/* http.c - an arbitrary answer of an HTTP server. Parts: header lines, body, trailer lines. */
#include "consumer/handlers/http/answer.h"
#include "fuzz/verdict.h"

enum { PIECE = 100 }; /* bytes of the body that come at once */

/* Passes the lines as libcurl does: each with its line end, and none after a refusal. */
static bool read_lines(relmq__http_answer *a, const relmq__buf *part)
{
	bool ok = true;
	for (size_t at = 0, n; ok && at < part->len; at += n) {
		const char *end = memchr(part->data + at, '\n', part->len - at);
		n = end != NULL ? (size_t) (end - part->data) - at + 1 : part->len - at;
		ok = relmq__http_answer_header(a, part->data + at, n);
	}
	return ok;
}

static bool read_body(relmq__http_answer *a, const relmq__buf *part)
{
	bool ok = true;
	for (size_t at = 0; ok && at < part->len; at += PIECE) {
		size_t left = part->len - at;
		ok = relmq__http_answer_body(a, part->data + at, left < PIECE ? left : PIECE);
	}
	return ok;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	relmq__http_answer a = { 0 };
	fuzz_input in = fuzz_begin(data, size);
	relmq__buf headers = fuzz_next(&in), body = fuzz_next(&in), trailers = fuzz_next(&in);
	relmq_delivery *d = fuzz_delivery("1");
	if (read_lines(&a, &headers) && read_body(&a, &body))
		(void) read_lines(&a, &trailers);
	if (!a.too_much) {
		relmq__delivery_move(d, RELMQ__DELIVERY_CLAIMED);
		relmq__delivery_move(d, RELMQ__DELIVERY_IN_CALL);
		if (size % 2 == 0 || !relmq__http_answer_distrust(&a, d)) /* with either choice of handler.verdict */
			relmq__http_answer_apply(&a, d);
		fuzz_check_verdict(d);
	}
	relmq__http_answer_free(&a);
	relmq__delivery_free(d);
	relmq__buf_free(&headers);
	relmq__buf_free(&body);
	relmq__buf_free(&trailers);
	return 0;
}
