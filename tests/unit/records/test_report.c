/* test_report.c - the counters of a consumer's report: in its JSON, and in sums. All cases but the first follow
 * RELMQ__REPORT_COUNTERS, so they cover a new counter by themselves. */
#include <criterion/criterion.h>
#include <stdlib.h>
#include <string.h>

#include "records/reports/report.h"

/* Gives each counter and each bucket a value of its own: `step`, twice `step`, and so on. */
static relmq__report_counts distinct_counts(uint64_t step)
{
	relmq__report_counts counts = { 0 };
	uint64_t n = 0;

#define X(name) counts.name = ++n * step;
	RELMQ__REPORT_COUNTERS(X)
	X(latency.sum_us)
#undef X

	for (size_t i = 0; i < RELMQ_LATENCY_BUCKETS; i++) {
		counts.latency.buckets[i] = ++n * step;
		counts.latency.count += counts.latency.buckets[i];
	}
	return counts;
}

static void assert_counts(const relmq__report_counts *got, uint64_t step)
{
	relmq__report_counts expected = distinct_counts(step);

#define X(name) cr_assert_eq(got->name, expected.name, "%s differs", #name);
	RELMQ__REPORT_COUNTERS(X)
	X(latency.sum_us)
	X(latency.count)
#undef X

	for (size_t i = 0; i < RELMQ_LATENCY_BUCKETS; i++)
		cr_assert_eq(got->latency.buckets[i], expected.latency.buckets[i], "bucket %zu differs", i);
}

/* Released versions read these names. They are written out here, so that a renamed counter fails. A new counter may
 * come between the two texts. */
Test(report, the_json_keeps_the_released_names)
{
	static const char counters[] =
	    "\"total\":{\"done\":1,\"retried\":2,\"parked\":3,\"duplicates\":4,\"keyless\":6,";
	static const char latency[] = ",\"latency_sum_us\":7,\"latency_buckets\":[8,9,0,";
	relmq__report report = {
		.total = { .done = 1, .retried = 2, .parked = 3, .duplicates = 4, .keyless = 6 },
	};
	report.total.latency = (relmq_histogram){ .count = 17, .sum_us = 7, .buckets = { 8, 9 } };

	char *json = relmq__report_to_json(&report);
	cr_assert_not_null(json);

	cr_assert_not_null(strstr(json, counters), "%s", json);
	cr_assert_not_null(strstr(json, latency), "%s", json);
	cr_assert_not_null(strstr(json, "]},\"recent\":{\"done\":0,"), "%s", json);
	free(json);
}

Test(report, each_counter_survives_writing_and_reading)
{
	const uint64_t beyond_32_bits = (UINT64_C(1) << 32) + 1;
	relmq__report written = { .total = distinct_counts(beyond_32_bits), .recent = distinct_counts(1) };
	relmq__report parsed;

	char *json = relmq__report_to_json(&written);
	cr_assert_not_null(json);
	cr_assert(relmq__report_from_json(&parsed, json));
	free(json);

	assert_counts(&parsed.total, beyond_32_bits);
	assert_counts(&parsed.recent, 1);
}

Test(report, each_counter_is_added_and_subtracted)
{
	relmq__report_counts sum = distinct_counts(100);
	relmq__report_counts more = distinct_counts(20);
	relmq__report_counts earlier = distinct_counts(3);

	relmq__report_counts_add(&sum, &more);
	assert_counts(&sum, 120);

	relmq__report_counts_subtract(&sum, &earlier);
	assert_counts(&sum, 117);
}

/* A member that is added to the struct, and not to the list, would compile and stay 0 in every report. */
Test(report, the_struct_has_no_counter_outside_the_list)
{
	size_t listed = sizeof(relmq_histogram);

#define X(name) listed += sizeof(uint64_t);
	RELMQ__REPORT_COUNTERS(X)
#undef X

	cr_assert_eq(sizeof(relmq__report_counts), listed, "add the new counter to RELMQ__REPORT_COUNTERS");
}

Test(report, the_sum_has_the_newest_successes_of_all_processes)
{
	static relmq__report one, other, sum;
	for (int i = 0; i < RELMQ__REPORT_SUCCESSES; i++)
		one.successes[i] = (relmq__report_success){ 100 - 2 * i, "m", "anna", "placed" };
	other.successes[0] = (relmq__report_success){ 99, "n", "ben", "paid" };
	other.successes[1] = (relmq__report_success){ 1, "old", "", "" };

	char *json = relmq__report_to_json(&other);
	cr_assert(relmq__report_from_json(&other, json));
	free(json);
	relmq__report_add_lasting(&sum, &other);
	relmq__report_add_lasting(&sum, &one);

	cr_expect_eq(sum.successes[0].at_ms, 100);
	cr_expect_str_eq(sum.successes[1].key, "ben");
	cr_expect_str_eq(sum.successes[1].type, "paid");
	cr_expect_eq(sum.successes[RELMQ__REPORT_SUCCESSES - 1].at_ms, 84);
}
