/* base/error.h - fills the public error record. The MySQL and AMQP layers translate their own errors first. */
#ifndef RELMQ_BASE_ERROR_H
#define RELMQ_BASE_ERROR_H

#include <stddef.h>

#include <relmq/error.h>

/** Fill `err` (NULL is allowed) and return `code`, so that a caller can `return relmq__fail(...)`. A text that is too
 *  long is shortened as base/fit.h says, so give names whole, and put the advice last, after a colon or semicolon. */
relmq_code relmq__fail(relmq_error *err, relmq_code code, unsigned flags, const char *fmt, ...)
    __attribute__((format(printf, 4, 5)));

/** Like relmq__fail(), for a failure that has an error number of the OS, MySQL or the broker. */
relmq_code relmq__fail_from(relmq_error *err, relmq_code code, unsigned flags, relmq_origin origin, int native,
    const char *fmt, ...) __attribute__((format(printf, 6, 7)));

/** Fills `err` for a failed allocation and returns RELMQ_ENOMEM. */
relmq_code relmq__fail_nomem(relmq_error *err);

/** For the end of a public function: returns `code`, and copies `failure` to `err` (NULL is allowed) if the call has
 *  failed. Inner functions also write their record for a failure that they recover from, so a public function gives
 *  them one of its own. */
static inline relmq_code relmq__error_return(relmq_code code, const relmq_error *failure, relmq_error *err)
{
	if (code != RELMQ_OK && err != NULL)
		*err = *failure;
	return code;
}

#endif
