/* dlx/risk/risk.h - decides whether the replay of a parked message could repeat an effect, lose its own, or undo a
 * later one. The consumer asks it before a replay runs. The commands and the page ask it beforehand. Knows no source of
 * messages. */
#ifndef RELMQ_DLX_RISK_RISK_H
#define RELMQ_DLX_RISK_RISK_H

#include "base/idset.h"
#include "dlx/ladder/parked.h"
#include "records/message/inbox.h"
#include "records/message/replay.h"
#include "records/queues/ladder_names.h"
#include "records/queues/retention.h"
#include "records/waiting/overtaking.h"

typedef enum relmq__risk {
	RELMQ__RISK_NONE,
	RELMQ__RISK_FORGOTTEN,  /* a copy may have had the effect, and the inbox would no longer know that */
	RELMQ__RISK_UNRECORDED, /* the same cannot be ruled out, because a queue has no recorded retention */
	RELMQ__RISK_UNDATED,    /* or because the message's age is not known */
	RELMQ__RISK_SHARED_KEY, /* the service may take the replay for a repeat of another message */
	RELMQ__RISK_UNASKED,    /* a copy may reach one of `services`, whose memory is not known */
	RELMQ__RISK_CONFLICT,   /* an earlier message had the same id or step, and another payload */
	RELMQ__RISK_HALF_DONE,  /* its handler may have committed a part of the effect by itself */
	RELMQ__RISK_OVERTAKEN,  /* a later message of its key has taken effect */
	RELMQ__RISK_UNWATCHED,  /* the same cannot be ruled out */
	RELMQ__RISKS
} relmq__risk;

typedef struct relmq__risk_facts { /* zero: nothing is read yet */
	relmq__retention kept;
	int64_t installed_s;      /* when relmq's tables were made, since 1970. No id was done before. */
	relmq__idset shared_keys; /* hashes of the ids with RELMQ__RISK_SHARED_KEY */
	relmq__idset half_done;   /* and with RELMQ__RISK_HALF_DONE */
	bool reaches_services;
	/* Of the reached queues without a recorded retention: the latest time before which one may have forgotten ids,
	 * and that queue. */
	int64_t unrecorded_us;
	char unrecorded[RELMQ__QUEUE_NAME_SIZE];

	char consumer[RELMQ__INBOX_TEXT_SIZE]; /* the queue's name in the inbox */
	bool has_one_key;                      /* the queue has "key_from": "queue" */
	relmq__overtaking_facts order;
} relmq__risk_facts;

/** Replaces the facts by those for all replays to `queue`. `reaches_others`: the replays pass an exchange, so the
 *  memory of every queue counts. `facts` is usable after a failure too, and must then be freed. */
[[nodiscard]] relmq_code relmq__risk_read(relmq__risk_facts *facts, relmq__db *db, const relmq__settings *s,
    const char *queue, bool reaches_others, relmq__error *err);
/** The same for the queue's consumer, which reads facts->order itself, and only for the replays that it has. */
[[nodiscard]] relmq_code relmq__risk_read_inbox(
    relmq__risk_facts *facts, relmq__db *db, const relmq__settings *s, const char *queue, relmq__error *err);
void relmq__risk_free(relmq__risk_facts *facts);

/** The hash of the key within which a message with this business key keeps its order. */
uint64_t relmq__risk_order_hash(const relmq__risk_facts *facts, const char *business_key);
/** The letter of a parked message, which borrows from the message. */
relmq__dead_letter relmq__risk_letter(const relmq__parked *m, uint64_t order_hash);

/** The first risk that the flags do not overrule. `order` is from relmq__overtaking_of(). Does no I/O. */
relmq__risk relmq__risk_of(const relmq__risk_facts *facts, const relmq__dead_letter *letter,
    const relmq__overtaking *order, relmq__replay_flags flags);
/** Says what may happen to a message with this risk, and what to check. The text is static. */
const char *relmq__risk_text(relmq__risk risk);
/** The flag of `relmq parked replay` that overrules the risk. */
const char *relmq__risk_flag(relmq__risk risk);

#endif
