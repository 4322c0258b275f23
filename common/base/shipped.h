/* base/shipped.h - where this machine has a script or a page of the manual, for a message that names one. */
#ifndef RELMQ_BASE_SHIPPED_H
#define RELMQ_BASE_SHIPPED_H

typedef struct relmq__shipped_file {
	char path[400];
} relmq__shipped_file;

/** `name` is a path in the source tree, such as "rabbit-policies/apply.sh" or "docs/LIMITS.md#sizes". Returns the
 *  absolute path of the installed file: that beside the running program, or else that below the prefix of the build.
 *  Where relmq is not installed, returns `name`. Any thread may call it. */
relmq__shipped_file relmq__shipped(const char *name);

#endif
