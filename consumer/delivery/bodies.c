/* consumer/delivery/bodies.c - counts the bytes in memory, and moves bodies to and from the file. */
#include "consumer/delivery/bodies.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/error.h"
#include "base/fallback.h"
#include "base/log.h"
#include "base/temp_file.h"

enum { FILE_MIN_BYTES = 4096 }; /* bytes: a smaller body stays in memory in any case */

void relmq__bodies_init(relmq__bodies *b, int64_t max_bytes, const char *directory)
{
	memset(b, 0, sizeof(*b));
	b->max_bytes = max_bytes;
	b->directory = directory;
	b->fd = -1;
	(void) pthread_mutex_init(&b->lock, NULL);
}

void relmq__bodies_free(relmq__bodies *b)
{
	if (b->fd >= 0)
		(void) close(b->fd);
	b->fd = -1;
	(void) pthread_mutex_destroy(&b->lock);
}

/* --- the file -------------------------------------------------------------------------- */

static bool transfer(int fd, char *bytes, size_t n, int64_t at, bool write)
{
	while (n > 0) {
		ssize_t done = write ? pwrite(fd, bytes, n, at) : pread(fd, bytes, n, at);
		if (done < 0 && errno == EINTR)
			continue;
		if (done == 0)
			errno = EIO;
		if (done <= 0)
			return false;

		bytes += done;
		n -= (size_t) done;
		at += done;
	}
	return true;
}

#define IN_MEMORY "large messages that wait stay in memory: no file for them in %s: %s"

static void note_lack_of_file(const relmq__bodies *b)
{
	const char *why = strerror(errno);
	if (relmq__fallback_note(RELMQ__FALLBACK_BODIES_IN_MEMORY, b->directory, IN_MEMORY, b->directory, why))
		LOG_WARN("consumer", IN_MEMORY, b->directory, why);
}

static int64_t take_room(relmq__bodies *b, int64_t n)
{
	int64_t at = -1;

	(void) pthread_mutex_lock(&b->lock);
	if (b->fd < 0)
		b->fd = relmq__temp_open(b->directory);
	if (b->fd < 0) {
		note_lack_of_file(b);
	} else {
		at = b->end;
		b->end += n;
		b->live += n;
	}

	(void) pthread_mutex_unlock(&b->lock);
	return at;
}

/* Frees a body's place in the file. Where the file system has no holes, the file shrinks only when it is empty. */
static void give_room(relmq__bodies *b, int64_t at, int64_t n)
{
	(void) pthread_mutex_lock(&b->lock);
	b->live -= n;
	if (b->live > 0)
		(void) !fallocate(b->fd, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, at, n);
	else if (ftruncate(b->fd, 0) == 0)
		b->end = 0;
	(void) pthread_mutex_unlock(&b->lock);
}

/* --- bodies ---------------------------------------------------------------------------- */

void relmq__bodies_store(relmq__bodies *b, relmq_delivery *d)
{
	int64_t n = (int64_t) d->msg->body.len;
	if (d->body.storage == RELMQ__BODY_IN_FILE)
		return;

	if (d->body.storage == RELMQ__BODY_UNCOUNTED)
		atomic_fetch_add(&b->held, n);
	d->body.storage = RELMQ__BODY_IN_MEMORY;

	if (atomic_load(&b->held) <= b->max_bytes || n < FILE_MIN_BYTES)
		return;

	d->body.file_at = take_room(b, n);
	if (d->body.file_at < 0)
		return;

	if (!transfer(b->fd, d->msg->body.bytes, (size_t) n, d->body.file_at, true)) {
		note_lack_of_file(b);
		give_room(b, d->body.file_at, n);
		return;
	}

	relmq__msg_body_unload(d->msg);
	relmq__fallback_end(RELMQ__FALLBACK_BODIES_IN_MEMORY, b->directory);
	d->body.storage = RELMQ__BODY_IN_FILE;
	atomic_fetch_sub(&b->held, n);
}

relmq_code relmq__bodies_fetch(relmq__bodies *b, relmq_delivery *d, relmq__error *err)
{
	size_t n = d->msg->body.len;
	if (d->body.storage != RELMQ__BODY_IN_FILE)
		return RELMQ_OK;

	if (!relmq__msg_body_reserve(d->msg, n))
		return relmq__fail_nomem(err);
	d->msg->body.len = n;

	if (!transfer(b->fd, d->msg->body.bytes, n, d->body.file_at, false))
		return relmq__fail_from(err, RELMQ_EINTERNAL, RELMQ_F_RETRY, RELMQ_FROM_OS, errno,
		    "a message that waited in a file in %s cannot be read: %s", b->directory, strerror(errno));

	give_room(b, d->body.file_at, (int64_t) n);
	d->body.storage = RELMQ__BODY_IN_MEMORY;
	atomic_fetch_add(&b->held, (int64_t) n);
	return RELMQ_OK;
}

bool relmq__bodies_read(const relmq__bodies *b, const relmq_delivery *d, size_t from, char *out, size_t n)
{
	return transfer(b->fd, out, n, d->body.file_at + (int64_t) from, false);
}

void relmq__bodies_forget(relmq__bodies *b, relmq_delivery *d)
{
	int64_t n = (int64_t) d->msg->body.len;
	if (d->body.storage == RELMQ__BODY_IN_FILE)
		give_room(b, d->body.file_at, n);
	else if (d->body.storage == RELMQ__BODY_IN_MEMORY)
		atomic_fetch_sub(&b->held, n);
	d->body.storage = RELMQ__BODY_UNCOUNTED;
}
