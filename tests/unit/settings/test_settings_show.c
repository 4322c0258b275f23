/* test_settings_show.c - the sources of passwords, the reference of all keys, and the shown configuration, which has no
 * password and can be loaded again. */
#include <criterion/criterion.h>

#include "support/env/testsettings.h"

#define HTTP "\"handler\":{\"kind\":\"http\",\"url\":\"https://shop/hooks?a=b\",\"headers_file\":\"h\"}"

TestSuite(settings, .init = no_environment, .fini = scratch_remove);

/* --- secrets ------------------------------------------------------------------------ */

static const struct {
	const char *bytes;
	size_t n;
	const char *password; /* NULL: refused */
} password_files[] = {
	{ "", 0, "" },
	{ "\n", 1, "" },
	{ "pw", 2, "pw" },
	{ "pw\n", 3, "pw" },
	{ "pw\r\n", 4, "pw" },
	{ "pw\r", 3, "pw\r" },
	{ " p@ss/w#rd%:$ 1 \nsecond line\n", 29, " p@ss/w#rd%:$ 1 " },
	{ "p\0w\n", 4, NULL },
	{ "pw\n\0", 4, "pw" },
};

Test(settings, the_first_line_of_the_password_file)
{
	(void) setenv("RELMQ_MYSQL_PASSWORD", "from the environment", 1);
	for (size_t i = 0; i < sizeof(password_files) / sizeof(password_files[0]); i++) {
		relmq__settings s;
		relmq__error err = {};
		(void) scratch_write("pw", password_files[i].bytes, password_files[i].n);
		relmq_code rc = load("{\"mysql\":{\"password_file\":\"pw\"}}", &s, &err);
		if (password_files[i].password == NULL) {
			cr_expect_eq(rc, RELMQ_ECONFIG, "case %zu", i);
			continue;
		}
		cr_assert_eq(rc, RELMQ_OK, "case %zu: %s", i, err.text);
		cr_expect_str_eq(s.mysql.password, password_files[i].password, "case %zu", i);
		relmq__settings_free(&s);
	}
}

Test(settings, the_environment_has_the_password_where_no_file_does)
{
	relmq__settings s;
	(void) setenv("RELMQ_MYSQL_PASSWORD", "m", 1);
	(void) setenv("RELMQ_RABBITMQ_PASSWORD", "r", 1);
	cr_assert_eq(load("{\"mysql\":{\"password\":\"(hidden)\"}}", &s, NULL), RELMQ_OK);
	cr_expect_str_eq(s.mysql.password, "m");
	cr_expect_str_eq(s.rabbitmq.password, "r");
	relmq__settings_free(&s);
}

Test(settings, a_password_file_that_cannot_be_read_is_named_with_its_key)
{
	relmq__settings s;
	relmq__error err = {};
	cr_assert_eq(load("{\"rabbitmq\":{\"password_file\":\"none\"}}", &s, &err), RELMQ_ECONFIG);
	cr_expect_not_null(strstr(err.text, "relmq.json: rabbitmq.password_file: "), "%s", err.text);
	cr_expect_not_null(strstr(err.text, "/none: cannot read: No such file"), "%s", err.text);
	cr_expect_eq(err.origin, RELMQ_FROM_OS);
}

/* --- showing ------------------------------------------------------------------------ */

static char *shown(const relmq__settings *s)
{
	char *text = NULL;
	size_t size;
	FILE *out = open_memstream(&text, &size);
	cr_assert(relmq__settings_show(s, out));
	(void) fclose(out);
	return text;
}

Test(settings, what_is_shown_has_no_secret_and_can_be_read_again)
{
	relmq__settings s, again;
	relmq__error err = {};
	(void) setenv("RELMQ_RABBITMQ_PASSWORD", "pwsecret", 1);
	cr_assert_eq(load(LADDERS("{\"queue\":\"a\",\"tiers\":[\"60s\"]}"), &s, &err), RELMQ_OK, "%s", err.text);
	char *first = shown(&s);
	cr_expect_null(strstr(first, "pwsecret"));
	cr_expect_not_null(strstr(first, "\"password\": \"(hidden)\""));
	cr_expect_not_null(strstr(first, "\"password\": \"(none)\""));
	cr_assert_eq(load(first, &again, &err), RELMQ_OK, "%s", err.text);
	char *second = shown(&again);
	cr_expect_str_eq(first, second);
	free(first);
	free(second);
	relmq__settings_free(&s);
	relmq__settings_free(&again);
}

Test(settings, an_http_handler)
{
	relmq__settings s, again;
	relmq__error err = {};
	cr_assert_eq(load(QUEUES("{\"queue\":\"a\"," HTTP "}"), &s, &err), RELMQ_OK, "%s", err.text);
	cr_expect_eq(s.consumer.queues[0].handler_timeout_ms, 30000);
	cr_expect_str_eq(s.consumer.queues[0].handler.url, "https://shop/hooks?a=b");
	cr_expect(s.consumer.queues[0].handler.tls.verify);
	char *text = shown(&s);
	cr_expect_not_null(strstr(text, "\"https://shop/hooks?(hidden)\""));
	cr_expect_eq(load(text, &again, &err), RELMQ_ECONFIG);
	free(text);
	relmq__settings_free(&s);
}

Test(settings, what_is_not_in_force_is_not_shown)
{
	relmq__settings s, again;
	relmq__error err = {};
	cr_assert_eq(load("{\"mysql\":{\"hosts\":[\"a\",\"b:2\"]}}", &s, &err), RELMQ_OK, "%s", err.text);
	char *first = shown(&s);
	cr_expect_not_null(strstr(first, "\"hosts\": [\"a\", \"b:2\"]"), "%s", first);
	cr_expect_null(strstr(first, "\"socket\""), "%s", first);
	cr_assert_eq(load(first, &again, &err), RELMQ_OK, "%s", err.text);
	char *second = shown(&again);
	cr_expect_str_eq(first, second);
	free(first);
	free(second);
	relmq__settings_free(&s);
	relmq__settings_free(&again);
}

Test(settings, a_full_disk_is_noticed)
{
	relmq__settings s;
	FILE *full = fopen("/dev/full", "w");
	cr_assert_not_null(full);
	cr_assert_eq(relmq__settings_default(&s, NULL), RELMQ_OK);
	cr_expect_not(relmq__settings_show(&s, full));
	cr_expect_not(relmq__settings_reference(full));
	(void) fclose(full);
	relmq__settings_free(&s);
}

/* Every key has a default that its own range allows, and a line of help. */
Test(settings, the_reference_is_complete)
{
	char *text = NULL;
	size_t size;
	FILE *out = open_memstream(&text, &size);
	cr_assert(relmq__settings_reference(out));
	(void) fclose(out);
	cr_expect_null(strstr(text, "(null)"));
	cr_expect_not_null(strstr(text, "publisher.window = 1000\n"));
	cr_expect_not_null(strstr(text, "consumer.queues[].handler.kind (required)\n"));
	cr_expect_not_null(strstr(text, "dlx.queues[].tiers = [5s 30s 5m]\n"));
	free(text);
}
