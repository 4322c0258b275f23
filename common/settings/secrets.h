/* settings/secrets.h - where each secret comes from: the configuration's own key, else the environment, else a
 * credential of systemd. */
#ifndef RELMQ_SETTINGS_SECRETS_H
#define RELMQ_SETTINGS_SECRETS_H

#include <relmq/error.h>

#include "settings/values.h"

/** Fills the passwords and alerts.url. RELMQ_ECONFIG begins with `config`. */
RELMQ_CHECK relmq_code relmq__settings_read_secrets(relmq__settings *s, const char *config, relmq_error *err);
/** Logs each secret whose file or credential is there and empty. That is no error: an account may need none. */
void relmq__settings_tell_empty_secrets(const relmq__settings *s);

#endif
