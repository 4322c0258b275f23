/* admin/install/init/text.c - the contents of the configuration and of its schema. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "admin/install/init/init.h"
#include "settings/json_schema.h"
#include "settings/tls.h"
#include "json/text.h"
#include "json/write.h"

/* Names the file without its folder: all files lie beside the configuration, where a relative path starts. */
static void add_file(relmq__buf *b, const char *key, const relmq__init *in, relmq__init_file file)
{
	const char *slash = strrchr(in->paths[file], '/');
	if (in->contents[file].len > 0)
		relmq__json_string(b, key, slash != NULL ? slash + 1 : in->paths[file]);
}

/* Makes a path from a URL absolute: there it starts at the working directory, but in the configuration at that file's
 * folder. */
static void add_path(relmq__buf *b, const char *key, const char *path)
{
	char whole[PATH_MAX];
	if (path[0] == '\0')
		return;

	const char *resolved = path[0] != '/' ? realpath(path, whole) : NULL;
	relmq__json_string(b, key, resolved != NULL ? resolved : path);
}

/* Without `enabled`, the host decides. */
static void add_tls(relmq__buf *b, const relmq__tls_settings *t)
{
	if (t->enabled_unset && !relmq__tls_has_keys(t))
		return;

	relmq__json_object(b, "tls");
	if (!t->enabled_unset)
		relmq__json_bool(b, "enabled", t->enabled);
	if (t->enabled)
		relmq__json_bool(b, "verify", t->verify);
	add_path(b, "ca_file", t->ca_file);
	add_path(b, "cert_file", t->cert_file);
	add_path(b, "key_file", t->key_file);
	if (t->any_name)
		relmq__json_bool(b, "any_name", true);
	if (t->min_version == RELMQ__TLS_1_3)
		relmq__json_string(b, "min_version", "1.3");
	relmq__json_end_object(b);
}

static void add_hosts(relmq__buf *b, const char *host, char *const *hosts, size_t count, int64_t port)
{
	if (count == 0) {
		relmq__json_string(b, "host", host);
	} else {
		relmq__json_array(b, "hosts");
		for (size_t i = 0; i < count; i++)
			relmq__json_string(b, NULL, hosts[i]);
		relmq__json_end_array(b);
	}

	relmq__json_int(b, "port", port);
}

static void add_mysql(relmq__buf *b, const relmq__init *in)
{
	const relmq__mysql_settings *m = &in->s.mysql;

	relmq__json_object(b, "mysql");
	if (m->socket[0] != '\0')
		add_path(b, "socket", m->socket);
	else
		add_hosts(b, m->host, m->hosts, m->host_count, m->port);
	relmq__json_string(b, "database", m->database);
	relmq__json_string(b, "user", m->user);
	add_file(b, "password_file", in, RELMQ__INIT_MYSQL_PASSWORD);
	add_tls(b, &m->tls);
	relmq__json_end_object(b);
}

static void add_rabbitmq(relmq__buf *b, const relmq__init *in)
{
	const relmq__rabbitmq_settings *r = &in->s.rabbitmq;
	relmq__json_object(b, "rabbitmq");
	add_hosts(b, r->host, r->hosts, r->host_count, r->port);
	relmq__json_string(b, "vhost", r->vhost);
	relmq__json_string(b, "user", r->user);
	add_file(b, "password_file", in, RELMQ__INIT_RABBITMQ_PASSWORD);
	if (relmq__args_has(in->args, "--management-url"))
		relmq__json_string(b, "management_url", relmq__args_text(in->args, "--management-url"));

	/* On loopback, "enabled": false is not needed, and would outlast a change of the host. */
	if (r->tls.enabled || relmq__init_broker_is_far(in))
		add_tls(b, &r->tls);
	if (r->tls.enabled && r->server_name[0] != '\0')
		relmq__json_string(b, "server_name", r->server_name);
	relmq__json_end_object(b);
}

static void add_handler(relmq__buf *b, const relmq__init *in)
{
	const relmq__args *a = in->args;
	const char *url = relmq__args_text(a, "--url");

	relmq__json_object(b, "handler");
	relmq__json_string(b, "kind", url != NULL ? "http" : "sql");
	if (url != NULL) {
		relmq__json_string(b, "url", url);
		add_file(b, "headers_file", in, RELMQ__INIT_HANDLER_HEADERS);
		relmq__json_string(b, "verdict", "required");
	} else {
		relmq__json_array(b, "statements");
		for (size_t i = 0; i < a->option_count; i++)
			if (strcmp(a->options[i].name, "--sql") == 0)
				relmq__json_string(b, NULL, a->options[i].text);
		if (!relmq__args_has(a, "--sql"))
			relmq__json_string(b, NULL, "SELECT CONCAT('Hello, ', :payload.name)");
		relmq__json_end_array(b);
	}
	relmq__json_end_object(b);
}

static void add_config(relmq__buf *b, const relmq__init *in)
{
	relmq__json_object(b, NULL);
	add_file(b, "$schema", in, RELMQ__INIT_SCHEMA);
	relmq__json_string(b, "broker", in->has_broker ? "rabbitmq" : "none");

	add_mysql(b, in);
	if (in->has_broker)
		add_rabbitmq(b, in);

	relmq__json_object(b, "publisher");
	relmq__json_bool(b, "doorbell", in->doorbell);
	relmq__json_end_object(b);

	relmq__json_object(b, "consumer");
	relmq__json_array(b, "queues");
	relmq__json_object(b, NULL);
	relmq__json_string(b, "queue", in->queue);
	if (in->has_local_time)
		relmq__json_string(b, "time_zone", "server");
	if (relmq__args_has(in->args, "--url"))
		relmq__json_int(b, "concurrency", RELMQ__INIT_CONCURRENCY);
	add_handler(b, in);
	relmq__json_end_object(b);
	relmq__json_end_array(b);
	relmq__json_end_object(b);

	relmq__json_object(b, "serve");
	add_file(b, "password_file", in, RELMQ__INIT_PAGE_PASSWORD);
	relmq__json_end_object(b);
	relmq__json_end_object(b);
}

/* Appends the JSON `compact`, indented; or the configuration's JSON schema if `compact` is NULL. */
static bool print_into(relmq__buf *out, const relmq__buf *compact)
{
	char *text = NULL;
	size_t len = 0;

	FILE *memory = open_memstream(&text, &len);
	if (memory == NULL)
		return false;

	bool ok = true;
	if (compact != NULL)
		relmq__json_print(memory, compact->data, compact->len);
	else
		ok = relmq__json_schema_print(memory);
	if (fclose(memory) != 0)
		ok = false;

	if (ok)
		relmq__buf_add(out, text, len);
	free(text);
	return ok && !out->failed;
}

bool relmq__init_compose(relmq__init *in)
{
	relmq__buf compact = { 0 };
	bool ok = print_into(&in->contents[RELMQ__INIT_SCHEMA], NULL);

	add_config(&compact, in);
	if (compact.failed)
		ok = false;
	if (ok)
		ok = print_into(&in->contents[RELMQ__INIT_CONFIG], &compact);
	relmq__buf_free(&compact);
	return ok;
}
