/* test_provision.c - accounts with the least rights: provision.sh makes them, relmq's programs do all
 * their work with them, and with any one right less they do not. */
#include <criterion/criterion.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "support/consumer/testconsumer.h"
#include "support/env/testscript.h"
#include "support/outbox/testoutbox.h"

static env e;
static const setup one_retry = { .tiers = "\"200ms\"", .queue = "\"max_attempts\":2", .logs_each = true };
static char passwords[300]; /* a folder */

static void set(char **at, const char *value)
{
	free(*at);
	*at = strdup(value);
	cr_assert_not_null(*at);
}

/* From here on the env's programs use the account of `program`, in the virtual host that is named after the env. */
static void log_in_as(const char *program)
{
	char user[100], path[450], password[100] = "";
	(void) snprintf(user, sizeof(user), "%s-%s", e.name, program);
	(void) snprintf(path, sizeof(path), "%s/%s", passwords, user);
	FILE *f = fopen(path, "r");
	cr_assert_not_null(f, "%s", path);
	cr_assert_not_null(fgets(password, sizeof(password), f));
	(void) fclose(f);
	password[strcspn(password, "\n")] = '\0';
	cr_assert_gt(strlen(password), 20);
	cr_assert(output == NULL || strstr(output, password) == NULL, "told: %s", output);
	set(&e.settings.rabbitmq.user, user);
	set(&e.settings.rabbitmq.password, password);
	set(&e.settings.rabbitmq.vhost, e.name);
	consumer_config(&e, &one_retry);
}

static void close_env(void)
{
	free(output);
	ctl("delete_vhost %s", e.name);
	env_reopen_db(&e); /* rabbitmqctl outlasts the server's idle timeout */
	env_close(&e);
}

TestSuite(provision, .fini = close_env, .timeout = 240);

static void provide(void)
{
	script_does("provision.sh", "--vhost %s --passwords %s --max-queues 20 %s", e.name, passwords, e.queue);
}

/* --- the work -------------------------------------------------------------------------------- */

static void dlx_does(const char *command, const char *option, const char *expected)
{
	char *said;
	int status = dlx(&e, &said, command, option, NULL);
	cr_assert_eq(status, 0, "relmq parked %s: %s", command, said);
	cr_assert_not_null(strstr(said, expected), "relmq parked %s: %s", command, said);
	free(said);
}

/* One message is done, one is retried and parked, and one is parked at once. */
static void work(void)
{
	log_in_as("dlx");
	cr_assert_eq(env_run(&e, NULL, DECLARE, NULL), 0);

	outbox_row(&e, "good", e.queue, "", "");
	outbox_row(&e, "again", e.queue, "headers", "'{\"x-test-verdict\":\"retry\"}'");
	outbox_row(&e, "bad", e.queue, "headers", "'{\"x-test-verdict\":\"reject\"}'");
	log_in_as("publisher");
	proc relay = relay_start(&e, NULL);
	EVENTUALLY(SOON_MS, outbox_rows(&e) == 0);
	cr_assert_eq(proc_stop(&relay, SOON_MS), 0);

	log_in_as("consumer");
	proc p = consumer_start(&e, NULL);
	EVENTUALLY(SOON_MS, effects_of(&e, "good") == 1);
	EVENTUALLY(SOON_MS, proc_said(&p, "message again is parked after attempt 2"));
	EVENTUALLY(SOON_MS, proc_said(&p, "message bad is parked"));
	consumer_stop(&p);

	log_in_as("dlx");
	dlx_does("list", NULL, "again");
	dlx_does("replay", "--yes", "2 of 2");
}

/* --- a right less ---------------------------------------------------------------------------- */

typedef enum right { CONFIGURE, WRITE, READ, RIGHTS } right;

/* All rights but one. */
static void take_away(const char *program, right lost)
{
	const char *all[RIGHTS] = { ".*", ".*", ".*" };
	all[lost] = "^$";
	ctl("set_permissions -p %s %s-%s '%s' '%s' '%s'", e.name, e.name, program, all[CONFIGURE], all[WRITE],
	    all[READ]);
	log_in_as(program);
}

/* A daemon logs the missing right, and waits. */
static void waits_without(const char *program, right lost)
{
	char name[32];
	(void) snprintf(name, sizeof(name), "relmq-%s", program);
	take_away(program, lost);
	proc p = env_start(&e, name, NULL, NULL);
	EVENTUALLY(SOON_MS, proc_said(&p, "403 ACCESS_REFUSED"));
	cr_assert_eq(proc_stop(&p, SOON_MS), 0);
}

/* To declare a work queue, an account must be allowed to read the queue and to write to the default exchange. */
static void declares_nothing_without(right lost)
{
	char *said;
	take_away("dlx", lost);
	cr_assert_eq(env_run(&e, &said, DECLARE, NULL), 1, "%s", said);
	cr_assert_not_null(strstr(said, "403"), "%s", said);
	free(said);
}

/* relmq-consumer may also configure its queues. Up to RabbitMQ 4.2 the consumer needs that right only to compare
 * their arguments. From 4.3 on a passive declare needs it, too. */
Test(provision, each_right_is_needed_and_no_more)
{
	consumer_open(&e, &(setup){ .undeclared = true });
	(void) snprintf(passwords, sizeof(passwords), "%s/%s.passwords", e.dir, e.name);
	provide();
	expect("virtual host %s: set", e.name);
	expect("rights of %s-dlx: set", e.name);
	env_reopen_db(&e);
	work();

	waits_without("consumer", READ);
	waits_without("consumer", WRITE); /* "bad" is there again, and cannot be parked */
	outbox_row(&e, "late", e.queue, "", "");
	waits_without("publisher", WRITE);
	cr_assert_eq(outbox_rows(&e), 1);
	ctl("delete_queue -p %s %s", e.name, e.queue);
	declares_nothing_without(CONFIGURE);
	declares_nothing_without(WRITE);
	declares_nothing_without(READ);

	provide(); /* narrows the widened rights again */
	expect("virtual host %s: unchanged", e.name);
	expect("limits of %s: unchanged", e.name);
	expect("account %s-dlx: unchanged", e.name);
	expect("rights of %s-dlx: set", e.name);
}
