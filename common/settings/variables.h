/* settings/variables.h - the settings of a program: defaults, then the file, then the two URLs, then the variable of
 * each key. The library reads none of these variables but the two passwords, because the environment belongs to the
 * application. */
#ifndef RELMQ_SETTINGS_VARIABLES_H
#define RELMQ_SETTINGS_VARIABLES_H

#include <stdio.h>

#include "settings/config.h"
#include "settings/settings.h"

enum { RELMQ__KEYS_MAX = 256 }; /* keys outside lists */

typedef struct relmq__sources { /* where the values came from */
	const char *file;       /* borrowed; NULL: none */
	relmq__config_notes notes;
	const char *variable[RELMQ__KEYS_MAX]; /* static; for each key, the variable that set it, or NULL */
	relmq__error unread;                   /* with RELMQ__SECRETS_WANTED: why a file could not be used */
} relmq__sources;

/** Like relmq__settings_load(). RELMQ_ECONFIG begins with the variable, if one is at fault, and shows no secret. All
 *  errors are in from->notes.faults. Free `from` also after a failure. */
[[nodiscard]] relmq_code relmq__variables_load(
    relmq__settings *s, const char *path, relmq__sources *from, relmq__error *err);
/** Like relmq__variables_load(), for a command that can do without secrets. Free `s` also after a failure: it is
 *  zero then, or has stand-ins for the keys in doubt, and is fit only for a review of the handlers' texts. */
[[nodiscard]] relmq_code relmq__variables_load_for(
    relmq__secrets_need need, relmq__settings *s, const char *path, relmq__sources *from, relmq__error *err);
void relmq__variables_free(relmq__sources *from);

/** Writes a line for each value that is no default: the key, and where the value came from. */
void relmq__variables_show(const relmq__settings *s, const relmq__sources *from, FILE *out);
/** Whether log.format is json, as far as is known: also after a failure, and with a zeroed `from` before loading. */
bool relmq__variables_ask_for_json(const relmq__sources *from);
/** Whether the variable may hold a secret. `entry` is NAME=VALUE. */
bool relmq__variables_is_secret(const char *entry);

#endif
