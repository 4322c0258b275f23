/* Escaping, labels and charts of the page, at their edges. */
#include <criterion/criterion.h>
#include <string.h>

#include "admin/page/chart.h"
#include "admin/page/html.h"

Test(page_parts, arguments_stay_text)
{
	relmq__buf out = { 0 };
	RELMQ__HTML(&out, "<p>%s|%.*s|%d</p>", "<>&\"'%s订\xff", 5, "a\0b订", -1);
	relmq__html_url_value(&out, "a-1 &'\xff", 7);
	cr_assert_str_eq(out.data, "<p>&#60;&#62;&#38;&#34;&#39;%s订\\xff|a\\x00b\\xe8\\xae|-1</p>a-1%20%26%27%FF");
	RELMQ__HTML(&out, "%c", '<');
	cr_assert(out.failed);
	relmq__buf_free(&out);
}

Test(page_parts, labels)
{
	static const struct {
		relmq__label (*make)(int64_t);
		int64_t value;
		const char *text;
	} cases[] = {
		{ relmq__label_count, -1, "–" },
		{ relmq__label_count, 999, "999" },
		{ relmq__label_count, INT64_MAX, "9,223,372,036,854,775,807" },
		{ relmq__label_span, 0, "0 s" },
		{ relmq__label_span, 999, "999 ms" },
		{ relmq__label_span, 2500, "2.5 s" },
		{ relmq__label_span, 59999, "59 s" },
		{ relmq__label_span, 3600000, "1 h" },
		{ relmq__label_span, 3900000, "1 h 5 min" },
		{ relmq__label_span, 172800000, "2 days" },
		{ relmq__label_time, 86401000000, "1970-01-02 00:00:01" },
	};
	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
		relmq__label label = cases[i].make(cases[i].value);
		cr_assert_str_eq(label.text, cases[i].text);
	}
}

Test(page_parts, a_chart_has_gaps_and_no_stale_value)
{
	const relmq__chart chart = { "Done", offsetof(relmq__minute, done), relmq__label_count };
	const int64_t values[] = { 0, 0, 0, INT64_MAX, -1, INT64_MAX / 2 };
	relmq__series series = { 0 };
	for (size_t i = 0; i < RELMQ__CHART_MINUTES; i++)
		series.minutes[i].done = i < sizeof(values) / sizeof(values[0]) ? values[i] : -1;
	relmq__buf out = { 0 };
	relmq__chart_write(&out, &chart, &series, relmq__chart_newest(&chart, &series));
	cr_assert_not_null(strstr(out.data, "<b>–</b>"), "%s", out.data);
	cr_assert_not_null(strstr(out.data, "d='M0 100h0L2 100L3 0M5 50h0'"), "%s", out.data);
	relmq__buf_free(&out);
}
