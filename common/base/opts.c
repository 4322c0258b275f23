/* base/opts.c - copies as many bytes as both sizes of a struct have in common. */
#include "base/opts.h"

#include <string.h>

#include "base/error.h"
#include "base/minmax.h"

relmq_code relmq__opts_read(void *to, size_t size, const void *from, const char *init, relmq__error *err)
{
	const unsigned char *bytes = from;
	size_t given = 0;

	memset(to, 0, size);
	if (from != NULL)
		memcpy(&given, from, sizeof(given));
	if (given < sizeof(given))
		return relmq__fail(err, RELMQ_EINVAL, 0, "opts: start from %s", init);

	for (size_t i = size; i < given; i++)
		if (bytes[i] != 0)
			return relmq__fail(err, RELMQ_EINVAL, 0, "opts: a member this library does not know is set");

	memcpy(to, from, relmq__min(given, size));
	return RELMQ_OK;
}

void relmq__opts_answer(void *to, const void *from, size_t size)
{
	size_t asked;
	memcpy(&asked, to, sizeof(asked));
	memcpy(to, from, relmq__min(asked, size));
	memcpy(to, &asked, sizeof(asked));
}
