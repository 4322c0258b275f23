/* base/log_json.c - builds a line as a JSON object, and cuts off a server's error that may quote a value. */
#include "base/log_json.h"

#include <stdlib.h>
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

int relmq__log_quotable(const char *text)
{
	return (int) (is_json ? strcspn(text, ":") : strlen(text));
}

/* Is this MySQL error's text free of row values? True for the client library's errors, and for the server's errors
 * about logins, rights, names, limits, locks and its own state. */
static bool quotes_no_value(long error)
{
	static const short plain[] = { 1021, 1040, 1044, 1045, 1047, 1049, 1053, 1054, 1114, 1129, 1130, 1142, 1143,
		1146, 1153, 1203, 1205, 1213, 1226, 1227, 1236, 1290, 1317, 1698, 1792, 1820, 1836, 1927, 3118, 3159,
		4031, 4151 };
	for (size_t i = 0; i < sizeof(plain) / sizeof(plain[0]); i++)
		if (plain[i] == error)
			return true;
	return error >= 2000 && error < 3000;
}

/* The length of a log text up to the first MySQL error text that may quote a row's value. db/session.c writes ": error
 * NUMBER: " before such a text. Nothing marks its end, so the rest of the line is cut off too. */
static size_t length_without_values(const char *text)
{
	static const char prefix[] = ": error ";
	for (const char *at = text; (at = strstr(at, prefix)) != NULL; at++) {
		char *end = NULL;
		long error = strtol(at + strlen(prefix), &end, 10);
		if (error >= 1000 && *end == ':' && !quotes_no_value(error))
			return (size_t) (end - text);
	}
	return strlen(text);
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
	add_member(&line, "message", text, length_without_values(text));
	add_member(&line, "message_id", context.id, context.id_len);
	add_member(&line, "queue", context.queue, strlen(context.queue));
	add_member(&line, "trace_id", context.trace_id, strlen(context.trace_id));
	relmq__buf_adds(&line, "}\n");

	relmq__log_output(line.failed ? lost : line.data, line.failed ? strlen(lost) : line.len);
	relmq__buf_free(&line);
}
