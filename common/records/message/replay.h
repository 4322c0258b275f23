/* records/message/replay.h - the headers by which a consumer knows a replay, and what a person has allowed it.
 *
 * A replay is a dead letter that has come back to a work queue, by whatever way. Knows no database and no
 * connection. */
#ifndef RELMQ_RECORDS_MESSAGE_REPLAY_H
#define RELMQ_RECORDS_MESSAGE_REPLAY_H

#include "mq/message.h"

#define RELMQ__REPLAY_H_REPLAYED "x-relmq-replayed"
/* Beside x-relmq-replayed: the message was never parked, and only comes from a queue that is retired. */
#define RELMQ__REPLAY_H_MOVED "x-relmq-moved"
/* When the broker parked the message, in seconds since 1970. A replay loses x-death, which has that time. */
#define RELMQ__REPLAY_H_DEAD_LETTERED "x-relmq-dead-lettered"

typedef struct relmq__replay_flags { /* of `relmq parked replay` */
	bool force, out_of_order;
} relmq__replay_flags;

bool relmq__is_replay(const relmq__msg *m);

relmq__replay_flags relmq__replay_flags_of(const relmq__msg *m);
/** Gives the message these flags and no others. False: out of memory. */
bool relmq__replay_set_flags(relmq__msg *m, relmq__replay_flags flags);

/** Notes in the message which run of a command sends it back. The note outlasts the next parking. False: out of
 *  memory. */
bool relmq__replay_set_run(relmq__msg *m, int64_t run);
/** 0: no command has replayed the message. */
int64_t relmq__replay_run_of(const relmq__msg *m);

#endif
