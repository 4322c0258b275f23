/* test_programs_options.c - the options of all programs, and configurations that are wrong. */
#include <criterion/criterion.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "support/env/testenv.h"

enum { USAGE = 2 };

#define SECRET "not-the-password-7f3a"

static env e;

static const char *const programs[] = { "relmq-publisher", "relmq-consumer", "relmq" };

#define EACH(i, list) for (size_t i = 0; i < sizeof(list) / sizeof((list)[0]); i++)

static void start(void)
{
	env_open(&e);
	env_config(&e,
	    "\"consumer\":{\"queues\":[{\"queue\":\"%s\","
	    "\"handler\":{\"kind\":\"sql\",\"statements\":[\"DO 1\"]}}]},"
	    "\"dlx\":{\"queues\":[{\"queue\":\"%s\",\"tiers\":[\"5s\"]}]}",
	    e.queue, e.queue);
}

static void stop(void)
{
	env_close(&e);
}

TestSuite(options, .init = start, .fini = stop, .timeout = 120);

static void write_config(const char *text)
{
	FILE *f = fopen(e.config, "w");
	cr_assert_not_null(f);
	(void) fputs(text, f);
	cr_assert_eq(fclose(f), 0);
}

/* --- options ------------------------------------------------------------------------------ */

Test(options, version_help_and_check_config, QUICK)
{
	char *version[] = { (char *) "--version", NULL };
	char *help[] = { (char *) "--help", NULL };
	char *check[] = { (char *) "--check-config", NULL };
	EACH (i, programs) {
		char *said;
		env_expect_line(&e, programs[i], version, 0, programs[i]);
		env_expect_line(&e, programs[i], check, 0, "ok");
		cr_expect_eq(env_run(&e, &said, programs[i], help), 0);
		cr_expect_not_null(strstr(said, "usage:"), "%s", said);
		cr_expect_not_null(strstr(said, "--config FILE"), "%s", said);
		free(said);
	}
}

Test(options, show_config_hides_the_passwords)
{
	char *show[] = { (char *) "--show-config", NULL };
	(void) setenv("RELMQ_MYSQL_PASSWORD", SECRET, 1);
	(void) setenv("RELMQ_RABBITMQ_PASSWORD", SECRET, 1);
	EACH (i, programs) {
		char *said;
		cr_expect_eq(env_run(&e, &said, programs[i], show), 0, "%s", said);
		cr_expect_not_null(strstr(said, e.name), "%s", said);
		cr_expect_null(strstr(said, SECRET), "%s", said);
		free(said);
	}
}

Test(options, usage_that_is_wrong)
{
	char *option[] = { (char *) "--no-such-option", NULL };
	char *command[] = { (char *) "no-such-command", NULL };
	EACH (i, programs) {
		env_expect_line(&e, programs[i], option, USAGE, "--no-such-option");
		env_expect_line(&e, programs[i], command, USAGE, "no-such-command");
	}
	env_expect_line(&e, "relmq", NULL, USAGE, "command");
	env_expect_line(&e, "relmq parked", NULL, USAGE, "parked takes list");
}

/* --- configuration ------------------------------------------------------------------------- */

static const struct {
	const char *text, *what;
} bad_configs[] = {
	{ "{\"mysql\":{\"hots\":\"x\"}}", "\"hots\"" },
	{ "{\"publisher\":{\"window\":0}}", "publisher.window" },
	{ "{\"publisher\":{\"window\":\"many\"}}", "publisher.window" },
	{ "{\"publisher\":{\"lease\":\"10 parsecs\"}}", "publisher.lease" },
	{ "{\"nonsense\":1}", "nonsense" },
	{ "{\"mysql\":", ".json" },
	{ "", ".json" },
	{ "[]", ".json" },
	{ "{\"mysql\":{\"password_file\":\"/no/such/file\"}}", "/no/such/file" },
};

Test(options, configuration_that_is_wrong)
{
	char *migrate[] = { (char *) "migrate", NULL };
	char *list[] = { (char *) "list", NULL };
	EACH (i, bad_configs) {
		write_config(bad_configs[i].text);
		env_expect_line(&e, "relmq-publisher", NULL, USAGE, bad_configs[i].what);
		env_expect_line(&e, "relmq-consumer", NULL, USAGE, bad_configs[i].what);
		env_expect_line(&e, "relmq parked", list, USAGE, bad_configs[i].what);
		env_expect_line(&e, "relmq", migrate, USAGE, bad_configs[i].what);
	}
	const char *file = strrchr(e.config, '/') + 1; /* of a long path only the end is shown */
	(void) remove(e.config);
	env_expect_line(&e, "relmq-publisher", NULL, USAGE, file);
	env_expect_line(&e, "relmq-consumer", NULL, USAGE, file);
	env_expect_line(&e, "relmq parked", list, USAGE, file);
	env_expect_line(&e, "relmq", migrate, USAGE, file);
}

/* All programs find a mistake in the text. Only the consumer needs the handlers' files. */
Test(options, check_config_looks_into_the_consumer_queues)
{
	static const struct {
		const char *queue, *what;
		bool in_text;
	} wrong[] = {
		{ "\"handler\":{\"kind\":\"sql\",\"statements\":[\"DO 1\",\"DO :nothing\"]}",
		    "queue a: statement 2: unknown parameter :nothing", true },
		{ "\"id_from\":\"x-id\",\"handler\":{\"kind\":\"plugin\",\"path\":\"/no.so\"}",
		    "queue a: id_from must be header.NAME", true },
		{ "\"handler\":{\"kind\":\"plugin\",\"path\":\"/no/such.so\"}",
		    "queue a: plugin /no/such.so: No such file", false },
		{ "\"handler\":{\"kind\":\"exec\",\"command\":[\"/no/such\"]}", "queue a: exec /no/such: No such file",
		    false },
		{ "\"handler\":{\"kind\":\"http\",\"url\":\"http://a/\",\"headers_file\":\"/no/such\"}",
		    "queue a: handler.headers_file: /no/such: cannot read", false },
	};
	char *check[] = { (char *) "--check-config", NULL };
	EACH (i, wrong) {
		char config[300];
		(void) snprintf(
		    config, sizeof(config), "{\"consumer\":{\"queues\":[{\"queue\":\"a\",%s}]}}", wrong[i].queue);
		write_config(config);
		env_expect_line(&e, "relmq-consumer", check, USAGE, wrong[i].what);
		env_expect_line(&e, "relmq-publisher", check, wrong[i].in_text ? USAGE : 0,
		    wrong[i].in_text ? wrong[i].what : "ok");
	}
}
