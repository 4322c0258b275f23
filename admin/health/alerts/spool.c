/* admin/health/alerts/spool.c - writes, locks and adopts the files of tickets. */
#include "admin/health/alerts/spool.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "admin/health/alerts/store.h"
#include "base/hash.h"
#include "base/log.h"
#include "json/write.h"

#define ENDING ".tickets"

/* --- names ------------------------------------------------------------------------------------ */

static bool is_path(const char *text)
{
	return text != NULL && text[0] == '/';
}

static void name_folders(relmq__spool *spool)
{
	const char *unit = getenv("STATE_DIRECTORY"), *state = getenv("XDG_STATE_HOME"), *home = getenv("HOME");

	if (is_path(unit)) /* systemd separates several folders by colons */
		(void) snprintf(spool->folders[0], sizeof(spool->folders[0]), "%.*s", (int) strcspn(unit, ":"), unit);
	if (is_path(state))
		(void) snprintf(spool->folders[1], sizeof(spool->folders[1]), "%s/relmq", state);
	else if (is_path(home))
		(void) snprintf(spool->folders[1], sizeof(spool->folders[1]), "%s/.local/state/relmq", home);
	(void) snprintf(spool->folders[2], sizeof(spool->folders[2]), "/var/tmp/relmq-%u", (unsigned) geteuid());
}

static bool make_hash(char hash[RELMQ__SPOOL_HASH_SIZE], relmq__buf *text, char *const *list, size_t count)
{
	for (size_t i = 0; i < count; i++)
		relmq__buf_addf(text, "\n%s", list[i]);
	bool ok = !text->failed;
	(void) snprintf(
	    hash, RELMQ__SPOOL_HASH_SIZE, "%016llx", (unsigned long long) relmq__hash(text->data, text->len));
	relmq__buf_free(text);
	return ok;
}

bool relmq__spool_init(relmq__spool *spool, const relmq__settings *s)
{
	const relmq__mysql_settings *m = &s->mysql;
	relmq__buf text = { 0 };

	*spool = (relmq__spool){ .fd = -1 };
	name_folders(spool);

	relmq__buf_addf(&text, "%s\n%s\n%s\n%lld", m->database, m->host, m->socket, (long long) m->port);
	bool ok = make_hash(spool->servers, &text, m->hosts, m->host_count);

	bool tells = relmq__recipient_is_set(&s->alerts, RELMQ__TO_COMMAND) ||
	    relmq__recipient_is_set(&s->alerts, RELMQ__TO_URL);
	relmq__buf_addf(&text, "%s\n%s", m->database, tells ? s->alerts.url : spool->servers);
	if (s->alerts.installation[0] != '\0')
		relmq__buf_addf(&text, "\n%s", s->alerts.installation);
	ok = make_hash(spool->recipients, &text, s->alerts.command, s->alerts.command_count) && ok;

	return ok && relmq__uuid7(spool->id) == 0;
}

/* The folder must be writable and belong to this user or root: another user may have made the folder in /var/tmp. */
static bool is_usable(const char *folder)
{
	struct stat facts;
	if (stat(folder, &facts) != 0)
		return false;
	if (access(folder, W_OK) != 0)
		return false;

	errno = EPERM;
	return facts.st_uid == geteuid() || facts.st_uid == 0;
}

static bool make_folder(char *folder)
{
	for (char *slash = folder; (slash = strchr(slash + 1, '/')) != NULL; *slash = '/') {
		*slash = '\0';
		(void) mkdir(folder, 0700);
	}
	(void) mkdir(folder, 0700);
	return is_usable(folder);
}

/* --- writing ---------------------------------------------------------------------------------- */

static void sync_folder(const char *folder)
{
	int fd = open(folder, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	if (fd < 0)
		return;
	(void) fsync(fd);
	(void) close(fd);
}

static void remove_file(relmq__spool *spool)
{
	if (spool->fd >= 0)
		(void) unlink(spool->path);
	relmq__spool_close(spool);
}

/* Sets errno if it fails. */
static bool lock_and_write(int fd, const relmq__buf *text)
{
	errno = ENOSPC; /* a short write sets no errno */
	if (flock(fd, LOCK_EX | LOCK_NB) != 0)
		return false;
	if (write(fd, text->data, text->len) != (ssize_t) text->len)
		return false;
	return fsync(fd) == 0;
}

/* The new file is locked before it gets its name, so no other instance mistakes it for the file of a dead instance. */
static bool write_file(relmq__spool *spool, const char *folder, const relmq__buf *text)
{
	char path[sizeof(spool->path)], draft[sizeof(path) + 8];
	(void) snprintf(
	    path, sizeof(path), "%.1023s/%s-%s-%s" ENDING, folder, spool->servers, spool->recipients, spool->id);
	(void) snprintf(draft, sizeof(draft), "%s.new", path);

	int fd = open(draft, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
	if (fd < 0)
		return false;

	bool ok = lock_and_write(fd, text);
	if (ok)
		ok = rename(draft, path) == 0;
	if (!ok) {
		int error = errno;
		(void) unlink(draft);
		(void) close(fd);
		errno = error;
		return false;
	}

	sync_folder(folder);
	if (strcmp(path, spool->path) != 0)
		remove_file(spool);

	relmq__spool_close(spool);
	spool->fd = fd;
	memcpy(spool->path, path, sizeof(path));
	return true;
}

void relmq__spool_save(relmq__spool *spool, const relmq__tickets *all)
{
	relmq__buf text = { 0 };
	for (const relmq__ticket *t = all->items; t != NULL && t < all->items + all->count; t++) {
		if (!t->changed || t->deleted || t->opened == 0)
			continue;
		if (text.len == 0)
			relmq__json_array(&text, NULL);
		relmq__ticket_pack(t, &text);
	}

	bool saved = text.len == 0 && !text.failed;
	if (saved)
		remove_file(spool);

	relmq__json_end_array(&text);
	for (size_t i = 0; i < RELMQ__SPOOL_FOLDERS && !saved && !text.failed; i++) {
		if (!is_path(spool->folders[i]))
			continue;
		if (make_folder(spool->folders[i]))
			saved = write_file(spool, spool->folders[i], &text);
	}

	if (!saved && !spool->warned)
		LOG_WARN("alerts",
		    "cannot keep tickets in a file (%s), so a restart would lose them: name a writable folder in "
		    "STATE_DIRECTORY",
		    strerror(errno));
	spool->warned = !saved;

	relmq__buf_free(&text);
}

void relmq__spool_close(relmq__spool *spool)
{
	if (spool->fd >= 0)
		(void) close(spool->fd);
	spool->fd = -1;
}

/* --- adopting --------------------------------------------------------------------------------- */

static bool is_ours(const relmq__spool *spool, const char *name)
{
	const char *ending = strrchr(name, '.');
	return ending != NULL && strcmp(ending, ENDING) == 0 &&
	    (strstr(name, spool->servers) != NULL || strstr(name, spool->recipients) != NULL);
}

/* False: out of memory. A damaged file gives no tickets. */
static bool read_file(int fd, const char *name, relmq__tickets *all)
{
	relmq__tickets found = { 0 };

	errno = 0;
	json_t *list = json_loadfd(fd, 0, NULL);
	bool ok = list != NULL || errno != ENOMEM;

	for (size_t i = 0; ok && i < json_array_size(list); i++) {
		relmq__ticket t = { .changed = true };
		ok = !relmq__ticket_unpack(json_array_get(list, i), &t) || relmq__tickets_add(&found, &t) != NULL;
	}
	ok = ok && relmq__tickets_merge(all, &found);

	if (ok && found.count == 0)
		LOG_WARN("alerts", "deleting the damaged file of tickets %s", name);
	else if (ok)
		LOG_INFO("alerts", "took over %zu ticket(s) that an earlier instance could not store", found.count);

	json_decref(list);
	relmq__tickets_free(&found);
	return ok;
}

/* Locks a plain file of this user. A link count of 0 means that the file was replaced or adopted before the lock was
 * granted. */
static bool lock_for_adoption(int fd)
{
	struct stat facts;
	if (flock(fd, LOCK_EX | LOCK_NB) != 0)
		return false;
	if (fstat(fd, &facts) != 0)
		return false;
	return S_ISREG(facts.st_mode) && facts.st_nlink > 0 && facts.st_uid == geteuid();
}

/* Takes over the tickets of a file that no instance has locked, and deletes the file. */
static void adopt_file(relmq__spool *spool, int folder, const char *name, relmq__tickets *all)
{
	int fd = openat(folder, name, O_RDWR | O_NOFOLLOW | O_CLOEXEC);
	if (fd < 0)
		return;

	bool ok = lock_for_adoption(fd);
	if (ok)
		ok = read_file(fd, name, all);
	if (ok) {
		relmq__spool_save(spool, all);
		(void) unlinkat(folder, name, 0);
	}
	(void) close(fd);
}

void relmq__spool_adopt(relmq__spool *spool, relmq__tickets *all)
{
	for (size_t i = 0; i < RELMQ__SPOOL_FOLDERS; i++) {
		if (!is_usable(spool->folders[i]))
			continue;
		DIR *folder = opendir(spool->folders[i]);
		if (folder == NULL)
			continue;

		int fd = dirfd(folder);
		for (const struct dirent *entry; fd >= 0 && (entry = readdir(folder)) != NULL;)
			if (is_ours(spool, entry->d_name) && strstr(entry->d_name, spool->id) == NULL)
				adopt_file(spool, fd, entry->d_name, all);
		(void) closedir(folder);
	}
}
