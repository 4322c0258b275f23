/* db/tls.h - TLS for a session. The client libraries do most of the work, and each has its own traps.
 *
 * With TLS enabled, a server that does not offer it gets no byte. Oracle's library obeys MYSQL_OPT_SSL_MODE for that,
 * and MariaDB's needs a trick unless it verifies. Some versions of MariaDB's check the chain only when they were given
 * authorities, and Oracle's refuses to verify without them. So relmq gives authorities whenever `verify` is on. */
#ifndef RELMQ_DB_TLS_H
#define RELMQ_DB_TLS_H

#include <mysql.h>

#include "settings/settings.h"

/** Sets the connection's TLS options. Each `t` here is a result of relmq__tls_of_database().
 *  Call before relmq__db_connect(). */
void relmq__db_set_tls(MYSQL *mysql, const relmq__tls_settings *t);
/** mysql_real_connect(), with connect_timeout also for the TLS handshake, where Oracle's client would wait for ever.
 *  `*bounded` is true when that time-out ended the attempt. */
bool relmq__db_connect(MYSQL *mysql, const relmq__mysql_settings *s, const relmq__tls_settings *t, const char *password,
    const char *host, unsigned port, bool *bounded);
/** Call after relmq__db_connect(), whatever its result. True: the settings ask for TLS, and the server offers none. */
bool relmq__db_lacks_tls(const MYSQL *mysql, const relmq__tls_settings *t);
/** Clears this thread's OpenSSL errors; call before using a connection after other code has run. A client library
 *  would take an error of a handler, libcurl or the application for its own, and end a healthy session. */
void relmq__db_clear_tls_errors(void);

#endif
