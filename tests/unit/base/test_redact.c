/* test_redact.c - secrets in the forms in which peers quote them, and texts that must stay. */
#include <criterion/criterion.h>
#include <stdio.h>
#include <string.h>

#include "base/redact.h"

static const char *redacted(const char *text)
{
	static char copy[2 * RELMQ__REDACTED_MAX];
	(void) snprintf(copy, sizeof(copy), "%s", text);
	return relmq__redact(copy);
}

Test(redact, finds_a_secret_that_is_cut_wrapped_or_escaped)
{
	static const char *const forms[] = { "Zm9v/YmFy+YmF6/cXV4MTIz", "Zm9v/YmFy+YmF6/c", "y+YmF6/cXV4MTIz",
		"Zm9v\\/YmFy\\u002BYmF6\\/cXV4MTIz", "Zm9v%2FYmFy%2bYmF6%2FcXV4MTIz",
		"Zm9v&#x2F;YmFy&plus;YmF6&#47;cXV4MTIz", "Zm9v/YmFy\r\n YmF6/cXV4\\nMTIz" };
	char text[128];
	relmq__redact_note("token", "Zm9v/YmFy+YmF6/cXV4MTIz");
	for (size_t i = 0; i < sizeof(forms) / sizeof(forms[0]); i++) {
		(void) snprintf(text, sizeof(text), "no 'Bearer%%20%s' or _%s", forms[i], forms[i]);
		cr_expect_str_eq(redacted(text), "no 'Bearer%20***' or _***", "%s", forms[i]);
	}
}

Test(redact, finds_a_short_secret_only_as_whole_words)
{
	relmq__redact_note("lines", "s3cret\np@ss-w0rd\nv2\npäßwörter");
	cr_expect_str_eq(redacted("s3cret,s3cret=p%40ss-w0rd 密码s3cret错误 päßwörter"), "***,***=*** 密码***错误 ***");
	static const char *const kept[] = { "", "s3crets as3cret v2", "%", "%4", "\\", "\\u00", "&", "&#", "\xff" };
	for (size_t i = 0; i < sizeof(kept) / sizeof(kept[0]); i++)
		cr_expect_str_eq(redacted(kept[i]), kept[i]);
}

Test(redact, finds_a_secret_whose_own_signs_are_escaped)
{
	relmq__redact_note("lines", "Grüße-Köln-24\nXy7%4bQ9zLm\nAb3&cd;9Zq8x");
	cr_expect_str_eq(
	    redacted("Gr\\u00fc\\u00dfe-K\\u00f6ln-24 Xy7%254bQ9zLm Ab3&amp;cd;9Zq8x Xy7%4bQ9zLm"), "*** *** *** ***");
}

Test(redact, renewals_displace_only_their_own_oldest_value)
{
	static const char *const values[] = { "first", "second", "third", "third", "fourth", "fifth" };
	relmq__redact_note("database", "lasting");
	for (size_t i = 0; i < sizeof(values) / sizeof(values[0]); i++)
		relmq__redact_note("renewed", values[i]);
	cr_expect_str_eq(redacted("lasting first second fifth"), "*** first *** ***");
}

Test(redact, cuts_what_it_has_not_searched)
{
	char text[RELMQ__REDACTED_MAX + 100] = "";
	memset(text, 'x', sizeof(text) - 1);
	cr_expect_eq(strlen(redacted(text)), RELMQ__REDACTED_MAX);
}

Test(redact, hides_the_passwords_of_urls_that_nobody_has_noted)
{
	static const struct {
		const char *text, *shown;
	} cases[] = {
		{ "not amqp://u:secret@h:5672/v; try again", "not amqp://u:***@h:5672/v; try again" },
		{ "mysql://u:a@b/c:d@h/db and amqp://:pw@h", "mysql://u:***@h/db and amqp://:**@h" },
		{ "mysql://u:1234@h", "mysql://u:***@h" },
		{ "amqp://u:12/34@h is no file", "amqp://u:***@h is no file" },
		{ "mysql://u:two words@h/db is no file", "mysql://u:***@h/db is no file" },
		{ "amqp://a/u@corp:secret@h", "amqp://a/u@corp:***@h" },
		{ "amqp://h:5672/v, mysql://[::1] or http://h: ask a@b",
		    "amqp://h:5672/v, mysql://[::1] or http://h: ask a@b" },
		{ "amqp://h:port or amqp://u:secret@h", "amqp://h:port or amqp://u:***@h" },
		{ "no: jdbc:mysql://h/db?user=u&password=secret&a=b", "no: jdbc:mysql://h/db?user=u&password=***&a=b" },
		{ "is \"Server=h;Uid=u;Pwd=secret\"", "is \"Server=h;Uid=u;Pwd=***\"" },
		{ "no: u:secret@tcp(h:3306)/db", "no: u:***@tcp(h:3306)/db" },
		{ "no: u@tcp(h:3306)/db; set MYSQL_PASSWORD=...", "no: u@tcp(h:3306)/db; set MYSQL_PASSWORD=..." },
		{ "mysql://u:@h mysql://u@h:3306/db", "mysql://u:@h mysql://u@h:3306/db" },
		{ "http://h:8080/users/a@b says: no", "http://h:8080/users/a@b says: no" },
		{ "http://h:8080 denies root@h, ://", "http://h:8080 denies root@h, ://" },
	};

	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
		char text[80];
		(void) snprintf(text, sizeof(text), "%s", cases[i].text);
		relmq__redact_url_passwords(text);
		cr_expect_str_eq(text, cases[i].shown);
	}
}
