/* test_dlx_api.c - relmq/dlx.h: a program decides what becomes of parked messages. */
#include <criterion/criterion.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <relmq/dlx.h>

#include "support/consumer/testconsumer.h"
#include "support/outbox/testoutbox.h"

static env e;
static arrived got;
static relmq_dlx *parking;
static char amqp_uri[256];

static void start(void)
{
	relmq_dlx_opts o = RELMQ_DLX_OPTS_INIT;
	relmq_error err;
	consumer_open(&e, &(setup){ 0 });
	(void) snprintf(amqp_uri, sizeof(amqp_uri), "amqp://%s:%s@%s:%lld/%%2F", e.settings.rabbitmq.user,
	    e.settings.rabbitmq.password, e.settings.rabbitmq.host, (long long) e.settings.rabbitmq.port);
	o.amqp_uri = amqp_uri;
	cr_assert_eq(relmq_dlx_open(&parking, &o, &err), RELMQ_OK, "%s", err.text);
}

static void stop(void)
{
	relmq_dlx_close(parking);
	arrived_free(&got);
	consumer_close(&e);
}

TestSuite(dlx_api, .init = start, .fini = stop, .timeout = 60);

static relmq_dlx_counts each(relmq_parked_fn fn, void *arg)
{
	relmq_error err;
	relmq_dlx_counts n = RELMQ_DLX_COUNTS_INIT;
	cr_assert_eq(relmq_dlx_each(parking, e.queue, fn, arg, &n, &err), RELMQ_OK, "%s", err.text);
	return n;
}

/* The ids in a queue: "m-000001 m-000002 ". */
static const char *ids_in(const char *queue)
{
	static char all[400];
	all[0] = '\0';
	arrived_free(&got);
	queue_take(&e, queue, &got);
	for (size_t i = 0; i < got.count; i++) {
		size_t at = strlen(all);
		(void) snprintf(all + at, sizeof(all) - at, "%s ", text_of(got.msgs[i]->props.message_id));
	}
	return all;
}

/* --- keep, replay, drop --------------------------------------------------------------------------- */

static relmq_fate by_number(const relmq_parked *m, void *arg)
{
	static const relmq_fate fates[] = { RELMQ_KEEP, RELMQ_REPLAY, RELMQ_DROP };
	unsigned *asked = arg;
	(*asked)++;
	return fates[strtoul(relmq_parked_id(m) + 2, NULL, 10) % 3];
}

Test(dlx_api, each_has_its_fate, QUICK)
{
	unsigned asked = 0;
	put_numbered(&e, parked(&e), 1, 8, 5, NULL);
	relmq_dlx_counts n = each(by_number, &asked);
	cr_expect_eq(asked, 8); /* each once */
	cr_expect(n.there == 8 && n.seen == 8 && n.replayed == 3 && n.dropped == 3);
	cr_expect_str_eq(ids_in(e.queue), "m-000001 m-000004 m-000007 ");
	EVENTUALLY(SOON_MS, env_ready(&e, parked(&e)) == 2);
	asked = 0;
	n = each(by_number, &asked);
	cr_expect(asked == 2 && n.there == 2, "what was kept is asked about again"); /* none is lost */
	cr_expect_str_eq(ids_in(parked(&e)), "m-000003 m-000006 ");
}

/* --- what is told of a message ----------------------------------------------------------------------- */

static relmq_fate check_message(const relmq_parked *m, void *arg)
{
	size_t len;
	unsigned *seen = arg;
	const void *body = relmq_parked_body(m, &len);
	cr_expect_str_eq(relmq_parked_id(m), "a");
	cr_expect_str_eq(relmq_parked_key(m), "anna");
	cr_expect_str_eq(relmq_parked_type(m), "order");
	cr_expect_str_eq(relmq_parked_reason(m), "told to reject");
	cr_expect_str_eq(relmq_parked_queue(m), e.queue);
	cr_expect_str_eq(relmq_parked_exchange(m), "");
	cr_expect_str_eq(relmq_parked_routing_key(m), e.queue);
	cr_expect_eq(relmq_parked_attempts(m), 1);
	cr_expect_eq(relmq_parked_age_s(m), -1);
	cr_expect(len == 4 && memcmp(body, "\0\xff{}", 4) == 0);
	cr_expect_str_eq(relmq_parked_header(m, "x-test-verdict"), "reject");
	cr_expect_str_eq(relmq_parked_header(m, "x-relmq-attempt"), "1");
	cr_expect_null(relmq_parked_header(m, "x-nothing"));
	(*seen)++;
	return RELMQ_KEEP;
}

Test(dlx_api, a_message_tells_its_story, QUICK)
{
	unsigned seen = 0;
	const note n = { .id = "a",
		.key = "anna",
		.order = "reject",
		.type = { 5, (char *) "order" },
		.body = { 4, (char *) "\0\xff{}" } };
	put(&e, e.queue, &n, 1);
	proc p = consumer_start(&e, NULL);
	EVENTUALLY(SOON_MS, env_ready(&e, parked(&e)) == 1);
	consumer_stop(&p);
	(void) each(check_message, &seen);
	cr_expect_eq(seen, 1);
}

/* --- an end before the end ------------------------------------------------------------------------------ */

static relmq_fate third_ends(const relmq_parked *m, void *arg)
{
	unsigned *asked = arg;
	(void) m;
	return ++*asked == 3 ? RELMQ_ENOUGH : RELMQ_REPLAY;
}

static void on_signal(int number)
{
	(void) number;
	relmq_dlx_stop(parking);
}

static relmq_fate third_is_interrupted(const relmq_parked *m, void *arg)
{
	unsigned *asked = arg;
	(void) m;
	if (++*asked == 3)
		(void) raise(SIGUSR1);
	return RELMQ_REPLAY;
}

static void *stop_main(void *arg)
{
	relmq_dlx_stop(arg);
	return NULL;
}

static relmq_fate third_is_stopped(const relmq_parked *m, void *arg)
{
	unsigned *asked = arg;
	pthread_t other;
	(void) m;
	if (++*asked == 3) {
		cr_assert_eq(pthread_create(&other, NULL, stop_main, parking), 0);
		(void) pthread_join(other, NULL);
	}
	return RELMQ_KEEP;
}

Test(dlx_api, stopped_by_another_thread)
{
	unsigned asked = 0;
	put_numbered(&e, parked(&e), 1, 8, 5, NULL);
	relmq_dlx_counts n = each(third_is_stopped, &asked);
	cr_expect(asked == 3 && n.there == 8 && n.seen == 3);
	EVENTUALLY(SOON_MS, env_ready(&e, parked(&e)) == 8);
}

Test(dlx_api, enough_and_stop, QUICK)
{
	unsigned asked = 0;
	struct sigaction action = { .sa_handler = on_signal };
	(void) sigaction(SIGUSR1, &action, NULL);
	put_numbered(&e, parked(&e), 1, 8, 5, NULL);
	relmq_dlx_counts n = each(third_ends, &asked);
	cr_expect(asked == 3 && n.there == 8 && n.seen == 3 && n.replayed == 2);
	EVENTUALLY(SOON_MS, env_ready(&e, parked(&e)) == 6);
	asked = 0;
	n = each(third_is_interrupted, &asked);
	cr_expect(asked == 3 && n.replayed == 3, "what was decided is settled");
	cr_expect_str_eq(ids_in(e.queue), "m-000001 m-000002 m-000003 m-000004 m-000005 ");
	EVENTUALLY(SOON_MS, env_ready(&e, parked(&e)) == 3);
	n = each(third_ends, &asked);
	cr_expect(asked == 3 && n.there == 0, "stopped is stopped");
}

/* --- what goes wrong --------------------------------------------------------------------------------------- */

static relmq_fate all_again(const relmq_parked *m, void *arg)
{
	(void) m;
	(void) arg;
	return RELMQ_REPLAY;
}

Test(dlx_api, what_is_refused_stays, QUICK)
{
	relmq_error err;
	relmq_dlx_counts n = RELMQ_DLX_COUNTS_INIT;
	put_numbered(&e, parked(&e), 1, 3, 5, NULL);
	env_delete_queue(&e, e.queue);
	cr_expect_eq(relmq_dlx_each(parking, e.queue, all_again, NULL, &n, &err), RELMQ_EBROKER);
	cr_expect_not_null(strstr(err.text, "NO_ROUTE"), "%s", err.text);
	cr_expect(n.there == 3 && n.replayed == 0);
	EVENTUALLY(SOON_MS, env_ready(&e, parked(&e)) == 3);
	cr_expect_eq(relmq_dlx_each(parking, e.queue, all_again, NULL, NULL, NULL), RELMQ_EBROKER);
	cr_expect_eq(relmq_dlx_each(parking, "elsewhere", all_again, NULL, &n, &err), RELMQ_EBROKER);
	cr_expect_eq(err.native, 404, "%s", err.text);
}

static relmq_code open_code(relmq_dlx_opts o, const char *says)
{
	relmq_error err;
	relmq_dlx *x = parking;
	relmq_code code = relmq_dlx_open(&x, &o, &err);
	cr_expect_null(x);
	cr_expect_not_null(strstr(err.text, says), "%s", err.text);
	return code;
}

Test(dlx_api, bad_options, QUICK)
{
	relmq_error err;
	relmq_dlx_opts o = RELMQ_DLX_OPTS_INIT;
	o.amqp_uri = "amqp://user:pa/ss@host";
	cr_expect_eq(open_code(o, "password"), RELMQ_ECONFIG);
	o.amqp_uri = NULL;
	o.config = "{\"rabbitmq\":{\"port\":-1}}";
	cr_expect_eq(open_code(o, "rabbitmq.port"), RELMQ_ECONFIG);
	o.struct_size = 0;
	cr_expect_eq(open_code(o, "RELMQ_DLX_OPTS_INIT"), RELMQ_EINVAL);
	cr_expect_eq(relmq_dlx_each(parking, e.queue, NULL, NULL, NULL, &err), RELMQ_EINVAL);
	cr_expect_eq(relmq_dlx_each(parking, NULL, all_again, NULL, NULL, &err), RELMQ_EINVAL);
	relmq_dlx_close(NULL);
}

/* --- the example -------------------------------------------------------------------------------------------- */

static amqp_table_entry_t header(const char *name, uint8_t kind, const char *text, int64_t number)
{
	amqp_table_entry_t h = { .key = amqp_cstring_bytes(name), .value.kind = kind };
	if (kind == AMQP_FIELD_KIND_UTF8)
		h.value.value.bytes = amqp_cstring_bytes(text);
	else
		h.value.value.i64 = number;
	return h;
}

Test(dlx_api, example)
{
	char command[700], file[160], line[100] = "";
	const amqp_table_entry_t away = header("x-relmq-reason", AMQP_FIELD_KIND_UTF8, "503", 0),
	                         old = header("x-relmq-created-us", AMQP_FIELD_KIND_I64, NULL, 1);
	const amqp_bytes_t price = { 5, (char *) "price" };
	put(&e, parked(&e),
	    (note[]){ { .id = "again", .header = &away }, { .id = "stale", .header = &old, .type = price },
	        { .id = "young", .type = price }, { .id = "other" } },
	    4);
	(void) snprintf(file, sizeof(file), "%s/dropped", e.dir);
	(void) snprintf(command, sizeof(command), "RELMQ_AMQP_URI=%s " TIDY " %s %s", amqp_uri, e.queue, file);
	FILE *out = popen(command, "r");
	cr_assert_not_null(out);
	cr_assert_not_null(fgets(line, sizeof(line), out));
	cr_expect_eq(pclose(out), 0);
	cr_expect_str_eq(line, "1 replayed, 1 dropped, 2 stay\n");
	FILE *dropped = fopen(file, "r");
	cr_assert_not_null(dropped);
	cr_assert_not_null(fgets(line, sizeof(line), dropped));
	(void) fclose(dropped);
	cr_expect_str_eq(line, "stale stale\n"); /* not lost */
	cr_expect_str_eq(ids_in(e.queue), "again ");
	EVENTUALLY(SOON_MS, env_ready(&e, parked(&e)) == 2);
	cr_expect_str_eq(ids_in(parked(&e)), "young other ");
}
