/* test_options.c - relmq/consumer.h refuses the options that the configuration file refuses. */
#include <criterion/criterion.h>
#include <string.h>

#include <relmq/consumer.h>

static const relmq_consumer_opts good = {
	.struct_size = sizeof(good), .amqp_uri = "amqp://u:p@127.0.0.1/", .mysql_dsn = "mysql://u:p@127.0.0.1/d"
};

static relmq_verdict never(relmq_delivery *d, MYSQL *tx, void *arg)
{
	(void) d, (void) tx, (void) arg;
	return RELMQ_REJECT;
}

/* `refusal` is a part of the error's text, or NULL. */
static void expect_open(relmq_consumer_opts o, const char *refusal)
{
	relmq_consumer *c = NULL;
	relmq_error err = RELMQ_ERROR_INIT;
	bool ok = relmq_consumer_open(&c, &o, &err) == RELMQ_OK &&
	    relmq_consumer_handle(c, "q", never, NULL, &err) == RELMQ_OK;
	cr_expect(refusal == NULL ? ok : !ok && strstr(err.text, refusal) != NULL, "%s: %s",
	    refusal != NULL ? refusal : "good", err.text);
	relmq_consumer_close(c);
}

Test(options, have_the_ranges_of_the_file)
{
	relmq_consumer_opts o = good;
	o.workers = 64, o.prefetch = 2000, o.batch_max = 1000, o.max_attempts = 1000, o.shutdown_timeout_ms = 3600000;
	o.retry_tiers = "1ms,30d", expect_open(o, NULL);
	o = good, o.workers = 100, expect_open(o, "workers must be 1 to 64, is 100");
	o = good, o.prefetch = 2001, expect_open(o, "prefetch");
	o = good, o.batch_max = 1001, expect_open(o, "batch_max");
	o = good, o.max_attempts = 1001, expect_open(o, "max_attempts");
	o = good, o.shutdown_timeout_ms = -1, expect_open(o, "shutdown_timeout_ms");
	o = good, o.shutdown_timeout_ms = INT64_MAX, expect_open(o, "shutdown_timeout_ms");
	o = good, o.retry_tiers = "", expect_open(o, "retry_tiers");
	o = good, o.retry_tiers = "31d", expect_open(o, "retry_tiers");
	o = good, o.retry_tiers = "60s,1m", expect_open(o, "retry_tiers");
	o = good, o.retry_tiers = "1s,2s";
	o.config = "{\"dlx\":{\"queues\":[{\"queue\":\"q\",\"retry\":\"native\",\"tiers\":[\"1s\"]}]}}";
	expect_open(o, "retry_tiers");
}
