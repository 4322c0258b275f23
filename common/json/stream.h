/* json/stream.h - picks members out of a JSON object while its text arrives. The rest of the text is not kept, so it
 * may be long.
 *
 * The structure is checked, because a missing comma or a stray quote would hide a member. The contents of the other
 * members' strings and bare words are not: NaN or a byte that is no UTF-8 hides nothing. */
#ifndef RELMQ_JSON_STREAM_H
#define RELMQ_JSON_STREAM_H

#include "base/buf.h"
#include "json/text.h"

enum {
	RELMQ__JSON_PICKED = 5,           /* members that one stream can pick */
	RELMQ__JSON_PICKED_MAX = 1 << 20, /* bytes of each */
	RELMQ__JSON_PICKED_NAME_MAX = 64  /* with its quotes, even if each letter is written as an escape */
};

typedef struct relmq__json_picked {
	const char *name; /* set by the caller, in small letters, which also match capitals; NULL: unused */
	relmq__buf value; /* the JSON text of the outermost object's member; `failed` if it is too long */
} relmq__json_picked;

typedef enum relmq__json_expected {
	RELMQ__JSON_START,
	RELMQ__JSON_VALUE,
	RELMQ__JSON_VALUE_OR_BRACKET,
	RELMQ__JSON_NAME,
	RELMQ__JSON_NAME_OR_BRACKET,
	RELMQ__JSON_COLON,
	RELMQ__JSON_COMMA_OR_BRACKET
} relmq__json_expected;

typedef struct relmq__json_stream { /* zero, apart from the names: nothing is read yet */
	relmq__json_picked members[RELMQ__JSON_PICKED];
	const char *fault; /* NULL, or what is wrong with the text. Reading ends there. */
	size_t offset;     /* the bytes that are read, up to the one that has the fault */

	/* Private: */
	relmq__json_expected expected; /* behind the current string or word */
	bool in_string, is_escaped, in_word;
	size_t depth;
	char end_brackets[RELMQ__JSON_DEPTH_MAX]; /* the bracket that closes each open array or object */
	char name[RELMQ__JSON_PICKED_NAME_MAX];   /* the beginning of the outermost object's last name */
	size_t name_len;
	relmq__json_picked *reading; /* the next byte belongs to its value */
} relmq__json_stream;

void relmq__json_stream_read(relmq__json_stream *s, const char *bytes, size_t n);
/** Whether the text has only blanks and byte order marks so far. */
bool relmq__json_stream_is_blank(const relmq__json_stream *s);
/** Whether the text has no fault, and its value has not ended or not begun. */
bool relmq__json_stream_is_open(const relmq__json_stream *s);
void relmq__json_stream_free(relmq__json_stream *s);

#endif
