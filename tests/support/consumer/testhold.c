/* support/consumer/testhold.c - makes and removes the file at which a fail point waits. */
#include "support/consumer/testhold.h"

#include <criterion/criterion.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

hold hold_at(const env *e, const char *point, int hit)
{
	hold h;
	(void) snprintf(h.path, sizeof(h.path), "%s/%s.%s", e->dir, e->name, point);
	(void) snprintf(h.fail, sizeof(h.fail), "%s=hold:%s@%d", point, h.path, hit);
	FILE *f = fopen(h.path, "w");
	cr_assert(f != NULL && fclose(f) == 0);
	return h;
}

bool hold_reached(const hold *h)
{
	struct stat s;
	return stat(h->path, &s) == 0 && s.st_size > 0;
}

void hold_end(const hold *h)
{
	cr_assert_eq(unlink(h->path), 0);
}
