/* base/error.h - the record of a failure. The MySQL and AMQP layers translate their own errors first. */
#ifndef RELMQ_BASE_ERROR_H
#define RELMQ_BASE_ERROR_H

#include <stddef.h>

#include <relmq/error.h>

enum { RELMQ__ERROR_TEXT_SIZE = 1536 }; /* holds a sentence with four names of 255 bytes */

/** The members are those of the public relmq_error, whose text cannot grow. All zero is no failure. */
typedef struct relmq__error {
	relmq_code code;
	unsigned flags;
	relmq_origin origin;
	int native;
	char sqlstate[8];
	char text[RELMQ__ERROR_TEXT_SIZE];
} relmq__error;

/** Fill `err` (NULL is allowed) and return `code`, so that a caller can `return relmq__fail(...)`. Wherever the text is
 *  too long, it is shortened as base/shorten.h says. So give names whole, and put the advice last, after a colon or
 *  semicolon. An argument may be the text of `err`. */
relmq_code relmq__fail(relmq__error *err, relmq_code code, unsigned flags, const char *fmt, ...)
    __attribute__((format(printf, 4, 5)));

/** Like relmq__fail(), for a failure that has an error number of the OS, MySQL or the broker. */
relmq_code relmq__fail_from(relmq__error *err, relmq_code code, unsigned flags, relmq_origin origin, int native,
    const char *fmt, ...) __attribute__((format(printf, 6, 7)));

/** Fills `err` for a failed allocation and returns RELMQ_ENOMEM. */
relmq_code relmq__fail_nomem(relmq__error *err);

/** For the end of a public function: returns `code`, and shortens `failure` into `err` (NULL is allowed) if the call
 *  has failed. */
relmq_code relmq__error_return(relmq_code code, const relmq__error *failure, relmq_error *err);

#endif
