/* dlx/table/row_walk.c - reads the rows in portions, asks about each, and then claims and settles the chosen ones. */
#include "dlx/table/row_walk.h"

#include <poll.h>
#include <stdlib.h>

#include "base/clock.h"
#include "base/error.h"
#include "base/failpoint.h"
#include "dlx/parking/resend.h"
#include "dlx/table/parked_table.h"
#include "dlx/table/placeholder.h"
#include "records/queues/ladder_names.h"

enum { PORTION_BYTES = 8 << 20, SETTLE_MS = 1000 /* the longest time for which decisions are collected */ };

typedef struct row_decision {
	relmq__msg *msg; /* the message to replay; NULL: the row is dropped */
	relmq__address to;
} row_decision;

typedef struct run {
	relmq__walk *walk;
	relmq__row_source *from;
	relmq__parked_table table;
	relmq__resend resend;
	volatile sig_atomic_t give_up; /* ends the resend's waits */
	bool dead;                     /* the walk's only destination was given up after refusals */
	relmq__parked_row rows[RELMQ__TAKE_MAX];
	row_decision chosen[RELMQ__TAKE_MAX];
	relmq__row_name chosen_names[RELMQ__TAKE_MAX], arrived[RELMQ__TAKE_MAX], drops[RELMQ__TAKE_MAX];
	size_t chosen_count, arrived_count, drop_count;
	/* The placeholders of the rows in the three lists above. */
	relmq__placeholder placeholders[RELMQ__TAKE_MAX], arrived_places[RELMQ__TAKE_MAX], drop_places[RELMQ__TAKE_MAX];
} run;

static bool stopped(const run *r)
{
	return r->walk->stop != NULL && *r->walk->stop;
}

static bool goes_on(const run *r)
{
	return !r->walk->enough && !stopped(r) && !r->dead;
}

static relmq_code revive(const run *r, relmq__error *err)
{
	return r->from->revive != NULL ? r->from->revive(r->from->arg, err) : RELMQ_OK;
}

static void on_arrived(void *arg, uint64_t index, const relmq__msg *msg)
{
	run *r = arg;
	r->arrived_places[r->arrived_count] = r->placeholders[index];
	r->arrived[r->arrived_count++] = r->chosen_names[index];
	r->walk->replayed++;
	if (r->walk->arrived != NULL)
		r->walk->arrived(r->walk->arg, msg);
}

/* After a stop the chosen messages are still sent, unless they would have to wait. */
static void on_meanwhile(void *arg)
{
	run *r = arg;
	if (r->walk->meanwhile != NULL)
		r->walk->meanwhile(r->walk->arg);
	r->give_up = stopped(r) && (r->walk->rate > 0 || r->resend.sender.blocked);
}

/* --- settling --------------------------------------------------------------------------------- */

/* Waits until the walk's rate allows a replay that does not pass the resend. False: the walk was stopped. */
static bool await_rate(run *r)
{
	enum { STEP_MS = 10 };
	while (!r->give_up && !relmq__rate_take(&r->resend.rate, relmq__now_us())) {
		(void) poll(NULL, 0, STEP_MS);
		on_meanwhile(r);
	}
	return !r->give_up;
}

/* Replays a message in its placeholder, if it holds its key and goes back to that queue. Sets *is_over unless the
 * message must also be sent, as for the other queues of its first destination. */
static relmq_code replay_in_place(run *r, size_t index, bool *is_over, relmq__error *err)
{
	const row_decision *c = &r->chosen[index];
	relmq__placeholder *p = &r->placeholders[index];
	relmq__db *db = r->from->db;
	char queue[RELMQ__QUEUE_NAME_SIZE];

	bool is_direct = c->to.exchange.len == 0;
	bool returns = !is_direct && r->walk->to.kind == RELMQ__TO_ORIGIN;
	relmq_code code = RELMQ_OK;
	(void) snprintf(queue, sizeof(queue), "%.*s", RELMQ__BYTES(c->to.routing_key));
	if (is_direct)
		code = relmq__placeholder_is_of(db, r->from->settings, *p, queue, &returns, err);
	if (code != RELMQ_OK || !returns)
		return code;

	*is_over = is_direct && !await_rate(r);
	if (*is_over)
		return RELMQ_OK;

	bool done = false;
	code = relmq__placeholder_replay(db, *p, c->msg, r->walk->queue, &done, err);
	p->position = 0; /* the row is the message itself again, and must stay */

	*is_over = code == RELMQ_OK && done && is_direct;
	if (*is_over)
		on_arrived(r, index, c->msg);
	return code;
}

/* Takes the message. */
static relmq_code replay(run *r, size_t index, relmq__error *err)
{
	const row_decision *c = &r->chosen[index];
	bool is_over = false;
	relmq_code code = r->placeholders[index].position != 0 ? replay_in_place(r, index, &is_over, err) : RELMQ_OK;
	if (code == RELMQ_OK && !is_over)
		return relmq__resend_one(&r->resend, c->msg, index, &c->to, err);

	relmq__msg_free(c->msg);
	return code;
}

/* Claims the chosen rows, sends those to be replayed, and lists those to be dropped. A row that another program has
 * taken since it was read counts as not seen. */
static relmq_code claim_and_send(run *r, relmq__error *err)
{
	bool claimed[RELMQ__TAKE_MAX] = { false };
	relmq_code code = revive(r, err);
	if (code == RELMQ_OK)
		code = relmq__placeholders_find(r->from->db, r->chosen_names, r->chosen_count, r->placeholders, err);
	if (code == RELMQ_OK)
		code = relmq__parked_table_claim(&r->table, r->chosen_names, r->chosen_count, claimed, err);

	for (size_t i = 0; i < r->chosen_count; i++) {
		const row_decision *c = &r->chosen[i];
		if (code != RELMQ_OK || !claimed[i]) {
			r->walk->seen -= code == RELMQ_OK;
			relmq__msg_free(c->msg);
		} else if (c->msg == NULL) {
			r->drop_places[r->drop_count] = r->placeholders[i];
			r->drops[r->drop_count++] = r->chosen_names[i];
		} else {
			code = replay(r, i, err);
		}
	}

	r->chosen_count = 0;
	return code;
}

/* Marks the confirmed rows, also after a failure. */
static relmq_code mark_replayed(run *r, relmq_code code, relmq__error *err)
{
	relmq__error later;
	relmq_code settled = relmq__resend_settle(&r->resend, code == RELMQ_OK ? err : &later);
	code = code == RELMQ_OK ? settled : code;

	relmq__error *why = code == RELMQ_OK ? err : &later;
	relmq_code marked = r->arrived_count > 0 ? revive(r, why) : RELMQ_OK;
	if (marked == RELMQ_OK)
		marked = relmq__placeholders_remove(r->from->db, r->arrived_places, r->arrived_count, why);
	if (marked == RELMQ_OK)
		marked = relmq__parked_table_replayed(&r->table, r->arrived, r->arrived_count, why);
	return code == RELMQ_OK ? marked : code;
}

static relmq_code settle(run *r, relmq__error *err)
{
	relmq__walk *w = r->walk;
	if (r->chosen_count == 0)
		return RELMQ_OK;

	r->arrived_count = r->drop_count = 0;
	relmq_code code = mark_replayed(r, claim_and_send(r, err), err);
	if (code != RELMQ_OK || r->drop_count == 0)
		return code;

	code = w->save != NULL ? w->save(w->arg, err) : RELMQ_OK;
	RELMQ_FAIL_POINT("dlx.saved");
	if (code == RELMQ_OK)
		code = relmq__placeholders_remove(r->from->db, r->drop_places, r->drop_count, err);
	if (code == RELMQ_OK)
		code = relmq__parked_table_delete(&r->table, r->drops, r->drop_count, err);

	w->dropped += code == RELMQ_OK ? r->drop_count : 0;
	return code;
}

/* --- deciding --------------------------------------------------------------------------------- */

/* Asks the walk's decide() about the row, and notes a replay or a drop. Takes the row's message. */
static void decide(run *r, const relmq__parked_row *row)
{
	relmq__walk *w = r->walk;
	relmq__parked what;
	row_decision c = { 0 };
	if (relmq__walk_has_replayed(w, row->msg)) {
		w->there--;
		relmq__msg_free(row->msg);
		return;
	}

	relmq__parked_read(row->msg, w->queue, &what);
	w->seen++;
	w->row = row->name.id;
	w->parked_us = row->name.born_us;
	RELMQ_FAIL_POINT("dlx.decided");
	relmq__decision decision = relmq__walk_decide(w, row->msg, &what);
	w->row = w->parked_us = 0;

	w->enough = decision == RELMQ__ENOUGH;
	if (decision == RELMQ__REPLAY && relmq__target_address(&w->to, &what, w->queue, &c.to)) {
		c.msg = relmq__resend_is_dead(&r->resend, &c.to) ? NULL : row->msg;
		r->dead = c.msg == NULL && relmq__target_is_one(&w->to);
	}

	if (c.msg == NULL)
		relmq__msg_free(row->msg);
	if (c.msg == NULL && decision != RELMQ__DROP)
		return;

	r->chosen_names[r->chosen_count] = row->name;
	r->chosen[r->chosen_count++] = c;
}

static relmq_code read_portion(
    run *r, const relmq__row_name *names, size_t name_count, size_t *count, relmq__error *err)
{
	size_t damaged = 0;
	relmq_code code = revive(r, err);
	if (code == RELMQ_OK)
		code = relmq__parked_table_read(
		    &r->table, names, name_count, r->from->changes, r->rows, count, &damaged, err);

	r->from->damaged += damaged;
	r->walk->seen += damaged;
	if (code == RELMQ_OK && !r->from->changes) /* rows that were not returned are no longer parked */
		r->walk->there -= name_count - *count - damaged;
	return code;
}

static relmq_code run_portion(run *r, const relmq__row_name *names, size_t name_count, relmq__error *err)
{
	size_t count = 0;
	relmq_code code = read_portion(r, names, name_count, &count, err);

	int64_t settled_ms = relmq__now_ms();
	for (size_t i = 0; i < count; i++) {
		if (code == RELMQ_OK && goes_on(r))
			decide(r, &r->rows[i]);
		else
			relmq__msg_free(r->rows[i].msg);

		if (code != RELMQ_OK || relmq__now_ms() - settled_ms < RELMQ_FAIL_PATIENT(SETTLE_MS))
			continue;
		code = settle(r, err);
		settled_ms = relmq__now_ms();
	}

	if (code == RELMQ_OK)
		code = settle(r, err);

	on_meanwhile(r);
	return code == RELMQ_OK ? relmq__resend_tick(&r->resend, err) : code;
}

/* With a rate limit, a portion has at most one second's rows, because a crash sends the portion's confirmed rows a
 * second time. */
static relmq_code run_portions(run *r, const relmq__chosen *rows, size_t count, relmq__error *err)
{
	int64_t rate = r->from->changes ? r->walk->rate : 0;
	size_t most = rate > 0 && rate < RELMQ__TAKE_MAX ? (size_t) rate : RELMQ__TAKE_MAX;
	relmq_code code = RELMQ_OK;

	for (size_t at = 0; code == RELMQ_OK && at < count && goes_on(r);) {
		relmq__row_name names[RELMQ__TAKE_MAX];
		uint64_t bytes = 0;
		size_t n = 0;
		for (; at < count && n < most && (n == 0 || bytes + rows[at].size <= PORTION_BYTES); at++) {
			bytes += rows[at].size;
			names[n++] = (relmq__row_name){ rows[at].handle, rows[at].born_us };
		}

		code = run_portion(r, names, n, err);
	}
	return code;
}

relmq_code relmq__row_walk_run(
    relmq__walk *w, relmq__row_source *from, const relmq__chosen *rows, size_t count, relmq__error *err)
{
	run *r = calloc(1, sizeof(*r));
	if (r == NULL)
		return relmq__fail_nomem(err);

	r->walk = w;
	r->from = from;
	r->table.db = from->db;
	r->resend = (relmq__resend){
		.rate.per_s = w->rate, .stop = &r->give_up, .arrived = on_arrived, .meanwhile = on_meanwhile, .arg = r
	};
	relmq__resend_through(&r->resend, from->settings, from->db);

	w->there += count;
	relmq_code code = relmq__resend_init(&r->resend) ? run_portions(r, rows, count, err) : relmq__fail_nomem(err);

	w->refused += r->resend.refused;
	w->enough = w->enough || stopped(r);
	w->refusals = code == RELMQ_OK && r->resend.refused > 0;
	if (w->refusals) {
		*err = r->resend.refusal;
		code = err->code;
	}

	relmq__resend_free(&r->resend);
	relmq__parked_table_free(&r->table);
	free(r);
	return code;
}
