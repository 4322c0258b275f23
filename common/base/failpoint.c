/* base/failpoint.c - parses RELMQ_FAIL, counts the hits and runs the actions. */
#include "base/failpoint.h"

#ifdef RELMQ_FAIL_POINTS

#include <fcntl.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/clock.h"

enum { MAX_POINTS = 16, HOLD_MAX_MS = 60000, PATIENT_MS = 10000 };

typedef struct point {
	char *name;
	char *action;
	unsigned long at; /* the action runs at this hit */
	_Atomic unsigned long hits;
} point;

static pthread_once_t once = PTHREAD_ONCE_INIT;
static point points[MAX_POINTS];
static size_t point_count;

static void parse(void)
{
	static char *text; /* never freed: `points` holds pointers into this text */
	const char *env = getenv("RELMQ_FAIL");
	text = env != NULL ? strdup(env) : NULL;

	char *save = NULL;
	for (char *item = text != NULL ? strtok_r(text, ",", &save) : NULL; item != NULL && point_count < MAX_POINTS;
	     item = strtok_r(NULL, ",", &save)) {
		char *eq = strchr(item, '=');
		if (eq == NULL)
			continue;

		*eq = '\0';
		point *p = &points[point_count++];
		p->name = item;
		p->action = eq + 1;
		p->at = 1;

		char *at = strchr(p->action, '@');
		if (at != NULL) {
			*at = '\0';
			p->at = strtoul(at + 1, NULL, 10);
		}
	}
}

static void hold_while_exists(const char *path)
{
	int fd = open(path, O_WRONLY | O_APPEND | O_CLOEXEC);
	if (fd < 0)
		return;

	ssize_t written = write(fd, "x", 1);
	(void) close(fd);
	if (written != 1)
		return;

	int64_t end = relmq__now_ms() + HOLD_MAX_MS;
	while (access(path, F_OK) == 0 && relmq__now_ms() < end)
		(void) poll(NULL, 0, 5);
}

void relmq__fail_point(const char *name)
{
	(void) pthread_once(&once, parse);

	for (size_t i = 0; i < point_count; i++) {
		point *p = &points[i];
		if (strcmp(p->name, name) != 0)
			continue;
		if (strncmp(p->action, "delay:", 6) == 0)
			(void) poll(NULL, 0, (int) strtol(p->action + 6, NULL, 10));

		unsigned long hit = ++p->hits;
		if (hit != p->at && p->at != 0)
			continue;
		if (strcmp(p->action, "kill") == 0)
			(void) kill(getpid(), SIGKILL);
		else if (strncmp(p->action, "hold:", 5) == 0)
			hold_while_exists(p->action + 5);
	}
}

/* Reads RELMQ_FAIL at each call: a test may set the variable in its own process after it has opened a session. */
long long relmq__fail_number(const char *name, long long usual)
{
	const char *env = getenv("RELMQ_FAIL");
	const char *at = env != NULL ? strstr(env, name) : NULL;
	size_t len = strlen(name);
	return at != NULL && at[len] == '=' ? strtoll(at + len + 1, NULL, 10) : usual;
}

int relmq__fail_patient(int usual_ms)
{
	return getenv("RELMQ_FAIL_PATIENT") != NULL ? PATIENT_MS : usual_ms;
}

#else
typedef int relmq__no_fail_points; /* C does not allow an empty file */
#endif
