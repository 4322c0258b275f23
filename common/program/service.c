/* program/service.c - decides whether a daemon lives and is ready. Passes that to the probes, and to systemd by the
 * protocol of sd_notify(3), without libsystemd: datagrams to NOTIFY_SOCKET. */
#include "program/service.h"

#include <errno.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/time.h>
#include <sys/un.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/contact.h"
#include "base/failpoint.h"
#include "base/fit.h"
#include "base/log.h"
#include "base/loops.h"
#include "base/minmax.h"
#include "base/queue.h"
#include "base/thread.h"

enum {
	TICK_MS = 200,
	FIRST_CONTACT_MS = 3000, /* READY waits so long for the servers, so a missing schema fails the start */
	GRACE_MIN_MS = 2000,     /* loops do not announce waits of up to a second */
	GRACE_MS = 30000,        /* until a silent thread counts as hung, if systemd has no watchdog */
	FEEDS = 4,               /* pings within the watchdog's time */
	PART_SIZE = RELMQ__STATUS_SIZE / 2 - 2
};

typedef enum phase { STARTING, READY, RELOADING, STOPPING } phase;

static const char *log_subject;
static bool managed, has_thread;
static pthread_t thread;
static relmq__queue *wake; /* never freed: a signal may come at any time */
static atomic_bool stopping, ending, warned;
static atomic_uint reloads_begun, reloads_ended;
static pthread_mutex_t remark_lock = PTHREAD_MUTEX_INITIALIZER;
static char reload_remark[PART_SIZE];

static struct { /* what systemd has received, so that a failed datagram is sent again */
	phase phase;
	unsigned reloads;
	int64_t fed_ms;
	char status[RELMQ__STATUS_SIZE];
} told;

/* --- the socket --------------------------------------------------------------------- */

static struct {
	int fd; /* stays open, so that a process without free descriptors can still send */
	struct sockaddr_un address;
	socklen_t address_len;
	int64_t watchdog_ms; /* 0: the service manager has no watchdog for this process */
} manager = { .fd = -1 };

/* The variable's value as a number; 0 if it is not a positive number. */
static int64_t number_in(const char *variable, int64_t if_unset)
{
	const char *text = getenv(variable);
	if (text == NULL)
		return if_unset;
	char *end;
	int64_t number = strtoll(text, &end, 10);
	return *end == '\0' && number > 0 ? number : 0;
}

/* An @ stands for the NUL that begins an abstract name. */
static void set_address(const char *name)
{
	size_t len = strlen(name);
	if ((name[0] != '/' && name[0] != '@') || len >= sizeof(manager.address.sun_path))
		return;

	manager.address.sun_family = AF_UNIX;
	memcpy(manager.address.sun_path, name, len + 1);
	if (name[0] == '@')
		manager.address.sun_path[0] = '\0';
	manager.address_len = (socklen_t) (offsetof(struct sockaddr_un, sun_path) + len);
}

/* Takes NOTIFY_SOCKET and the WATCHDOG_ variables out of the environment, so that no child inherits them. False: no
 * socket is named. A bad name shows when sending. */
static bool open_socket(void)
{
	static const struct timeval bound = { .tv_sec = 1 };
	const char *name = getenv("NOTIFY_SOCKET");
	bool named = name != NULL && name[0] != '\0';

	if (named) {
		set_address(name);
		manager.fd = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
	}
	if (manager.fd >= 0)
		(void) setsockopt(manager.fd, SOL_SOCKET, SO_SNDTIMEO, &bound, sizeof(bound));

	if (named && number_in("WATCHDOG_PID", getpid()) == getpid())
		manager.watchdog_ms = number_in("WATCHDOG_USEC", 0) / 1000;

	(void) unsetenv("NOTIFY_SOCKET");
	(void) unsetenv("WATCHDOG_USEC");
	(void) unsetenv("WATCHDOG_PID");
	return named;
}

/* Blocks for a second at most. Returns 0 or an errno. */
static int send_datagram(const char *text)
{
	if (manager.address_len == 0 || manager.fd < 0)
		return EAFNOSUPPORT;
	const struct sockaddr *to = (const struct sockaddr *) &manager.address;
	return sendto(manager.fd, text, strlen(text), MSG_NOSIGNAL, to, manager.address_len) < 0 ? errno : 0;
}

/* --- the thread --------------------------------------------------------------------- */

static bool tell(const char *text)
{
	int error = managed ? send_datagram(text) : 0;
	if (error != 0 && !atomic_exchange(&warned, true))
		LOG_WARN(log_subject, "cannot notify the service manager: %s; check NOTIFY_SOCKET", strerror(error));
	return error == 0;
}

/* The status is escaped, because a line end in a server's error text would begin another sd_notify assignment. */
static void tell_status(const char *status)
{
	char line[RELMQ__STATUS_SIZE] = "STATUS=";
	size_t len = strlen(line);
	relmq__log_escape(status, line + len, sizeof(line) - len);
	if (strcmp(line, told.status) == 0)
		return;

	if (tell(line))
		memcpy(told.status, line, sizeof(line));
}

static void enter(phase next, const char *text)
{
	if (told.phase == next)
		return;
	if (tell(text))
		told.phase = next;
}

/* Sends RELOADING with the time: systemd's Type=notify-reload accepts it only with a time after the SIGHUP. */
static void tell_reloading(void)
{
	char text[64];
	unsigned begun = reloads_begun;
	if (told.phase == STARTING || begun == told.reloads)
		return;

	(void) snprintf(text, sizeof(text), "RELOADING=1\nMONOTONIC_USEC=%lld", (long long) relmq__now_us());
	if (tell(text)) {
		told.phase = RELOADING;
		told.reloads = begun;
	}
}

/* Sends the status line, and READY when it is due. The status goes first, so it is current when systemctl returns. */
static void tell_running(const char *hung, int64_t ran_ms)
{
	char state[PART_SIZE], status[RELMQ__STATUS_SIZE];

	tell_reloading();
	bool reloaded = reloads_ended == told.reloads;
	bool tried = relmq__contact_describe(state, sizeof(state));
	if (hung != NULL)
		(void) relmq__fit_text(state, sizeof(state), "the thread \"%s\" hangs", hung);

	(void) pthread_mutex_lock(&remark_lock);
	(void) snprintf(status, sizeof(status), "%s%s%s", state, reload_remark[0] != '\0' ? "; " : "", reload_remark);
	(void) pthread_mutex_unlock(&remark_lock);
	tell_status(status);

	if (told.phase == STARTING ? tried || ran_ms >= FIRST_CONTACT_MS : reloaded)
		enter(READY, "READY=1");
}

static int64_t grace_ms(void)
{
	int64_t ms = manager.watchdog_ms > 0 ? manager.watchdog_ms / 2 : RELMQ_FAIL_NUMBER("patience_ms", GRACE_MS);
	return relmq__max(ms, GRACE_MIN_MS);
}

static void feed_watchdog(void)
{
	int64_t now_ms = relmq__now_ms();
	if (manager.watchdog_ms <= 0 || now_ms - told.fed_ms < manager.watchdog_ms / FEEDS)
		return;
	if (tell("WATCHDOG=1"))
		told.fed_ms = now_ms;
}

/* Waits one tick, and answers probes meanwhile. Returns the time that has passed, but at most one tick: a pause of the
 * whole process must not count as a thread's hang. */
static int64_t wait_for_work(bool live)
{
	int64_t tick_ms = manager.watchdog_ms > 0 ? relmq__min(TICK_MS, manager.watchdog_ms / FEEDS + 1) : TICK_MS;
	int64_t began_ms = relmq__now_ms();
	bool ready = live && !stopping && relmq__loops_main() == RELMQ__LOOP_RUNS && relmq__contact_reached_both();
	relmq__probes_wait(relmq__queue_fd(wake), (int) tick_ms, live, ready);
	relmq__queue_clear_wake(wake);
	return relmq__min(relmq__now_ms() - began_ms, tick_ms);
}

static void *inform(void *arg)
{
	const char *was_hung = NULL;
	int64_t grace = grace_ms();
	for (int64_t ran_ms = 0, passed_ms = 0; !ending; passed_ms = wait_for_work(was_hung == NULL)) {
		relmq__main_loop loop = relmq__loops_main();
		if (loop == RELMQ__LOOP_NOT_BEGUN)
			continue;

		ran_ms += passed_ms;
		const char *hung = relmq__loops_find_hung(passed_ms, grace);
		if (hung == NULL)
			feed_watchdog();

		if (stopping || loop == RELMQ__LOOP_ENDED) {
			enter(STOPPING, "STOPPING=1");
			tell_status("stopping");
		} else {
			tell_running(hung, ran_ms);
		}

		if (hung != NULL && was_hung == NULL)
			LOG_ERROR(log_subject, "the thread \"%s\" hangs; unless it goes on, restart the daemon", hung);
		if (hung == NULL && was_hung != NULL)
			LOG_WARN(log_subject, "the thread \"%s\" goes on", was_hung);
		was_hung = hung;
	}
	return arg;
}

static void wake_thread(void)
{
	if (has_thread)
		relmq__queue_wake(wake);
}

void relmq__service_prepare(const char *subject)
{
	log_subject = subject;
	managed = open_socket();
}

int relmq__service_start(bool has_probes)
{
	if (!managed && !has_probes)
		return 0;
	relmq__loops_enable();
	wake = relmq__queue_new(1);
	int error = wake != NULL ? relmq__thread_start(&thread, "health", inform, NULL) : ENOMEM;
	has_thread = error == 0;
	return error;
}

void relmq__service_reloading(void)
{
	reloads_begun++;
	wake_thread();
}

void relmq__service_reloaded(const char *remark)
{
	(void) pthread_mutex_lock(&remark_lock);
	(void) relmq__fit_text(reload_remark, sizeof(reload_remark), "%s", remark);
	(void) pthread_mutex_unlock(&remark_lock);
	reloads_ended++;
	wake_thread();
}

void relmq__service_stopping(void)
{
	stopping = true;
	wake_thread();
}

void relmq__service_end(const char *status)
{
	ending = true;
	wake_thread();
	if (has_thread)
		(void) pthread_join(thread, NULL);
	if (told.phase != STARTING)
		enter(STOPPING, "STOPPING=1");
	tell_status(status);
}
