/* json/place.h - places in JSON that a person has written, for messages: where a key stands, and which common
 * mistake stopped the parser. jansson tells neither. Accepts or refuses nothing itself. */
#ifndef RELMQ_JSON_PLACE_H
#define RELMQ_JSON_PLACE_H

#include <jansson.h>
#include <stdbool.h>

/** `e` is jansson's refusal of `text`. True: the cause is a common one, such as a comment or a trailing comma; text,
 *  line and column of `e` now say that, and quote nothing of the text. */
bool relmq__json_explain(const char *text, size_t len, json_error_t *e);

/** The line, from 1, of `path` ("a.b[2].c") in valid JSON, or of the member `key` there unless that is NULL. For a
 *  part that is missing, the line of its parent. */
int relmq__json_line_of(const char *text, size_t len, const char *path, const char *key);

#endif
