/* admin/install/init/files.c - names the files, and writes each as a whole. An empty file, such as the one that the
 * package makes, counts as missing. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "admin/install/init/init.h"
#include "program/program.h"
#include "settings/config.h"

static const char *const secret_names[RELMQ__INIT_SCHEMA] = {
	[RELMQ__INIT_MYSQL_PASSWORD] = "mysql.password",
	[RELMQ__INIT_RABBITMQ_PASSWORD] = "rabbitmq.password",
	[RELMQ__INIT_PAGE_PASSWORD] = "page.password",
	[RELMQ__INIT_HANDLER_HEADERS] = "handler.headers",
};

static bool has_content(const char *path)
{
	struct stat facts;
	if (lstat(path, &facts) != 0)
		return false;
	return facts.st_size > 0 || !S_ISREG(facts.st_mode);
}

static int refuse_existing(const char *path)
{
	return relmq__program_fail(
	    "init: %s exists; name another configuration with --config, or replace it with --force", path);
}

/* The passwords of shop.json are shop.mysql.password and so on, so that configurations can share a folder. */
int relmq__init_name_files(relmq__init *in)
{
	const char *config = relmq__args_text(in->args, "--config"), *env = getenv("RELMQ_CONFIG");
	if (config == NULL)
		config = env != NULL && env[0] != '\0' ? env : "relmq.json";

	if (strlen(config) > PATH_MAX / 2)
		return relmq__program_misuse("init: the name of the configuration is too long");

	const char *slash = strrchr(config, '/'), *name = slash != NULL ? slash + 1 : config, *dot = strrchr(name, '.');
	bool usual = strcmp(name, "relmq.json") == 0;
	int folder = (int) (name - config);
	int stem = folder;
	if (!usual)
		stem = dot != NULL ? (int) (dot - config) : (int) strlen(config);

	(void) snprintf(in->paths[RELMQ__INIT_CONFIG], PATH_MAX, "%s", config);
	(void) snprintf(in->paths[RELMQ__INIT_SCHEMA], PATH_MAX, "%.*srelmq.schema.json", folder, config);
	for (relmq__init_file f = 0; f < RELMQ__INIT_SCHEMA; f++)
		(void) snprintf(in->paths[f], PATH_MAX, "%.*s%s%s", stem, config, usual ? "" : ".", secret_names[f]);

	struct stat facts;
	bool exists = lstat(config, &facts) == 0;
	if (exists && !S_ISREG(facts.st_mode))
		return relmq__program_fail("init: %s is no plain file; name one with --config", config);
	if (!has_content(config))
		return RELMQ__EXIT_OK;
	return relmq__args_has(in->args, "--force") ? RELMQ__EXIT_OK : refuse_existing(config);
}

static bool has_same_text(const char *path, const relmq__buf *text)
{
	relmq__buf old = { 0 };
	relmq_code code = relmq__config_file_text(path, text->len, &old, NULL);
	bool same = code == RELMQ_OK && old.len == text->len && memcmp(old.data, text->data, old.len) == 0;

	if (old.data != NULL)
		explicit_bzero(old.data, old.cap);
	relmq__buf_free(&old);
	return same;
}

/* Sets errno if it fails. */
static bool write_and_sync(int fd, const relmq__buf *text, mode_t mode)
{
	errno = ENOSPC; /* a short write sets no errno */
	if (write(fd, text->data, text->len) != (ssize_t) text->len)
		return false;
	if (fchmod(fd, mode) != 0)
		return false;
	return fsync(fd) == 0;
}

/* Writes the file under a temporary name, and renames it. `shared` is the replaced configuration, if only its owner and
 * its group could read it. The file then gets that group, which the packaged services need. */
static bool write_whole(const char *path, const relmq__buf *text, mode_t mode, const struct stat *shared)
{
	char part[PATH_MAX + 8];

	(void) snprintf(part, sizeof(part), "%s.XXXXXX", path);
	int fd = mkstemp(part);
	if (fd < 0)
		return false;

	if (shared != NULL) {
		if (fchown(fd, (uid_t) -1, shared->st_gid) == 0)
			mode = S_IRUSR | S_IWUSR | S_IRGRP;
	}

	bool ok = write_and_sync(fd, text, mode);
	if (close(fd) != 0)
		ok = false;
	if (ok)
		ok = rename(part, path) == 0;

	int why = errno;
	if (!ok)
		(void) unlink(part);
	errno = why;
	return ok;
}

static bool has_other_text(const char *path, const relmq__buf *text)
{
	if (!has_content(path))
		return false;
	return !has_same_text(path, text);
}

int relmq__init_write_files(const relmq__init *in)
{
	struct stat old;
	bool force = relmq__args_has(in->args, "--force");

	bool exists = lstat(in->paths[RELMQ__INIT_CONFIG], &old) == 0;
	bool shared = exists && old.st_gid != getegid() && (old.st_mode & (S_IRGRP | S_IROTH)) == S_IRGRP;

	mode_t mask = umask(0);
	(void) umask(mask);

	for (relmq__init_file f = 0; f < RELMQ__INIT_SCHEMA && !force; f++) {
		if (in->contents[f].len == 0 || in->is_random[f])
			continue;
		if (has_other_text(in->paths[f], &in->contents[f]))
			return refuse_existing(in->paths[f]);
	}

	for (relmq__init_file f = 0; f < RELMQ__INIT_FILES; f++) {
		bool secret = f < RELMQ__INIT_SCHEMA;
		if (in->contents[f].len == 0)
			continue;

		bool may_replace = f == RELMQ__INIT_CONFIG || (force && !in->is_random[f]);
		if (!may_replace && has_content(in->paths[f])) {
			(void) printf("kept %s\n", in->paths[f]);
			continue;
		}

		if (!write_whole(in->paths[f], &in->contents[f], secret ? 0600 : 0644 & ~mask, shared ? &old : NULL))
			return relmq__program_fail("init: cannot write %s: %s", in->paths[f], strerror(errno));
		(void) printf("wrote %s%s\n", in->paths[f], secret ? "; keep it out of version control" : "");
	}
	return RELMQ__EXIT_OK;
}
