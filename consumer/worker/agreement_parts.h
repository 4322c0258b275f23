/* consumer/worker/agreement_parts.h - the state of the agreement, and the rules that a round applies to a queue. */
#ifndef RELMQ_CONSUMER_WORKER_AGREEMENT_PARTS_H
#define RELMQ_CONSUMER_WORKER_AGREEMENT_PARTS_H

#include <stdio.h>

#include "consumer/threads/session_pool.h"
#include "consumer/worker/peers.h"
#include "records/homes/vhost.h"
#include "records/queues/queue_write.h"
#include "records/routes/bindings.h"

typedef struct relmq__agreed_queue {
	relmq__report_wants wants;
	unsigned steady_rounds; /* rounds since an agreed value last changed */
	unsigned small_rounds;  /* rounds in a row in which all waiting messages fitted the lower prefetch */
	uint64_t successes;     /* the breaker's count of successful calls, at the last round */
	int64_t failing_ms;     /* that of the queue's row, after the last round */
	int64_t peer_works_ms;  /* since when another process has been able to work; 0: none is */
	int64_t record_at_ms;   /* when the retention is recorded next */
	uint64_t bind_from;     /* the next round that may make a postponed binding */
	uint64_t move_after;    /* only later rounds may move the queue's row from another virtual host */
	bool has_key_from;      /* the queue's row has this process's key_from, in this round */
	bool records_alone;     /* the retention could not be recorded, as when the queue's row is locked */
	bool steps_down;
	unsigned forgotten; /* how often the failures were forgotten since the last success */
} relmq__agreed_queue;

struct relmq__agreement {
	const relmq__settings *settings;
	relmq__work_queue *queues;
	size_t count;
	relmq__session_pool *sessions;
	_Atomic int64_t due_ms; /* of the next round; INT64_MAX while a worker runs one, and owns the rest */
	int64_t round_ms, began_ms, last_ms; /* between rounds; the start of the current round, and of the last */
	uint64_t round, peers_at;            /* the current round; the next that reads reports */
	bool broker_logged;
	relmq__peers *peers;
	const char **names; /* by index of the queue, for a statement about many queues */
	relmq__agreed_queue states[];
};

typedef struct relmq__agreement_step { /* the work on one queue in one round */
	struct relmq__agreement *a;
	relmq__db *db;
	relmq__work_queue *q;
	relmq__agreed_queue *state;
	const relmq__peers *peers;
	const relmq__queue_row *row;
	const relmq__bindings *bindings;
	relmq__service_health health;
	relmq__queue_change change; /* what is to be changed in the queue's row */
} relmq__agreement_step;

/* Says in the process's report why the queue does not run as its configuration asks. */
#define RELMQ__EXPLAIN(s, ...) (void) snprintf((s)->state->wants.note, sizeof((s)->state->wants.note), __VA_ARGS__)

/* Keeps only the error of a lost session. After any other error, messages go on without an agreement. */
static inline relmq_code relmq__only_lost_session(const relmq__db *db, relmq_code code)
{
	bool lost = db->mysql == NULL || db->class == RELMQ__DB_RECONNECT || db->class == RELMQ__DB_FAIL_OVER;
	return code == RELMQ_EDB && lost ? code : RELMQ_OK;
}

/* --- agreement_values.c ----------------------------------------------------------------------- */

/** For the first round. RELMQ_ECONFIG: the queue's `name` has changed when that is not safe. */
[[nodiscard]] relmq_code relmq__agreement_check_name(const relmq__agreement_step *s, relmq__error *err);
/** Notes whether another queue has the same name in the inbox, and warns when that begins. */
void relmq__agreement_find_shared_name(const relmq__agreement_step *s, const relmq__queue_rows *rows);
/** Sets the agreed prefetch and on_retry, and adds what differs from the queue's row to s->change. */
void relmq__agree_on_values(relmq__agreement_step *s);

/* --- agreement_vhost.c ------------------------------------------------------------------------ */

/** Sets each queue's `cannot_answer`. RELMQ_ECONFIG, only in the first round: the file has a handler that must. */
[[nodiscard]] relmq_code relmq__agreement_compare_vhost(
    struct relmq__agreement *a, relmq__db *db, const relmq__queue_rows *rows, relmq__error *err);
/** Takes the queue's row from the former virtual host, if this process has the outbox's and the old queue is unused. */
[[nodiscard]] relmq_code relmq__agreement_move_row(
    relmq__agreement_step *s, const relmq__queue_row *row, relmq__error *err);

/* --- agreement_outage.c ----------------------------------------------------------------------- */

/** Decides whether this process leaves the queue to others. If the queue's row `is_own`, and not another virtual
 *  host's, adds the start or the end of an outage to s->change. */
void relmq__agree_on_outage(relmq__agreement_step *s, bool is_own);
/** Call after the queue's row is written. RELMQ_EDB: the session is unusable. */
[[nodiscard]] relmq_code relmq__agreement_share_refusals(relmq__agreement_step *s, relmq__error *err);

#endif
