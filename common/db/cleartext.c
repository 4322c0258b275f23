/* db/cleartext.c - restricts the authentication plugins of each client library. */
#include "db/cleartext.h"

#include <errmsg.h>
#include <stdlib.h>
#include <string.h>

#include "base/host.h"
#include "settings/tls.h"

#if defined(MARIADB_BASE_VERSION) || defined(LIBMARIADB)
enum { PLUGIN_NOT_ALLOWED = 5010 };

/* The list lacks mysql_clear_password and dialog. */
void relmq__cleartext_set(MYSQL *mysql, bool allowed)
{
	if (!allowed)
		(void) mysql_options(mysql, MARIADB_OPT_RESTRICTED_AUTH,
		    "mysql_native_password,caching_sha2_password,sha256_password,client_ed25519,parsec,"
		    "auth_gssapi_client,mysql_old_password");
}

bool relmq__cleartext_was_refused(MYSQL *mysql)
{
	return mysql_errno(mysql) == PLUGIN_NOT_ALLOWED;
}
#else
static bool sends_by_default(void)
{
	const char *value = getenv("LIBMYSQL_ENABLE_CLEARTEXT_PLUGIN");
	return value != NULL && strchr("1Yy", value[0]) != NULL;
}

/* No option overrides the library's variable. With it, only a connection that must have TLS keeps the password safe. */
void relmq__cleartext_set(MYSQL *mysql, bool allowed)
{
	unsigned mode = SSL_MODE_REQUIRED;
	(void) mysql_options(mysql, MYSQL_ENABLE_CLEARTEXT_PLUGIN, &allowed);
	if (!allowed && sends_by_default())
		(void) mysql_options(mysql, MYSQL_OPT_SSL_MODE, &mode);
}

/* A plugin that is missing has the same error number, so only the plugin's name tells. */
bool relmq__cleartext_was_refused(MYSQL *mysql)
{
	if (sends_by_default())
		return mysql_errno(mysql) == CR_SSL_CONNECTION_ERROR && (mysql->server_capabilities & CLIENT_SSL) == 0;
	return mysql_errno(mysql) == CR_AUTH_PLUGIN_CANNOT_LOAD &&
	    strstr(mysql_error(mysql), "mysql_clear_password") != NULL;
}
#endif

/* TLS that nobody has asked for does not count unless it verifies: anybody could answer in the server's place. */
bool relmq__cleartext_is_allowed(const relmq__mysql_settings *s, const char *host)
{
	const relmq__tls_settings tls = relmq__tls_of_database(s, host);
	bool by_socket = s->socket != NULL && s->socket[0] != '\0';
	return by_socket || relmq__host_is_loopback(host) || s->tls.enabled || (tls.enabled && tls.verify);
}
