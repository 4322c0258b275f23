/* settings/config_inside.h - functions that only the files of the parser share. */
#ifndef RELMQ_SETTINGS_CONFIG_INSIDE_H
#define RELMQ_SETTINGS_CONFIG_INSIDE_H

#include <jansson.h>

#include "base/buf.h"
#include "base/error.h"
#include "settings/key.h"

enum { RELMQ__CONFIG_SHOWN_SIZE = 64 };

enum { RELMQ__CONFIG_MEANT_MAX = 3 };

typedef struct relmq__config_meant {                                  /* the keys that an unknown key may stand for */
	char paths[RELMQ__CONFIG_MEANT_MAX][RELMQ__CONFIG_PATH_SIZE]; /* with [] for the items of a list */
	size_t count;
	bool is_inside;       /* the paths start at the unknown key's object, and not at the top */
	bool is_typing_error; /* only a guess */
	const char *note;     /* a sentence about these keys; or NULL */
} relmq__config_meant;

/** Parses a text, which messages call `file`, as a JSON object. First replaces the text's comments and trailing commas
 *  by blanks, which keeps all lines and columns. The caller must json_decref() the root. */
relmq_code relmq__config_json(const char *file, relmq__buf *written, json_t **root, relmq__error *err);
/** Describes a value briefly: `"x"`, `17`, `an object`, `a list of 3`. Does not show a URL. */
void relmq__config_describe(const json_t *value, char out[RELMQ__CONFIG_SHOWN_SIZE]);
/** What to do about a refused value that is nearly right; or NULL. */
const char *relmq__config_advice(const relmq__config_key *k, const json_t *value);
/** The value that a text stands for, in a variable or as a default. If the key's type has no such value, the result
 *  is a string, which the reader refuses. NULL: out of memory. */
json_t *relmq__config_value(const relmq__config_key *k, const char *text);
/** Whether relmq__config_hide_urls() has taken a part out of a URL in `text`. */
bool relmq__config_has_hidden_url(const char *text);
/** Appends a text such as `unknown key "hots"; did you mean "host"? Allowed here: ...`. */
void relmq__config_unknown(
    const relmq__config_key *table, const char *key, const relmq__config_meant *meant, relmq__buf *out);
/** For an unknown key of the object at `path`. `table` has the keys of that object, and `root` those of the file. */
void relmq__config_find_meant(const relmq__config_key *root, const relmq__config_key *table, const char *path,
    const char *key, relmq__config_meant *meant);
/** What to do about a value that the key has lost, or with a NULL `value` about a key that is gone. NULL: no release
 *  had it. */
const char *relmq__config_removed(const char *key, const char *value);

#endif
