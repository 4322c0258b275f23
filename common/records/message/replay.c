/* records/message/replay.c - reads and writes the headers of a replay. */
#include "records/message/replay.h"

#include "mq/fields.h"

#define H_FORCE        "x-relmq-replay-force"
#define H_OUT_OF_ORDER "x-relmq-replay-out-of-order"
#define H_RUN          "x-relmq-replay-run"

bool relmq__is_replay(const relmq__msg *m)
{
	return relmq__msg_header(m, RELMQ__REPLAY_H_REPLAYED) != NULL &&
	    relmq__msg_header(m, RELMQ__REPLAY_H_MOVED) == NULL;
}

relmq__replay_flags relmq__replay_flags_of(const relmq__msg *m)
{
	return (relmq__replay_flags){ .force = relmq__msg_header(m, H_FORCE) != NULL,
		.out_of_order = relmq__msg_header(m, H_OUT_OF_ORDER) != NULL };
}

bool relmq__replay_set_flags(relmq__msg *m, relmq__replay_flags flags)
{
	static const char *const names[] = { H_FORCE, H_OUT_OF_ORDER };
	relmq__replay_flags old = relmq__replay_flags_of(m);
	if (old.force == flags.force && old.out_of_order == flags.out_of_order)
		return true;

	amqp_table_entry_t added[2];
	size_t count = 0;
	if (flags.force)
		added[count++] = relmq__entry_int(H_FORCE, 1);
	if (flags.out_of_order)
		added[count++] = relmq__entry_int(H_OUT_OF_ORDER, 1);
	return relmq__msg_edit_headers(m, names, 2, added, count);
}

bool relmq__replay_set_run(relmq__msg *m, int64_t run)
{
	static const char *const names[] = { H_RUN };
	const amqp_table_entry_t added = relmq__entry_int(H_RUN, run);
	return relmq__msg_edit_headers(m, names, 1, &added, 1);
}

int64_t relmq__replay_run_of(const relmq__msg *m)
{
	return relmq__msg_header_int(m, H_RUN, 0);
}
