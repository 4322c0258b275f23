/* base/log_json.c - builds a line as a JSON object. */
#include "base/log_json.h"

#include <string.h>

#include "base/buf.h"
#include "base/log_output.h"

static bool is_json;
static _Thread_local relmq__log_about context;

void relmq__log_set_json(bool json)
{
	is_json = json;
}

bool relmq__log_is_json(void)
{
	return is_json;
}

relmq__log_about *relmq__log_context(void)
{
	return &context;
}

static void add_member(relmq__buf *line, const char *name, const char *text, size_t len)
{
	if (len == 0)
		return;
	relmq__buf_addf(line, "%s\"%s\":", line->len == 0 ? "{" : ",", name);
	relmq__buf_add_json_bytes(line, text, len);
}

void relmq__log_json_line(const char *time, const char *level, const char *subject, const char *text)
{
	static const char lost[] = "{\"level\":\"error\",\"message\":\"out of memory: a line of the log is lost\"}\n";
	relmq__buf line = { 0 };

	add_member(&line, "time", time, strlen(time));
	add_member(&line, "level", level, strlen(level));
	add_member(&line, "subject", subject, strlen(subject));
	add_member(&line, "message", text, strlen(text));
	add_member(&line, "message_id", context.id, context.id_len);
	add_member(&line, "queue", context.queue, strlen(context.queue));
	add_member(&line, "trace_id", context.trace_id, strlen(context.trace_id));
	relmq__buf_adds(&line, "}\n");

	relmq__log_output(line.failed ? lost : line.data, line.failed ? strlen(lost) : line.len);
	relmq__buf_free(&line);
}
