/* admin/broker/verify/flaw.c - hands the text of a flaw to the verifier's owner. */
#include "admin/broker/verify/flaw.h"

#include <stdarg.h>
#include <stdio.h>

#include "base/fit.h"

void relmq__verifier_found(const relmq__verifier *v, relmq__flaw kind, const char *format, ...)
{
	char text[RELMQ__FLAW_SIZE];
	va_list args;

	va_start(args, format);
	(void) relmq__fit_vtext(text, sizeof(text), format, args);
	va_end(args);

	v->found(v->arg, kind, text);
}
