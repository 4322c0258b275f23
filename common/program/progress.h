/* program/progress.h - shows the progress of a long command on stderr. A terminal gets one line that is overwritten; a
 * file gets a line from time to time. A short command shows nothing. */
#ifndef RELMQ_PROGRAM_PROGRESS_H
#define RELMQ_PROGRAM_PROGRESS_H

#include <stdint.h>

typedef struct relmq__progress_line { /* zero at first */
	int64_t next_ms;
	bool terminal, shown;
} relmq__progress_line;

/** True when the next progress line is due. Cheap enough to call for every item. */
bool relmq__progress_line_is_due(relmq__progress_line *p);
void relmq__progress_line_say(relmq__progress_line *p, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
/** Removes the progress line. Call before printing anything else, and at the end. */
void relmq__progress_line_clear(relmq__progress_line *p);

#endif
