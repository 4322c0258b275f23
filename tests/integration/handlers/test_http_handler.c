/* tests/integration/handlers/test_http_handler.c - relmq-consumer with the http kind: attempts during an outage,
 * requests repeated after a crash, TLS, and examples/http. tests/unit/handlers/test_http.c covers single answers. */
#include <criterion/criterion.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <unistd.h>

#include "support/consumer/testconsumer.h"
#include "support/fakes/fakeweb.h"
#include "support/handlers/testexec.h"
#include "support/outbox/testoutbox.h"

static env e;
static web server;
static proc consumer;
static char handler[1024];

static void open_env(void)
{
	(void) setenv("no_proxy", "*", 1);
	(void) signal(SIGPIPE, SIG_IGN);
}

static void close_env(void)
{
	proc_kill(&consumer);
	if (server.port != 0)
		web_stop(&server);
	web_free(&server);
	consumer_close(&e);
}

TestSuite(http_handler, .init = open_env, .fini = close_env, .timeout = 120);

/* `more`: further keys of the handler, after its url. */
static void open_with(const setup *s, const char *scheme, const char *host, const char *more)
{
	setup own = *s;
	(void) snprintf(handler, sizeof(handler), "{\"kind\":\"http\",\"url\":\"%s://%s:%lld/hooks/orders\"%s}", scheme,
	    host, (long long) server.port, more);
	own.handler = handler;
	consumer_open(&e, &own);
}

static bool be_fine(web_caller *c, const web_request *r, const void *arg)
{
	(void) r;
	(void) arg;
	return web_answer(c, 200, "", "fine");
}

static void start_server(web_script script)
{
	server.script = script;
	web_start(&server);
}

/* How often a message of this id was POSTed. */
static int posted(const char *id)
{
	int n = 0;
	for (int i = 1; i <= web_requests(&server); i++)
		n += strcmp(web_header(web_request_at(&server, i), "Idempotency-Key"), id) == 0;
	return n;
}

static void expect_nothing_left(void)
{
	consumer_stop(&consumer);
	cr_expect_eq(env_ready(&e, e.queue), 0);
	cr_expect_eq(env_ready(&e, parked(&e)), 0);
}

/* --- no failures ------------------------------------------------------------------------------ */

Test(http_handler, each_message_once_and_in_the_order_of_its_key, QUICK)
{
	enum { COUNT = 500, KEYS = 7 };
	int last[KEYS] = { 0 };
	start_server(be_fine);
	open_with(&(setup){ .consumer = "\"workers\":3" }, "http", "127.0.0.1", "");
	put_numbered(&e, e.queue, 1, COUNT, KEYS, NULL);
	consumer = consumer_start(&e, NULL);
	EVENTUALLY(SOON_MS, web_requests(&server) >= COUNT);
	expect_nothing_left();
	cr_expect_eq(consumer_total(&consumer, "effects"), COUNT);
	cr_expect_eq(web_requests(&server), COUNT);
	cr_expect_leq(web_callers(&server), 3);
	for (int i = 1; i <= COUNT; i++) {
		const web_request *r = web_request_at(&server, i);
		int number;
		cr_assert_eq(sscanf(web_header(r, "X-Relmq-Id"), "m-%d", &number), 1);
		cr_expect_gt(number, last[number % KEYS], "%d after %d", number, last[number % KEYS]); /* in order */
		last[number % KEYS] = number;
	}
}

/* --- outages ---------------------------------------------------------------------------------- */

/* The messages have only one attempt, and the consumer is killed during the outage. */
Test(http_handler, a_server_that_is_away_costs_no_attempt)
{
	enum { COUNT = 50 };
	start_server(be_fine);
	open_with(&(setup){ .consumer = "\"lease\":\"1s\"", .queue = "\"max_attempts\":1" }, "http", "localhost", "");
	web_stop(&server);
	put_numbered(&e, e.queue, 1, COUNT, 1, NULL);
	consumer = consumer_start(&e, "defer.rows_max=0"); /* the messages stay in the prefetch */
	EVENTUALLY(SOON_MS, proc_said(&consumer, "http: http://localhost:"));
	proc_kill(&consumer);
	consumer = consumer_start(&e, "defer.rows_max=0");
	/* Redelivered messages are isolated, and each start of one is counted. */
	EVENTUALLY(SOON_MS, env_number(&e, "SELECT MAX(epoch) FROM message_inbox") >= 6);
	web_start(&server);
	EVENTUALLY(SOON_MS, web_requests(&server) >= COUNT);
	expect_nothing_left();
	cr_expect(proc_said(&consumer, "the server is back after"));
	cr_expect_eq(consumer_total(&consumer, "retried"), 0);
	cr_expect_eq(consumer_total(&consumer, "parked"), 0);
	cr_expect_eq(web_requests(&server), COUNT);
}

static bool be_busy_twice(web_caller *c, const web_request *r, const void *arg)
{
	(void) arg;
	return web_answer(c, r->number < 3 ? 503 : 200, r->number < 3 ? "Retry-After: 1\r\n" : "", "");
}

/* The first delay of `tiers` would be over too early. */
Test(http_handler, not_before_the_time_of_retry_after, QUICK)
{
	start_server(be_busy_twice);
	open_with(&(setup){ .tiers = "\"200ms\",\"1s\"", .queue = "\"outage_limit\":\"0s\"" }, "http", "127.0.0.1", "");
	put(&e, e.queue, &(note){ .id = "patient", .key = "k" }, 1);
	consumer = consumer_start(&e, NULL);
	EVENTUALLY(SOON_MS, web_requests(&server) == 3);
	expect_nothing_left();
	for (int i = 1; i < 3; i++)
		cr_expect_geq(web_request_at(&server, i + 1)->at_ms - web_request_at(&server, i)->at_ms, 990);
	cr_expect_str_eq(web_header(web_request_at(&server, 3), "X-Relmq-Attempt"), "3");
	cr_expect_eq(consumer_total(&consumer, "retried"), 2);
}

/* The first request outlasts handler_timeout, the second finds it running, the third gets its answer. */
static bool be_slow_then_in_conflict(web_caller *c, const web_request *r, const void *arg)
{
	(void) arg;
	if (r->number > 1)
		return web_answer(c, r->number == 2 ? 409 : 200, "", "");
	web_stall(c);
	return false;
}

Test(http_handler, a_request_that_is_still_running_is_asked_again)
{
	start_server(be_slow_then_in_conflict);
	open_with(&(setup){ .queue = "\"handler_timeout\":\"1s\"" }, "http", "127.0.0.1", "");
	put(&e, e.queue, &(note){ .id = "slow", .key = "k" }, 1);
	consumer = consumer_start(&e, NULL);
	EVENTUALLY(SOON_MS, inbox_done(&e) == 1 || env_ready(&e, parked(&e)) > 0);
	expect_nothing_left();
	cr_expect_geq(posted("slow"), 3);
	cr_expect_eq(consumer_total(&consumer, "effects"), 1);
}

static bool reject(web_caller *c, const web_request *r, const void *arg)
{
	(void) r;
	(void) arg;
	return web_answer(c, 422, "", "no such\norder\n");
}

Test(http_handler, what_is_rejected_is_parked_with_the_answer)
{
	start_server(reject);
	open_with(&(setup){ 0 }, "http", "127.0.0.1", "");
	put(&e, e.queue, &(note){ .id = "wrong", .key = "k" }, 1);
	consumer = consumer_start(&e, NULL);
	EVENTUALLY(SOON_MS, env_ready(&e, parked(&e)) == 1);
	relmq__msg *msg = env_get(&e, parked(&e));
	cr_expect_str_eq(header_of(msg, "x-relmq-reason"), "HTTP 422: no such\norder");
	relmq__msg_free(msg);
	EVENTUALLY(SOON_MS, proc_said(&consumer, "HTTP 422; see relmq trace"));
	cr_expect_not(proc_said(&consumer, "no such"));
	expect_nothing_left();
}

/* --- crashes and what an answer sends --------------------------------------------------------- */

static bool say_emit(web_caller *c, const web_request *r, const void *arg)
{
	char body[200];
	(void) arg;
	(void) snprintf(body, sizeof(body), "{\"emit\":[{\"routing_key\":\"mail\",\"key\":\"anna\",\"body\":\"%s\"}]}",
	    web_header(r, "Idempotency-Key"));
	return web_answer(c, 200, "Content-Type: application/json\r\n", body);
}

Test(http_handler, a_crash_behind_the_answer_repeats_it_and_sends_once, GATE)
{
	start_server(say_emit);
	open_with(&(setup){ .consumer = "\"lease\":\"1s\"" }, "http", "127.0.0.1", "");
	put(&e, e.queue, &(note){ .id = "first", .key = "k" }, 1);
	consumer = consumer_start(&e, "consumer.external_ran=kill@1");
	cr_assert_eq(proc_wait(&consumer, SOON_MS), 128 + SIGKILL, "%s", proc_log(&consumer));
	cr_expect_eq(posted("first"), 1);
	cr_expect_eq(outbox_rows(&e), 0);
	consumer = consumer_start(&e, NULL);
	EVENTUALLY(SOON_MS, outbox_rows(&e) == 1);
	expect_nothing_left();
	cr_expect_eq(posted("first"), 2);
	char *row = env_text(&e, "SELECT CONCAT_WS('|', routing_key, business_key, payload) FROM message_outbox");
	cr_expect_str_eq(row, "mail|anna|first");
	free(row);
	cr_expect_eq(
	    env_number(&e, "SELECT msg_id LIKE '________-____-7___-____-____________' FROM message_outbox"), 1);
}

Test(http_handler, an_emitted_message_gets_a_derived_id_on_request)
{
	start_server(say_emit);
	open_with(&(setup){ .consumer = "\"written_ids\":\"derived\"" }, "http", "127.0.0.1", "");
	put(&e, e.queue, &(note){ .id = "first" }, 1);
	consumer = consumer_start(&e, NULL);
	EVENTUALLY(SOON_MS, outbox_rows(&e) == 1);
	expect_nothing_left();
	cr_expect_eq(env_number(&e, "SELECT msg_id LIKE 'first/1.____________' FROM message_outbox"), 1);
}

/* --- TLS -------------------------------------------------------------------------------------- */

typedef struct tls_case {
	const char *host, *cert; /* the host to call, and the server's certificate; NULL: no TLS */
	const char *authority;
	const char *certificate; /* the client's; "": none, though the server asks; NULL: not asked for */
	const char *said;        /* expected in the log; NULL: the request succeeds */
} tls_case;

static const tls_case tls_cases[] = {
	{ "localhost", "good.pem", "ca.pem", NULL, NULL },
	{ "localhost", "good.pem", "ca.pem", "client", NULL },
	{ "127.0.0.1", "good.pem", "ca.pem", NULL, "127.0.0.1" },
	{ "localhost", "good.pem", "other-ca.pem", NULL, "certificate" },
	{ "localhost", "expired.pem", "ca.pem", NULL, "expired" },
	{ "localhost", "good.pem", "ca.pem", "", "is handler.tls.cert_file what it wants?" },
	{ "localhost", NULL, "ca.pem", NULL, "wrong version number" },
};

static char *tls_file(const char *name, const char *end)
{
	static char paths[8][512];
	static unsigned next;
	char *path = paths[next++ % 8];
	(void) snprintf(path, sizeof(paths[0]), "%s/%s%s", getenv("RELMQ_TLS_DIR"), name, end);
	return path;
}

static void serve_tls(const tls_case *t)
{
	server.cert_file = t->cert != NULL ? tls_file(t->cert, "") : NULL;
	server.key_file = tls_file("server.key", "");
	server.ca_file = t->certificate != NULL ? tls_file("ca.pem", "") : NULL;
	start_server(be_fine);
}

static void open_tls(const tls_case *t)
{
	char more[900], own[600] = "";
	if (t->certificate != NULL && t->certificate[0] != '\0')
		(void) snprintf(own, sizeof(own), ",\"cert_file\":\"%s\",\"key_file\":\"%s\"",
		    tls_file(t->certificate, ".pem"), tls_file(t->certificate, ".key"));
	(void) snprintf(more, sizeof(more), ",\"tls\":{\"ca_file\":\"%s\"%s}", tls_file(t->authority, ""), own);
	open_with(&(setup){ .queue = "\"max_attempts\":1" }, "https", t->host, more);
}

static void try_tls(const tls_case *t)
{
	serve_tls(t);
	open_tls(t);
	put(&e, e.queue, &(note){ .id = "sealed", .key = "k" }, 1);
	consumer = consumer_start(&e, NULL);
	if (t->said == NULL) {
		EVENTUALLY(SOON_MS, web_requests(&server) == 1);
		expect_nothing_left();
		return;
	}
	EVENTUALLY(SOON_MS, proc_said(&consumer, "trying again with backoff"));
	cr_expect(proc_said(&consumer, t->said), "%s", proc_log(&consumer));
	consumer_stop(&consumer);
	/* libmysqlclient encrypts by default, and would take libcurl's errors in OpenSSL for its own. */
	cr_expect_not(proc_said(&consumer, "error 2013"), "%s", proc_log(&consumer));
	cr_expect_eq(web_requests(&server), 0, "something was said to a stranger");
	EVENTUALLY(SOON_MS, /* the message has lost no attempt */
	    env_ready(&e, e.queue) + env_number(&e, "SELECT COUNT(*) FROM message_deferred WHERE attempts = 0") == 1);
}

Test(http_handler, tls)
{
	for (size_t i = 0; i < sizeof(tls_cases) / sizeof(tls_cases[0]); i++) {
		try_tls(&tls_cases[i]);
		if (i + 1 == sizeof(tls_cases) / sizeof(tls_cases[0]))
			return; /* close_env cleans up the last case */
		web_stop(&server);
		web_free(&server);
		memset(&server, 0, sizeof(server));
		consumer_close(&e);
	}
}

/* --- the example ------------------------------------------------------------------------------ */

#define EXAMPLE RELMQ_SOURCE_DIR "/examples/http"

static proc receiver;

/* Starts receiver.py as the example's README does. */
static void start_receiver(const char *port)
{
	static char database[400];
	(void) snprintf(database, sizeof(database), "%s/%s.shipments", e.dir, e.name);
	(void) snprintf(receiver.log, sizeof(receiver.log), "%s/%s.receiver.log", e.dir, e.name);
	(void) unlink(receiver.log);
	receiver.pid = fork();
	if (receiver.pid == 0) {
		(void) prctl(PR_SET_PDEATHSIG, SIGKILL);
		(void) (freopen(receiver.log, "w", stdout) && freopen(receiver.log, "a", stderr));
		(void) execl(EXAMPLE "/receiver.py", "receiver.py", port, database, NULL);
		_exit(127);
	}
	EVENTUALLY(SOON_MS, proc_said(&receiver, "listening on port "));
}

static void read_port(char port[16])
{
	char *log = proc_log(&receiver);
	cr_assert_eq(sscanf(log, "listening on port %15[0-9]", port), 1, "%s", log);
	free(log);
}

/* The example's configuration, on this test's servers and tables. */
static void configure_example(const char *port)
{
	char line[2048];
	(void) snprintf(line, sizeof(line),
	    "sed 's/@MYSQL_PORT@/%lld/; s/@AMQP_PORT@/%lld/; s/@HTTP_PORT@/%s/;"
	    " s/\"database\": \"relmq\"/\"database\": \"%s\"/' " EXAMPLE "/relmq.json.in > %s && cp " EXAMPLE
	    "/receiver.headers %s",
	    (long long) e.settings.mysql.port, (long long) e.settings.rabbitmq.port, port, e.name, e.config, e.dir);
	cr_assert_eq(system(line), 0, "%s", line);
}

static void put_orders(int count)
{
	char ids[100][24], bodies[100][80];
	note notes[100] = { { 0 } };
	for (int i = 0; i < count; i++) {
		(void) snprintf(ids[i], sizeof(ids[i]), "order-%d", i);
		(void) snprintf(bodies[i], sizeof(bodies[i]), "{\"order_id\": %d, \"customer\": \"c-%d\"}", i, i % 9);
		notes[i] = (note){ .id = ids[i], .key = ids[i], .body = amqp_cstring_bytes(bodies[i]) };
	}
	put(&e, e.queue, notes, (size_t) count);
}

static void expect_shipped(const char *port, const char *what)
{
	char line[128], said[256] = "";
	(void) snprintf(line, sizeof(line), "curl -s http://127.0.0.1:%s/", port);
	FILE *curl = popen(line, "r");
	cr_assert_not_null(curl);
	(void) !fgets(said, sizeof(said), curl);
	(void) pclose(curl);
	cr_expect_str_eq(said, what);
}

/* The consumer and the service are both killed while they work. */
Test(http_handler, the_example_ships_each_order_once)
{
	enum { COUNT = 100 };
	char port[16], *output;
	consumer_open(&e, &(setup){ .undeclared = true });
	start_receiver("0");
	read_port(port);
	configure_example(port);
	(void) snprintf(e.queue, sizeof(e.queue), "paid");
	cr_assert_eq(env_run(&e, &output, DECLARE, NULL), 0, "%s", output);
	free(output);
	put_orders(COUNT);
	consumer = consumer_start(&e, "consumer.external_ran=kill@4");
	cr_assert_eq(proc_wait(&consumer, SOON_MS), 128 + SIGKILL, "%s", proc_log(&consumer));
	consumer = consumer_start(&e, NULL);
	EVENTUALLY(SOON_MS, outbox_rows(&e) > 0);
	proc_kill(&receiver);
	start_receiver(port);
	EVENTUALLY(SOON_MS, outbox_rows(&e) == COUNT);
	expect_nothing_left();
	expect_shipped(port, "{\"shipments\": 100, \"orders\": 100}");
	proc_kill(&receiver);
	static const char *const others[] = { "mails", "mails.parked" };
	for (size_t i = 0; i < sizeof(others) / sizeof(others[0]); i++)
		env_delete_queue(&e, others[i]);
}
