/* base/log.h - passes log lines to the sink of relmq_log_set(). The level is checked before formatting. */
#ifndef RELMQ_BASE_LOG_H
#define RELMQ_BASE_LOG_H

#include <stddef.h>

#include <relmq/log.h>

/** Unlike relmq_log_set(), safe while other threads log. */
void relmq__log_set_level(relmq_log_level max);
const char *relmq__log_level_name(relmq_log_level level);
bool relmq__log_on(relmq_log_level level);
/** Leaves out the text of a database's error that may quote a value. Pass a message's reason through
 *  relmq__reason_logged(). */
void relmq__log_write(relmq_log_level level, const char *subject, const char *fmt, ...)
    __attribute__((format(printf, 3, 4)));
/** For a text that concerns no message, such as the server's refusal of a statement in the configuration. */
void relmq__log_whole(relmq_log_level level, const char *subject, const char *text);

#define RELMQ_LOG(level, subject, ...)                                 \
	do {                                                           \
		if (relmq__log_on(level))                              \
			relmq__log_write(level, subject, __VA_ARGS__); \
	} while (0)
#define LOG_ERROR(subject, ...) RELMQ_LOG(RELMQ_LOG_ERROR, subject, __VA_ARGS__)
#define LOG_WARN(subject, ...)  RELMQ_LOG(RELMQ_LOG_WARN, subject, __VA_ARGS__)
#define LOG_INFO(subject, ...)  RELMQ_LOG(RELMQ_LOG_INFO, subject, __VA_ARGS__)
#define LOG_DEBUG(subject, ...) RELMQ_LOG(RELMQ_LOG_DEBUG, subject, __VA_ARGS__)

/** Copies `in` as one harmless line: bytes that relmq__utf8_plain() refuses become \xNN. */
void relmq__log_escape(const char *in, char *out, size_t size);

/** The programs' sink: stderr, one write() a line, "2026-12-01T00:00:00.000Z info wire: text". */
void relmq__log_stderr(relmq_log_level level, const char *subject, const char *text, void *arg);

#endif
