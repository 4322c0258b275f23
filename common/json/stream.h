/* json/stream.h - picks members out of a JSON object while its text arrives. The rest of the text is neither kept nor
 * checked, so it may be long, or invalid. Only strings and brackets are recognized. */
#ifndef RELMQ_JSON_STREAM_H
#define RELMQ_JSON_STREAM_H

#include "base/buf.h"

enum {
	RELMQ__JSON_PICKED = 2,           /* members that one stream can pick */
	RELMQ__JSON_PICKED_MAX = 1 << 20, /* bytes of each */
	RELMQ__JSON_PICKED_NAME_MAX = 8   /* with its quotes */
};

typedef struct relmq__json_picked {
	const char *name; /* set by the caller, with its quotes; NULL: unused */
	relmq__buf value; /* the JSON text of the last member of that name; `failed` if it is too long */
	bool is_stray;    /* the name has occurred, but not within a closed object */
} relmq__json_picked;

typedef struct relmq__json_stream { /* zero, apart from the names: nothing is read yet */
	relmq__json_picked members[RELMQ__JSON_PICKED];
	char first;   /* the first byte behind blanks and byte order marks; 0: none yet */
	size_t depth; /* the open brackets */
	bool has_nul; /* before the last bracket has closed: this is no UTF-8 text, and names may have been missed */

	/* Private: */
	bool in_string, is_escaped;
	char recent[RELMQ__JSON_PICKED_NAME_MAX]; /* the last bytes that are not escaped */
	relmq__json_picked *named;                /* its name is the last token */
	relmq__json_picked *reading;              /* the next byte belongs to its value */
} relmq__json_stream;

void relmq__json_stream_read(relmq__json_stream *s, const char *bytes, size_t n);
/** Whether more text could still bring a member. */
bool relmq__json_stream_is_open(const relmq__json_stream *s);
void relmq__json_stream_free(relmq__json_stream *s);

#endif
