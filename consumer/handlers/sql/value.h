/* consumer/handlers/sql/value.h - the value of a named parameter for one message, as a SQL literal.
 *
 * The value is read from the message, converted (convert.h), and written. null and missing values become NULL. A
 * member that an object has twice is a fault, because two readers may choose different values.
 */
#ifndef RELMQ_CONSUMER_HANDLERS_SQL_VALUE_H
#define RELMQ_CONSUMER_HANDLERS_SQL_VALUE_H

#include <relmq/consumer.h>

#include "base/buf.h"
#include "consumer/handlers/sql/convert.h"
#include "mq/amqp.h"

typedef struct relmq__sql_source {
	MYSQL *escaping;     /* the session for which long values are escaped; NULL: they are sent as hex too */
	bool strict;         /* a header or a path that the message does not have is a fault */
	bool has_zone;       /* the session has the queue's time_zone, which is not UTC */
	bool has_named_zone; /* that zone is no fixed offset, so it may repeat an hour */
	bool takes_offsets;  /* the server stores a time with an offset in a TIMESTAMP as that very instant */

	/* The statement being rendered: its parts, and for each part its use and type. */
	const relmq__sql_part *parts;
	const relmq__sql_use *uses;
	const relmq__sql_type *types;

	/* Set by relmq__sql_source_begin(). */
	relmq_delivery *d;
	amqp_bytes_t body; /* the payload; decompressed if `is_json` */
	bool is_json;

	/* Set by array.h, while a statement with for_each is rendered. */
	relmq__json_value item, rest; /* the element, which is MISSING at all other times; the elements behind it */
	size_t index;
	relmq__buf paths; /* a relmq__json_value for each part, so that no element searches the whole body */

	const relmq__sql_part *fault; /* the first parameter whose value was refused, or NULL */
	const char *why;              /* why `fault` was refused, such as "is missing" */
	relmq__buf text, quoted, decompressed;
} relmq__sql_source;

extern const char relmq__sql_missing[]; /* the `why` of a value that "?" would have let through */

static inline bool relmq__sql_source_has_item(const relmq__sql_source *s)
{
	return s->item.kind != RELMQ__JSON_MISSING;
}

/** Turns to the next message. False: its body is no JSON although paths need that; the delivery's reason says why. */
bool relmq__sql_source_begin(relmq__sql_source *s, relmq_delivery *d, bool reads_json);
void relmq__sql_source_free(relmq__sql_source *s);
/** The JSON value of a PAYLOAD_PATH. */
relmq__json_value relmq__sql_source_find(const relmq__sql_source *s, const relmq__sql_part *param);
/** For a PAYLOAD_PATH that is missing: relmq__json_nearest() in the body or the element. */
bool relmq__sql_source_nearest(
    const relmq__sql_source *s, const relmq__sql_part *param, char out[RELMQ__JSON_PATH_SIZE]);

/** A relmq__sql_value_fn; `source` is a relmq__sql_source. If out->failed or source->fault is set afterwards, the
 *  caller must not run the statement. */
void relmq__sql_value(relmq__buf *out, const relmq__sql_part *param, void *source);

#endif
