/* base/log.c - formats and escapes every line, so that text from a peer can neither forge a line nor move the
 * cursor. */
#include "base/log.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

#include "base/db_error_text.h"
#include "base/fit.h"
#include "base/log_json.h"
#include "base/log_output.h"
#include "base/utf8.h"

enum { LINE_MAX_BYTES = 2048 };

static struct {
	relmq_log_fn fn;
	_Atomic relmq_log_level max;
	void *arg;
} sink;

void relmq_log_set(relmq_log_fn fn, relmq_log_level max, void *arg)
{
	sink.fn = fn;
	sink.max = max;
	sink.arg = arg;
}

void relmq__log_set_level(relmq_log_level max)
{
	sink.max = max;
}

const char *relmq__log_level_name(relmq_log_level level)
{
	static const char *const names[] = { "error", "warn", "info", "debug" };
	return names[level];
}

bool relmq__log_on(relmq_log_level level)
{
	return sink.fn != NULL && level <= sink.max;
}

void relmq__log_escape(const char *in, char *out, size_t size)
{
	static const char hex[] = "0123456789abcdef";
	enum { ESCAPED = 4 };
	size_t len = strlen(in);
	size_t n = 0;

	for (size_t i = 0; i < len;) {
		size_t width = relmq__utf8_width(in + i, len - i);
		if (relmq__utf8_plain(in + i, width)) {
			if (n + width >= size)
				break;
			memcpy(out + n, in + i, width);
			n += width;
			i += width;
			continue;
		}

		/* Escape all bytes of the character, or the one byte that is not UTF-8. */
		for (size_t end = i + (width > 0 ? width : 1); i < end && n + ESCAPED < size; i++) {
			unsigned char c = (unsigned char) in[i];
			out[n++] = '\\';
			out[n++] = 'x';
			out[n++] = hex[c >> 4];
			out[n++] = hex[c & 15];
		}
		if (n + ESCAPED >= size)
			break;
	}

	out[n] = '\0';
}

static void pass_to_sink(relmq_log_level level, const char *subject, const char *text)
{
	char line[LINE_MAX_BYTES];
	relmq__log_escape(text, line, sizeof(line));
	sink.fn(level, subject, line, sink.arg);
}

void relmq__log_whole(relmq_log_level level, const char *subject, const char *text)
{
	if (relmq__log_on(level))
		pass_to_sink(level, subject, text);
}

void relmq__log_write(relmq_log_level level, const char *subject, const char *fmt, ...)
{
	char raw[LINE_MAX_BYTES];
	va_list args;
	va_start(args, fmt);
	(void) relmq__fit_vtext(raw, sizeof(raw), fmt, args);
	va_end(args);

	if (relmq__db_error_cut_values(raw))
		(void) relmq__fit_text(raw, sizeof(raw), "%s (its text is left out, since it may quote a value)", raw);
	pass_to_sink(level, subject, raw);
}

void relmq__log_stderr(relmq_log_level level, const char *subject, const char *text, void *arg)
{
	char line[LINE_MAX_BYTES + 128];
	char stamp[48];
	struct timespec now;
	struct tm utc;
	(void) arg;

	(void) clock_gettime(CLOCK_REALTIME, &now);
	(void) gmtime_r(&now.tv_sec, &utc);
	size_t seconds = strftime(stamp, sizeof(stamp), "%Y-%m-%dT%H:%M:%S", &utc);
	(void) snprintf(stamp + seconds, sizeof(stamp) - seconds, ".%03ldZ", now.tv_nsec / 1'000'000);

	if (relmq__log_is_json()) {
		relmq__log_json_line(stamp, relmq__log_level_name(level), subject, text);
		return;
	}

	int n = snprintf(line, sizeof(line), "%s %s %s: %s\n", stamp, relmq__log_level_name(level), subject, text);
	if (n < 0)
		return;

	size_t len = (size_t) n < sizeof(line) ? (size_t) n : sizeof(line) - 1;
	line[len - 1] = '\n'; /* also if the line was cut */
	relmq__log_output(line, len);
}
