/* base/log_json.h - the log as one JSON object a line, and the message that a thread's lines are about. */
#ifndef RELMQ_BASE_LOG_JSON_H
#define RELMQ_BASE_LOG_JSON_H

#include <stddef.h>

#include <relmq/log.h>

typedef struct relmq__log_about { /* zeroed: the line is about no message */
	size_t id_len;
	char id[255], queue[256], trace_id[33];
} relmq__log_about;

/** Chooses what relmq__log_stderr() writes. Call it before any thread is started. */
void relmq__log_set_json(bool json);
bool relmq__log_is_json(void);
/** The message that the calling thread's log lines are about; see LOG_ABOUT() in spans/context.h. */
relmq__log_about *relmq__log_context(void);

/** Writes one whole line to stderr. */
void relmq__log_json_line(const char *time, const char *level, const char *subject, const char *text);

#endif
