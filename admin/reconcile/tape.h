/* admin/reconcile/tape.h - a temporary file of records, written at its end and read in stretches. The file has no
 * name, so the system frees its space however the process ends. */
#ifndef RELMQ_ADMIN_RECONCILE_TAPE_H
#define RELMQ_ADMIN_RECONCILE_TAPE_H

#include <stddef.h>
#include <stdint.h>

#include <relmq/error.h>

enum { RELMQ__TAPE_BUFFER = 256 * 1024, RELMQ__TAPE_HEAD = sizeof(uint32_t) };

typedef struct relmq__tape {
	int fd;
	const char *directory;
	int64_t size; /* without `pending` */
	char *buffer; /* NULL: closed */
	size_t pending;
} relmq__tape;

typedef struct relmq__tape_reader {
	const relmq__tape *tape;
	int64_t from, to; /* what is still to be read of the file */
	char *buffer;     /* the caller's; holds the largest record and RELMQ__TAPE_HEAD */
	size_t capacity;
	size_t at, end; /* zero at first */
} relmq__tape_reader;

RELMQ_CHECK relmq_code relmq__tape_open(relmq__tape *t, const char *directory, relmq_error *err);
/** A zero struct is allowed. */
void relmq__tape_close(relmq__tape *t);
/** Appends a record, whose `size` bytes the caller then writes to *record. The record must fit the buffer. */
RELMQ_CHECK relmq_code relmq__tape_append(relmq__tape *t, size_t size, char **record, relmq_error *err);
RELMQ_CHECK relmq_code relmq__tape_flush(relmq__tape *t, relmq_error *err);
/** Frees the disk space before `offset`, where the file system can. */
void relmq__tape_discard(const relmq__tape *t, int64_t offset);
/** *record is NULL at the end, and otherwise valid until the next call. */
RELMQ_CHECK relmq_code relmq__tape_read(relmq__tape_reader *r, const char **record, relmq_error *err);

#endif
