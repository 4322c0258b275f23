/* consumer/handlers/sql/template.h - a SQL statement with named parameters, cut into parts at start-up. This file
 * knows no message and no database: the caller supplies the values.
 *
 *   :msg_id  :business_key  :type  :attempt  :queue  :exchange  :routing_key  :reply_to  :correlation_id
 *   :content_encoding
 *   :header.NAME                     NAME of letters, digits, "_" and "-"
 *   :payload                         the whole body
 *   :payload.path.to[0].field        see path.h; also :payload[0] and :payload."a b"
 *   :item  :item.path  :index        with for_each: the element, a value in it, and its position from 0
 *
 * Each may name a type behind it, as in :payload.at::datetime. A "?" behind a path or a header, or behind its type,
 * makes it optional.
 */
#ifndef RELMQ_CONSUMER_HANDLERS_SQL_TEMPLATE_H
#define RELMQ_CONSUMER_HANDLERS_SQL_TEMPLATE_H

#include <stddef.h>

#include "base/buf.h"
#include "base/error.h"
#include "sql/lexer.h"
#include "json/path.h"

typedef enum relmq__sql_part_kind {
	RELMQ__SQL_TEXT = 0,
	RELMQ__SQL_MSG_ID,
	RELMQ__SQL_BUSINESS_KEY,
	RELMQ__SQL_TYPE,
	RELMQ__SQL_ATTEMPT,
	RELMQ__SQL_QUEUE,
	RELMQ__SQL_HEADER,
	RELMQ__SQL_PAYLOAD,
	RELMQ__SQL_PAYLOAD_PATH,
	RELMQ__SQL_REPLY_TO,
	RELMQ__SQL_CORRELATION_ID,
	RELMQ__SQL_CONTENT_ENCODING,
	RELMQ__SQL_EXCHANGE,
	RELMQ__SQL_ROUTING_KEY,
	RELMQ__SQL_INDEX
} relmq__sql_part_kind;

typedef enum relmq__sql_cast_kind {
	RELMQ__CAST_NONE = 0,
	RELMQ__CAST_TEXT,
	RELMQ__CAST_NUMBER,
	RELMQ__CAST_INTEGER,
	RELMQ__CAST_BOOLEAN,
	RELMQ__CAST_JSON,
	RELMQ__CAST_DATE,
	RELMQ__CAST_DATETIME,
	RELMQ__CAST_EPOCH_S,
	RELMQ__CAST_EPOCH_MS
} relmq__sql_cast_kind;

typedef struct relmq__sql_part {
	relmq__sql_part_kind kind;
	const char *text; /* `len` bytes: SQL, or the parameter as it is written */
	size_t len;
	char *header;            /* for HEADER: the header's name */
	relmq__json_step *steps; /* for PAYLOAD_PATH: the path, of step_count steps */
	size_t step_count;
	relmq__sql_cast_kind cast;
	bool in_item; /* for PAYLOAD_PATH: the path starts at the element of for_each, and may have no steps */
	bool is_optional;
} relmq__sql_part;

/** What the steps of a PAYLOAD_PATH follow in its text. */
static inline const char *relmq__sql_path_root(const relmq__sql_part *p)
{
	return p->in_item ? ":item" : ":payload";
}

typedef struct relmq__sql_template {
	char *sql;
	relmq__sql_part *parts;
	size_t count, capacity;
	bool repeats;    /* the statement has for_each */
	bool reads_json; /* the statement repeats, or some parameter is a PAYLOAD_PATH */
	/* The range of parts that forms the tuple of an INSERT that many messages can share (template.c). The parts
	 * before and after the range are rendered once. Both are 0 for any other statement. */
	size_t tuple_from, tuple_to;
} relmq__sql_template;

/** RELMQ_ECONFIG: an unknown parameter, an unclosed quote, several statements in one text, or a statement that would
 *  end the transaction. On failure nothing is left to free. */
[[nodiscard]] relmq_code relmq__sql_template_parse(relmq__sql_template *t, const char *sql, relmq__error *err);
/** The same for a statement with for_each. Its tuple is shared by elements, and not by messages. */
[[nodiscard]] relmq_code relmq__sql_template_parse_repeated(relmq__sql_template *t, const char *sql, relmq__error *err);
void relmq__sql_template_free(relmq__sql_template *t);

/** The first name of a parameter that stands inside quotes, and so is plain text. An END token: there is none. */
relmq__sql_token relmq__sql_template_quoted(const relmq__sql_template *t);

/** Appends the literal that a parameter stands for. */
typedef void (*relmq__sql_value_fn)(relmq__buf *out, const relmq__sql_part *param, void *arg);

/** Appends parts [from, to) to `out`, and calls `value` for each parameter. */
void relmq__sql_template_render(
    const relmq__sql_template *t, size_t from, size_t to, relmq__buf *out, relmq__sql_value_fn value, void *arg);

#endif
