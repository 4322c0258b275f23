/* admin/checks/spill_file.c - buffered writes and reads of an unnamed file. */
#include "admin/checks/spill_file.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/error.h"
#include "base/minmax.h"
#include "base/temp_file.h"

static relmq_code fail(const relmq__spill_file *t, const char *verb, int why, relmq__error *err)
{
	return relmq__fail_from(err, RELMQ_ENOMEM, 0, RELMQ_FROM_OS, why,
	    "cannot %s a temporary file in %s: %s; set reconcile.spill_directory to a folder with free space", verb,
	    t->directory, strerror(why));
}

relmq_code relmq__spill_file_open(relmq__spill_file *t, const char *directory, relmq__error *err)
{
	*t = (relmq__spill_file){ .fd = relmq__temp_open(directory), .directory = directory };
	if (t->fd < 0)
		return fail(t, "create", errno, err);

	t->buffer = malloc(RELMQ__SPILL_BUFFER);
	if (t->buffer != NULL)
		return RELMQ_OK;

	(void) close(t->fd);
	return relmq__fail_nomem(err);
}

void relmq__spill_file_close(relmq__spill_file *t)
{
	if (t->buffer != NULL)
		(void) close(t->fd);
	free(t->buffer);
	t->buffer = NULL;
}

relmq_code relmq__spill_file_flush(relmq__spill_file *t, relmq__error *err)
{
	for (size_t done = 0; done < t->pending;) {
		ssize_t n = pwrite(t->fd, t->buffer + done, t->pending - done, t->size + (int64_t) done);
		if (n <= 0)
			return fail(t, "write", n < 0 ? errno : ENOSPC, err);
		done += (size_t) n;
	}

	t->size += (int64_t) t->pending;
	t->pending = 0;
	return RELMQ_OK;
}

relmq_code relmq__spill_file_append(relmq__spill_file *t, size_t size, char **record, relmq__error *err)
{
	uint32_t head = (uint32_t) size;
	relmq_code rc =
	    t->pending + sizeof(head) + size > RELMQ__SPILL_BUFFER ? relmq__spill_file_flush(t, err) : RELMQ_OK;
	if (rc != RELMQ_OK)
		return rc;

	*record = mempcpy(t->buffer + t->pending, &head, sizeof(head));
	t->pending += sizeof(head) + size;
	return RELMQ_OK;
}

void relmq__spill_file_discard(const relmq__spill_file *t, int64_t offset)
{
	(void) fallocate(t->fd, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, 0, offset);
}

static bool has_record(const relmq__spill_file_reader *r, uint32_t *size)
{
	if (r->end - r->at < sizeof(*size))
		return false;
	memcpy(size, r->buffer + r->at, sizeof(*size));
	return r->end - r->at - sizeof(*size) >= *size;
}

relmq_code relmq__spill_file_read(relmq__spill_file_reader *r, const char **record, relmq__error *err)
{
	uint32_t size = 0;

	*record = NULL;
	if (r->at == r->end && r->from == r->to)
		return RELMQ_OK;

	while (!has_record(r, &size)) {
		r->end -= r->at;
		memmove(r->buffer, r->buffer + r->at, r->end);
		r->at = 0;

		int64_t room = (int64_t) (r->capacity - r->end), left = r->to - r->from;
		ssize_t n = pread(r->file->fd, r->buffer + r->end, (size_t) (relmq__min(left, room)), r->from);
		if (n <= 0)
			return fail(r->file, "read", n < 0 ? errno : EIO, err);

		r->from += n;
		r->end += (size_t) n;
	}

	*record = r->buffer + r->at + sizeof(size);
	r->at += sizeof(size) + size;
	return RELMQ_OK;
}
