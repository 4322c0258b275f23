/* test_consumer_stats.c - what is written of a consumer's numbers. */
#include <criterion/criterion.h>
#include <jansson.h>
#include <string.h>

#include "consumer/report/stats.h"

static int64_t number(const json_t *root, const char *name)
{
	const json_t *value = json_object_get(root, name);
	cr_expect(json_is_number(value), "%s", name);
	return json_integer_value(value);
}

Test(consumer_stats, states_are_now_and_means_since_the_last_line)
{
	relmq_consumer_stats before = RELMQ_CONSUMER_STATS_INIT;
	relmq_consumer_stats now = RELMQ_CONSUMER_STATS_INIT;
	relmq__buf text = { 0 };
	before.effects = 1000;
	before.batches = 1000;
	before.handler = (relmq_histogram){ 1000, 9000000, { [8] = 1000 } };
	now.effects = 1000 + 375;
	now.batches = 1000 + 10;
	now.handler = (relmq_histogram){ 1000 + 4, 9000000 + 10, { [0] = 4, [8] = 1000 } };
	now.retried = 5;
	now.retried_by_tier[0] = 4;
	now.retried_by_tier[2] = 1;
	now.workers_up = 2;
	relmq__totals_json(&text, &before, &now);
	json_t *root = json_loadb(text.data, text.len, 0, NULL);
	cr_assert_not_null(root, "%s", text.data);
	cr_expect_eq(number(root, "effects"), 1375);
	cr_expect_eq(number(root, "workers_up"), 2);
	cr_expect_eq(number(root, "deferred"), 0);
	cr_expect_not_null(strstr(text.data, "\"batch_mean\":37.5,"), "%s", text.data);
	cr_expect_eq(number(root, "handler_mean_us"), 2);
	cr_expect_eq(number(root, "handler_p99_ms"), 1);
	cr_expect_eq(number(root, "p50_ms"), -1, "none in between");
	cr_expect_eq(json_array_size(json_object_get(root, "retried_by_tier")), 3);
	cr_expect_eq(json_object_size(root), 23);
	cr_expect(json_is_integer(json_object_get(root, "queues_failing")));
	json_decref(root);
	relmq__buf_free(&text);
}
