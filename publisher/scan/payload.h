/* publisher/scan/payload.h - read the contents of chosen rows, bounded in bytes. */
#ifndef RELMQ_PUBLISHER_SCAN_PAYLOAD_H
#define RELMQ_PUBLISHER_SCAN_PAYLOAD_H

#include "publisher/scan/state.h"

/** False: not taken, the row is still the caller's. `follows` is the candidate's. */
typedef bool (*relmq__take_fn)(void *arg, relmq__row *row, bool follows);

/** Called first, with a row that has only its id, key hash and destination. True: the row is held back. */
typedef bool (*relmq__keep_fn)(void *arg, const relmq__row *row);

/* In bytes of payload. */
typedef struct relmq__payload_limits {
	size_t room;                      /* for all rows; the first row and the first large row may exceed it */
	size_t row;                       /* what a row is expected to take                       */
	size_t message;                   /* a larger payload is refused without being read */
	const char *default_content_type; /* see outbox/columns.h */
} relmq__payload_limits;

/**
 * Read rows `c[0..n)` that are still in the state in which they were found and hand each
 * to `fn`, until the room is used; those that it takes are marked `handed`.
 */
RELMQ_CHECK relmq_code relmq__scan_payloads(relmq__db *db, relmq__buf *sql, relmq__candidate *c, size_t n,
    const relmq__payload_limits *limits, relmq__keep_fn keeps, relmq__take_fn fn, void *arg, relmq_error *err);

#endif
