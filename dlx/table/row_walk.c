/* dlx/table/row_walk.c - claims the rows in portions, and settles each portion before the next. */
#include "dlx/table/row_walk.h"

#include "base/error.h"
#include "base/failpoint.h"
#include "dlx/parking/resend.h"
#include "dlx/table/parked_table.h"

enum { PORTION_BYTES = 8 << 20 };

typedef struct run {
	relmq__walk *walk;
	relmq__parked_table table;
	relmq__resend resend;
	relmq__address to;
	uint64_t arrived[RELMQ__TAKE_MAX], drops[RELMQ__TAKE_MAX];
	size_t arrived_count, drop_count;
} run;

static void on_arrived(void *arg, uint64_t row, const relmq__msg *msg)
{
	run *r = arg;
	r->arrived[r->arrived_count++] = row;
	r->walk->replayed++;
	r->walk->arrived(r->walk->arg, msg);
}

static void on_meanwhile(void *arg)
{
	const run *r = arg;
	r->walk->meanwhile(r->walk->arg);
}

static bool goes_on(const run *r)
{
	return !r->walk->enough && !*r->walk->stop && !relmq__resend_is_dead(&r->resend, &r->to);
}

/* Takes the row's message. */
static relmq_code decide(run *r, const relmq__parked_row *row, relmq_error *err)
{
	relmq__walk *w = r->walk;
	relmq__parked what;
	relmq__parked_read(row->msg, w->queue, &what);
	w->seen++;
	relmq__decision decision = w->decide(w->arg, row->msg, &what);
	if (decision == RELMQ__REPLAY)
		return relmq__resend_one(&r->resend, row->msg, row->id, &r->to, err);
	if (decision == RELMQ__DROP)
		r->drops[r->drop_count++] = row->id;
	w->enough = decision == RELMQ__ENOUGH;
	relmq__msg_free(row->msg);
	return RELMQ_OK;
}

/* Marks the confirmed rows, also after a failure. */
static relmq_code settle(run *r, relmq_code code, relmq_error *err)
{
	relmq__walk *w = r->walk;
	relmq_error later;
	relmq_code settled = relmq__resend_settle(&r->resend, code == RELMQ_OK ? err : &later);
	code = code == RELMQ_OK ? settled : code;
	relmq_code marked =
	    relmq__parked_table_replayed(&r->table, r->arrived, r->arrived_count, code == RELMQ_OK ? err : &later);
	code = code == RELMQ_OK ? marked : code;
	if (code != RELMQ_OK || r->drop_count == 0)
		return code;
	code = w->save(w->arg, err);
	RELMQ_FAIL_POINT("dlx.saved");
	if (code == RELMQ_OK)
		code = relmq__parked_table_delete(&r->table, r->drops, r->drop_count, err);
	w->dropped += code == RELMQ_OK ? r->drop_count : 0;
	return code;
}

static relmq_code run_portion(run *r, const uint64_t *ids, size_t id_count, relmq_error *err)
{
	relmq__parked_row rows[RELMQ__TAKE_MAX];
	size_t count = 0;
	r->arrived_count = r->drop_count = 0;
	relmq_code code = relmq__parked_table_claim(&r->table, ids, id_count, rows, &count, err);
	for (size_t i = 0; i < count; i++)
		if (code == RELMQ_OK && goes_on(r))
			code = decide(r, &rows[i], err);
		else
			relmq__msg_free(rows[i].msg);
	code = settle(r, code, err);
	on_meanwhile(r);
	return code;
}

/* A portion is a second's work at most, because a crash sends its confirmed rows a second time. */
relmq_code relmq__row_walk_run(relmq__walk *w, relmq__db *db, const relmq__chosen *rows, size_t count, relmq_error *err)
{
	size_t most = w->rate > 0 && w->rate < RELMQ__TAKE_MAX ? (size_t) w->rate : RELMQ__TAKE_MAX;
	run r = { w, .table.db = db, .to = { amqp_empty_bytes, amqp_cstring_bytes(w->queue) } };
	r.resend = (relmq__resend){ .settings = w->settings,
		.rate.per_s = w->rate,
		.stop = w->stop,
		.arrived = on_arrived,
		.meanwhile = on_meanwhile,
		.arg = &r };
	relmq_code code = relmq__resend_init(&r.resend) ? RELMQ_OK : relmq__fail_nomem(err);
	for (size_t at = 0; code == RELMQ_OK && at < count && goes_on(&r);) {
		uint64_t ids[RELMQ__TAKE_MAX], bytes = 0;
		size_t n = 0;
		for (; at < count && n < most && (n == 0 || bytes + rows[at].size <= PORTION_BYTES); at++) {
			bytes += rows[at].size;
			ids[n++] = rows[at].handle;
		}
		code = run_portion(&r, ids, n, err);
	}
	w->refused += r.resend.refused;
	if (code == RELMQ_OK && r.resend.refused > 0) {
		*err = r.resend.refusal;
		code = err->code;
	}
	relmq__resend_free(&r.resend);
	relmq__parked_table_free(&r.table);
	return code;
}
