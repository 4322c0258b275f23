/* dlx/commands/input.c - copies a pipe to a file, and reads that file line by line. */
#include "dlx/commands/input.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/error.h"
#include "base/temp_file.h"
#include "base/utf8.h"
#include "json/path.h"
#include "json/text.h"

enum {
	POLL_MS = 250,
	AT_ONCE_BYTES = 1 << 20,     /* a longer line is measured first, and then read again */
	BESIDE_MAX_BYTES = 16 << 20, /* of a line beside its body, and of blank lines in a row */
	RECORD_MAX_BYTES = 768 << 20 /* RabbitMQ's largest message has 683 MiB in base64 */
};

/* --- an input that can be read twice --------------------------------------------------------- */

static relmq_code fail_read(const relmq__input *input, relmq__error *err)
{
	return relmq__fail_from(
	    err, RELMQ_ECONFIG, 0, RELMQ_FROM_OS, errno, "cannot read %s: %s", input->name, strerror(errno));
}

static relmq_code fail_copy(relmq__error *err)
{
	return relmq__fail_from(err, RELMQ_ECONFIG, 0, RELMQ_FROM_OS, errno,
	    "cannot copy the input to %s: %s; set TMPDIR, or name a file", relmq__temp_folder(), strerror(errno));
}

static void close_pipe(relmq__input *input)
{
	if (input->pipe >= 0)
		(void) close(input->pipe);
	input->pipe = -1;
}

static bool append(relmq__input *input, const char *bytes, size_t len)
{
	while (len > 0) {
		ssize_t n = pwrite(input->file, bytes, len, input->copied);
		if (n < 0)
			return false;

		bytes += n;
		len -= (size_t) n;
		input->copied += n;
	}
	return true;
}

/* Waits for the pipe's next bytes, and appends them to the file. False: none come any more. A pipe is copied only as
 * far as it is read, so the limits of a record also end an endless input. */
static bool copy_more(relmq__input *input)
{
	char part[sizeof(input->part)];
	while (input->pipe >= 0 && !*input->stop) {
		if (poll(&(struct pollfd){ .fd = input->pipe, .events = POLLIN }, 1, POLL_MS) <= 0)
			continue;

		ssize_t n = read(input->pipe, part, sizeof(part));
		if (n < 0 && (errno == EAGAIN || errno == EINTR))
			continue;

		if (n < 0) {
			(void) fail_read(input, &input->failure);
		} else if (n > 0) {
			if (append(input, part, (size_t) n))
				return true;
			(void) fail_copy(&input->failure);
		}
		close_pipe(input);
	}

	if (input->pipe >= 0)
		(void) relmq__fail(&input->failure, RELMQ_ECLOSED, 0, "stopped: nothing was imported");
	return false;
}

/* Reads the next bytes of the file into `part`. False: the input has ended. */
static bool fill(relmq__input *input)
{
	input->offset += (off_t) input->part_len;
	input->at = input->part_len = 0;
	if (input->offset == input->copied)
		(void) copy_more(input);

	ssize_t n = *input->stop ? 0 : pread(input->file, input->part, sizeof(input->part), input->offset);
	if (n < 0)
		(void) fail_read(input, &input->failure);
	input->part_len = n > 0 ? (size_t) n : 0;
	return n > 0;
}

relmq_code relmq__input_open(
    relmq__input *input, const char *path, const volatile sig_atomic_t *stop, relmq__error *err)
{
	struct stat st;
	/* /dev/stdin cannot be opened by name when it is a socket, or the pipe of another user. */
	bool is_stdin = strcmp(path, "-") == 0 || strcmp(path, "/dev/stdin") == 0;
	*input = (relmq__input){ .name = is_stdin ? "standard input" : path, .file = -1, .pipe = -1, .stop = stop };

	int fd = is_stdin ? fcntl(STDIN_FILENO, F_DUPFD_CLOEXEC, 0)
	                  : open(path, O_RDONLY | O_CLOEXEC | O_NOCTTY | O_NONBLOCK);
	if (fd < 0)
		return fail_read(input, err);

	if (fstat(fd, &st) == 0 && S_ISREG(st.st_mode)) {
		input->file = fd;
		input->start = lseek(fd, 0, SEEK_CUR);
		return RELMQ_OK;
	}

	input->pipe = fd;
	input->file = relmq__temp_open(relmq__temp_folder());
	return input->file >= 0 ? RELMQ_OK : fail_copy(err);
}

relmq_code relmq__input_rewind(relmq__input *input, relmq__error *err)
{
	char first[4];
	while (input->copied < (off_t) sizeof(first))
		if (!copy_more(input))
			break;

	ssize_t n = pread(input->file, first, sizeof(first), input->start);
	if (n < 0)
		return fail_read(input, err);

	const char *other = relmq__utf8_other_encoding(first, (size_t) n);
	if (other != NULL)
		return relmq__fail(err, RELMQ_EINVAL, 0, "%s is %s text: save it as UTF-8", input->name, other);

	input->offset = input->start;
	input->at = input->part_len = 0;
	input->line = 0;
	return RELMQ_OK;
}

void relmq__input_close(relmq__input *input)
{
	if (input->file >= 0)
		(void) close(input->file);
	close_pipe(input);
	relmq__buf_free(&input->text);
}

/* --- records --------------------------------------------------------------------------------- */

static relmq_code refuse(const relmq__input *input, const char *what, relmq__error *err)
{
	return relmq__fail(err, RELMQ_EINVAL, 0, "line %llu: %s %s: give a file that `export` has written",
	    (unsigned long long) input->line, input->name, what);
}

/* The line's first byte that is neither a blank nor a byte order mark: files that were joined have one each. */
static const char *start_of(const relmq__buf *line)
{
	const char *text = line->len > 0 ? line->data : "";
	return relmq__json_skip_blanks(text + relmq__utf8_bom(text, line->len), text + line->len);
}

/* Reads a long line again, whole, now that its length is known. The buffer gets the exact size: doubling might not fit
 * into memory. */
static relmq_code read_whole(relmq__input *input, off_t from, size_t len, relmq__error *err)
{
	relmq__buf_free(&input->text);
	char *all = malloc(len + 1);
	if (all == NULL)
		return relmq__fail_nomem(err);

	all[len] = '\0';
	input->text = (relmq__buf){ .data = all, .len = len, .cap = len + 1 };
	errno = EIO;
	return pread(input->file, all, len, from) == (ssize_t) len ? RELMQ_OK : fail_read(input, err);
}

/* Reads the next line into `text`, without its end. Sets `cut` if the input ends first. */
static relmq_code read_line(relmq__input *input, relmq__error *err)
{
	const off_t from = input->offset + (off_t) input->at;
	size_t len = 0;
	relmq__buf_reset(&input->text);
	input->line++;
	input->cut = true;

	while (input->cut && (input->at < input->part_len || fill(input))) {
		const char *piece = input->part + input->at;
		const char *end = memchr(piece, '\n', input->part_len - input->at);
		size_t n = end != NULL ? (size_t) (end - piece) : input->part_len - input->at;
		if (len < AT_ONCE_BYTES)
			relmq__buf_add(&input->text, piece, n);
		len += n;
		input->at += n + (end != NULL);
		input->cut = end == NULL;

		if (input->text.failed)
			return relmq__fail_nomem(err);
		if (memchr(piece, '\0', n) != NULL)
			return refuse(
			    input, "has a NUL byte, so it is no JSON; a record is text of at most 768 MiB", err);
		if (len > RECORD_MAX_BYTES)
			return refuse(input, "has a record of more than 768 MiB", err);
		if (len > AT_ONCE_BYTES && *start_of(&input->text) != '{')
			return refuse(input, "has more than 1 MiB that is no JSON object", err);
	}

	if (input->failure.code != RELMQ_OK) {
		*err = input->failure;
		return err->code;
	}
	return len > input->text.len ? read_whole(input, from, len, err) : RELMQ_OK;
}

/* jansson needs many times the memory of a text that has many values. So only the body may be long. */
static relmq_code check_long_record(const relmq__input *input, relmq__error *err)
{
	static const relmq__json_step bodies[] = { { "body", sizeof("body") - 1, 0 },
		{ "body_base64", sizeof("body_base64") - 1, 0 } };
	char why[96], what[160];
	if (!relmq__json_check(input->record, input->len, why, sizeof(why))) {
		(void) snprintf(what, sizeof(what), "is no JSON: %s", why);
		return refuse(input, what, err);
	}

	for (size_t i = 0; i < sizeof(bodies) / sizeof(bodies[0]); i++) {
		relmq__json_value body = relmq__json_find(input->record, input->len, &bodies[i], 1);
		if (body.kind == RELMQ__JSON_STRING && input->len - body.len <= BESIDE_MAX_BYTES)
			return RELMQ_OK;
	}
	return refuse(input, "has more than 16 MiB beside a message's body", err);
}

relmq_code relmq__input_next(relmq__input *input, bool *found, relmq__error *err)
{
	*found = false;
	for (size_t blanks = 0; blanks <= BESIDE_MAX_BYTES; blanks += input->text.len + 1) {
		relmq_code code = read_line(input, err);
		if (code != RELMQ_OK || *input->stop)
			return code;

		input->record = start_of(&input->text);
		input->len = strlen(input->record);
		if (input->len == 0 && input->cut)
			return RELMQ_OK;
		if (input->len == 0)
			continue;

		bool opens_object = strspn(input->record + 1, " \t\r") + 1 == input->len && input->record[0] == '{';
		if (opens_object || input->record[0] == '[')
			return relmq__fail(err, RELMQ_EINVAL, 0,
			    "line %llu: %s must have one JSON object on each line: convert it with `jq -c %s`",
			    (unsigned long long) input->line, input->name, opens_object ? "." : "'.[]'");

		*found = true;
		return input->len > BESIDE_MAX_BYTES ? check_long_record(input, err) : RELMQ_OK;
	}
	return refuse(input, "has more than 16 MiB of blank lines", err);
}
