/* admin/checks/side_command.c - splits the command's output into lines, and passes their rows to a sink. */
#include <errno.h>
#include <inttypes.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include "admin/checks/parts.h"
#include "admin/checks/zone.h"
#include "base/error.h"
#include "child/child.h"

enum {
	LINE_BYTES = 512 * 1024, /* fits the largest row with every byte escaped */
	POLL_MS = 50,
	EXIT_POLL_MS = 2,
	VARIABLES = 5,
	VARIABLE_SIZE = 128
};

typedef struct reader {
	relmq__sink *sink;
	relmq__child_command command;
	relmq__child child;
	relmq__check_line line;
	uint64_t number; /* of the last line that was read */
	char variables[VARIABLES][VARIABLE_SIZE];
	size_t len;
	char text[LINE_BYTES];
} reader;

static void write_variables(char v[VARIABLES][VARIABLE_SIZE], const relmq__check_result *run, int look)
{
	char now[32], offset[RELMQ__ZONE_OFFSET_SIZE];
	struct tm wall;
	time_t at = (time_t) (run->started_us / 1'000'000);

	(void) strftime(now, sizeof(now), "%FT%T", localtime_r(&at, &wall));
	relmq__zone_offset_text(wall.tm_gmtoff, offset);

	(void) snprintf(v[0], VARIABLE_SIZE, "RELMQ_NOW=%s%s", now, offset);
	(void) snprintf(v[1], VARIABLE_SIZE, "RELMQ_TODAY=%.10s", now);
	(void) snprintf(v[2], VARIABLE_SIZE, "RELMQ_TIME_ZONE=%s", run->check->time_zone);
	(void) snprintf(v[3], VARIABLE_SIZE, "RELMQ_CHECK=%s", run->check->name);
	(void) snprintf(v[4], VARIABLE_SIZE, "RELMQ_LOOK=%d", look == 1 ? 1 : 2);
}

/* Replaces an inherited variable of the same name. */
static relmq_code set_variable(relmq__child_command *c, char *variable, relmq__error *err)
{
	size_t i = 0;
	while (c->environment[i] != NULL && strncmp(c->environment[i], variable, strcspn(variable, "=") + 1) != 0)
		i++;

	if (c->environment[i] == NULL) {
		char **longer = realloc(c->environment, (i + 2) * sizeof(*longer));
		if (longer == NULL)
			return relmq__fail_nomem(err);
		longer[i + 1] = NULL;
		c->environment = longer;
	}

	c->environment[i] = variable;
	return RELMQ_OK;
}

static relmq_code take_line(reader *r, const char *text, size_t len, relmq__error *err)
{
	relmq__error why;

	r->number++;
	if (relmq__check_line_parse(&r->line, text, len, &why) != RELMQ_OK)
		return relmq__fail(err, why.code, 0, "line %" PRIu64 " %s", r->number, why.text);
	if (r->line.count == 0)
		return RELMQ_OK;

	if (r->sink->columns != 0 && r->sink->columns != r->line.count)
		return relmq__fail(err, RELMQ_EINVAL, 0,
		    "the number of items changes from %u to %u in line %" PRIu64 "; print null for an absent item",
		    r->sink->columns, r->line.count, r->number);

	r->sink->columns = r->line.count;
	return relmq__sink_add(r->sink, r->line.items, err);
}

/* Leaves an unfinished line in the buffer. */
static relmq_code take_lines(reader *r, relmq__error *err)
{
	const char *at = r->text, *end = r->text + r->len;

	for (const char *next; (next = memchr(at, '\n', (size_t) (end - at))) != NULL; at = next + 1) {
		relmq_code rc = take_line(r, at, (size_t) (next - at), err);
		if (rc != RELMQ_OK)
			return rc;
	}

	r->len = (size_t) (end - at);
	memmove(r->text, at, r->len);

	if (r->len < LINE_BYTES)
		return RELMQ_OK;
	return relmq__fail(err, RELMQ_EINVAL, 0, "line %" PRIu64 " has over %d bytes; print one row a line",
	    r->number + 1, LINE_BYTES - 1);
}

static relmq_code read_until_exit(reader *r, relmq__error *err)
{
	struct pollfd output = { .fd = r->child.from, .events = POLLIN };
	while (!atomic_load(&r->sink->cancelled)) {
		ssize_t n = read(output.fd, r->text + r->len, LINE_BYTES - r->len);
		if (n > 0) {
			r->len += (size_t) n;
			relmq_code rc = take_lines(r, err);
			if (rc != RELMQ_OK)
				return rc;
		} else if (n == 0) {
			if (relmq__child_ended(&r->child))
				return RELMQ_OK;
			(void) poll(NULL, 0, EXIT_POLL_MS);
		} else if (errno == EAGAIN || errno == EINTR) {
			(void) poll(&output, 1, POLL_MS);
		} else {
			return relmq__fail(err, RELMQ_EINTERNAL, 0, "cannot read the output: %s", strerror(errno));
		}
	}
	return relmq__fail(err, RELMQ_ECLOSED, 0, "cancelled");
}

static relmq_code run_child(reader *r, relmq__error *err)
{
	char how[RELMQ__CHILD_END_SIZE];
	relmq_code rc = relmq__child_start(&r->child, &r->command, err);
	if (rc != RELMQ_OK)
		return rc;

	relmq__child_close_input(&r->child);
	rc = read_until_exit(r, err);

	siginfo_t end = { 0 };
	(void) waitid(P_PID, (id_t) r->child.pid, &end, WEXITED | WNOHANG | WNOWAIT);
	relmq__child_end(&r->child, 0, NULL, NULL, how);

	if (rc == RELMQ_OK && (end.si_code != CLD_EXITED || end.si_status != 0))
		return relmq__fail(err, RELMQ_EREFUSED, 0,
		    "%s %s (rows until then: %" PRIu64 "); its stderr is in the log", r->command.argv[0], how,
		    atomic_load(&r->sink->rows));
	return rc == RELMQ_OK ? take_line(r, r->text, r->len, err) : rc;
}

relmq_code relmq__output_read(
    const relmq__check_side *side, const relmq__check_result *run, int look, relmq__sink *sink, relmq__error *err)
{
	reader *r = calloc(1, sizeof(*r));
	if (r == NULL)
		return relmq__fail_nomem(err);

	r->sink = sink;
	write_variables(r->variables, run, look);

	relmq_code rc =
	    relmq__child_command_init(&r->command, side->command, side->command_count, side->directory, err);
	for (size_t i = 0; rc == RELMQ_OK && i < VARIABLES; i++)
		rc = set_variable(&r->command, r->variables[i], err);
	if (rc == RELMQ_OK)
		rc = run_child(r, err);

	relmq__child_command_free(&r->command);
	relmq__check_line_free(&r->line);
	free(r);
	return rc;
}
