/* consumer/delivery/state.c - expands the list of states into a table. */
#include "consumer/delivery/state.h"

enum { SAME = -1, NONE = 0, DONE = RELMQ_DONE, RETRY = RELMQ_RETRY, REJECT = RELMQ_REJECT };

static const struct {
	const char *name;
	int verdict;
	relmq__broker_reply reply;
	bool next[RELMQ__DELIVERY_STATE_COUNT];
	bool final;
} states[] = {
#define TO(state) .next[RELMQ__DELIVERY_##state] = true,
#define FINAL     .final = true
#define X(state, its_verdict, its_reply, transitions) \
	{ .name = #state, .verdict = (its_verdict), .reply = RELMQ__SEND_##its_reply, transitions },
	RELMQ__DELIVERY_STATES(X)
#undef X
};

const char *relmq__state_name(relmq__delivery_state state)
{
	return states[state].name;
}

bool relmq__state_allows(relmq__delivery_state from, relmq__delivery_state to)
{
	return states[from].next[to];
}

bool relmq__state_is_final(relmq__delivery_state state)
{
	return states[state].final;
}

relmq__broker_reply relmq__state_reply(relmq__delivery_state state)
{
	return states[state].reply;
}

relmq_verdict relmq__state_verdict(relmq__delivery_state state, relmq_verdict before)
{
	return states[state].verdict == SAME ? before : (relmq_verdict) states[state].verdict;
}
