/* dlx/commands/spool.c - a stdio stream over non-blocking standard output and a temporary file. */
#include "dlx/commands/spool.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <poll.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/minmax.h"
#include "base/temp_file.h"
#include "program/program.h"

enum { BUFFER = 64 << 10, POLL_MS = 250 };

static void note_failure(relmq__printout *s)
{
	s->gone = s->gone || errno == EPIPE;
	if (errno != EPIPE && s->error == 0)
		s->error = errno;
}

/* Writes all bytes to standard output, however long the reader takes. A signal ends poll() but not write(), so each
 * write is at most PIPE_BUF, which does not block. */
static void write_all(relmq__printout *s, const char *bytes, size_t n)
{
	while (n > 0 && !relmq__printout_is_over(s)) {
		struct pollfd fd = { .fd = STDOUT_FILENO, .events = POLLOUT };
		if (poll(&fd, 1, POLL_MS) <= 0)
			continue;

		ssize_t done = write(STDOUT_FILENO, bytes, relmq__min(n, PIPE_BUF));
		if (done < 0 && errno != EAGAIN && errno != EINTR)
			note_failure(s);
		if (done > 0) {
			bytes += done;
			n -= (size_t) done;
		}
	}
}

/* Writes as much as standard output takes at once, and returns that length. Once the temporary file is in use, all
 * later output goes there, and this function only checks whether the reader has left. */
static size_t write_now(relmq__printout *s, const char *bytes, size_t n)
{
	struct pollfd fd = { .fd = s->now };
	if (s->now < 0)
		return 0;
	if (s->later != NULL) {
		int ready = poll(&fd, 1, 0);
		s->gone = ready > 0 && (fd.revents & POLLERR) != 0;
		return 0;
	}

	ssize_t done = write(s->now, bytes, n);
	if (done < 0 && errno != EAGAIN && errno != EINTR)
		note_failure(s);
	return done > 0 ? (size_t) done : 0;
}

/* The stream's write function: what standard output does not take at once goes into a temporary file. If no such file
 * can be made, the command waits for the reader after all. */
static ssize_t put(void *cookie, const char *bytes, size_t n)
{
	relmq__printout *s = cookie;
	size_t done = relmq__printout_is_over(s) ? n : write_now(s, bytes, n);
	if (done == n || relmq__printout_is_over(s))
		return (ssize_t) n;

	if (s->later == NULL)
		s->later = relmq__temp_stream(relmq__temp_open(P_tmpdir));
	if (s->later == NULL)
		write_all(s, bytes + done, n - done);
	else if (fwrite(bytes + done, 1, n - done, s->later) != n - done)
		note_failure(s);
	return (ssize_t) n;
}

/* Opens standard output again, because O_NONBLOCK would affect every process that shares the descriptor. A plain
 * file is only duplicated: it never blocks, and a second open() would write at its start. A read-only descriptor is
 * not opened again, so that writing fails. */
static int open_again(void)
{
	struct stat st;
	int flags = fcntl(STDOUT_FILENO, F_GETFL);
	if (flags < 0 || (flags & O_ACCMODE) == O_RDONLY || fstat(STDOUT_FILENO, &st) != 0)
		return -1;
	if (S_ISREG(st.st_mode))
		return fcntl(STDOUT_FILENO, F_DUPFD_CLOEXEC, 3);
	return open("/proc/self/fd/1", O_WRONLY | O_NONBLOCK | O_NOCTTY | O_CLOEXEC);
}

bool relmq__printout_open(relmq__printout *s)
{
	static char buffer[BUFFER];
	memset(s, 0, sizeof(*s));
	s->stop = relmq__program_catch_stop();
	s->now = open_again();
	s->out = fopencookie(s, "w", (cookie_io_functions_t){ .write = put });
	return s->out != NULL && setvbuf(s->out, buffer, _IOFBF, sizeof(buffer)) == 0;
}

bool relmq__printout_is_over(const relmq__printout *s)
{
	return s->gone || s->error != 0 || *s->stop;
}

static void hand_over(relmq__printout *s)
{
	char part[BUFFER];
	int rc = fflush(s->later);
	if (rc == 0)
		rc = fseek(s->later, 0, SEEK_SET);
	if (rc != 0)
		note_failure(s);

	while (!relmq__printout_is_over(s)) {
		size_t n = fread(part, 1, sizeof(part), s->later);
		if (n == 0)
			break;
		write_all(s, part, n);
	}
	if (ferror(s->later))
		note_failure(s);

	(void) fclose(s->later);
}

int relmq__printout_close(relmq__printout *s)
{
	if (s->out != NULL)
		(void) fclose(s->out);
	if (s->later != NULL)
		hand_over(s);
	if (s->now >= 0)
		(void) close(s->now);

	if (s->error != 0)
		return relmq__program_fail("cannot write what was found: %s", strerror(s->error));
	if (!*s->stop)
		return RELMQ__EXIT_OK;
	(void) relmq__program_fail("stopped before all was written");
	return RELMQ__EXIT_STOPPED;
}
