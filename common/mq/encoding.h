/* mq/encoding.h - a body is compressed if the AMQP property content_encoding, or HTTP's Content-Encoding, says so.
 *
 * Senders put compressions there, but also character sets: "gzip", "utf-8", "gzip:UTF-8". Only the names of HTTP's
 * content codings count as compressions. The message itself stays compressed, also when it is retried or parked. */
#ifndef RELMQ_MQ_ENCODING_H
#define RELMQ_MQ_ENCODING_H

#include "base/buf.h"
#include "mq/message.h"

enum { RELMQ__DECOMPRESSED_MAX = 32 << 20 }; /* bytes */

/** The message's content_encoding, or empty bytes. */
amqp_bytes_t relmq__encoding_of(const relmq__msg *m);
/** Returns the next compression's name in the list `rest`, and moves `rest` behind it. NULL: there is none. */
const char *relmq__encoding_next(amqp_bytes_t *rest);
/** If `encoding` names a compression, decompresses *body into `room`, and points *body there. Returns NULL, or what is
 *  wrong with the body, such as "has more than 32 MiB when decompressed". */
const char *relmq__decompress(amqp_bytes_t encoding, amqp_bytes_t *body, relmq__buf *room);
/** The same for a message's body and its content_encoding. */
const char *relmq__encoding_decompress(const relmq__msg *m, relmq__buf *room, amqp_bytes_t *body);
/** The same for a body that is read as JSON: also leaves out a byte order mark, as .NET writes one. */
const char *relmq__encoding_json(const relmq__msg *m, relmq__buf *room, amqp_bytes_t *body);

#endif
