/* test_sharing.c - the keys `consumers` and `partitions`, in a file and as options of the C API. */
#include <criterion/criterion.h>
#include <relmq/consumer.h>

#include "support/env/testsettings.h"

#define QUEUE(name, keys) "{\"queue\":\"" name "\"," keys "," SQL "}"
#define ALL               "\"consumers\":\"all\""
#define EIGHT             "\"partitions\":8"
#define FOREIGN(keys)                        \
	"{\"consumer\":{\"queues\":[" QUEUE( \
	    "a", keys) "]},\"dlx\":{\"queues\":[{\"queue\":\"a\",\"work_queue\":\"foreign\"}]}}"

TestSuite(sharing, .init = no_environment, .fini = scratch_remove);

Test(sharing, what_is_refused)
{
	static const char *const cases[][2] = {
		{ QUEUES(QUEUE("a", "\"partitions\":0")), "partitions" },
		{ QUEUES(QUEUE("a", "\"partitions\":10000")), "64" },
		{ QUEUES(QUEUE("a", "\"partitions\":\"8\"")), "partitions" },
		{ QUEUES(QUEUE("a", "\"consumers\":3")), "all" },
		{ QUEUES(QUEUE("a", ALL ",\"on_retry\":\"hold_key\"")), "set \"partitions\" instead" },
		{ QUEUES(QUEUE("a", ALL "," EIGHT)), "remove one of the two keys" },
		{ FOREIGN(EIGHT), "let relmq declare the queue" },
		{ QUEUES(QUEUE("a", EIGHT) "," QUEUE("a.p1", ALL)),
		    "\"a.p1\" is named like one of them: rename a queue" },
		{ QUEUES(QUEUE("a.p99999999999999999999", ALL) "," QUEUE("a", EIGHT)), "queues[1].partitions" },
	};
	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
		relmq__settings s;
		relmq__error err = {};
		cr_expect_eq(load(cases[i][0], &s, &err), RELMQ_ECONFIG, "%s", cases[i][0]);
		cr_expect_not_null(strstr(err.text, cases[i][1]), "%s: %s", cases[i][0], err.text);
	}
}

Test(sharing, what_is_allowed)
{
	static const char *const cases[] = {
		QUEUES(QUEUE("a", "\"partitions\":1") "," QUEUE("a.p1", EIGHT)),
		QUEUES(QUEUE("a", EIGHT) "," QUEUE("a.p", ALL) "," QUEUE("a.p1x", ALL) "," QUEUE("a.pdf", ALL)),
		QUEUES(QUEUE("a", EIGHT ",\"on_retry\":\"hold_key\"")),
		FOREIGN(ALL),
	};
	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
		relmq__settings s;
		relmq__error err = {};
		cr_assert_eq(load(cases[i], &s, &err), RELMQ_OK, "%s: %s", cases[i], err.text);
		cr_expect_eq(s.dlx.queues[0].partitions, s.consumer.queues[0].partitions);
		cr_expect_eq(s.dlx.queues[0].consumers, s.consumer.queues[0].consumers);
		relmq__settings_free(&s);
	}
}

static relmq_verdict never(relmq_delivery *d, MYSQL *tx, void *arg)
{
	(void) d, (void) tx, (void) arg;
	abort();
}

Test(sharing, defaults_yield_to_an_option)
{
	relmq_consumer *c = NULL;
	relmq_error err = RELMQ_ERROR_INIT;
	relmq_consumer_opts o = RELMQ_CONSUMER_OPTS_INIT;
	o.config = "{\"consumer\":{\"queues\":[" QUEUE("a", "\"max_attempts\":2") "]}}";
	o.consumers = "all";
	cr_assert_eq(relmq_consumer_open(&c, &o, &err), RELMQ_OK, "%s", err.text);
	cr_expect_eq(relmq_consumer_handle(c, "a", never, NULL, &err), RELMQ_OK, "%s", err.text);
	cr_expect_eq(relmq_consumer_handle(c, "unlisted", never, NULL, &err), RELMQ_OK, "%s", err.text);
	relmq_consumer_close(c);
}

Test(sharing, an_option_is_checked_against_the_file_before_any_connection)
{
	relmq_consumer *c = NULL;
	relmq_error err = RELMQ_ERROR_INIT;
	relmq_consumer_opts o = RELMQ_CONSUMER_OPTS_INIT;
	o.config = QUEUES(QUEUE("a", "\"on_retry\":\"hold_key\""));
	o.consumers = "all";
	cr_assert_eq(relmq_consumer_open(&c, &o, &err), RELMQ_OK, "%s", err.text);
	cr_expect_eq(relmq_consumer_handle(c, "a", never, NULL, &err), RELMQ_ECONFIG);
	cr_expect_not_null(strstr(err.text, "keeps no order"), "%s", err.text);
	relmq_consumer_close(c);
}
