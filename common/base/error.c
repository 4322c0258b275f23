/* base/error.c - the names and texts of the codes, and the formatting of an error's text. */
#include "base/error.h"

#include <stdarg.h>
#include <stdio.h>

#include "base/fit.h"
#include "base/shorten.h"

const char *relmq_code_name(relmq_code code)
{
	switch (code) {
#define X(name, val, text) \
	case RELMQ_##name: \
		return "RELMQ_" #name;
		RELMQ_CODE_MAP(X)
#undef X
	case RELMQ_CODE_RESERVED:
	default:
		return "RELMQ_?";
	}
}

const char *relmq_code_text(relmq_code code)
{
	switch (code) {
#define X(name, val, text) \
	case RELMQ_##name: \
		return text;
		RELMQ_CODE_MAP(X)
#undef X
	case RELMQ_CODE_RESERVED:
	default:
		return "unknown code";
	}
}

static void fill(
    relmq__error *err, relmq_code code, unsigned flags, relmq_origin origin, int native, const char *fmt, va_list args)
{
	if (err == NULL)
		return;

	err->code = code;
	err->flags = flags;
	err->origin = origin;
	err->native = native;
	err->sqlstate[0] = '\0';
	(void) relmq__fit_vtext(err->text, sizeof(err->text), fmt, args);
}

relmq_code relmq__fail(relmq__error *err, relmq_code code, unsigned flags, const char *fmt, ...)
{
	va_list args;
	va_start(args, fmt);
	fill(err, code, flags, RELMQ_FROM_LIB, 0, fmt, args);
	va_end(args);
	return code;
}

relmq_code relmq__fail_from(
    relmq__error *err, relmq_code code, unsigned flags, relmq_origin origin, int native, const char *fmt, ...)
{
	va_list args;
	va_start(args, fmt);
	fill(err, code, flags, origin, native, fmt, args);
	va_end(args);
	return code;
}

relmq_code relmq__fail_nomem(relmq__error *err)
{
	return relmq__fail(err, RELMQ_ENOMEM, RELMQ_F_RETRY, "out of memory");
}

relmq_code relmq__error_return(relmq_code code, const relmq__error *failure, relmq_error *err)
{
	if (code == RELMQ_OK || err == NULL)
		return code;

	*err = (relmq_error){ failure->code, failure->flags, failure->origin, failure->native, "", "" };
	(void) snprintf(err->sqlstate, sizeof(err->sqlstate), "%s", failure->sqlstate);
	relmq__shorten(err->text, sizeof(err->text), failure->text);
	return code;
}
