/* outbox/columns.h - the one list of the columns of message_outbox. The writer's checks and INSERT, the relay's
 * SELECT, the AMQP properties and `relmq outbox show` follow from the list. No I/O. */
#ifndef RELMQ_OUTBOX_COLUMNS_H
#define RELMQ_OUTBOX_COLUMNS_H

#include <stddef.h>
#include <stdint.h>

#include <relmq/outbox.h>

#include "base/buf.h"

/* In the order of `relmq outbox show`, with the payload last.
 *
 *   MESSAGE(name, kind, label, ...)  a part of the message: the writer inserts the column, and the relay reads it
 *   STATE(name, kind, label)         any other column
 *
 * A MESSAGE column of kind TEXT names its source in relmq_msg by FROM(member, default), and may name an AMQP property
 * by PROPERTY(member, flag). */
/* clang-format off */
#define RELMQ__OUTBOX_COLUMNS(MESSAGE, STATE) \
	STATE(id, NUMBER, "id") \
	MESSAGE(msg_id, TEXT, "msg_id", FROM(message_id, NULL), .not_empty = true, PROPERTY(message_id, MESSAGE_ID)) \
	STATE(status, STATUS, "state") \
	STATE(retry_count, NUMBER, "attempts") \
	STATE(next_retry_at, TIME, "next_attempt_at") \
	STATE(last_error, TEXT, "last_error") \
	MESSAGE(business_key, TEXT, "key", FROM(business_key, "")) \
	STATE(key_hash, NUMBER, "key_hash") \
	STATE(shard, NUMBER, "shard") \
	MESSAGE(exchange, TEXT, "exchange", FROM(exchange, "")) \
	MESSAGE(routing_key, TEXT, "routing_key", FROM(routing_key, ""), .not_empty = true) \
	MESSAGE(type, TEXT, "type", FROM(type, ""), PROPERTY(type, TYPE)) \
	MESSAGE(content_type, TEXT, "content_type", FROM(content_type, RELMQ__DEFAULT_CONTENT_TYPE), \
	    PROPERTY(content_type, CONTENT_TYPE)) \
	MESSAGE(headers, JSON, "headers") \
	MESSAGE(properties, JSON, "properties") \
	STATE(created_at, TIME, "created_at") \
	STATE(updated_at, TIME, "updated_at") \
	MESSAGE(payload, PAYLOAD, "payload_bytes")
/* clang-format on */

#define RELMQ__DEFAULT_CONTENT_TYPE "application/octet-stream"
#define RELMQ__SKIP_COLUMN(...)

/* Indexes of relmq__outbox_columns. */
#define X(name, ...) RELMQ__OUTBOX_COLUMN_##name,
enum { RELMQ__OUTBOX_COLUMNS(X, X) RELMQ__OUTBOX_COLUMN_COUNT };
#undef X

/* Indexes of relmq__message_columns. */
#define X(name, ...) RELMQ__MESSAGE_COLUMN_##name,
enum { RELMQ__OUTBOX_COLUMNS(X, RELMQ__SKIP_COLUMN) RELMQ__MESSAGE_COLUMN_COUNT };
#undef X

typedef enum relmq__column_kind {
	RELMQ__COLUMN_NUMBER,
	RELMQ__COLUMN_STATUS,
	RELMQ__COLUMN_TIME,
	RELMQ__COLUMN_TEXT, /* any bytes; in a message at most 255 */
	RELMQ__COLUMN_JSON,
	RELMQ__COLUMN_PAYLOAD
} relmq__column_kind;

typedef struct relmq__outbox_column {
	const char *name;
	relmq__column_kind kind;
	const char *label;      /* in `relmq outbox show` */
	size_t value_at;        /* offset of the column's value in relmq__row_columns */
	const char *member;     /* name of the text in relmq_msg; NULL: none */
	size_t member_at;       /* offset of `member` in relmq_msg */
	const char *otherwise;  /* replaces a member that is NULL */
	bool not_empty;         /* the writer refuses "" */
	uint32_t property_flag; /* 0: the column is no AMQP property */
	size_t property_at;     /* offset in amqp_basic_properties_t */
} relmq__outbox_column;

extern const relmq__outbox_column relmq__outbox_columns[RELMQ__OUTBOX_COLUMN_COUNT];
extern const relmq__outbox_column relmq__message_columns[RELMQ__MESSAGE_COLUMN_COUNT];

/* The value of a column, borrowed. `data` NULL means SQL NULL. */
typedef struct relmq__column {
	const char *data;
	size_t len;
} relmq__column;

/* The message of one row: a member for each MESSAGE column. */
typedef struct relmq__row_columns {
#define X(name, ...) relmq__column name;
	RELMQ__OUTBOX_COLUMNS(X, RELMQ__SKIP_COLUMN)
#undef X
	uint64_t created_us;              /* microseconds since 1970, by the database's clock */
	uint64_t due_us;                  /* next_retry_at of a SCHEDULED row, else 0 */
	const char *default_content_type; /* replaces the column's default, unless NULL */
} relmq__row_columns;

/** The value of relmq__message_columns[i]. */
static inline relmq__column *relmq__row_column(relmq__row_columns *row, size_t i)
{
	return (relmq__column *) (void *) ((char *) row + relmq__message_columns[i].value_at);
}

/** The values that the writer inserts for a checked message (json.h) that has its id. Borrows from all arguments. */
relmq__row_columns relmq__outbox_values(const relmq_msg *m, const relmq__buf *headers, const relmq__buf *properties);

#endif
