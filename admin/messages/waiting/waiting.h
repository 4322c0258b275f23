/* admin/messages/waiting/waiting.h - finds the messages of a queue that wait, and its open calls. Reads only the
 * database, and takes no lock. The texts come from users: escape them before showing them. */
#ifndef RELMQ_ADMIN_MESSAGES_WAITING_WAITING_H
#define RELMQ_ADMIN_MESSAGES_WAITING_WAITING_H

#include "admin/lookup/where.h"
#include "dlx/operate/operate.h"
#include "records/waiting/deferred_state.h"

/* The names of the states, for --state. An open call without a row is running too. */
#define RELMQ__WAIT_CHOICE(constant, name, words) " " name
#define RELMQ__WAIT_CHOICES                       (&RELMQ__DEFERRED_STATE_LIST(RELMQ__WAIT_CHOICE)[1])

typedef struct relmq__waiter { /* the texts last until the function that got them returns */
	relmq__deferred_state state;
	relmq__chosen name; /* as for relmq__waiting_change(); handle 0: no command can reach the message */
	const char *id, *key, *reason, *holder; /* or ""; `holder` is the id of its list's first message */
	size_t id_len, key_len;
	int64_t attempts;     /* that have failed */
	int64_t at_us, in_ms; /* when it is due, or its call began: since 1970, and from now. at_us 0: no such time */
	bool failed;
	bool is_behind_parked;  /* `holder` is parked */
	bool is_uncounted;      /* it has failed, and its failures cost no attempts for now */
	int64_t counts_from_us; /* the end of its outage_limit, since 1970; 0: no such time is known */
} relmq__waiter;

typedef struct relmq__uncounted { /* for relmq__uncounted_say() about the messages of one queue; zero at first */
	bool any;
	int64_t until_us;
} relmq__uncounted;

typedef struct relmq__unjudged_calls { /* the open calls of a queue about which a search can say nothing */
	uint64_t keyless;              /* were left out by a filter on the key, which is not known of them */
	bool may_be_more;              /* a call may be older than all rows of the inbox that were read */
} relmq__unjudged_calls;

typedef struct relmq__waiting_filter { /* zero and NULL mean any */
	char *const *ids;
	size_t id_count;
	const char *key, *reason;        /* the whole key; a part of the reason */
	unsigned states;                 /* a bit for each relmq__deferred_state */
	bool only_first;                 /* leave out the messages that are behind another */
	int64_t limit;                   /* for each of the places that are searched */
	relmq__unjudged_calls *unjudged; /* a result, for one queue */
} relmq__waiting_filter;

/** Fills `q` with the known queue `name`; with NULL, with the one at `index` of those that the configuration names, or
 *  if it names none, of those in the database. `q` borrows from `f`. False: there is no such queue. */
bool relmq__waiting_queue_of(const relmq__finder *f, const char *name, size_t index, relmq__waiting_queue *q);
/** Calls `fn`, which must not use the session, for open calls, first rows of lists (the latest due first), and
 *  then the other rows. */
[[nodiscard]] relmq_code relmq__waiting_each(const relmq__waiting_queue *q, const relmq__waiting_filter *filter,
    void (*fn)(void *arg, const relmq__waiter *w), void *arg, relmq__error *err);
typedef struct relmq__unjudged_text {
	char text[300];
} relmq__unjudged_text;

/** A sentence on how many calls are left out, and why; "": none is. */
relmq__unjudged_text relmq__unjudged_say(const relmq__unjudged_calls *calls);
/** What the message waits for, in a few words. The id `w->holder` belongs behind them. */
const char *relmq__waiter_awaits(const relmq__waiting_queue *q, const relmq__waiter *w);
/** Takes the message into account, if its failures cost no attempts. */
void relmq__uncounted_note(relmq__uncounted *all, const relmq__waiter *w);
/** Why an action of this kind leaves the message out; NULL: it takes the message. */
const char *relmq__waiter_refusal(const relmq__waiter *w, relmq__action_kind kind);

#endif
