/* test_settings_alerts.c - the keys of monitoring, and that no output shows their secrets. */
#include <criterion/criterion.h>

#include "support/env/testsettings.h"

TestSuite(settings, .init = no_environment, .fini = scratch_remove);

Test(settings, the_address_and_the_password_are_never_shown)
{
	static const char *const files[] = {
		"{\"alerts\":{\"url\":\"https://hook/s3cret\"}}",
		"{\"alerts\":{\"url_file\":\"f\",\"url\":\"(hidden)\"},\"serve\":{\"password_file\":\"f\"}}",
	};
	(void) scratch_text("f", "https://hook/s3cret\r\n");
	for (size_t i = 0; i < sizeof(files) / sizeof(files[0]); i++) {
		relmq__settings s;
		char *shown = NULL;
		size_t len = 0;
		cr_assert_eq(load(files[i], &s, NULL), RELMQ_OK);
		cr_expect_str_eq(s.alerts.url, "https://hook/s3cret");
		cr_expect_str_eq(s.serve.password, i == 1 ? s.alerts.url : "");
		FILE *out = open_memstream(&shown, &len);
		cr_expect(relmq__settings_show(&s, out));
		cr_assert_eq(fclose(out), 0);
		cr_expect_not_null(strstr(shown, "\"url\": \"(hidden)\""));
		cr_expect_null(strstr(shown, "s3cret"));
		free(shown);
		relmq__settings_free(&s);
	}
}

Test(settings, mistakes_in_monitoring_are_named_without_the_secret)
{
	static const char *const bad[][2] = {
		{ "{\"alerts\":{\"url\":\"hook/s3cret\"}}", "alerts.url: the address must begin with https://" },
		{ "{\"alerts\":{\"url\":\"http://hook/s3cret \"}}", "must be percent-encoded" },
		{ "{\"alerts\":{\"url\":\"(hidden)\"}}", "alerts.url: the address must begin" },
		{ "{\"alerts\":{\"url\":\"http://s3cret\",\"url_file\":\"empty\"}}",
		    "not allowed with alerts.url_file" },
		{ "{\"alerts\":{\"url_file\":\"empty\"}}", "alerts.url_file: the address must begin" },
		{ "{\"alerts\":{\"url_file\":\"missing\"}}", "cannot read" },
		{ "{\"alerts\":{\"url_file\":\"https://hook/s3cret\"}}", "an address belongs in alerts.url" },
		{ "{\"alerts\":{\"command\":[\"\"]}}", "must name a program" },
		{ "{\"serve\":{\"password\":\"s3cret\"}}", "see the key serve.password_file" },
		{ "{\"serve\":{\"password_file\":\"empty\"}}", "the first line is empty" },
		{ "{\"serve\":{\"host\":\"localhost:80\"}}", "the port stands in port" },
		{ "{\"rabbitmq\":{\"management_url\":\"http://u:s3cret@mq\"}}", "leave out user and password" },
	};
	(void) scratch_text("empty", "\n");
	for (size_t i = 0; i < sizeof(bad) / sizeof(bad[0]); i++) {
		relmq__settings s;
		relmq__error err = {};
		cr_expect_eq(load(bad[i][0], &s, &err), RELMQ_ECONFIG, "%s", bad[i][0]);
		cr_expect_not_null(strstr(err.text, bad[i][1]), "%s", err.text);
		cr_expect_null(strstr(err.text, "s3cret"), "%s", err.text);
	}
}
