/* admin/checks/spill_file.h - a temporary file of records, written at its end and read in runs. The file has no
 * name, so the system frees its space however the process ends. */
#ifndef RELMQ_ADMIN_CHECKS_SPILL_FILE_H
#define RELMQ_ADMIN_CHECKS_SPILL_FILE_H

#include <stddef.h>
#include <stdint.h>

#include "base/error.h"

enum { RELMQ__SPILL_BUFFER = 256 * 1024, RELMQ__SPILL_HEAD = sizeof(uint32_t) };

typedef struct relmq__spill_file {
	int fd;
	const char *directory;
	int64_t size; /* bytes in the file, without the `pending` ones in `buffer` */
	char *buffer; /* NULL: closed */
	size_t pending;
} relmq__spill_file;

typedef struct relmq__spill_file_reader {
	const relmq__spill_file *file;
	int64_t from, to; /* what is still to be read of the file */
	char *buffer;     /* the caller's; holds the largest record and RELMQ__SPILL_HEAD */
	size_t capacity;
	size_t at, end; /* the unread part of `buffer`; zero at first */
} relmq__spill_file_reader;

[[nodiscard]] relmq_code relmq__spill_file_open(relmq__spill_file *t, const char *directory, relmq__error *err);
/** Also accepts a zeroed struct. */
void relmq__spill_file_close(relmq__spill_file *t);
/** Appends a record, whose `size` bytes the caller then writes to *record. The record must fit the buffer. */
[[nodiscard]] relmq_code relmq__spill_file_append(relmq__spill_file *t, size_t size, char **record, relmq__error *err);
[[nodiscard]] relmq_code relmq__spill_file_flush(relmq__spill_file *t, relmq__error *err);
/** Frees the disk space before `offset`, where the file system can. */
void relmq__spill_file_discard(const relmq__spill_file *t, int64_t offset);
/** *record is NULL at the end, and otherwise valid until the next call. */
[[nodiscard]] relmq_code relmq__spill_file_read(relmq__spill_file_reader *r, const char **record, relmq__error *err);

#endif
