/* dlx/commands/safe_file.c - writes a temporary file, syncs it, renames it and syncs the folder. */
#include "dlx/commands/safe_file.h"

#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/error.h"

static relmq_code fail(const relmq__safe_file *f, int error, relmq__error *err)
{
	return relmq__fail_from(
	    err, RELMQ_EINVAL, 0, RELMQ_FROM_OS, error, "cannot write %s: %s", f->path, strerror(error));
}

relmq_code relmq__safe_file_open(relmq__safe_file *f, const char *path, relmq__error *err)
{
	*f = (relmq__safe_file){ .path = path };
	if (access(path, F_OK) == 0)
		return fail(f, EEXIST, err);

	if (asprintf(&f->temp_path, "%s.XXXXXX", path) < 0) {
		f->temp_path = NULL;
		return relmq__fail_nomem(err);
	}

	int fd = mkostemp(f->temp_path, O_CLOEXEC);
	if (fd >= 0)
		f->out = fdopen(fd, "w");
	if (f->out != NULL)
		return RELMQ_OK;

	relmq_code code = fail(f, errno, err);
	if (fd >= 0) {
		(void) close(fd);
		(void) unlink(f->temp_path);
	}
	free(f->temp_path);
	return code;
}

/* Some file systems cannot sync a folder (EINVAL). */
bool relmq__sync_folder(const char *path)
{
	char *copy = strdup(path);
	int fd = copy != NULL ? open(dirname(copy), O_RDONLY | O_DIRECTORY | O_CLOEXEC) : -1;
	bool ok = false;
	if (fd >= 0) {
		int rc = fsync(fd);
		ok = rc == 0 || errno == EINVAL;
	}

	int error = errno;
	if (fd >= 0)
		(void) close(fd);
	free(copy);
	errno = error;
	return ok;
}

/* Returns 0 or an errno. */
static int sync_file(FILE *out)
{
	errno = EIO; /* an earlier failed write has left no errno */
	if (ferror(out))
		return errno;
	if (fflush(out) != 0)
		return errno;
	return fsync(fileno(out)) == 0 ? 0 : errno;
}

relmq_code relmq__safe_file_keep(relmq__safe_file *f, relmq__error *err)
{
	int error = sync_file(f->out);
	bool is_closed = fclose(f->out) == 0;
	if (error == 0 && !is_closed)
		error = errno;

	if (error == 0)
		error = rename(f->temp_path, f->path) == 0 ? 0 : errno;

	if (error != 0)
		(void) unlink(f->temp_path);
	else if (!relmq__sync_folder(f->path))
		error = errno;

	free(f->temp_path);
	return error == 0 ? RELMQ_OK : fail(f, error, err);
}

void relmq__safe_file_drop(relmq__safe_file *f)
{
	(void) fclose(f->out);
	(void) unlink(f->temp_path);
	free(f->temp_path);
}
