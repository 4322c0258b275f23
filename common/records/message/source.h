/* records/message/source.h - reads a message's value from where `id_from`, `type_from`, `key_from` or `once_per` says.
 * Consumers and, without a broker, relays must find the same key. Knows no database and no connection. */
#ifndef RELMQ_RECORDS_MESSAGE_SOURCE_H
#define RELMQ_RECORDS_MESSAGE_SOURCE_H

#include "base/buf.h"
#include "base/error.h"
#include "mq/message.h"
#include "json/path.h"

/* With "key_from": "queue", the name of the one list in message_deferred. No handler sees it as a key. */
#define RELMQ__WHOLE_QUEUE "(whole queue)"

enum {
	RELMQ__SOURCE_MAX = 255, /* bytes of a value: what the properties and the tables hold */
	RELMQ__SOURCE_WHY_SIZE = 200
};

typedef enum relmq__source_kind {
	RELMQ__SOURCE_NONE,
	RELMQ__SOURCE_HEADER,
	RELMQ__SOURCE_PAYLOAD,
	RELMQ__SOURCE_CORRELATION_ID,
	RELMQ__SOURCE_ROUTING_KEY,
	RELMQ__SOURCE_RANDOM,
	RELMQ__SOURCE_CLOUDEVENT,
	RELMQ__SOURCE_QUEUE,
	RELMQ__SOURCE_BUSINESS_KEY
} relmq__source_kind;

typedef struct relmq__source {
	const char *from; /* as configured; borrowed */
	relmq__source_kind source;
	relmq__json_step steps[RELMQ__JSON_STEPS_MAX];
	size_t count;
	const char *next; /* the paths behind a comma, for a message that lacks this one; or NULL */
	bool must_agree;  /* a message in which two of those paths differ has no value */
} relmq__source;

typedef struct relmq__source_body { /* a payload, decompressed and checked once for several paths; zero at first */
	bool is_open;
	amqp_bytes_t json;
	relmq__buf decompressed;
	char fault[RELMQ__SOURCE_WHY_SIZE]; /* why the payload is no JSON; "": it is */
} relmq__source_body;

/** False: `from` is not empty, and names neither a header nor a path. */
bool relmq__source_parse(relmq__source *id, const char *from);
/** Parses `key_from`; NULL and "" name no source. RELMQ_ECONFIG, after which `key` names none either. */
[[nodiscard]] relmq_code relmq__source_parse_key(relmq__source *key, const char *from, relmq__error *err);

/** The value, in the message's pool, and never cut. Empty: there is none, and `why` has a text such as "is missing".
 *  Takes time linear in the payload at most. */
amqp_bytes_t relmq__source_read(const relmq__source *id, relmq__msg *m, char why[RELMQ__SOURCE_WHY_SIZE]);
/** The same, for several values of one message. */
amqp_bytes_t relmq__source_read_with(
    const relmq__source *id, relmq__msg *m, relmq__source_body *body, char why[RELMQ__SOURCE_WHY_SIZE]);
/** Opens `body`, unless it is open. False: the payload is no JSON. */
bool relmq__source_open_body(relmq__source_body *body, const relmq__msg *m);
void relmq__source_close_body(relmq__source_body *body);
/** Makes `key`, which is borrowed, the message's business key. False: out of memory. */
bool relmq__source_set_key(relmq__msg *m, amqp_bytes_t key);

#endif
