/* admin/shell.c - writes one command for the clients of both MySQL and MariaDB. An option that only one of them has
 * begins with --loose-, so the other one warns and goes on. */
#include "admin/shell.h"

#include <stdlib.h>
#include <string.h>

#include "settings/tls.h"

static bool is_set(const char *value)
{
	return value != NULL && value[0] != '\0';
}

static void add(relmq__buf *out, const char *lead, const char *value)
{
	if (!is_set(value))
		return;
	relmq__buf_adds(out, lead);
	relmq__shell_word(out, value, strlen(value));
}

/* --no-defaults: an option file would replace the password, and could choose another way to another server. */
static void add_program(relmq__buf *out, const relmq__mysql_settings *s)
{
	const char *variable = getenv("RELMQ_MYSQL_PASSWORD");
	if (is_set(s->password_file)) {
		add(out, "MYSQL_PWD=\"$(head -n 1 ", s->password_file);
		relmq__buf_adds(out, " | tr -d '\\r')\" mysql --no-defaults");
	} else if (!is_set(s->password)) {
		relmq__buf_adds(out, "mysql --no-defaults");
	} else if (variable != NULL && strcmp(variable, s->password) == 0) {
		relmq__buf_adds(out, "MYSQL_PWD=\"$RELMQ_MYSQL_PASSWORD\" mysql --no-defaults");
	} else {
		relmq__buf_adds(out, "mysql --no-defaults --password");
	}
}

/* Both clients would log in at a server without TLS. MariaDB's refuses that only if it verifies certificate and name,
 * so it must do that even where relmq does not. */
static void add_tls(relmq__buf *out, const relmq__tls_settings *t)
{
	if (!t->verify)
		relmq__buf_adds(out, " --loose-ssl-mode=REQUIRED");
	else if (t->any_name)
		relmq__buf_adds(out, " --loose-ssl-mode=VERIFY_CA");
	else
		relmq__buf_adds(out, " --loose-ssl-mode=VERIFY_IDENTITY");
	relmq__buf_adds(out, " --loose-ssl-verify-server-cert");

	if (t->verify)
		add(out, " --ssl-ca=", is_set(t->ca_file) ? t->ca_file : relmq__tls_system_file());
	add(out, " --ssl-cert=", t->cert_file);
	add(out, " --ssl-key=", t->key_file);
}

void relmq__shell_mysql(
    relmq__buf *out, const relmq__mysql_settings *s, const relmq__hosts *at, const char *options, const char *sql)
{
	relmq__hosts server = *at;

	add_program(out, s);
	if (is_set(s->socket)) {
		add(out, " --host=localhost --socket=", s->socket);
	} else {
		if (server.name[0] == '\0')
			relmq__hosts_pick(
			    &server, &(relmq__servers){ s->hosts, s->host_count, s->host, s->port }, false);
		add(out, strcmp(server.name, "localhost") == 0 ? " --protocol=TCP --host=" : " --host=", server.name);
		relmq__buf_addf(out, " --port=%lld", (long long) server.port);
	}

	const relmq__tls_settings tls = relmq__tls_of_database(s, server.name);
	if (tls.enabled)
		add_tls(out, &tls);

	add(out, " --user=", s->user);
	add(out, " --database=", s->database);
	relmq__buf_adds(out, options);
	add(out, " -e ", sql);
}
