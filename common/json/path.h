/* json/path.h - finds the value at a path such as `order.items[0].price`.
 *
 * Each search walks the checked text. So numbers keep their digits, and 16 MiB of brackets need no more memory than an
 * empty object. Knows no SQL and no delivery. */
#ifndef RELMQ_JSON_PATH_H
#define RELMQ_JSON_PATH_H

#include <stddef.h>

enum { RELMQ__JSON_STEPS_MAX = 32 };

typedef enum relmq__json_kind {
	RELMQ__JSON_MISSING = 0,
	RELMQ__JSON_NULL,
	RELMQ__JSON_FALSE,
	RELMQ__JSON_TRUE,
	RELMQ__JSON_NUMBER,
	RELMQ__JSON_STRING,
	RELMQ__JSON_ARRAY,
	RELMQ__JSON_OBJECT,
	RELMQ__JSON_TWICE /* ambiguous: the object has two members with this name */
} relmq__json_kind;

/* A slice of the searched text. A string comes without its quotes, still escaped. */
typedef struct relmq__json_value {
	relmq__json_kind kind;
	const char *text;
	size_t len;
} relmq__json_value;

typedef struct relmq__json_step {
	const char *name; /* member of an object, borrowed; NULL: element of an array */
	size_t len;
	size_t index;
} relmq__json_step;

/** Finds the value at `steps`. `text` must have passed relmq__json_check(). */
relmq__json_value relmq__json_find(const char *text, size_t len, const relmq__json_step *steps, size_t count);

/** Takes the first element off `rest`, which begins as an array from relmq__json_find(). MISSING: none is left. */
relmq__json_value relmq__json_take_element(relmq__json_value *rest);
/** Like relmq__json_find(), inside a value that was found before. */
relmq__json_value relmq__json_find_in(relmq__json_value v, const relmq__json_step *steps, size_t count);

/** Parses as many steps as `text` has: `.name`, `."any name"`, `[0]`. A bare name consists of letters, digits, `_` and
 *  bytes above 127; a quoted name ends at the next quote. Names point into `text`. Returns the number of bytes parsed.
 *  *count is SIZE_MAX when the next step is malformed or exceeds RELMQ__JSON_STEPS_MAX. */
size_t relmq__json_steps(const char *text, size_t len, relmq__json_step steps[RELMQ__JSON_STEPS_MAX], size_t *count);

/* --- nearest.c ------------------------------------------------------------------------------- */

enum { RELMQ__JSON_PATH_SIZE = 256 };

/** For a path that the checked text lacks: writes the most similar path that the text has, such as ".items[0].price".
 *  False: the text has no path. Parses the whole text into memory, so use it for messages to people only. */
bool relmq__json_nearest(
    const char *text, size_t len, const relmq__json_step *steps, size_t count, char out[RELMQ__JSON_PATH_SIZE]);

#endif
