/* support/consumer/testdlx.c - one call of relmq parked. */
#include "support/consumer/testdlx.h"

#include <string.h>

char *output;

bool printed(const char *text)
{
	return strstr(output, text) != NULL;
}
