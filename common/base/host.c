/* base/host.c - gethostname(), with `_` for each character that a host name should not have. */
#include "base/host.h"

#include <stdio.h>
#include <string.h>
#include <unistd.h>

void relmq__host_name(char *out, size_t size)
{
	static const char plain[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789.-";
	char whole[256] = "";
	(void) gethostname(whole, sizeof(whole) - 1);
	(void) snprintf(out, size, "%s", whole);
	for (char *at = out; *at != '\0'; at++)
		if (strchr(plain, *at) == NULL)
			*at = '_';
}
