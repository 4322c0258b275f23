/* test_options.c - relmq/consumer.h takes all options that a release took, and warns of those that it changes. */
#include <criterion/criterion.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>

#include <relmq/consumer.h>
#include <relmq/log.h>

static const relmq_consumer_opts good = {
	.struct_size = sizeof(good), .amqp_uri = "amqp://u:p@127.0.0.1:1/", .mysql_dsn = "mysql://u:p@127.0.0.1:1/d"
};

static relmq_verdict never(relmq_delivery *d, MYSQL *tx, void *arg)
{
	(void) d, (void) tx, (void) arg;
	return RELMQ_REJECT;
}

static char said[512]; /* the last warning */

static void keep_line(relmq_log_level level, const char *subject, const char *text, void *arg)
{
	(void) level, (void) subject, (void) arg;
	(void) snprintf(said, sizeof(said), "%s", text);
}

/* `words` is a part of the warning or error; NULL: there is none. */
static void expect_open(relmq_consumer_opts o, relmq_code expected, const char *words)
{
	relmq_consumer *c = NULL;
	relmq_error err = RELMQ_ERROR_INIT;
	said[0] = '\0';
	relmq_log_set(keep_line, RELMQ_LOG_WARN, NULL);
	relmq_code code = relmq_consumer_open(&c, &o, &err);
	if (code == RELMQ_OK)
		code = relmq_consumer_handle(c, "q", never, NULL, &err);
	const char *text = code == RELMQ_OK ? said : err.text;
	cr_expect_eq(code, expected, "%s", text);
	cr_expect(words != NULL ? strstr(text, words) != NULL : text[0] == '\0', "%s", text);
	relmq_consumer_close(c);
}

Test(options, may_exceed_the_ranges_of_the_file)
{
	char path[2000];
	relmq_consumer_opts o = good;
	(void) snprintf(path, sizeof(path), "payload.a%01500d", 0);
	o.workers = 100, o.prefetch = 2000, o.batch_max = 1001, o.max_attempts = UINT_MAX, o.id_from = path;
	o.shutdown_timeout_ms = 86400000, expect_open(o, RELMQ_OK, NULL);
	o.retry_tiers = "", expect_open(o, RELMQ_OK, NULL);
	o.retry_tiers = "1ms,5s,5s,60s,1m,31d", expect_open(o, RELMQ_OK, NULL);
}

Test(options, that_cannot_be_obeyed_get_a_warning)
{
	relmq_consumer_opts o = good;
	o.prefetch = 2001, expect_open(o, RELMQ_OK, "prefetch is 2001, so 2000 is used");
	o = good, o.shutdown_timeout_ms = -1, expect_open(o, RELMQ_OK, "shutdown_timeout_ms is -1, so 0 is used");
	o = good, o.shutdown_timeout_ms = INT64_MAX, expect_open(o, RELMQ_OK, "so 4611686018427387903 is used");
}

Test(options, that_no_release_took_are_refused)
{
	relmq_consumer_opts o = good;
	o.partitions = 64, expect_open(o, RELMQ_OK, NULL);
	o.partitions = 65, expect_open(o, RELMQ_EINVAL, "partitions must be 1 to 64, is 65");
	o = good, o.retry_tiers = "0s", expect_open(o, RELMQ_ECONFIG, "retry_tiers");
	o.retry_tiers = "1s,,2s", expect_open(o, RELMQ_ECONFIG, "retry_tiers");
	o.retry_tiers = "1s,2s,3s,4s,5s,6s,7s,8s,9s,10s,11s", expect_open(o, RELMQ_ECONFIG, "retry_tiers");
}

Test(options, whose_retries_overflow_a_duration_outlast_the_inbox)
{
	relmq_consumer *c = NULL;
	relmq_error err = RELMQ_ERROR_INIT;
	relmq_consumer_opts o = good;
	o.max_attempts = UINT_MAX, o.retry_tiers = "30d";
	cr_assert_eq(relmq_consumer_open(&c, &o, &err), RELMQ_OK);
	cr_assert_eq(relmq_consumer_handle(c, "q", never, NULL, &err), RELMQ_OK);
	relmq_consumer_stop(c);
	cr_expect_eq(relmq_consumer_run(c, &err), RELMQ_ECONFIG);
	cr_expect(strstr(err.text, "inbox_retention") != NULL, "%s", err.text);
	relmq_consumer_close(c);
}
