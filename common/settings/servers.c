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

static relmq_code check_hosts(
    char *const *hosts, size_t count, const char *section, const char *file, relmq__error *err)
{
	for (size_t i = 0; i < count; i++) {
		char name[RELMQ__HOST_SIZE];
		int64_t port = 0;
		const char *wrong = relmq__host_parse(hosts[i], name, &port);
		if (wrong != NULL)
			return relmq__config_refuse(
			    err, file, "%s.hosts[%zu]: \"%s\" %s", section, i, shown(hosts[i]), wrong);
	}
	return RELMQ_OK;
}

relmq_code relmq__settings_check_host(
    const char *host, int64_t port, const char *section, const char *file, relmq__error *err)
{
	const char *wrong = relmq__host_alone(host, port);
	if (wrong == NULL)
		return RELMQ_OK;
	return relmq__config_refuse(err, file, "%s.host: \"%s\" %s", section, shown(host), wrong);
}

static relmq_code check_tls(const relmq__tls_settings *t, const char *section, const char *file, relmq__error *err)
{
	char why[RELMQ__TLS_TEXT_SIZE];
	if (relmq__tls_check_keys(t, why))
		return RELMQ_OK;
	return relmq__config_refuse(err, file, "%s.tls.%s", section, why);
}

static relmq_code check_address(
    const relmq__mysql_settings *m, const char *section, const char *file, relmq__error *err)
{
	relmq_code rc = relmq__settings_check_host(m->host, m->port, section, file, err);
	if (rc == RELMQ_OK)
		rc = check_hosts(m->hosts, m->host_count, section, file, err);
	if (rc == RELMQ_OK && m->tls.enabled && m->socket[0] != '\0')
		rc = relmq__config_refuse(
		    err, file, "%s.tls: not over mysql.socket, which never leaves this machine", section);
	return rc;
}

relmq_code relmq__settings_check_servers(const relmq__settings *s, const char *file, relmq__error *err)
{
	const relmq__rabbitmq_settings *r = &s->rabbitmq;
	const relmq__tls_settings database_tls = relmq__tls_of_database(&s->mysql, NULL);

	relmq_code rc = check_address(&s->mysql, "mysql", file, err);
	if (rc == RELMQ_OK)
		rc = relmq__settings_check_host(r->host, r->port, "rabbitmq", file, err);
	if (rc == RELMQ_OK)
		rc = check_hosts(r->hosts, r->host_count, "rabbitmq", file, err);
	if (rc == RELMQ_OK)
		rc = check_tls(&database_tls, "mysql", file, err);
	if (rc == RELMQ_OK)
		rc = check_tls(&r->tls, "rabbitmq", file, err);

	for (size_t i = 0; rc == RELMQ_OK && i < s->reconcile.server_count; i++) {
		char section[64];
		(void) snprintf(section, sizeof(section), "reconcile.servers[%zu].mysql", i);
		rc = check_address(&s->reconcile.servers[i].mysql, section, file, err);
	}
	return rc;
}
