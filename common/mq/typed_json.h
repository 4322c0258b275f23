/* mq/typed_json.h - an AMQP table as JSON that a person can read and change, and that loses nothing: read
 * back it is the same table, each value with its type. (mq/table.h is for programs that do
 * not want to know of types.)
 *
 *   text                      text
 *   whole number              64-bit integer
 *   number with . or e        double
 *   true, false, null         boolean, void
 *   array, object             array, table
 *   {"$int32": 5}             an integer of another type: $int8 $uint8 $int16 $uint16 $int32 $uint32
 *                             $uint64 (as signed, as brokers read it), $timestamp (seconds)
 *   {"$float32": 0.5}         a single-precision number
 *   {"$decimal": [1999, 2]}   19.99
 *   {"$text": "/w=="}         base64 of text that is no UTF-8, or has a NUL in it
 *   {"$bytes": "AP8="}        base64 of bytes
 *   {"$table": "AAAAAA=="}    base64 of a whole table in AMQP's encoding, where JSON cannot say it: a
 *                             name that is there twice or is no text, a number that is none, too deep
 */
#ifndef RELMQ_MQ_TYPED_JSON_H
#define RELMQ_MQ_TYPED_JSON_H

#include <jansson.h>

#include "base/buf.h"
#include "mq/message.h"

/** Appends the table as one JSON value; commas follow the rules of json/write.h. */
void relmq__typed_table_write(relmq__buf *out, const amqp_table_t *table);
/** Appends text as a JSON string, or as {"$text": base64} if it is not UTF-8 or has a NUL. `name` is the member's name,
 *  or NULL. */
void relmq__typed_text_write(relmq__buf *out, const char *name, amqp_bytes_t text);

/** Read a typed table or text back, into the message's pool. False: `why` says what is wrong; "": out of memory. */
bool relmq__typed_table_read(relmq__msg *m, const json_t *in, amqp_table_t *out, char *why, size_t why_size);
bool relmq__typed_text_read(relmq__msg *m, const json_t *in, amqp_bytes_t *out, char *why, size_t why_size);
/** Reads the object `in` likewise, but as plain JSON (mq/table.h), where a `$` has no meaning. */
bool relmq__plain_table_read(relmq__msg *m, const json_t *in, amqp_table_t *out, char *why, size_t why_size);

/** Are the bytes UTF-8 without a NUL, so that any reader of JSON gets them unchanged? */
bool relmq__is_json_text(amqp_bytes_t bytes);

#endif
