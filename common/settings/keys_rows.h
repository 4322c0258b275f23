/* settings/keys_rows.h - the short forms in which keys*.c write their rows, and the tables that they share. */
#ifndef RELMQ_SETTINGS_KEYS_ROWS_H
#define RELMQ_SETTINGS_KEYS_ROWS_H

#include "settings/key.h"
#include "settings/values.h"

/* clang-format off */
#define AT(S, m, T)    .offset = RELMQ__CONFIG_AT(relmq__##S, m, T)
#define TEXT(S, m)     .type = RELMQ__CONFIG_STRING, AT(S, m, char *)
#define FILE_AT(S, m)  .type = RELMQ__CONFIG_PATH, AT(S, m, char *), .max = 4095
#define SECRET(S, m)   .type = RELMQ__CONFIG_SECRET, AT(S, m, char *)
#define INT(S, m)      .type = RELMQ__CONFIG_INT, AT(S, m, int64_t)
#define DECIMAL(S, m)  .type = RELMQ__CONFIG_DECIMAL, AT(S, m, int64_t)
#define BOOL(S, m)     .type = RELMQ__CONFIG_BOOL, AT(S, m, bool)
#define DURATION(S, m) .type = RELMQ__CONFIG_DURATION, AT(S, m, int64_t)
#define CHOICE(S, m)   .type = RELMQ__CONFIG_CHOICE, AT(S, m, int)
#define UNSET(S, m)    .unset_offset = RELMQ__CONFIG_AT(relmq__##S, m##_unset, bool)
#define LIST(S, m, T, count)                                      \
	.type = RELMQ__CONFIG_LIST, AT(S, m, T),                      \
	.size = sizeof(*((relmq__##S *) 0)->m),                       \
	.count_offset = RELMQ__CONFIG_AT(relmq__##S, count, size_t)
#define SECTION(S, m, T) .type = RELMQ__CONFIG_OBJECT, AT(S, m, T)
/* clang-format on */

enum : int64_t { SECOND = 1000, MINUTE = 60 * SECOND, DAY = 24 * 60 * MINUTE };
enum : int64_t { KIB = 1024, MIB = 1024 * KIB };

extern const relmq__config_key relmq__host_item, relmq__word_item, relmq__saga_item, relmq__check_item,
    relmq__service_item;
extern const relmq__config_key relmq__tls_keys[], relmq__mysql_keys[], relmq__server_mysql_keys[],
    relmq__rabbitmq_keys[], relmq__consumer_keys[], relmq__dlx_keys[], relmq__alerts_keys[], relmq__serve_keys[],
    relmq__reconcile_keys[], relmq__probes_keys[], relmq__log_keys[], relmq__publisher_keys[];

#endif
