/* settings/config.h - reads a JSON file into plain structs, as a table of keys describes.
 *
 * One row for each key drives parsing, range, default, showing, freeing and the reference text, so these cannot differ.
 * The parser knows no key by name: the keys are in settings/keys*.c. */
#ifndef RELMQ_SETTINGS_CONFIG_H
#define RELMQ_SETTINGS_CONFIG_H

#include <stddef.h>
#include <stdint.h>

#include <relmq/log.h>

#include "base/buf.h"
#include "base/error.h"
#include "settings/faults.h"
#include "settings/key.h"

/* What loading a program's configuration finds besides the values. Zero at first; see relmq__config_notes_free(). */
typedef struct relmq__config_notes {
	struct json_t *file;  /* the parsed file; NULL: none, or no JSON */
	relmq__buf text;      /* the file's text, with blanks for its comments */
	const char *name;     /* the file's name; borrowed */
	bool only_doubts;     /* relmq__config_remark_at() leaves out the level error */
	relmq__buf remarks;   /* each is a byte with its relmq_log_level, a text and a NUL */
	relmq__faults faults; /* the errors that refuse the configuration */
} relmq__config_notes;

/** Sets every key to its default; required keys stay zero. `out` must be zeroed first, and needs no freeing after
 *  RELMQ_ENOMEM. */
[[nodiscard]] relmq_code relmq__config_default(const relmq__config_key *table, void *out, relmq__error *err);
/** Like relmq__config_default(), with the values of the file `f->file` on top. If `text` is not NULL, it stands for the
 *  file, and relative paths start at the working directory. With `notes`, a ${NAME} that nothing has replaced is a
 *  remark of the level error.
 *
 *  Each error in `f` names the file, the key's path, the allowed and the given value, and the line if the file has
 *  several. True: every key has a value, if only a stand-in, and the caller frees `out`. False: reading had to stop,
 *  and `out` needs no freeing. */
[[nodiscard]] bool relmq__config_read(
    const relmq__config_key *table, const char *text, void *out, relmq__config_notes *notes, relmq__faults *f);
/** Reads a text that messages call `name`. After a failure `out` needs no freeing. */
[[nodiscard]] relmq_code relmq__config_read_text(
    const relmq__config_key *table, const char *name, const char *text, void *out, relmq__error *err);
/** Replaces the value of one key below `root`, in the struct `base` of its table, by the text of the key's variable.
 *  With `text` NULL, the key gets its default. Relative paths start at the working directory. Errors go to
 *  notes->faults; once those are final, the struct is only fit to be freed. */
void relmq__config_set(const relmq__config_key *root, const relmq__config_key *key, const char *path, const char *text,
    void *base, relmq__config_notes *notes);
void relmq__config_remark(relmq__config_notes *notes, relmq_log_level level, const char *fmt, ...)
    __attribute__((format(printf, 3, 4)));
/** Adds a remark about the key at `path`. The text follows "FILE:LINE: " if the file has that key. A key in doubt
 *  gets no remark. */
void relmq__config_remark_at(relmq__config_notes *notes, relmq_log_level level, const char *path, const char *text);
/** The line of the key at `path`, or of its nearest parent. 0: the file has one line, or lacks even the section. */
int relmq__config_line(const relmq__config_notes *notes, const char *path);
/** The text of the remark at the level error that follows `after`; for NULL the first. NULL: there is none. */
const char *relmq__config_next_error(const relmq__config_notes *notes, const char *after);
void relmq__config_notes_free(relmq__config_notes *notes);
/** Returns the absolute folder in which `file` was named, where relative paths start. The caller frees the result.
 *  NULL: out of memory, or the folder is gone. */
char *relmq__config_folder(const char *file);
/** Makes a program's relative path start at the folder of the configuration file. A command also runs in that folder
 *  by default, so that paths in its arguments start there too. */
[[nodiscard]] relmq_code relmq__config_place_command(
    char **command, char **directory, const char *file, relmq__error *err);
/** Frees what the reader allocated and sets the pointers to NULL. A zeroed struct is allowed. */
void relmq__config_free(const relmq__config_key *table, void *out);

/** Appends the values as a JSON object that relmq__config_read() accepts. Secrets show as "(hidden)" or "(none)"; the
 *  reader accepts and ignores these two placeholders. */
void relmq__config_show(const relmq__config_key *table, const void *in, relmq__buf *out);
/** Appends the text of relmq__config_show(), with "(hidden)" for the user part and the query of each URL in any value.
 *  The reader refuses such a URL. */
void relmq__config_hide_urls(const char *json, relmq__buf *out);
/** Append the paths of the keys at or below `key` whose values differ between the structs `a` and `b`, with commas
 *  between them. A list counts as one key. */
void relmq__config_changes(const relmq__config_key *key, const void *a, const void *b, relmq__buf *out);
/** Every key with its default, meaning and range, as text for a person. */
void relmq__config_reference(const relmq__config_key *table, relmq__buf *out);
/** Appends a description of the allowed values: "a whole number from 1 to 65535". */
void relmq__config_allowed(const relmq__config_key *key, relmq__buf *out);

/** True for the texts that are shown in place of a secret. */
bool relmq__config_is_placeholder(const char *text);
/** Append a whole text file, at most `max` bytes, without its UTF-8 byte order mark. RELMQ_ECONFIG with
 *  "FILE: cannot read: why", or for UTF-16 and UTF-32. */
[[nodiscard]] relmq_code relmq__config_file_text(const char *file, size_t max, relmq__buf *out, relmq__error *err);
/** Replaces *secret by the first line of `file`, or if `file` is "", by the variable `env` (NULL: none), or by "".
 *  RELMQ_ECONFIG begins with `config` and `key`. */
[[nodiscard]] relmq_code relmq__config_secret(
    char **secret, const char *file, const char *env, const char *config, const char *key, relmq__error *err);
/** The folder of systemd's credentials, or NULL. */
const char *relmq__config_credentials(void);

/** Removes blanks and line ends from both ends of `text`. False: there were none. */
bool relmq__config_trim(char *text);
/** The form of a reference in `text` that a shell, Kubernetes or a template should have replaced, such as "${...}"; or
 *  NULL. */
const char *relmq__config_unreplaced(const char *text);

#endif
