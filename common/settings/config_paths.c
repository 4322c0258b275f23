/* settings/config_paths.c - makes relative paths start at the folder of the configuration file. */
#include <libgen.h>
#include <stdlib.h>
#include <string.h>

#include "base/buf.h"
#include "base/error.h"
#include "settings/config.h"

char *relmq__config_folder(const char *file)
{
	char *copy = strdup(file);
	char *folder = copy != NULL ? realpath(dirname(copy), NULL) : NULL;
	free(copy);
	return folder;
}

relmq_code relmq__config_place_command(char **command, char **directory, const char *file, relmq__error *err)
{
	char *folder = relmq__config_folder(file);
	char *program = command[0];

	if (folder != NULL && program[0] != '/' && strchr(program, '/') != NULL) {
		relmq__buf joined = { 0 };
		relmq__buf_addf(&joined, "%s/%s", folder, program);
		command[0] = joined.data;
		free(program);
	}

	if ((*directory)[0] == '\0') {
		free(*directory);
		*directory = folder;
	} else {
		free(folder);
	}
	return command[0] != NULL && *directory != NULL ? RELMQ_OK : relmq__fail_nomem(err);
}
