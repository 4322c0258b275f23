/* dlx/operate/risk.h - decides whether the replay of a parked message could repeat or lose its effect. The commands and
 * the page both ask it. Knows no source of messages. */
#ifndef RELMQ_DLX_OPERATE_RISK_H
#define RELMQ_DLX_OPERATE_RISK_H

#include "base/idset.h"
#include "records/queues/ladder_names.h"
#include "records/queues/retention.h"

typedef enum relmq__risk {
	RELMQ__RISK_NONE,
	RELMQ__RISK_FORGOTTEN,  /* a copy may have had the effect, and the inbox would no longer know that */
	RELMQ__RISK_UNRECORDED, /* the same cannot be ruled out, because a queue has no recorded retention */
	RELMQ__RISK_SHARED_KEY, /* the service may take the replay for a repeat of another message */
	RELMQ__RISK_UNASKED,    /* a copy may reach one of `services`, whose memory is not known */
	RELMQ__RISK_CONFLICT,   /* an earlier message had the same id or step, and another payload */
	RELMQ__RISKS
} relmq__risk;

typedef struct relmq__risk_facts { /* zero: nothing is read yet */
	relmq__retention kept;
	relmq__idset shared_keys; /* hashes of the ids with RELMQ__RISK_SHARED_KEY */
	bool reaches_services;
	/* Of the reached queues without a recorded retention: the latest time before which one may have forgotten ids,
	 * and that queue. */
	int64_t unrecorded_us;
	char unrecorded[RELMQ__QUEUE_NAME_SIZE];
} relmq__risk_facts;

/** Replaces the facts by those for replays to `queue`. `reaches_others`: the replays pass an exchange, so the memory of
 *  every queue counts. `db` may be NULL. Without it, and for tables that are missing or may not be read, only the
 *  configured retention counts. `facts` is usable after a failure too, and must then be freed. */
[[nodiscard]] relmq_code relmq__risk_read(relmq__risk_facts *facts, relmq__db *db, const relmq__settings *s,
    const char *queue, bool reaches_others, relmq__error *err);
void relmq__risk_free(relmq__risk_facts *facts);

/** `written_s` is the message's time of writing, since 1970; -1: not known. Then `parked_us` counts, which is the time
 *  of its row in message_parked; 0: it has none. Does no I/O. */
relmq__risk relmq__risk_of(
    const relmq__risk_facts *facts, const char *id, bool is_conflict, int64_t written_s, uint64_t parked_us);
/** Says what may happen to some messages with this risk, and what to check. The text is static. */
const char *relmq__risk_text(relmq__risk risk);

#endif
