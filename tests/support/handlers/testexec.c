/* support/handlers/testexec.c - configures exec_handler.py, and reads its record. */
#include "support/handlers/testexec.h"

#include <criterion/criterion.h>
#include <criterion/logging.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static const char *record_path(const env *e)
{
	static char path[256];
	(void) snprintf(path, sizeof(path), "%s/%s.record", e->dir, e->name);
	return path;
}

void exec_handler(const env *e, char *out, size_t size, const char *how)
{
	(void) remove(record_path(e));
	(void) snprintf(out, size,
	    "{\"kind\":\"exec\",\"command\":"
	    "[\"/usr/bin/python3\",\"%s/tests/support/handlers/exec_handler.py\",\"%s\"%s]}",
	    RELMQ_SOURCE_DIR, record_path(e), how);
}

void exec_open(env *e, const char *consumer, const char *queue, const char *how)
{
	char handler[1024];
	setup s = { .consumer = consumer, .queue = queue, .handler = handler, .undeclared = true };
	env_open(e);
	exec_handler(e, handler, sizeof(handler), how);
	consumer_config(e, &s);
	char *output;
	cr_assert_eq(env_run(e, &output, DECLARE, NULL), 0, "%s", output);
	free(output);
}

record record_read(const env *e)
{
	char line[512];
	record r = { 0 };
	FILE *in = fopen(record_path(e), "r");
	while (in != NULL && fgets(line, sizeof(line), in) != NULL) {
		run one = { 0 };
		long pid;
		if (sscanf(line, "pid %ld\n", &pid) == 1)
			r.last = (pid_t) pid;
		if (strchr(line, '\n') == NULL ||
		    sscanf(line, "%255s %d %ld %lu", one.id, &one.attempt, &one.length, &one.crc) != 4)
			continue;
		r.runs = realloc(r.runs, (r.count + 1) * sizeof(*r.runs));
		cr_assert_not_null(r.runs);
		r.runs[r.count++] = one;
	}
	if (in != NULL)
		(void) fclose(in);
	return r;
}

void record_free(record *r)
{
	free(r->runs);
	r->runs = NULL;
	r->count = 0;
}

int64_t runs_of(const env *e, const char *id)
{
	int64_t n = 0;
	record r = record_read(e);
	for (size_t i = 0; i < r.count; i++)
		n += strcmp(r.runs[i].id, id) == 0;
	record_free(&r);
	return n;
}

int64_t inbox_done(env *e)
{
	return env_number(e, "SELECT COUNT(*) FROM message_inbox WHERE state = 1");
}
