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

static relmq_code fail_read(const relmq__input *r, relmq_error *err)
{
	return relmq__fail_from(
	    err, RELMQ_ECONFIG, 0, RELMQ_FROM_OS, errno, "cannot read %.120s: %s", r->name, strerror(errno));
}

static relmq_code fail_copy(relmq_error *err)
{
	return relmq__fail_from(err, RELMQ_ECONFIG, 0, RELMQ_FROM_OS, errno,
	    "cannot copy the input to %.100s: %s; set TMPDIR, or name a file", relmq__temp_folder(), strerror(errno));
}

static void close_pipe(relmq__input *r)
{
	if (r->pipe >= 0)
		(void) close(r->pipe);
	r->pipe = -1;
}

static bool append(relmq__input *r, const char *bytes, size_t len)
{
	for (ssize_t n; len > 0; bytes += n, len -= (size_t) n, r->copied += n)
		if ((n = pwrite(r->file, bytes, len, r->copied)) < 0)
			return false;
	return true;
}

/* Waits for the pipe's next bytes, and appends them to the file. False: none come any more. A pipe is copied only as
 * far as it is read, so the limits of a record also end an endless input. */
static bool copy_more(relmq__input *r)
{
	char part[sizeof(r->part)];
	while (r->pipe >= 0 && !*r->stop) {
		if (poll(&(struct pollfd){ .fd = r->pipe, .events = POLLIN }, 1, POLL_MS) <= 0)
			continue;
		ssize_t n = read(r->pipe, part, sizeof(part));
		if (n < 0 && (errno == EAGAIN || errno == EINTR))
			continue;
		if (n > 0 && append(r, part, (size_t) n))
			return true;
		if (n != 0)
			(void) (n < 0 ? fail_read(r, &r->failure) : fail_copy(&r->failure));
		close_pipe(r);
	}
	if (r->pipe >= 0)
		(void) relmq__fail(&r->failure, RELMQ_ECLOSED, 0, "stopped: nothing was imported");
	return false;
}

/* Reads the next bytes of the file into `part`. False: the input has ended. */
static bool fill(relmq__input *r)
{
	r->offset += (off_t) r->part_len;
	r->at = r->part_len = 0;
	if (r->offset == r->copied)
		(void) copy_more(r);
	ssize_t n = *r->stop ? 0 : pread(r->file, r->part, sizeof(r->part) - 1, r->offset);
	if (n < 0)
		(void) fail_read(r, &r->failure);
	r->part_len = n > 0 ? (size_t) n : 0;
	return n > 0;
}

static int read_byte(relmq__input *r)
{
	return r->at < r->part_len || fill(r) ? (unsigned char) r->part[r->at++] : EOF;
}

relmq_code relmq__input_open(relmq__input *r, const char *path, const volatile sig_atomic_t *stop, relmq_error *err)
{
	struct stat st;
	/* /dev/stdin cannot be opened by name when it is a socket, or the pipe of another user. */
	bool is_stdin = strcmp(path, "-") == 0 || strcmp(path, "/dev/stdin") == 0;
	*r = (relmq__input){ .name = is_stdin ? "standard input" : path, .file = -1, .pipe = -1, .stop = stop };
	int fd = is_stdin ? fcntl(STDIN_FILENO, F_DUPFD_CLOEXEC, 0)
	                  : open(path, O_RDONLY | O_CLOEXEC | O_NOCTTY | O_NONBLOCK);
	if (fd < 0)
		return fail_read(r, err);
	if (fstat(fd, &st) == 0 && S_ISREG(st.st_mode)) {
		r->file = fd;
		r->start = lseek(fd, 0, SEEK_CUR);
		return RELMQ_OK;
	}
	r->pipe = fd;
	r->file = relmq__temp_open(relmq__temp_folder());
	return r->file >= 0 ? RELMQ_OK : fail_copy(err);
}

relmq_code relmq__input_rewind(relmq__input *r, relmq_error *err)
{
	char first[4];
	while (r->copied < (off_t) sizeof(first) && copy_more(r)) {
	}
	ssize_t n = pread(r->file, first, sizeof(first), r->start);
	if (n < 0)
		return fail_read(r, err);
	const char *other = relmq__utf8_other_encoding(first, (size_t) n);
	if (other != NULL)
		return relmq__fail(err, RELMQ_EINVAL, 0, "%.120s is %s text: save it as UTF-8", r->name, other);
	r->offset = r->start;
	r->at = r->part_len = 0;
	r->next = read_byte(r);
	r->next_line = r->line = 1;
	r->last = 0;
	return RELMQ_OK;
}

void relmq__input_close(relmq__input *r)
{
	if (r->file >= 0)
		(void) close(r->file);
	close_pipe(r);
	relmq__buf_free(&r->text);
}

/* --- records --------------------------------------------------------------------------------- */

static bool is_blank(int c)
{
	return c == ' ' || c == '\t' || c == '\r' || c == '\n';
}

static void give_up(relmq__input *r, const char *why)
{
	r->why_ended = why;
	r->next = EOF;
}

static int skip(relmq__input *r)
{
	int c = r->next;
	r->next_line += c == '\n';
	r->next = read_byte(r);
	return c;
}

static int take(relmq__input *r)
{
	if (r->len++ < AT_ONCE_BYTES && (r->text.len + 1 < r->text.cap || relmq__buf_reserve(&r->text, 1) != NULL))
		r->text.data[r->text.len++] = (char) r->next;
	int c = skip(r);
	if (c == '\0')
		give_up(r, "has a NUL byte, so it is no JSON; a record is text of at most 768 MiB");
	else if (r->len > RECORD_MAX_BYTES)
		give_up(r, "has a record of more than 768 MiB");
	return c;
}

static bool in_line(const relmq__input *r)
{
	return r->next != EOF && r->next != '\n';
}

/* Passes over the buffered bytes of a long string that cannot end it, much quicker than take() does. */
static void take_plain(relmq__input *r)
{
	const char *from = r->part + r->at - 1, *at = from, *last = r->part + r->part_len - 1;
	r->part[r->part_len] = '\0';
	while ((at += *at == '\\' ? 0 : strcspn(at, "\"\\\n")) + 1 < last && *at == '\\' && at[1] >= ' ')
		at += 2;
	size_t len = (size_t) ((at < last ? at : last) - from);
	r->len += len;
	r->at += len;
	r->next = (unsigned char) from[len];
}

static void count_syntax(relmq__input *r)
{
	if (++r->syntax_len > SYNTAX_MAX_BYTES)
		give_up(r, "has more than 16 MiB of blanks, brackets or other text outside strings");
}

/* Reads the rest of a JSON string whose opening quote is already read. False: the line ends first. */
static bool take_string(relmq__input *r)
{
	while (in_line(r)) {
		if (r->len > AT_ONCE_BYTES)
			take_plain(r);
		int c = take(r);
		if (c == '"')
			return true;
		if (c == '\\' && in_line(r))
			(void) take(r);
	}
	return false;
}

/* Reads one JSON object. An object that is never closed ends where a new line begins another object, so that each bad
 * line is reported. */
static void take_object(relmq__input *r)
{
	bool value_due = false;
	for (int64_t depth = 0; r->next != EOF;) {
		int c = take(r);
		count_syntax(r);
		if ((c == '"' && !take_string(r)) || (c == '\n' && r->next == '{' && !value_due))
			break;
		depth += (c == '{' || c == '[') - (c == '}' || c == ']');
		if (depth == 0)
			return;
		if (!is_blank(c))
			value_due = c == ':' || c == '[' || (c == ',' && depth > 1);
	}
	r->cut = r->next == EOF;
}

/* Reads text that is no JSON object, to the end of its line. A byte order mark is dropped: files that were joined have
 * one each. */
static void take_other(relmq__input *r)
{
	while (in_line(r)) {
		(void) take(r);
		if (relmq__utf8_bom(r->text.data, r->text.len) > 0) {
			r->text.len = r->len = 0;
			return;
		}
		if (r->len > AT_ONCE_BYTES)
			give_up(r, "has more than 1 MiB that is no JSON object");
	}
}

/* Reads one record, or one bracket or comma of an array. */
static void advance(relmq__input *r)
{
	if (r->next == ']' && r->last != 0) {
		if (r->last == ',')
			r->wrong = "a trailing comma is not allowed: remove it";
		r->last = 0;
		(void) skip(r);
		return; /* `line` stays that of a trailing comma, for the error message */
	}
	r->line = r->next_line;
	if ((r->next == '[' && r->last == 0) || (r->next == ',' && r->last == '}')) {
		r->last = skip(r);
	} else if (r->next == ',') {
		r->wrong = "a comma belongs only between the items of an array: remove it";
		(void) skip(r);
	} else if (r->next == EOF) {
		r->wrong = "the file ends in the middle of an array";
		r->last = 0;
	} else if (r->next != '{') {
		take_other(r);
	} else if (r->last == '}') {
		r->wrong = "a comma is missing before this item";
		r->last = ',';
	} else {
		take_object(r);
		r->last = r->last != 0 && !r->cut ? '}' : 0;
	}
}

/* Reads a long record again, whole, now that its length is known. The buffer gets the exact size: doubling might not
 * fit into memory. */
static relmq_code read_whole(relmq__input *r, relmq_error *err)
{
	relmq__buf_free(&r->text);
	char *all = malloc(r->len + 1);
	if (all == NULL)
		return relmq__fail_nomem(err);
	r->text = (relmq__buf){ .data = all, .len = r->len, .cap = r->len + 1 };
	off_t from = r->offset + (off_t) r->at - (r->next != EOF) - (off_t) r->len;
	errno = EIO;
	return pread(r->file, all, r->len, from) == (ssize_t) r->len ? RELMQ_OK : fail_read(r, err);
}

relmq_code relmq__input_next(relmq__input *r, bool *found, relmq_error *err)
{
	relmq__buf_reset(&r->text);
	r->wrong = NULL;
	r->len = r->syntax_len = 0;
	r->cut = *found = false;
	while (!*found && (r->next != EOF || r->last != 0)) {
		if (is_blank(r->next))
			(void) skip(r);
		else
			advance(r);
		count_syntax(r);
		*found = r->len > 0 || r->wrong != NULL;
	}
	if (r->failure.code != RELMQ_OK) {
		*err = r->failure;
		return err->code;
	}
	if (r->why_ended != NULL)
		return relmq__fail(err, RELMQ_EINVAL, 0, "line %llu: %.100s %s: give a file that `export` has written",
		    (unsigned long long) r->line, r->name, r->why_ended);
	*found = *found && !*r->stop;
	return *found && r->len > r->text.len ? read_whole(r, err) : RELMQ_OK;
}
