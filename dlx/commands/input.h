/* dlx/commands/input.h - the input of `import`, with one record on each line. It can be read twice, and one record is
 * in memory at a time. */
#ifndef RELMQ_DLX_COMMANDS_INPUT_H
#define RELMQ_DLX_COMMANDS_INPUT_H

#include <signal.h>
#include <stdio.h>
#include <sys/types.h>

#include "base/buf.h"
#include "base/error.h"

typedef struct relmq__input {
	const char *name;    /* of the input, for error messages */
	int file;            /* the input, or its copy */
	int pipe;            /* the rest of an input that is no file; -1: none */
	off_t start, copied; /* where the input begins in `file`; how many bytes of the pipe it has */
	char part[64 << 10]; /* bytes of `file` from `offset` on */
	off_t offset;
	size_t part_len, at;  /* `at` is the byte that is read next */
	relmq__error failure; /* of reading or copying */
	const volatile sig_atomic_t *stop;
	/* The current line: */
	relmq__buf text;
	const char *record; /* in `text`, behind blanks and a byte order mark */
	size_t len;         /* of the record */
	uint64_t line;      /* its number, from 1 */
	bool cut;           /* the input ends before the line does */
} relmq__input;

/** `path` "-" is standard input. A pipe or terminal is copied, while it is read, to a file without a name in $TMPDIR
 *  (else /var/tmp). Reading it blocks until bytes come, or `stop` (RELMQ_ECLOSED). Close it after a failure too. */
[[nodiscard]] relmq_code relmq__input_open(
    relmq__input *input, const char *path, const volatile sig_atomic_t *stop, relmq__error *err);
/** Starts reading again at the first record. */
[[nodiscard]] relmq_code relmq__input_rewind(relmq__input *input, relmq__error *err);
/** `*found` is false at the end of the input, and after `stop`. RELMQ_EINVAL: the input is past a limit, or has objects
 *  over several lines. */
[[nodiscard]] relmq_code relmq__input_next(relmq__input *input, bool *found, relmq__error *err);
void relmq__input_close(relmq__input *input);

#endif
