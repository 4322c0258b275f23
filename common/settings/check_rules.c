/* settings/check_rules.c - refuses double names and contradictory sides in `checks` and `reconcile.servers`. */
#include <string.h>

#include "settings/config.h"
#include "settings/settings.h"
#include "settings/tls.h"

const relmq__check_settings *relmq__settings_check_named(const relmq__settings *s, const char *name)
{
	for (size_t i = 0; i < s->check_count; i++)
		if (strcmp(s->checks[i].name, name) == 0)
			return &s->checks[i];
	return NULL;
}

const relmq__check_server *relmq__settings_server(const relmq__settings *s, const char *name)
{
	for (size_t i = 0; i < s->reconcile.server_count; i++)
		if (strcmp(s->reconcile.servers[i].name, name) == 0)
			return &s->reconcile.servers[i];
	return NULL;
}

relmq_code relmq__settings_server_password(const relmq__check_server *server, char **password, relmq__error *err)
{
	char why[RELMQ__TLS_TEXT_SIZE];
	const relmq__tls_settings tls = relmq__tls_of_database(&server->mysql, NULL);

	*password = NULL;
	if (!relmq__tls_check(&tls, why))
		return relmq__config_refuse(err, server->name, "mysql.tls.%s", why);
	return relmq__config_secret(
	    password, server->mysql.password_file, NULL, server->name, "mysql.password_file", err);
}

/* Returns what is wrong with a side of a check, as the rest of the key's path and a reason; or NULL. */
static const char *side_fault(const relmq__settings *s, const relmq__check_side *side, const relmq__faults *f)
{
	bool sql = side->sql[0] != '\0';
	if (sql == (side->command_count > 0))
		return ": needs either sql or command";
	if (!sql && side->command[0][0] == '\0')
		return ".command: the first word must name a program";
	if (!sql && side->server[0] != '\0')
		return ".server: only for a side with sql";
	if (sql && side->directory[0] != '\0')
		return ".directory: only for a side with a command";
	if (side->server[0] != '\0' && relmq__settings_server(s, side->server) == NULL &&
	    !relmq__faults_touch(f, "reconcile.servers[].name"))
		return ".server: no entry of reconcile.servers has this name";
	return NULL;
}

/* `key` is the side's key in checks[i]. */
static void complete_side(
    const relmq__settings *s, relmq__check_side *side, size_t i, const char *key, relmq__faults *f)
{
	relmq__error err = {};
	if (relmq__faults_touch(f, "checks[%zu].%s", i, key))
		return;

	const char *wrong = side_fault(s, side, f);
	if (wrong != NULL)
		relmq__faults_refuse(f, "checks[%zu].%s%s", i, key, wrong);
	else if (side->command_count > 0)
		relmq__faults_take(
		    f, relmq__config_place_command(side->command, &side->directory, f->file, &err), &err);
}

void relmq__settings_complete_checks(relmq__settings *s, relmq__faults *f)
{
	for (size_t i = 0; i < s->reconcile.server_count; i++) {
		const relmq__check_server *server = &s->reconcile.servers[i];
		if (relmq__settings_server(s, server->name) != server)
			relmq__faults_refuse(f, "reconcile.servers[%zu].name: \"%s\" is there twice", i, server->name);
	}

	for (size_t i = 0; i < s->check_count; i++) {
		relmq__check_settings *c = &s->checks[i];
		if (c->name[0] == '-' || c->name[strspn(c->name, "abcdefghijklmnopqrstuvwxyz0123456789-_")] != '\0')
			relmq__faults_refuse(f,
			    "checks[%zu].name: \"%s\" may have only a-z, 0-9, - and _, and no - in front", i, c->name);
		else if (relmq__settings_check_named(s, c->name) != c)
			relmq__faults_refuse(f, "checks[%zu].name: \"%s\" is there twice", i, c->name);

		complete_side(s, &c->expected, i, "expected", f);
		complete_side(s, &c->found, i, "found", f);
	}
}
