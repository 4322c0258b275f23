/* tests/unit/handlers/test_http.c - how the http kind treats the answers of a misbehaving server in the same process:
 * outcomes, reasons, limits on reading, and the time of the next request. */
#include <criterion/criterion.h>
#include <stdatomic.h>
#include <stdio.h>
#include <string.h>
#include <time.h>
#include <zlib.h>

#include "base/clock.h"
#include "consumer/handlers/http/answer.h"
#include "http/client.h"
#include "support/handlers/testhttp.h"

enum { TIMEOUT_MS = 400 };

TestSuite(http, .init = http_set_up, .fini = http_tear_down, .timeout = 30);

/* --- verdicts --------------------------------------------------------------------------------- */

typedef struct answer {
	const char *text; /* all that the server sends */
	bool stays;       /* the server then stays silent instead of closing */
	relmq_verdict verdict;
	const char *reason; /* a part of the expected reason */
} answer;

#define EMPTY "Content-Length: 0\r\n\r\n"
#define BODY  "Content-Length: 5\r\n\r\nabc\n\n"
#define OK    "HTTP/1.1 200 OK\r\n"
#define JSON  "Content-Type: application/json\r\n"

static const answer answers[] = {
	{ "HTTP/1.1 200 OK\r\n" EMPTY, false, RELMQ_DONE, "" },
	{ "HTTP/1.1 202 Accepted\r\n" BODY, false, RELMQ_DONE, "" },
	{ "HTTP/1.1 204 No Content\r\n\r\n", false, RELMQ_DONE, "" },
	{ "HTTP/1.1 200 OK\r\n\r\nuntil the end", false, RELMQ_DONE, "" },
	{ "HTTP/1.1 103 Early\r\nRetry-After: 5\r\n\r\nHTTP/1.1 200 OK\r\n" EMPTY, false, RELMQ_DONE, "" },
	{ "HTTP/1.1 400 Bad\r\n" BODY, false, RELMQ_REJECT, "HTTP 400: abc" },
	{ "HTTP/1.1 401 No\r\n" EMPTY, false, RELMQ_RETRY, "HTTP 401" }, /* it may be about the caller */
	{ "HTTP/1.1 407 No\r\n" EMPTY, false, 0, "HTTP 407" },
	{ "HTTP/1.1 422 No\r\n" BODY, false, RELMQ_REJECT, "HTTP 422: abc" },
	{ "HTTP/1.1 408 Late\r\n" BODY, false, RELMQ_RETRY, "HTTP 408: abc" },
	{ "HTTP/1.1 409 Conflict\r\n" BODY, false, RELMQ_RETRY, "HTTP 409: abc" },
	{ "HTTP/1.1 425 Early\r\n" BODY, false, RELMQ_RETRY, "HTTP 425: abc" },
	{ "HTTP/1.1 429 Slowly\r\n" BODY, false, RELMQ_RETRY, "HTTP 429: abc" },
	{ "HTTP/1.1 500 Oh\r\n" BODY, false, RELMQ_RETRY, "HTTP 500: abc" },
	{ "HTTP/1.1 503 No\r\n" BODY, false, RELMQ_RETRY, "HTTP 503: abc" },
	{ "HTTP/1.1 302 Found\r\nLocation: https://sso/login?secret=1\r\n" EMPTY, false, RELMQ_RETRY,
	    "HTTP 302: redirects are not followed, and this one leads to https://sso/login" },
	{ "HTTP/1.1 308 Moved\r\n" EMPTY, false, RELMQ_RETRY, "leads to nowhere" },
	/* nothing behind the status is needed */
	{ OK "Content-Length: 9\r\n\r\nhalf", false, RELMQ_DONE, "" },
	{ OK "Content-Length: 9\r\n\r\nhalf", true, RELMQ_DONE, "" },
	{ OK "Content-Length: -1\r\n\r\n", false, RELMQ_RETRY, "a malformed header" },
	{ OK "no colon\r\n" EMPTY, false, RELMQ_RETRY, "a malformed header" },
	{ OK "HTTP/1.1 500: x\r\n" EMPTY, false, RELMQ_DONE, "" },
	{ OK "Transfer-Encoding: chunked\r\n\r\nno chunk", false, RELMQ_DONE, "" },
	{ OK "Content-Encoding: gzip\r\n" BODY, false, RELMQ_DONE, "" },
	{ OK JSON "Content-Encoding: UTF-8\r\n\r\n{}", false, RELMQ_DONE, "" },
	{ OK JSON "\r\n{\"a\":[NaN,\"}\xe9\"]} ", false, RELMQ_DONE, "" },
	{ OK JSON "Content-Length: 9\r\n\r\n{}", false, RELMQ_DONE, "" },
	{ OK JSON "\r\n", false, RELMQ_DONE, "" },
	/* the type says JSON, and the body is none */
	{ OK JSON "\r\n{} Warning", false, RELMQ_RETRY, "at byte 4: more text follows the value" },
	{ OK JSON "Content-Length: 9\r\n\r\n[1,", false, RELMQ_RETRY, "http://127.0.0.1:" },
	{ OK JSON "Content-Length: 1\r\n\r\n{", false, RELMQ_RETRY, "it ends too early, at byte 1" },
	{ OK JSON "Transfer-Encoding: chunked\r\n\r\n1\r\n{\r\n0\r\n\r\n", false, RELMQ_RETRY, "it ends too early" },
	/* the end of the connection looks like the end of the answer, but an emit may be missing */
	{ OK JSON, false, RELMQ_RETRY, "http://127.0.0.1:" },
	{ OK JSON "\r\n{\"id\":1,\"em", false, RELMQ_RETRY, "closes the connection within its answer" },
	{ OK JSON "\r\n{\"a\":{\"b\":\"}\"}", false, RELMQ_RETRY, "closes the connection within its answer" },
	{ OK JSON "Content-Encoding: gzip\r\n\r\n{}", false, RELMQ_RETRY, "is not what its Content-Encoding says" },
	{ "HTTP/1.1 422 No\r\nContent-Length: 9\r\n\r\nhalf", false, RELMQ_REJECT, "HTTP 422: half" },
	/* a service that has shown that its bodies matter */
	{ OK JSON "\r\n{\"emit\":[{\"routing_key\":\"a\"}]}", false, RELMQ_DONE, "" },
	{ OK "Content-Length: -1\r\n" JSON "\r\n{}", false, RELMQ_RETRY, "http://127.0.0.1:" },
	{ OK JSON "\r\n", false, RELMQ_RETRY, "closes the connection within its answer" },
	{ OK "Server: x\r\n", false, RELMQ_RETRY, "http://127.0.0.1:" },
	{ OK JSON EMPTY, false, RELMQ_DONE, "" },
	{ "HTTP/1.1 204 No Content\r\n" JSON "\r\n", false, RELMQ_DONE, "" },
	/* no answers */
	{ OK "Server: x\r\n", true, RELMQ_RETRY, ": no whole answer within 400ms" },
	{ "", false, RELMQ_RETRY, "http://127.0.0.1:" },
	{ "", true, RELMQ_RETRY, ": no whole answer within 400ms" },
	{ "HTTP/1.1 20", false, RELMQ_RETRY, "http://127.0.0.1:" },
	{ "HTTP/1.1 20", true, RELMQ_RETRY, ": no whole answer within 400ms" },
	{ OK JSON "Content-Length: 9\r\n\r\n{", false, RELMQ_RETRY, "http://127.0.0.1:" },
	{ OK JSON "Content-Length: 9\r\n\r\n{", true, RELMQ_RETRY, ": no whole answer within 400ms" },
	{ "\x16\x03\x01\xff garbage \x01\x02\r\n\r\n", false, RELMQ_RETRY, "http://127.0.0.1:" },
	{ "220 mail.example.com ESMTP\r\n", false, RELMQ_RETRY, "http://127.0.0.1:" },
};

static bool say_answer(web_caller *c, const web_request *r, const void *arg)
{
	const answer *a = arg;
	(void) r;
	(void) web_say(c, a->text, strlen(a->text));
	if (a->stays)
		web_stall(c);
	return false;
}

Test(http, the_status_is_the_verdict, SLOW)
{
	start(say_answer, NULL);
	for (size_t i = 0; i < sizeof(answers) / sizeof(answers[0]); i++) {
		const answer *a = &answers[i];
		relmq_delivery *d = message("m", "x", 1);
		int64_t began = relmq__now_ms();
		web_tell(&server, a);
		queue.handler_timeout_ms = a->stays ? TIMEOUT_MS : PATIENT_MS;
		run(&d, 1);
		cr_expect_eq(d->verdict, a->verdict, "%s: %d, %s", a->text, d->verdict, d->reason);
		cr_expect_not_null(strstr(d->reason, a->reason), "%s: %s", a->text, d->reason);
		cr_expect_null(strstr(d->reason, "secret"), "%s", d->reason);
		cr_expect_lt(relmq__now_ms() - began, PATIENT_MS, "%s", a->text);
		relmq__delivery_free(d);
	}
}

static bool hang_up_by_reset(web_caller *c, const web_request *r, const void *arg)
{
	(void) r;
	if (arg != NULL)
		(void) web_say(c, arg, strlen(arg));
	web_reset(c);
	return false;
}

Test(http, a_reset_is_charged_to_the_message)
{
	start(hang_up_by_reset, NULL);
	for (int i = 0; i < 2; i++) {
		relmq_delivery *d = message("m", "x", 1);
		run(&d, 1);
		cr_expect_eq(d->verdict, RELMQ_RETRY, "%s", d->reason);
		relmq__delivery_free(d);
		web_tell(&server, OK JSON "Content-Length: 9\r\n\r\n{");
	}
}

/* Not UTF-8, a NUL, and a character that the kilobyte ends in. */
static bool say_strange_bytes(web_caller *c, const web_request *r, const void *arg)
{
	static const unsigned char begin[] = { 0xc3, 0xbc, 0xff, 0, 0x1b, '[', '2', 'J', '\n' };
	static unsigned char text[4000];
	(void) r;
	(void) arg;
	memcpy(text, begin, sizeof(begin));
	for (size_t i = sizeof(begin); i < sizeof(text); i++)
		text[i] = i % 2 == sizeof(begin) % 2 ? 0xc3 : 0xa4;
	(void) web_say(c, "HTTP/1.1 410 No\r\nContent-Length: 4000\r\n\r\n", 41);
	return web_say(c, text, sizeof(text));
}

Test(http, a_long_reason_is_cut_between_characters)
{
	start(say_strange_bytes, NULL);
	relmq_delivery *d = message("m", "x", 1);
	run(&d, 1);
	cr_expect_eq(d->verdict, RELMQ_REJECT);
	cr_expect_eq(
	    strncmp(d->reason, "HTTP 410: \xc3\xbc\xef\xbf\xbd\xef\xbf\xbd\x1b[2J\n\xc3\xa4", 25), 0, "%s", d->reason);
	cr_expect_gt(strlen(d->reason), 1000);
	cr_expect_leq(strlen(d->reason), RELMQ__REASON_MAX);
	cr_expect_str_eq(d->reason + strlen(d->reason) - 2, "\xc3\xa4");
	relmq__delivery_free(d);
}

/* --- floods ----------------------------------------------------------------------------------- */

static atomic_llong flooded;
static char chunk[MIB];

static bool flood(web_caller *c, const web_request *r, const void *arg)
{
	(void) r;
	(void) web_say(c, arg, strlen(arg));
	for (int i = 0; i < 1024 && web_say(c, chunk, sizeof(chunk)); i++)
		flooded += (long long) sizeof(chunk);
	return false;
}

#define GIB "Content-Length: 1073741824\r\n\r\n"

static const answer floods[] = {
	{ "HTTP/1.1 200 OK\r\n" GIB, true, RELMQ_DONE, "" },
	{ "HTTP/1.1 200 OK\r\nContent-Type: application/json; charset=utf-8\r\n" GIB, true, RELMQ_DONE, "" },
	{ "HTTP/1.1 500 Oh\r\n" GIB, true, RELMQ_RETRY, "HTTP 500: aaa" },
	{ "HTTP/1.1 410 No\r\n" GIB, true, RELMQ_REJECT, "HTTP 410: aaa" },
	{ OK "X: ", true, RELMQ_RETRY, "a malformed header" },
	{ OK JSON "X: ", true, RELMQ_RETRY, "http://127.0.0.1:" },
};

Test(http, a_gibibyte_is_not_read)
{
	memset(chunk, 'a', sizeof(chunk));
	start(flood, NULL);
	for (size_t i = 0; i < sizeof(floods) / sizeof(floods[0]); i++) {
		relmq_delivery *d = message("m", "x", 1);
		web_tell(&server, floods[i].text);
		flooded = 0;
		run(&d, 1);
		cr_expect_eq(d->verdict, floods[i].verdict, "%zu: %d, %s", i, d->verdict, d->reason);
		cr_expect_not_null(strstr(d->reason, floods[i].reason), "%s", d->reason);
		cr_expect_lt(flooded, 64 * MIB, "%zu", i);
		relmq__delivery_free(d);
	}
}

static bool many_headers(web_caller *c, const web_request *r, const void *arg)
{
	/* Long enough to reach relmq's limit in bytes before the 5,000 headers that newer libcurls allow. */
	static const char line[] = "X-Again: and again and again and again and again and again and again\r\n";
	(void) r;
	(void) arg;
	(void) web_say(c, OK JSON, strlen(OK JSON));
	while (web_say(c, line, strlen(line)))
		;
	return false;
}

Test(http, headers_without_end)
{
	start(many_headers, NULL);
	relmq_delivery *d = message("m", "x", 1);
	run(&d, 1);
	cr_expect_eq(d->verdict, RELMQ_RETRY);
	cr_expect_not_null(strstr(d->reason, "headers without end"), "%s", d->reason);
	relmq__delivery_free(d);
}

/* --- a server that has had enough ------------------------------------------------------------- */

static bool say_headers(web_caller *c, const web_request *r, const void *arg)
{
	(void) r;
	return web_answer(c, 429, arg, "");
}

static int64_t retry_after(const char *value)
{
	char header[128];
	relmq_delivery *d = message("m", "x", 1);
	(void) snprintf(header, sizeof(header), "Retry-After: %s\r\n", value);
	web_tell(&server, header);
	run(&d, 1);
	cr_expect_eq(d->verdict, RELMQ_RETRY, "%s", d->reason);
	int64_t ms = d->handler.retry_after_ms;
	relmq__delivery_free(d);
	return ms;
}

Test(http, retry_after_in_seconds_or_as_a_date)
{
	char date[64];
	time_t then = time(NULL) + 100;
	start(say_headers, NULL);
	cr_expect_eq(retry_after("0"), 0);
	cr_expect_eq(retry_after("soon"), 0);
	cr_expect_eq(retry_after("-5"), 0);
	cr_expect_eq(retry_after("Wed, 21 Oct 2015 07:28:00 GMT"), 0);
	(void) strftime(date, sizeof(date), "%a, %d %b %Y %H:%M:%S GMT", gmtime(&then));
	int64_t ms = retry_after(date);
	cr_expect(ms >= (then - time(NULL) - 1) * 1000 && ms <= 100000, "%lld", (long long) ms);
}

Test(http, retry_after_as_services_write_it)
{
	static const struct {
		const char *value;
		int64_t ms;
	} waits[] = { { "12.5", 12500 }, { "0.25", 250 }, { ".5", 500 }, { "1.000000", 1000 }, { " 3\r\n", 3000 },
		{ "7, 7", 7000 }, { "5s", 5000 }, { "5 seconds", 5000 }, { "-0.5", 0 }, { "", 0 },
		{ "1500000000", 0 } };
	char text[64];
	for (size_t i = 0; i < sizeof(waits) / sizeof(waits[0]); i++)
		cr_expect_eq(relmq__http_retry_after_ms(waits[i].value), waits[i].ms, "%s", waits[i].value);
	static const struct {
		const char *text;
		int east_s;
	} zones[] = { { ".000+01:00", 3600 }, { "Z", 0 }, { "Z, 2026-01-01T00:00:00Z", 0 }, { "Z \r\n", 0 },
		{ "-03:30", -12600 }, { " +0545", 20700 }, { "+02", 7200 } };
	for (size_t i = 0; i < sizeof(zones) / sizeof(zones[0]); i++) {
		time_t then = time(NULL) + zones[i].east_s + 190;
		size_t len = strftime(text, sizeof(text), "%Y-%m-%dT%H:%M:%S", gmtime(&then));
		(void) snprintf(text + len, sizeof(text) - len, "%s", zones[i].text);
		cr_expect_eq(relmq__http_retry_after_ms(text) / 100000, 1, "%s", text);
	}
	(void) snprintf(text, sizeof(text), "%lld", (long long) time(NULL) + 190);
	cr_expect_eq(relmq__http_retry_after_ms(text) / 100000, 1);
}

Test(http, the_queue_is_paused_until_the_time_of_retry_after, SLOW)
{
	static char header[] = "Retry-After: 2\r\n";
	relmq_delivery *ds[3];
	start(say_headers, header);
	for (int i = 0; i < 3; i++)
		ds[i] = message("m", "x", 1);
	int64_t began = relmq__now_ms();
	run(ds, 3);
	cr_expect_eq(ds[0]->verdict, RELMQ_RETRY);
	cr_expect_eq(ds[0]->handler.retry_after_ms, 2000);
	cr_expect_eq(ds[1]->verdict, 0);
	cr_expect(paused_until_ms >= began + 2000 && paused_until_ms <= relmq__now_ms() + 2000);
	run(ds + 1, 2);
	cr_expect_eq(web_requests(&server), 1, "it was asked again before its time");
	for (int i = 0; i < 3; i++)
		relmq__delivery_free(ds[i]);
}

Test(http, retry_after_has_a_bound)
{
	start(say_headers, NULL);
	cr_expect_eq(retry_after("99999999999999999999999"), INT64_C(30) * 86400 * 1000);
	relmq_delivery *next = message("next", "x", 1);
	run(&next, 1);
	int64_t pause_ms = paused_until_ms - relmq__now_ms();
	cr_expect(pause_ms > 3500 * 1000 && pause_ms <= 3600 * 1000, "%lld", (long long) pause_ms);
	relmq__delivery_free(next);
}

static bool say_409(web_caller *c, const web_request *r, const void *arg)
{
	(void) r;
	(void) arg;
	return web_answer(c, 409, "Retry-After: 7\r\n", "");
}

Test(http, a_conflict_delays_its_message_and_not_the_queue)
{
	relmq_delivery *ds[3];
	start(say_409, NULL);
	for (int i = 0; i < 3; i++)
		ds[i] = message("m", "x", 1);
	run(ds, 3);
	cr_expect_eq(paused_until_ms, 0);
	for (int i = 0; i < 3; i++) {
		cr_expect_eq(ds[i]->verdict, RELMQ_RETRY);
		cr_expect_eq(ds[i]->handler.retry_after_ms, 7000);
		relmq__delivery_free(ds[i]);
	}
}

/* The service behind the gateway is down. One failure may be caused by the message; a second one pauses the queue. */
static bool say_502(web_caller *c, const web_request *r, const void *arg)
{
	(void) r;
	(void) arg;
	return web_answer(c, 502, "", "");
}

Test(http, a_gateway_without_a_server_is_not_stormed)
{
	relmq_delivery *ds[10];
	start(say_502, NULL);
	for (int i = 0; i < 10; i++)
		ds[i] = message("m", "x", 1);
	run(ds, 10);
	cr_expect_eq(web_requests(&server), 2);
	cr_expect_gt(paused_until_ms, 0);
	cr_expect_eq(ds[1]->verdict, RELMQ_RETRY);
	cr_expect_eq(ds[2]->verdict, 0);
	for (int i = 0; i < 10; i++)
		relmq__delivery_free(ds[i]);
}

/* --- messages that an answer has -------------------------------------------------------------- */

typedef struct emit_case {
	const char *type, *body;
	relmq_verdict verdict;
	bool emits;
	const char *reason;
} emit_case;

static const emit_case emits[] = {
	{ "application/json", "{\"emit\":[{\"routing_key\":\"mail\",\"body\":\"hi\"}]}", RELMQ_DONE, true, "" },
	{ "Application/JSON;charset=utf-8", "{\"emit\":[{\"routing_key\":\"mail\"}]}", RELMQ_DONE, true, "" },
	{ "text/plain", "{\"emit\":[{\"routing_key\":\"mail\"}]}", RELMQ_RETRY, false,
	    "needs Content-Type: application/json" },
	{ "text/plain", "{\"emit\":[],\"reply\":\"to no saga\",\"verdict\":\"done\"}", RELMQ_DONE, false, "" },
	{ "application/vnd.api+json", "{\"a\":1 \"emit\":[{\"routing_key\":\"m\"}]}", RELMQ_RETRY, false, "a comma" },
	{ "application/hal+json; v=1", "{\"emit\":[{\"routing_key\":\"m\"}]}", RELMQ_DONE, true, "" },
	{ "application/json", "{\"Verdict\":\"Retry\"}", RELMQ_RETRY, false, "another verdict" },
	{ "application/json", "{\"Verdict\":\"Done\",\"Emit\":[{\"routing_key\":\"m\"}]}", RELMQ_DONE, true, "" },
	{ "application/json", "{\"Emit\":[{\"RoutingKey\":\"m\"}]}", RELMQ_RETRY, false, "RoutingKey" },
	{ "application/json", "{\"emits\":[{\"routing_key\":\"m\"}]}", RELMQ_RETRY, false, "call it emit" },
	{ "application/json", " [{\"verdict\":\"retry\"}]", RELMQ_RETRY, false, "another verdict" },
	{ "application/json", "\"{\\u0022verdict\\u0022:\\\"retry\\\"}\"", RELMQ_RETRY, false, "another verdict" },
	{ "text/plain", "\"{\\\"emit\\\":[{}]}\"", RELMQ_RETRY, false, "not inside a string or an array" },
	{ "application/json", "\"{\\\"ok\\\":true}\"", RELMQ_DONE, false, "" },
	{ "application/json", "[{\"id\":1},{\"id\":2}]", RELMQ_DONE, false, "" },
	{ "text/plain", "{status=ok}", RELMQ_DONE, false, "" },
	{ "text/html", "{\"verdict\":\"retry\"}", RELMQ_RETRY, false, "another verdict" },
	{ "application/problem+json", "{\"verdict\":\"reject\"}", RELMQ_RETRY, false, "another verdict" },
	{ "application/json", "{\"id\":\"m\",\"verdict\":\"retry\"}", RELMQ_RETRY, false, "another verdict" },
	{ "application/json", "{\"verdict\":false,\"emit\":[{\"routing_key\":\"m\"}]}", RELMQ_RETRY, false,
	    "another verdict" },
	{ "application/json", "{\"verdict\":\"done\",\"emit\":[{\"routing_key\":\"m\"}]}", RELMQ_DONE, true, "" },
	{ "application/json", "{\"verdict\":null,\"check\":{\"verdict\":\"reject\"}}", RELMQ_DONE, false, "" },
	{ "application/json", "\xef\xbb\xbf{\"a\":NaN,\"emit\" : [{\"routing_key\":\"m,}\\\"\"}],\"b\":\"\xff\"}",
	    RELMQ_DONE, true, "" },
	{ "application/json", "\n\xef\xbb\xbf\xef\xbb\xbf{\"a\":\"\\ud83d\",\"emit\":[{\"routing_key\":\"m\"}]}",
	    RELMQ_DONE, true, "" },
	{ "application/json", "{\"a\":NaN,\"b\":\"emit\"}", RELMQ_DONE, false, "" },
	{ "application/json", "{\"a\":\"emit\",\"b\":{\"emit\":1},\"\\\"emit\":1e999}", RELMQ_DONE, false, "" },
	{ "application/json", "Warning: x {\"emit\":[{\"routing_key\":\"m\"}]}", RELMQ_RETRY, false, "cannot be read" },
	{ "application/json", "{\"a\":\"5\"\",\"emit\":[{\"routing_key\":\"m\"}]}", RELMQ_RETRY, false,
	    "cannot be read" },
	{ "text/plain", "retry\n", RELMQ_RETRY, false, "its body says \"retry\"" },
	{ "text/html", "\xef\xbb\xbf REJECT", RELMQ_RETRY, false, "its body says \"REJECT\"" },
	{ "application/json", "\"retry\"", RELMQ_RETRY, false, "its body says" },
	{ "application/json", "reject", RELMQ_RETRY, false, "its body says" },
	{ "text/plain", "done", RELMQ_DONE, false, "" },
	{ "text/plain", "retry is not needed", RELMQ_DONE, false, "" },
	{ "text/html", "<br />\n<b>Warning</b>: in {closure} \"x<br />\n{\"verdict\":\"retry\"}", RELMQ_RETRY, false,
	    "another verdict" },
	{ "text/html", "Notice: {}{{\"emit\":[{\"routing_key\":\"m\"}]}\nNotice: {}", RELMQ_RETRY, false,
	    "needs Content-Type" },
	{ "text/html", "Warning: x {\"verdict\":\"done\",\"order\":{\"verdict\":1}}", RELMQ_DONE, false, "" },
	{ "text/html", "<p>Thanks {0}</p>", RELMQ_DONE, false, "" },
	{ "text/html", "<!DOCTYPE html><script>a = {\"verdict\":\"liable\"}</script>", RELMQ_DONE, false, "" },
	{ "application/json", "", RELMQ_DONE, false, "" },
	{ "application/json", "OK", RELMQ_DONE, false, "" },
	{ "application/json", "{\"id\":123456789012345678901234567890}", RELMQ_DONE, false, "" },
	{ "application/json", "{\"emit\":[]}", RELMQ_DONE, false, "" },
	{ "application/json", "{\"emit\":null}", RELMQ_DONE, false, "" },
	{ "application/json", "[\"emit\"]", RELMQ_DONE, false, "" },
	{ "application/json", "{\"emit\":[{\"routing_key\":", RELMQ_RETRY, false,
	    "HTTP 200, but its JSON cannot be read" },
	{ "application/json", "{\"reply\":\"ok\" \"emit\":[{\"routing_key\":\"m\"}]}", RELMQ_RETRY, false,
	    "at byte 15: a comma or a closing bracket is expected" },
	{ "application/json", "{\"emit\" [{\"routing_key\":\"m\"}]}", RELMQ_RETRY, false, "a colon is expected" },
	{ "application/json", "{'emit':[{'routing_key':'m'}]}", RELMQ_RETRY, false, "a name in double quotes" },
	{ "application/json", "{\"a\":[},\"emit\":[{\"routing_key\":\"m\"}]}", RELMQ_RETRY, false,
	    "a value is expected" },
	{ "application/json", "{\"emit\":[{\"routing_key\":\"m\"}],\"emit\":[]}", RELMQ_RETRY, false, "occurs twice" },
	{ "application/json", "{}{\"emit\":[{\"routing_key\":\"m\"}]}", RELMQ_RETRY, false, "more text follows" },
	{ "application/json", "[1]{\"emit\":[{\"routing_key\":\"m\"}]}", RELMQ_RETRY, false, "more text follows" },
	{ "application/json", "Fatal error: out of memory", RELMQ_RETRY, false, "more text follows" },
	{ "application/json", "{\"emit\":}", RELMQ_RETRY, false, "a value is expected" },
	{ "application/json", "{\"emit\":[NaN]}", RELMQ_RETRY, false, "emit is invalid" },
	{ "application/json", "{\"\\u0065mit\":[{\"routing_key\":\"m\"}]}", RELMQ_DONE, true, "" },
	{ "application/json", "{\"emit\":[{\"body\":5}]}", RELMQ_RETRY, false, "HTTP 200, but its JSON emit[0]" },
};

static bool say_emit(web_caller *c, const web_request *r, const void *arg)
{
	char header[128];
	const emit_case *said = arg;
	(void) r;
	(void) snprintf(header, sizeof(header), "Content-Type: %s\r\n", said->type);
	return web_answer(c, 200, header, said->body);
}

Test(http, messages_to_be_sent)
{
	start(say_emit, NULL);
	for (size_t i = 0; i < sizeof(emits) / sizeof(emits[0]); i++) {
		relmq_delivery *d = message("id", "x", 1);
		web_tell(&server, &emits[i]);
		run(&d, 1);
		cr_expect_eq(d->verdict, emits[i].verdict, "%s: %s", emits[i].body, d->reason);
		cr_expect_eq(d->handler.emit != NULL, emits[i].emits, "%s", emits[i].body);
		cr_expect_not_null(strstr(d->reason, emits[i].reason), "%s", d->reason);
		relmq__delivery_free(d);
	}
}

static bool say_zstd(web_caller *c, const web_request *r, const void *arg)
{
	static const char text[] = OK JSON "Content-Encoding: zstd\r\nContent-Length: 39\r\n\r\n"
	                                   "\x28\xb5\x2f\xfd\x20\x1e\xf1\0\0{\"emit\":[{\"routing_key\":\"m\"}]}";
	(void) r;
	(void) arg;
	return web_say(c, text, sizeof(text) - 1);
}

Test(http, another_compression_is_refused_with_its_cause)
{
	start(say_zstd, NULL);
	relmq_delivery *d = message("id", "x", 1);
	run(&d, 1);
	cr_expect_eq(d->verdict, RELMQ_RETRY);
	cr_expect_not_null(strstr(d->reason, "relmq knows gzip and deflate"), "%s", d->reason);
	relmq__delivery_free(d);
}

static void expect_typed(const char *type, const char *header, const void *body, size_t len, const char *reason)
{
	const char *lines[] = { OK, type, header, "\r\n" };
	relmq__http_answer a = { 0 };
	relmq_delivery *d = message("id", "x", 1);
	for (size_t i = 0; i < 4; i++)
		cr_assert(relmq__http_answer_header(&a, lines[i], strlen(lines[i])));
	(void) (relmq__http_answer_body(&a, body, 1) && relmq__http_answer_body(&a, (const char *) body + 1, len - 1));
	relmq__delivery_move(d, RELMQ__DELIVERY_CLAIMED);
	relmq__delivery_move(d, RELMQ__DELIVERY_IN_CALL);
	relmq__http_answer_apply(&a, d);
	cr_expect_eq(d->handler.emit != NULL, reason[0] == '\0', "%s", d->reason);
	cr_expect_eq(d->verdict == RELMQ_REJECT, strstr(reason, "MiB") != NULL, "%s", d->reason);
	cr_expect_not_null(strstr(d->reason, reason), "%s", d->reason);
	relmq__http_answer_free(&a);
	relmq__delivery_free(d);
}

static void expect_json(const char *header, const void *body, size_t len, const char *reason)
{
	expect_typed(JSON, header, body, len, reason);
}

Test(http, emit_is_found_in_a_long_or_packed_body)
{
	static Bytef packed[MIB / 16];
	uLongf len = sizeof(packed);
	relmq__buf body = { 0 };
	relmq__buf_addf(&body, "{\"text\":\"%*s\",\"emit\":[{\"routing_key\":\"mail\"}]}", MIB + 1, "");
	cr_assert_eq(compress(packed, &len, (const Bytef *) body.data, body.len), Z_OK);
	expect_json("Content-Encoding: utf-8\r\n", body.data, body.len, "");
	expect_json("Content-Encoding: gzip\r\n", body.data, body.len, "not compressed");
	expect_json("A: b\r\n", "{\"emit\":[{\"routing_key\":\"m\"}]}", 31, ""); /* with its NUL */
	expect_json("A: b\r\n", packed, len, "send Content-Encoding");
	expect_json("Content-Encoding: deflate\r\n", packed, len, "");
	expect_typed(
	    "Content-Type: text/plain\r\n", "Content-Encoding: deflate\r\n", packed, len, "needs Content-Type");
	expect_typed("Content-Type: text/plain\r\n", "A: b\r\n", body.data, body.len, "needs Content-Type");
	expect_json("Content-Encoding: br\r\n", packed, len, "cannot be decompressed");
	expect_json("Content-Encoding: gzip\r\n", "\x1f no", 4, "is damaged");
	relmq__buf_reset(&body);
	relmq__buf_addf(&body, "{\"emit\":[%*s]}", MIB + 1, "");
	expect_json("A: b\r\n", body.data, body.len, "more than 1 MiB");

	relmq__buf_reset(&body);
	relmq__buf_addf(&body, "[%*s", 64 * MIB, "");
	expect_json("A: b\r\n", body.data, body.len, "longer than 64 MiB");
	len = sizeof(packed);
	cr_assert_eq(compress(packed, &len, (const Bytef *) body.data, 33 * MIB), Z_OK);
	expect_json("Content-Encoding: deflate\r\n", packed, len, "more than 32 MiB");
	relmq__buf_free(&body);
}
