/* tests/unit/handlers/test_http_requests.c - the requests of the http kind: content, connections, outages, and
 * configured headers. */
#include <criterion/criterion.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>

#include "base/clock.h"
#include "consumer/handlers/http/http.h"
#include "support/env/scratch.h"
#include "support/handlers/testhttp.h"

static void tear_down(void)
{
	http_tear_down();
	scratch_remove();
}

TestSuite(http, .init = http_set_up, .fini = tear_down, .timeout = 30);

/* --- connections ------------------------------------------------------------------------------ */

static bool be_fine(web_caller *c, const web_request *r, const void *arg)
{
	const bool *stays = arg;
	(void) r;
	return web_answer(c, 200, "", "fine") && (stays == NULL || *stays);
}

static void expect_all_done(int count)
{
	relmq_delivery *ds[20];
	for (int i = 0; i < count; i++)
		ds[i] = message("m", "x", 1);
	run(ds, (size_t) count);
	for (int i = 0; i < count; i++) {
		cr_expect_eq(ds[i]->verdict, RELMQ_DONE, "%d: %s", i, ds[i]->reason);
		relmq__delivery_free(ds[i]);
	}
}

Test(http, one_connection_for_all)
{
	start(be_fine, NULL);
	expect_all_done(20);
	expect_all_done(20);
	cr_expect_eq(web_callers(&server), 1);
	cr_expect_eq(web_requests(&server), 40);
}

/* The server gives no notice, so each message finds a connection that is closed or closing. */
Test(http, a_server_that_closes_after_each_answer)
{
	static bool stays; /* the server's threads may outlive this function */
	start(be_fine, &stays);
	for (int i = 0; i < 20; i++)
		expect_all_done(20);
	cr_expect_geq(web_callers(&server), 400);
}

Test(http, a_server_that_was_started_anew_meanwhile)
{
	start(be_fine, NULL);
	expect_all_done(3);
	web_stop(&server);
	web_start(&server);
	expect_all_done(3);
	cr_expect_eq(web_requests(&server), 6);
	cr_expect_eq(paused_until_ms, 0);
}

Test(http, a_server_that_is_away_costs_no_attempt, SLOW)
{
	relmq_delivery *ds[3];
	start(be_fine, NULL);
	expect_all_done(1);
	web_stop(&server);
	for (int i = 0; i < 3; i++)
		ds[i] = message("m", "x", 1);
	for (int i = 0; i < 3; i++) {
		int64_t began = relmq__now_ms();
		run(ds, 3);
		cr_expect_gt(paused_until_ms, began);
		cr_expect_lt(paused_until_ms, began + INT64_C(6000) * RELMQ_TEST_SLOWER);
		for (int j = 0; j < 3; j++)
			cr_expect_eq(ds[j]->verdict, 0, "%s", ds[j]->reason);
	}
	web_start(&server);
	run(ds, 3);
	for (int i = 0; i < 3; i++) {
		cr_expect_eq(ds[i]->verdict, RELMQ_DONE);
		relmq__delivery_free(ds[i]);
	}
	cr_expect_eq(web_requests(&server), 4);
}

/* The second message crashes the server. On a reused connection that resembles an outage, but not when it happens
 * again on a new connection. */
static bool end_the_server(web_caller *c, const web_request *r, const void *arg)
{
	(void) arg;
	if (r->number == 1)
		return web_answer(c, 200, "", "");
	(void) shutdown(server.listener, SHUT_RDWR);
	return false;
}

Test(http, a_message_that_ends_the_server_is_charged)
{
	start(end_the_server, NULL);
	expect_all_done(1);
	relmq_delivery *d = message("poison", "x", 1);
	run(&d, 1);
	cr_expect_eq(d->verdict, 0, "%d %s", d->verdict, d->reason);
	cr_expect(d->worker.isolated);
	cr_expect_gt(paused_until_ms, 0);
	web_stop(&server);
	web_start(&server);
	run(&d, 1);
	cr_expect_eq(d->verdict, RELMQ_RETRY, "%d %s", d->verdict, d->reason);
	relmq__delivery_free(d);
}

static bool be_slow(web_caller *c, const web_request *r, const void *arg)
{
	(void) arg;
	(void) r;
	(void) poll(NULL, 0, 1200);
	return web_answer(c, 200, "", "");
}

Test(http, leases_are_kept_during_a_request, SLOW)
{
	start(be_slow, NULL);
	expect_all_done(1);
	cr_expect_geq(ticks, 2);
}

/* --- what is sent ----------------------------------------------------------------------------- */

static const web_request *send_one(relmq_delivery *d)
{
	run(&d, 1);
	cr_assert_eq(d->verdict, RELMQ_DONE, "%s", d->reason);
	relmq__delivery_free(d);
	return web_request_at(&server, web_requests(&server));
}

static void expect_header(const web_request *r, const char *name, const char *value)
{
	cr_expect_str_eq(web_header(r, name), value, "%s:\n%s", name, r->head.data);
}

Test(http, bodies_byte_for_byte)
{
	static char large[16 * MIB];
	static const char strange[] = "\0\xff\xc3\x28\r\n\r\n\x80";
	const struct {
		const char *bytes;
		size_t len;
	} bodies[] = { { "", 0 }, { strange, sizeof(strange) }, { large, sizeof(large) } };
	for (size_t i = 0; i < sizeof(large); i++)
		large[i] = (char) (i * 31 + i / 65536);
	start(be_fine, NULL);
	for (size_t i = 0; i < sizeof(bodies) / sizeof(bodies[0]); i++) {
		const web_request *r = send_one(message("m", bodies[i].bytes, bodies[i].len));
		cr_expect_eq(r->body.len, bodies[i].len);
		cr_expect(bodies[i].len == 0 || memcmp(r->body.data, bodies[i].bytes, bodies[i].len) == 0);
		expect_header(r, "Expect", "");
		expect_header(r, "Content-Type", "application/octet-stream");
	}
	cr_expect_eq(web_callers(&server), 1);
}

static amqp_bytes_t bytes_of(relmq_delivery *d, const char *text, size_t len)
{
	return relmq__msg_bytes(d->msg, text, len);
}

static void add_header(relmq_delivery *d, const char *name, amqp_field_value_t value)
{
	amqp_table_entry_t e = { amqp_cstring_bytes(name), value };
	cr_assert(relmq__msg_edit_headers(d->msg, NULL, 0, &e, 1));
}

static void add_text(relmq_delivery *d, const char *name, const char *text, size_t len)
{
	amqp_field_value_t v = { .kind = AMQP_FIELD_KIND_UTF8 };
	v.value.bytes = bytes_of(d, text, len);
	add_header(d, name, v);
}

Test(http, the_request_tells_of_the_message)
{
	amqp_field_value_t number = { .kind = AMQP_FIELD_KIND_I64 };
	amqp_field_value_t yes = { .kind = AMQP_FIELD_KIND_BOOLEAN };
	number.value.i64 = 1700000000123456;
	yes.value.boolean = 1;
	start(be_fine, NULL);
	relmq_delivery *d = message("0190-abc", "{}", 2);
	d->msg->props._flags |= AMQP_BASIC_TYPE_FLAG | AMQP_BASIC_CONTENT_TYPE_FLAG;
	d->msg->props.type = bytes_of(d, "order.placed", 12);
	d->msg->props.content_type = bytes_of(d, "application/json; charset=utf-8", 31);
	d->attempt = 3;
	d->msg->props._flags |= AMQP_BASIC_REPLY_TO_FLAG | AMQP_BASIC_CORRELATION_ID_FLAG;
	d->msg->props.reply_to = bytes_of(d, "a\r\nb", 4);
	d->msg->props.correlation_id = bytes_of(d, "c", 1);
	add_text(d, "x-relmq-key", "Zo\xc3\xab 100%", 9);
	add_text(d, "x-relmq-reason", "internal", 8);
	add_text(d, "traceparent", "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01", 55);
	add_text(d, "tracestate", "a=1, b=2", 8);
	add_text(d, "baggage", "u=A%20L", 7);
	add_text(d, "Tenant", "acme", 4);
	add_text(d, "empty", "", 0);
	add_header(d, "x-relmq-created-us", number);
	add_header(d, "vip", yes);
	const web_request *r = send_one(d);
	cr_expect_eq(strncmp(r->head.data, "POST /hooks/orders?a=b HTTP/1.1\r\n", 33), 0, "%s", r->head.data);
	expect_header(r, "Content-Type", "application/json; charset=utf-8");
	expect_header(r, "Idempotency-Key", "0190-abc");
	expect_header(r, "X-Relmq-Id", "0190-abc");
	expect_header(r, "X-Relmq-Key", "Zo%C3%AB%20100%25");
	expect_header(r, "X-Relmq-Type", "order.placed");
	expect_header(r, "X-Relmq-Reply-To", "a%0D%0Ab");
	expect_header(r, "X-Relmq-Correlation-Id", "c");
	expect_header(r, "X-Relmq-Queue", "orders");
	expect_header(r, "X-Relmq-Attempt", "3");
	expect_header(r, "X-Relmq-Created-Us", "1700000000123456");
	expect_header(r, "traceparent", "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01");
	expect_header(r, "tracestate", "a=1, b=2");
	expect_header(r, "baggage", "u=A%20L");
	expect_header(r, "X-Relmq-Header-Tenant", "acme");
	expect_header(r, "X-Relmq-Header-vip", "true");
	cr_expect_not_null(strstr(r->head.data, "X-Relmq-Header-empty:\r\n"), "%s", r->head.data);
	cr_expect_null(strstr(r->head.data, "internal"), "%s", r->head.data);
}

Test(http, an_event_of_another_type_is_not_wrapped)
{
	static char source[] = "/shop";
	static const char event[] = "{\"specversion\":\"1.0\",\"id\":\"e\",\"source\":\"/s\",\"type\":\"t\"}";
	static const char other[] = "{\"specversion\":\"1.0\",\"id\":\"e\"}";
	start(be_fine, NULL);
	expect_header(send_one(message("m", event, strlen(event))), "Content-Type", "application/octet-stream");
	queue.handler.cloudevents_source = source;
	const web_request *r = send_one(message("m", event, strlen(event)));
	expect_header(r, "Content-Type", "application/cloudevents+json");
	expect_header(r, "ce-id", "");
	expect_header(send_one(message("m", other, strlen(other))), "ce-id", "m");
}

/* Every text of the message tries to inject a header. */
#define EVIL "x\r\nEvil: 1\n\rEvil: 2\0\x7f\x80\r\n\r\nPOST /evil HTTP/1.1\r\n\r\n"

Test(http, nothing_in_a_message_begins_a_header)
{
	const size_t len = sizeof(EVIL) - 1;
	start(be_fine, NULL);
	relmq_delivery *d = message("id", "x", 1);
	d->msg->props._flags |= AMQP_BASIC_TYPE_FLAG | AMQP_BASIC_CONTENT_TYPE_FLAG;
	d->msg->props.message_id = d->msg->props.type = d->msg->props.content_type = bytes_of(d, EVIL, len);
	add_text(d, "x-relmq-key", EVIL, len);
	add_text(d, "traceparent", EVIL, len);
	add_text(d, "plain", EVIL, len);
	add_text(d, "a b:\r\nEvil", "1", 1);
	add_text(d, "Evil: 3\r\nx", EVIL, len);
	const web_request *r = send_one(d);
	cr_expect_null(strstr(r->head.data, "\nEvil"), "%s", r->head.data);
	cr_expect_null(strstr(r->head.data, "\rEvil"), "%s", r->head.data);
	cr_expect_eq(r->body.len, 1);
	cr_expect_eq(web_requests(&server), 1);
	cr_expect_eq(strncmp(web_header(r, "X-Relmq-Key"), "x%0D%0AEvil:%201%0A%0DEvil:%202%00%7F%80%0D%0A", 45), 0,
	    "%s", web_header(r, "X-Relmq-Key"));
	expect_header(r, "X-Relmq-Header-a%20b%3A%0D%0AEvil", "1");
}

/* For a blank content type libcurl would send a default of its own. */
Test(http, a_blank_content_type_is_none)
{
	start(be_fine, NULL);
	relmq_delivery *d = message("id", "x", 1);
	d->msg->props._flags |= AMQP_BASIC_CONTENT_TYPE_FLAG;
	d->msg->props.content_type = bytes_of(d, "  ", 2);
	expect_header(send_one(d), "Content-Type", "application/octet-stream");
}

/* --- configuration ---------------------------------------------------------------------------- */

Test(http, headers_of_a_file)
{
	static char file[128];
	(void) snprintf(file, sizeof(file), "%s",
	    scratch_text("headers", "# for the shop\n\nAuthorization: Bearer s3cret\r\nHost: shop\n"));
	queue.handler.headers_file = file;
	start(be_fine, NULL);
	const web_request *r = send_one(message("id", "x", 1));
	expect_header(r, "Authorization", "Bearer s3cret");
	expect_header(r, "Host", "shop");
}

static const struct {
	const char *text, *why;
} bad_files[] = {
	{ "Authorization Bearer s3cret\n", "line 1 is not of the form Name: value" },
	{ "\nA: b\n: s3cret\n", "line 3 is not of the form Name: value" },
	{ "Authorization:\n", "line 1 is not of the form Name: value" },
	{ "A: s3cret\rB: c\n", "line 1 has a control character" },
	{ "content-type: s3cret\n", "line 1 has a header that relmq-consumer sets itself" },
	{ "X-Relmq-Id: s3cret", "line 1 has a header that relmq-consumer sets itself" },
};

Test(http, a_bad_header_line_is_named_and_not_shown)
{
	static char file[128], address[] = "https://shop/x";
	queue.handler.url = address;
	for (size_t i = 0; i < sizeof(bad_files) / sizeof(bad_files[0]); i++) {
		relmq__error err = {};
		(void) snprintf(file, sizeof(file), "%s", scratch_text("headers", bad_files[i].text));
		queue.handler.headers_file = file;
		cr_expect_eq(relmq__handler_http_open(&handler, &queue, &err), RELMQ_ECONFIG);
		cr_expect_not_null(strstr(err.text, "handler.headers_file: "), "%s", err.text);
		cr_expect_not_null(strstr(err.text, bad_files[i].why), "%s", err.text);
		cr_expect_null(strstr(err.text, "s3cret"), "%s", err.text);
	}
}
