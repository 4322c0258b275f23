/* settings/rows.h - short names for the files that write tables of keys. */
#ifndef RELMQ_SETTINGS_ROWS_H
#define RELMQ_SETTINGS_ROWS_H

#include "settings/key.h"

/* clang-format off */
#define AT(S, m, T)    .offset = RELMQ__CONFIG_AT(relmq__##S, m, T)
#define TEXT(S, m)     .type = RELMQ__CONFIG_STRING, AT(S, m, char *)
#define FILE_AT(S, m)  .type = RELMQ__CONFIG_PATH, AT(S, m, char *), .max = 4095
#define SECRET(S, m)   .type = RELMQ__CONFIG_SECRET, AT(S, m, char *)
#define INT(S, m)      .type = RELMQ__CONFIG_INT, AT(S, m, int64_t)
#define BOOL(S, m)     .type = RELMQ__CONFIG_BOOL, AT(S, m, bool)
#define DURATION(S, m) .type = RELMQ__CONFIG_DURATION, AT(S, m, int64_t)
#define CHOICE(S, m)   .type = RELMQ__CONFIG_CHOICE, AT(S, m, int)
#define LIST(S, m, T, count)                                      \
	.type = RELMQ__CONFIG_LIST, AT(S, m, T),                      \
	.size = sizeof(*((relmq__##S *) 0)->m),                       \
	.count_offset = RELMQ__CONFIG_AT(relmq__##S, count, size_t)
#define SECTION(S, m, T) .type = RELMQ__CONFIG_OBJECT, AT(S, m, T)
/* clang-format on */

#define SECOND INT64_C(1000)
#define MINUTE (60 * SECOND)
#define DAY    (24 * 60 * MINUTE)
#define KIB    INT64_C(1024)
#define MIB    (1024 * KIB)

#endif
