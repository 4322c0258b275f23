/* dlx/commands/input.h - cuts the input of `import` into records: JSON objects on one line or several, or the items
 * of arrays. One record is in memory at a time. Checks only the text between records. */
#ifndef RELMQ_DLX_COMMANDS_INPUT_H
#define RELMQ_DLX_COMMANDS_INPUT_H

#include <signal.h>
#include <stdio.h>
#include <sys/types.h>

#include <relmq/error.h>

#include "base/buf.h"

typedef struct relmq__input {
	const char *name;          /* of the input, for error messages */
	int file;                  /* the input, or its copy */
	int pipe;                  /* the rest of an input that is no file; -1: none */
	off_t start, copied;       /* where the input begins in `file`; how many bytes of the pipe it has */
	char part[(64 << 10) + 1]; /* bytes of `file` from `offset` on */
	off_t offset;
	size_t part_len, at; /* `at` is behind the byte `next` */
	relmq_error failure; /* of reading or copying */
	const volatile sig_atomic_t *stop;
	const char *why_ended; /* why reading has ended early; NULL: it has not */
	int next;              /* the byte that is read next, or EOF */
	uint64_t next_line;    /* the line of that byte */
	int last;              /* in an array: '[', ',', or '}' after an item; outside: 0 */
	/* The current record: */
	relmq__buf text;
	size_t len;        /* of the record so far; while it is read, `text` may have only its beginning */
	size_t syntax_len; /* its bytes outside strings, and those since the last record */
	uint64_t line;     /* where the record starts */
	bool cut;          /* the input ends inside the record */
	const char *wrong; /* the syntax error found in place of a record; NULL: none */
} relmq__input;

/** `path` "-" is standard input. A pipe or terminal is copied, while it is read, to a file without a name in $TMPDIR
 *  (else /var/tmp). Reading it blocks until bytes come, or `stop` (RELMQ_ECLOSED). Close `r` after a failure too. */
[[nodiscard]] relmq_code relmq__input_open(
    relmq__input *input, const char *path, const volatile sig_atomic_t *stop, relmq_error *err);
/** Starts reading again at the first record. */
[[nodiscard]] relmq_code relmq__input_rewind(relmq__input *input, relmq_error *err);
/** `*found` is false at the end of the input, and after `stop`. RELMQ_EINVAL: the input is past a limit. */
[[nodiscard]] relmq_code relmq__input_next(relmq__input *input, bool *found, relmq_error *err);
void relmq__input_close(relmq__input *input);

#endif
