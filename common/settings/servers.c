/* settings/servers.c - checks the addresses and the TLS keys of the servers. */
#include <string.h>

#include "settings/config.h"
#include "settings/hosts.h"
#include "settings/settings.h"
#include "settings/tls.h"

/* The host as an error may show it: a URL that was given in place of a host may hold a password. */
static const char *shown(const char *host)
{
	return strpbrk(host, "@/") != NULL ? "(a URL)" : host;
}

static void check_hosts(char *const *hosts, size_t count, const char *section, relmq__faults *f)
{
	for (size_t i = 0; i < count; i++) {
		char name[RELMQ__HOST_SIZE];
		int64_t port = 0;
		const char *wrong = relmq__host_parse(hosts[i], name, &port);
		if (wrong != NULL)
			relmq__faults_refuse(f, "%s.hosts[%zu]: \"%s\" %s", section, i, shown(hosts[i]), wrong);
	}
}

relmq_code relmq__settings_check_host(
    const char *host, int64_t port, const char *section, const char *file, relmq__error *err)
{
	const char *wrong = relmq__host_alone(host, port);
	if (wrong == NULL)
		return RELMQ_OK;
	return relmq__config_refuse(err, file, "%s.host: \"%s\" %s", section, shown(host), wrong);
}

static void check_tls(const relmq__tls_settings *t, const char *section, relmq__faults *f)
{
	char why[RELMQ__TLS_TEXT_SIZE];
	if (!relmq__faults_touch(f, "%s.tls", section) && !relmq__tls_check_keys(t, why))
		relmq__faults_refuse(f, "%s.tls.%s", section, why);
}

static void check_address(const relmq__mysql_settings *m, const char *section, relmq__faults *f)
{
	relmq__error err = {};
	relmq__faults_take(f, relmq__settings_check_host(m->host, m->port, section, f->file, &err), &err);
	check_hosts(m->hosts, m->host_count, section, f);
	if (m->tls.enabled && m->socket[0] != '\0')
		relmq__faults_refuse(f, "%s.tls: not over mysql.socket, which never leaves this machine", section);
}

void relmq__settings_check_servers(const relmq__settings *s, relmq__faults *f)
{
	const relmq__rabbitmq_settings *r = &s->rabbitmq;
	const relmq__tls_settings database_tls = relmq__tls_of_database(&s->mysql, NULL);
	relmq__error err = {};

	check_address(&s->mysql, "mysql", f);
	relmq__faults_take(f, relmq__settings_check_host(r->host, r->port, "rabbitmq", f->file, &err), &err);
	check_hosts(r->hosts, r->host_count, "rabbitmq", f);
	check_tls(&database_tls, "mysql", f);
	check_tls(&r->tls, "rabbitmq", f);

	for (size_t i = 0; i < s->reconcile.server_count; i++) {
		char section[64];
		(void) snprintf(section, sizeof(section), "reconcile.servers[%zu].mysql", i);
		check_address(&s->reconcile.servers[i].mysql, section, f);
	}
}
