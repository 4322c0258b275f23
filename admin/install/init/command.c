/* admin/install/init/command.c - reads the URLs, checks the result as any program would, and says what was chosen. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "admin/install/init/init.h"
#include "admin/shell.h"
#include "consumer/review.h"
#include "program/program.h"
#include "settings/keys.h"
#include "settings/uri.h"

static const char *variable(const char *name)
{
	const char *value = getenv(name);
	return value != NULL && value[0] != '\0' ? value : NULL;
}

/* The environment variable `name` overrides the URL's password, as in all of relmq's programs. */
static int take_password(char **password, const char *name)
{
	const char *given = variable(name);
	if (given != NULL) {
		explicit_bzero(*password, strlen(*password));
		free(*password);
		*password = strdup(given);
	}

	if (*password == NULL)
		return relmq__program_fail("out of memory");
	if (strpbrk(*password, "\r\n") != NULL)
		return relmq__program_misuse("init: a password file cannot hold a line break; leave the password out, "
		                             "add --offline, and give the programs %s",
		    name);

	return RELMQ__EXIT_OK;
}

static int take_url(relmq__init *in, const char *url, const char *section)
{
	relmq__uri_report report = { 0 };
	relmq__error err = {};
	int status = RELMQ__EXIT_OK;

	if (relmq__uri_apply(url, section, &in->s, &report, &err) != RELMQ_OK)
		status = relmq__program_misuse("init: %s", err.text);
	else if (relmq__config_unreplaced(url) != NULL)
		status = relmq__program_misuse(
		    "init: %s address: " RELMQ__URI_UNREPLACED, section, relmq__config_unreplaced(url));
	else if (strcmp(section, "mysql") == 0 &&
	    (report.keys.len == 0 || strstr(report.keys.data, " database ") == NULL))
		status = relmq__program_misuse(
		    "init: the URL must name your application's database, as in mysql://USER@HOST/shop");
	else if (report.unused.len > 0)
		(void) relmq__program_fail("init: warning: relmq has no use for: %s", report.unused.data);

	relmq__buf_free(&report.keys);
	relmq__buf_free(&report.unused);
	return status;
}

/* The operands are wiped, so that the process list shows no password while a server is slow. */
static int take_urls(relmq__init *in)
{
	const relmq__args *a = in->args;
	const char *mysql = a->operand_count > 0 ? a->operands[0] : variable("RELMQ_MYSQL_URL");
	const char *broker = a->operand_count > 1 ? a->operands[1] : variable("RELMQ_RABBITMQ_URL");
	if (mysql == NULL || a->operand_count > 2)
		return relmq__program_misuse(
		    "init takes mysql://USER@HOST/DATABASE, and for RabbitMQ also amqp://USER@HOST/VHOST");

	in->has_broker = broker != NULL;
	int status = take_url(in, mysql, "mysql");
	if (status == RELMQ__EXIT_OK && in->has_broker)
		status = take_url(in, broker, "rabbitmq");

	for (size_t i = 0; i < a->operand_count && a->operands[i] != NULL; i++)
		explicit_bzero(a->operands[i], strlen(a->operands[i]));

	if (status == RELMQ__EXIT_OK)
		status = take_password(&in->s.mysql.password, "RELMQ_MYSQL_PASSWORD");
	if (status == RELMQ__EXIT_OK && in->has_broker)
		status = take_password(&in->s.rabbitmq.password, "RELMQ_RABBITMQ_PASSWORD");
	return status;
}

/* --queue needs a handler: the example handler has no effect, so it must never get the messages of a real queue. */
static int choose_queue(relmq__init *in)
{
	const relmq__args *a = in->args;
	int handlers = relmq__args_has(a, "--sql") + relmq__args_has(a, "--url");

	in->queue = relmq__args_has(a, "--queue") ? relmq__args_text(a, "--queue") : "hello";
	if (handlers != relmq__args_has(a, "--queue"))
		return relmq__program_misuse("init: --queue and a handler go together: either --sql or --url");
	if (!in->has_broker && relmq__args_has(a, "--management-url"))
		return relmq__program_misuse("init: --management-url needs the broker's URL too");
	return RELMQ__EXIT_OK;
}

/* Composes the files, and checks the configuration by loading it from memory. Its password files are not written yet,
 * so they are left out of the check. */
static int compose_and_check(relmq__init *in)
{
	relmq__settings s = { 0 };
	relmq__config_notes notes = { 0 };
	relmq__error err = {};

	if (!relmq__init_compose(in))
		return relmq__program_fail("out of memory");

	if (relmq__config_read_text(relmq__settings_keys, "init", in->contents[RELMQ__INIT_CONFIG].data, &s, &err) !=
	    RELMQ_OK)
		return relmq__program_misuse("%s", err.text);

	s.mysql.password_file[0] = s.rabbitmq.password_file[0] = s.serve.password_file[0] = '\0';
	if (relmq__settings_complete(&s, "init", &err) != RELMQ_OK)
		return relmq__program_misuse("%s", err.text);

	int status = RELMQ__EXIT_OK;
	relmq__consumer_review(&s, &notes);
	for (size_t at = 0; at < notes.remarks.len; at += strlen(notes.remarks.data + at + 1) + 2) {
		bool mistake = notes.remarks.data[at] == RELMQ_LOG_ERROR;
		(void) relmq__program_fail("init: %s%s", mistake ? "" : "warning: ", notes.remarks.data + at + 1);
		status = mistake ? RELMQ__EXIT_USAGE : status;
	}

	relmq__config_notes_free(&notes);
	relmq__settings_free(&s);
	return status;
}

static void tell_choices(const relmq__init *in)
{
	(void) puts("\nchosen:");
	relmq__init_tell_tls(in);
	if (!in->has_broker)
		(void) puts(
		    "  \"broker\": \"none\"          messages wait in the database; RabbitMQ can be added later");
	if (in->has_local_time)
		(void) puts(
		    "  \"time_zone\": \"server\"     NOW() in a SQL handler is the server's local time, not UTC");
	(void) puts(in->doorbell
	        ? "  \"doorbell\": true          the binary log wakes the relay"
	        : "  \"doorbell\": false         the relay polls; true needs log_bin and the replication rights");

	(void) printf("  \"password_file\"           the page takes any user name, and the password in %s\n",
	    in->paths[RELMQ__INIT_PAGE_PASSWORD]);
	if (relmq__args_has(in->args, "--url")) {
		(void) printf("  \"headers_file\"            set RELMQ_TOKEN in your service to the token in %s\n",
		    in->paths[RELMQ__INIT_HANDLER_HEADERS]);
		(void) puts("  \"verdict\": \"required\"     a message is done only if your service's answer says so, "
		            "as that of relmq's wrappers does; remove the key if any 2xx means done");
	}

	if (in->has_broker && !relmq__args_has(in->args, "--management-url"))
		(void) puts(
		    "  no \"management_url\"       so `relmq setup` cannot set the broker's policies, and says how to");
}

static void tell_next(const relmq__init *in)
{
	char whole[PATH_MAX];
	relmq__buf config = { 0 }, queue = { 0 };

	const char *path = in->paths[RELMQ__INIT_CONFIG];
	path = realpath(path, whole) != NULL ? whole : path;
	relmq__shell_word(&config, path, strlen(path));
	relmq__shell_word(&queue, in->queue, strlen(in->queue));

	if (!config.failed && !queue.failed)
		(void) printf(
		    "\nnext:\n  export RELMQ_CONFIG=%s\n  relmq setup\n  relmq run &\n  relmq send --wait %s %s\n",
		    config.data, queue.data, relmq__args_has(in->args, "--queue") ? "FILE" : "'{\"name\": \"Anna\"}'");

	relmq__buf_free(&config);
	relmq__buf_free(&queue);
}

static int init(relmq__init *in)
{
	int status = take_urls(in);
	if (status == RELMQ__EXIT_OK)
		status = choose_queue(in);
	if (status == RELMQ__EXIT_OK)
		status = relmq__init_name_files(in);
	if (status == RELMQ__EXIT_OK && !relmq__args_has(in->args, "--offline"))
		status = relmq__init_ask_servers(in);
	if (status == RELMQ__EXIT_OK)
		status = relmq__init_make_secrets(in);
	if (status == RELMQ__EXIT_OK)
		status = compose_and_check(in);
	if (status == RELMQ__EXIT_OK)
		status = relmq__init_write_files(in);
	if (status != RELMQ__EXIT_OK)
		return status;

	tell_choices(in);
	tell_next(in);
	return RELMQ__EXIT_OK;
}

int relmq__admin_init(const relmq__settings *none, const relmq__args *a)
{
	relmq__init in = { .args = a };
	relmq__error err = {};
	(void) none;

	int status = relmq__settings_default(&in.s, &err) == RELMQ_OK ? init(&in) : relmq__program_fail("%s", err.text);

	for (size_t i = 0; i < RELMQ__INIT_FILES; i++) {
		if (in.contents[i].data != NULL)
			explicit_bzero(in.contents[i].data, in.contents[i].cap);
		relmq__buf_free(&in.contents[i]);
	}
	relmq__settings_free(&in.s);
	return status;
}
