/* base/log_output.c - passes a daemon's lines through a ring buffer to the one thread that may block on stderr.
 *
 * O_NONBLOCK is no way out: the flag would also apply to the other processes that share the pipe or terminal. While
 * stderr has room, a thread that logs waits until its line is written, so a crash loses no line. Once stderr has no
 * room, nobody waits until the buffer is empty again. */
#include "base/log_output.h"

#include <errno.h>
#include <poll.h>
#include <stdatomic.h>
#include <time.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/minmax.h"
#include "base/thread.h"

enum {
	BUFFER_BYTES = 1 << 20,
	LINE_BYTES = 16384, /* more than any line has */
	WRITE_MS = 500,     /* stderr can report room and block all the same, as a terminal or a frozen disk does */
	FLUSH_STEP_MS = 1000,
	FLUSH_MS = 3000
};

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static pthread_cond_t has_lines = PTHREAD_COND_INITIALIZER, has_written;
static void (*tell_of_dropped)(int64_t count); /* NULL: there is no thread */
static _Atomic int64_t dropped;

static char ring[BUFFER_BYTES];
static uint64_t added, written; /* bytes since the start */
static uint64_t origin;         /* the value of these counts that stands for the ring's first byte */
static int64_t untold;          /* dropped lines that no line has reported yet */
static bool is_writing;         /* the thread has work */
static bool is_behind;          /* stderr had no room since the buffer was last empty */
static bool is_full;            /* lines are dropped until the buffer is empty, so that the log has a single gap */

static _Thread_local bool is_writer;
static bool has_told; /* for the thread alone: stderr has taken the line about dropped lines */

/* Blocks while the reader takes nothing. The process that started this one may have set O_NONBLOCK. */
static bool write_whole(const char *line, size_t len)
{
	while (len > 0) {
		ssize_t n = write(STDERR_FILENO, line, len);
		if (n < 0 && errno == EAGAIN)
			(void) poll(&(struct pollfd){ .fd = STDERR_FILENO, .events = POLLOUT }, 1, -1);
		else if (n == 0 || (n < 0 && errno != EINTR))
			return false;
		line += relmq__max(n, 0);
		len -= n > 0 ? (size_t) n : 0;
	}
	return true;
}

/* The functions from here to the thread's are called with the lock held. */

static void drop_line(void)
{
	untold++;
	dropped++;
}

static void report_dropped(void)
{
	int64_t count = untold;
	if (count == 0)
		return;
	(void) pthread_mutex_unlock(&lock);
	tell_of_dropped(count);
	(void) pthread_mutex_lock(&lock);
	untold -= has_told ? count : 0;
}

/* Each line has a write() of its own, so the lines of other processes cannot get into its middle. */
static void write_next_line(void)
{
	char line[LINE_BYTES];
	size_t len = 0;
	do {
		line[len] = ring[(written + len - origin) % BUFFER_BYTES];
		len++;
	} while (line[len - 1] != '\n' && len < sizeof(line) && written + len < added);

	(void) pthread_mutex_unlock(&lock);
	bool is_taken = write_whole(line, len);
	(void) pthread_mutex_lock(&lock);

	written += len;
	if (!is_taken)
		drop_line();
}

static void *write_lines(void *arg)
{
	is_writer = true;
	(void) pthread_mutex_lock(&lock);
	for (;;) {
		if (written < added) {
			if (!is_full) /* stderr has refused lines, as a full disk or a FIFO without a reader does */
				report_dropped();
			write_next_line();
		} else if (is_full) {
			is_full = false;
			report_dropped();
		} else {
			origin = added; /* with a healthy reader, only the ring's first page is ever used */
			is_writing = is_behind = false;
		}

		(void) pthread_cond_broadcast(&has_written);
		while (!is_writing)
			(void) pthread_cond_wait(&has_lines, &lock);
	}
	return arg;
}

static bool await_writer(int64_t until_ms)
{
	const struct timespec until = { until_ms / 1000, until_ms % 1000 * 1'000'000 };
	return pthread_cond_timedwait(&has_written, &lock, &until) == 0;
}

static void add_line(const char *line, size_t len)
{
	is_full = is_full || added - written + len > BUFFER_BYTES;
	if (is_full) {
		drop_line();
		return;
	}

	for (size_t i = 0; i < len; i++)
		ring[(added++ - origin) % BUFFER_BYTES] = line[i];

	if (!is_behind)
		is_behind = poll(&(struct pollfd){ .fd = STDERR_FILENO, .events = POLLOUT }, 1, 0) == 0;
	is_writing = true;
	(void) pthread_cond_signal(&has_lines);

	int64_t until_ms = relmq__now_ms() + WRITE_MS;
	for (uint64_t end = added; written < end && !is_behind;) {
		bool timed_out = !await_writer(until_ms);
		if (timed_out && written < end)
			is_behind = true;
	}
}

void relmq__log_output(const char *line, size_t len)
{
	if (is_writer) {
		has_told = write_whole(line, len);
		return;
	}

	(void) pthread_mutex_lock(&lock);
	if (tell_of_dropped != NULL)
		add_line(line, len);
	else
		(void) write_whole(line, len);
	(void) pthread_mutex_unlock(&lock);
}

int relmq__log_output_start(void (*tell)(int64_t count))
{
	pthread_t thread;
	relmq__cond_init(&has_written);

	(void) pthread_mutex_lock(&lock);
	int error = relmq__thread_start_masked(&thread, "log", write_lines, NULL);
	if (error == 0) {
		tell_of_dropped = tell;
		(void) pthread_detach(thread);
	}
	(void) pthread_mutex_unlock(&lock);
	return error;
}

void relmq__log_output_flush(void)
{
	int64_t end_ms = relmq__now_ms() + FLUSH_MS;
	(void) pthread_mutex_lock(&lock);
	while (is_writing && relmq__now_ms() < end_ms)
		if (!await_writer(relmq__min(relmq__now_ms() + FLUSH_STEP_MS, end_ms)))
			break;
	(void) pthread_mutex_unlock(&lock);
}

int64_t relmq__log_dropped(void)
{
	return dropped;
}
