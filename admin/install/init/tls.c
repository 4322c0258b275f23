/* admin/install/init/tls.c - finds out whether the database's certificate can be verified, and tells what passes beyond
 * loopback, and how. */
#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "admin/install/init/init.h"
#include "base/host.h"
#include "db/session.h"
#include "http/client.h"
#include "settings/tls.h"

static bool database_is_far(const relmq__mysql_settings *m)
{
	const relmq__servers servers = { m->hosts, m->host_count, m->host, m->port };
	return m->socket[0] == '\0' && relmq__tls_leaves_loopback(&servers);
}

bool relmq__init_broker_is_far(const relmq__init *in)
{
	const relmq__rabbitmq_settings *r = &in->s.rabbitmq;
	const relmq__servers servers = { r->hosts, r->host_count, r->host, r->port };
	return in->has_broker && relmq__tls_leaves_loopback(&servers);
}

static bool can_verify(const relmq__mysql_settings *m, relmq__hosts *server)
{
	relmq__db db;
	relmq__mysql_settings one = *m;
	one.host = server->name;
	one.port = server->port;
	one.host_count = 0;
	one.tls.enabled = one.tls.verify = true;

	if (relmq__db_open_any(&db, &one, 1, false, NULL) != RELMQ_OK)
		return false;
	relmq__db_close(&db);
	return true;
}

/* `enabled` holds for all servers of a list, so a list with a server on loopback stays without it. So does a server
 * that cannot be verified: "enabled": true would allow it to ask for the password in cleartext (db/cleartext.c). */
void relmq__init_find_tls(relmq__init *in)
{
	relmq__mysql_settings *m = &in->s.mysql;
	if (!m->tls.enabled_unset || !database_is_far(m))
		return;

	const relmq__servers servers = { m->hosts, m->host_count, m->host, m->port };
	relmq__hosts each = { 0 };

	for (size_t i = 0; i == 0 || i < servers.count; i++) {
		relmq__hosts_pick(&each, &servers, false);
		if (relmq__host_is_loopback(each.name))
			return;
		relmq__hosts_leave(&each);
	}

	in->has_found_tls = true;
	for (size_t i = 0; i == 0 || i < servers.count; i++) {
		relmq__hosts_pick(&each, &servers, false);
		if (!can_verify(m, &each))
			return;
		relmq__hosts_leave(&each);
	}

	m->tls.enabled = m->tls.verify = true;
	m->tls.enabled_unset = false;
}

static void tell_database(const relmq__init *in)
{
	const relmq__tls_settings *t = &in->s.mysql.tls;

	if (in->has_found_tls && t->enabled)
		(void) puts("  \"enabled\": true           the database offers TLS, and its certificate is verified");
	else if (in->has_found_tls)
		(void) puts("  no \"tls\"                  relmq uses the database's TLS, but could not verify its "
		            "certificate; to verify it, set mysql.tls.ca_file");
	else if (t->enabled_unset)
		(void) puts("  no \"enabled\"              beyond loopback the database must offer TLS; to verify its "
		            "certificate, set mysql.tls.enabled to true");
	else if (!t->enabled)
		(void) puts(
		    "  \"enabled\": false          the database's login and all payloads pass in the clear; for "
		    "TLS, set mysql.tls.enabled to true");
}

static bool is_in_clear(const char *url)
{
	return url != NULL && strncasecmp(url, "http:", strlen("http:")) == 0 && !relmq__http_is_on_loopback(url);
}

void relmq__init_tell_tls(const relmq__init *in)
{
	if (database_is_far(&in->s.mysql))
		tell_database(in);
	if (relmq__init_broker_is_far(in) && !in->s.rabbitmq.tls.enabled)
		(void) puts(
		    "  \"enabled\": false          the broker's password and all payloads pass in the clear; for "
		    "TLS, set rabbitmq.tls.enabled to true, and the port to that of TLS");

	if (is_in_clear(relmq__args_text(in->args, "--management-url")))
		(void) puts("  \"management_url\"          the broker's password passes in the clear; for TLS, write "
		            "https://");
	if (is_in_clear(relmq__args_text(in->args, "--url")))
		(void) puts(
		    "  \"url\"                     the token and all payloads pass in the clear; for TLS, write "
		    "https://");
}
