/* settings/renewed.h - files with a password, token, key or certificate, which are rewritten while a program runs.
 *
 * One rule holds for all of them: the next connection or call uses the new content. A file that is missing, empty or
 * wrong may be half written, so its former content stays in use, as a fallback. But a handler's calls wait for the
 * file, because they could reach the wrong account. Only a regular file is read again: at a pipe, a second reader would
 * wait for ever. Loaded settings never change. */
#ifndef RELMQ_SETTINGS_RENEWED_H
#define RELMQ_SETTINGS_RENEWED_H

#include <limits.h>

#include "settings/values.h"

typedef struct relmq__file_version { /* all zero at first */
	uint64_t content;            /* a hash; 0: the file has never been read */
	uint64_t facts;              /* a hash of what stat() said before that reading; 0: read again */
	bool is_gone;                /* the file is missing, empty or unreadable; never true of a pipe */
} relmq__file_version;

bool relmq__file_is_regular(const char *path);
/** Updates `v`. True: the file has another content than at the last call. Mostly costs one stat(); nothing for a path
 *  that is NULL or "". */
bool relmq__file_changed(relmq__file_version *v, const char *path);

/** Call at each use of a file's content. Notes the fallback to the former content, or ends it. */
void relmq__file_note_use(const char *path, bool is_unusable);
/** Whether the former content has been in use for a minute. That ends it for the logins that
 *  `relmq serve` accepts. */
bool relmq__file_is_overdue(const char *path);

/** Returns the path of a secret: `file`, or that of a `credential` that is not NULL, which is written into `joined`. */
const char *relmq__secret_path(const char *file, const char *credential, char joined[PATH_MAX]);

/** Says whether a new secret can be used, and may trim it. */
typedef bool relmq__secret_check(char *secret);

/** Returns a new copy of the secret that was `loaded` at the start: the last first line of its file that has passed
 *  `check`, which may be NULL. Any thread. NULL: out of memory. */
char *relmq__secret_now(const char *loaded, const char *file, const char *credential, relmq__secret_check *check);
/** Names a secret for the next two functions, which remember what a server has last accepted. The result is a new copy,
 *  or NULL if the file has never changed. */
uint64_t relmq__secret_id(const char *loaded, const char *path);
void relmq__secret_note_accepted(uint64_t id, const char *secret);
char *relmq__secret_last_accepted(uint64_t id);
/** Wipes and frees a secret. */
void relmq__secret_free(char *secret);

/* --- secrets.c: relmq__secret_now() for each key. The results are noted in base/redact.h. ----- */

/** These two also return NULL for a file that is overdue. */
char *relmq__serve_password_now(const relmq__serve_settings *s);
char *relmq__serve_secret_now(const relmq__serve_settings *s);
char *relmq__service_secret_now(const relmq__service_settings *s);
char *relmq__alerts_secret_now(const relmq__alerts_settings *s);
char *relmq__alerts_url_now(const relmq__alerts_settings *s);

#endif
