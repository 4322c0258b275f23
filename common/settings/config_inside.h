/* settings/config_inside.h - functions that only the files of the parser share. */
#ifndef RELMQ_SETTINGS_CONFIG_INSIDE_H
#define RELMQ_SETTINGS_CONFIG_INSIDE_H

#include <jansson.h>

#include "base/buf.h"
#include "base/error.h"
#include "settings/key.h"

enum { RELMQ__CONFIG_SHOWN_SIZE = 64 };

/** Parses a text, which messages call `file`, as a JSON object. The caller must json_decref() the root. */
relmq_code relmq__config_json(const char *file, const char *text, size_t len, json_t **root, relmq__error *err);
/** Describes a value briefly: `"x"`, `17`, `an object`, `a list of 3`. Does not show a URL. */
void relmq__config_describe(const json_t *value, char out[RELMQ__CONFIG_SHOWN_SIZE]);
/** What to do about a refused value that is nearly right, as "; ..."; else "". */
const char *relmq__config_advice(const relmq__config_key *k, const json_t *value);
/** The value that a text stands for, in a variable or as a default. If the key's type has no such value, the result
 *  is a string, which the reader refuses. NULL: out of memory. */
json_t *relmq__config_value(const relmq__config_key *k, const char *text);
/** Whether relmq__config_hide_urls() has taken a part out of a URL in `text`. */
bool relmq__config_has_hidden_url(const char *text);
/** Appends a text such as `unknown key "hots"; did you mean "host"? Allowed here: ...`. */
void relmq__config_unknown(const relmq__config_key *table, const char *key, relmq__buf *out);
/** What to do about a value that the key has lost, or with a NULL `value` about a key that is gone. NULL: no release
 *  had it. */
const char *relmq__config_removed(const char *key, const char *value);

#endif
