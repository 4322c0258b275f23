/* test_fit.c - a sentence that is too long for its buffer keeps its advice. */
#include <criterion/criterion.h>
#include <stdio.h>
#include <string.h>

#include "base/error.h"
#include "base/fit.h"
#include "base/log.h"
#include "base/shorten.h"
#include "base/utf8.h"

#define ADVICE   "keep that \"name\" until they are done, then run `relmq setup --prune`"
#define SENTENCE "queue %s: messages wait in message_deferred, and were put there under the name %s: " ADVICE

static const char *repeated(char *out, const char *piece, size_t count)
{
	char *end = out;
	*end = '\0';
	for (size_t i = 0; i < count; i++)
		end = stpcpy(end, piece);
	return out;
}

static bool ends_with(const char *text, const char *end)
{
	return strlen(text) >= strlen(end) && strcmp(text + strlen(text) - strlen(end), end) == 0;
}

static void expect_shortened(size_t size, const char *text, const char *expected)
{
	char out[200];
	relmq__shorten(out, size, text);
	cr_expect_str_eq(out, expected);
}

Test(shorten, leaves_out_whole_words_before_the_advice)
{
	const char *text = "the queue orders has a policy that hides another one: run `relmq setup`";
	expect_shortened(strlen(text) + 1, text, text);
	expect_shortened(50, text, "the queue orders has a ... run `relmq setup`");
	expect_shortened(30, text, "the queue orders has a ...");
	expect_shortened(30, "now run `relmq queue retire orders --yes` once", "now run ...");
	expect_shortened(
	    41, "cannot read /srv/shop/releases/current/relmq.json", "cannot read /srv/shop...rrent/relmq.json");
	expect_shortened(4, "ab\xc3\xa4", "ab");
}

Test(shorten, cuts_no_character_and_no_command_at_any_size)
{
	char name[256], text[1024], out[1024];
	repeated(name, "\xe6\xb3\xa8", 85);
	(void) snprintf(text, sizeof(text), SENTENCE, name, name);

	for (size_t size = 1; size < sizeof(out); size++) {
		memset(out, 'x', sizeof(out));
		relmq__shorten(out, size, text);

		cr_assert_lt(strnlen(out, sizeof(out)), size);
		cr_assert_eq(out[size], 'x');
		cr_assert(relmq__utf8_ok(out, strlen(out)), "%zu: %s", size, out);
		cr_assert(strchr(out, '`') == NULL || strstr(out, "`relmq setup --prune`") != NULL, "%s", out);
		cr_assert(size <= 2 * strlen(ADVICE) || ends_with(out, ADVICE), "%zu: %s", size, out);
	}
}

static char logged[2048];

static void keep_line(relmq_log_level level, const char *subject, const char *text, void *arg)
{
	(void) level;
	(void) subject;
	(void) arg;
	(void) snprintf(logged, sizeof(logged), "%s", text);
}

Test(fit, a_wrapped_error_is_whole_in_the_log_and_shortened_for_an_application)
{
	char name[256], whole[2048];
	relmq__error err;
	relmq_error public;
	repeated(name, "q", 255);
	(void) snprintf(whole, sizeof(whole), "cannot start: " SENTENCE, name, name);
	relmq_log_set(keep_line, RELMQ_LOG_WARN, NULL);

	(void) relmq__fail(&err, RELMQ_ECONFIG, 0, SENTENCE, name, name);
	(void) relmq__fail(&err, RELMQ_EDB, RELMQ_F_FATAL, "cannot start: %s", err.text);
	LOG_WARN("test", "%s", err.text);
	cr_expect_str_eq(logged, whole);

	cr_expect_eq(relmq__error_return(RELMQ_EDB, &err, &public), RELMQ_EDB);
	cr_expect(public.code == RELMQ_EDB && public.flags == RELMQ_F_FATAL);
	cr_expect(ends_with(public.text, ADVICE), "%s", public.text);
}

Test(fit, keeps_the_advice_of_a_huge_text_and_appends_in_place)
{
	static char huge[20000];
	char out[300];
	repeated(huge, "word ", 3000);

	size_t len = relmq__fit_text(out, sizeof(out), "%sends: repeat it", huge);
	cr_expect_eq(len, strlen(out));
	cr_expect(ends_with(out, "word ... repeat it"), "%s", out);

	(void) relmq__fit_text(out, sizeof(out), "it failed");
	(void) relmq__fit_text(out, sizeof(out), "%s; repeat it", out);
	cr_expect_str_eq(out, "it failed; repeat it");
}
