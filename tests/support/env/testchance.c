/* support/env/testchance.c - hashes a seed into choices. */
#include "support/env/testchance.h"

#include <stdlib.h>

unsigned chance(uint64_t seed, unsigned what, unsigned a, unsigned b, unsigned below)
{
	const uint64_t parts[] = { what, a, b };
	for (int i = 0; i < 3; i++) {
		seed = (seed ^ parts[i]) + 0x9e3779b97f4a7c15U;
		seed = (seed ^ (seed >> 30)) * 0xbf58476d1ce4e5b9U;
		seed = (seed ^ (seed >> 27)) * 0x94d049bb133111ebU;
		seed ^= seed >> 31;
	}
	return (unsigned) (seed % below);
}

unsigned chance_setting(const char *name, unsigned fallback)
{
	const char *value = getenv(name);
	return value != NULL ? (unsigned) strtoul(value, NULL, 10) : fallback;
}
