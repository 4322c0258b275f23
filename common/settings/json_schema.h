/* settings/json_schema.h - the table of keys as a JSON Schema (draft 7, which editors know best).
 *
 * The schema accepts all that the reader accepts. It leaves the range of a duration, and most rules across keys, to
 * --check-config. */
#ifndef RELMQ_SETTINGS_JSON_SCHEMA_H
#define RELMQ_SETTINGS_JSON_SCHEMA_H

#include <stdio.h>

/** False: out of memory. An error of `out` stays in ferror(). */
bool relmq__json_schema_print(FILE *out);

#endif
