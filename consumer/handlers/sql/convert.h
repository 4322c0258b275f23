/* consumer/handlers/sql/convert.h - gives a value the type that its place in a statement needs, or refuses it.
 *
 * The servers convert whatever they get: they compare text and a number as two doubles, in which 'anna' is 0, and they
 * round 1.5 for an INT. So a value must have the right type before it is sent. Knows no session and no message.
 */
#ifndef RELMQ_CONSUMER_HANDLERS_SQL_CONVERT_H
#define RELMQ_CONSUMER_HANDLERS_SQL_CONVERT_H

#include "base/instant.h"
#include "consumer/handlers/sql/decimal.h"
#include "consumer/handlers/sql/use.h"

typedef enum relmq__sql_value_kind {
	RELMQ__VALUE_NULL = 0,
	RELMQ__VALUE_BOOLEAN, /* "true" or "false" */
	RELMQ__VALUE_NUMBER,
	RELMQ__VALUE_FLOAT,   /* a number that must be rounded as a FLOAT column rounds */
	RELMQ__VALUE_SECONDS, /* a header's timestamp: a number that is also a time */
	RELMQ__VALUE_TEXT,    /* sent as bytes if it is not UTF-8 */
	RELMQ__VALUE_BODY,    /* the payload: like TEXT, but a JSON column takes it as it is */
	RELMQ__VALUE_JSON     /* an object, an array, or any value that was asked for as JSON */
} relmq__sql_value_kind;

typedef struct relmq__sql_datum {
	relmq__sql_value_kind kind;
	const char *text; /* borrowed, or in `room` or `quoted` */
	size_t len;
	char room[RELMQ__DECIMAL_SIZE];
	relmq__buf *quoted; /* a buffer for text that becomes a JSON string */
	bool is_for_zone;   /* set by the caller: the statement runs in another zone than UTC */
	/* An instant in UTC that was written with a zone, or as a count since 1970; else "". The value stands for it. */
	char instant[RELMQ__INSTANT_SIZE];
} relmq__sql_datum;

typedef enum relmq__sql_family {
	RELMQ__FAMILY_UNKNOWN = 0,
	RELMQ__FAMILY_TEXT,   /* also bytes, UUID and INET6 */
	RELMQ__FAMILY_CHOICE, /* ENUM and SET */
	RELMQ__FAMILY_JSON,
	RELMQ__FAMILY_EXACT, /* integers, DECIMAL and BIT */
	RELMQ__FAMILY_FLOAT,
	RELMQ__FAMILY_DOUBLE,
	RELMQ__FAMILY_YEAR,
	RELMQ__FAMILY_DATE,
	RELMQ__FAMILY_DATETIME, /* also TIMESTAMP */
	RELMQ__FAMILY_TIME
} relmq__sql_family;

/* The type of a column or an expression. */
typedef struct relmq__sql_type {
	relmq__sql_family family;
	int places;      /* digits behind the point; -1: any number */
	char *members;   /* owned; for CHOICE: "enum('a','b')", if known */
	bool is_binary;  /* for TEXT: BLOB, VARBINARY and their like */
	bool is_instant; /* for DATETIME: a TIMESTAMP, for which the server takes a local time back to UTC */
	bool rounds;     /* for DATETIME and TIME: a stored fraction that was too long may be rounded, and not cut */
	bool is_column;  /* the type of a table's column, and not of an expression */
	bool as_doubles; /* for TEXT: the server compares it with a number as two doubles */
} relmq__sql_type;

/** Why a number may not be ordered against a text column. */
extern const char relmq__sql_ordered_against_text[];

/* The two functions below return NULL, or what is wrong with the value, such as "is no number". */

/** Converts the value to the type that its parameter names, as in :payload.at::datetime. */
const char *relmq__sql_cast(relmq__sql_datum *v, relmq__sql_cast_kind cast);
/** Converts the value for its use and the type there. Afterwards a number is a literal that the servers read
 *  exactly. */
const char *relmq__sql_convert(relmq__sql_datum *v, const relmq__sql_use *use, const relmq__sql_type *type);

#endif
