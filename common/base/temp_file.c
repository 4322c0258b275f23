/* base/temp_file.c - opens a file with O_TMPFILE, or creates and unlinks one. */
#include "base/temp_file.h"

#include <fcntl.h>
#include <limits.h>
#include <stdlib.h>
#include <unistd.h>

const char *relmq__temp_folder(void)
{
	const char *folder = getenv("TMPDIR");
	return folder != NULL && folder[0] != '\0' ? folder : "/var/tmp";
}

/* NFS and some other file systems have no O_TMPFILE. There the file has a name for a moment, and a kill -9 in that
 * moment leaves it behind, empty. */
int relmq__temp_open(const char *folder)
{
	char path[PATH_MAX];
	int fd = open(folder, O_TMPFILE | O_RDWR | O_CLOEXEC, 0600);
	if (fd >= 0 || snprintf(path, sizeof(path), "%s/.relmq-XXXXXX", folder) >= (int) sizeof(path))
		return fd;

	fd = mkostemp(path, O_CLOEXEC);
	if (fd >= 0)
		(void) unlink(path);
	return fd;
}

FILE *relmq__temp_stream(int fd)
{
	FILE *file = fd >= 0 ? fdopen(fd, "w+") : NULL;
	if (fd >= 0 && file == NULL)
		(void) close(fd);
	return file;
}
