/* settings/check_rules.h - the rules between the keys of `checks` and `reconcile`, and look-ups by name. */
#ifndef RELMQ_SETTINGS_CHECK_RULES_H
#define RELMQ_SETTINGS_CHECK_RULES_H

#include <relmq/error.h>

#include "settings/values.h"

/** RELMQ_ECONFIG begins with `file`. */
RELMQ_CHECK relmq_code relmq__settings_check_checks(const relmq__settings *s, const char *file, relmq_error *err);
/** The entry of that name, or NULL. */
const relmq__check_settings *relmq__settings_check_named(const relmq__settings *s, const char *name);
const relmq__check_server *relmq__settings_server(const relmq__settings *s, const char *name);
/** Checks the TLS files of another server and reads its password, which the caller frees. Loading does neither, so
 *  that the daemons need no right to these files. */
RELMQ_CHECK relmq_code relmq__settings_server_password(
    const relmq__check_server *server, char **password, relmq_error *err);

#endif
