/* dlx/commands/input.c - copies a pipe to a file, and finds the ends of records by counting brackets. */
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

enum {
	POLL_MS = 250,
	AT_ONCE_BYTES = 1 << 20,     /* a longer record is measured first, and then read again */
	SYNTAX_MAX_BYTES = 16 << 20, /* of a record outside its strings, and between two records */
	RECORD_MAX_BYTES = 768 << 20 /* RabbitMQ's largest message has 683 MiB in base64 */
};

/* --- an input that can be read twice --------------------------------------------------------- */

static relmq_code fail_read(const relmq__input *input, relmq_error *err)
{
	return relmq__fail_from(
	    err, RELMQ_ECONFIG, 0, RELMQ_FROM_OS, errno, "cannot read %s: %s", input->name, strerror(errno));
}

static relmq_code fail_copy(relmq_error *err)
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

	ssize_t n = *input->stop ? 0 : pread(input->file, input->part, sizeof(input->part) - 1, input->offset);
	if (n < 0)
		(void) fail_read(input, &input->failure);
	input->part_len = n > 0 ? (size_t) n : 0;
	return n > 0;
}

static int read_byte(relmq__input *input)
{
	if (input->at >= input->part_len) {
		if (!fill(input))
			return EOF;
	}
	return (unsigned char) input->part[input->at++];
}

relmq_code relmq__input_open(relmq__input *input, const char *path, const volatile sig_atomic_t *stop, relmq_error *err)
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

relmq_code relmq__input_rewind(relmq__input *input, relmq_error *err)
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
	input->next = read_byte(input);
	input->next_line = input->line = 1;
	input->last = 0;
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

static bool is_blank(int c)
{
	return c == ' ' || c == '\t' || c == '\r' || c == '\n';
}

static void give_up(relmq__input *input, const char *why)
{
	input->why_ended = why;
	input->next = EOF;
}

static int skip(relmq__input *input)
{
	int c = input->next;
	input->next_line += c == '\n';
	input->next = read_byte(input);
	return c;
}

static int take(relmq__input *input)
{
	input->len++;
	if (input->len <= AT_ONCE_BYTES &&
	    (input->text.len + 1 < input->text.cap || relmq__buf_reserve(&input->text, 1) != NULL))
		input->text.data[input->text.len++] = (char) input->next;

	int c = skip(input);
	if (c == '\0')
		give_up(input, "has a NUL byte, so it is no JSON; a record is text of at most 768 MiB");
	else if (input->len > RECORD_MAX_BYTES)
		give_up(input, "has a record of more than 768 MiB");
	return c;
}

static bool in_line(const relmq__input *input)
{
	return input->next != EOF && input->next != '\n';
}

/* Passes over the buffered bytes of a long string that cannot end it, much quicker than take() does. */
static void take_plain(relmq__input *input)
{
	const char *from = input->part + input->at - 1, *at = from, *last = input->part + input->part_len - 1;
	input->part[input->part_len] = '\0';
	for (;;) {
		if (*at != '\\')
			at += strcspn(at, "\"\\\n");
		bool is_escape = at + 1 < last && *at == '\\' && at[1] >= ' ';
		if (!is_escape)
			break;
		at += 2;
	}

	size_t len = (size_t) ((at < last ? at : last) - from);
	input->len += len;
	input->at += len;
	input->next = (unsigned char) from[len];
}

static void count_syntax(relmq__input *input)
{
	input->syntax_len++;
	if (input->syntax_len > SYNTAX_MAX_BYTES)
		give_up(input, "has more than 16 MiB of blanks, brackets or other text outside strings");
}

/* Reads the rest of a JSON string whose opening quote is already read. False: the line ends first. */
static bool take_string(relmq__input *input)
{
	while (in_line(input)) {
		if (input->len > AT_ONCE_BYTES)
			take_plain(input);

		int c = take(input);
		if (c == '"')
			return true;
		if (c == '\\' && in_line(input))
			(void) take(input);
	}
	return false;
}

/* Reads one JSON object. An object that is never closed ends where a new line begins another object, so that each bad
 * line is reported. */
static void take_object(relmq__input *input)
{
	bool value_due = false;
	for (int64_t depth = 0; input->next != EOF;) {
		int c = take(input);
		count_syntax(input);
		if (c == '"') {
			if (!take_string(input))
				break;
		}
		if (c == '\n' && input->next == '{' && !value_due)
			break;

		depth += (c == '{' || c == '[') - (c == '}' || c == ']');
		if (depth == 0)
			return;
		if (!is_blank(c))
			value_due = c == ':' || c == '[' || (c == ',' && depth > 1);
	}
	input->cut = input->next == EOF;
}

/* Reads text that is no JSON object, to the end of its line. A byte order mark is dropped: files that were joined have
 * one each. */
static void take_other(relmq__input *input)
{
	while (in_line(input)) {
		(void) take(input);
		if (relmq__utf8_bom(input->text.data, input->text.len) > 0) {
			input->text.len = input->len = 0;
			return;
		}

		if (input->len > AT_ONCE_BYTES)
			give_up(input, "has more than 1 MiB that is no JSON object");
	}
}

/* Reads one record, or one bracket or comma of an array. */
static void advance(relmq__input *input)
{
	if (input->next == ']' && input->last != 0) {
		if (input->last == ',')
			input->wrong = "a trailing comma is not allowed: remove it";
		input->last = 0;
		(void) skip(input);
		return; /* `line` stays that of a trailing comma, for the error message */
	}

	input->line = input->next_line;
	if ((input->next == '[' && input->last == 0) || (input->next == ',' && input->last == '}')) {
		input->last = skip(input);
	} else if (input->next == ',') {
		input->wrong = "a comma belongs only between the items of an array: remove it";
		(void) skip(input);
	} else if (input->next == EOF) {
		input->wrong = "the file ends in the middle of an array";
		input->last = 0;
	} else if (input->next != '{') {
		take_other(input);
	} else if (input->last == '}') {
		input->wrong = "a comma is missing before this item";
		input->last = ',';
	} else {
		take_object(input);
		input->last = input->last != 0 && !input->cut ? '}' : 0;
	}
}

/* Reads a long record again, whole, now that its length is known. The buffer gets the exact size: doubling might not
 * fit into memory. */
static relmq_code read_whole(relmq__input *input, relmq_error *err)
{
	relmq__buf_free(&input->text);
	char *all = malloc(input->len + 1);
	if (all == NULL)
		return relmq__fail_nomem(err);
	input->text = (relmq__buf){ .data = all, .len = input->len, .cap = input->len + 1 };

	off_t from = input->offset + (off_t) input->at - (input->next != EOF) - (off_t) input->len;
	errno = EIO;
	return pread(input->file, all, input->len, from) == (ssize_t) input->len ? RELMQ_OK : fail_read(input, err);
}

relmq_code relmq__input_next(relmq__input *input, bool *found, relmq_error *err)
{
	relmq__buf_reset(&input->text);
	input->wrong = NULL;
	input->len = input->syntax_len = 0;
	input->cut = *found = false;

	while (!*found && (input->next != EOF || input->last != 0)) {
		if (is_blank(input->next))
			(void) skip(input);
		else
			advance(input);
		count_syntax(input);
		*found = input->len > 0 || input->wrong != NULL;
	}

	if (input->failure.code != RELMQ_OK) {
		*err = input->failure;
		return err->code;
	}
	if (input->why_ended != NULL)
		return relmq__fail(err, RELMQ_EINVAL, 0, "line %llu: %s %s: give a file that `export` has written",
		    (unsigned long long) input->line, input->name, input->why_ended);

	*found = *found && !*input->stop;
	return *found && input->len > input->text.len ? read_whole(input, err) : RELMQ_OK;
}
