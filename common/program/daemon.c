/* program/daemon.c - starts the log, service and reload threads; the last error becomes the last status line. */
#include "program/daemon.h"

#include <malloc.h>
#include <signal.h>
#include <string.h>

#include "base/contact.h"
#include "base/fit.h"
#include "base/log.h"
#include "base/log_output.h"
#include "base/thread.h"
#include "program/reload.h"
#include "program/service.h"
#include "program/signals.h"
#include "settings/settings.h"

static const relmq__program *program; /* NULL: the process is no daemon */
static relmq__reload reload;
static bool reloads;
static int log_thread_error;
static pthread_mutex_t error_lock = PTHREAD_MUTEX_INITIALIZER;
static char last_error[RELMQ__STATUS_SIZE / 2];

static void stop(void)
{
	relmq__service_stopping();
	if (program->stop != NULL)
		program->stop();
}

static void log_line(relmq_log_level level, const char *subject, const char *text, void *arg)
{
	char both[64];
	const char *part = relmq__thread_part();
	if (level == RELMQ_LOG_ERROR)
		relmq__daemon_note_error(text);

	if (part != NULL && strcmp(part, subject) != 0) {
		(void) snprintf(both, sizeof(both), "%s/%s", part, subject);
		subject = both;
	}
	relmq__log_stderr(level, subject, text, arg);
}

/* Whatever log.level is, a gap in the log is reported. */
static void tell_of_dropped_lines(int64_t count)
{
	char text[128];
	(void) snprintf(text, sizeof(text),
	    "%lld log line(s) were dropped here, because standard error did not take them", (long long) count);
	relmq__log_stderr(RELMQ_LOG_WARN, "log", text, NULL);
}

/* The service and reload threads block signals, so that a signal interrupts the main thread. */
static int start_threads(bool has_probes)
{
	sigset_t old;
	relmq__thread_block_signals(&old);

	int error = relmq__service_start(has_probes);
	if (error == 0)
		error = relmq__reload_start(&reload);
	reloads = error == 0;

	(void) pthread_sigmask(SIG_SETMASK, &old, NULL);
	return error;
}

/* By default, glibc raises the size from which it maps a block whenever a mapped block is freed. The buffers of the
 * broker's connections and the arrays of an inspection then come from the heap, where they stay in memory, used or not.
 * A library must leave this choice to its application, so only the daemons make it. */
static void fix_malloc_threshold(void)
{
#ifdef M_MMAP_THRESHOLD
	enum { MAPPED_FROM_BYTES = 128 << 10 };
	(void) mallopt(M_MMAP_THRESHOLD, MAPPED_FROM_BYTES);
#endif
}

void relmq__daemon_prepare(const relmq__program *p)
{
	program = p;
	fix_malloc_threshold();
	relmq__reload_block_signal();
	relmq__service_prepare(p->name);
	log_thread_error = relmq__log_output_start(tell_of_dropped_lines);
}

int relmq__daemon_start(const char *file, const relmq__settings *s, bool may_listen)
{
	if (s->broker == RELMQ__BROKER_NONE)
		relmq__contact_needs_no_broker();

	reload.subject = program->name;
	reload.file = file;
	reload.in_force = s;
	reload.unused = program->unused;
	reload.review = program->review;

	relmq_log_set(log_line, (relmq_log_level) s->log.level, NULL);
	relmq__settings_tell_empty_secrets(s);
	relmq__signals_catch_for_daemon(stop);

	bool has_probes = may_listen && s->probes.port != 0;
	int status = has_probes ? relmq__probes_listen(&s->probes) : RELMQ__EXIT_OK;
	if (status != RELMQ__EXIT_OK)
		return status;

	int error = log_thread_error != 0 ? log_thread_error : start_threads(has_probes);
	if (error != 0)
		LOG_ERROR(program->name, "cannot start a thread: %s", strerror(error));
	return error == 0 ? RELMQ__EXIT_OK : RELMQ__EXIT_FAILED;
}

void relmq__daemon_note_error(const char *text)
{
	(void) pthread_mutex_lock(&error_lock);
	(void) relmq__fit_text(last_error, sizeof(last_error), "%s", text);
	(void) pthread_mutex_unlock(&error_lock);
}

void relmq__daemon_end(void)
{
	if (reloads)
		relmq__reload_end(&reload);
}

void relmq__daemon_exit(int status)
{
	char line[RELMQ__STATUS_SIZE] = "stopped";

	(void) pthread_mutex_lock(&error_lock);
	if (status == RELMQ__EXIT_USAGE)
		(void) relmq__fit_text(line, sizeof(line), "%s; correct this, then restart the service", last_error);
	else if (status != RELMQ__EXIT_OK)
		(void) snprintf(line, sizeof(line), "failed: %s", last_error);
	(void) pthread_mutex_unlock(&error_lock);

	relmq__service_end(line);
}
