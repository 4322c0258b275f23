/* Escaping, labels, charts and bodies of the page, and its limit on wrong passwords, at their edges. */
#include <criterion/criterion.h>
#include <stdio.h>
#include <string.h>

#include "admin/show/page/body.h"
#include "admin/show/page/chart.h"
#include "admin/show/page/html.h"
#include "admin/show/serve/guesses.h"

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

Test(page_parts, a_sentence_from_right_to_left_is_one_phrase_and_two_values_are_two)
{
	static const char *const cases[][2] = {
		{ "רחוב הרצל 5/12 חיפה", "<bdi>רחוב הרצל 5/12 חיפה</bdi>" },
		{ "לא, לשלוח היום. לבטל!", "<bdi>לא, לשלוח היום. לבטל!</bdi>" },
		{ "\"לא.\", \"כן\"", "&#34;<bdi>לא.</bdi>&#34;, &#34;<bdi>כן</bdi>&#34;" },
		{ "אבי,50,5,חיפה", "<bdi>אבי</bdi>,50,5,<bdi>חיפה</bdi>" },
		{ "of אבי, key גד.", "of <bdi>אבי</bdi>, key <bdi>גד</bdi>." },
	};
	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
		relmq__buf out = { 0 };
		RELMQ__HTML(&out, "%s", cases[i][0]);
		cr_assert_str_eq(out.data, cases[i][1]);
		relmq__buf_free(&out);
	}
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
	relmq__time_series series = { 0 };
	for (size_t i = 0; i < RELMQ__CHART_MINUTES; i++)
		series.minutes[i].done = i < sizeof(values) / sizeof(values[0]) ? values[i] : -1;
	relmq__buf out = { 0 };
	relmq__chart_write(&out, &chart, &series, relmq__chart_newest(&chart, &series));
	cr_assert_not_null(strstr(out.data, "<b>–</b>"), "%s", out.data);
	cr_assert_not_null(strstr(out.data, "d='M0 100h0L2 100L3 0M5 50h0'"), "%s", out.data);
	relmq__buf_free(&out);
}

static relmq__buf text_of(const char *text)
{
	relmq__buf b = { 0 };
	relmq__buf_adds(&b, text);
	return b;
}

Test(page_parts, a_body_is_json_text_or_hex)
{
	static const char *const cases[][2] = {
		{ "{\"n\":1.10e400,\"<\":[]}", "<pre>{\n  &#34;n&#34;: 1.10e400,\n  &#34;&#60;&#34;: []\n}</pre>" },
		{ "\n{a\tb\r\n", "<pre>\n\n{a\tb\r\n</pre>" },
		{ "", "<p class='quiet'>The body is empty.</p>" },
		{ "<\xff",
		    "<pre class='hex'>0000  3c ff<span>                                            &#60;.</span>\n</pre>" },
	};
	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
		relmq__buf out = { 0 };
		relmq__page_body(&out, cases[i][0], strlen(cases[i][0]), strlen(cases[i][0]));
		cr_assert_str_eq(out.data, cases[i][1]);
		relmq__buf_free(&out);
	}
	char deep[401] = "";
	memset(deep, '[', 200);
	memset(deep + 200, ']', 200);
	relmq__buf out = { 0 };
	relmq__page_body(&out, deep, 400, 400);
	cr_assert(strstr(out.data, deep) != NULL, "what would grow too much is not indented");
	relmq__buf_reset(&out);
	relmq__page_body(&out, "a订单", 6, 99);
	cr_assert_str_eq(out.data, "<pre>\na订</pre><p class='quiet'>The first 4 of 99 bytes.</p>");
	relmq__buf_free(&out);
}

/* A browser sends each line end as CRLF. */
Test(page_parts, an_edit_changes_only_what_was_typed)
{
	static const char *const bodies[] = { "", "1", "\n1\n\n", "1\r\n\tb\r\n",
		"{\"a\":1,\"b, \\\" :\\\\\":[{},0.00]}", "{\"a\": 1, \"b\": [\"\\u00e9\", 9007299254740993]}",
		"{ \"a\":1}\n", "{\n\t\"a\": 1\n}" };
	for (size_t i = 0; i < sizeof(bodies) / sizeof(bodies[0]); i++) {
		relmq__buf old = text_of(bodies[i]), box = text_of(""), sent = text_of(""), now = text_of("");
		cr_assert(relmq__body_is_editable(&old, old.len));
		relmq__body_to_text(&box, &old);
		cr_assert_eq(box.len > old.len, i == 4 || i == 5, "%s", box.data);
		for (const char *c = box.data; *c != '\0'; c++)
			if (*c != '\r')
				relmq__buf_addf(&sent, "%s%c", *c == '\n' ? "\r" : "", *c == '1' ? '7' : *c);
		relmq__body_from_text(&now, &old, sent.data, sent.len);
		for (char *one = old.data; (one = strchr(one, '1')) != NULL;)
			*one = '7';
		cr_assert_str_eq(now.data, old.data);
		relmq__buf_free(&old);
		relmq__buf_free(&box);
		relmq__buf_free(&sent);
		relmq__buf_free(&now);
	}
	static const char *const refused[] = { "a\r\nb\n", "\na\r\n", "a\rb", "a\r", "\xff", "a\033" };
	for (size_t i = 0; i < sizeof(refused) / sizeof(refused[0]); i++) {
		relmq__buf old = text_of(refused[i]);
		cr_assert(!relmq__body_is_editable(&old, old.len), "case %zu", i);
		relmq__buf_free(&old);
	}
}

Test(page_parts, a_difference_shows_each_changed_line)
{
	static const char *const cases[][3] = {
		{ "a\nb\nc", "x\nb\nc\n<",
		    "<del>a\n</del><ins>x\n</ins><span>b\n</span><span>c\n</span><ins>&#60;\n</ins>" },
		{ "[1,2,3,4,5]", "[1,2,3,4,6]",
		    "<span class='quiet'>…\n</span><span>  2,\n</span><span>  3,\n</span><span>  4,\n</span>"
		    "<del>  5\n</del><ins>  6\n</ins><span>]\n</span>" },
		{ "[1]", "[ 1]", "<del>[1]\n</del><ins>[ 1]\n</ins>" },
		{ "a\na", "a", "<span>a\n</span><del>a\n</del>" },
		{ "", "a", "<del>\n</del><ins>a\n</ins>" },
	};
	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
		relmq__buf out = { 0 };
		char expected[300];
		(void) snprintf(expected, sizeof(expected), "<pre class='difference'>%s</pre>", cases[i][2]);
		relmq__page_difference(&out, cases[i][0], strlen(cases[i][0]), cases[i][1], strlen(cases[i][1]));
		cr_assert_str_eq(out.data, expected);
		relmq__buf_free(&out);
	}
	relmq__buf old = { 0 }, now = { 0 }, out = { 0 };
	for (int i = 0; i < 5000; i++) {
		relmq__buf_addf(&old, "%d\n", i);
		relmq__buf_addf(&now, "%d\n", i % 2499 == 0 ? -i - 1 : i);
	}
	relmq__page_difference(&out, old.data, old.len, now.data, now.len);
	cr_assert(strstr(out.data, "<ins>-2500\n") != NULL && strstr(out.data, "<del>4998\n") != NULL);
	relmq__buf_free(&old);
	relmq__buf_free(&now);
	relmq__buf_free(&out);
}

Test(page_parts, a_command_in_backticks_becomes_code)
{
	relmq__buf out = { 0 };
	relmq__html_prose(&out, "`a <b>`, id x`y (`c`) and ` alone");
	cr_assert_str_eq(out.data, "<code>a &#60;b&#62;</code>, id x`y (<code>c</code>) and ` alone");
	relmq__buf_free(&out);
}

/* Each wrong password differs from all before it. */
static bool admits(relmq__guesses *all, const char *source, bool right, int64_t now_ms)
{
	static uint64_t count;
	relmq__guess guess = { .right = right, .digest = ++count };
	(void) snprintf(guess.source, sizeof(guess.source), "%s", source);
	return relmq__guesses_admit(all, &guess, now_ms);
}

Test(page_parts, many_addresses_gain_few_tries_and_lock_out_nobody_who_is_known)
{
	static relmq__guesses all;
	int tries = 0;
	relmq__guesses_init(&all, "password");
	cr_assert(admits(&all, "operator", true, 1));
	for (int i = 0; i < 20000; i++) {
		char source[16];
		(void) snprintf(source, sizeof(source), "%d", i % 1000);
		tries += admits(&all, source, false, 2);
	}
	cr_assert_eq(tries, 50);
	cr_assert(admits(&all, "operator", true, 3));
	cr_assert(!admits(&all, "0", true, 1001), "a right guess looks like a wrong one");
	cr_assert(admits(&all, "0", false, 1002));
	cr_assert(!admits(&all, "1", false, 1003));
}
