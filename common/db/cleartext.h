/* db/cleartext.h - keeps a password from crossing a network as it is. A server asks for it so for accounts of PAM, LDAP
 * or a cloud's tokens, and so can anybody who answers in the server's place. */
#ifndef RELMQ_DB_CLEARTEXT_H
#define RELMQ_DB_CLEARTEXT_H

#include <mysql.h>

#include "settings/values.h"

/** Whether a login at `host` may send its password in cleartext, as far as that is known before the server speaks. */
bool relmq__cleartext_is_allowed(const relmq__mysql_settings *s, const char *host);
/** Tells the client library. Call after relmq__db_set_tls(). */
void relmq__cleartext_set(MYSQL *mysql, bool allowed);
/** Whether a login that allowed no cleartext has failed for that reason. */
bool relmq__cleartext_was_refused(MYSQL *mysql);

#endif
