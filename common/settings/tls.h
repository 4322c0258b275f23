/* settings/tls.h - TLS for the database and the broker: decides whether a connection needs it, checks the configured
 * files, and finds the system's authorities. Opens no connection.
 *
 * Beyond loopback nothing passes unencrypted unless the configuration says so. If it does not say, a database gets TLS
 * as with MySQL's ssl-mode=REQUIRED. A broker is refused, because its TLS has a port of its own. */
#ifndef RELMQ_SETTINGS_TLS_H
#define RELMQ_SETTINGS_TLS_H

#include <stddef.h>

#include <relmq/error.h>

#include "base/error.h"
#include "settings/hosts.h"
#include "settings/values.h"

enum { RELMQ__TLS_TEXT_SIZE = RELMQ__ERROR_TEXT_SIZE };

/** Whether a key other than `enabled` asks for something of TLS. */
bool relmq__tls_has_keys(const relmq__tls_settings *t);
/** The TLS of a connection to `host`, one of the database's servers. The result borrows from `s`. With `host` NULL:
 *  as for a server on loopback. */
relmq__tls_settings relmq__tls_of_database(const relmq__mysql_settings *s, const char *host);
/** Whether one of the servers is not on loopback. */
bool relmq__tls_leaves_loopback(const relmq__servers *servers);
/** Refuses a broker that needs a word about TLS and has none. Call when all URLs and variables are applied. `file` may
 *  be NULL. */
[[nodiscard]] relmq_code relmq__tls_check_broker(const relmq__settings *s, const char *file, relmq__error *err);

/** Checks the keys of TLS against each other, and reads no file. False: `why` names the key and the problem. */
bool relmq__tls_check_keys(const relmq__tls_settings *t, char why[RELMQ__TLS_TEXT_SIZE]);
/** Like relmq__tls_check_keys(), and checks the files, so that a bad file does not first show at a reconnect. An
 *  encrypted key is refused, because a daemon cannot ask for a passphrase. */
bool relmq__tls_check(const relmq__tls_settings *t, char why[RELMQ__TLS_TEXT_SIZE]);

/** The file and the folder of OpenSSL's default authorities, which SSL_CERT_FILE and SSL_CERT_DIR override. NULL: not
 *  readable. The caller does not free the result. */
const char *relmq__tls_system_file(void);
const char *relmq__tls_system_folder(void);

#endif
