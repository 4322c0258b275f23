/* settings/tls.h - TLS files for the database and the broker: checks the configured files and finds the system's
 * authorities. Opens no connection. */
#ifndef RELMQ_SETTINGS_TLS_H
#define RELMQ_SETTINGS_TLS_H

#include <stddef.h>

#include <relmq/error.h>

#include "base/error.h"
#include "settings/values.h"

enum { RELMQ__TLS_TEXT_SIZE = RELMQ__ERROR_TEXT_SIZE };

/** Checks the TLS files at the start, so that a bad file does not first show at a reconnect. False: `why` names the key
 *  and the problem. An encrypted key is refused, because a daemon cannot ask for a passphrase. */
bool relmq__tls_check(const relmq__tls_settings *t, char why[RELMQ__TLS_TEXT_SIZE]);

/** The file and the folder of OpenSSL's default authorities, which SSL_CERT_FILE and SSL_CERT_DIR override. NULL: not
 *  readable. The caller does not free the result. */
const char *relmq__tls_system_file(void);
const char *relmq__tls_system_folder(void);

#endif
