/* base/shipped.c - looks for a file in the folders into which cmake/RelmqInstall.cmake installs scripts and pages. */
#include "base/shipped.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/* The data folder of the installation to which the running program belongs, which may have been moved since it was
 * built. False: there is no such folder. */
static bool find_data_beside_program(char data[PATH_MAX])
{
	char program[PATH_MAX], relative[2 * PATH_MAX];

	ssize_t len = readlink("/proc/self/exe", program, sizeof(program) - 1);
	if (len <= 0)
		return false;
	program[len] = '\0';

	const char *slash = strrchr(program, '/');
	if (slash == NULL)
		return false;

	(void) snprintf(relative, sizeof(relative), "%.*s/" RELMQ__DATA_FROM_BIN, (int) (slash - program), program);
	return realpath(relative, data) != NULL;
}

static bool find_below(const char *data, const char *name, relmq__shipped_file *out)
{
	static const char *const folders[] = { "relmq", "doc/relmq" };
	int name_len = (int) strcspn(name, "#");

	for (size_t i = 0; i < sizeof(folders) / sizeof(folders[0]); i++) {
		int len = snprintf(out->path, sizeof(out->path), "%s/%s/%.*s", data, folders[i], name_len, name);
		if ((size_t) len >= sizeof(out->path) || access(out->path, F_OK) != 0)
			continue;

		(void) snprintf(out->path + len, sizeof(out->path) - (size_t) len, "%s", name + name_len);
		return true;
	}
	return false;
}

relmq__shipped_file relmq__shipped(const char *name)
{
	relmq__shipped_file file;
	char data[PATH_MAX];

	if (find_data_beside_program(data) && find_below(data, name, &file))
		return file;
	if (find_below(RELMQ__DATA_FOLDER, name, &file))
		return file;

	(void) snprintf(file.path, sizeof(file.path), "%s", name);
	return file;
}
