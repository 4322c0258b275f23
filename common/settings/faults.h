/* settings/faults.h - collects the errors of one configuration, so that one run reports them all.
 *
 * Loading goes on after an error: a refused value is replaced by a stand-in, and its key is in doubt from then on. A
 * check across keys says nothing about a key in doubt, because its error could be a mere consequence. */
#ifndef RELMQ_SETTINGS_FAULTS_H
#define RELMQ_SETTINGS_FAULTS_H

#include "base/buf.h"
#include "base/error.h"

enum { RELMQ__FAULTS_MAX = 50 };

typedef struct relmq__faults { /* zero at first, but for `file` */
	const char *file;      /* what messages call the configuration; borrowed */
	relmq__error *errors;  /* each has the code RELMQ_ECONFIG */
	size_t count;
	bool has_more;      /* an error came after RELMQ__FAULTS_MAX others */
	bool lacks_memory;  /* loading has failed for this reason */
	relmq__buf doubted; /* paths of keys, each with a blank behind it */
} relmq__faults;

/** Returns RELMQ_ECONFIG with "FILE: text", shortened to fit the error record. */
relmq_code relmq__config_refuse(relmq__error *err, const char *file, const char *fmt, ...)
    __attribute__((format(printf, 3, 4)));

/** Adds an error unless the same text is there, and puts the key at `path` (NULL: none) in doubt. Any code but
 *  RELMQ_ECONFIG counts as lack of memory. */
void relmq__faults_add(relmq__faults *f, const char *path, const relmq__error *err);
/** For the result of a check whose error reads "FILE: KEY: what": adds the error, unless KEY is in doubt. */
void relmq__faults_take(relmq__faults *f, relmq_code code, const relmq__error *err);
/** Like relmq__faults_take(), for a text "KEY: what". */
void relmq__faults_refuse(relmq__faults *f, const char *fmt, ...) __attribute__((format(printf, 2, 3)));

/** Puts a key in doubt. In a path, [] stands for every item of a list. */
void relmq__faults_doubt(relmq__faults *f, const char *path);
/** The text is a list of paths with blanks between them. Is one of these keys in doubt, or a key above or below it? */
bool relmq__faults_touch(const relmq__faults *f, const char *fmt, ...) __attribute__((format(printf, 2, 3)));

/** Is it useless to go on? */
static inline bool relmq__faults_are_final(const relmq__faults *f)
{
	return f->has_more || f->lacks_memory;
}

/** RELMQ_OK if there is no error. Else `err` (NULL is allowed) gets the first, and their number if there are more. */
[[nodiscard]] relmq_code relmq__faults_sum_up(const relmq__faults *f, relmq__error *err);
/** Like relmq__faults_sum_up(), and frees the errors. */
[[nodiscard]] relmq_code relmq__faults_end(relmq__faults *f, relmq__error *err);
void relmq__faults_free(relmq__faults *f);

#endif
